//! Checks of parsers that do not belong to the public interface.
#![allow(dead_code, reason = "each target runs one of them")]

use beamlink::otp::eval::plain;
use beamlink::term::Term;
use beamlink_node::settings::env_file;

/// Every variable and every fault of an environment file has its line.
pub(crate) fn env_file(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    let line_end = if text.contains('\n') { '\n' } else { '\r' };
    let lines = 1..=text.split(line_end).count();
    let entries = env_file::parse(text);
    for (name, entry) in entries.variables {
        assert!(text.contains(&name) && lines.contains(&entry.line));
        let length = entry.text.map_or(0, |value| value.len());
        assert!(length <= text.len());
    }
    for (line, fault) in entries.faults {
        assert!(lines.contains(&line), "{line}: {fault}");
    }
}

/// A call that needs no compiler is the same call when it is written out again.
pub(crate) fn plain_call(bytes: &[u8]) {
    let Some(called) = std::str::from_utf8(bytes).ok().and_then(plain::call) else {
        return;
    };
    let (module, function, arguments) = &called;
    let arguments: Vec<String> = arguments
        .iter()
        .map(|argument| argument.to_elixir().to_string())
        .collect();
    let written = format!(
        "{}.{}({})",
        Term::Atom(module.clone()).to_elixir(),
        function.as_str(),
        arguments.join(", ")
    );
    // Written out, an argument may have a keyword or a quoted atom, which are left to the compiler.
    if let Some(again) = plain::call(&written) {
        assert_eq!(again, called, "{written}");
    }
}

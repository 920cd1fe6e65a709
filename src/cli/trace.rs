//! `beamlink trace`: the calls of one function, as they happen.

use std::time::Duration;

use beamlink::node::Visitor;
use beamlink::otp::inspect::Inspector;
use beamlink::probe::{Call, Outcome, Trace, TraceBuilder, Value};
use beamlink::term::{Atom, StructTexts, Term};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::json;

use super::exit::Exit;
use super::settings::Visit;
use super::signals::Signals;
use super::time::time;
use super::units::amount;
use super::visit::{Answer, Command, Failure, Format, Target, json, words};
use super::{console, foreign};

/// Print the calls of a function, with caller and duration (OTP 27 or later)
///
/// The node itself stops the trace at either limit, or when this command is killed. Other tracers
/// go on. Each call is printed when it returns. If calls come faster than they are read, those in
/// between are not traced.
#[derive(clap::Args)]
pub(crate) struct TraceArgs {
    #[command(flatten)]
    target: Target,
    /// MyApp.Repo.all, MyApp.Repo.all/2 or lists:seq/2. Private functions work, too
    #[arg(value_name = "MODULE.FUNCTION[/ARITY]")]
    function: String,
    /// Also print arguments and results
    ///
    /// The traced process copies them first, and shared parts are copied for each use: a list of a
    /// million integers takes 16 MB and about 40 ms for each call. Up to ten calls wait on the node
    /// at a time. Terms of more than 30 kB are not printed.
    #[arg(long)]
    args: bool,
    /// Stop after N calls
    #[arg(short, long, value_name = "N", default_value = "10")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    count: u32,
    /// Stop after this time; at most 24h
    #[arg(short, long, value_name = "TIME", default_value = "30s", value_parser = time)]
    duration: Duration,
}

impl TraceArgs {
    fn builder(&self) -> Result<TraceBuilder, Failure> {
        if self.duration > Duration::from_secs(86_400) {
            return Err(Failure::usage("--duration must be at most 24h"));
        }
        let (module, function, arity) = function(&self.function)?;
        let mut trace = Trace::of(module, function);
        if let Some(arity) = arity {
            trace = trace.arity(arity);
        }
        if self.args {
            trace = trace.with_arguments();
        }
        Ok(trace.count(self.count).duration(self.duration))
    }
}

impl Command for TraceArgs {
    fn target(&self) -> &Target {
        &self.target
    }

    fn check(&mut self) -> Result<(), Failure> {
        self.builder().map(drop)
    }

    async fn run(&self, visitor: &Visitor, settings: &Visit) -> Result<Answer, Failure> {
        let (runtime, node) = (visitor.runtime(), visitor.peer());
        let mut trace = self.builder()?.start(runtime, node).await?;
        let mut signals = Signals::new().map_err(|error| Failure::new(Exit::NotStarted, error))?;
        let (count, duration) = (self.count, self.duration);
        console::note(format_args!(
            "tracing up to {count} calls, for {duration:?}"
        ));
        let (mut inspector, zone) = (Inspector::default(), TimeZone::system());
        loop {
            let call = tokio::select! {
                call = trace.next() => call?,
                _ = signals.next() => {
                    // A frozen node cleans up when it notices that we are gone.
                    let _ = tokio::time::timeout(Duration::from_secs(1), trace.stop()).await;
                    continue;
                }
            };
            let Some(call) = call else {
                return Ok(Answer::printed());
            };
            let line = if settings.json {
                foreign::safe_json(&object(&call).to_string())
            } else {
                let terms: Vec<Term> = values(&call).map(term).collect();
                let structs = inspector.texts(runtime, node, &terms).await?;
                foreign::line(&text(&call, &terms, &structs, &zone)).into_owned()
            };
            // Ticks go on while nobody reads.
            let printing = tokio::task::spawn_blocking(move || console::try_print(&(line + "\n")));
            if !matches!(printing.await, Ok(Ok(()))) {
                return Ok(Answer::printed());
            }
        }
    }
}

/// Reads `Module.function` or `module:function`, with or without `/arity`.
fn function(text: &str) -> Result<(Atom, Atom, Option<u8>), Failure> {
    let wrong = || {
        Failure::usage(format!(
            "{text:?} is not a function such as MyApp.Repo.all/2"
        ))
    };
    let (name, arity) = match text.trim().trim_start_matches('&').rsplit_once('/') {
        Some((name, arity)) => (name, Some(arity.parse().map_err(|_| wrong())?)),
        None => (text.trim(), None),
    };
    let (module, function) = name.rsplit_once(['.', ':']).ok_or_else(wrong)?;
    if module.is_empty() || function.is_empty() || function.starts_with(char::is_uppercase) {
        return Err(wrong());
    }
    Ok((words::atom(module)?, words::atom(function)?, arity))
}

/// Returns the arguments, and then the result or the reason of the exception.
fn values(call: &Call) -> impl Iterator<Item = &Value> {
    let last = match &call.outcome {
        Outcome::Returned(value) | Outcome::Raised(_, value) => Some(value),
        _ => None,
    };
    call.arguments.iter().flatten().chain(last)
}

fn term(value: &Value) -> Term {
    match value {
        Value::Term(term) => term.clone(),
        Value::TooLarge(_) => Term::nil(),
    }
}

/// Returns `12:00:00.000 <0.85.0> Module.function/1 from Caller.function/0, line 3: 12 µs`.
/// `terms` are those of [`values`].
fn text(call: &Call, terms: &[Term], structs: &StructTexts, zone: &TimeZone) -> String {
    let shown = values(call).zip(terms).map(|(value, term)| match value {
        Value::Term(_) => Format::Elixir.write_with(term, structs),
        Value::TooLarge(bytes) => format!("#TooLarge<{}>", amount(*bytes as f64)),
    });
    let mut shown: Vec<String> = shown.collect();
    let last = shown
        .split_off(call.arguments.as_ref().map_or(0, Vec::len))
        .concat();
    let function = match (&call.arguments, call.function.rsplit_once('/')) {
        (Some(_), Some((name, _))) => format!("{name}({})", shown.join(", ")),
        _ => call.function.clone(),
    };
    let took = match call.microseconds.unwrap_or_default() {
        micros @ ..1000 => format!("{micros} µs"),
        micros => format!("{:.1} ms", micros as f64 / 1e3),
    };
    let end = match &call.outcome {
        Outcome::Returned(_) => format!("{took} => {last}"),
        Outcome::Raised(class, _) => format!("{took} ** ({}) {last}", class.as_str()),
        Outcome::Exited => "the process exited".to_owned(),
        Outcome::Running => "still running".to_owned(),
        _ => took,
    };
    let time = Timestamp::from_microsecond(call.time).unwrap_or_default();
    let time = zone.to_datetime(time).time();
    let caller = call.caller.as_ref().map(|it| format!(" from {it}"));
    format!(
        "{time:.3} {} {function}{}: {end}",
        call.process,
        caller.unwrap_or_default()
    )
}

fn object(call: &Call) -> serde_json::Value {
    let value = |value: &Value| match value {
        Value::Term(term) => json!({"term": json::json(term)}),
        Value::TooLarge(bytes) => json!({"too_large": bytes}),
    };
    let arguments = call.arguments.as_ref();
    let (outcome, result) = match &call.outcome {
        Outcome::Returned(result) => ("returned", Some(value(result))),
        Outcome::Raised(class, reason) => (class.as_str(), Some(value(reason))),
        Outcome::Exited => ("process_exited", None),
        Outcome::Running => ("running", None),
        _ => ("finished", None),
    };
    json!({
        "time": Timestamp::from_microsecond(call.time).ok().map(|time| format!("{time:.6}")),
        "process": call.process,
        "function": call.function,
        "caller": call.caller,
        "arguments": arguments.map(|all| all.iter().map(value).collect::<Vec<_>>()),
        "microseconds": call.microseconds,
        "outcome": outcome,
        "result": result,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_function_is_named_as_in_either_language() {
        for (text, expected) in [
            ("MyApp.Repo.all/2", ("Elixir.MyApp.Repo", "all", Some(2))),
            ("&Enum.empty?/1", ("Elixir.Enum", "empty?", Some(1))),
            (":lists.seq", ("lists", "seq", None)),
            ("lists:seq/2", ("lists", "seq", Some(2))),
            ("'Elixir.Enum':sum", ("Elixir.Enum", "sum", None)),
        ] {
            let (module, name, arity) = function(text).unwrap();
            assert_eq!((module.as_str(), name.as_str(), arity), expected);
        }
        for text in ["", "lists", ":lists", "MyApp.Repo", "a.", "a.b/", "a.b/256"] {
            assert_eq!(function(text).unwrap_err().exit, Exit::Usage, "{text}");
        }
    }
}

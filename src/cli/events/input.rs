//! Reads the lines of `beamlink events append`.

use std::io::{BufRead, Read as _};

use super::line::{self, Line};
use crate::cli::limits;
use crate::encoding::in_utf8;

/// The limit for one line in bytes, and for the whole input if it is UTF-16.
const LONGEST: usize = 16 << 20;

/// Returns [`LONGEST`], or less under a memory limit.
fn longest() -> usize {
    LONGEST.min(limits::message())
}

fn too_long() -> String {
    match longest() {
        LONGEST => "more than the limit of 16 MiB".to_owned(),
        bytes => limits::exceeded(bytes),
    }
}

/// Why the input is not read to its end.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    /// A line is not an event, or cannot be read.
    Line(String),
    /// A line is from another stream than an earlier one.
    Streams(String),
}

/// Passes each line and its number to `take`, until that returns `false`. Lines of
/// several streams are refused, unless `merge` is set.
pub(super) fn read(
    input: impl BufRead,
    merge: bool,
    take: &mut dyn FnMut(u64, Line) -> bool,
) -> Result<(), Refusal> {
    let (mut first, mut refusal) = (None, None);
    let read = decoded(input, &mut |number, mut line| {
        if let Some(stream) = line.stream.take().filter(|_| !merge) {
            let stream = stream.to_string();
            let first = first.get_or_insert_with(|| stream.clone());
            if *first != stream {
                refusal = Some(format!(
                    "line {number} of stdin is from the stream {stream}, and earlier lines are \
                     from {first}: add --merge to put them into one stream, or copy a store with \
                     `events export` and `events import`"
                ));
                return false;
            }
        }
        take(number, line)
    });
    read.map_err(Refusal::Line)?;
    refusal.map_or(Ok(()), |message| Err(Refusal::Streams(message)))
}

fn decoded(mut input: impl BufRead, take: &mut dyn FnMut(u64, Line) -> bool) -> Result<(), String> {
    let head = input.fill_buf().map_err(unreadable)?;
    if !matches!(head, [0 | 0xfe | 0xff, ..] | [_, 0, ..]) {
        return lines(input, take);
    }
    let mut bytes = Vec::new();
    input
        .take(longest() as u64 + 1)
        .read_to_end(&mut bytes)
        .map_err(unreadable)?;
    if bytes.len() > longest() {
        return Err(format!(
            "convert stdin to UTF-8: in UTF-16, it has {}",
            too_long()
        ));
    }
    lines(&in_utf8(bytes.into())[..], take)
}

fn lines(mut input: impl BufRead, take: &mut dyn FnMut(u64, Line) -> bool) -> Result<(), String> {
    let mut bytes = Vec::new();
    for number in 1_u64.. {
        let fault = |what: &str| format!("line {number} of stdin: {what}");
        bytes.clear();
        let mut limited = input.by_ref().take(longest() as u64 + 1);
        match limited.read_until(b'\n', &mut bytes).map_err(unreadable)? {
            0 => break,
            length if length <= longest() => {}
            _ => return Err(fault(&format!("it has {}", too_long()))),
        }
        let text = std::str::from_utf8(&bytes).map_err(|_| fault("it is not UTF-8"))?;
        let text = text.trim_start_matches('\u{feff}').trim();
        if !text.is_empty() && !take(number, line::parse(text).map_err(|what| fault(&what))?) {
            break;
        }
    }
    Ok(())
}

fn unreadable(error: std::io::Error) -> String {
    format!("cannot read stdin: {error}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn types(bytes: &[u8]) -> Result<String, String> {
        let mut types = String::new();
        decoded(bytes, &mut |_, line| {
            types += &line.event.event_type;
            true
        })?;
        Ok(types)
    }

    #[test]
    fn files_from_windows_are_read() {
        let text = "\u{feff}{\"type\":\"é\"}\r\n\r\n{\"type\":\"b\"}";
        let utf16 = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect();
        for bytes in [
            Vec::from(text),
            utf16(u16::to_le_bytes),
            utf16(u16::to_be_bytes),
        ] {
            assert_eq!(types(&bytes).unwrap(), "éb");
        }
    }

    #[test]
    fn a_fault_names_its_line() {
        assert_eq!(
            types(b"\n\xe9").unwrap_err(),
            "line 2 of stdin: it is not UTF-8"
        );
        assert!(
            types(&vec![b'x'; LONGEST + 1])
                .unwrap_err()
                .contains(&too_long())
        );
    }
}

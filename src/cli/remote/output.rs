//! Output that Ctrl+C cuts short.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// About how many bytes are written at once.
const PART: usize = 8192;

/// A string on its way to the terminal.
pub(super) struct Output {
    pub(super) text: String,
    pub(super) is_interrupted: Arc<AtomicBool>,
}

impl From<String> for Output {
    fn from(text: String) -> Output {
        let is_interrupted = Arc::default();
        Output {
            text,
            is_interrupted,
        }
    }
}

impl Output {
    /// Passes the text to `write` in parts, until it is interrupted.
    pub(super) fn write<E>(&self, mut write: impl FnMut(&str) -> Result<(), E>) -> Result<(), E> {
        let mut rest = self.text.as_str();
        while !rest.is_empty() && !self.is_interrupted.load(Ordering::Relaxed) {
            let (part, after) = rest.split_at(end_of_part(rest));
            write(part)?;
            rest = after;
        }
        Ok(())
    }
}

/// Returns the end of the first line after [`PART`] bytes. The line editor adds a newline to each
/// part that lacks one, so only a line of many parts is cut.
fn end_of_part(text: &str) -> usize {
    let (least, most) = (
        text.floor_char_boundary(PART),
        text.floor_char_boundary(8 * PART),
    );
    text[least..most]
        .find('\n')
        .map_or(most, |at| least + at + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_is_written_until_an_interrupt() {
        let output = Output::from("äb\n".repeat(50_000) + &"ü".repeat(100_000));
        let mut written = String::new();
        let append = |written: &mut String, part: &str| {
            written.push_str(part);
            Ok::<(), ()>(())
        };
        output.write(|part| append(&mut written, part)).unwrap();
        assert_eq!(written, output.text);

        written.clear();
        let interrupt = |part: &str| {
            output.is_interrupted.store(true, Ordering::Relaxed);
            append(&mut written, part)
        };
        output.write(interrupt).unwrap();
        assert!(written.ends_with('\n') && written.len() < 2 * PART);
    }
}

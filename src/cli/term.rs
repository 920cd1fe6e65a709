//! `beamlink term`: terms as text and as bytes of the External Term Format.

use beamlink::term::{Decoder, Fault, Term};
use clap::{Subcommand, ValueEnum};
use data_encoding::{BASE64, HEXLOWER, HEXLOWER_PERMISSIVE};

use super::exit::Exit;
use super::visit::{Failure, Format, tell, words};
use super::{console, foreign, limits, stdio};

/// Encode terms as Erlang's External Term Format, and decode them
#[derive(clap::Args)]
pub(crate) struct TermArgs {
    #[command(subcommand)]
    direction: Direction,
}

#[derive(Subcommand)]
enum Direction {
    /// Encode a term, as term_to_binary/1 does
    Encode {
        /// A term in Elixir or Erlang syntax. Omit it, or use -, to read it from stdin
        #[arg(allow_hyphen_values = true)]
        term: Option<String>,
        /// Use Erlang syntax, in which "text" is a list and 'text' an atom
        #[arg(long)]
        erlang: bool,
        /// Encoding of the bytes
        #[arg(short, long, value_enum, default_value = "hex")]
        to: Bytes,
    },
    /// Decode a term, as binary_to_term/1 does
    Decode {
        /// The bytes, also in the form <<131, …>>. Omit them, or use -, to read them from stdin
        data: Option<String>,
        /// Encoding of the bytes
        #[arg(short, long, value_enum, default_value = "hex")]
        from: Bytes,
        /// Output format
        #[arg(short, long, value_enum, default_value = "elixir")]
        output: Format,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Bytes {
    Hex,
    Base64,
    /// Unencoded bytes
    Raw,
}

impl Bytes {
    fn write(self, bytes: &[u8]) -> Vec<u8> {
        match self {
            Bytes::Hex => format!("{}\n", HEXLOWER.encode(bytes)).into_bytes(),
            Bytes::Base64 => format!("{}\n", BASE64.encode(bytes)).into_bytes(),
            Bytes::Raw => bytes.to_vec(),
        }
    }

    /// Blanks do not count, nor do the colons that some tools put between the bytes. `<<131, …>>` is a binary of Elixir or
    /// Erlang: neither hexadecimal nor base64 has such characters.
    fn read(self, mut text: Vec<u8>) -> Result<Vec<u8>, Failure> {
        let (encoding, name) = match self {
            Bytes::Raw => return Ok(text),
            Bytes::Hex => (HEXLOWER_PERMISSIVE, "hexadecimal"),
            Bytes::Base64 => (BASE64, "base64"),
        };
        if text.trim_ascii_start().starts_with(b"<<") {
            return binary(&text);
        }
        text.retain(|byte| !byte.is_ascii_whitespace() && *byte != b':');
        let bytes = encoding.decode(&text);
        bytes.map_err(|error| Failure::usage(format!("the input is not valid {name}: {error}")))
    }
}

/// The bytes of a binary as a shell shows it.
fn binary(text: &[u8]) -> Result<Vec<u8>, Failure> {
    let text = std::str::from_utf8(text).map_err(Failure::usage)?;
    if text.trim_end().trim_end_matches('>').ends_with("...") {
        let message = "the binary is truncated: to print all of it, use limit: :infinity in IEx, \
                       or io:format(\"~w\", [Binary]) in erl";
        return Err(Failure::usage(message));
    }
    match words::term(text)? {
        Term::Binary(bytes) => Ok(bytes.into()),
        _ => Err(Failure::usage(
            "the input is not a binary: its last byte is incomplete",
        )),
    }
}

pub(crate) fn run(args: &TermArgs) -> Exit {
    let done = match &args.direction {
        Direction::Encode { term, erlang, to } => encode(term.as_deref(), *erlang, *to),
        Direction::Decode { data, from, output } => decoded(data.as_deref(), *from, *output),
    };
    match done {
        Ok(bytes) => {
            console::print_bytes(&bytes);
            Exit::Done
        }
        Err(failure) => tell(Err(failure), false),
    }
}

/// What was given, or stands on stdin.
fn input(given: Option<&str>) -> Result<Vec<u8>, Failure> {
    match given {
        Some(given) if given != "-" => Ok(given.as_bytes().to_vec()),
        _ => limits::read_all(stdio::stdin())
            .map_err(|error| Failure::usage(format!("stdin: {error}"))),
    }
}

fn encode(given: Option<&str>, erlang: bool, to: Bytes) -> Result<Vec<u8>, Failure> {
    let text = String::from_utf8(input(given)?).map_err(Failure::usage)?;
    let term = if erlang {
        words::erlang_term(&text)?
    } else {
        words::term(&text)?
    };
    let bytes = term.to_external().map_err(Failure::usage)?;
    Ok(to.write(&bytes))
}

fn decoded(given: Option<&str>, from: Bytes, output: Format) -> Result<Vec<u8>, Failure> {
    let bytes = from.read(input(given)?)?;
    let mut decoder = Decoder::new(bytes.into());
    let term = decoder
        .versioned_up_to(limits::inflated())
        .map_err(Failure::usage)?;
    if !decoder.remaining().is_empty() {
        let at = decoder.position();
        return Err(Failure::usage(format!("{}, at byte {at}", Fault::Trailing)));
    }
    let text = format!("{}\n", output.write(&term));
    Ok(foreign::lines(&text).into_owned().into_bytes())
}

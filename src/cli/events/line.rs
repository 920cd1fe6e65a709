//! An event as one line of text or of JSON.
//!
//! JSON has no atoms and no tuples. If a field such as `data` or `id` would not be read back as the
//! same term, the line also has `data_etf` or `id_etf`: the term in the External Term Format, in
//! Base64.

use std::time::SystemTime;

use beamlink::eventstore::{Event, NewEvent, Payload, StoreError};
use beamlink::term::{Decoder, Term, count};
use data_encoding::BASE64;
use serde_json::{Map, Value, json};

use super::integers;
use crate::cli::visit::json::json as term_as_json;
use crate::cli::{foreign, limits};

/// The limit for a compressed term, in bytes after it is inflated.
const LARGEST_TERM: usize = 16 << 20;
/// The tag of a compressed term. Its inflated size follows.
const COMPRESSED: u8 = 80;
/// The most levels of arrays and objects that `serde_json` parses.
const DEEPEST: usize = 127;

pub(super) fn as_text(event: &Event) -> String {
    let data = match event.data.as_json() {
        Some(text) => text.to_owned(),
        None => event.data.term.to_elixir().as_in_shell().to_string(),
    };
    let Event {
        stream,
        version,
        event_type,
        ..
    } = event;
    let line = format!(
        "{}  {stream}  {version}  {event_type}  {data}",
        created(event)
    );
    foreign::line(&line).into_owned()
}

/// Returns the line of `--json`, unless the event is too large to convert.
pub(super) fn as_json(event: &Event) -> Result<String, StoreError> {
    let (terms, most) = (terms(&event.data) + terms(&event.metadata), limits::text());
    if terms > most {
        return Err(StoreError::TooLarge(format!(
            "event {} of stream {:?} has {terms} terms as JSON, more than the limit of \
             {most} terms",
            event.version, event.stream
        )));
    }
    let mut line = fields(&event.clone().into());
    line["stream"] = event.stream.as_str().into();
    line["version"] = event.version.into();
    line["created"] = created(event).into();
    Ok(written(line))
}

/// Returns the line with which `events append` stores this event.
pub(super) fn pending(event: &NewEvent) -> String {
    written(fields(event))
}

fn written(line: Value) -> String {
    foreign::safe_json(&integers::unquoted(&into_text(line)))
}

/// Frees the value, which takes up to a hundred times the memory of its text.
fn into_text(value: Value) -> String {
    value.to_string()
}

fn fields(event: &NewEvent) -> Value {
    let mut line = json!({"id": event.id, "type": event.event_type});
    for (key, term) in [("id", event.id_term()), ("type", event.type_term())] {
        if line[key].as_str().map(Term::from).as_ref() != Some(&term) {
            put_etf(&mut line, key, &term);
        }
    }
    put(&mut line, "data", &event.data);
    put(&mut line, "metadata", &event.metadata);
    line
}

fn created(event: &Event) -> String {
    timestamp(event.created)
}

/// Returns a time in UTC, with microseconds.
pub(super) fn timestamp(time: SystemTime) -> String {
    let time = jiff::Timestamp::try_from(time).unwrap_or(jiff::Timestamp::MAX);
    format!("{time:.6}")
}

fn put(line: &mut Value, key: &str, payload: &Payload) {
    line[key] = view(payload);
    match payload.content_type_term() {
        Term::Int(Payload::TERM) => {}
        Term::Int(number) => line[format!("{key}_content_type")] = number.into(),
        other => put_etf(line, &format!("{key}_content_type"), &other),
    }
    if from_view(&line[key], payload.content_type).as_ref() != Ok(&payload.term) {
        put_etf(line, key, &payload.term);
    }
}

fn put_etf(line: &mut Value, key: &str, term: &Term) {
    // Encoding does not fail for a term that came from a node. If it did, the field would be empty,
    // and `take_etf` would refuse the line when it is read back.
    let bytes = term.to_external().unwrap_or_default();
    line[format!("{key}_etf")] = BASE64.encode(&bytes).into();
}

/// Returns the number of terms that a payload has as JSON, as [`integers::quoted`] counts them.
fn terms(payload: &Payload) -> usize {
    if let Some(text) = payload.as_json() {
        return integers::quoted(text).1;
    }
    let (mut left, mut terms) = (vec![&payload.term], 0);
    while let Some(term) = left.pop() {
        match term {
            Term::List(items) => left.extend(items.iter()),
            Term::Tuple(items) => left.extend(items.iter()),
            Term::Map(map) => {
                left.extend(map.iter().flat_map(|(key, value)| [key, value]));
                terms += integers::OBJECT - 1;
            }
            _ => {}
        }
        terms += 1;
    }
    terms
}

/// Returns a payload as JSON. A value that is too deep for a line becomes a string.
fn view(payload: &Payload) -> Value {
    let parse = |text| serde_json::from_str(&integers::quoted(text).0).ok();
    let parsed = payload.as_json().and_then(parse);
    match parsed.unwrap_or_else(|| term_as_json(&payload.term)) {
        value if depth(&value) < DEEPEST => value,
        _ => payload.term.to_elixir().to_string().into(),
    }
}

fn depth(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
        Value::Object(fields) => 1 + fields.values().map(depth).max().unwrap_or(0),
        _ => 0,
    }
}

fn from_view(value: &Value, content_type: i64) -> Result<Term, String> {
    match content_type {
        Payload::JSON => Ok(integers::unquoted(&value.to_string()).into()),
        _ => integers::to_term(value),
    }
}

/// Returns whether `value` shows `payload`. Large integers may be rounded, as beamlink 0.1 and
/// many tools for JSON write them.
fn shows(value: &Value, payload: &Payload) -> bool {
    let rounded = |view| serde_json::from_str::<Value>(&integers::unquoted(&into_text(view)));
    let view = view(payload);
    *value == view || rounded(view).is_ok_and(|view| view == *value)
}

/// A line of JSON.
#[derive(Debug)]
pub(super) struct Line {
    pub(super) event: NewEvent,
    /// The stream from which the event was read.
    pub(super) stream: Option<Value>,
    /// The memory that the event takes, in terms. It is at most [`limits::text`].
    pub(super) weight: usize,
}

/// The fields of a line that are not yet taken.
struct Fields {
    values: Map<String, Value>,
    /// The number of terms in the JSON, and in the `_etf` fields that are taken.
    terms: usize,
    /// The number of terms that the `_etf` fields that are taken would have as JSON.
    json_terms: usize,
}

/// Fails if a line with this number of terms does not fit into memory.
fn check_terms(terms: usize) -> Result<(), String> {
    let (most, advice) = (limits::text(), limits::advice());
    if terms > most {
        return Err(format!(
            "it has more than the limit of {most} terms{advice}"
        ));
    }
    Ok(())
}

/// Reads a line of JSON. Unknown fields are refused, because a misspelt `data` would store an empty event forever.
pub(super) fn parse(text: &str) -> Result<Line, String> {
    let (quoted, terms) = integers::quoted(text);
    check_terms(terms)?;
    let values: Map<String, Value> = serde_json::from_str(&quoted).map_err(|error| {
        if error.to_string().starts_with("recursion limit") {
            return format!("it is nested deeper than the limit of {DEEPEST} levels");
        }
        // Parse the original text again to get the column of the error. The columns in `quoted` are
        // shifted by the quotes and marks around large integers.
        let column = serde_json::from_str::<Map<_, _>>(text)
            .err()
            .unwrap_or(error)
            .column();
        format!(
            "it is not a JSON object (column {column}); write one event on each line, as \
             `events read --json` does"
        )
    })?;
    drop(quoted);
    if let Some(message) = values
        .get("error")
        .and_then(|error| error["message"].as_str())
    {
        return Err(format!("the command that wrote it failed: {message}"));
    }
    let mut line = Fields {
        values,
        terms,
        json_terms: 0,
    };
    let event_type = take_name(&mut line, "type")?.ok_or("it has no \"type\"")?;
    let mut event = NewEvent::from_payload("", take(&mut line, "data")?)
        .with_type_term(&event_type)
        .with_metadata(take(&mut line, "metadata")?);
    if let Some(id) = take_name(&mut line, "id")? {
        event = event.with_id_term(&id);
    }
    let stream = line.values.remove("stream");
    let weight = (line.terms + text.len() / 16).min(limits::text());
    let is_set_by_store = |key: &str| matches!(key, "version" | "created");
    match line.values.keys().find(|key| !is_set_by_store(key)) {
        Some(key) => Err(format!(
            "{key:?} is not a field of an event: put it into \"data\" or \"metadata\""
        )),
        None => Ok(Line {
            event,
            stream,
            weight,
        }),
    }
}

fn take_text(line: &mut Fields, key: &str) -> Result<Option<String>, String> {
    match line.values.remove(key) {
        Some(Value::String(text)) if integers::digits(&text).is_none() => Ok(Some(text)),
        Some(_) => Err(format!("{key:?} must be a string")),
        None => Ok(None),
    }
}

/// Takes an id or a type.
fn take_name(line: &mut Fields, key: &str) -> Result<Option<Term>, String> {
    match (take_text(line, key)?, take_etf(line, key)?) {
        (Some(text), Some(term)) if text != term.to_elixir().to_string() => Err(differ(key)),
        (text, term) => Ok(term.or(text.map(Term::from))),
    }
}

fn take(line: &mut Fields, key: &str) -> Result<Payload, String> {
    let type_key = format!("{key}_content_type");
    let content_type = match (line.values.remove(&type_key), take_etf(line, &type_key)?) {
        (Some(_), Some(_)) => return Err(differ(&type_key)),
        (Some(value), None) => value.as_i64().map(Term::Int),
        (None, term) => term.or(Some(Term::Int(Payload::TERM))),
    };
    let content_type = content_type.ok_or_else(|| format!("{type_key:?} must be an integer"))?;
    let value = line.values.remove(key);
    let Some(term) = take_etf(line, key)? else {
        let number = content_type.as_int().unwrap_or(Payload::TERM);
        let term = from_view(&value.unwrap_or_else(|| json!({})), number)?;
        return Ok(Payload::from(term).with_content_type_term(content_type));
    };
    let payload = Payload::from(term).with_content_type_term(content_type);
    // Check that the payload also fits the limit as JSON. It is converted to JSON for the
    // comparison below, and again to print it if the outcome of the append is unknown.
    line.json_terms += terms(&payload);
    check_terms(line.json_terms)?;
    if value.is_some_and(|value| !shows(&value, &payload)) {
        return Err(differ(key));
    }
    Ok(payload)
}

fn take_etf(line: &mut Fields, key: &str) -> Result<Option<Term>, String> {
    let key = format!("{key}_etf");
    let Some(base64) = take_text(line, &key)? else {
        return Ok(None);
    };
    let invalid = || format!("{key:?} is not a term in Base64");
    let bytes = BASE64.decode(base64.as_bytes()).map_err(|_| invalid())?;
    let terms = match bytes[..] {
        // A compressed term cannot be counted before it is inflated. Take its inflated size as the
        // count, because each byte can be a term.
        [_, COMPRESSED, a, b, c, d, ..] => u32::from_be_bytes([a, b, c, d]).into(),
        _ => count(bytes.get(1..).unwrap_or_default()).map_err(|_| invalid())?,
    };
    line.terms = line
        .terms
        .saturating_add(terms.try_into().unwrap_or(usize::MAX));
    check_terms(line.terms)?;
    let term = Decoder::new(bytes.into()).versioned_up_to(LARGEST_TERM);
    term.map(Some).map_err(|_| invalid())
}

fn differ(key: &str) -> String {
    format!("\"{key}\" and \"{key}_etf\" differ: remove the one that should not be stored")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_payload_is_read_back_as_it_was() {
        let deep = format!("{}{}", "[".repeat(127), "]".repeat(127));
        for text in [
            r#"%{"a" => [1, nil, "é\e"]}"#,
            "%{a: {:b, <<255>>, 18446744073709551616}}",
            "[0.1, 1.0, -0.0, 2.2250738585072011e-308, 51.248178375505404]",
            r#""{\"b\": 1, \"a\": 1e400}""#,
            r#""{\"a\":1}""#,
            r#""{\"a\":-123456789012345678901}""#,
            &deep,
            &format!("{deep:?}"),
        ] {
            for content_type in 0..3 {
                let mut payload = Payload::from(Term::parse_elixir(text).unwrap());
                payload.content_type = content_type;
                let event = NewEvent::from_payload("t", payload);
                assert_eq!(parse(&pending(&event)).unwrap().event, event);
            }
        }
    }

    #[test]
    fn any_id_type_and_content_type_is_read_back_as_it_was() {
        for text in [
            "<<1, 200>>",
            ":placed",
            "nil",
            "7",
            "\":placed\"",
            "{1, [2.5]}",
        ] {
            let term = Term::parse_elixir(text).unwrap();
            let payload = Payload::default().with_content_type_term(term.clone());
            let event = NewEvent::from_payload("", payload.clone()).with_metadata(payload);
            let event = event.with_id_term(&term).with_type_term(&term);
            let read = parse(&pending(&event)).unwrap().event;
            let types = [&read.data, &read.metadata].map(Payload::content_type_term);
            assert_eq!([read.id_term(), read.type_term()], types);
            assert_eq!((&types[0], &read), (&term, &event));
        }
    }

    #[test]
    fn a_large_integer_is_not_rounded() {
        let data = r#"{"big":123456789012345678901}"#;
        let stored = |more: &str| parse(&format!(r#"{{"type":"t",{more}}}"#)).unwrap().event;
        let term = Term::parse_elixir(r#"%{"big" => 123456789012345678901}"#);
        assert_eq!(
            stored(&format!(r#""data":{data}"#)).data.term,
            term.unwrap()
        );
        let text = stored(&format!(r#""data":{data},"data_content_type":1"#));
        assert_eq!(text.data.as_json(), Some(data));
        assert!(pending(&text).contains(data));
        // The line of beamlink 0.1 for the same event.
        let etf = BASE64.encode(&Term::from(data).to_external().unwrap());
        let rounded = r#""data":{"big":1.2345678901234568e20},"data_content_type":1"#;
        let old = stored(&format!(r#"{rounded},"data_etf":"{etf}""#));
        assert_eq!(old.data, text.data);
    }

    #[test]
    fn a_line_that_would_store_something_else_is_refused() {
        for (line, expected) in [
            ("[]", "not a JSON object"),
            (r#"{"data":1}"#, "no \"type\""),
            (r#"{"type":"t","id":1}"#, "must be a string"),
            (r#"{"type":123456789012345678901}"#, "must be a string"),
            (r#"{"type":"t","type_etf":"g2EB"}"#, "differ"),
            (r#"{"type":"t","dta":1}"#, "not a field"),
            (r#"{"type":"t","data_etf":""}"#, "not a term"),
            (r#"{"type":"t","data":2,"data_etf":"g2EB"}"#, "differ"),
            (
                r#"{"ok":false,"error":{"message":"no quorum"}}"#,
                "failed: no quorum",
            ),
        ] {
            assert!(parse(line).unwrap_err().contains(expected), "{line}");
        }
    }
}

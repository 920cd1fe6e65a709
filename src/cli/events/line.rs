//! An event as one line of text or of JSON.
//!
//! JSON has no atoms and no tuples. If `data` or `metadata` would not be read back as the same term, the line also has `data_etf` or
//! `metadata_etf`: the term in the External Term Format, in Base64.

use beamlink::eventstore::{Event, NewEvent, Payload};
use beamlink::term::{Decoder, Term};
use data_encoding::BASE64;
use serde_json::{Map, Value, json};

use crate::cli::foreign;
use crate::cli::visit::json::json as term_as_json;

/// The limit for a compressed term, in bytes after it is inflated.
const LARGEST_TERM: usize = 16 << 20;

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

pub(super) fn as_json(event: &Event) -> String {
    let mut line = json!({
        "stream": event.stream,
        "version": event.version,
        "id": event.id,
        "type": event.event_type,
        "created": created(event),
    });
    put(&mut line, "data", &event.data);
    put(&mut line, "metadata", &event.metadata);
    foreign::safe_json(&line.to_string())
}

fn created(event: &Event) -> String {
    let time = jiff::Timestamp::try_from(event.created).unwrap_or(jiff::Timestamp::MAX);
    format!("{time:.6}")
}

fn put(line: &mut Value, key: &str, payload: &Payload) {
    let (written, read) = view(payload);
    line[key] = written;
    if payload.content_type != Payload::TERM {
        line[format!("{key}_content_type")] = payload.content_type.into();
    }
    if from_view(&read, payload.content_type).as_ref() != Ok(payload) {
        // A term that came from a node can be encoded. An empty field would be refused by `take`.
        let bytes = payload.term.to_external().unwrap_or_default();
        line[format!("{key}_etf")] = BASE64.encode(&bytes).into();
    }
}

/// Returns a payload as JSON, and what the parser makes of that inside a line: it may round floats, and it refuses deep values.
fn view(payload: &Payload) -> (Value, Value) {
    let parsed = payload
        .as_json()
        .and_then(|text| serde_json::from_str(text).ok());
    let written = parsed.unwrap_or_else(|| term_as_json(&payload.term));
    match serde_json::from_str::<[Value; 1]>(&format!("[{written}]")) {
        Ok([read]) => (written, read),
        Err(_) => {
            let text = Value::from(payload.term.to_elixir().to_string());
            (text.clone(), text)
        }
    }
}

fn from_view(value: &Value, content_type: i64) -> Result<Payload, String> {
    let payload = match content_type {
        Payload::JSON => Payload::json(value),
        _ => Payload::new(value),
    };
    let mut payload = payload.map_err(|error| error.to_string())?;
    payload.content_type = content_type;
    Ok(payload)
}

/// Reads a line of JSON. Unknown fields are refused, because a misspelt `data` would store an empty event forever.
pub(super) fn parse(text: &str) -> Result<NewEvent, String> {
    let mut line: Map<String, Value> = serde_json::from_str(text).map_err(|error| {
        format!("it is not a JSON object (column {}); write one event on each line, as `events read --json` does", error.column())
    })?;
    if let Some(message) = line
        .get("error")
        .and_then(|error| error["message"].as_str())
    {
        return Err(format!("the command that wrote it has failed: {message}"));
    }
    let event_type = take_text(&mut line, "type")?.ok_or("it has no \"type\"")?;
    let mut event = NewEvent::from_payload(&event_type, take(&mut line, "data")?);
    event.metadata = take(&mut line, "metadata")?;
    event.id = take_text(&mut line, "id")?.unwrap_or(event.id);
    let is_set_by_store = |key: &str| matches!(key, "stream" | "version" | "created");
    match line.keys().find(|key| !is_set_by_store(key)) {
        Some(key) => Err(format!(
            "{key:?} is not a field of an event: put it into \"data\" or \"metadata\""
        )),
        None => Ok(event),
    }
}

fn take_text(line: &mut Map<String, Value>, key: &str) -> Result<Option<String>, String> {
    match line.remove(key) {
        Some(Value::String(text)) => Ok(Some(text)),
        Some(_) => Err(format!("{key:?} must be a string")),
        None => Ok(None),
    }
}

fn take(line: &mut Map<String, Value>, key: &str) -> Result<Payload, String> {
    let (type_key, etf_key) = (format!("{key}_content_type"), format!("{key}_etf"));
    let content_type = line
        .remove(&type_key)
        .map_or(Some(Payload::TERM), |value| value.as_i64());
    let content_type = content_type.ok_or_else(|| format!("{type_key:?} must be an integer"))?;
    let value = line.remove(key);
    let Some(etf) = take_text(line, &etf_key)? else {
        return from_view(&value.unwrap_or_else(|| json!({})), content_type);
    };
    let mut payload =
        Payload::from(term(&etf).ok_or_else(|| format!("{etf_key:?} is not a term in Base64"))?);
    payload.content_type = content_type;
    if value.is_some_and(|value| value != view(&payload).1) {
        return Err(format!(
            "{key:?} and {etf_key:?} differ: remove the one that should not be stored"
        ));
    }
    Ok(payload)
}

fn term(base64: &str) -> Option<Term> {
    let bytes = BASE64.decode(base64.as_bytes()).ok()?;
    Decoder::new(bytes.into())
        .versioned_up_to(LARGEST_TERM)
        .ok()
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
            &deep,
            &format!("{deep:?}"),
        ] {
            for content_type in 0..3 {
                let mut payload = Payload::from(Term::parse_elixir(text).unwrap());
                payload.content_type = content_type;
                let mut line = json!({"type": "t"});
                put(&mut line, "data", &payload);
                assert_eq!(parse(&line.to_string()).unwrap().data, payload);
            }
        }
    }

    #[test]
    fn a_line_that_would_store_something_else_is_refused() {
        for (line, expected) in [
            ("[]", "not a JSON object"),
            (r#"{"data":1}"#, "no \"type\""),
            (r#"{"type":"t","id":1}"#, "must be a string"),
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

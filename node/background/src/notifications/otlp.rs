//! Converts call events to OpenTelemetry spans, in the JSON encoding of OTLP/HTTP.
//!
//! IDs derive from the call and the event, so the spans of one call form one trace, whichever nodes handled or sent them.

use serde_json::{Value, json};
use sha2::{Digest, Sha256};

const KIND_INTERNAL: u8 = 1;
const KIND_SERVER: u8 = 2;
const STATUS_ERROR: u8 = 2;

/// The export request for a masked event.
pub(super) fn request(event: &Value) -> Value {
    let call = text(&event["entity"]);
    let id = |name: &str, bytes| hex::encode(Sha256::digest(format!("{call} {name}")).split_at(bytes).0);
    let span = |key: &str, name: &str, [start, end]: [&Value; 2], fields: &Value| {
        json!({
            "traceId": id("trace", 16), "spanId": id(key, 8), "parentSpanId": id("call", 8), "name": name, "kind": KIND_INTERNAL,
            "startTimeUnixNano": nanoseconds(start), "endTimeUnixNano": nanoseconds(end).or(nanoseconds(&event["at"])),
            "attributes": attributes(fields),
        })
    };
    let (record, mut spans) = (&event["record"], Vec::new());
    if event["type"] == "call.ended" {
        let (start, fields) = if record.is_object() { (&record["started_at"], record) } else { (&event["at"], event) };
        let mut root = span("call", "call", [start, &fields["ended_at"]], fields);
        (root["parentSpanId"], root["kind"]) = (json!(""), json!(KIND_SERVER));
        if matches!(text(&event["disposition"]), "failed" | "node_lost") {
            root["status"] = json!({"code": STATUS_ERROR, "message": event["disposition"]});
        }
        spans.push(root);
        let items = |name: &str| record[name].as_array().into_iter().flatten().enumerate();
        spans.extend(
            items("legs").map(|(n, leg)| span(&format!("leg {n}"), "leg", [&leg["started_at"], &leg["ended_at"]], leg)),
        );
        spans.extend(items("segments").map(|(n, segment)| {
            span(&format!("segment {n}"), text(&segment["kind"]), [&segment["from"], &segment["to"]], segment)
        }));
    } else {
        spans.push(span(text(&event["cursor"]), text(&event["type"]), [&event["at"]; 2], event));
    }
    let resource = json!({"attributes": [{"key": "service.name", "value": {"stringValue": "strowger"}}]});
    json!({"resourceSpans": [{"resource": resource, "scopeSpans": [{"scope": {"name": "strowger"}, "spans": spans}]}]})
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// OTLP writes 64-bit integers as strings.
fn nanoseconds(time: &Value) -> Option<String> {
    Some(text(time).parse::<jiff::Timestamp>().ok()?.as_nanosecond().to_string())
}

/// The scalar fields, except free text and callers' input, which a trace store is not meant to hold.
fn attributes(fields: &Value) -> Vec<Value> {
    let scalars = fields
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(name, _)| !matches!(name.as_str(), "note" | "keys"))
        .filter_map(|(name, value)| {
            let value = match value {
                Value::String(text) => json!({"stringValue": text}),
                Value::Bool(flag) => json!({"boolValue": flag}),
                other => json!({"intValue": other.as_i64()?.to_string()}),
            };
            Some(json!({"key": format!("strowger.{name}"), "value": value}))
        });
    scalars.collect()
}

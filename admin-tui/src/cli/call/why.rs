//! `strowger why CALL`: a one-sentence call summary and the routing decisions. For a task, the contact gate's decision.

use serde_json::Value;
use strowger_api::ops;

use super::cdr;
use crate::cli::Session;
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};
use crate::text;

/// Prints the call summary and each routing decision. Table output uses the detail view, because a list row has no room
/// for the candidate agents.
pub fn run(session: &Session, call: &str) -> Result<Exit, Failure> {
    if call.starts_with("task_") {
        let decision = session.client.call(ops::task_decision(call).json())?;
        let summary = text::sanitise(decision["summary"].as_str().unwrap_or_default());
        return session.print_summary(&shape::TASK_DECISION, &decision, &format!("{summary}\n"));
    }
    if session.output != Output::Table {
        return session.list(ops::call_routing_decisions(call), &shape::EXPLANATION);
    }
    // Older nodes do not provide a summary.
    let summary = optional(session.client.call(ops::call_summary(call)))?;
    let mut parts: Vec<String> = Vec::new();
    parts.extend(summary.map(|explanation| format!("{}\n", text::sanitise(&explanation.summary))));
    let mut items = session.client.call(ops::call_routing_decisions(call).json_items())?;
    if items.is_empty() && !call.starts_with("int_") {
        let explanation = explain_without_offer(session, call)?;
        parts.push(format!("{}\n", text::sanitise(&explanation)));
        return session.print(&parts.concat());
    }
    session.localise(&shape::EXPLANATION, &mut items);
    let decisions = items.iter();
    parts.extend(decisions.map(|item| render::item(Output::Table, &shape::EXPLANATION, item)));
    session.print(&parts.join("\n"))
}

/// Describes the outcome of a call that has no routing decisions.
fn explain_without_offer(session: &Session, call: &str) -> Result<String, Failure> {
    if let Some(live) = optional(session.client.call(ops::call_show(call).json()))? {
        return Ok(explain_active(&live));
    }
    let record = optional(session.client.call(ops::cdr_show(call).json()))?;
    let hidden = "the call was not offered to any agent within your token's scope";
    Ok(record.map_or_else(|| hidden.to_owned(), |record| explain_ended(&record)))
}

/// Maps 403 and 404 responses to `None`.
fn optional<T>(result: Result<T, Failure>) -> Result<Option<T>, Failure> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(failure) if matches!(failure.status(), Some(403 | 404)) => Ok(None),
        Err(failure) => Err(failure),
    }
}

fn explain_active(call: &Value) -> String {
    match (call["state"].as_str(), call["queue"].as_str()) {
        (Some("queued"), Some(queue)) => {
            format!("the call is waiting in queue {queue} and has not been offered to an agent yet")
        }
        _ => "the call is active and has not been offered to a queue agent".to_owned(),
    }
}

fn explain_ended(record: &Value) -> String {
    if record["call_data"]["synthetic"] == "true" {
        return "synthetic calls have no routing decisions".to_owned();
    }
    let segments: &[Value] = record["segments"].as_array().map_or(&[], Vec::as_slice);
    if record["agent"].is_string() || rang_in_queue(segments) {
        return "agents were offered the call, but the routing decision is outside your token's scope".to_owned();
    }
    let end = describe_end(record, segments);
    let exits = record["exits"].as_array();
    let last = exits.and_then(|exits| exits.last());
    if let Some(queue) = record["queue"].as_str() {
        format!("no agent in queue {queue} was offered the call: {end}")
    } else if let Some(exit) = last {
        let queue = exit["queue"].as_str().unwrap_or_default();
        let reason = match exit["cause"].as_str() {
            Some("max_wait") => "after the maximum wait time",
            Some("full") => "because it was full",
            Some("no_agents") => "because it was unstaffed",
            Some("key") => "by pressing the exit key",
            Some("redirect") => "on a redirect",
            _ => "under an overflow rule",
        };
        format!("no agent in queue {queue} was offered the call: the caller left the queue {reason}; {end}")
    } else if record["callback"].is_string() {
        format!("this was a callback with no agent assigned yet: {end}")
    } else {
        format!("the call was not queued, so no agent was selected: {end}")
    }
}

/// Whether a phone rang while the caller was queued, which implies an offer to an agent.
fn rang_in_queue(segments: &[Value]) -> bool {
    let has_kind = |segment: &Value, kind: &str| segment["kind"] == kind;
    // All timestamps have the same format, so string order is time order.
    let started = |segment: &Value| segment["from"].as_str().map(str::to_owned);
    let ended = |segment: &Value| segment["to"].as_str().map(str::to_owned);
    let mut rings = segments.iter().filter(|segment| has_kind(segment, "ring"));
    rings.any(|ring| {
        let mut waits = segments.iter().filter(|segment| has_kind(segment, "queue"));
        waits.any(|wait| started(wait) <= started(ring) && started(ring) < ended(wait))
    })
}

/// Describes how a call ended.
fn describe_end(record: &Value, segments: &[Value]) -> String {
    if let Some(other) = record["joined"].as_str() {
        return format!("it continued as {other}");
    }
    let number = |field: &str| record[field].as_u64().unwrap_or_default();
    let status = cdr::status_text(record);
    // A CANCEL, or normal clearing after the IVR or a queue had answered.
    let has_hung_up = matches!((number("sip_status"), number("q850")), (487, _) | (200, 16));
    let mut offered_to: Vec<&str> = Vec::new();
    for segment in segments.iter().filter(|segment| segment["kind"] == "ring") {
        let party = segment["party"].as_str().unwrap_or_default();
        if !offered_to.contains(&party) {
            offered_to.push(party);
        }
    }
    let ringing = (!offered_to.is_empty()).then(|| format!("it rang {}", offered_to.join(", ")));
    match (record["disposition"].as_str().unwrap_or_default(), ringing) {
        ("answered", _) => match answered_by(record, segments) {
            Some(party) => format!("{party} answered it"),
            None => "the PBX answered it".to_owned(),
        },
        ("self_service", _) => "the call ended in IVR self-service".to_owned(),
        ("callback_taken", _) => "the caller requested a callback".to_owned(),
        ("node_lost", _) => "its node failed and the call could not fail over".to_owned(),
        ("no_answer", _) if number("sip_status") == 487 && record["callback"].is_string() => {
            "it was cancelled before the customer answered".to_owned()
        }
        ("abandoned", None) if has_hung_up => "the caller hung up".to_owned(),
        ("abandoned", Some(ringing)) if has_hung_up => {
            format!("{ringing}, and the caller hung up before it was answered")
        }
        ("abandoned", None) if number("sip_status") == 200 => "the caller was disconnected".to_owned(),
        (_, Some(ringing)) => format!("{ringing}, and ended with {status}"),
        (_, None) => format!("it was not connected ({status})"),
    }
}

/// The first party that the caller was connected to.
fn answered_by<'r>(record: &'r Value, segments: &'r [Value]) -> Option<&'r str> {
    let mut connected = segments.iter().filter(|segment| segment["kind"] == "talk" || segment["kind"] == "hold");
    let first = connected.next()?;
    let mut parties = [&first["party"], &first["with"]].into_iter();
    let other = parties.find(|party| party.is_string() && **party != record["from"]);
    other.unwrap_or(&first["with"]).as_str()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// CDR of an unqueued call from 1001.
    fn record(disposition: &str, status: u64, segments: Value) -> Value {
        json!({"from": "1001", "disposition": disposition, "sip_status": status, "q850": 0,
            "queue": null, "agent": null, "joined": null, "callback": null, "exits": [],
            "segments": segments})
    }

    fn ring(party: &str) -> Value {
        json!({"kind": "ring", "party": party, "with": "1001", "from": "10:00", "to": "10:01"})
    }

    #[test]
    fn explains_unqueued_calls() {
        let talk = |with: &str| json!({"kind": "talk", "party": "1001", "with": with});
        for (record, end) in [
            (record("answered", 200, json!([ring("1002"), talk("1002")])), "1002 answered it"),
            (record("answered", 200, json!([talk("030123450")])), "030123450 answered it"),
            // A feature code.
            (record("answered", 200, json!([])), "the PBX answered it"),
            (
                record("abandoned", 487, json!([ring("1002"), ring("1003")])),
                "it rang 1002, 1003, and the caller hung up before it was answered",
            ),
            (json!({"disposition": "abandoned", "sip_status": 200, "q850": 16}), "the caller hung up"),
            (json!({"disposition": "abandoned", "sip_status": 200, "q850": 31}), "the caller was disconnected"),
            (record("busy", 486, json!([ring("1002")])), "it rang 1002, and ended with 486 busy"),
            (record("rejected", 404, json!([])), "it was not connected (404 unknown number)"),
        ] {
            let expected = format!("the call was not queued, so no agent was selected: {end}");
            assert_eq!(explain_ended(&record), expected);
        }
    }

    #[test]
    fn cancelled_callback_is_not_reported_as_abandoned() {
        let mut callback = record("no_answer", 487, json!([]));
        callback["callback"] = "7".into();
        let expected = "this was a callback with no agent assigned yet: it was cancelled before \
                     the customer answered";
        assert_eq!(explain_ended(&callback), expected);
    }

    #[test]
    fn explains_queue_exit_before_any_offer() {
        let segments = json!([{"kind": "queue", "party": "1001", "with": "main", "from": "09:59",
            "to": "10:00"}, ring("1005"), {"kind": "talk", "party": "1001", "with": "1005"}]);
        let mut abandoned = record("abandoned", 487, json!([segments[0]]));
        abandoned["queue"] = "main".into();
        let expected = "no agent in queue main was offered the call: the caller hung up";
        assert_eq!(explain_ended(&abandoned), expected);

        let mut overflowed = record("answered", 200, segments);
        overflowed["exits"] = json!([{"queue": "main", "cause": "no_agents"}]);
        let expected = "no agent in queue main was offered the call: the caller left the queue because \
                     it was unstaffed; 1005 answered it";
        assert_eq!(explain_ended(&overflowed), expected);

        // A token scoped to another queue cannot see the routing decision.
        overflowed["segments"][0]["to"] = "10:01".into();
        assert!(explain_ended(&overflowed).starts_with("agents were offered"));
    }

    #[test]
    fn explains_active_calls_without_offers() {
        let queued = json!({"state": "queued", "queue": "main"});
        let expected = "the call is waiting in queue main and has not been offered to an agent yet";
        assert_eq!(explain_active(&queued), expected);
        let bridged = json!({"state": "bridged", "queue": null});
        assert!(explain_active(&bridged).starts_with("the call is active"));
    }
}

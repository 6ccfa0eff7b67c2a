//! The write-back message that logs a call in an external CRM.

use serde_json::{Value, json};
use strowger_dialplan::directory::to_e164;
use strowger_model::call::cdr::CdrRow;
use strowger_model::ids::{CrmName, QueueName, RecordingId};
use strowger_model::site::{CrmSpec, Site};
use strowger_model::time::TimeMs;

use crate::crm::limits;

/// The message type, which distinguishes write-backs from webhook events at a shared receiver.
pub const KIND: &str = "call.written";

/// A recording URL and its expiry time.
pub type Link = (String, TimeMs);

/// The message id, which is stable across retries. The call id alone is not unique, because a cluster restored from a
/// backup reuses the ids assigned after the backup.
pub fn id(record: &CdrRow) -> String {
    format!("{}-{}", record.call, record.started_at.0)
}

/// True if this CRM may access the call's recording. A CRM that is limited to certain queues gets no recording of a
/// call that involved other queues.
fn may_access_recording(site: &Site, spec: &CrmSpec, record: &CdrRow) -> bool {
    let is_in_scope = |queue: &QueueName| {
        let client = site.client_of_queue(queue);
        spec.queues.contains(queue) || client.is_some() && client == spec.client.as_ref()
    };
    let attribution = record.attribution();
    let is_same_client = spec.client.is_some() && spec.client.as_ref() == attribution.client;
    let campaign_queue = attribution.campaign_queue.filter(|_| !is_same_client);
    spec.queues.is_empty() || attribution.inbound_queues().chain(campaign_queue).all(is_in_scope)
}

/// Builds the write-back message for a CDR. `link` creates the recording URL.
pub fn message(
    site: &Site,
    (name, spec): (&CrmName, &CrmSpec),
    record: &CdrRow,
    link: impl FnOnce(RecordingId, &str) -> Link,
) -> Value {
    let external_number = record.external_number();
    let number = to_e164(site, external_number).map(|number| number.to_string());
    let mut note = record.summary.joined_notes();
    note.truncate(note.floor_char_boundary(limits::WRITE_BACK_NOTE_BYTES));
    let survey = record.survey.as_ref().map(|survey| &survey.answers);
    let recording = record.recording.filter(|_| may_access_recording(site, spec, record));
    let recording = recording.map(|id| {
        let link = spec.links.as_ref().map(|links| link(id, links));
        json!({
            "id": id.to_string(),
            "url": link.as_ref().map(|(url, _)| url),
            "ends_at": link.as_ref().map(|(_, ends_at)| ends_at.rfc3339()),
        })
    });
    let customer = record.customer.as_ref();
    json!({
        "type": KIND,
        "id": id(record),
        "call": record.call.to_string(),
        "direction": record.direction.as_str(),
        "number": number.unwrap_or_else(|| external_number.to_owned()),
        "customer": customer.and_then(|id| site.external_id(Some(name), id)),
        "client": record.client.as_ref().map(ToString::to_string),
        "queue": record.attribution().queue().map(ToString::to_string),
        "agent": record.agent.as_ref().map(ToString::to_string),
        "started_at": record.started_at.rfc3339(),
        "answered_at": record.first_answered_at().map(TimeMs::rfc3339),
        "ended_at": record.ended_at.rfc3339(),
        "wait_ms": record.first_wait().map(|wait| wait.ms),
        "talk_ms": record.talk_ms,
        "disposition": record.disposition.as_str(),
        "outcome": record.summary.outcome(),
        "note": Some(note).filter(|note| !note.is_empty()),
        "survey": survey,
        "recording": recording,
    })
}

#[cfg(test)]
mod tests {
    use strowger_model::encoding;

    use super::*;

    /// The message to the CRM `spec` for a call to the queue `sales` from a customer of the CRM `staff`.
    fn build_message(spec: CrmSpec, transfers: &Value) -> Value {
        let row = json!({
            "id": 1, "call": 1, "tenant": "t", "from": "1", "to": "4008", "direction": "In",
            "customer": "staff:7", "started_at": 0, "ended_at": 9, "talk_ms": 5, "queue": "sales",
            "node": 1, "disposition": "Answered", "cause": {"status": 200, "q850": 16},
            "exits": [], "transfers": transfers, "legs": [], "recording": 9,
        });
        let record: CdrRow = encoding::decode(&encoding::encode(&row)).expect("a record");
        let staff = CrmSpec { queues: ["staff".into()].into(), ..CrmSpec::default() };
        let name = CrmName::from("own");
        let mut site = Site::default();
        site.crms.insert("staff".into(), staff);
        site.crms.insert(name.clone(), spec.clone());
        let link = |_: RecordingId, _: &str| (String::new(), TimeMs(0));
        message(&site, (&name, &spec), &record, link)
    }

    #[test]
    fn message_omits_out_of_scope_recordings_and_customers() {
        let transferred = json!([{
            "leg": 1, "request": 0, "by": "a1", "to": "4009", "at": 1, "since": 1,
            "progress": {"Over": {"status": 200, "q850": 16}},
            "talk": {"queue": "staff", "queued_at": 0, "agent": "a1", "answered_at": 1, "talk_ms": 1},
        }]);
        for (queue, transfers, has_recording) in
            [(Some("sales"), &json!([]), true), (Some("sales"), &transferred, false), (None, &transferred, true)]
        {
            let spec = CrmSpec { queues: queue.into_iter().map(QueueName::from).collect(), ..CrmSpec::default() };
            let body = build_message(spec, transfers);
            assert_eq!(body["recording"].is_null(), !has_recording, "{queue:?}: {body}");
            assert!(body["customer"].is_null(), "{body}");
        }
    }
}

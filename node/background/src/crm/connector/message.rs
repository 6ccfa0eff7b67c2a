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

/// True if this CRM may access the call's recording. A CRM limited to some queues gets none that involves other queues.
fn may_hear(site: &Site, spec: &CrmSpec, record: &CdrRow) -> bool {
    let is_own = |queue: &QueueName| {
        let client = site.client_of_queue(queue);
        spec.queues.contains(queue) || client.is_some() && client == spec.client.as_ref()
    };
    let attribution = record.attribution();
    let is_clients = spec.client.is_some() && spec.client.as_ref() == attribution.client;
    let campaign_queue = attribution.campaign_queue.filter(|_| !is_clients);
    spec.queues.is_empty() || attribution.inbound_queues().chain(campaign_queue).all(is_own)
}

/// Builds the write-back message for a CDR. `link` creates the recording URL.
pub fn message(
    site: &Site,
    (name, spec): (&CrmName, &CrmSpec),
    record: &CdrRow,
    link: impl FnOnce(RecordingId, &str) -> Link,
) -> Value {
    let outside = record.external_number();
    let number = to_e164(site, outside).map(|number| number.to_string());
    let mut note = record.summary.joined_notes();
    note.truncate(note.floor_char_boundary(limits::OWED_NOTE_BYTES));
    let survey = record.survey.as_ref().map(|survey| &survey.answers);
    let recording = record.recording.filter(|_| may_hear(site, spec, record));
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
        "number": number.unwrap_or_else(|| outside.to_owned()),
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

    /// The message to the CRM `own` for a call to the queue `sales` from a customer of the CRM `staff`.
    fn told(own: CrmSpec, transfers: &Value) -> Value {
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
        site.crms.insert(name.clone(), own.clone());
        let link = |_: RecordingId, _: &str| (String::new(), TimeMs(0));
        message(&site, (&name, &own), &record, link)
    }

    #[test]
    fn a_system_hears_and_knows_only_its_own() {
        let passed_on = json!([{
            "leg": 1, "request": 0, "by": "a1", "to": "4009", "at": 1, "since": 1,
            "progress": {"Over": {"status": 200, "q850": 16}},
            "talk": {"queue": "staff", "queued_at": 0, "agent": "a1", "answered_at": 1, "talk_ms": 1},
        }]);
        for (queue, transfers, hears) in
            [(Some("sales"), &json!([]), true), (Some("sales"), &passed_on, false), (None, &passed_on, true)]
        {
            let own = CrmSpec { queues: queue.into_iter().map(QueueName::from).collect(), ..CrmSpec::default() };
            let told = told(own, transfers);
            assert_eq!(told["recording"].is_null(), !hears, "{queue:?}: {told}");
            assert!(told["customer"].is_null(), "{told}");
        }
    }
}

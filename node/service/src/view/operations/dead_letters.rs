//! Dead letters as the API shows them, and their alarm.

use std::collections::BTreeMap;

use strowger_api as api;
use strowger_core::operations::dead_letter::{DeadLetterRow, Delivery};
use strowger_core::state::State;
use strowger_platform::fault::code;

use super::alarms::Finding;

/// The public id of a dead letter.
pub fn id(row: &DeadLetterRow) -> String {
    format!("dl_{:x}", row.id)
}

/// A dead letter without its payload.
pub fn dead_letter(row: &DeadLetterRow) -> api::DeadLetter {
    let (kind, receiver) = row.delivery.receiver();
    let (event, entity) = match &row.delivery {
        Delivery::Event { event, .. } => (Some(event.kind.clone()), event.entity.clone()),
        Delivery::Call { call, .. } => (None, call.to_string()),
    };
    api::DeadLetter {
        id: id(row),
        kind: kind.to_owned(),
        receiver: receiver.to_owned(),
        event,
        entity,
        reason: row.reason.clone(),
        rejected_at: row.at.rfc3339(),
        resending: row.is_resending,
    }
}

/// One finding per receiver. It omits the reason, which may quote customer data.
pub(crate) fn findings(state: &State) -> impl Iterator<Item = Finding> {
    let mut receivers = BTreeMap::new();
    for row in state.dead_letters.values() {
        receivers
            .entry(row.delivery.receiver())
            .or_insert((row.at, 0_usize))
            .1 += 1;
    }
    receivers.into_iter().map(|((kind, name), (since, count))| {
        let what = format!("messages rejected by {kind} {name}: {count}");
        let next = format!("see `strowger dead-letter list`, fix the receiver, and run `strowger dead-letter resend {name}`");
        Finding::new(code::DEAD_LETTERS, name, what, &next).warning().since(since)
    })
}

//! Views of events, alarms and background work.

pub mod alarms;
pub(crate) mod backups;
pub mod jobs;
pub(crate) mod quarantine;
pub mod restore_hold;

use strowger_api as api;
use strowger_model::operations::event::{EventRow, Value, event_position};

/// The event stored under `key`; `None` if this is not the key of an event.
pub fn event(key: &[u8], row: EventRow) -> Option<api::Event> {
    let (index, n) = event_position(key)?;
    let fields = row.fields.into_iter().map(|(name, value)| {
        let value = match value {
            Value::Text(text) => serde_json::Value::from(text),
            Value::Number(number) => serde_json::Value::from(number),
            Value::Absent => serde_json::Value::Null,
        };
        (name, value)
    });
    Some(api::Event {
        cursor: format!("{index}.{n}"),
        at: row.at.into(),
        kind: row.kind,
        entity: row.entity,
        fields: fields.collect(),
    })
}

//! Events: state changes in log order, for operators and API clients.

use serde::{Deserialize, Serialize};

use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Value {
    Text(String),
    Number(u64),
    Absent,
}

impl From<String> for Value {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<u64> for Value {
    fn from(number: u64) -> Self {
        Self::Number(number)
    }
}

impl<T: Into<Self>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Absent, Into::into)
    }
}

/// An event as stored, under the key (log index, position) big-endian.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventRow {
    /// Commit time.
    pub at: TimeMs,
    /// The event type, such as `call.arrived`.
    pub kind: String,
    /// Id of the affected entity.
    pub entity: String,
    pub fields: Vec<(String, Value)>,
}

impl EventRow {
    pub fn text(&self, field: &str) -> Option<&str> {
        match &self.fields.iter().find(|(name, _)| name == field)?.1 {
            Value::Text(text) => Some(text.as_str()),
            Value::Number(_) | Value::Absent => None,
        }
    }
}

/// Key of the `n`th event of the entry at `index`.
pub fn event_key(index: u64, n: u32) -> [u8; 12] {
    let mut key = [0u8; 12];
    let (high, low) = key.split_at_mut(8);
    high.copy_from_slice(&index.to_be_bytes());
    low.copy_from_slice(&n.to_be_bytes());
    key
}

/// The (index, n) of an event key.
pub fn event_position(key: &[u8]) -> Option<(u64, u32)> {
    let (index, n) = key.split_at_checked(8)?;
    Some((u64::from_be_bytes(index.try_into().ok()?), u32::from_be_bytes(n.try_into().ok()?)))
}

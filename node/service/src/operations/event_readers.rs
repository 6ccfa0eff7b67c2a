//! The readers of events that are connected.

use std::collections::BTreeMap;

use parking_lot::Mutex;

/// The readers that are connected, by the name of their token.
#[derive(Default)]
pub struct EventSubscribers(pub Mutex<BTreeMap<String, usize>>);

impl EventSubscribers {
    /// How many there are.
    pub fn count(&self) -> u64 {
        let all: usize = self.0.lock().values().sum();
        u64::try_from(all).unwrap_or(u64::MAX)
    }
}

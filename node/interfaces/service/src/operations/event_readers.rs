//! The connected event streams, and the page of events that they share.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use strowger_model::encoding::decode_row;
use strowger_model::operations::event::EventRow;
use strowger_model::ports::{RowsRead, Table};
use strowger_platform::limits::EVENTS_PER_READ;

/// The number of connected subscribers, by token name.
#[derive(Default)]
pub struct EventSubscribers(pub Mutex<BTreeMap<String, usize>>);

impl EventSubscribers {
    pub fn count(&self) -> u64 {
        let total: usize = self.0.lock().values().sum();
        u64::try_from(total).unwrap_or(u64::MAX)
    }
}

/// Consecutive events, decoded.
pub struct EventPage {
    /// The applied index before the read.
    applied: u64,
    after: Vec<u8>,
    events: Vec<(Vec<u8>, Option<EventRow>)>,
}

impl EventPage {
    /// The events after a key, with their keys. An undecodable one is `None`.
    pub fn after(&self, key: &[u8]) -> &[(Vec<u8>, Option<EventRow>)] {
        let start = self.events.partition_point(|(event_key, _)| event_key.as_slice() <= key);
        self.events.split_at(start).1
    }

    /// True if more events may follow.
    pub fn is_full(&self) -> bool {
        self.events.len() == EVENTS_PER_READ
    }
}

/// A cache of the newest events, shared by all streams. Every applied log entry invalidates it, so an erased event is
/// never served.
#[derive(Default)]
pub struct EventTail(Mutex<Option<Arc<EventPage>>>);

impl EventTail {
    /// A page with the next events after a key, or with the oldest for an empty key.
    pub fn read(&self, rows: &dyn RowsRead, applied: u64, after: &[u8]) -> Arc<EventPage> {
        let cached = self.0.lock().clone();
        if let Some(page) = cached
            && page.applied == applied
            && page.after.as_slice() <= after
        {
            return page;
        }
        let from = (!after.is_empty()).then_some(after);
        let stored = rows.scan(Table::Event, &[], from, EVENTS_PER_READ);
        let page = Arc::new(EventPage {
            applied,
            after: after.to_vec(),
            events: stored.into_iter().map(|(key, value)| (key, decode_row(&value))).collect(),
        });
        if !page.is_full() {
            *self.0.lock() = Some(Arc::clone(&page));
        }
        page
    }
}

#[cfg(test)]
mod tests {
    use strowger_kit::rows::MemRows;
    use strowger_model::operations::event::event_key;

    use super::*;

    #[test]
    fn streams_share_the_tail_without_missing_events() {
        let (mut rows, tail) = (MemRows::default(), EventTail::default());
        let key = |index| event_key(index, 0);
        for index in 1..=300 {
            rows.replace(Table::Event, &key(index), Vec::new());
        }
        let first = tail.read(&rows, 300, &key(297));
        assert!(tail.read(&rows, 300, &[]).is_full());
        assert!(Arc::ptr_eq(&first, &tail.read(&rows, 300, &key(299))));
        let count = |rows: &MemRows, applied, after| tail.read(rows, applied, &key(after)).after(&key(after)).len();
        assert_eq!(count(&rows, 300, 299), 1);
        assert_eq!(count(&rows, 300, 290), 10);
        rows.remove(Table::Event, &key(295));
        assert_eq!(count(&rows, 301, 290), 9);
    }
}

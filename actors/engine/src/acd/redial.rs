//! Position recovery on redial: a caller who abandons a queue gets their position back if they call it again from the
//! same number in time.
//!
//! Invariants: a saved position is resumed at most once, and no caller waits at a position that is still saved for
//! another. A resumed position affects only queue order and score; statistics and CDRs measure each call from its own
//! queue entry.

use strowger_model::acd::saved_position::{SavedPositionKey, SavedPositionRow, redial_number};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, QueueName};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::time::TimeMs;

use crate::Engine;

impl Engine {
    /// Saves the position of a caller who abandoned. Of two calls from the same number, the better position is kept.
    pub(crate) fn save_position(&mut self, id: CallId) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let (Some(queue_entry), Some(number)) = (&call.queue_entry, redial_number(&self.served_party(call))) else {
            return;
        };
        let spec = self.queue_spec(&(call.tenant.clone(), queue_entry.queue.clone()));
        let Some(ttl_ms) = spec.map(|spec| spec.treatment.redial_ms).filter(|ms| *ms > 0) else {
            return;
        };
        let mut row = SavedPositionRow {
            tenant: call.tenant.clone(),
            queue: queue_entry.queue.clone(),
            number,
            order: queue_entry.order,
            since: queue_entry.since,
            until: self.state.meta.now.plus(ttl_ms),
        };
        let key = row.key();
        match self.state.saved_positions.get(&key) {
            Some(existing) if existing.until > self.state.meta.now && existing.order < row.order => {
                (row.order, row.since) = (existing.order, existing.since);
            }
            Some(_) => {}
            None if self.state.saved_positions.len() >= limits::SAVED_POSITIONS => return,
            None => {}
        }
        let deadline = Deadline::SavedPosition(key.0.clone(), key.1.clone(), key.2.clone());
        self.state.set_deadline(row.until, deadline);
        self.state.saved_positions.insert(row);
    }

    /// Removes and returns this caller's saved position, with the time from which the wait counts.
    pub(crate) fn take_saved_position(&mut self, id: CallId, queue: &QueueName) -> Option<(u64, TimeMs)> {
        let call = self.state.calls.get(&id)?;
        let key = (call.tenant.clone(), queue.clone(), redial_number(&self.served_party(call))?);
        let row = self.state.saved_positions.remove(&key)?;
        if row.until <= self.state.meta.now {
            return None;
        }
        let fields = [("queue", Value::from(queue.as_str())), ("since", Value::from(row.since.0))];
        self.event("call.place_resumed", id, fields);
        Some((row.order, row.since))
    }

    pub(crate) fn on_saved_position_deadline(&mut self, key: SavedPositionKey) {
        let is_expired = |row: &SavedPositionRow| row.until <= self.state.meta.now;
        if self.state.saved_positions.get(&key).is_some_and(is_expired) {
            self.state.saved_positions.remove(&key);
        }
    }
}

//! Position recovery on redial: a caller who abandons a queue gets their position back if the same number re-enters it
//! in time.
//!
//! Invariants: a saved position is resumed once, by one call; no caller waits at a position that is still saved for
//! another. It affects only order and score: statistics and CDRs measure each call from its own entry.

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
        let (Some(visit), Some(number)) = (&call.visit, redial_number(&self.served_party(call))) else {
            return;
        };
        let spec = self.queue_spec(&(call.tenant.clone(), visit.queue.clone()));
        let Some(kept_ms) = spec.map(|spec| spec.treatment.redial_ms).filter(|ms| *ms > 0) else {
            return;
        };
        let mut row = SavedPositionRow {
            tenant: call.tenant.clone(),
            queue: visit.queue.clone(),
            number,
            order: visit.order,
            since: visit.since,
            until: self.state.meta.now.plus(kept_ms),
        };
        let key = row.key();
        match self.state.places.get(&key) {
            Some(before) if before.until > self.state.meta.now && before.order < row.order => {
                (row.order, row.since) = (before.order, before.since);
            }
            Some(_) => {}
            None if self.state.places.len() >= limits::PLACES_KEPT => return,
            None => {}
        }
        let deadline = Deadline::Place(key.0.clone(), key.1.clone(), key.2.clone());
        self.state.set_deadline(row.until, deadline);
        self.state.places.insert(row);
    }

    /// Removes and returns this caller's saved position, with the time from which the wait counts.
    pub(crate) fn take_saved_position(&mut self, id: CallId, queue: &QueueName) -> Option<(u64, TimeMs)> {
        let call = self.state.calls.get(&id)?;
        let key = (call.tenant.clone(), queue.clone(), redial_number(&self.served_party(call))?);
        let row = self.state.places.remove(&key)?;
        if row.until <= self.state.meta.now {
            return None;
        }
        let fields = [("queue", Value::from(queue.as_str())), ("since", Value::from(row.since.0))];
        self.event("call.place_resumed", id, fields);
        Some((row.order, row.since))
    }

    pub(crate) fn saved_position_due(&mut self, key: SavedPositionKey) {
        let over = |row: &SavedPositionRow| row.until <= self.state.meta.now;
        if self.state.places.get(&key).is_some_and(over) {
            self.state.places.remove(&key);
        }
    }
}

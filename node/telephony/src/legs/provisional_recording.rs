//! Recordings that [fast resume](super::fast_resume) starts before the call has an actor.
//!
//! The actor adopts one by starting the same recording, which continues without a gap. It cannot stop what it has not
//! started, so until then a pause, a hangup or another failover stops the recording here.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strowger_core::ids::CallId;
use strowger_core::recording::RecordedLegs;
use strowger_recording::writer::recording_key;

use super::NodeLegs;

/// Shorter than the recorder's 30 ms delay, so that audio after a pause is not recorded.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// The lock is held while the recorder is started or stopped, so that neither overtakes an adoption.
#[derive(Default)]
pub(super) struct ProvisionalRecordings(Mutex<Table>);

#[derive(Default)]
struct Table {
    calls: HashMap<CallId, RecordedLegs>,
    is_watched: bool,
}

impl ProvisionalRecordings {
    /// Hands a recording over to its actor, whichever legs that records.
    pub(super) fn adopt(&self, adopted: &RecordedLegs) {
        let calls = &mut self.0.lock().calls;
        calls.retain(|_, legs| (legs.recording, legs.epoch) != (adopted.recording, adopted.epoch));
    }
}

impl NodeLegs {
    pub(super) fn record_provisionally(&self, call: CallId, legs: RecordedLegs) {
        let mut table = self.shared.legs.provisional.0.lock();
        if let Some(previous) = table.calls.remove(&call) {
            self.stop_provisional(&previous);
        }
        self.attach_recorder(&legs);
        table.calls.insert(call, legs);
        if !std::mem::replace(&mut table.is_watched, true) {
            tokio::spawn(Self::new(Arc::clone(&self.shared)).watch_provisional());
        }
    }

    /// Stops a call's provisional recording unless its row still asks for exactly that.
    pub(super) fn check_provisional(&self, call: CallId) {
        let shared = &self.shared;
        let mut table = shared.legs.provisional.0.lock();
        let Some(running) = table.calls.get(&call) else {
            return;
        };
        let plan = {
            let state = shared.state.read();
            let row = state
                .calls
                .get(&call)
                .filter(|row| row.owner == shared.node);
            row.and_then(|row| self.bridge_plan(row, state.meta.now))
        };
        let is_wanted = plan.is_some_and(|plan| {
            plan.recording.as_ref() == Some(running)
                && plan
                    .legs
                    .iter()
                    .all(|leg| shared.legs.call_of(*leg) == Some(call))
        });
        if !is_wanted {
            self.stop_provisional(running);
            table.calls.remove(&call);
        }
    }

    fn stop_provisional(&self, legs: &RecordedLegs) {
        self.shared
            .recorder
            .stop(recording_key(legs.recording, legs.epoch));
    }

    async fn watch_provisional(self) {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let calls: Vec<CallId> = {
                let mut table = self.shared.legs.provisional.0.lock();
                table.is_watched = !table.calls.is_empty();
                table.calls.keys().copied().collect()
            };
            if calls.is_empty() {
                return;
            }
            for call in calls {
                self.check_provisional(call);
            }
        }
    }
}

//! Recordings that [fast resume](super::fast_resume) starts before the call has an actor.
//!
//! The actor adopts such a recording by starting the same one, which continues without a gap. Until then the actor does
//! not know about it and cannot stop it, so this module stops it on a pause, a hangup or another failover.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strowger_audio::recording::writer::recording_key;
use strowger_model::ids::CallId;
use strowger_model::recording::RecordedLegs;
use tokio::sync::Notify;

use super::NodeLegs;
use crate::Shared;

/// How often provisional recordings are checked. It is shorter than the recorder's 30 ms delay, so that audio after a
/// pause is not recorded. Checking after each log entry instead would be quadratic during a failover, when every call
/// commits.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Default)]
pub(super) struct ProvisionalRecordings {
    /// Stays locked while the recorder is started or stopped, so that neither races with an adoption.
    calls: Mutex<HashMap<CallId, RecordedLegs>>,
    started: Notify,
}

impl ProvisionalRecordings {
    /// Hands a recording over to its actor, even if the actor records different legs.
    pub(super) fn adopt(&self, adopted: &RecordedLegs) {
        let mut calls = self.calls.lock();
        calls.retain(|_, legs| (legs.recording, legs.epoch) != (adopted.recording, adopted.epoch));
    }
}

impl NodeLegs {
    pub(super) fn record_provisionally(&self, call: CallId, legs: RecordedLegs) {
        let mut calls = self.shared.legs.provisional.calls.lock();
        if let Some(previous) = calls.remove(&call) {
            self.stop_provisional(&previous);
        }
        self.attach_recorder(&legs);
        calls.insert(call, legs);
        self.shared.legs.provisional.started.notify_one();
    }

    /// Stops a call's provisional recording unless its row still requires exactly that recording.
    pub(super) fn check_provisional(&self, call: CallId) {
        let shared = &self.shared;
        let mut calls = shared.legs.provisional.calls.lock();
        let Some(running) = calls.get(&call) else {
            return;
        };
        let plan = {
            let state = shared.state.read();
            let row = state.calls.get(&call).filter(|row| row.owner == shared.node);
            row.and_then(|row| self.bridge_plan(row, state.meta.now))
        };
        let is_required = plan.is_some_and(|plan| {
            plan.recording.as_ref() == Some(running)
                && plan.legs.iter().all(|leg| shared.legs.call_of(*leg) == Some(call))
        });
        if !is_required {
            self.stop_provisional(running);
            calls.remove(&call);
        }
    }

    fn stop_provisional(&self, legs: &RecordedLegs) {
        self.shared.recorder.stop(recording_key(legs.recording, legs.epoch));
    }
}

/// Stops provisional recordings that their calls no longer require. Idle while there are none.
pub(crate) async fn watch_provisional_recordings(shared: Arc<Shared>) {
    let node_legs = NodeLegs::new(Arc::clone(&shared));
    let provisional = &shared.legs.provisional;
    loop {
        let is_idle = provisional.calls.lock().is_empty();
        if is_idle {
            provisional.started.notified().await;
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
        let calls: Vec<CallId> = provisional.calls.lock().keys().copied().collect();
        for call in calls {
            node_legs.check_provisional(call);
        }
    }
}

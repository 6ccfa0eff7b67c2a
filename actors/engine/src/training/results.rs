//! Training call results, which are stored instead of a CDR.

use strowger_model::call::CallRow;
use strowger_model::operations::event::Value;
use strowger_model::quality::{Contact, Origin, ReviewRequest};
use strowger_model::recording::RecordingRow;
use strowger_model::training::{Training, TrainingRow};

use crate::Engine;

impl Engine {
    /// Closes the recording, requests its review, and stores the call for the training report.
    pub(crate) fn finish_training(&mut self, call: &CallRow, training: &Training) {
        let now = self.state.meta.now;
        let ended_at = call.caller().and_then(|leg| leg.ended_at).unwrap_or(now);
        let recording = call.recording.id;
        let duration_ms = recording.map_or(0, |_| ended_at.since(call.recording.started_at));
        let fields = [("agent", Value::from(training.agent.as_str())), ("duration_ms", duration_ms.into())];
        self.event("training.ended", call.id, fields);
        if let Some(id) = recording {
            let scorecard =
                self.site(&call.tenant).and_then(|site| site.training.get(&training.scenario)?.scorecard.clone());
            self.state.batch.reviews.requested.push(ReviewRequest {
                contact: Contact::Training(id),
                agent: Some(training.agent.clone()),
                scorecard,
                origin: Origin::Training(training.scenario.clone()),
                markers: Vec::new(),
            });
        }
        self.state.batch.recordings.extend(RecordingRow::for_call(call, Some(now)));
        self.state.batch.training.push(TrainingRow {
            call: call.id,
            training: training.clone(),
            started_at: call.started_at,
            duration_ms,
            recording,
            final_score: None,
        });
    }
}

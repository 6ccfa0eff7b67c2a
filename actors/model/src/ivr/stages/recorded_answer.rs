//! [`CallRow`] methods for answers recorded in an IVR.

use crate::call::CallRow;
use crate::call::stage::{Ivr, RecordedAnswer, VoiceCapture};
use crate::ids::RecordingId;
use crate::ivr::flow::record::RecordPhase;
use crate::limits;
use crate::recording::RecordingRow;
use crate::site::{RecordStep, RecordingOwner};
use crate::time::TimeMs;

impl RecordedAnswer {
    pub fn recording(&self) -> RecordingId {
        self.capture.recording.recording
    }

    pub(crate) fn is_for_step(&self, step: &RecordStep) -> bool {
        self.into == step.into && self.owner == step.owner
    }

    /// Builds the recording row. A post-call survey answer belongs to the surveyed call's queue.
    pub fn row(&self, call: &CallRow, ended_at: Option<TimeMs>) -> RecordingRow {
        let queue = match &self.owner {
            Some(RecordingOwner::Queue(queue)) => Some(queue),
            Some(RecordingOwner::Mailbox(_)) | None => call.survey.as_ref().map(|survey| &survey.queue),
        };
        let attribution = call.attribution();
        let campaign_queue =
            attribution.campaign_queue.filter(|_| queue.is_none() && attribution.routed_queues().next().is_none());
        let queue = queue.or(campaign_queue);
        RecordingRow {
            queue: queue.cloned(),
            queues: queue.cloned().into_iter().collect(),
            campaign_queue: campaign_queue.cloned(),
            variable: Some(self.into.clone()),
            ..RecordingRow::new(self.capture.recording, call, ended_at)
        }
    }
}

impl Ivr {
    /// The answer being recorded, or one that is not yet replicated to two nodes.
    pub(crate) fn voice_capture(&self) -> Option<&VoiceCapture> {
        let is_capturing = matches!(self.run.record_phase, RecordPhase::Recording | RecordPhase::Saving);
        let recorded = self.recording.as_ref().filter(|_| is_capturing);
        recorded.map(|recorded| &recorded.capture)
    }
}

impl CallRow {
    /// Silence timeout for a voicemail message or a recorded IVR answer, ms.
    pub(crate) fn silence_timeout_ms(&self) -> u64 {
        let recorded = self.ivr().and_then(|ivr| ivr.recording.as_ref());
        recorded.map_or(limits::MESSAGE_SILENCE_MS, |recorded| recorded.silence_ms)
    }
}

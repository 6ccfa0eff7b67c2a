//! Announces that a voicemail, greeting or recording is unavailable because no live node has its audio.
//!
//! Invariants: a voicemail that could not be played stays new; it counts as lost only if no node in the cluster has its
//! audio, and never while a node is down.

use strowger_model::call::stage::{
    RecordingPlayback, RetrievalStep, Stage, VoicemailDeposit, VoicemailPreview, VoicemailRetrieval,
};
use strowger_model::ids::{CallId, LegId, RecordingId};
use strowger_model::ivr::announcement::Announcement;
use strowger_model::voicemail::mailbox::MailboxAudio;
use strowger_model::voicemail::prompts::VoicemailPrompt;

use super::playback::ANSWERED;
use crate::Engine;

impl Engine {
    /// Handles audio for this leg that no live node has. `is_lost` means that it is permanently gone.
    pub(crate) fn audio_missing(&mut self, id: CallId, leg: LegId, (recording, is_lost): (RecordingId, bool)) {
        let call = self.state.calls.get(&id);
        let call = call.filter(|call| call.caller().is_some_and(|caller| caller.id == leg));
        let Some(stage) = call.map(|call| call.stage.clone()) else {
            return;
        };
        let audio = Some(MailboxAudio::Recorded(recording));
        match stage {
            Stage::VoicemailRetrieval(retrieval) if retrieval.audio == audio => {
                self.message_audio_missing(id, retrieval)
            }
            Stage::VoicemailDeposit(deposit) if deposit.audio == audio => self.greeting_audio_missing(id, deposit),
            Stage::VoicemailPreview(preview) if preview.message == recording => self.preview_audio_missing(id, preview),
            Stage::Replaying(playback) if playback.recording == recording => self.replay_audio_missing(id, &playback),
            // Playback has moved on.
            _ => return,
        }
        if is_lost {
            self.mark_voicemail_lost(recording);
        }
    }

    /// Tells the mailbox owner that the audio is missing, then plays the message menu.
    fn message_audio_missing(&mut self, id: CallId, retrieval: VoicemailRetrieval) {
        let prompts = vec![VoicemailPrompt::Missing, VoicemailPrompt::Choices];
        self.set_retrieval_stage(id, retrieval.with_prompts(RetrievalStep::MessageMenu, prompts));
    }

    /// Falls back to the default greeting for this call. Later callers may get the recorded one again, unless it is
    /// lost.
    fn greeting_audio_missing(&mut self, id: CallId, deposit: VoicemailDeposit) {
        let fallback = MailboxAudio::Prompts(deposit.language, vec![VoicemailPrompt::Greeting]);
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.set_mailbox_stage(Stage::VoicemailDeposit(VoicemailDeposit { audio: Some(fallback), ..deposit }));
        }
    }

    /// Tells the agent that the voicemail preceding a callback has no audio.
    fn preview_audio_missing(&mut self, id: CallId, preview: VoicemailPreview) {
        let row = self.callback_of_call(id);
        let spec = row.and_then(|row| self.queue_spec(&(row.tenant.clone(), row.queue.clone())));
        let language = spec.map(|spec| spec.treatment.language).unwrap_or_default();
        let stage = Stage::VoicemailPreview(VoicemailPreview { missing: Some(language), ..preview });
        self.set_stage(id, stage);
    }

    /// Announces that the audio is missing, then ends the call.
    fn replay_audio_missing(&mut self, id: CallId, playback: &RecordingPlayback) {
        self.mark_voicemail_unheard(playback.recording, playback.since);
        let call = self.state.calls.get(&id);
        let station = call.and_then(|call| Some((call.tenant.clone(), call.from.extension.clone()?)));
        let language = station.map(|station| self.station_language(&station));
        let announcement = (language.unwrap_or_default(), Announcement::AudioMissing);
        self.announce_and_hang_up(id, announcement, ANSWERED);
    }
}

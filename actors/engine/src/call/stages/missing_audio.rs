//! Somebody was to hear a message, a greeting or a recording, and no node that is up has its sound. They are told so.
//!
//! Invariants: a message that nobody could hear stays new; it counts as lost only if no node of the exchange has its
//! sound any more, and not while one is off.

use strowger_model::call::stage::{
    RecordingPlayback, RetrievalStep, Stage, VoicemailDeposit, VoicemailPreview, VoicemailRetrieval,
};
use strowger_model::ids::{CallId, LegId, RecordingId};
use strowger_model::ivr::speech::Announcement;
use strowger_model::voicemail::mailbox::MailboxAudio;
use strowger_model::voicemail::prompts::VoicemailPrompt;

use super::playback::ANSWERED;
use crate::Engine;

impl Engine {
    /// No node that is up has the sound that the far end of this leg was to hear. It may be lost for good.
    pub(crate) fn audio_missing(&mut self, id: CallId, leg: LegId, (sound, is_lost): (RecordingId, bool)) {
        let call = self.state.calls.get(&id);
        let call = call.filter(|call| call.caller().is_some_and(|caller| caller.id == leg));
        let Some(stage) = call.map(|call| call.stage.clone()) else {
            return;
        };
        let spoken = Some(MailboxAudio::Spoken(sound));
        match stage {
            Stage::VoicemailRetrieval(one) if one.hears == spoken => self.message_unplayed(id, one),
            Stage::VoicemailDeposit(one) if one.hears == spoken => self.greeting_unplayed(id, one),
            Stage::VoicemailPreview(one) if one.message == sound => self.callback_unplayed(id, one),
            Stage::Replaying(one) if one.recording == sound => self.replay_unplayed(id, &one),
            // Something else is heard by now.
            _ => return,
        }
        if is_lost {
            self.mark_voicemail_lost(sound);
        }
    }

    /// The owner of a mailbox hears that the sound is missing, and the keys for the message.
    fn message_unplayed(&mut self, id: CallId, collecting: VoicemailRetrieval) {
        let words = vec![VoicemailPrompt::Missing, VoicemailPrompt::Choices];
        self.set_retrieval_stage(id, collecting.with_prompts(RetrievalStep::Choices, words));
    }

    /// A caller hears the usual greeting in the place of the one that the owner of the mailbox had spoken. If that is
    /// not lost, later callers may hear it again.
    fn greeting_unplayed(&mut self, id: CallId, leaving: VoicemailDeposit) {
        let usual = MailboxAudio::Words(leaving.language, vec![VoicemailPrompt::Greeting]);
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.set_mailbox_stage(Stage::VoicemailDeposit(VoicemailDeposit { hears: Some(usual), ..leaving }));
        }
    }

    /// An agent who was to hear a message before the customer is dialled hears that its sound is missing.
    fn callback_unplayed(&mut self, id: CallId, hearing: VoicemailPreview) {
        let row = self.callback_of_call(id);
        let spec = row.and_then(|row| self.queue_spec(&(row.tenant.clone(), row.queue.clone())));
        let language = spec.map(|spec| spec.treatment.language).unwrap_or_default();
        let stage = Stage::VoicemailPreview(VoicemailPreview { missing: Some(language), ..hearing });
        self.set_stage(id, stage);
    }

    /// Somebody at a phone hears that the sound is missing. Then the call ends.
    fn replay_unplayed(&mut self, id: CallId, replaying: &RecordingPlayback) {
        self.mark_voicemail_unheard(replaying.recording, replaying.since);
        let call = self.state.calls.get(&id);
        let station = call.and_then(|call| Some((call.tenant.clone(), call.from.extension.clone()?)));
        let language = station.map(|station| self.station_language(&station));
        let words = (language.unwrap_or_default(), Announcement::SoundMissing);
        self.announce_and_hang_up(id, words, ANSWERED);
    }
}

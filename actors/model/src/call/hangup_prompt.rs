//! The audio that was playing when a caller hung up in a queue or IVR. Only the call's owner knows it, because playback
//! progress is not replicated.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::call::CallRow;
use crate::call::reconcile::Audio;
use crate::ids::LegId;
use crate::site::Script;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HangupPrompt {
    /// The greeting before the queue.
    Greeting,
    RecordingNotice,
    /// The position, expected wait or options.
    Announcement,
    Advert,
    Music,
    Ringback,
    Silence,
    /// A menu, or a flow with its step from 0.
    Ivr(Script, usize),
}

impl CallRow {
    /// The prompt to record if this leg, which hears `audio`, ends now.
    pub fn prompt_at_hangup(&self, leg: LegId, audio: &Audio) -> Option<HangupPrompt> {
        if !self.records_hangup_prompt(leg) {
            return None;
        }
        Some(match (audio, self.ivr()) {
            (Audio::RecordingNotice(_), _) => HangupPrompt::RecordingNotice,
            (_, Some(ivr)) => HangupPrompt::Ivr(ivr.run.script.clone(), ivr.run.step),
            (Audio::Prompt(_), None) => HangupPrompt::Greeting,
            (Audio::Say(..), None) => HangupPrompt::Announcement,
            (Audio::Advert(_), None) => HangupPrompt::Advert,
            (Audio::Music(_), None) => HangupPrompt::Music,
            (Audio::Ringing, None) => HangupPrompt::Ringback,
            (_, None) => HangupPrompt::Silence,
        })
    }

    /// True for the caller in a queue or IVR.
    pub fn records_hangup_prompt(&self, leg: LegId) -> bool {
        self.is_first_leg(leg) && (self.is_waiting() || self.ivr().is_some())
    }
}

impl fmt::Display for HangupPrompt {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Greeting => "greeting",
            Self::RecordingNotice => "recording_notice",
            Self::Announcement => "announcement",
            Self::Advert => "advert",
            Self::Music => "music",
            Self::Ringback => "ringback",
            Self::Silence => "silence",
            Self::Ivr(flow @ Script::Flow(_), step) => {
                return write!(out, "{flow} step {}", step.saturating_add(1));
            }
            Self::Ivr(script, _) => return write!(out, "{script}"),
        })
    }
}

//! A phone wanted to take up a call that is not there any more, and a tone says so.

use strowger_model::call::ConfirmationTone;

use super::playback::PlaybackStage;

impl PlaybackStage for ConfirmationTone {}

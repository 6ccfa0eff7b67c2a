//! Somebody of the house hears a text at a phone, which the exchange has called; then the call ends.

use strowger_model::call::stage::TtsPreview;

use crate::call::stages::playback::PlaybackStage;

impl PlaybackStage for TtsPreview {}

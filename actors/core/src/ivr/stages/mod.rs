//! IVR: the stages of a call.

pub(crate) mod bot;
pub(crate) mod menu;
pub(crate) mod secure_dtmf;
pub(crate) mod spoken_answer;
pub(crate) mod tts_preview;

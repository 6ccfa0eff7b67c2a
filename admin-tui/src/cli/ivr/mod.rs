//! IVR flows, data dips and TTS.

pub mod flow;
pub mod tts;

//! IVR flows, data dips and TTS.

pub mod flow_test;
pub mod lookups;
pub mod tts;

//! Defines the audio and the reported call state of each IVR stage. The stages' event handlers are in the engine.

mod bot;
mod menu;
mod recorded_answer;
mod secure_dtmf;
mod tts_preview;

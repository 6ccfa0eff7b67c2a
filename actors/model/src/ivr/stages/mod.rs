//! IVR stages: their audio and call state. Their event handlers are in the engine.

mod bot;
mod menu;
mod secure_dtmf;
mod recorded_answer;
mod tts_preview;

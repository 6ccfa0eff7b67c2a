//! IVR stages: their audio and call state. Their event handlers are in the engine.

mod bot;
mod menu;
mod recorded_answer;
mod secure_dtmf;
mod tts_preview;

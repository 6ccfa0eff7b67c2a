//! IVR: the audio and call state of each stage. The engine has their reactions to events.

mod bot;
mod menu;
mod secure_dtmf;
mod spoken_answer;
mod tts_preview;

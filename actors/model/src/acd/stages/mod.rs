//! Defines the audio and the reported call state of each ACD stage. The stages' event handlers are in the engine.

pub mod callback_dial;
mod callback_offer;
mod hot_desk;
mod outage;
pub mod waiting;

//! ACD: the audio and call state of each stage. The engine has their reactions to events.

pub mod callback_dial;
mod callback_offer;
mod hot_desk;
mod outage;
pub mod waiting;

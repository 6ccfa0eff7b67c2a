//! The audio and call state of each ACD stage. The engine has their event handlers.

pub mod callback_dial;
mod callback_offer;
mod hot_desk;
mod outage;
pub mod waiting;

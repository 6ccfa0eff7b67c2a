//! ACD call stages.

mod callback_dial;
mod callback_offer;
mod hot_desk;
mod outage;
mod waiting;

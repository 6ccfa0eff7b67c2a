//! ACD: the stages of a call.

mod callback_dial;
mod callback_offer;
mod hot_desk;
mod outage;
mod waiting;

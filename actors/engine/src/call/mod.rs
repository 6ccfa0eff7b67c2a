//! Call control state transitions.

mod actions;
mod answer_confirmation;
mod attended_transfer;
mod data;
mod leg_move;
mod leg_recovery;
pub(crate) mod legs;
mod lifecycle;
mod max_duration;
mod party_events;
mod redirect;
mod segments;
mod send_dtmf;
pub(crate) mod stages;

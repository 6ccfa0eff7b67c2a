//! Call control state transitions.

mod actions;
mod answer_confirmation;
mod data;
mod duration;
mod join;
mod leg_move;
mod leg_recovery;
pub(crate) mod legs;
mod lifecycle;
mod party_events;
mod redirect;
mod segments;
mod send_dtmf;
pub(crate) mod stages;

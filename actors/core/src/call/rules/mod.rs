//! Call control: the rules that `apply` runs.

pub(crate) mod actions;
pub(crate) mod alerting;
pub(crate) mod answer_confirmation;
pub mod connected_party;
mod data;
pub(crate) mod duration;
pub mod ends;
pub mod join;
pub(crate) mod leg_move;
mod leg_recovery;
pub(crate) mod legs;
pub(crate) mod lifecycle;
pub(crate) mod parties;
mod party_events;
mod redirect;
pub(crate) mod segments;
mod send_dtmf;
mod set_data;

//! Quality review state transitions.

mod actions;
mod intake;

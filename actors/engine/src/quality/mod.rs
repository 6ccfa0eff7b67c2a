//! Quality review rules.

mod actions;
mod intake;

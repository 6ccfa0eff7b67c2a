//! Rules of quality reviews.

mod actions;
mod intake;

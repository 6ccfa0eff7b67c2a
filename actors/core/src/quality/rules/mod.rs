//! Rules of quality reviews.

pub(crate) mod actions;
pub(crate) mod intake;

//! Quality management.

pub(crate) mod reviews;

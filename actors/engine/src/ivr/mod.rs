//! IVR state transitions.

mod lookups;
pub(crate) mod stages;

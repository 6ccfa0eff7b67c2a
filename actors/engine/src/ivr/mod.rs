//! IVR: the rules that `apply` runs.

mod lookups;
pub(crate) mod stages;

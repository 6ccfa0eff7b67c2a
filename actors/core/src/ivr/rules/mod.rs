//! IVR: the rules that `apply` runs.

pub(crate) mod lookups;

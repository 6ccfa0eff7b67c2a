//! Emergency calls: the rules that `apply` runs.

pub(crate) mod callback;
pub(crate) mod preemption;
pub mod survivability;

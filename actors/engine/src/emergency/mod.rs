//! Emergency calls: the rules that `apply` runs.

mod callback;
mod preemption;
mod survivability;

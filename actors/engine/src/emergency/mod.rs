//! Emergency call state transitions.

mod callback;
mod preemption;
mod survivability;

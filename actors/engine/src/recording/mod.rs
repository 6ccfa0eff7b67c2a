//! Call recording state transitions.

mod control;
mod policy;
mod replicas;
mod room;
mod stages;

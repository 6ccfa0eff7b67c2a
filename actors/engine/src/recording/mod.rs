//! Call recording: the rules that `apply` runs.

mod control;
mod policy;
mod replicas;
mod room;
mod stages;

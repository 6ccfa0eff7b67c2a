//! Integration tests of the actors, against an in-memory state machine.

mod call;
mod cluster_jobs;
mod entities;
mod withdrawal;

//! Integration tests of the actors, against an in-memory state machine.

mod agents_and_queues;
mod call;
mod cluster_jobs;
mod withdrawal;

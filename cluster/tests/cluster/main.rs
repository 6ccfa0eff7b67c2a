//! Integration tests of replication: small Raft clusters on loopback.

mod admission;
mod consensus;
mod amnesia;
mod ca_rotation;
mod election;
mod buffered_writes;
mod level;
mod messages;
mod recover;
mod repair;
mod corruption;
mod snapshot;
mod wipe;

//! Integration tests of replication: small Raft clusters on loopback.

mod admission;
mod amnesia;
mod buffered_writes;
mod ca_rotation;
mod consensus;
mod corruption;
mod election;
mod feature_level;
mod messages;
mod recover;
mod repair;
mod snapshot;
mod wipe;

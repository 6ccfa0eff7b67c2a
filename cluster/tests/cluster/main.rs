//! Integration tests of replication: small Raft clusters on loopback.

mod admission;
mod agreement;
mod amnesia;
mod ca_rotation;
mod election;
mod held;
mod level;
mod messages;
mod recover;
mod repair;
mod rot;
mod snapshot;
mod wipe;

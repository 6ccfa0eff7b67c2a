//! Nodes, consensus, clocks and storage.

mod builds;
mod ca_rotation;
mod clock_jump;
mod consistency;
pub(crate) mod corruption;
mod disks;
mod divergence;
mod doctor;
mod drains;
mod low_disk;
mod partitions;
mod quarantine;
pub(crate) mod quorum_loss;
mod recover;
mod repair;
mod slow_nodes;
mod witness;
pub(crate) mod wrong_clock;
mod zones;

//! Nodes, consensus, clocks and storage.

mod builds;
mod ca_rotation;
mod clock_jump;
pub(crate) mod corruption;
mod disks;
mod divergence;
mod doctor;
mod low_disk;
mod partitions;
mod quarantine;
pub(crate) mod quorum_loss;
mod recover;
mod repair;
mod witness;
pub(crate) mod wrong_clock;
mod zones;

//! Nodes, consensus, clocks and storage.

pub(crate) mod clock;
mod continued_invite;
mod dual_stack;
mod fencing;
mod fixed_addresses;
mod handover;
mod host_reports;
mod leg_recovery;
mod networks;
mod nodes;
mod state_hash;
pub(crate) mod zones;

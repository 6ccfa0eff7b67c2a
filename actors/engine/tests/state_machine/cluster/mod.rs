//! Nodes, consensus, clocks and storage.

pub(crate) mod clock;
mod compare;
mod continued_invite;
mod dual_stack;
mod fencing;
mod fixed_addresses;
mod host;
mod leg_recovery;
mod networks;
mod nodes;
pub(crate) mod zones;

//! SIP transports, NAT, dual stack and source address selection.

pub mod dual_stack;
pub mod nat;
mod reachability;
pub(crate) mod source_address;
pub mod transports;

//! SIP transports, NAT and dual-stack addressing.

pub mod dual_stack;
pub mod nat;
pub mod transports;

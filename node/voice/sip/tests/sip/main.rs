//! Integration tests of the SIP stack, over loopback sockets.
#![allow(clippy::unwrap_used)]

mod answers;
mod calls;
mod challenge;
mod common;
mod reachability;
mod dtmf_info;
mod nat;
mod failover;
mod parser;
mod phone;
mod refer;
mod reliable;
mod roaming;
mod tls;
mod sipp;
mod tolerance;
mod torture;
mod update;
mod wire;

//! Integration tests of the SIP stack, over loopback sockets.
#![allow(clippy::unwrap_used)]

mod answers;
mod calls;
mod challenge;
mod common;
mod dtmf_info;
mod failover;
mod nat;
mod parser;
mod phone;
mod prack;
mod reachability;
mod refer;
mod roaming;
mod scripted_peer;
mod sipp;
mod tls;
mod tolerance;
mod torture;
mod update;

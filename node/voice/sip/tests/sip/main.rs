//! Integration tests of the SIP stack, over loopback sockets.
#![allow(clippy::unwrap_used)]

mod answers;
mod calls;
mod challenge;
mod common;
mod gone;
mod keys;
mod outside;
mod owners;
mod parser;
mod phone;
mod refer;
mod reliable;
mod roaming;
mod secure;
mod sipp;
mod tolerance;
mod torture;
mod update;
mod wire;

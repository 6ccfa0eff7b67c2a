//! Outbound campaigns: call stages.

mod abandoned;
pub(crate) mod amd;
mod connecting;
mod outdial;
mod preview;

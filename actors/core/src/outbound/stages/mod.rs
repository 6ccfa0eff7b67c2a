//! Outbound campaigns: call stages.

mod abandoned;
mod agent_search;
pub(crate) mod amd;
mod connecting;
mod outdial;
mod preview;

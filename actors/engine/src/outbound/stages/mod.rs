//! Outbound campaigns: call stages.

pub(crate) mod abandoned;
mod agent_search;
mod amd;
mod connecting;
mod outdial;
mod preview;

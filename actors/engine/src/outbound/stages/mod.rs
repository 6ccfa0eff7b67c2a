//! Call stages of outbound campaigns.

pub(crate) mod abandoned;
mod agent_search;
mod amd;
mod connecting;
mod outdial;
mod preview;

//! Outbound campaigns.

pub(crate) mod agentless;
mod amd;
mod collections;
mod dialer;
mod lead_lists;

//! Outbound campaigns.

pub(crate) mod agentless;
mod amd;
mod dialer;
mod lead_lists;

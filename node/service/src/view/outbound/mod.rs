//! Outbound campaigns and the DNC list.

pub(crate) mod campaign_results;
pub mod dialer;
pub mod stalled_campaign;
pub mod tasks;

//! Outbound campaigns and the DNC list.

pub(crate) mod campaign_results;
pub mod dialer;
pub mod lead_lists;
pub mod stalled_campaign;
pub mod tasks;

//! Outbound campaigns and the DNC list.

pub mod campaign_rule;
pub mod dnc_repair;
pub mod do_not_call;
pub mod lead_rows;

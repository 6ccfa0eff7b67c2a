//! Outbound campaigns and the DNC list.

pub mod campaign;
pub mod campaign_results;
pub mod dnc_import;
pub mod task;
pub mod task_import;

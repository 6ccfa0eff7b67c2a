//! Outbound campaigns and the DNC list.

pub mod campaign;
pub mod campaign_results;
pub mod dnc_import;
mod lead_file;
pub mod lead_import;
pub mod list;
mod list_export;
pub mod task;

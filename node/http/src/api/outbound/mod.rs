//! Outbound campaigns and the DNC list.

pub mod campaigns;
pub mod compliance;
pub mod tasks;

//! CRM jobs: case actions, table sync, the external CRM connector and segmentation.

pub mod case_actions;
pub mod connector;
pub mod limits;
pub mod segmentation;
pub mod sync;

//! CRM jobs: table sync, the external CRM connector and segmentation.

pub mod connector;
pub mod limits;
pub mod segmentation;
pub mod sync;

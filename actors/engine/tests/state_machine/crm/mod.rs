//! Customers, cases and imports.

mod appointments;
mod case_actions;
mod case_calls;
pub(crate) mod cases;
pub(crate) mod customers;
pub(crate) mod erasure;
mod erasure_sharing;
mod external_crm;
mod formula;
mod import_undo;
mod leads;
mod merge;
mod records;
mod segmentation;
mod timeline;

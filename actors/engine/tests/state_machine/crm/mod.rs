//! Customers, cases and imports.

mod appointments;
mod case_actions;
mod case_calls;
pub(crate) mod cases;
pub(crate) mod customers;
pub(crate) mod erasure;
mod external_crm;
mod formula;
mod import_undo;
mod leads;
mod merge;
mod records;
mod segmentation;
mod shared_number_erasure;
mod timeline;

//! CRM: customers, records, cases and imports.

pub mod batch_import;
pub mod cases;
pub mod connector_test;
pub mod contact_import;
pub mod customers;
pub mod gdpr;
pub mod import_check;
pub mod import_runs;
pub mod leads;
pub mod merge;
pub mod name_search;
pub mod records;
pub mod segments;
pub mod sync;
pub mod write_back;

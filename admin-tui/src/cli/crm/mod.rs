//! CRM: customers, records, cases and imports.

pub mod appointment;
pub mod case;
pub mod case_import;
pub mod customer;
pub mod customer_remove;
pub mod export;
pub mod gdpr;
pub mod import;
pub mod import_runs;
pub mod merge;
pub mod record;
pub mod segments;
pub mod visit;

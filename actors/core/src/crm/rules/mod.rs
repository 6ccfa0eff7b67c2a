//! CRM: the rules that `apply` runs.

mod appointments;
pub(crate) mod call_for_case;
pub(crate) mod case_actions;
pub(crate) mod case_calls;
pub(crate) mod case_dates;
pub(crate) mod case_effects;
pub(crate) mod case_triggers;
pub(crate) mod cases;
pub(crate) mod commands;
pub(crate) mod confirm;
pub(crate) mod connector;
pub(crate) mod contacts;
pub mod customers;
mod erasure_receipt;
pub mod erasures;
pub mod import_dnc;
pub(crate) mod journal;
pub(crate) mod leads;
pub(crate) mod merge;
pub(crate) mod merged;
pub(crate) mod outbox;
pub(crate) mod records;
pub(crate) mod segmentation;
pub(crate) mod undo;
mod visits;

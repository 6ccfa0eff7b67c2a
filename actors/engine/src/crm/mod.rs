//! CRM state transitions.

mod appointments;
mod call_for_case;
mod case_actions;
mod case_calls;
mod case_dates;
mod case_effects;
mod case_triggers;
pub(crate) mod cases;
mod commands;
mod confirm;
mod connector;
mod contacts;
pub(crate) mod customers;
mod erasure_receipt;
mod erasures;
mod import_dnc;
mod journal;
mod leads;
mod merge;
pub(crate) mod merged;
mod outbox;
mod records;
pub(crate) mod segmentation;
mod undo;
mod visits;

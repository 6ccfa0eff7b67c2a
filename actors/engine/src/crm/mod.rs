//! CRM state transitions.

mod appointments;
mod call_for_case;
mod case_actions;
mod case_calls;
mod case_effects;
mod case_reconcile;
mod case_triggers;
pub(crate) mod cases;
mod commands;
mod connector;
mod contacts;
pub(crate) mod customers;
mod erasure_receipt;
mod erasures;
mod field_confirmation;
mod import_dnc;
mod leads;
mod merge;
pub(crate) mod merge_batches;
mod outbox;
mod records;
pub(crate) mod segmentation;
mod undo;
mod undo_journal;
mod visits;

//! Limits of customers, records, cases and imports.

use super::DAY_MS;

/// Maximum length of a customer id.
pub const CUSTOMER_ID_BYTES: usize = 64;

/// Maximum length of a customer's name, tier, tag or field name.
pub const CUSTOMER_NAME_BYTES: usize = 256;

/// External numbers used to look up the customer at an extension; further ones are ignored.
pub const EXTERNAL_ALIASES: usize = 4;

/// Indexed offsets in a customer's name, one per word or Chinese character. The rest of the name is not searchable.
pub const CUSTOMER_NAME_SUFFIXES: usize = 16;

/// Maximum length of a field value.
pub const CUSTOMER_FIELD_BYTES: usize = 1_024;

/// Maximum phone numbers per customer.
pub const CUSTOMER_NUMBERS: usize = 16;

/// Maximum tags per customer.
pub const CUSTOMER_TAGS: usize = 32;

/// Maximum fields per customer.
pub const CUSTOMER_FIELDS: usize = 64;

/// Maximum total text per customer, so that a screen pop loads quickly.
pub const CUSTOMER_BYTES: usize = 8_192;

/// Previous versions retained per customer and record; the oldest is evicted.
pub const VERSIONS_RETAINED: u64 = 50;

/// Records, with their versions, removed per command when their customer is deleted; the rest follow in later commands.
pub const RECORD_DELETE_BATCH: usize = 10;

/// A customer's newest contacts, and newest records of each kind, that rules and formulas can see. Older ones are
/// ignored.
pub const FACTS_PER_KIND: usize = 1_000;

/// Maximum SLA of a case type, ms.
pub const CASE_SLA_MAX_MS: u64 = 400 * DAY_MS;

/// Maximum steps of a case type.
pub const CASE_STEPS: usize = 32;

/// Actions of a case type. The site file is refused beyond that.
pub const CASE_ACTIONS: usize = 64;

/// Entries in a case's action log. The oldest finished one is evicted.
pub const CASE_ACTION_LOG: usize = 100;

/// Maximum length of a case subject.
pub const CASE_SUBJECT_BYTES: usize = 256;

/// Total size of a case's notes. A further note is rejected, so that none is lost to eviction.
pub const CASE_NOTES_BYTES: usize = 32_768;

/// Maximum calls linked to a case. At the limit the second oldest is evicted, because the oldest is the call that
/// opened the case.
pub const CASE_CALLS: usize = 50;

/// Cases processed per command because they are due or their owner was removed; the rest follow with the next tick.
pub const CASE_BATCH: usize = 64;

/// Open cases checked when a customer calls, earliest due date first.
pub const CASES_PER_CALLER: usize = 16;

/// Characters of text stored as a customer's derived value; the rest is truncated.
pub const DERIVED_VALUE_CHARS: usize = 100;

/// Maximum customers updated per re-segmentation command, which then takes less than 5 ms.
pub const SEGMENTATION_BATCH: usize = 200;

/// Candidate customers for a caller's number. If more share it, those with the lowest ids are used.
pub const CUSTOMERS_PER_NUMBER: usize = 16;

/// Maximum rows per import command. Bounds the delay to call control.
pub const IMPORT_ROWS: usize = 500;

/// Rejected lines stored per import; further ones are only counted.
pub const IMPORT_REJECTS: u64 = 10_000;

/// Maximum columns of an import file or CRM sync source.
pub const IMPORT_COLUMNS: usize = CUSTOMER_FIELDS + 8;

/// Length of an import id or a rejection reason; longer ones are rejected or truncated.
pub const IMPORT_TEXT_BYTES: usize = 256;

/// Imports retained per tenant; the least recently updated is evicted.
pub const IMPORTS_RETAINED: usize = 32;

/// Maximum customers that can be merged into one over time.
pub const MERGES_PER_CUSTOMER: usize = 30;

/// Contacts, records, cases and tasks moved from a merged customer per command, which takes less than 5 ms. The rest
/// follow with the next tick.
pub const MERGE_BATCH: usize = 50;

/// A customer's newest leads that are scanned for the one that a call is about.
pub const LEADS_SCANNED: usize = 20;

/// An FAQ's view counter may be pruned after this long without a view, since the site may no longer have the FAQ.
pub const FAQ_RETENTION_MS: u64 = 400 * super::DAY_MS;

/// Counters checked for pruning when an FAQ is first opened. This keeps the table to about a year's worth.
pub const FAQS_SCANNED: usize = 8;

/// Contacts removed per command when a customer is deleted; the rest follow in later commands.
pub const INTERACTION_DELETE_BATCH: usize = 1_000;

/// How long an import can be undone, ms. Then its journal is deleted.
pub const IMPORT_UNDO_MS: u64 = 30 * DAY_MS;

/// An interrupted import that restarts within this time continues its run, ms. Later, it begins another.
pub const IMPORT_RETRY_MS: u64 = 3_600_000;

/// Changes that one tick reverts while calls are live, whose commands wait for it.
pub const UNDO_ROWS: u64 = 100;

/// Changes that one tick reverts while no call is live.
pub const UNDO_IDLE_ROWS: u64 = 500;

/// The interval between undo ticks, ms.
pub const UNDO_PAUSE_MS: u64 = 25;

/// How often an undo checks whether pending erasures have finished, ms.
pub const UNDO_ERASURE_WAIT_MS: u64 = 1_000;

/// Entries of an expired journal that one tick deletes; the next tick deletes more.
pub const JOURNAL_PRUNED_PER_TICK: u64 = 1_024;

/// Appointments of one case, which are stored in its row. Further bookings are refused; rescheduling adds none.
pub const CASE_APPOINTMENTS: usize = 20;

//! Limits of customers, records, cases and imports.

use super::DAY_MS;

/// Bytes of a customer's id; a longer one is refused.
pub const CUSTOMER_ID_BYTES: usize = 64;

/// Bytes of a customer's name, tier, tag or name of a field; a longer one is refused.
pub const CUSTOMER_NAME_BYTES: usize = 256;

/// Numbers outside by which the customer at an extension is looked for; further ones are passed over.
pub const KNOWN_AS: usize = 4;

/// Places in a customer's name from which on it is found: words, and Chinese characters. Behind the last one it
/// is not looked for.
pub const CUSTOMER_NAME_STARTS: usize = 16;

/// Bytes of the text of one field; a longer one is refused.
pub const CUSTOMER_FIELD_BYTES: usize = 1_024;

/// Numbers of one customer; more are refused.
pub const CUSTOMER_NUMBERS: usize = 16;

/// Tags of one customer; more are refused.
pub const CUSTOMER_TAGS: usize = 32;

/// Fields of one customer; more are refused.
pub const CUSTOMER_FIELDS: usize = 64;

/// Bytes of all texts of one customer; more are refused, so that a card is read at once.
pub const CUSTOMER_BYTES: usize = 8_192;

/// Former versions kept of each customer and record; with a further one, the oldest goes.
pub const VERSIONS_KEPT: u64 = 50;

/// Records removed by one command that removes their customer, each with its versions; the next command removes
/// more.
pub const RECORDS_REMOVED: usize = 10;

/// Records of each kind, and contacts, of which rules and formulas know: the newest of a customer. Older ones are
/// as if they were not there.
pub const FACTS: usize = 1_000;

/// The longest time that a kind of case may give, ms.
pub const CASE_TERM_MS: u64 = 400 * DAY_MS;

/// Steps of a kind of case; more are refused.
pub const CASE_STEPS: usize = 32;

/// Actions of a case type. The site file is refused beyond that.
pub const CASE_ACTIONS: usize = 64;

/// Entries in a case's action log. The oldest finished one makes room.
pub const CASE_ACTION_LOG: usize = 100;

/// Bytes of the subject of a case; a longer one is refused.
pub const CASE_SUBJECT_BYTES: usize = 256;

/// Bytes of all notes on one case. A further one is refused, so that none gets lost.
pub const CASE_NOTES_BYTES: usize = 32_768;

/// Calls that a case names; with a further one, the second goes. The first one is how it began.
pub const CASE_CALLS: usize = 50;

/// Cases that one command looks at because their time has come, or their owner has left; the next tick looks at more.
pub const CASES_AT_ONCE: usize = 64;

/// Open cases of a customer that are looked at when the customer calls: those with the earliest dates.
pub const CASES_OF_CALLER: usize = 16;

/// Letters of a text that is kept as the value of a customer; the rest is cut.
pub const WORTH_LETTERS: usize = 100;

/// Customers whose standing one command changes when all are sorted anew; a larger one is refused. That takes less
/// than 5 ms.
pub const SORTED_AT_ONCE: usize = 200;

/// Customers looked at for one number of a caller. If more have this number, the first by id are
/// candidates.
pub const CUSTOMERS_PER_NUMBER: usize = 16;

/// Rows of one import command; a larger one is refused. Bounds how long call control
/// waits behind it.
pub const IMPORT_ROWS: usize = 500;

/// Refused lines kept of one import; further ones are only counted.
pub const IMPORT_REJECTS: u64 = 10_000;

/// Columns of a file or of the source of a periodic copy; one with more is refused.
pub const IMPORT_COLUMNS: usize = CUSTOMER_FIELDS + 8;

/// Bytes of an import's id, and of why a line was refused; longer ones are cut or refused.
pub const IMPORT_TEXT_BYTES: usize = 256;

/// Imports kept per tenant; a new one takes the place of the one unchanged longest.
pub const IMPORTS_KEPT: usize = 32;

/// Customers who were merged into one, one after the other; a further one is refused.
pub const MERGED_INTO_ONE: usize = 30;

/// Contacts, records, cases and tasks that one command takes over from a merged customer; the next tick takes over
/// more. That takes less than 5 ms.
pub const MERGED_AT_ONCE: usize = 50;

/// The newest leads of a customer among which the one is looked for about which a talk is.
pub const LEADS_LOOKED: usize = 20;

/// After this time without an opening, the count of a usual question may be forgotten: the site may have the question no
/// longer.
pub const FAQ_KEPT_MS: u64 = 400 * super::DAY_MS;

/// Such counts that are looked at when a question is opened for the first time. So there are hardly ever more than those
/// of one year.
pub const FAQS_LOOKED: usize = 8;

/// Contacts removed by one command that removes a customer; the next command removes more.
pub const INTERACTIONS_REMOVED: usize = 1_000;

/// How long an import can be undone, ms. Then its journal is deleted.
pub const IMPORT_UNDO_MS: u64 = 30 * DAY_MS;

/// An interrupted import that restarts within this time continues its run, ms. Later, it begins another.
pub const IMPORT_RETRY_MS: u64 = 3_600_000;

/// Changes that one tick reverts while calls are live, whose commands wait for it.
pub const UNDO_ROWS: u64 = 100;

/// The same without calls.
pub const UNDO_IDLE_ROWS: u64 = 500;

/// The interval of those ticks, ms.
pub const UNDO_PAUSE_MS: u64 = 25;

/// How often an undo checks whether pending erasures have finished, ms.
pub const UNDO_ERASURE_WAIT_MS: u64 = 1_000;

/// Entries of an expired journal that one tick deletes; the next tick deletes more.
pub const JOURNAL_PRUNED_PER_TICK: u64 = 1_024;

/// Appointments of one case, which are stored in its row. Further bookings are refused; rescheduling adds none.
pub const CASE_APPOINTMENTS: usize = 20;

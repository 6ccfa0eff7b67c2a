//! The search index: contentless FTS5 tables in the reporting database.
//!
//! Invariant: a lookup returns a superset of the matching rows, or `None` if the index is incomplete. Callers load each
//! candidate from the store and check it themselves, so the index need not apply access scopes or masking.

mod documents;
mod event_filter;
mod lookup;
mod purge;
mod store;
mod subject_rows;
mod subjects;
mod terms;
mod update;

pub use self::documents::{call_notes, case_texts, conversation_texts, lead_texts, transcript_texts};
pub use self::lookup::SearchIndex;
pub(crate) use self::purge::Purge;
pub use self::store::Collection;
pub use self::subject_rows::SubjectRows;
pub use self::terms::{Field, GRAM, Query, Zone, digit_runs, last_digits};
pub(crate) use self::update::{schema, sources, update};

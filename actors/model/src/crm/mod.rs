//! The CRM: customers, their contact history and imports, custom records, cases, and campaign calls.
//!
//! There may be ten million customers, so nothing here is held in memory: `apply` reads through
//! [`Rows`](crate::ports::Rows) by key and by bounded scan, and writes in the same commit. The end of a call writes its
//! CDR, the timeline entry and the statistics atomically.
//!
//! Numbers arrive normalised: the tenant's country rules are applied before a command is proposed.

mod calls;
pub mod case;
pub mod case_summary;
pub mod customer;
pub mod data_subject;
pub mod erasure;
pub mod external_crm;
pub mod facts;
pub mod field;
pub mod field_confirmation;
pub mod field_history;
pub mod file_merge;
pub mod formula;
pub mod history;
pub mod import;
pub mod interaction;
pub mod keys;
pub mod lead;
pub mod merge;
pub mod ownership;
pub mod record;
pub mod segmentation;
pub mod shared_address;
pub mod undo_journal;
mod write_back;

pub use self::case::{Case, CaseContent, CaseSpec};
pub use self::customer::{Customer, Profile};
pub use self::data_subject::DataSubject;
pub use self::erasure::{EraseBatch, EraseRequest, ErasureMatch, ErasureRow, Tombstone};
pub use self::external_crm::{ExternalContact, FetchOrigin, ScreenPop, ScreenPopResponse, WriteBack};
pub use self::field::{FieldSpec, FieldType, FieldValue};
pub use self::field_confirmation::{FieldConfirmation, FieldConfirmations};
pub use self::history::{HistorySubject, Version, VersionContent, WrittenBy};
pub use self::import::{ImportRow, RejectedRow, is_importing, last_import};
pub use self::interaction::{Channel, Direction, HistoricalContact, Interaction};
pub use self::merge::MergedRow;
pub use self::record::{KindSpec, Record, RecordContent};
pub use self::segmentation::{DerivedProfile, LastOffer, OfferResult};

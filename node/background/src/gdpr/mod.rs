//! Data-subject requests (GDPR): export and erasure of a person's data.
//!
//! | module | purpose |
//! |---|---|
//! | [`export`] | exports all of a subject's data as one archive |
//! | `page` | renders the export as HTML |
//! | [`search`] | finds the rows that refer to a subject being erased |
//! | [`subject`] | identifies the subject of a request |
//! | [`wipe`] | purges erased data from this node's disk |
//!
//! Whether a row is deleted, redacted or kept is decided at erasure time (`strowger_state::crm::personal_data`).

mod conversations;
pub mod export;
pub mod limits;
pub mod manual_actions;
mod page;
pub mod report_files;
pub mod search;
pub mod subject;
pub mod wipe;

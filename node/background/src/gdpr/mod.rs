//! Data-subject requests (GDPR): export and erasure of a person's data.
//!
//! | module | purpose |
//! |---|---|
//! | [`export`] | exports all of a subject's data as one archive |
//! | `export_html` | renders the export as HTML |
//! | [`erasure`] | finds the rows that refer to a subject being erased |
//! | [`subject`] | identifies the subject of a request |
//! | [`disk_purge`] | purges erased data from this node's disk |
//!
//! Whether a row is deleted, redacted or kept is decided at erasure time (`strowger_state::crm::personal_data`).

mod conversations;
pub mod disk_purge;
pub mod erasure;
pub mod export;
mod export_html;
pub mod limits;
pub mod manual_actions;
pub mod report_files;
pub mod subject;

//! Data-subject requests (GDPR): export and erasure of a person's data.
//!
//! | module | purpose |
//! |---|---|
//! | [`export`] | everything about a person, in one file |
//! | `page` | the same as a page to read |
//! | [`search`] | finds the rows that speak of somebody who is being erased |
//! | [`subject`] | the person whom a request is about |
//! | [`wipe`] | sees that erased data leaves the disk of this node |
//!
//! The fate of each row is decided when it is erased (`strowger_state::crm::personal_data`).

mod conversations;
pub mod export;
pub mod limits;
pub mod manual_actions;
mod page;
pub mod report_files;
pub mod search;
pub mod subject;
pub mod wipe;

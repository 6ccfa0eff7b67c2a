//! Outbound campaigns: call lists, the dialler and the do-not-call list.

pub mod attempt_log;
pub mod caller_id;
pub mod calling_hours;
mod calls;
pub mod campaign;
pub mod compliance;
pub mod contact;
pub mod dial_result;
pub mod dnc_outcome;
pub mod import_journal;
pub mod lead;
pub mod lead_id;
pub mod list;
pub mod membership;
pub mod pacing;
pub mod person;
pub mod personalisation;
mod redial;
pub mod response;
pub mod stages;
pub mod task;

//! The agent desktop.

mod drafts;
pub(crate) mod outcomes;
mod phone_control;
mod required_fields;
mod unanswered;

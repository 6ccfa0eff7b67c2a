//! Agent desktop state transitions.

mod call_control;
mod faq;
mod help;
pub(crate) mod outcomes;
mod required_fields;
mod unanswered;
pub(crate) mod wrap_up;

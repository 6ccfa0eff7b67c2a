//! Agent desktop: the rules that `apply` runs.

pub(crate) mod call_control;
pub(crate) mod faq;
pub(crate) mod help;
pub mod outcomes;
mod required_fields;
pub(crate) mod unanswered;
pub(crate) mod wrap_up;

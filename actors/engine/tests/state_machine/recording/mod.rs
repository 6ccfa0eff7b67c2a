//! Call recording.

mod control;
mod pbx_policy;
pub(crate) mod policy;

//! Outbound campaigns: the rules that `apply` runs.

pub mod call_list;
pub mod dialer;
pub(crate) mod results;

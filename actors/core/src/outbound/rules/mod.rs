//! Outbound campaigns: the rules that `apply` runs.

mod abandon_limit;
mod blending;
pub mod call_list;
mod connect;
pub mod dialer;
pub(crate) mod eligibility;
mod hours;
mod predictive;
pub(crate) mod results;
mod unattended;

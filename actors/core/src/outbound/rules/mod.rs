//! Outbound campaigns: the rules that `apply` runs.

mod abandon_limit;
pub(crate) mod admission;
pub(crate) mod agentless;
mod attempt_caps;
mod blending;
pub mod call_list;
mod cap_release;
pub mod dialer;
pub(crate) mod eligibility;
mod hours;
mod lanes;
mod lead_import;
mod lists;
mod machine_mark;
pub(crate) mod messages;
mod predictive;
mod refunds;
pub(crate) mod responses;
pub(crate) mod results;
mod ring_time;
mod shared_pacing;
mod sharing;
mod unattended;
pub(crate) mod unsubscribe;

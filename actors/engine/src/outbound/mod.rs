//! Outbound campaign state transitions.

mod abandon_limit;
mod agentless;
pub(crate) mod attempt_caps;
mod blending;
pub(crate) mod call_list;
mod cap_release;
pub(crate) mod dialer;
pub(crate) mod eligibility;
mod lead_import;
pub(crate) mod lead_partitions;
mod lists;
mod machine_mark;
pub(crate) mod messages;
mod predictive;
mod refunds;
mod responses;
mod results;
mod shared_pacing;
mod sharing;
pub(crate) mod stages;
mod unattended;
mod unsubscribe;

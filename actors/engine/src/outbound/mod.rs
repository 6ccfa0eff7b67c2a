//! Outbound campaign state transitions.

mod abandon_limit;
mod agent_sharing;
mod agentless;
mod agentless_dial;
pub(crate) mod attempt_caps;
mod blending;
pub(crate) mod call_list;
mod caller_id;
mod cap_release;
mod contact_outcomes;
pub(crate) mod dialer;
mod do_not_call;
pub(crate) mod eligibility;
mod explain;
mod import_undo;
mod lead_import;
pub(crate) mod lead_partitions;
mod lists;
mod machine_outcome;
pub(crate) mod messages;
mod predictive;
mod refunds;
mod responses;
mod results;
mod shared_pacing;
pub(crate) mod stages;
mod unsubscribe;

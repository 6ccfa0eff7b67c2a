//! Outbound campaigns.

pub(crate) mod agentless;
mod dial_results;
mod dialer;
mod lead_lists;
mod shared_agents;
mod task_rings;
mod task_talks;
pub(crate) mod tasks;

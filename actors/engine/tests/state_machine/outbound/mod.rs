//! Outbound campaigns.

mod agent_leg;
pub(crate) mod agentless;
mod dial_results;
mod dialer;
mod lead_lists;
mod shared_agents;
mod task_outcomes;
pub(crate) mod tasks;

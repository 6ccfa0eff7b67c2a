//! Outbound campaigns.

mod agent_leg;
pub(crate) mod agentless;
mod caller_ids;
mod contact_model;
mod contact_rules;
mod dial_results;
mod dialer;
mod import_undo;
pub(crate) mod lead_lists;
mod shared_agents;
mod task_outcomes;
pub(crate) mod tasks;

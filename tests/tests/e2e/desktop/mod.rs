//! The agent desktop.

mod call_controls;
mod remote_agents;
pub(crate) mod shift;
mod usability;

//! The agent desktop.

mod call_controls;
mod languages;
mod remote_agents;
pub(crate) mod shift;
mod usability;

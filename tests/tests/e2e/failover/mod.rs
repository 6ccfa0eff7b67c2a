//! Calls that survive the failure of their node.

mod actors;
mod call_states;
pub(crate) mod chaos;
mod floating_addresses;
mod leg_recovery;
mod matrix;
mod networks;
pub(crate) mod node_kill;
mod power_loss;
mod reconnect;
pub(crate) mod reinvite;
mod two_sites;
mod unresponsive_phones;

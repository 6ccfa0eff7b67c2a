//! Calls that survive the failure of their node.

mod actors;
pub(crate) mod chaos;
mod floating_addresses;
mod leg_recovery;
mod matrix;
mod networks;
pub(crate) mod node_kill;
mod power_loss;
mod reconnect;
pub(crate) mod reinvite;
mod call_states;
mod two_sites;
mod unresponsive_phones;

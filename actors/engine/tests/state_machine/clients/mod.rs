//! Outsourcing clients.

mod campaign_billing;
mod outsourcing;
mod settings;
pub(crate) mod statements;

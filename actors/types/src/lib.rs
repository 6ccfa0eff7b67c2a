//! Value types shared by the state machine, SIP, media and the CLI.
//!
//! Nearly every crate depends on this one, so it holds only what rarely changes.

pub mod amd;
pub mod api_ids;
pub mod audit_chain;
pub mod backoff;
pub mod call_state;
pub mod codec;
pub mod countries;
mod enums;
pub mod srtp;
mod tls;
pub mod toml_error;

/// The built-in record kind that holds a customer's contact history.
pub const CONTACT_KIND: &str = "contact";

//! Fax.

mod pass_through;
pub(crate) mod server;

//! Security: the rules that `apply` runs.

pub(crate) mod access;
pub(crate) mod bans;
pub(crate) mod call_limits;
pub mod delegated_routes;
pub mod encryption;
pub(crate) mod forged_calls;
pub(crate) mod guests;
pub(crate) mod spending;
pub(crate) mod tenures;
pub(crate) mod users;

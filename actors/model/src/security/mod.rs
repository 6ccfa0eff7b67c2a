//! Security: access tokens, users, bans, guest callers and toll-fraud limits.

pub mod access;
pub mod ban;
mod calls;
pub mod extension_route;
pub mod ownership;
pub mod spending;
pub mod usage;
pub mod user;

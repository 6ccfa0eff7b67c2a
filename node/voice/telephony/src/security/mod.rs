//! SIP security: authentication, bans, and rate limits for guests and extensions.

pub mod auth;
pub mod bans;
pub mod extension_limits;
pub mod failed_logins;
pub mod guests;
pub mod internal_phones;
pub mod known_peers;
pub mod return_routability;

//! Access control and fraud limits.

pub(crate) mod access;
mod bans;
mod encryption;
mod forged_calls;
mod guests;
mod limits;
mod ownership;
mod users;

//! Access control and fraud limits.

pub(crate) mod access;
mod bans;
mod encryption;
mod guests;
mod limits;
mod reused_names;
mod spoofed_calls;
mod users;

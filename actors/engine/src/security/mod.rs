//! State transitions for access control, bans and toll fraud limits.

mod access;
mod bans;
mod call_limits;
mod forged_calls;
mod guests;
mod spending;
mod users;

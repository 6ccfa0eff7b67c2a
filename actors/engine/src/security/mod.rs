//! State transitions for access control, bans and toll fraud limits.

mod access;
mod audit;
mod bans;
mod call_limits;
mod guests;
mod spending;
mod spoofed_calls;
mod users;

//! Security: the rules that `apply` runs.

mod access;
mod bans;
mod call_limits;
mod forged_calls;
mod guests;
mod spending;
mod users;

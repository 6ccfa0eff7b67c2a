//! Outbound campaigns: call lists, the dialer and the do-not-call list.

pub mod campaign;
pub mod rules;
pub mod task;

//! An outsourcer's clients: attribution of calls, quotas and retention.

pub mod rules;
pub mod storage;

//! An outsourcer's clients: attribution of calls, quotas and retention.

mod calls;
pub mod storage;

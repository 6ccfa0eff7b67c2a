//! Statistics: the counters behind reports, and billing statements.

mod calls;
pub mod campaign_call;
pub mod counted_event;
pub mod counters;
pub mod per_client;
pub mod statement;

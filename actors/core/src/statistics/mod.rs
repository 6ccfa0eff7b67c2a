//! Statistics: the counters behind reports, and billing statements.

pub mod campaign_call;
pub mod counted;
pub mod rules;
pub mod shares;
pub mod statement;
pub mod tally;

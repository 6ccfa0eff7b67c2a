//! Converts the state into API objects. Every statistic is computed only here, so that the console, the CLI and the
//! metrics agree.
//!
//! Pure functions: no clock, no IO. `now` is the time of the response, at which wait times end.

pub mod acd;
pub mod call;
pub mod clients;
pub mod cluster;
pub mod conversation;
pub mod crm;
pub mod desktop;
pub mod emergency;
pub mod operations;
pub mod outbound;
pub mod pbx;
pub mod quality;
pub mod recording;
pub mod security;
pub mod targets;
pub mod trunk;

fn count(n: usize) -> u64 {
    u64::try_from(n).unwrap_or(u64::MAX)
}

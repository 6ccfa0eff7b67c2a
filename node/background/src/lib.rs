//! A node's background work, outside calls and API requests. [`jobs`] is the durable job runner, [`delivery`] sends
//! e-mail and signed HTTP posts, and each other module holds the jobs or connectors of one domain.

pub mod channels;
pub mod crm;
pub mod delivery;
pub mod gdpr;
pub mod jobs;
pub mod notifications;
pub mod outbound;
pub mod reporting;
pub mod shifts;
pub mod summaries;
pub mod transcription;

use std::time::Duration;

use tokio::time::{Interval, MissedTickBehavior};

/// An interval that does not burst to catch up after a slow round.
fn ticker(period: Duration) -> Interval {
    let mut ticker = tokio::time::interval(period);
    ticker.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticker
}

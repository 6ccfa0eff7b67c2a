//! The limits of this crate, each with its reason, beside those that the daemon shares.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// How often the leader evaluates the next batch of a campaign rule.
pub const CAMPAIGN_LOOK: Duration = Duration::from_secs(1);

/// Customers at whom the rule of a campaign looks in one go, at most.
pub const CUSTOMERS_LOOKED_AT: usize = 50_000;

/// How long a rule looks at customers in one go. So calls keep most of the processor, and ten million customers take
/// less than an hour.
pub const CUSTOMERS_LOOK_TIME: Duration = Duration::from_millis(200);

/// A rule looks at all customers once more if it began to do so less than this after the end of an import, ms: its last
/// rows may have been missing.
pub const IMPORT_SEEN_MS: u64 = 1_000;

/// How often the leader looks whether campaigns stand still.
pub const CAMPAIGN_IDLE_LOOK: Duration = Duration::from_secs(30);

/// It is an alarm if customers are due and nobody has begun a call for so long, ms.
pub const CAMPAIGN_IDLE_MS: u64 = 1_800_000;

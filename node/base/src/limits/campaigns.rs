//! Limits of campaigns: how fast rules look at customers.

use std::time::Duration;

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

/// Customers at whom one request for a trial looks; the next request goes on. A rule that fits nobody would
/// otherwise take minutes.
pub const CUSTOMERS_TRIED: usize = 20_000;

/// After this time a request for a trial is answered with the customers looked at so far.
pub const CUSTOMERS_TRY_TIME: Duration = Duration::from_secs(2);

/// Customers whom one answer to a trial names.
pub const CUSTOMERS_NAMED: usize = 100;

/// Pages of tasks at which one request looks for those that are meant; the next request goes on.
pub const TASK_PAGES: usize = 200;

/// Tasks of a campaign whose time is still to come that are looked at for its figures. Further ones count as if it had
/// come.
pub const TASKS_LATER: usize = 500;

/// How often the leader looks whether campaigns stand still.
pub const CAMPAIGN_IDLE_LOOK: Duration = Duration::from_secs(30);

/// It is an alarm if customers are due and nobody has begun a call for so long, ms.
pub const CAMPAIGN_IDLE_MS: u64 = 1_800_000;

/// Campaigns that a site may have; more are refused. The leader looks at all customers for one after the other.
pub const CAMPAIGNS_MAX: usize = 200;

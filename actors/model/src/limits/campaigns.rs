//! Limits of campaigns, their tasks, and opt-outs.

use super::DAY_MS;

/// Tasks scanned when an agent requests the next one. Those not callable now are deferred, so that the next request
/// makes progress.
pub const TASKS_SCANNED: usize = 100;

/// Tasks per command of an import or rule; the rest follow in the next one.
pub const TASKS_PER_COMMAND: usize = 100;

/// Opt-outs per command; the rest follow in the next one.
pub const OPT_OUTS_PER_COMMAND: usize = 100;

/// Open leads and tasks of one campaign; further ones are refused. They take only disk space.
pub const LEADS_PER_CAMPAIGN: u64 = 10_000_000;

/// Lists of one campaign, which are held in memory: a daily file for over two years.
pub const LISTS_PER_CAMPAIGN: usize = 1_000;

/// Maximum columns of a lead list; an import with more is refused. The headings are stored in the list's row, which is
/// rewritten on every dial.
pub const LIST_COLUMNS: usize = 300;

/// Bytes of a lead's texts; a larger row is rejected.
pub const LEAD_BYTES: usize = 16 << 10;

/// Numbers of a lead that are dialled.
pub const LEAD_NUMBERS: usize = 3;

/// Further numbers by which a lead is recognised.
pub const LEAD_OTHER_NUMBERS: usize = 12;

/// Lists that a lead can be on besides the one that dials it, below feature level 4. It then leaves the oldest.
pub const LEAD_MEMBERSHIPS: usize = 7;

/// Lists that an open lead can be on: two months of daily files. A row for a further list is rejected, because each
/// dial updates the counters of all the lead's lists.
pub const LISTS_PER_LEAD: usize = 64;

/// A campaign's latest imports that can be undone. They are stored in its row, which is rewritten on every dial.
pub const LEAD_IMPORTS: usize = 10;

/// Numbers in a campaign's caller ID pool. Their counters are stored in the campaign's row too.
pub const CALLER_IDS: usize = 100;

/// Minimum interval between two renewals of a finished lead's suppression.
pub const LEAD_RENEWAL_MS: u64 = 30 * 86_400_000;

/// How many of a number's newest tasks, across all campaigns, an import searches for a duplicate of a lead.
pub const LEAD_HISTORY: usize = 500;

/// Leads per step of a recycle, expiry or deletion: few enough not to stall call control.
pub const LEADS_PER_STEP: usize = 128;

/// The interval of those steps, ms.
pub const LIST_STEP_MS: u64 = 40;

/// Open tasks of one campaign below feature level 3.
pub const TASKS_PER_CAMPAIGN: u64 = 1_000_000;

/// Hard cap on a task's attempts, including agreed callbacks, so that no customer is called indefinitely.
pub const TASK_ATTEMPTS: usize = 20;

/// A number's or customer's newest tasks that are scanned to count daily attempts and to find duplicates.
pub const TASKS_SCANNED_PER_CONTACT: usize = 30;

/// How long a task stays reserved for the agent who promised to call, ms.
pub const TASK_RESERVATION_MS: u64 = 3_600_000;

/// Retry delay of a task that could not be dialled for lack of a free channel or a route, ms.
pub const TASK_RETRY_MS: u64 = 600_000;

/// How far ahead a task can be scheduled, ms: two years.
pub const TASK_HORIZON_MS: u64 = 2 * 366 * DAY_MS;

/// Maximum length of the reason for a task or opt-out, and of the consent text.
pub const TASK_TEXT_BYTES: usize = 500;

/// Minimum retention of finished tasks, even if CDR retention is shorter: complaints can arrive weeks after a call.
pub const TASK_RETENTION_DAYS: u32 = 90;

/// Consecutive dialler calls that an agent may miss before being paused.
pub const MISSED_DIALLER_CALLS_MAX: u32 = 3;

/// The window of `attempts_per_week`, ms.
pub const ATTEMPT_WINDOW_MS: u64 = 7 * DAY_MS;

/// The highest `attempts_per_week`. The attempt log drops a week's oldest entries beyond it.
pub const ATTEMPTS_PER_WEEK_MAX: u64 = 100;

/// The days of a compliance period, over which the abandon limit holds.
pub const COMPLIANCE_DAYS: u32 = 30;

/// No call without a reserved agent is started this close to the end of a compliance period, ms. This is longer than a
/// call can take to ring and clear. A later call could be abandoned in the next period, which has no abandon budget
/// yet.
pub const PERIOD_GUARD_MS: u64 = 120_000;

/// A callee hears an agent or the abandon message within this time of answering, ms.
pub const ABANDON_MS: u64 = 2_000;

/// How long a callee waits for an agent, ms. The rest of [`ABANDON_MS`] is left for two commits.
pub const CONNECT_MS: u64 = 1_700;

/// An agent is not rung if less than this remains of the callee's wait, ms.
pub const CONNECT_REMAINING_MIN_MS: u64 = 200;

/// A callee is treated as a person if AMD has no result in this time, as after a failover, ms.
pub const AMD_TIMEOUT_MS: u64 = 5_000;

/// The pause after a greeting by which AMD recognises a person, plus an allowance for jitter, ms. It counts towards the
/// callee's wait for an agent.
pub const AMD_PAUSE_MS: u64 = 750;

/// An answering machine with a longer greeting gets no message, ms.
pub const AMD_GREETING_MS: u64 = 60_000;

/// How much unused time an agentless campaign may catch up on in one round, ms.
pub const AGENTLESS_BURST_MS: u64 = 900;

/// Maximum messages that a campaign may have in an outbox, which bounds the burst after an outage. Further tasks stay
/// on the call list.
pub const CAMPAIGN_BACKLOG: u64 = 20;

/// Maximum deferred messages per campaign, which are counted separately from its backlog. The limit leaves room in the
/// outbox for replies.
pub const CAMPAIGN_DEFERRED: u64 = 10_000;

/// A queued message that a pause or the calling hours hold back is checked again after this time, ms.
pub const CAMPAIGN_RECHECK_MS: u64 = 60_000;

/// Bytes of a task's variable; a longer one is refused.
pub const TASK_VALUE_BYTES: usize = 500;

/// Digits of a survey answer that is counted by value. Longer ones could identify a person.
pub const CHOICE_DIGITS: usize = 2;

/// Only agents whose phone answers within this time get overdial calls, ms.
pub const FAST_ANSWER_MS: u64 = 1_000;

/// The DTMF timeout after the opt-out offer, ms.
pub const OPT_OUT_WAIT_MS: u64 = 5_000;

/// For this long after an abandoned call, the callee's other tasks need a reserved agent too, ms.
pub const RESERVED_REDIAL_MS: u64 = 3 * DAY_MS;

/// Overdial calls, and calls with a reserved agent, in one pacing command; more follow with the next one.
pub const CALLS_PER_PACING_PLAN: usize = 50;

/// A preview is skipped after this time, unless the campaign sets another, ms.
pub const PREVIEW_MS: u64 = 300_000;

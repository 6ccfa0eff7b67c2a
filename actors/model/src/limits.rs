//! All limits of this crate, each with its rationale and its overflow behaviour.

mod breakers;
mod campaigns;
mod clients;
mod conversations;
mod crm;
mod erasure;
mod fax;
mod idempotency;
mod pbx;
mod quality;
mod targets;

pub use self::breakers::*;
pub use self::campaigns::*;
pub use self::clients::*;
pub use self::conversations::*;
pub use self::crm::*;
pub use self::erasure::*;
pub use self::fax::*;
pub use self::idempotency::*;
pub use self::pbx::*;
pub use self::quality::*;
pub use self::targets::*;

/// Distinct free-text pause reasons counted per agent. Further ones count as `other`.
pub const PAUSE_REASONS_COUNTED: usize = 32;

/// Text of one transcript: about four hours of speech, well below a log entry. A longer one fails.
pub const TRANSCRIPT_BYTES: usize = 256 << 10;

/// A training call ends after this time, even on hold.
pub const TRAINING_CALL_MS: u64 = 3_600_000;

/// How long settings, tokens and callbacks of removed site objects are retained for a rollback.
pub const REMOVED_RETENTION_MS: u64 = 30 * DAY_MS;

/// The time within which a new holder reports any failure to bind a service address, ms.
pub const ADDRESS_SETTLED_MS: u64 = 10_000;

/// Deadlines expired per `Tick`. The rest wait for the next one, so that a burst cannot stall call control.
pub const EXPIRED_PER_TICK: usize = 256;

/// Assignment rounds after one command; an offer may free another agent, so two or three are typical. Remaining work is
/// deferred to a tick, so that a faulty rule cannot hang all nodes on the same log entry.
pub const ASSIGN_ROUNDS: usize = 256;

/// Delay before a tick resumes deferred assignment, ms.
pub const ASSIGN_RETRY_MS: u64 = 250;

/// How long a tick may be delayed if it would only remove the deadlines of ended calls, ms. Every call leaves some
/// behind, and without batching each would cost its own log entry.
pub const TICK_SLACK_MS: u64 = 250;

/// Replies cached per proposer. An older retry is rejected as stale; a proposer has far fewer requests in flight.
pub const REPLIES_PER_PROPOSER: usize = 1_024;

/// Failed-login sources reported per log entry, one event each. The rest are only counted, so that a brute-force attack
/// cannot flood the event log.
pub const FAILED_LOGINS_REPORTED: usize = 16;

/// Response timeout of a trunk destination, ms. By then the INVITE has been sent four times, and every other
/// destination has been tried.
pub const TRUNK_TIMEOUT_MS: u64 = 5_000;
/// The minimum response timeout of an INVITE that is retransmitted after a failover. A carrier that has already
/// answered may ignore the retransmission, and repeats its 200 OK only every T2 (4 s).
pub const CONTINUED_INVITE_MS: u64 = 5_000;

/// Response timeout of a destination known to be down, which is only tried as a last resort, ms.
pub const TRUNK_DOWN_TIMEOUT_MS: u64 = 2_000;

/// Contacts per extension; a new one evicts an older one. A single REGISTER with more contacts is rejected with 403.
pub const BINDINGS_PER_EXTENSION: usize = 10;

/// Parallel forks for one extension or agent; further contacts are skipped.
pub const FORKS_PER_CALL: usize = BINDINGS_PER_EXTENSION;

/// Adverts per caller and queue entry; further DTMF requests are ignored.
pub const ADVERTS_PER_QUEUE_ENTRY: u32 = 100;

/// Queue positions saved for callers who hung up, across all queues. Further ones are dropped, so that a flood of short
/// calls cannot exhaust memory.
pub const SAVED_POSITIONS: usize = 10_000;

/// Pending callbacks across all queues. At the limit, the callback digit is ignored.
pub const CALLBACKS: usize = 10_000;

/// Callbacks that chat visitors can request for one number in 24 hours, to prevent harassment.
pub const WEB_CALLBACKS_PER_NUMBER: usize = 2;

/// Abandoned callers who have not been reached since. The oldest are evicted first.
pub const ABANDONED_CALLERS: usize = 2_000;

/// Retention of an abandoned caller, ms: enough for a long weekend.
pub const ABANDONED_RETENTION_MS: u64 = 4 * DAY_MS;

/// Consecutive queue exits without caller input in a menu. Beyond this the call is looping and is ended.
pub const EXITS_PER_CALL: usize = 8;

/// Queue exits stored in a call row; the oldest is evicted.
pub const EXITS_RETAINED: usize = 64;

/// Retry interval of an overflow while no trunk can take it, ms.
pub const OVERFLOW_RETRY_MS: u64 = 5_000;

/// Legs in a call row. The oldest unanswered legs are evicted, so that a caller can wait indefinitely.
pub const LEGS_PER_CALL: usize = 512;

/// Agents rung in parallel by the ring-all strategy. The rest are skipped, or a large team would fill the call row with
/// the first offer.
pub const RING_ALL_AGENTS: usize = 64;

/// Minimum sample size for a queue's service rate; the maximum is twice this. Small enough to track changes during the
/// day, large enough to absorb one long call.
pub const ESTIMATE_CALLS: u64 = 64;

/// Blocks into which the wait estimate groups the callers ahead, so that its cost is independent of queue length.
pub const ESTIMATE_BLOCKS: u128 = 16;

/// Queues per agent that are searched for competing callers. The cost is quadratic.
pub const COMPETING_QUEUES_PER_AGENT: usize = 16;

/// Redirect targets that a phone may return for one call; further ones are not tried.
pub const FORWARDS_PER_CALL: usize = 5;

/// Length of a call forwarding chain; the next forward is ignored. Longer chains are rarely intended.
pub const FORWARD_HOPS: usize = 5;

/// Maximum length of a forwarding destination.
pub const FORWARD_BYTES: usize = 64;

/// Maximum members of a ring group, all of whose phones may ring in parallel.
pub const RING_GROUP_MEMBERS: usize = 32;

/// Chained ring groups per call. Beyond this the call is ended.
pub const RING_GROUPS_PER_CALL: usize = 8;

/// Default ring timeout of a ring group, ms.
pub const GROUP_RING_MS: u64 = 20_000;

/// Default ring time before forward-on-no-answer, ms.
pub const NO_ANSWER_MS: u64 = 20_000;

/// Maximum configurable no-answer timeout, ms: below [`EXTENSION_RING_MS`], after which the call ends.
pub const NO_ANSWER_MS_MAX: u64 = 55_000;

/// Ring timeout of an emergency call before the caller gets 480, ms. The emergency service may queue calls.
pub const EMERGENCY_RING_MS: u64 = 600_000;

/// Initial backoff before an emergency call is retried after all routes have failed, ms. Doubles on each retry.
pub const EMERGENCY_RETRY_MS: u64 = 1_000;

/// Maximum backoff for emergency retries, ms. A rejecting carrier gets about 60 attempts per route while the caller
/// waits, instead of one per second.
pub const EMERGENCY_RETRY_MAX_MS: u64 = 10_000;

/// Concurrent emergency calls per extension, cluster-wide, that may pre-empt other calls and use the last media ports.
/// Further ones are still dialled, but on a full trunk it is up to the carrier to accept them, and until answered they
/// yield to other extensions' emergency calls. A person makes one such call, or two while the first is clearing; more
/// suggest a stolen password, a script or a multi-line gateway.
pub const EMERGENCY_CALLS: usize = 3;

/// Concurrent outbound emergency calls per extension; a further one rings until one of them ends. Sized for a gateway
/// with a full PRI. A stolen password must not tie up all emergency operators.
pub const EMERGENCY_CALLS_OUT: usize = 30;

/// Pre-emptions per extension within [`USAGE_WINDOW_MS`]. All static devices of a company share one budget, as do all
/// callers on one trunk. Beyond it, emergency calls are still dialled, and the far end decides whether it has capacity.
pub const EMERGENCY_PREEMPTIONS: u32 = 5;

/// Callback window after an emergency call, ms. During it the extension rings for every inbound call, since the
/// emergency service's caller ID is unknown.
pub const EMERGENCY_CALLBACK_WINDOW_MS: u64 = 3_600_000;

/// How long an emergency call waits for a pre-empted call to release its channel, ms. After that it is dialled anyway,
/// and the carrier decides whether to accept it.
pub const EMERGENCY_WAIT_MS: u64 = 1_000;

/// Window over which an extension's trunk usage is counted, ms. Anomalies stay visible for the same time.
pub const USAGE_WINDOW_MS: u64 = 3_600_000;

/// Anomaly threshold for an extension's trunk calls within [`USAGE_WINDOW_MS`]: more than a person dials.
pub const ANOMALY_CALLS: u32 = 60;

/// Anomaly threshold for calls rejected at an extension's limit within [`USAGE_WINDOW_MS`].
pub const ANOMALY_REJECTIONS: u32 = 5;

/// Anomaly threshold for countries first called within [`USAGE_WINDOW_MS`].
pub const ANOMALY_COUNTRIES: u32 = 5;

/// Live calls originated by one extension, cluster-wide; further ones get 403. A person has a few, a small switchboard
/// a few dozen, and a service address has ports for 2,500. Extensions with a static `contact` are exempt.
pub const CALLS_PER_EXTENSION: usize = 100;

/// Rejections at [`CALLS_PER_EXTENSION`] that get a CDR within [`USAGE_WINDOW_MS`]. The rest are only counted, so that
/// a stolen password cannot fill the disk.
pub const OVER_LIMIT_CDRS: u32 = 20;

/// Countries tracked per extension; further ones no longer count as new.
pub const COUNTRIES_TRACKED: usize = 100;

/// Ring timeout of a dialled extension before the caller gets 480, ms.
pub const EXTENSION_RING_MS: u64 = 60_000;

/// Ring timeout of a transfer target before recall, ms.
pub const TRANSFER_RING_MS: u64 = 30_000;

/// Time to dial a consultation target, ms: enough for a 17-digit international number plus the inter-digit timeout.
/// Afterwards the held call resumes.
pub const CONSULT_DIAL_MS: u64 = 30_000;

/// Maximum participants in a call or conference room. Each gets its own mix, so the cost is quadratic.
pub const CONFERENCE_PARTIES: usize = 20;

/// Participants per extension in one conference room, so that a stolen password cannot fill it. Further phones hear
/// that the room is full.
pub const ROOM_SLOTS_PER_EXTENSION: usize = 3;

/// Maximum supervisors monitoring one call. One may coach the agent while another observes.
pub const MONITORS_PER_CALL: usize = 4;

/// Parties recorded per monitoring session. Further ones are omitted, since the audit trail truncates long texts.
pub const MONITORED_PARTIES_RECORDED: usize = 16;

/// Ring timeout of a monitoring supervisor's phone, ms. Most phones auto-answer.
pub const MONITOR_RING_MS: u64 = 20_000;

/// Wrong conference PINs before the call is ended.
pub const PIN_ATTEMPTS: u32 = 3;

/// Timeout for entering a conference PIN, ms. Restarts after each wrong attempt.
pub const PIN_TIMEOUT_MS: u64 = 30_000;

/// Legs in a conference room's row. Beyond this, ended legs are pruned, so that a long-running room's row stays
/// bounded.
pub const LEGS_PER_ROOM: usize = 4 * CONFERENCE_PARTIES;

/// Grace period for a transferor to hang up before we do, ms. A hang-up within this time of a failed transfer means
/// that the transferor missed the failure.
pub const TRANSFER_GRACE_MS: u64 = 3_000;

/// Talk time after which a phone is assumed to display the connected party, ms. After an earlier failover, the new
/// owner resends the identity.
pub const CONNECTED_ID_SETTLE_MS: u64 = 2_000;

/// Transfers per call, all of which are stored in its row.
pub const TRANSFERS_PER_CALL: usize = 16;

/// Calls that one party may have parked concurrently; a further one is rejected as if the slot were occupied. A person
/// can handle a few, and other users need slots too.
pub const PARKED_PER_PARTY: usize = 4;

/// Minimum ring time before a call can be picked up, ms; earlier attempts find no ringing call. People are slower than
/// this, whereas a script watching BLF with a stolen password would capture every call.
pub const PICKUP_AFTER_MS: u64 = 1_000;

/// Segments in a call row: twice what one ring-all offer needs. The oldest ring and hold segments are evicted first,
/// since queue and talk segments matter more.
pub const SEGMENTS_PER_CALL: usize = 2 * RING_ALL_AGENTS;

/// Default hold time of a queue caller before supervisors are alerted, ms. A typical consultation is shorter.
pub const HOLD_MAX_MS: u64 = 120_000;

/// The default interval of the hold reminder tone: well before supervisors see the hold at [`HOLD_MAX_MS`].
pub const HOLD_REMINDER_MS: u64 = 60_000;

/// Interval for rechecking whether to requeue a held caller whose agent is in another call, possibly a consultation,
/// ms.
pub const HOLD_RECHECK_MS: u64 = 10_000;

/// Cooldown before a missed call is offered to the same agent again, even if no other agent is signed in, ms. Short, so
/// that the caller does not wait long while the only agent is free.
pub const MISSED_SKIP_MS: u64 = 5_000;

/// How long an agent whose phone failed gets no offers, ms.
pub const UNREACHABLE_MS: u64 = 10_000;

/// Time for the owner to clear an ended call's legs before the call is closed regardless, ms: longer than the longest
/// SIP transaction (32 s).
pub const CLEARING_MS: u64 = 40_000;

/// How long a CRM may pause its incremental sync, ms.
pub const CHANGE_LOG_MS: u64 = 30 * DAY_MS;

/// How long events are retained for replay, ms.
pub const EVENTS_RETENTION_MS: u64 = 24 * 3_600_000;

/// Expired events pruned per batch, every [`EVENTS_PRUNE_INTERVAL_MS`].
pub const EVENTS_PRUNED_PER_TICK: usize = 8_192;

/// Maximum registration expiry, s; longer requests are clamped.
pub const REGISTRATION_S_MAX: u32 = 7_200;

pub const DAY_MS: u64 = 24 * 3_600_000;

/// First-call resolution window, ms: an answered call counts as unresolved if the caller re-enters the same queue
/// within it.
pub const FCR_WINDOW_MS: u64 = 7 * DAY_MS;

/// Statistics events stored on one call; further ones are only counted. A caller may wait all day while agents miss the
/// call.
pub const STATS_EVENTS_PER_CALL: usize = 512;

/// Default CDR retention, days.
pub const CDR_RETENTION_DAYS: u32 = 180;

/// Default recording retention, days.
pub const RECORDING_RETENTION_DAYS: u32 = 90;

/// Window after the call connects in which the caller may opt out of recording, ms: the announcement plus time to
/// decide.
pub const RECORDING_OPT_OUT_MS: u64 = 30_000;

/// Replicas of each recording's audio, if the cluster has enough nodes.
pub const RECORDING_REPLICAS: usize = 2;

/// Maximum length of a supervisor's comment on a recording.
pub const REVIEW_TEXT_BYTES: usize = 1_024;

/// Reviews shown on an agent's desktop. The oldest is evicted, but stays on its recording.
pub const REVIEWS_PER_AGENT: usize = 5;

/// Seek step for DTMF control of recording playback, ms.
pub const RECORDING_SEEK_MS: u64 = 10_000;

/// Expired CDRs pruned per batch: a few milliseconds of work.
pub const RECORDS_PRUNED_PER_TICK: usize = 128;

/// Delay after a full batch of pruned CDRs, ms: short enough to outpace a busy contact centre.
pub const RECORDS_PRUNE_BATCH_DELAY_MS: u64 = 250;

/// Minimum registration expiry, s; below it REGISTER gets 423.
pub const REGISTRATION_S_MIN: u32 = 10;

/// Delay after a full batch of pruned events, ms: short enough to keep up with a busy contact centre.
pub const EVENTS_PRUNE_BATCH_DELAY_MS: u64 = 1_000;

/// 15-minute intervals over which an agent's time in one state is spread; older time goes into the oldest interval.
/// Four days exceeds any shift, and bounds the writes per state change.
pub const INTERVALS_PER_SPAN: usize = 4 * 96;

/// Default limit on an extension's concurrent trunk calls: enough for a person, and low enough to contain toll fraud
/// until it is noticed.
pub const OUTBOUND_CALLS: u32 = 4;

/// Default time for which a queue position is saved, ms. Callers who hang up by mistake or get disconnected redial
/// immediately.
pub const REDIAL_MS: u64 = 60_000;

/// Service level threshold of a queue that is no longer in the site, ms.
pub const SL_TARGET_MS: u64 = 20_000;

/// Default service level target of a queue, in percent.
pub const SL_PERCENT: u64 = 80;

/// Short-abandon threshold of a queue that is no longer in the site, ms.
pub const SHORT_ABANDON_MS: u64 = 5_000;

/// Interval between event pruning runs, ms.
pub const EVENTS_PRUNE_INTERVAL_MS: u64 = 60_000;

/// External destinations that one call may try. After this many attempts the call fails, even if more are listed.
pub const TRUNK_ATTEMPTS: usize = 16;

/// Consecutive calls without any response after which a destination is marked down.
pub const DESTINATION_FAILURES: u32 = 2;

/// How long a down destination without health checks is tried last, ms. The next call then serves as a probe.
pub const DESTINATION_COOLDOWN_MS: u64 = 60_000;

/// How long an orphaned leg holds its channel without a final response from the far end, ms. Including failure
/// detection, this stays below 5 s.
pub const ORPHANED_LEG_MS: u64 = 4_500;

/// How long carrier registration may fail before an alarm is raised, ms. A registrar restart takes less.
pub const REGISTRATION_ALARM_MS: u64 = 60_000;

/// Stored length of a carrier's response or realm; the rest is truncated.
pub const CARRIER_TEXT_BYTES: usize = 256;

/// Entries in a carrier's route set for outbound calls; further ones are dropped.
pub const CARRIER_ROUTES: usize = 8;

/// Maximum length of a route set entry. If one is longer, the whole set is dropped.
pub const CARRIER_ROUTE_BYTES: usize = 512;

/// Alarms that a node may report about itself; only the most severe are kept.
pub const NODE_ALARMS_MAX: usize = 32;

/// Length of each alarm text; longer ones are truncated.
pub const ALARM_TEXT_BYTES: usize = 256;

/// Maximum length of a skill rule.
pub const SKILL_RULE_BYTES: usize = 512;

/// Maximum nesting depth of a skill rule.
pub const SKILL_RULE_DEPTH: usize = 16;

/// Maximum length of a formula: enough for a list of a few hundred postal codes.
pub const FORMULA_BYTES: usize = 4_000;

/// Maximum nesting depth of a formula; each `else if` counts as a level.
pub const FORMULA_DEPTH: usize = 32;

/// Evaluation budget of a formula for one customer's records. It is divided up front: a short condition scans tens of
/// thousands of records, a long one fewer. The remaining records are ignored.
pub const FORMULA_STEPS: usize = 100_000;

/// Characters of customer text shown in a formula's explanation; the rest is truncated.
pub const FORMULA_EXCERPT_CHARS: usize = 60;

/// Maximum skill relaxation steps of a queue.
pub const RELAX_STEPS: usize = 8;

/// Wrap-up time added each time an agent extends it by phone, ms.
pub const WRAP_EXTENSION_MS: u64 = 60_000;

/// A deadline overdue by this much without any log entry indicates cluster downtime, ms.
pub const DOWNTIME_THRESHOLD_MS: u64 = 10_000;

/// Maximum remaining wrap-up time after extending it, ms.
pub const WRAP_MAX_MS: u64 = 3_600_000;

/// Maximum magnitude of a caller's priority score.
pub const PRIORITY_MAX: i64 = 1_000_000;

/// Size of an encoded routing explanation, small enough to store one per assignment. It compresses well on disk, since
/// neighbouring explanations share names.
pub const EXPLANATION_BYTES: usize = 4_096;

/// Agents examined for an explanation's exclusion list; the rest are only counted.
pub const EXPLAINED_AGENTS: usize = 64;

/// Timeout of the announcement stage, after which the call ends, ms: longer than any announcement.
pub const ANNOUNCEMENT_TIMEOUT_MS: u64 = 60_000;

/// Default DTMF timeout of a menu or input step, ms.
pub const INPUT_TIMEOUT_MS: u64 = 5_000;

/// Default number of times a menu or input prompt is played without valid input.
pub const INPUT_ATTEMPTS: u32 = 3;

/// Default first-digit timeout of secure DTMF entry, ms. Callers need time to find their card.
pub const SECURE_DTMF_TIMEOUT_MS: u64 = 15_000;

/// Default timeout for verifying secure DTMF digits, ms. A bank is slower than a table lookup.
pub const SECURE_DTMF_VERIFY_MS: u64 = 3_000;

/// How long the requester hears the secure DTMF result tone before the conversation resumes, ms.
pub const SECURE_DTMF_TONE_MS: u64 = 2_000;

/// Secure DTMF outcomes stored in a CDR; the oldest is evicted.
pub const SECURE_DTMF_PER_CALL: usize = 20;

/// Maximum digits that a flow's input step may collect. Account numbers have up to 30.
pub const INPUT_DIGITS: usize = 32;

/// DTMF type-ahead buffer of a menu or flow; further digits are ignored.
pub const TYPE_AHEAD_DIGITS: usize = 32;

/// IVR steps executed per caller in one command before the call is ended. No validated site comes close.
pub const SCRIPT_STEPS: usize = 1_000;

/// How many times one log entry may route a call to a menu or flow. Beyond this the call is considered to be looping,
/// and is ended.
pub const SCRIPTS_PER_ENTRY: u32 = 8;

/// IVR prompts per call. Beyond this the DTMF is probably automated, and the call is ended.
pub const PROMPTS_PER_CALL: u32 = 200;

/// Default timeout of a flow lookup, ms.
pub const LOOKUP_TIMEOUT_MS: u64 = 800;

/// Maximum fields that one lookup returns to a flow.
pub const LOOKUP_FIELDS: usize = 16;

/// Length of each lookup value, which is stored in the call row; the rest is truncated.
pub const LOOKUP_VALUE_BYTES: usize = 256;

/// Maximum variables that commands can set on a call. They are rewritten with every change to its row.
pub const CALL_VARIABLES: usize = 64;

/// Maximum length of a lookup key; a longer one is treated as not found.
pub const LOOKUP_KEY_BYTES: usize = 256;

/// Depth of the IVR back stack; further entries are dropped.
pub const SCRIPT_STACK_DEPTH: usize = 16;

/// IVR sessions stored in a CDR; the oldest is evicted.
pub const MENUS_PER_CALL: usize = 32;

/// Inputs stored in a CDR per IVR session; further ones are omitted.
pub const ANSWERS_PER_MENU: usize = 32;

/// Maximum duration of a manual override of opening hours, ms: a year.
pub const OVERRIDE_MAX_MS: u64 = 366 * 24 * 3_600_000;

/// Poll interval for opening hours beyond their precomputed range, ms. They repeat the previous week, and their next
/// transition is unknown.
pub const HOURS_POLL_MS: u64 = 60_000;

/// Maximum active access tokens: a few hundred agents with one each, plus API clients.
pub const TOKENS: usize = 1_000;

/// Maximum length of a token name.
pub const TOKEN_NAME_BYTES: usize = 64;

/// Maximum queues in a token's scope.
pub const TOKEN_QUEUES: usize = 100;

/// Maximum lifetime of an expiring access token, ms: ten years. A token without an expiry is valid until revoked.
pub const TOKEN_MS_MAX: u64 = 3_660 * DAY_MS;

/// Maximum provisioned phones, sized for the largest deployment.
pub const PHONES: usize = 20_000;

/// Maximum phones added per command. Bounds the delay to call control.
pub const PHONES_PER_COMMAND: usize = 1_000;

/// Maximum extensions per phone. Few phones have more lines.
pub const PHONE_LINES: usize = 12;

/// Maximum BLF keys configured for a phone or site: about a large phone with an expansion module.
pub const PHONE_BLF_KEYS: usize = 120;

/// Maximum length of a phone's label and model name.
pub const PHONE_TEXT_BYTES: usize = 64;

/// How long the address that fetched a phone's password may fetch it again, ms. The response may have been lost, and
/// phones retry within seconds, some after a reboot.
pub const PHONE_REFETCH_MS: u64 = 120_000;

/// Maximum length of a phone's encrypted password.
pub const PHONE_SECRET_BYTES: usize = 256;

/// Maximum SIP subscriptions, one per BLF key: enough for a thousand phones with all their keys in use, at 1 kB each.
pub const SUBSCRIPTIONS: usize = 50_000;

/// Subscriptions from one extension's phones: four large phones full of BLF keys. A further one evicts an older one to
/// the same target, or is rejected if there is none.
pub const SUBSCRIPTIONS_PER_EXTENSION: usize = 500;

/// Maximum subscription expiry, s; longer requests are clamped. It bounds how long BLF stays dark after a phone was
/// unreachable, and how long it keeps working after a password is revoked.
pub const SUBSCRIPTION_S_MAX: u32 = 600;

/// Minimum subscription expiry, s; below it SUBSCRIBE gets 423.
pub const SUBSCRIPTION_S_MIN: u32 = 30;

/// Maximum size of a subscription's dialog state, including addresses and routes. Typical ones take 700 bytes.
pub const SUBSCRIPTION_DIALOG_BYTES: usize = 4_096;

/// Length of each text in the audit trail; longer ones are truncated.
pub const AUDIT_TEXT_BYTES: usize = 256;

/// Host networks stored per node; a node with more reports the first ones.
pub const NETWORKS_PER_NODE: usize = 32;

/// Default voicemail retention, days.
pub const VOICEMAIL_RETENTION_DAYS: u32 = 30;

/// Maximum duration of a voicemail message, ms. Recording then stops, and the message is saved.
pub const MESSAGE_MS_MAX: u64 = 300_000;

/// The minimum length of a greeting. Below feature level 3, which does not check messages for silence, it is also the
/// minimum length of a message.
pub const MESSAGE_MS_MIN: u64 = 2_000;

/// The shortest message that is checked for speech. Anything shorter cannot hold a word.
pub const SILENCE_CHECK_MS_MIN: u64 = 300;

/// Silence that ends a voicemail message, ms.
pub const MESSAGE_SILENCE_MS: u64 = 10_000;

/// Percentage of a message that an agent must hear before hanging up for it to count as heard. The end is usually a
/// goodbye or silence.
pub const MESSAGE_HEARD_PERCENT: u64 = 75;

/// Minimum duration of a recorded IVR answer, including the beep, ms. A name is short.
pub const RECORDED_ANSWER_MS_MIN: u64 = 1_000;

/// Total duration of all recorded IVR answers, ms: a thousand hours, or 58 GB on each of two disks. Beyond it callers
/// take the `otherwise` branch, so that guests cannot fill the disks.
pub const RECORDED_ANSWERS_TOTAL_MS: u64 = 3_600_000_000;

/// Maximum duration of a mailbox greeting, ms.
pub const GREETING_MS_MAX: u64 = 60_000;

/// How long a caller waits for a message to be replicated to two nodes, ms. After that the caller is warned that it may
/// be lost.
pub const MESSAGE_SAVE_TIMEOUT_MS: u64 = 15_000;

/// Messages per mailbox; further callers hear that it is full.
pub const MESSAGES_PER_MAILBOX: usize = 100;

/// Messages across all mailboxes, whose rows every node holds in memory.
pub const MESSAGES: usize = 20_000;

/// Total duration of all voicemail, ms: two hundred hours, or 12 GB on each of two disks. Beyond it mailboxes reject
/// new messages, so that guests cannot fill the disks.
pub const MESSAGES_TOTAL_MS: u64 = 720_000_000;

/// Fill level, per mailbox and overall, up to which guests may leave messages, in percent. Stops repeated guest calls
/// from locking out customers and colleagues.
pub const GUEST_MESSAGES_PERCENT: u64 = 50;

/// Percentage of voicemail capacity, per mailbox and overall, that one extension's messages may use. Stops a stolen
/// password from using it all.
pub const EXTENSION_MESSAGES_PERCENT: u64 = 25;

/// Wrong PINs within [`USAGE_WINDOW_MS`], per calling extension and per mailbox, before a lockout until the window
/// ends. The owner's phones need no PIN.
pub const MAILBOX_PIN_FAILURES: u32 = 10;

/// Voicemail menu repeats without valid input, or wrong PINs, before the call is ended.
pub const MAILBOX_ATTEMPTS: u32 = 3;

/// Voicemail prompts per retrieval call: enough to play each message several times. Beyond this the DTMF is probably
/// automated, and the call is ended.
pub const MAILBOX_PROMPTS: u32 = 2_000;

/// Maximum digits of the extension that a message is forwarded to; the last one completes the input.
pub const MAILBOX_DIGITS: usize = 12;

/// Outcomes stored in a CDR; the oldest is evicted. Agents rarely revise one more than twice.
pub const OUTCOMES_PER_CALL: usize = 20;

/// How long wrap-up overruns while a required outcome is missing, ms. The CDR then records that none was given, so that
/// an absent agent is not stuck in wrap-up all day.
pub const OUTCOME_WAIT_MS: u64 = 300_000;

/// Maximum length of an agent's note, which is stored in the call row.
pub const NOTE_BYTES: usize = 2_000;

/// Notes per call, one per agent; the oldest is evicted. Few calls are transferred more than twice.
pub const NOTES_PER_CALL: usize = 10;

/// Agent script paths per call, one per agent and script; the oldest is evicted.
pub const AGENT_SCRIPTS_PER_CALL: usize = 10;

/// Maximum answers in an agent script path. Scripts may loop back to an earlier step.
pub const AGENT_SCRIPT_ANSWERS: usize = 30;

/// Maximum length of a message to an agent, or of a help request.
pub const AGENT_MESSAGE_BYTES: usize = 500;

/// Supervisor messages shown on an agent's desktop and stored in the agent row; the oldest is evicted.
pub const MESSAGES_PER_AGENT: usize = 10;

/// Limit hits (rejected or terminated calls) retained for review per extension, client or trunk; the oldest is evicted.
pub const LIMIT_HITS: usize = 20;

/// Minimum lead time for reserving a call's next minute, ms: longer than any failover.
pub const MINUTE_LEAD_MS: u64 = 10_000;

/// Minute reservations are batched at multiples of this interval, so that all calls together cost only a few log
/// entries per minute, ms.
pub const MINUTE_GRID_MS: u64 = 5_000;

/// Duration of the warning tone that replaces the audio of a call that is denied another minute, ms.
pub const LAST_MINUTE_TONE_MS: u64 = 1_500;

/// Such a call is cut this long before its last minute ends, since the carrier's billing clock started slightly
/// earlier, ms.
pub const LAST_MINUTE_CUT_MS: u64 = 2_000;

/// Media timeout of a guest caller in a queue, ms. Phones with silence suppression still send RTCP about every five
/// seconds.
pub const GUEST_MEDIA_TIMEOUT_MS: u64 = 20_000;

/// How long to wait for media from a guest before an agent may be rung anyway, ms. Also the poll interval for a free
/// agent.
pub const SILENT_GUEST_POLL_MS: u64 = 2_000;

/// A call answered over UDP this long ago must have been ACKed, since the node ends a leg without an ACK after 5 s, ms.
pub const ACK_ASSUMED_MS: u64 = 8_000;

/// A 200 OK without an ACK after this time was lost, or the caller does not exist: a carrier ACKs within a round trip,
/// ms.
pub const ACK_LATE_MS: u64 = 1_000;

/// How long a trunk's unacknowledged calls are suspected of being forged, after a call arrived while ACKs were overdue,
/// ms.
pub const SPOOFING_SUSPICION_MS: u64 = 60_000;
/// During that time, unacknowledged calls count for at most 1/N of the trunk's channels.
pub const SUSPECT_CHANNEL_DIVISOR: usize = 4;

/// An extension's calls that are queued or connected to an agent through a queue; further ones get 403. A person has
/// one or two, and other callers wait behind them. Extensions with a static `contact` are exempt.
pub const QUEUED_PER_EXTENSION: usize = 4;

/// Guest callers per queue; further ones find it full. If the queue has a size limit, guests get at most half of it.
pub const GUESTS_PER_QUEUE: usize = 50;

/// Live guest calls per source (an IPv4 address or an IPv6 /64), cluster-wide; further ones get a 503 response. An
/// office without a trunk rarely has more concurrent callers.
pub const GUEST_CALLS_PER_SOURCE: usize = 5;

/// Banned sources, cluster-wide. A further ban evicts the one that expires first.
pub const BANS: usize = 10_000;

/// Ban duration, ms. A source that persists is banned again within a second.
pub const BAN_MS: u64 = 3_600_000;

/// Maximum duration of a manual ban, ms: a year.
pub const MANUAL_BAN_MAX_MS: u64 = 365 * DAY_MS;

/// Maximum manually banned networks. Every message from an unknown source is checked against all of them.
pub const BANNED_NETWORKS: usize = 200;

/// Minimum prefix length of a manual ban, for IPv4 and IPv6. A wider network is rejected as a likely typo.
pub const BANNED_PREFIXES: (u8, u8) = (8, 19);

/// Maximum length of a manual ban's reason.
pub const BAN_REASON_BYTES: usize = 200;

/// How long the other nodes refuse to authenticate an account from a source that brute-forced it, ms. The node that
/// detected the attack disregards those failures for the same time. A source that tried many accounts is limited to a
/// few authentication attempts on every node for this long, and is then throttled for the rest of [`BAN_MS`].
pub const BAN_ACCOUNT_MS: u64 = 150_000;

/// Suspect sources that a node reports per command; the rest follow in the next one.
pub const SUSPECTS_PER_COMMAND: usize = 64;

/// Length of the account name stored with a ban; the rest is truncated.
pub const BANNED_ACCOUNT_BYTES: usize = 64;

/// Completed CRM write-backs reported per command; the rest follow in the next one.
pub const WRITE_BACKS_PER_COMMAND: usize = 200;

/// Backups that a node reports to the cluster. Those exempt from rotation take precedence, then the newest.
pub const BACKUPS_REPORTED: usize = 32;

/// Budget of rules and rule parts for spelling out one number; beyond it the spell-out fails. Long numbers need a few
/// hundred.
pub const RULE_STEPS_MAX: usize = 4_096;

pub const RULE_DEPTH_MAX: usize = 64;

/// Prompts per value. A longer number fails to spell out; a longer string of digits and letters is truncated.
pub const VALUE_WORDS_MAX: usize = 4_096;

/// The backoff after the first panic of a command or deadline. It doubles with each further one.
pub const QUARANTINE_MS_MIN: u64 = 1_000;

/// The longest backoff. Each panic stalls `apply` while the state is reloaded.
pub const QUARANTINE_MS_MAX: u64 = 60_000;

/// A subject's panic count is reset after this long without a panic.
pub const QUARANTINE_RESET_MS: u64 = 300_000;

/// Quarantined subjects per kind of command or deadline. Beyond it, the oldest is released.
pub const QUARANTINE_SUBJECTS_MAX: usize = 64;

/// Panics after which a subject's calls are hung up. A node that panics alone is fenced well before that.
pub const QUARANTINE_TEARDOWN_PANICS: u32 = 3;

/// Panics allowed per kind of command or deadline in one log entry, after which the entry skips that kind. This bounds
/// the number of state reloads per entry.
pub const QUARANTINE_PANICS_PER_ENTRY: usize = 3;

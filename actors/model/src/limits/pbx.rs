//! Limits of paging, the blocklist, outage mode and call duration.

/// Maximum members of a paging group. Each costs a concurrent INVITE and RTP stream.
pub const PAGE_MEMBERS: usize = 100;

/// How long a page waits for slow phones before it starts, ms.
pub const PAGE_GATHER_MS: u64 = 2_000;

/// A paged phone that has not answered by then is cancelled, ms.
pub const PAGE_RING_MS: u64 = 5_000;

/// A page ends after this, so that a handset left off-hook does not occupy every phone, ms.
pub const PAGE_MS: u64 = 300_000;

/// An echo test ends after this, so that a forgotten one frees the extension, ms.
pub const ECHO_TEST_MS: u64 = 300_000;

/// A parker or a removed conference participant is disconnected after this, even if their last prompt has not ended, ms.
pub const FINAL_PROMPT_MS: u64 = 9_000;

/// Blocklist entries, which are held in memory; more are refused.
pub const BLOCKLIST_ENTRIES: usize = 10_000;

/// Concurrent outage notices, which every inbound call is matched against; more are refused.
pub const OUTAGES: usize = 32;

/// Length of an outage notice, ms; a longer one is refused.
pub const OUTAGE_NOTICE_MS: u64 = 120_000;

/// The callback prompt after an outage notice plus the wait for the digit, ms.
pub const OUTAGE_OFFER_MS: u64 = 8_000;

/// Delay before such a callback is dialled, so that the caller has hung up, ms.
pub const OUTAGE_CALLBACK_DELAY_MS: u64 = 15_000;

/// Lead time of the warning tone before the maximum call duration, ms.
pub const DURATION_WARNING_MS: u64 = 30_000;

/// Numbers in a Follow Me list; more are refused. Each may take a trunk channel for every call.
pub const FOLLOW_ME_NUMBERS: usize = 5;

/// The longest Follow Me delay, ms. With the ring time it stays within the 3 minutes after which proxies cancel.
pub const FOLLOW_ME_DELAY_MS_MAX: u64 = 60_000;

/// The Follow Me ring time, ms. A mobile needs several seconds to start ringing.
pub const FOLLOW_ME_RING_MS: std::ops::RangeInclusive<u64> = 5_000..=120_000;

/// How long an external phone has to confirm after answering, ms. Without confirmation, it is assumed to be voicemail
/// and is disconnected.
pub const CONFIRM_ANSWER_MS: u64 = 15_000;

/// Default inter-digit timeout of direct dial, ms.
pub const DIRECT_DIAL_TIMEOUT_MS: u64 = 3_000;

/// Letters that dial-by-name needs for a prefix match. Fewer would list most of the directory.
pub const DIRECTORY_LETTERS: usize = 3;

/// How long a party waits on hold for a phone that lost its dialog in a failover, ms. A softphone needs up to 5 s to
/// notice, and a desk phone may have to be picked up.
pub const LEG_RECOVERY_MS: u64 = 15_000;

/// The silence after a DTMF digit that is sent by command, ms.
pub const DTMF_GAP_MS: u64 = 100;

/// The length of a pause in such a sequence, ms.
pub const DTMF_PAUSE_MS: u64 = 500;

/// The DTMF that a call may have queued, ms; more is rejected.
pub const DTMF_BACKLOG_MS: u64 = 60_000;

/// A DTMF sequence stays in its call row for this long after it ends, in case the owner lags, ms.
pub const DTMF_RETENTION_MS: u64 = 5_000;

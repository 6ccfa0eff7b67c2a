//! Every bound of this crate, with its reason and what happens at the limit.

use std::time::Duration;

/// Live calls that a node owns at most; a further INVITE gets 503 with Retry-After. A call
/// costs some tens of kilobytes, so this stays far below the machine's memory.
pub const CALLS_MAX: usize = 20_000;

/// Emergency calls that a node takes beyond [`CALLS_MAX`].
pub const CALLS_FOR_HELP: usize = 100;

/// How long one proposal may take. Longer than any election, so that a proposal survives the
/// death of the leader.
pub const PROPOSE: Duration = Duration::from_secs(3);

/// How long a new INVITE may wait for the commit of its call: within a second the caller hears
/// either ringing or 503.
pub const ARRIVAL: Duration = Duration::from_millis(900);

/// No node rejects an INVITE with an uncertain commit sooner than this. It is below [`ARRIVAL`], because a proposal
/// gives up when there is no time for another attempt.
pub const EARLIEST_REJECTION_MS: u64 = 800;

/// How long the confirmation of an admission waits for an answer, which saves its commit.
pub const ADMISSION_CONFIRM_DELAY: Duration = Duration::from_millis(50);

/// How long a new owner waits for that confirmation from a previous owner, which may be alive.
pub const ADMISSION_CONFIRM_WAIT: Duration = Duration::from_secs(2);

/// How long a rejection is retransmitted until its ACK (RFC 3261, timer H).
pub const REJECTION_ACK_TIMEOUT: Duration = Duration::from_secs(32);

/// The delay before a proposer learns of a quarantine, so that no retry loop floods the log. If only the leader has
/// panicked, a new call exists on the other nodes, so its caller must not be rejected sooner than after a timeout.
pub const QUARANTINE_DELAY: Duration = ARRIVAL;

/// New calls of a node that may wait for their commit at once, before it is known how many are too many.
pub const ARRIVALS_AT_FIRST: f64 = 256.0;

/// Slow commits alone never let that limit fall below this. A busy machine that commits within [`ARRIVAL`] so takes in
/// 70 calls a second.
pub const ARRIVALS_MIN: f64 = 64.0;

/// At a flooded socket, no more than these wait.
pub const ARRIVALS_IN_FLOOD: f64 = 48.0;

/// It falls to this at the least, if nobody gets through at all.
pub const ARRIVALS_LEAST: f64 = 4.0;

/// It never rises above this.
pub const ARRIVALS_MAX: f64 = 1_024.0;

/// It rises by so much with each quick commit, and so doubles within few seconds of load.
pub const ARRIVALS_STEP: f64 = 0.25;

/// The part of the limit that is kept beside it for those who were let in before, had to prove a password, and come
/// back with it. Otherwise most work for them would be done in vain.
pub const ARRIVALS_ASKED: f64 = 0.25;

/// A commit that takes no longer is quick.
pub const COMMIT_QUICK: Duration = Duration::from_millis(300);

/// With each commit that takes so long behind many others, the limit sinks by [`ARRIVALS_STEP`]. After half of
/// [`ARRIVAL`] a call is proposed once more, which makes a busy cluster busier.
pub const COMMIT_SLOW: Duration = Duration::from_millis(450);

/// A commit that takes so long behind many others is late: soon callers would be refused because they have waited
/// for [`ARRIVAL`]. Then the limit falls at once.
pub const COMMIT_LATE: Duration = Duration::from_millis(750);

/// It falls so far that each commit takes about this time.
pub const COMMIT_WANTED: Duration = Duration::from_millis(600);

/// How often an actor looks at the row without a wake-up, since wake-ups may be lost.
pub const RECONCILE: Duration = Duration::from_secs(5);

/// Pause before observations are proposed again when there was no quorum.
pub const RETRY: Duration = Duration::from_millis(200);

/// How often a former owner tries to report what it still saw of a call. A node that was cut
/// off for a minute succeeds when it is back.
pub const PASS_ON_TRIES: usize = 20;

/// How long after its commit a call may be missing in this node's own state.
pub const UNSEEN_MAX: Duration = Duration::from_secs(10);

/// How long the end of one leg of a bridge waits for the end of the other, so that one commit
/// covers both. Two commits cost all nodes much more. Most phones answer BYE within this time, also
/// over a network that is not near. It is short because the agent gets no new caller meanwhile.
pub const LINGER: Duration = Duration::from_millis(30);

/// Observations of one call that wait for a commit. A call makes a handful. Beyond this,
/// something sends events without end: all but ends of legs are dropped.
pub const OUTBOX_MAX: usize = 256;

/// Key presses of one call that wait for a commit. Nobody presses more than that on purpose.
pub const KEYS_WAITING_MAX: usize = 16;

/// This pause ends a number that is dialled during a talk or in a menu, and parts a feature code from keys
/// that were pressed before.
pub const DIALLING_PAUSE: Duration = Duration::from_secs(3);

/// The same for secret digits: people read them from a card, in groups.
pub const SECRET_PAUSE: Duration = Duration::from_secs(6);

/// This pause parts secret digits from keys that the other party of a talk may hear. Until then the two stay apart, also
/// if the question was taken back: otherwise the rest of a number would be heard.
pub const SECRET_REST: Duration = Duration::from_secs(2);

/// How long a key waits that may begin a code. Then it goes on to the other party: a machine that asks for keys
/// waits for some seconds, and few people take so long between the keys of a code. A code that is dialled more
/// slowly counts all the same.
pub const CODE_AWAITED: Duration = Duration::from_secs(1);

/// Keys of a number that is dialled during a talk; further ones are ignored.
pub const DIALLED_MAX: usize = 32;

/// How often the digits of one call are committed before their answer is complete. Then only whole answers
/// are, so that a machine that presses keys does not fill the log; if the node dies, the caller has to type all
/// of a number again. Enough for ten long numbers.
pub const DIGITS_COMMITTED: u32 = 150;

/// Steps an actor takes at once; a leg needs a handful at most.
pub const ROUNDS: usize = 8;

/// How soon an actor tries again to resume a leg whose address or ports are still in use: at first,
pub const RESUME_SOON: Duration = Duration::from_millis(1);
/// and at the latest.
pub const RESUME_AGAIN: Duration = Duration::from_millis(10);

/// How long a resumed leg waits for its old ports. After that it gets others.
pub const RESUME_MAX: Duration = Duration::from_millis(500);

/// A leg that cannot be resumed for this long, because this node cannot bind its address, is
/// over.
pub const RESUME_GIVEN_UP: Duration = Duration::from_secs(30);

/// Panics that a call actor survives in place. After that its state counts as corrupt, and it is replaced.
pub const CALL_RESTARTS_MAX: u32 = 8;

/// OPTIONS probes in flight on a node; further ones wait.
pub const PROBES_MAX: usize = 768;

/// Campaign calls that a node requests at once, so that one due call does not start a stampede of idle agents.
pub const DIALS_MAX: usize = 2;

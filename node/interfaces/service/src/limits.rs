//! The limits of this crate, each with its reason, beside those that the daemon shares.

use std::time::Duration;

pub use strowger_platform::limits::*;

/// Entries in each list of the supervisors' board, callers and agents for example; the worst come first.
pub const BOARD_ROWS: usize = 50;

/// For so long the screen of an agent is told why nobody has answered the agent's call, ms.
pub const UNANSWERED_SHOWN_MS: u64 = 10_000;

/// A talk longer than this, and than three times the usual one, is shown to supervisors, ms.
pub const TALK_LONG_MS: u64 = 600_000;

/// With fewer callers in half an hour nothing is said about the number of agents.
pub const CALLS_JUDGED_MIN: u64 = 10;

/// The least time between two looks at all agents and queues for boards with the same rights. Within it, all
/// consoles share one look.
pub const BOARD_REST: Duration = Duration::from_millis(100);

/// Live lists are refreshed at most this often. It is the console's shortest polling interval.
pub const LIVE_FRAME: Duration = Duration::from_millis(200);

/// Unchanged rows of a live list are rendered again within this time, the interval of audio quality scores.
pub const LIVE_SWEEP: Duration = Duration::from_secs(5);

/// A live list of up to this many rows is swept whole at every refresh.
pub const LIVE_ROWS_WHOLE: usize = 50;

/// Boards kept for others who ask for the same; the one asked for longest ago leaves.
pub const ANSWERS_SHARED: usize = 64;

/// The highest age of a board that is shared while the state does not change. Sound and alarms change by
/// themselves.
pub const ANSWER_SHARED: Duration = Duration::from_millis(250);

/// Tasks of a campaign whose time is still to come that are looked at for its figures. Further ones count as if it had
/// come.
pub const TASKS_LATER: usize = 500;

/// Cases that are looked at for that.
pub const DESK_CASES_READ: usize = 200;

/// The newest records that an agent's screen shows of a customer.
pub const DESK_RECORDS: usize = 6;

/// Products that are looked through for them; those behind are found by their ids only.
pub const PRODUCTS_LOOKED: usize = 5_000;

/// How long a phone may take to fetch its settings, the commit of its password included.
pub const PHONE_FILE_TIMEOUT: Duration = Duration::from_secs(10);

/// Bytes of the header of a phone's request; a larger one is refused.
pub const PHONE_REQUEST_BYTES: usize = 8 << 10;

/// Files a source may ask for in a row; then it gets nothing for a while. A router may have a
/// hundred phones behind it that start at the same time, and each asks for some files.
pub const PHONE_REQUESTS: u32 = 500;

/// One such request is forgiven after this time.
pub const PHONE_REQUEST_EVERY: Duration = Duration::from_millis(50);

/// Phones that are not there for which a source may ask in a row; then it gets nothing for a while.
/// A router may have many new phones behind it.
pub const PHONE_GUESSES: u32 = 100;

/// One such request is forgiven after this time. To try all addresses of one maker takes months.
pub const PHONE_GUESS_EVERY: Duration = Duration::from_secs(1);

/// How often a node looks at which addresses it is to serve phones their settings.
pub const PHONE_FILES_LOOK: Duration = Duration::from_millis(250);

/// Calls that the event stream of a limited token remembers, so that their ends are sent too. Beyond
/// them, it begins anew and knows live calls only.
pub const CALLS_WATCHED: usize = 4_096;

/// Directory entries in one response. The agent narrows a longer list by typing.
pub const DIRECTORY_ENTRIES: usize = 50;

/// Age of the oldest call in an agent's history. CDRs have no index by agent, so this bounds the scan.
pub const DESK_HISTORY_MS: u64 = 7 * 24 * 3_600_000;

pub const DESK_HISTORY_PAGE: usize = 30;

/// Call records read for one page of a search, whether they meet its conditions or not: some
/// tenths of a second of work. Then the answer says where to go on.
pub const RECORDS_PER_PORTION: usize = 20_000;

/// Length of a call in ms up to which a search by time finds it. Records lie in the order in which
/// calls ended, so the search ends this long after the time asked for. A day is longer than
/// people talk.
pub const CALL_MS_MAX: u64 = 24 * 3_600_000;

/// How often it is checked whether a majority is reached.
pub const MAJORITY_LOOK: Duration = Duration::from_millis(20);

/// Somebody who hears the same recording again within this time is not noted in the audit trail again, ms.
pub const LISTENER_NOTED_MS: u64 = 3_600_000;

/// Listeners remembered for that. Beyond it, some are noted again.
pub const LISTENERS_NOTED: usize = 4_096;

pub const RECORDING_LINK_MS: u64 = 3_600_000;

/// Entries a node may be behind the leader and still call itself ready.
pub const READY_LAG_MAX: u64 = 1_000;

/// Longest wait until this node has applied an entry that the leader has confirmed, before the
/// result is read here.
pub const APPLY_WAIT: Duration = Duration::from_secs(2);

/// How long a retry waits for the response of an unfinished request before it resumes that request itself.
pub const IDEMPOTENCY_GRACE: Duration = Duration::from_millis(500);

/// How long a response waits to be stored under its idempotency key. Then it is sent anyway.
pub const IDEMPOTENCY_COMPLETE: Duration = Duration::from_secs(2);

/// How often a request rereads its key after a concurrent retry got ahead. Then its outcome is unknown.
pub const IDEMPOTENCY_ATTEMPTS: usize = 4;

/// How often a node checks whether newcomers have started.
pub const NEWCOMER_LOOK: Duration = Duration::from_secs(5);

/// A node that has not started so long after it was admitted is an alarm, ms. Its operator needs a
/// moment for that.
pub const NEWCOMER_LATE_MS: u64 = 60_000;

/// If one code has more causes than this, they become one alarm.
pub const CAUSES_OF_CODE_MAX: usize = 5;

/// Names that an alarm lists; further ones are only counted.
pub const ALARM_NAMES_MAX: usize = 100;

/// Pauses whose reasons the alarm of a queue without a free agent names; the others are counted.
pub const PAUSES_IN_LINE: usize = 3;

/// Names in the text of an alarm, besides the first.
pub const ALARM_NAMES_IN_LINE: usize = 5;

/// Contacts that an agent's screen shows of a customer.
pub const DESK_CONTACTS: usize = 10;

/// How long an agent's screen shows a mark that a supervisor has left on a recording, ms: a week.
pub const REVIEWS_SHOWN_MS: u64 = 604_800_000;

/// How long the note on a call waits for further words before it is written again, so that typing does not
/// fill the log of all nodes.
pub const NOTE_EVERY: Duration = Duration::from_secs(2);

/// After this time it is an alarm that a node still has data of somebody who was erased, ms.
pub const WIPE_OVERDUE_MS: u64 = 24 * 3_600_000;

/// Files for people that are written at the same time on a node. Each one reads all records of calls.
pub const PERSON_FILES_MAX: usize = 2;

/// Pages of tasks at which one request looks for those that are meant; the next request goes on.
pub const TASK_PAGES: usize = 200;

/// Cases that are looked at to count them; with more, the period has to be shorter.
pub const CASES_COUNTED: usize = 100_000;

/// Appointments examined for one page. The cursor continues after them.
pub const APPOINTMENTS_READ: usize = 5_000;

/// Tokens and non-agent users up to which a client administrator may add more, so that one client cannot exhaust
/// the cluster's.
pub const CLIENT_CREDENTIALS_MAX: usize = 50;

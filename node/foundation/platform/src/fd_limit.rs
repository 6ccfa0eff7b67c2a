//! The process's file descriptor limit, and each subsystem's share of it.
//!
//! Connections, RTP ports and the store all draw on one limit. If the store cannot open its next file, it cannot write,
//! and the node exits. So everything that remote peers can open is capped, and the store's share is reserved.

use std::fs::File;
use std::os::fd::OwnedFd;
use std::sync::OnceLock;

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use parking_lot::Mutex;
use rustix::io::{DupFlags, dup3, fcntl_dupfd_cloexec};
use strowger_sip::limits::CONNECTIONS_MAX as SIP_CONNECTIONS_MAX;

use crate::alarms::NodeAlarms;
use crate::limits;
use crate::operator_error::{OperatorError, code};

/// The minimum limit at which the node can run.
const LIMIT_MIN: usize = 512;
/// Limits below this raise an alarm, because about a thousand calls would exhaust them.
pub const LIMIT_RECOMMENDED: usize = 16_384;
/// A limit high enough that every subsystem reaches its own cap before descriptors run out.
const LIMIT_SUFFICIENT: usize = 65_536;
/// Reserved for the log, pollers, service address sockets, inter-node connections, audio files and IVR lookups.
const RESERVED: usize = 224;
/// Web chat visitors per node. Each takes a task and TLS buffers.
const CHAT_MAX: usize = 4_096;
/// AMI and CSTA connections per node. Each gets its own copy of the events.
const CTI_MAX: usize = 512;
/// Files the store writes and locks, besides those it keeps open for reading.
const STORE_WRITES: usize = 32;
/// The number of low descriptor numbers reserved for the IPv4 and IPv6 neighbour discovery sockets; see
/// [`move_to_low_fd`].
const LOW_FD_COUNT: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FdBudget {
    /// The process's open file limit.
    pub limit: usize,
    /// Files the store keeps open for reading.
    pub store_files: usize,
    /// HTTP API connections per listen address.
    pub http: usize,
    /// WebSockets of web chat visitors.
    pub chat: usize,
    /// AMI and CSTA connections.
    pub cti: usize,
    /// Phone provisioning connections.
    pub provisioning: usize,
    /// TCP connections of phones and trunks.
    pub sip: usize,
    /// RTP port pairs: two descriptors each.
    pub rtp_pairs: usize,
}

impl FdBudget {
    pub fn from_limit(limit: usize) -> Self {
        let store_files = (limit / 8).min(512);
        let http = (limit / 20).min(limits::CONNECTIONS_MAX);
        let provisioning = (limit / 40).min(limits::PROVISIONING_CONNECTIONS);
        // Chat and CTI get no descriptors below a limit of 1,000, which leaves more for telephony.
        let chat = (limit.saturating_sub(1_000) / 14).min(CHAT_MAX);
        let cti = (limit.saturating_sub(1_000) / 48).min(CTI_MAX);
        // The API may listen on two addresses.
        let web = 2 * (http + limits::CONNECTIONS_RESERVED) + provisioning + cti + chat;
        let remaining = limit.saturating_sub(RESERVED + STORE_WRITES + store_files + web);
        // A call's RTP takes four descriptors; a phone over TCP takes one.
        let sip = (remaining / 4).min(SIP_CONNECTIONS_MAX);
        Self { limit, store_files, http, chat, cti, provisioning, sip, rtp_pairs: (remaining - sip) / 2 }
    }
}

static BUDGET: OnceLock<FdBudget> = OnceLock::new();
/// Placeholders that reserve low descriptor numbers for [`move_to_low_fd`].
static LOW_FDS: Mutex<Vec<OwnedFd>> = Mutex::new(Vec::new());

/// The process's budget. Assumes an ample limit until [`raise_limit`] has been called.
pub fn fd_budget() -> FdBudget {
    BUDGET.get().copied().unwrap_or_else(|| FdBudget::from_limit(LIMIT_SUFFICIENT))
}

/// Raises the soft limit to the hard limit, and computes the budget.
///
/// # Errors
/// `SW0320` if the limit is too low.
pub fn raise_limit() -> Result<FdBudget, OperatorError> {
    let limit_error = |what: String| OperatorError::new(code::DESCRIPTORS, what, REMEDY);
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE)
        .map_err(|error| limit_error(format!("cannot read the open file limit: {error}")))?;
    let raised = setrlimit(Resource::RLIMIT_NOFILE, hard, hard);
    let limit = if raised.is_ok() { hard } else { soft };
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    if limit < LIMIT_MIN {
        return Err(limit_error(format!("the open file limit is {limit}; at least {LIMIT_MIN} is required")));
    }
    let low = (0..LOW_FD_COUNT).filter_map(|_| File::open("/").ok());
    *LOW_FDS.lock() = low.map(OwnedFd::from).collect();
    grow_fd_table(limit.min(LIMIT_SUFFICIENT));
    let budget = *BUDGET.get_or_init(|| FdBudget::from_limit(limit));
    let FdBudget { sip, rtp_pairs, .. } = budget;
    tracing::info!(limit, sip, rtp_pairs, "file descriptor budget");
    Ok(budget)
}

/// Grows the kernel's descriptor table to `count` entries up front. Each later resize stalls the thread that opens a
/// socket for about 20 ms, and a failover opens hundreds of sockets while their calls have no audio.
fn grow_fd_table(count: usize) {
    let last = i32::try_from(count - 1).unwrap_or(0);
    // The table keeps its size when the duplicate is closed. A failure only costs time later.
    let _ = File::open("/").map(|file| fcntl_dupfd_cloexec(file, last));
}

/// Moves a descriptor to a reserved low number, below the cluster's sockets, if one is still free.
///
/// When a process dies, the kernel closes its descriptors from the highest number down, and closing a packet socket
/// takes more than 10 ms. Peers detect a crash when their connections close, so packet sockets must be closed last.
pub fn move_to_low_fd(descriptor: OwnedFd) -> OwnedFd {
    let Some(mut low) = LOW_FDS.lock().pop() else {
        return descriptor;
    };
    match dup3(&descriptor, &mut low, DupFlags::CLOEXEC) {
        Ok(()) => low,
        Err(_) => descriptor,
    }
}

pub fn alarm_if_low(alarms: &NodeAlarms) {
    let FdBudget { limit, sip, rtp_pairs, .. } = fd_budget();
    if limit < LIMIT_RECOMMENDED {
        let what = format!(
            "the open file limit of {limit} allows only {sip} TCP connections and {rtp_pairs} \
             concurrent call legs"
        );
        alarms.warning(code::DESCRIPTORS, "", what, REMEDY);
    }
}

const REMEDY: &str = "raise the open file limit (LimitNOFILE= in the systemd unit, or `ulimit -Hn`)";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn budget_never_exceeds_limit() {
        for limit in [LIMIT_MIN, 1_024, 4_096, 20_000, LIMIT_SUFFICIENT, 1 << 20, 1 << 30] {
            let budget = FdBudget::from_limit(limit);
            let web = 2 * (budget.http + limits::CONNECTIONS_RESERVED) + budget.provisioning;
            let remote = web + budget.sip + budget.cti + budget.chat;
            let used = remote + 2 * budget.rtp_pairs + budget.store_files + STORE_WRITES;
            assert!(used + RESERVED <= limit, "{limit}: {budget:?}");
            assert!(budget.provisioning >= 12 && budget.sip >= 24 && budget.rtp_pairs >= 32, "{limit}: {budget:?}");
        }
        assert_eq!(FdBudget::from_limit(LIMIT_SUFFICIENT).http, limits::CONNECTIONS_MAX);
        assert!(FdBudget::from_limit(1_024).rtp_pairs >= 180, "about 90 calls");
    }

    #[test]
    fn soft_limit_is_raised_to_hard_limit() {
        raise_limit().expect("enough descriptors for tests");
        let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).expect("readable");
        assert_eq!(soft, hard);
        let status = std::fs::read_to_string("/proc/self/status").expect("procfs is mounted");
        let size = status.lines().find_map(|line| line.strip_prefix("FDSize:"));
        let size: u64 = size.expect("FDSize is reported").trim().parse().expect("a number");
        assert!(size >= hard.min(LIMIT_RECOMMENDED as u64), "the table holds only {size}");
        let file = File::open("/").expect("readable");
        let high = fcntl_dupfd_cloexec(file, 400).expect("a descriptor");
        let low = move_to_low_fd(high);
        assert!(std::os::fd::AsRawFd::as_raw_fd(&low) < 400, "{low:?}");
    }
}

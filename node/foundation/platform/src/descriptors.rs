//! File descriptors of this process: how many there may be, and how many each part may take.
//!
//! Connections, RTP ports and the store all take descriptors from one limit. If the store gets
//! none for its next file, it cannot write, and the node ends. So everything that outsiders can
//! open is limited to its share, and the store's share is never given to them.

use std::fs::File;
use std::os::fd::OwnedFd;
use std::sync::OnceLock;

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use parking_lot::Mutex;
use rustix::io::{DupFlags, dup3, fcntl_dupfd_cloexec};
use strowger_sip::limits::CONNECTIONS_MAX as SIP_CONNECTIONS_MAX;

use crate::alarms::NodeAlarms;
use crate::fault::{OperatorError, code};
use crate::limits;

/// With fewer, no part could work.
const LEAST: usize = 512;
/// With fewer, an exchange with a thousand calls reaches the limit: an alarm says so.
pub const FEW: usize = 16_384;
/// With this many, each part reaches its own limit first.
const AMPLE: usize = 65_536;
/// Log, pollers, sockets of service addresses, connections between nodes, sound files, and questions of
/// flows to other hosts.
const OWN: usize = 224;
/// Web chat visitors per node. Each takes a task and TLS buffers.
const CHAT_MAX: usize = 4_096;
/// AMI and CSTA connections per node. Each gets its own copy of the events.
const CTI_MAX: usize = 512;
/// Files the store writes and locks, besides those it keeps open for reading.
const STORE_WRITES: usize = 32;
/// Descriptors that can be closed last: those of the sockets for neighbours, in IPv4 and IPv6.
const CLOSED_LAST: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FdBudget {
    /// All descriptors of the process.
    pub limit: usize,
    /// Files the store keeps open for reading.
    pub store_files: usize,
    /// Connections to the HTTP interface, at each address it listens at.
    pub http: usize,
    /// WebSockets of web chat visitors.
    pub chat: usize,
    /// AMI and CSTA connections.
    pub cti: usize,
    /// Connections of phones that fetch their settings.
    pub phone_files: usize,
    /// TCP connections of phones and trunks.
    pub sip: usize,
    /// RTP port pairs: two descriptors each.
    pub rtp_pairs: usize,
}

impl FdBudget {
    pub fn from_limit(limit: usize) -> Self {
        let store_files = (limit / 8).min(512);
        let http = (limit / 20).min(limits::CONNECTIONS_MAX);
        let phone_files = (limit / 40).min(limits::PHONE_FILE_CONNECTIONS);
        // A small limit is left to telephony.
        let chat = (limit.saturating_sub(1_000) / 14).min(CHAT_MAX);
        let cti = (limit.saturating_sub(1_000) / 48).min(CTI_MAX);
        // The interface may listen at two addresses.
        let web = 2 * (http + limits::CONNECTIONS_KEPT) + phone_files + cti + chat;
        let left = limit.saturating_sub(OWN + STORE_WRITES + store_files + web);
        // The audio of a call takes four descriptors, a phone over TCP one.
        let sip = (left / 4).min(SIP_CONNECTIONS_MAX);
        Self { limit, store_files, http, chat, cti, phone_files, sip, rtp_pairs: (left - sip) / 2 }
    }
}

static SHARES: OnceLock<FdBudget> = OnceLock::new();
/// Files that only keep low numbers free for [`move_to_low_fd`].
static LOW: Mutex<Vec<OwnedFd>> = Mutex::new(Vec::new());

/// The shares of this process; before [`raise_limit`] was called, those of an ample limit.
pub fn fd_budget() -> FdBudget {
    SHARES.get().copied().unwrap_or_else(|| FdBudget::from_limit(AMPLE))
}

/// Raises the limit of this process as far as the system allows, and divides it.
///
/// # Errors
/// `SW0320` if the system allows too few.
pub fn raise_limit() -> Result<FdBudget, OperatorError> {
    let few = |what: String| OperatorError::new(code::DESCRIPTORS, what, NEXT);
    let (soft, hard) =
        getrlimit(Resource::RLIMIT_NOFILE).map_err(|error| few(format!("cannot read the open file limit: {error}")))?;
    let raised = setrlimit(Resource::RLIMIT_NOFILE, hard, hard);
    let limit = if raised.is_ok() { hard } else { soft };
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    if limit < LEAST {
        return Err(few(format!("the open file limit is {limit}; at least {LEAST} is required")));
    }
    let low = (0..CLOSED_LAST).filter_map(|_| File::open("/").ok());
    *LOW.lock() = low.map(OwnedFd::from).collect();
    make_room(limit.min(AMPLE));
    let shares = *SHARES.get_or_init(|| FdBudget::from_limit(limit));
    let FdBudget { sip, rtp_pairs, .. } = shares;
    tracing::info!(limit, sip, rtp_pairs, "file descriptor budget");
    Ok(shares)
}

/// Has the kernel enlarge its table of descriptors now, so that it holds this many. Each time it does
/// so later, the thread that opens a socket waits some 20 ms; a takeover opens hundreds of sockets
/// while their calls are silent.
fn make_room(count: usize) {
    let last = i32::try_from(count - 1).unwrap_or(0);
    // The table keeps its size when the copy is closed. A failure only costs time later.
    let _ = File::open("/").map(|any| fcntl_dupfd_cloexec(any, last));
}

/// Gives a descriptor a number below those of the cluster's sockets, if one is left. When a process dies,
/// the kernel closes its descriptors from the highest number down, and a packet socket takes it more than
/// 10 ms. The other nodes learn of the death by the end of their connections, which must not wait for that.
pub fn move_to_low_fd(descriptor: OwnedFd) -> OwnedFd {
    let Some(mut low) = LOW.lock().pop() else {
        return descriptor;
    };
    match dup3(&descriptor, &mut low, DupFlags::CLOEXEC) {
        Ok(()) => low,
        Err(_) => descriptor,
    }
}

pub fn alarm_if_low(conditions: &NodeAlarms) {
    let FdBudget { limit, sip, rtp_pairs, .. } = fd_budget();
    if limit < FEW {
        let what = format!(
            "the open file limit of {limit} allows only {sip} TCP connections and {rtp_pairs} \
             concurrent call legs"
        );
        conditions.warning(code::DESCRIPTORS, "", what, NEXT);
    }
}

const NEXT: &str = "raise the open file limit (LimitNOFILE= in the systemd unit, or `ulimit -Hn`)";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_never_add_up_to_more_than_there_is() {
        for limit in [LEAST, 1_024, 4_096, 20_000, AMPLE, 1 << 20, 1 << 30] {
            let shares = FdBudget::from_limit(limit);
            let web = 2 * (shares.http + limits::CONNECTIONS_KEPT) + shares.phone_files;
            let outsiders = web + shares.sip + shares.cti + shares.chat;
            let taken = outsiders + 2 * shares.rtp_pairs + shares.store_files + STORE_WRITES;
            assert!(taken + OWN <= limit, "{limit}: {shares:?}");
            assert!(shares.phone_files >= 12 && shares.sip >= 24 && shares.rtp_pairs >= 32, "{limit}: {shares:?}");
        }
        assert_eq!(FdBudget::from_limit(AMPLE).http, limits::CONNECTIONS_MAX);
        assert!(FdBudget::from_limit(1_024).rtp_pairs >= 180, "some ninety calls");
    }

    #[test]
    fn the_limit_is_raised_as_far_as_it_goes() {
        raise_limit().expect("enough descriptors for tests");
        let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).expect("readable");
        assert_eq!(soft, hard);
        let status = std::fs::read_to_string("/proc/self/status").expect("Linux has it");
        let size = status.lines().find_map(|line| line.strip_prefix("FDSize:"));
        let size: u64 = size.expect("it is told").trim().parse().expect("a number");
        assert!(size >= hard.min(FEW as u64), "the table holds only {size}");
        let any = File::open("/").expect("readable");
        let high = fcntl_dupfd_cloexec(any, 400).expect("a descriptor");
        let low = move_to_low_fd(high);
        assert!(std::os::fd::AsRawFd::as_raw_fd(&low) < 400, "{low:?}");
    }
}

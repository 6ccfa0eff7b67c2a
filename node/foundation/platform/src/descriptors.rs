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
use crate::fault::{OperatorError, code};
use crate::limits;

/// The minimum limit at which the node can run.
const LEAST: usize = 512;
/// A lower limit is exhausted by a thousand calls, so it raises an alarm.
pub const FEW: usize = 16_384;
/// At this limit, every subsystem reaches its own cap first.
const AMPLE: usize = 65_536;
/// Reserved for the log, pollers, service address sockets, inter-node connections, audio files and IVR lookups.
const OWN: usize = 224;
/// Web chat visitors per node. Each takes a task and TLS buffers.
const CHAT_MAX: usize = 4_096;
/// AMI and CSTA connections per node. Each gets its own copy of the events.
const CTI_MAX: usize = 512;
/// Files the store writes and locks, besides those it keeps open for reading.
const STORE_WRITES: usize = 32;
/// Low-numbered descriptors, which are closed last: for the IPv4 and IPv6 neighbour discovery sockets.
const CLOSED_LAST: usize = 2;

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
        // With a low limit, all of it goes to telephony.
        let chat = (limit.saturating_sub(1_000) / 14).min(CHAT_MAX);
        let cti = (limit.saturating_sub(1_000) / 48).min(CTI_MAX);
        // The API may listen on two addresses.
        let web = 2 * (http + limits::CONNECTIONS_KEPT) + phone_files + cti + chat;
        let left = limit.saturating_sub(OWN + STORE_WRITES + store_files + web);
        // A call's RTP takes four descriptors; a phone over TCP takes one.
        let sip = (left / 4).min(SIP_CONNECTIONS_MAX);
        Self { limit, store_files, http, chat, cti, phone_files, sip, rtp_pairs: (left - sip) / 2 }
    }
}

static SHARES: OnceLock<FdBudget> = OnceLock::new();
/// Placeholders that reserve low descriptor numbers for [`move_to_low_fd`].
static LOW: Mutex<Vec<OwnedFd>> = Mutex::new(Vec::new());

/// The process's budget. Assumes an ample limit until [`raise_limit`] has been called.
pub fn fd_budget() -> FdBudget {
    SHARES.get().copied().unwrap_or_else(|| FdBudget::from_limit(AMPLE))
}

/// Raises the soft limit to the hard limit, and computes the budget.
///
/// # Errors
/// `SW0320` if the limit is too low.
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

/// Grows the kernel's descriptor table to `count` entries up front. Each later resize stalls the thread that opens a
/// socket for about 20 ms, and a failover opens hundreds of sockets while their calls have no audio.
fn make_room(count: usize) {
    let last = i32::try_from(count - 1).unwrap_or(0);
    // The table keeps its size when the duplicate is closed. A failure only costs time later.
    let _ = File::open("/").map(|any| fcntl_dupfd_cloexec(any, last));
}

/// Renumbers a descriptor below the cluster's sockets, if a low number is still reserved. When a process dies, the
/// kernel closes its descriptors from the highest number down, and closing a packet socket takes more than 10 ms. Peers
/// detect the crash when their connections close, which must not be delayed.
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
        assert!(FdBudget::from_limit(1_024).rtp_pairs >= 180, "about 90 calls");
    }

    #[test]
    fn the_limit_is_raised_as_far_as_it_goes() {
        raise_limit().expect("enough descriptors for tests");
        let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).expect("readable");
        assert_eq!(soft, hard);
        let status = std::fs::read_to_string("/proc/self/status").expect("procfs is mounted");
        let size = status.lines().find_map(|line| line.strip_prefix("FDSize:"));
        let size: u64 = size.expect("FDSize is reported").trim().parse().expect("a number");
        assert!(size >= hard.min(FEW as u64), "the table holds only {size}");
        let any = File::open("/").expect("readable");
        let high = fcntl_dupfd_cloexec(any, 400).expect("a descriptor");
        let low = move_to_low_fd(high);
        assert!(std::os::fd::AsRawFd::as_raw_fd(&low) < 400, "{low:?}");
    }
}

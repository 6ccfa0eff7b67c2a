//! Startup configuration of a cluster node.
//!
//! The node's identity is not part of it: [`crate::identity::init`] or [`crate::identity::join`] stores that in the
//! data directory.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use strowger_port::Table;
use strowger_port::time::ClockStep;

use crate::Build;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    pub election_min: Duration,
    /// Longest election timeout; also a follower's lease for its leader.
    pub election_max: Duration,
    /// The leader's heartbeat interval; a multiple of the 50 ms tick of [`crate::ticker`].
    pub heartbeat: Duration,
    /// How long a lease lasts, counted from the quorum confirmation that it is based on. It may exceed
    /// [`crate::limits::LEASE_MAX`] only if every node has the same timing.
    pub lease: Duration,
    /// Multiplies the heartbeat timeouts. Must be the same on every node.
    pub silence_factor: u32,
}

impl Timing {
    /// For hosts with enough CPU: 300/600/100 ms, leases of 500 ms.
    pub const NORMAL: Self = Self {
        election_min: Duration::from_millis(300),
        election_max: Duration::from_millis(600),
        heartbeat: Duration::from_millis(100),
        lease: Duration::from_millis(500),
        silence_factor: 1,
    };

    /// For hosts with few cores: 500/1000/150 ms, leases of 1,000 ms. On such hosts a healthy node can be starved of
    /// CPU for half a second, and would lose its calls if it were declared dead.
    pub const STARVED: Self = Self {
        election_min: Duration::from_millis(500),
        election_max: Duration::from_millis(1_000),
        heartbeat: Duration::from_millis(150),
        lease: Duration::from_millis(1_000),
        silence_factor: 1,
    };

    /// For test clusters that share two cores with many others. A killed node still fails over immediately.
    pub const RELAXED: Self = Self {
        election_min: Duration::from_millis(1_000),
        election_max: Duration::from_millis(2_000),
        heartbeat: Duration::from_millis(300),
        lease: Duration::from_millis(5_000),
        silence_factor: 20,
    };
}

#[derive(Clone, Debug)]
pub struct ClusterConfig {
    /// This node's build. Peers with an incompatible one are rejected.
    pub build: Build,
    /// Holds the identity and the store. Only one daemon may use it at a time.
    pub data_dir: PathBuf,
    /// Address of the cluster port: QUIC (UDP) and the crash detector (TCP).
    pub listen: SocketAddr,
    /// The address other nodes dial; may change from one start to the next.
    pub advertise: SocketAddr,
    /// Maps old host addresses to new ones. Needed when all hosts were renumbered while no node was running, since each
    /// then knows only its peers' old addresses.
    pub moved: BTreeMap<IpAddr, IpAddr>,
    pub timing: Timing,
    /// How long the leader waits for more proposals before it writes an entry. With zero, an entry starts immediately
    /// and later proposals accumulate while it is being written.
    pub linger: Duration,
    /// After this many applied entries a snapshot is taken, and the log before it can be purged.
    pub snapshot_every: u64,
    /// Entries retained before a snapshot, for followers that are only slightly behind.
    pub log_retained: u64,
    /// Maximum number of files that the store keeps open for reading.
    pub store_files_max: i32,
    /// Whether learners that have caught up are promoted to voters automatically.
    pub promote: bool,
    /// Matches commands that usually only the proposing node has to act on immediately. Unless the state machine names
    /// them as concerned, other nodes may learn of the commit up to [`crate::limits::COMMIT_NOTIFY_DELAY_BUSY`] later,
    /// and then apply several entries in one batch.
    pub is_proposer_local: fn(&[u8]) -> bool,
    /// Encodes a clock step as a state machine command. Only used if the state machine supports clock steps.
    pub encode_step: fn(ClockStep) -> Vec<u8>,
    /// The tables in the [change journal](crate::journal).
    pub journal_tables: Vec<Table>,
}

impl ClusterConfig {
    pub fn new(data_dir: impl Into<PathBuf>, address: SocketAddr) -> Self {
        Self {
            build: Build::default(),
            data_dir: data_dir.into(),
            listen: address,
            advertise: address,
            moved: BTreeMap::new(),
            timing: Timing::NORMAL,
            linger: Duration::ZERO,
            snapshot_every: 200_000,
            log_retained: 50_000,
            store_files_max: crate::limits::STORE_FILES_MAX,
            promote: true,
            is_proposer_local: |_| false,
            encode_step: |_| Vec::new(),
            journal_tables: Table::ALL.into(),
        }
    }
}

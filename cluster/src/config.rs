//! Settings of a cluster node at its start.
//!
//! The node's identity is not among them. It is in the data directory, where
//! [`crate::identity::init`] or [`crate::identity::join`] wrote it once.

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
    /// Time between two heartbeats of the leader; a multiple of the 50 ms of [`crate::beat`].
    pub heartbeat: Duration,
    /// How long a lease lasts, counted from the quorum confirmation that it is based on. It may exceed
    /// [`crate::limits::LEASE_MAX`] only if every node has the same timing.
    pub lease: Duration,
    /// Multiplies the time for which heartbeats may be missing. It must be the same on every node.
    pub silence_factor: u32,
}

impl Timing {
    /// For machines that give the daemon enough processor time: 300/600/100 ms, leases of 500 ms.
    pub const NORMAL: Self = Self {
        election_min: Duration::from_millis(300),
        election_max: Duration::from_millis(600),
        heartbeat: Duration::from_millis(100),
        lease: Duration::from_millis(500),
        silence_factor: 1,
    };

    /// For machines with few processors: 500/1000/150 ms, leases of 1,000 ms. There a living node
    /// can easily wait half a second for its processor, and if it were declared dead, it would
    /// lose its calls.
    pub const STARVED: Self = Self {
        election_min: Duration::from_millis(500),
        election_max: Duration::from_millis(1_000),
        heartbeat: Duration::from_millis(150),
        lease: Duration::from_millis(1_000),
        silence_factor: 1,
    };

    /// For test clusters that share two cores with many others. A killed node is still replaced at once.
    pub const STRETCHED: Self = Self {
        election_min: Duration::from_millis(1_000),
        election_max: Duration::from_millis(2_000),
        heartbeat: Duration::from_millis(300),
        lease: Duration::from_millis(5_000),
        silence_factor: 20,
    };
}

#[derive(Clone, Debug)]
pub struct ClusterConfig {
    /// The program of this node. Peers with an incompatible one are refused.
    pub build: Build,
    /// Folder of identity and rows. Only one daemon may use it at a time.
    pub data_dir: PathBuf,
    /// Address of the cluster port: QUIC (UDP) and the death watch (TCP).
    pub listen: SocketAddr,
    /// The address other nodes dial; may change from one start to the next.
    pub advertise: SocketAddr,
    /// New addresses of machines, by the old ones. Needed when all machines moved while no node
    /// ran: each then knows only where the others were.
    pub moved: BTreeMap<IpAddr, IpAddr>,
    pub timing: Timing,
    /// How long the leader waits for further proposals before it writes an entry. With zero an
    /// entry starts at once, and later proposals gather while it is being written.
    pub linger: Duration,
    /// After this many applied entries a snapshot is taken, and the log before it can be purged.
    pub snapshot_every: u64,
    /// Entries kept before a snapshot, for followers that are only a little behind.
    pub log_kept: u64,
    /// Most files that the store keeps open for reading.
    pub store_files_max: i32,
    /// True if learners that have caught up become voters by themselves.
    pub promote: bool,
    /// True for commands that only the node which proposes them has to act on at once. The others
    /// may learn of their commit up to [`crate::limits::NEWS_LATE_BUSY`] later, and then apply several entries
    /// together.
    pub is_own_affair: fn(&[u8]) -> bool,
    /// Encodes a clock step as a command, for a state machine that can step.
    pub encode_step: fn(ClockStep) -> Vec<u8>,
    /// The tables in the [change journal](crate::journal), apart from the machine's private ones.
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
            log_kept: 50_000,
            store_files_max: crate::limits::STORE_FILES_MAX,
            promote: true,
            is_own_affair: |_| false,
            encode_step: |_| Vec::new(),
            journal_tables: Table::ALL.into(),
        }
    }
}

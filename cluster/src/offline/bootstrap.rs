//! Bootstraps a cluster from copied rows, or makes one survivor the only voter of its cluster.
//!
//! Both write to an offline store, so that the next start finds a log whose only voter is this node. Raft's invariants
//! are preserved: terms increase, and the rows are never older than the entries purged from the log.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use openraft::entry::RaftEntry;
use openraft::{EntryPayload, Membership};
use rocksdb::{Direction, IteratorMode, WriteBatch};
use strowger_port::{Machine, NodeNumber, Proposal, RequestId, Row, RowsRead, Table};

use crate::cluster::{STORE_DIR, lock};
use crate::error::{OpenError, StoreError};
use crate::identity::Identity;
use crate::online_copy::CopyPosition;
use crate::raft::log::{COMMITTED, PURGED, VOTE};
use crate::raft::machine::{APPLIED, AppliedPosition, apply_offline};
use crate::raft::snapshot::SnapshotReader;
use crate::raft::{
    Entry, EntryData, InternalCommand, LeaderId, LogId, Payload, Peer, StoredMembership, Vote, wall_clock_ms,
};
use crate::store::keys::{self, GroupId};
use crate::store::{Family, Store, StoredRows, decode, encode, verify_checksum};

/// After this many bytes of rows a new store is flushed, so that memory use stays small.
const FLUSH_BYTES: usize = 256 << 20;

/// The initial commands are spread over several log entries, since one entry can allocate only 65,536 IDs.
const COMMANDS_PER_ENTRY: usize = 16;

pub struct BootstrapSource<'a> {
    /// The new identity. It is written last, because a data directory without one cannot be started.
    pub identity: &'a Identity,
    /// The path of a [`crate::online_copy::RowsFile`].
    pub rows: &'a Path,
    /// The position after which the new log starts: that of the copy, or a higher one.
    pub position: CopyPosition,
    /// Additional rows, which override rows with the same key in the file.
    pub added: &'a [(Table, Row)],
    pub initial_commands: &'a [Vec<u8>],
}

/// Populates the empty `data_dir` from `source`. Each row passes through `edit`, which may change or drop it, and
/// `check` validates the written rows. Returns the number of rows kept.
///
/// # Errors
/// [`OpenError`]; the directory then has no identity and should be deleted.
pub fn bootstrap_from(
    data_dir: &Path,
    source: &BootstrapSource<'_>,
    mut edit: impl FnMut(Table, &[u8], Vec<u8>) -> Option<Vec<u8>>,
    check: impl FnOnce(&dyn RowsRead) -> Result<(), String>,
) -> Result<u64, OpenError> {
    let _lock = lock(data_dir)?;
    let group = GroupId::FIRST;
    let store = Store::open(&data_dir.join(STORE_DIR))?;
    let io_error = StoreError::at(source.rows);
    let mut reader = SnapshotReader::open(source.rows).map_err(io_error)?;
    let (mut kept, mut bytes) = (0, 0);
    while let Some(chunk) = reader.next().map_err(io_error)? {
        let mut batch = WriteBatch::default();
        for (key, value) in chunk.rows {
            // Skip join tokens, node numbers and removed nodes, which belong to the source cluster. Also skip rows of
            // Raft groups that this version does not know.
            let Some((table, row)) = keys::parse_row(group, &key) else {
                continue;
            };
            if let Some(value) = edit(table, row, value) {
                bytes += key.len() + value.len();
                kept += 1;
                store.put(&mut batch, chunk.family, &key, &value);
            }
        }
        store.write_unlogged(batch)?;
        if bytes >= FLUSH_BYTES {
            bytes = 0;
            store.flush()?;
        }
    }
    let local_node = source.identity.node;
    let leader_id = LeaderId { term: source.position.term, node_id: source.position.leader };
    let last = LogId::new(leader_id, source.position.index);
    let seeds = source.identity.seeds.iter();
    let peers = seeds.map(|(node, address)| (*node, address.clone()));
    let membership = membership_of(peers.collect())?;
    let applied = AppliedPosition { log_id: Some(last), membership: StoredMembership::new(Some(last), membership) };
    let mut batch = WriteBatch::default();
    for (table, (key, value)) in source.added {
        store.put(&mut batch, keys::family_of(*table), &keys::row(group, *table, key), value);
    }
    let meta_key = |which| keys::log_meta(group, which);
    let key = keys::internal_row(group, APPLIED);
    store.put(&mut batch, Family::State, &key, &encode(&applied));
    // Marking the log as purged up to the copy makes new members start from a snapshot, which is the only source of
    // these rows.
    store.put(&mut batch, Family::Raft, &meta_key(PURGED), &encode(&last));
    let committed = encode(&Some(last));
    store.put(&mut batch, Family::Raft, &meta_key(COMMITTED), &committed);
    let mut appender = LogAppender::after(&store, group, last, local_node, source.position.term);
    for commands in source.initial_commands.chunks(COMMANDS_PER_ENTRY) {
        appender.append_commands(&mut batch, commands.to_vec());
    }
    appender.write_vote(&mut batch);
    store.write_unlogged(batch)?;
    // The writes bypassed the WAL, so they must be flushed before the identity makes this directory startable.
    store.flush()?;
    check(&StoredRows::new(store.clone(), group)).map_err(OpenError::Raft)?;
    if let Some(reason) = store.error_latch().message() {
        return Err(OpenError::Raft(reason));
    }
    drop(store);
    source.identity.store(data_dir)?;
    Ok(kept)
}

/// The result of [`recover`] for a survivor whose cluster lost its majority.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    pub node: NodeNumber,
    /// The other members, which are removed.
    pub lost: Vec<NodeNumber>,
    /// Last entry of the log on this node. Everything up to it is kept.
    pub last: u64,
    /// Last entry known to be committed here.
    pub committed: u64,
    /// Term of the last entry.
    pub term: u64,
}

/// A dry run of [`recover`].
///
/// # Errors
/// The same [`OpenError`]s as at node startup, or [`OpenError::Raft`] if this node is already the only member or is not
/// a member.
pub fn preview_recovery(data_dir: &Path) -> Result<Recovery, OpenError> {
    let identity = Identity::load(data_dir)?;
    let _lock = lock(data_dir)?;
    let store = Store::open_read_only(&data_dir.join(STORE_DIR))?;
    Ok(StoppedNode::read(&store, &identity)?.recovery)
}

/// Makes the stopped node in `data_dir` the only voter of its cluster. The other members are removed, and may rejoin
/// only with an empty data directory. `commands` are committed in the same step.
///
/// IDs and cursors derive from log indexes, so the log continues after `unreached_index`, which the lost nodes cannot
/// have reached. A log has no holes, so `machine` first applies all of it.
///
/// # Errors
/// The same as [`preview_recovery`]. On error, the membership is unchanged.
pub fn recover(
    data_dir: &Path,
    machine: Box<dyn Machine>,
    unreached_index: u64,
    commands: Vec<Vec<u8>>,
) -> Result<Recovery, OpenError> {
    let identity = Identity::load(data_dir)?;
    let _lock = lock(data_dir)?;
    let group = GroupId::FIRST;
    let store = Store::open(&data_dir.join(STORE_DIR))?;
    let stopped = StoppedNode::read(&store, &identity)?;
    let recovery = stopped.recovery;
    let mut applied = apply_offline(store.clone(), machine, data_dir, stopped.unapplied)?;
    // In the old term, or the node would get its lease before it has applied the entries below.
    let start = LogId::new(stopped.last.leader_id, unreached_index.max(recovery.last + 1));
    applied.log_id = Some(start);
    let mut batch = WriteBatch::default();
    batch.delete_range_cf(store.family(Family::Raft), keys::log(group, 0), keys::log(group, start.index));
    store.put(&mut batch, Family::State, &keys::internal_row(group, APPLIED), &encode(&applied));
    store.put(&mut batch, Family::Raft, &keys::log_meta(group, PURGED), &encode(&start));
    store.put(&mut batch, Family::Raft, &keys::log_meta(group, COMMITTED), &encode(&Some(start)));
    store.put(&mut batch, Family::Local, keys::SKIPPED, &encode(&(recovery.last + 1, start.index)));
    let mut appender = LogAppender::after(&store, group, start, identity.node, stopped.term);
    // Record the removals before the membership change, so that there is no log position at which those nodes could
    // rejoin.
    for node in &recovery.lost {
        let stamp_ms = wall_clock_ms();
        let command = InternalCommand::Remove { node: *node };
        let payload = Payload::Internal { stamp_ms, command };
        appender.append(&mut batch, EntryPayload::Normal(EntryData(Arc::new(payload))));
    }
    let members = BTreeMap::from([(identity.node, stopped.address)]);
    appender.append(&mut batch, EntryPayload::Membership(membership_of(members)?));
    appender.append_commands(&mut batch, commands);
    appender.write_vote(&mut batch);
    // An operator who recovers a node has accepted the data loss, so clear the marker that fences it.
    batch.delete_cf(store.family(Family::Local), keys::DATA_LOST);
    store.write(batch, true)?;
    crate::store::error_latch::remove_marker(data_dir)?;
    Ok(recovery)
}

/// State of a stopped node, read from its store.
struct StoppedNode {
    recovery: Recovery,
    last: LogId,
    unapplied: Vec<Entry>,
    term: u64,
    address: String,
}

impl StoppedNode {
    fn read(store: &Store, identity: &Identity) -> Result<Self, OpenError> {
        let group = GroupId::FIRST;
        let refused = |reason: &str| OpenError::Raft(reason.to_owned());
        if store.read(Family::Local, keys::INSTALLING)?.is_some() {
            return Err(refused("snapshot installation was interrupted: the state is incomplete"));
        }
        let meta = |which| keys::log_meta(group, which);
        let vote: Option<Vote> = store.load(Family::Raft, &meta(VOTE), "vote")?;
        let committed: Option<LogId> = store.load(Family::Raft, &meta(COMMITTED), "committed position")?.flatten();
        let key = keys::internal_row(group, APPLIED);
        let applied: AppliedPosition = store.load(Family::State, &key, "applied position")?.unwrap_or_default();
        let purged: Option<LogId> = store.load(Family::Raft, &meta(PURGED), "purged position")?;
        let mut last = purged.max(applied.log_id);
        let mut membership = applied.membership.membership().clone();
        let from = keys::log(group, applied.log_id.map_or(0, |id| id.index + 1));
        let mode = IteratorMode::From(&from, Direction::Forward);
        let mut unapplied = Vec::new();
        for item in store.db().iterator_cf(store.family(Family::Raft), mode) {
            let (key, stored) = item.map_err(StoreError::from)?;
            if !key.starts_with(&keys::log(group, 0)[..5]) {
                break;
            }
            let bytes = verify_checksum(Family::Raft, &key, stored.into_vec())?;
            let entry: Entry = decode("log entry", &bytes)?;
            let id = entry.log_id();
            let expected = last.map_or(0, |last: LogId| last.index + 1);
            if id.index != expected {
                let reason = format!("the log has a gap before entry {}", id.index);
                return Err(refused(&reason));
            }
            last = Some(id);
            // In Raft a membership takes effect once it is in the log, even if it is not committed.
            if let EntryPayload::Membership(newer) = &entry.payload {
                membership = newer.clone();
            }
            unapplied.push(entry);
        }
        let last = last.ok_or_else(|| refused("this node never joined the cluster"))?;
        let local_node = identity.node;
        let address = membership.get_node(&local_node).map(|peer| peer.address.clone());
        let address = address.ok_or_else(|| refused("this node is not a cluster member"))?;
        let nodes = membership.nodes().map(|(node, _)| *node);
        let lost: Vec<NodeNumber> = nodes.filter(|node| *node != local_node).collect();
        if lost.is_empty() {
            return Err(refused("this node is the only member: nothing to recover"));
        }
        let term = vote.map_or(0, |vote| vote.leader_id.term);
        Ok(Self {
            recovery: Recovery {
                node: local_node,
                lost,
                last: last.index,
                committed: committed.max(applied.log_id).map_or(0, |id| id.index),
                term: last.leader_id.term,
            },
            last,
            unapplied,
            // The vote may be ahead of the log, and the new entries need a term above both.
            term: term.max(last.leader_id.term),
            address,
        })
    }
}

fn membership_of(peers: BTreeMap<NodeNumber, String>) -> Result<Membership<NodeNumber, Peer>, OpenError> {
    let voters: BTreeSet<NodeNumber> = peers.keys().copied().collect();
    let peers: BTreeMap<NodeNumber, Peer> = peers.into_iter().map(|(node, address)| (node, Peer { address })).collect();
    Membership::new(vec![voters], peers).map_err(|error| OpenError::Raft(error.to_string()))
}

/// Appends entries to an offline log, in a new term.
struct LogAppender<'a> {
    store: &'a Store,
    group: GroupId,
    leader: LeaderId,
    next: u64,
}

impl<'a> LogAppender<'a> {
    fn after(store: &'a Store, group: GroupId, last: LogId, node: NodeNumber, term: u64) -> Self {
        Self { store, group, leader: LeaderId { term: term + 1, node_id: node }, next: last.index + 1 }
    }

    fn append(&mut self, batch: &mut WriteBatch, payload: EntryPayload<EntryData, Membership<NodeNumber, Peer>>) {
        let entry = Entry::new(LogId::new(self.leader, self.next), payload);
        let key = keys::log(self.group, self.next);
        self.store.put(batch, Family::Raft, &key, &encode(&entry));
        self.next += 1;
    }

    /// Appends one entry with state machine commands, attributed to [`NO_NODE`].
    fn append_commands(&mut self, batch: &mut WriteBatch, commands: Vec<Vec<u8>>) {
        if commands.is_empty() {
            return;
        }
        let proposals = (1..).zip(commands).map(|(sequence, command)| Proposal {
            // The entry's index stands in for the incarnation, so that commands of different entries are not
            // deduplicated as retries.
            request: RequestId { node: NO_NODE, incarnation: self.next, sequence },
            command,
        });
        let payload = Payload::Batch {
            // Leaves cluster time at the last entry: only a running cluster can validate the system clock.
            stamp_ms: 0,
            proposals: proposals.collect(),
        };
        self.append(batch, EntryPayload::Normal(EntryData(Arc::new(payload))));
    }

    /// Stores a vote for the term of the appended entries. The next election raises the term.
    fn write_vote(&self, batch: &mut WriteBatch) {
        let vote = Vote::new(self.leader.term, self.leader.node_id);
        let key = keys::log_meta(self.group, VOTE);
        self.store.put(batch, Family::Raft, &key, &encode(&vote));
    }
}

/// Node numbers start at 1, so request IDs with this number cannot collide with a real node's.
const NO_NODE: NodeNumber = 0;

//! Reads every value in a stopped node's store and reports its contents and any corruption.
//!
//! Nothing on disk is changed. Invariant: a value counts as intact only after its checksum is verified, and the state
//! machine is restored only if all rows are intact.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use openraft::entry::RaftEntry;
use rocksdb::IteratorMode;
use strowger_port::{IncarnationNumber, Machine, NodeNumber, Table};

use crate::cluster::{STORE_DIR, lock};
use crate::error::OpenError;
use crate::identity::{ClusterId, Identity};
use crate::raft::log::{COMMITTED, PURGED, VOTE};
use crate::raft::machine::{APPLIED, AppliedPosition, InstallMarker};
use crate::raft::snapshot::SnapshotReader;
use crate::raft::{Entry, LogId, Vote};
use crate::store::keys::{self, GroupId};
use crate::store::{Family, Store, StoredRows, decode, verify_checksum};

/// The maximum number of findings to list. Further ones are only counted.
const FINDINGS_MAX: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// A table and key, or a part of the log.
    pub location: String,
    pub description: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TableSize {
    pub rows: u64,
    /// Bytes of their keys, without group and table.
    pub key_bytes: u64,
    /// Bytes of their values, without checksums.
    pub value_bytes: u64,
    /// Bytes of the largest value.
    pub largest: u64,
}

impl TableSize {
    fn record(&mut self, key: usize, value: usize) {
        let bytes = |length: usize| u64::try_from(length).unwrap_or(u64::MAX);
        self.rows += 1;
        self.key_bytes += bytes(key);
        self.value_bytes += bytes(value);
        self.largest = self.largest.max(bytes(value));
    }
}

/// The contents of a data directory.
#[derive(Clone, Debug)]
pub struct StoreInspection {
    pub cluster: ClusterId,
    pub node: NodeNumber,
    /// Its last incarnation.
    pub incarnation: IncarnationNumber,
    /// The term it last voted in, and the node it voted for.
    pub vote: Option<(u64, NodeNumber)>,
    /// First and last index of the log; `None` when it is empty.
    pub log: Option<(u64, u64)>,
    /// Entries up to here have been dropped from the log.
    pub purged: Option<u64>,
    /// Entries up to here are known to be committed. This is written unsynced, so it may lag
    /// behind.
    pub committed: Option<u64>,
    /// Entries up to here are applied to the rows.
    pub applied: Option<u64>,
    /// The voters at the last applied entry.
    pub voters: Vec<NodeNumber>,
    /// BLAKE3 hash of all replicated rows: equal on nodes that have applied the same entries. For cached replies it
    /// covers only the keys.
    pub rows_hash: [u8; 32],
    /// Size of each table, by name; `log` stands for the log entries.
    pub tables: BTreeMap<&'static str, TableSize>,
    /// The first 100 findings.
    pub findings: Vec<Finding>,
    /// The total number of findings.
    pub finding_count: usize,
    /// Whether every row is intact and the state machine was restored from them.
    pub restored: bool,
}

impl StoreInspection {
    pub fn add_finding(&mut self, location: impl Into<String>, description: impl Into<String>) {
        self.finding_count += 1;
        if self.findings.len() < FINDINGS_MAX {
            self.findings.push(Finding { location: location.into(), description: description.into() });
        }
    }
}

/// Inspects a stopped node's data. Every row is passed to `is_readable`; if all are intact, `machine` is restored from
/// them.
///
/// # Errors
/// [`OpenError`] if there is no identity, a daemon is using the data, or the store cannot be opened. All other errors
/// become a [`Finding`].
pub fn inspect_store(
    data_dir: &Path,
    machine: &mut dyn Machine,
    is_readable: impl Fn(Table, &[u8], &[u8]) -> bool,
) -> Result<StoreInspection, OpenError> {
    let identity = Identity::load(data_dir)?;
    let _lock = lock(data_dir)?;
    let store = Store::open_read_only(&data_dir.join(STORE_DIR))?;
    let mut inspector = Inspector {
        data_dir,
        store: store.clone(),
        group: GroupId::FIRST,
        hasher: blake3::Hasher::new(),
        report: StoreInspection {
            cluster: identity.cluster,
            node: identity.node,
            incarnation: 0,
            vote: None,
            log: None,
            purged: None,
            committed: None,
            applied: None,
            voters: Vec::new(),
            rows_hash: [0; 32],
            tables: BTreeMap::new(),
            findings: Vec::new(),
            finding_count: 0,
            restored: false,
        },
    };
    inspector.check_local();
    inspector.check_log();
    let before = inspector.report.finding_count;
    for family in Family::REPLICATED {
        inspector.check_rows(family, &is_readable);
    }
    let rows_are_intact = inspector.report.finding_count == before;
    inspector.check_positions();
    let mut report = inspector.report;
    report.rows_hash = *inspector.hasher.finalize().as_bytes();
    if rows_are_intact {
        machine.restore(&StoredRows::new(store.clone(), GroupId::FIRST));
        match store.error_latch().message() {
            Some(reason) => report.add_finding("rows", reason),
            None => report.restored = true,
        }
    }
    Ok(report)
}

struct Inspector<'a> {
    data_dir: &'a Path,
    store: Arc<Store>,
    group: GroupId,
    hasher: blake3::Hasher,
    report: StoreInspection,
}

type RawRow = (Box<[u8]>, Box<[u8]>);

impl Inspector<'_> {
    /// Visits the rows of a column family. An unreadable block ends the scan and becomes a finding.
    fn scan(&mut self, family: Family, mut visit: impl FnMut(&mut Self, RawRow)) {
        let store = self.store.clone();
        for item in store.db().iterator_cf(store.family(family), IteratorMode::Start) {
            match item {
                Ok(row) => visit(self, row),
                Err(error) => {
                    let description = format!("cannot read the remainder: {error}");
                    return self.report.add_finding(family.name(), description);
                }
            }
        }
    }

    /// The verified and decoded value at `key`. A corrupt value becomes a finding.
    fn load<T: serde::de::DeserializeOwned>(&mut self, family: Family, key: &[u8], name: &'static str) -> Option<T> {
        self.store.load(family, key, name).unwrap_or_else(|error| {
            self.report.add_finding(name, error.to_string());
            None
        })
    }

    /// Checks node-local data: the incarnation, and the marker of an interrupted snapshot installation.
    fn check_local(&mut self) {
        let incarnations = self.load(Family::Local, keys::INCARNATION, "incarnation");
        self.report.incarnation = incarnations.unwrap_or(0);
        let installing = self.load::<InstallMarker>(Family::Local, keys::INSTALLING, "snapshot installation marker");
        if let Some(marker) = installing {
            let path = self.data_dir.join(&marker.file);
            if let Err(error) = SnapshotReader::verify(&path) {
                let description =
                    format!("cannot resume an interrupted snapshot installation: {error}; the state is incomplete");
                self.report.add_finding(path.display().to_string(), description);
            }
        }
    }

    /// Checks the log for checksum errors, gaps and decreasing terms.
    fn check_log(&mut self) {
        let meta_key = |which| keys::log_meta(self.group, which);
        let (vote, purged, committed) = (meta_key(VOTE), meta_key(PURGED), meta_key(COMMITTED));
        let vote: Option<Vote> = self.load(Family::Raft, &vote, "vote");
        let purged: Option<LogId> = self.load(Family::Raft, &purged, "purged position");
        let committed: Option<Option<LogId>> = self.load(Family::Raft, &committed, "committed position");
        self.report.vote = vote.map(|vote| (vote.leader_id.term, vote.leader_id.node_id));
        self.report.purged = purged.map(|id| id.index);
        self.report.committed = committed.flatten().map(|id| id.index);
        let prefix = keys::log(self.group, 0);
        let prefix = prefix.get(..5).unwrap_or_default().to_vec();
        let mut last = purged;
        self.scan(Family::Raft, |this, (key, stored)| {
            if !key.starts_with(&prefix) {
                return;
            }
            let index = key.get(5..).and_then(|index| index.try_into().ok());
            let index = index.map_or(0, u64::from_be_bytes);
            let location = format!("log entry {index}");
            let first = this.report.log.map_or(index, |(first, _)| first);
            let expected = match (this.report.log, last) {
                (None, None) => index,
                (None, Some(purged)) => purged.index + 1,
                (Some((_, before)), _) => before + 1,
            };
            if index != expected {
                let description = format!("entries {expected} to {} are missing", index.wrapping_sub(1));
                this.report.add_finding(location.clone(), description);
            }
            this.report.log = Some((first, index));
            let size = stored.len().saturating_sub(8);
            this.report.tables.entry("log").or_default().record(key.len() - prefix.len(), size);
            let entry = verify_checksum(Family::Raft, &key, stored.into_vec())
                .and_then(|bytes| decode::<Entry>("log entry", &bytes));
            match entry {
                Err(error) => this.report.add_finding(location, error.to_string()),
                Ok(entry) => {
                    let id = entry.log_id();
                    if id.index != index {
                        this.report
                            .add_finding(location.clone(), format!("index mismatch: contains entry {}", id.index));
                    }
                    if last.is_some_and(|last| last.leader_id > id.leader_id) {
                        this.report.add_finding(location, "term is lower than that of the previous entry");
                    }
                    last = Some(id);
                    if let Some(membership) = entry.get_membership() {
                        this.report.voters = membership.voter_ids().collect();
                    }
                }
            }
        });
        if let (Some(vote), Some(last)) = (vote, last)
            && vote.leader_id.term < last.leader_id.term
        {
            let description = format!(
                "the vote has term {}, but the last entry has term {}",
                vote.leader_id.term, last.leader_id.term
            );
            self.report.add_finding("vote", description);
        }
    }

    /// Checks the rows of one column family for checksum errors, unknown tables and undecodable values.
    fn check_rows(&mut self, family: Family, is_readable: &impl Fn(Table, &[u8], &[u8]) -> bool) {
        let group = self.group.0.to_be_bytes();
        self.scan(family, |this, (key, stored)| {
            let location = || format!("{} key {}", family.name(), hex::encode(&key));
            let parts = key.strip_prefix(&group).and_then(<[u8]>::split_first);
            let Some((&number, row)) = parts else {
                return this.report.add_finding(location(), "key belongs to no Raft group");
            };
            let value = match verify_checksum(family, &key, stored.into_vec()) {
                Ok(value) => value,
                Err(error) => return this.report.add_finding(location(), error.to_string()),
            };
            // Different versions may encode the same reply differently.
            let is_reply = Table::from_number(number) == Some(Table::Reply);
            for part in [&*key, if is_reply { &[] } else { &value }] {
                // The length prefix keeps different splits of key and value from hashing alike.
                let length = u64::try_from(part.len()).unwrap_or(u64::MAX);
                this.hasher.update(&length.to_be_bytes());
                this.hasher.update(part);
            }
            let name = match Table::from_number(number) {
                Some(table) if keys::family_of(table) != family => {
                    return this.report.add_finding(location(), "key is in the wrong column family");
                }
                Some(table) => {
                    if !is_readable(table, row, &value) {
                        let description = format!("cannot decode a row of {}", table.name());
                        this.report.add_finding(location(), description);
                    }
                    table.name()
                }
                None if number == keys::INTERNAL_TABLE => "cluster",
                None => {
                    let description = format!("table {number} is unknown to this version");
                    return this.report.add_finding(location(), description);
                }
            };
            let size = this.report.tables.entry(name).or_default();
            size.record(row.len(), value.len());
        });
    }

    /// Compares the positions of log and rows.
    fn check_positions(&mut self) {
        let key = keys::internal_row(self.group, APPLIED);
        let applied: Option<AppliedPosition> = self.load(Family::State, &key, "applied position");
        let Some(applied) = applied else { return };
        self.report.applied = applied.log_id.map(|id| id.index);
        self.report.voters = applied.membership.voter_ids().collect();
        let applied_index = self.report.applied.unwrap_or(0);
        let (purged, last) = (self.report.purged.unwrap_or(0), self.report.log.map(|(_, last)| last));
        let last = last.unwrap_or(purged);
        if applied_index > last {
            let description = format!("entries up to {applied_index} are applied, but the log ends at {last}");
            self.report.add_finding("applied position", description);
        }
        if applied_index < purged {
            let description = format!("entries up to {purged} were purged, but only {applied_index} are applied");
            self.report.add_finding("applied position", description);
        }
        if let Some(committed) = self.report.committed
            && committed > last
        {
            let description = format!("entries up to {committed} are committed, but the log ends at {last}");
            self.report.add_finding("committed position", description);
        }
    }
}

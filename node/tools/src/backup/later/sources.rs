//! Finds and reads the states that are later than the restored one: those of its own cluster, and those of every cluster
//! that was restored from a common ancestor.
//!
//! Invariant: if such a state is known to exist but cannot be read, it is reported, and never silently skipped.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use strowger_cluster::identity::Identity;
use strowger_cluster::offline::{AsOf, RawStore};
use strowger_cluster::online_copy::RowsFile;
use strowger_model::ids::NodeId;
use strowger_model::operations::lineage::{Lineage, LogPoint};
use strowger_platform::object_store::Backend;
use strowger_platform::operator_error::{OperatorError, code};

use super::Later;
use super::state::LaterState;
use crate::backup::continuous::{self, Catalog, Recovery, Repository};
use crate::backup::encryption::BackupKey;
use crate::backup::restore::restore_error;
use crate::backup::scratch::Scratch;
use crate::backup::{Manifest, offline};

pub(crate) struct Sources<'a> {
    restored: &'a Manifest,
    keys: Vec<BackupKey>,
    scratch: &'a Path,
    /// The newest state of each cluster. A timeline that `strowgerd recover` forked has its own, under its number.
    states: BTreeMap<(String, Option<u64>), LaterState>,
    /// Each source that could not be read, and why. Its cluster is empty if unknown.
    unread: Vec<(LogPoint, String)>,
    /// The number of later states that were found, whether or not they were readable or the newest.
    found: usize,
    /// The archives that were already read, by key id.
    archives: Vec<String>,
}

/// The end of a cluster's log, where it is unknown.
fn end_of(cluster: &str) -> LogPoint {
    LogPoint { cluster: cluster.to_owned(), index: u64::MAX, ..LogPoint::default() }
}

fn subdirectories(dir: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path())
}

fn is_snapshot(dir: &Path) -> bool {
    dir.join("manifest.json").exists() && dir.join("rows").exists()
}

impl<'a> Sources<'a> {
    pub(crate) fn new(restored: &'a Manifest, keys: &[BackupKey], scratch: &'a Path) -> Self {
        Self {
            restored,
            keys: keys.to_vec(),
            scratch,
            states: BTreeMap::new(),
            unread: Vec::new(),
            found: 0,
            archives: Vec::new(),
        }
    }

    /// Reads the directories that were moved aside from `data`, such as `data.old`.
    pub(crate) fn add_former_data_dirs(&mut self, data: &Path) {
        let prefix = format!("{}.", data.file_name().unwrap_or_default().to_string_lossy());
        let is_former = |dir: &PathBuf| dir.file_name().is_some_and(|name| name.to_string_lossy().starts_with(&prefix));
        for dir in subdirectories(&data.join("..")).filter(is_former).filter(|dir| dir.join("store").exists()) {
            // Its damage is often the reason for the restore.
            if let Err(reason) = self.add_data_dir(&dir) {
                eprintln!("warning: cannot read {}: {reason}", dir.display());
            }
        }
    }

    /// Reads a directory that the operator named: a data directory, an archive, a snapshot, or a directory of snapshots.
    pub(crate) fn add_named(&mut self, dir: &Path) -> Result<(), OperatorError> {
        let refused = |code, what: String| {
            OperatorError::new(code, what, "specify another backup with --erased").at(dir.display().to_string())
        };
        let found = self.found;
        if dir.join("store").exists() {
            self.add_data_dir(dir).map_err(|reason| refused(code::BACKUP_DAMAGED, reason))?;
        } else if dir.join("rows").exists() {
            self.add_snapshot(dir, &Manifest::read(dir)?);
        } else if let Some(root) = [dir.to_owned(), dir.join("..")].into_iter().find(|dir| continuous::is_archive(dir))
        {
            self.add_archives(&Backend::Directory(root));
        } else {
            self.add_snapshots(dir);
        }
        if self.found == found {
            let what = "this is not a newer backup of the same cluster, or of one that was restored from it";
            return Err(refused(code::USAGE, what.to_owned()));
        }
        Ok(())
    }

    fn add_data_dir(&mut self, dir: &Path) -> Result<(), String> {
        let identity = Identity::load(dir).map_err(|error| error.to_string())?;
        self.keys.push(BackupKey::from_identity(&identity));
        let store = RawStore::open(dir).map_err(|error| error.to_string())?;
        let (replay, meta) = offline::catch_up(&store, NodeId(identity.node))?;
        let point = LogPoint { cluster: identity.cluster.to_string(), index: meta.index, at: meta.now };
        let Some(mut state) = self.start(&meta.lineage, point, None) else { return Ok(()) };
        state.read_replay(&replay, AsOf::Applied, &self.keys)?;
        self.insert(state, None);
        Ok(())
    }

    /// Reads the newest snapshot of each related cluster in `parent`.
    pub(crate) fn add_snapshots(&mut self, parent: &Path) {
        let mut snapshots = Vec::new();
        for dir in subdirectories(parent).filter(|dir| is_snapshot(dir)) {
            match Manifest::read_any_level(&dir) {
                Ok(manifest) => snapshots.push((manifest, dir)),
                Err(error) => self.unread.push((end_of(""), format!("{}: {}", dir.display(), error.what))),
            }
        }
        snapshots.sort_by_key(|(manifest, _)| std::cmp::Reverse(manifest.position.index));
        for (manifest, dir) in snapshots {
            self.add_snapshot(&dir, &manifest);
        }
    }

    fn add_snapshot(&mut self, dir: &Path, manifest: &Manifest) {
        let Some(mut state) = self.start(&manifest.lineage, manifest.point(), None) else { return };
        let is_restored =
            (&manifest.cluster, manifest.position.index) == (&self.restored.cluster, self.restored.position.index);
        // The postcard format predates erasures, do-not-call lists and users.
        if is_restored || manifest.key_id.is_none() && RowsFile::is_postcard(&dir.join("rows")) {
            return;
        }
        match self.read_snapshot(dir, manifest, &mut state) {
            Ok(()) => self.insert(state, None),
            Err(reason) => self.unread.push((manifest.point(), format!("{}: {reason}", dir.display()))),
        }
    }

    fn read_snapshot(&self, dir: &Path, manifest: &Manifest, state: &mut LaterState) -> Result<(), String> {
        Manifest::read(dir).map_err(|error| error.what)?;
        let scratch = Scratch::create(Some(self.scratch)).map_err(|error| error.what)?;
        let mut rows = dir.join("rows");
        if let Some(id) = &manifest.key_id {
            let key = self.keys.iter().find(|key| key.id() == *id).ok_or("its key was not given")?;
            key.decrypt_rows(dir, &scratch.0).map_err(|error| error.to_string())?;
            rows = scratch.0.join("rows");
        }
        RowsFile::read(&rows, |table, key, value| state.visit_row(table, key, value, &self.keys))
            .map_err(|error| error.to_string())?;
        // With no key at all, the restore lists the erasures for the operator to repeat.
        if !self.keys.is_empty() && !state.erasures.is_empty() && state.tombstone_keys().is_empty() {
            return Err("its key was not given".to_owned());
        }
        Ok(())
    }

    /// Reads the related archives at a destination.
    pub(crate) fn add_archives(&mut self, backend: &Backend) {
        let archives = match continuous::list_archives(backend) {
            Ok(archives) => archives,
            Err(error) => return self.unread.push((end_of(""), format!("{}: {error}", backend.location()))),
        };
        for (id, owner) in archives {
            let location = format!("{}/strowger-{id}", backend.location());
            let end = owner.as_ref().map_or_else(|| end_of(""), |owner| end_of(&owner.cluster));
            let is_related = match &owner {
                Some(owner) => self.fork_with(&owner.lineage, &end).is_some(),
                // Version 0.2 recorded no lineage, but it cannot have restored a state of a later feature level.
                None => self.restored.feature_level < 4,
            };
            if !is_related {
                continue;
            }
            self.found += 1;
            if self.archives.contains(&id) {
                continue;
            }
            let result = match self.keys.iter().find(|key| key.id() == id) {
                Some(key) => self.add_archive(&Repository::new(backend.clone(), key)).map_err(|error| error.what),
                None if owner.is_some() => Err(format!(
                    "it has later data of this site, from cluster {}, but its key was not given",
                    end.cluster
                )),
                None => Err("it may have later data of this site, but its key was not given".to_owned()),
            };
            self.archives.push(id);
            if let Err(reason) = result {
                self.unread.push((end, format!("{location}: {reason}")));
            }
        }
    }

    fn add_archive(&mut self, archive: &Repository) -> Result<(), OperatorError> {
        let (catalog, scratch) = (Catalog::open(archive, None)?, Scratch::create(Some(self.scratch))?);
        let mut recovery = Recovery::new(&catalog, &scratch.0);
        self.add_timeline(&mut recovery, &catalog, None)
    }

    /// Continues the replay of the archive that is being restored, and reads the timelines that followed.
    pub(crate) fn add_restored_archive(
        &mut self,
        (backend, key): (&Backend, &BackupKey),
        catalog: &Catalog,
        recovery: &mut Recovery<'_>,
    ) -> Result<(), OperatorError> {
        self.archives.push(key.id());
        self.add_timeline(recovery, catalog, None)?;
        for number in catalog.later_timelines() {
            let later = Catalog::open(&Repository::new(backend.clone(), key), Some(number))?;
            let scratch = Scratch::create(Some(self.scratch))?;
            self.add_timeline(&mut Recovery::new(&later, &scratch.0), &later, Some(number))?;
        }
        Ok(())
    }

    fn add_timeline(
        &mut self,
        recovery: &mut Recovery<'_>,
        catalog: &Catalog,
        timeline: Option<u64>,
    ) -> Result<(), OperatorError> {
        let latest = recovery.latest()?;
        if let Some(damage) = latest.damage {
            let end = LogPoint { index: catalog.last_index(), ..end_of(catalog.cluster().0) };
            self.unread.push((end, format!("{}: {damage}", catalog.location())));
        }
        let Some((replay, lineage, point)) = latest.state else { return Ok(()) };
        let Some(mut state) = self.start(&lineage, point, timeline) else { return Ok(()) };
        state.read_replay(&replay, AsOf::Committed, &self.keys).map_err(restore_error)?;
        self.insert(state, timeline);
        Ok(())
    }

    /// The last entry that a state shares with the restored one; `None` if it is unrelated, or already accounted for.
    fn fork_with(&self, lineage: &Lineage, point: &LogPoint) -> Option<LogPoint> {
        let fork = Lineage::common_point((&self.restored.lineage, &self.restored.point()), (lineage, point));
        fork.filter(|_| !self.restored.lineage.merged.contains(&point.cluster))
    }

    /// An empty state to read into, if the source is later than the restored state and than those read so far.
    fn start(&mut self, lineage: &Lineage, point: LogPoint, timeline: Option<u64>) -> Option<LaterState> {
        let (fork, restored) = (self.fork_with(lineage, &point)?, self.restored.point());
        if point.cluster == restored.cluster && point.index < restored.index && timeline.is_none() {
            return None;
        }
        self.found += 1;
        let known = self.states.get(&(point.cluster.clone(), timeline));
        let descends = (&fork.cluster, fork.index) == (&restored.cluster, restored.index);
        known.is_none_or(|known| known.point.index < point.index).then(|| LaterState::new(point, fork, descends))
    }

    fn insert(&mut self, state: LaterState, timeline: Option<u64>) {
        self.states.insert((state.point.cluster.clone(), timeline), state);
    }

    /// Compares the states with the restored `rows`. Also returns the sources that could not be read, unless a newer
    /// state of their cluster was.
    pub(crate) fn finish(self, rows: &Path) -> Result<(Later, Vec<String>), OperatorError> {
        let is_superseded = |end: &LogPoint| {
            self.states.values().any(|state| state.point.cluster == end.cluster && state.point.index >= end.index)
        };
        let unread =
            self.unread.iter().filter(|(end, _)| !is_superseded(end)).map(|(_, reason)| reason.clone()).collect();
        Ok((Later::new(self.states.into_values().collect(), rows, &self.keys).map_err(restore_error)?, unread))
    }
}

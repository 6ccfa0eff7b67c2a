//! Runs openraft's conformance suite on our storage.

use std::sync::Arc;
use std::time::Duration;

use openraft::entry::RaftEntry;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::{EntryPayload, RaftTypeConfig, StorageError};
use parking_lot::Mutex;
use strowger_port::{EntryMeta, Machine, Proposal, Rows, RowsRead};

use super::log::LogStore;
use super::machine::{Applier, ApplyOutputs};
use super::{Entry, LeaderId, LogId, Types};
use crate::store::keys::GroupId;
use crate::store::{Store, Threads};

struct NoopMachine;

impl Machine for NoopMachine {
    fn apply(&mut self, _: &mut dyn Rows, _: EntryMeta, batch: &[Proposal]) -> Vec<Vec<u8>> {
        batch.iter().map(|_| Vec::new()).collect()
    }

    fn restore(&mut self, _: &dyn RowsRead) {}

    fn on_published(&mut self, _: u64) {}

    fn state_hash(&self) -> [u8; 16] {
        [0; 16]
    }
}

/// Tracks the threads that hold the stores it opened.
#[derive(Default)]
struct Builder(Mutex<Vec<Arc<Threads>>>);

impl Builder {
    /// Waits until every store is closed, because RocksDB must not be in use at process exit.
    fn wait_closed(&self) {
        for threads in self.0.lock().drain(..) {
            assert!(threads.join(Duration::from_secs(60)), "a store stays open");
        }
    }
}

impl StoreBuilder<Types, LogStore, Applier, tempfile::TempDir> for Builder {
    async fn build(&self) -> Result<(tempfile::TempDir, LogStore, Applier), StorageError<Types>> {
        let failed = |error: &dyn std::fmt::Display| {
            let source = <Types as RaftTypeConfig>::ErrorSource::from_string(error);
            StorageError::write(source)
        };
        use openraft::errors::ErrorSource;
        let dir = tempfile::tempdir().map_err(|error| failed(&error))?;
        let store = Store::open(&dir.path().join("store")).map_err(|error| failed(&error))?;
        self.0.lock().push(store.threads().clone());
        let group = GroupId::FIRST;
        let log = LogStore::open(store.clone(), group, Arc::default()).map_err(|error| failed(&error))?;
        let outputs = ApplyOutputs::default();
        let applier = Applier::start(store, group, Box::new(NoopMachine), dir.path(), outputs, &[])
            .map_err(|error| failed(&error))?;
        Ok((dir, log, applier))
    }
}

/// Replacement entries are not yet on disk, and must not be reported to a peer as durable.
#[tokio::test(flavor = "multi_thread")]
async fn replaced_entries_are_not_reported_as_on_disk() {
    let builder = Builder::default();
    let (dir, mut log, applier) = builder.build().await.expect("a store");
    let leader = LeaderId { term: 1, node_id: 1 };
    let id = |index| LogId::new(leader, index);
    let entries = (0..=5).map(|index| Entry::new(id(index), EntryPayload::Blank));
    log.blocking_append(entries).await.expect("written");
    log.save_committed(Some(id(5))).await.expect("saved");
    assert_eq!(log.positions().1, Some(id(5)));
    log.truncate_after(Some(id(2))).await.expect("truncated");
    assert_eq!(log.positions().1, None);
    let replacements = (3..=5).map(|index| Entry::new(id(index), EntryPayload::Blank));
    log.blocking_append(replacements).await.expect("written");
    assert_eq!(log.positions().1, Some(id(5)));
    drop((log, applier, dir));
    tokio::task::block_in_place(|| builder.wait_closed());
}

#[tokio::test(flavor = "multi_thread")]
async fn store_passes_the_openraft_suite() {
    let builder = Builder::default();
    Suite::test_store(&builder).await.expect("the suite passes");
    tokio::task::block_in_place(|| builder.wait_closed());
}

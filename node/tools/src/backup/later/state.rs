//! The part of one later state that a restore needs.

use std::collections::BTreeMap;

use strowger_cluster::offline::{AsOf, Replay};
use strowger_model::crm::ErasureRow;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{ErasureId, TaskId, TenantId};
use strowger_model::keys::tombstone_secret;
use strowger_model::operations::lineage::LogPoint;
use strowger_model::outbound::task::Task;
use strowger_model::ports::Table;
use strowger_platform::tombstones::TombstoneKey;
use strowger_state::tables::{self, OnRestore};

use super::deletions::Deletions;
use super::original_id;
use super::revocations::Credentials;
use crate::backup::encryption::BackupKey;

/// The rows of the tables that declare [`OnRestore::KeepAdded`], by key.
pub(super) type AddedRows = BTreeMap<Table, BTreeMap<Vec<u8>, Vec<u8>>>;

#[derive(Default)]
pub(super) struct LaterState {
    pub(super) point: LogPoint,
    /// The last entry that it shares with the restored state.
    pub(super) fork: LogPoint,
    /// False if its timeline branched off before the restored state, and so lacks some of that state's changes.
    pub(super) descends_from_restored: bool,
    /// By their original id.
    pub(super) erasures: BTreeMap<ErasureId, ErasureRow>,
    pub(super) deletions: Deletions,
    pub(super) credentials: Credentials,
    pub(super) added: AddedRows,
    /// A [`digest`] of each customer's key.
    customers: Vec<[u8; 8]>,
    /// The contact count of each task that predates the fork, and is finished or being dialled.
    contacted: BTreeMap<TaskId, usize>,
}

fn digest(key: &[u8]) -> [u8; 8] {
    blake3::hash(key).as_bytes().first_chunk().copied().unwrap_or_default()
}

fn contact_count(task: &Task) -> usize {
    task.attempts.len() + usize::from(task.call().is_some() || task.response.message.is_some())
}

impl LaterState {
    pub(super) fn new(point: LogPoint, fork: LogPoint, descends_from_restored: bool) -> Self {
        Self { point, fork, descends_from_restored, ..Self::default() }
    }

    pub(super) fn read_replay(&mut self, replay: &Replay, as_of: AsOf, keys: &[BackupKey]) -> Result<(), String> {
        let protected = tables::all().filter(|table| table.on_restore() != OnRestore::Rewind);
        for table in protected.map(|table| table.table()).chain([Table::Task, Table::Customer]) {
            if table != Table::Customer || !self.erasures.is_empty() {
                replay.for_each(as_of, &[table], |table, key, value| {
                    self.visit_row(table, key, &value, keys);
                    Ok(())
                })?;
            }
        }
        Ok(())
    }

    pub(super) fn visit_row(&mut self, table: Table, key: &[u8], value: &[u8], keys: &[BackupKey]) {
        match (tables::declaration(table).on_restore(), table) {
            (OnRestore::KeepAdded, _) => {
                drop(self.added.entry(table).or_default().insert(key.to_vec(), value.to_vec()))
            }
            (OnRestore::KeepRevoked, _) => self.credentials.visit(table, key, value, keys),
            (OnRestore::Reapply, Table::Audit) => drop(self.deletions.visit_audit(self.fork.index, key, value)),
            (OnRestore::Reapply, _) => {
                if let Some(row) = decode_row::<ErasureRow>(value).filter(|row| row.id.index() > self.fork.index) {
                    let id = original_id(&row);
                    self.erasures.entry(id).or_insert(ErasureRow { id, original_id: None, ..row });
                }
            }
            (OnRestore::Rewind, Table::Task) => {
                let task = decode_row::<Task>(value).filter(|task| task.id.index() <= self.fork.index);
                let task = task.filter(|task| !task.state.is_open() || task.is_in_progress());
                self.contacted.extend(task.map(|task| (task.id, contact_count(&task))));
            }
            (OnRestore::Rewind, Table::Customer) => self.customers.push(digest(key)),
            (OnRestore::Rewind, _) => {}
        }
    }

    pub(super) fn has_customer(&self, key: &[u8]) -> bool {
        self.customers.contains(&digest(key))
    }

    /// True if dialling this restored task would repeat a contact. A task that was dropped later without a new contact
    /// stays open, because the drop may be the mistake that the restore undoes.
    pub(super) fn has_contacted(&self, task: &Task) -> bool {
        self.contacted.get(&task.id).is_some_and(|later| task.call().is_some() || *later > contact_count(task))
    }

    /// The tombstone key of each tenant, if it could be decrypted.
    pub(super) fn tombstone_keys(&self) -> BTreeMap<TenantId, TombstoneKey> {
        let secrets = self.credentials.secrets.iter().filter(|((_, name), _)| *name == tombstone_secret());
        let key = |plain: &Option<Vec<u8>>| Some(TombstoneKey(plain.as_deref()?.try_into().ok()?));
        secrets.filter_map(|((tenant, _), plain)| Some((tenant.clone(), key(plain)?))).collect()
    }
}

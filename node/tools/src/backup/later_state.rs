//! Erasures, deletions, do-not-call entries and campaign contacts that postdate the restored state and must survive the
//! restore.
//!
//! They are read from the rows of a later state, so it does not matter which command, keyword or IVR created them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use strowger_cluster::offline::{AsOf, Replay};
use strowger_cluster::online_copy::RowsFile;
use strowger_model::command::{Command, CrmChange, NewOptOut, TaskChange};
use strowger_model::crm::ErasureRow;
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::{ErasureId, TaskId, TenantId};
use strowger_model::keys::tombstone_secret;
use strowger_model::limits::OPT_OUTS_PER_COMMAND;
use strowger_model::number::E164;
use strowger_model::outbound::task::{OptOut, Task};
use strowger_model::ports::{Row, Table};
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::secrets::{SealKey, Vault};
use strowger_service::outbound::do_not_call;

use crate::backup::Manifest;
use crate::backup::reapply_deletions::Deletions;
use crate::backup::reapply_erasures::{Search, parse_secret_key};

/// Data read from a later state of the same cluster.
#[derive(Default)]
pub(crate) struct LaterState {
    /// The last log entry of the restored state.
    pub(crate) since: u64,
    /// The log index and time of the later state; `None` if none is known.
    pub(crate) position: Option<(u64, String)>,
    pub(crate) erasures: BTreeMap<ErasureId, ErasureRow>,
    pub(crate) deletions: Deletions,
    /// The encrypted tombstone key of each tenant.
    pub(crate) keys: BTreeMap<TenantId, Vec<u8>>,
    /// A [`digest`] of each customer's key.
    customers: Vec<[u8; 8]>,
    dnc: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The contact count of each task that already existed in the restored state, and is finished or being dialled in
    /// the later one.
    contacted: BTreeMap<TaskId, usize>,
}

/// The rows and commands that a restore adds to the restored state.
#[derive(Default)]
pub(crate) struct CarryOver {
    pub(crate) rows: Vec<(Table, Row)>,
    pub(crate) commands: Vec<Command>,
    /// Lines for the operator.
    pub(crate) report: Vec<String>,
}

fn digest(key: &[u8]) -> [u8; 8] {
    blake3::hash(key).as_bytes().first_chunk().copied().unwrap_or_default()
}

fn contact_count(task: &Task) -> usize {
    task.attempts.len() + usize::from(task.call().is_some() || task.response.message.is_some())
}

impl LaterState {
    pub(crate) fn after(since: u64) -> Self {
        Self { since, ..Self::default() }
    }

    /// Reads the later state from the newest intact backup in the same parent directory as `from`. Corrupt backups are
    /// skipped, since they may be the reason for restoring an older one.
    pub(crate) fn from_sibling_backup(from: &Path, restored: &Manifest) -> Self {
        let siblings = std::fs::read_dir(from.join("..")).into_iter().flatten().flatten();
        let mut newer: Vec<(u64, PathBuf)> = Vec::new();
        for dir in siblings.map(|entry| entry.path()).filter(|dir| dir.join("manifest.json").exists()) {
            match Manifest::read_any_level(&dir) {
                Ok(other) if other.cluster == restored.cluster && other.position.index > restored.position.index => {
                    newer.push((other.position.index, dir))
                }
                Ok(_) => {}
                Err(error) => eprintln!("warning: {error}"),
            }
        }
        newer.sort();
        let read = |(_, dir): &(u64, PathBuf)| {
            Self::from_backup(dir, restored).inspect_err(|error| eprintln!("warning: {error}")).ok()
        };
        newer.iter().rev().find_map(read).unwrap_or_else(|| Self::after(restored.position.index))
    }

    pub(crate) fn from_backup(dir: &Path, restored: &Manifest) -> Result<Self, OperatorError> {
        let refused = |code, what: String| {
            OperatorError::new(code, what, "specify another backup with --erased").at(dir.display().to_string())
        };
        let manifest = Manifest::read(dir)?;
        if manifest.cluster != restored.cluster || manifest.position.index < restored.position.index {
            return Err(refused(code::USAGE, "this is not a newer backup of the same cluster".to_owned()));
        }
        let mut later = Self::after(restored.position.index);
        let read = RowsFile::read(&dir.join("rows"), |table, key, value| later.visit_row(table, key, value));
        read.map_err(|error| refused(code::BACKUP_DAMAGED, error.to_string()))?;
        later.position = Some((manifest.position.index, manifest.taken_at));
        Ok(later)
    }

    pub(crate) fn read_replay(&mut self, replay: &Replay, index: u64, at: TimeMs) -> Result<(), String> {
        self.position = Some((index, at.rfc3339()));
        for table in
            [Table::Secret, Table::Erasure, Table::Erased, Table::Audit, Table::OptOut, Table::Task, Table::Customer]
        {
            if table != Table::Customer || !self.erasures.is_empty() {
                replay.for_each(AsOf::Committed, &[table], |table, key, value| {
                    self.visit_row(table, key, &value);
                    Ok(())
                })?;
            }
        }
        Ok(())
    }

    /// Returns the more recent of the two.
    pub(crate) fn or_newer(self, other: Self) -> Self {
        if other.position > self.position { other } else { self }
    }

    pub(crate) fn visit_row(&mut self, table: Table, key: &[u8], value: &[u8]) {
        match table {
            Table::Secret => {
                let secret = parse_secret_key(key).filter(|(_, name)| *name == tombstone_secret());
                self.keys.extend(secret.map(|(tenant, _)| (tenant, value.to_vec())));
            }
            Table::Erasure | Table::Erased => {
                let row = decode_row::<ErasureRow>(value).filter(|row| row.id.index() > self.since);
                self.erasures.extend(row.map(|row| (row.id, row)));
            }
            Table::Task => {
                let task = decode_row::<Task>(value).filter(|task| task.id.index() <= self.since);
                let task = task.filter(|task| !task.state.is_open() || task.is_in_progress());
                self.contacted.extend(task.map(|task| (task.id, contact_count(&task))));
            }
            Table::Audit => {
                self.deletions.visit_audit(self.since, key, value);
            }
            Table::Customer => self.customers.push(digest(key)),
            Table::OptOut => drop(self.dnc.insert(key.to_vec(), value.to_vec())),
            _ => {}
        }
    }

    pub(crate) fn has_customer(&self, key: &[u8]) -> bool {
        self.customers.contains(&digest(key))
    }

    /// Excludes mistaken erasures.
    pub(crate) fn skip(&mut self, ids: &[ErasureId]) -> Result<(), OperatorError> {
        if let Some(id) = ids.iter().find(|id| !self.erasures.contains_key(id)) {
            let what = format!("{id} is not a known erasure after the restored state");
            let next = "restore a state from before the erasure; --check lists the later ones";
            return Err(OperatorError::new(code::USAGE, what, next));
        }
        self.erasures.retain(|id, _| !ids.contains(id));
        Ok(())
    }

    /// Compares the later state with the restored rows, and returns the changes to carry over. `rows` is the file of
    /// restored rows, and `as_of` is their time.
    pub(crate) fn carry_over(
        mut self,
        (rows, as_of): (&Path, &str),
        vault: &Vault,
        old_key: Option<&SealKey>,
    ) -> io::Result<CarryOver> {
        let mut carry_over = CarryOver::default();
        if let Some((_, until)) = &self.position {
            let (mut dnc, mut dialled) = (std::mem::take(&mut self.dnc), BTreeSet::new());
            let mut search = Search::new(&self, vault, old_key);
            let mut closed = 0;
            RowsFile::read(rows, |table, key, value| {
                self.deletions.reapply(table, value, &mut carry_over);
                search.visit(table, key, value);
                match table {
                    Table::OptOut if dnc.get(key).is_some_and(|later| later == value) => drop(dnc.remove(key)),
                    Table::Task => {
                        if let Some(task) = decode_row::<Task>(value).filter(|task| task.state.is_open()) {
                            dialled.insert(task.number);
                            // A task that was dropped later without a new contact stays open, because the drop may be
                            // the mistake that this restore undoes.
                            let is_repeat = |later: &usize| task.call().is_some() || *later > contact_count(&task);
                            if self.contacted.get(&task.id).is_some_and(is_repeat) {
                                closed += 1;
                                let reason = "contacted after the restored time".to_owned();
                                carry_over.add_change(
                                    &task.tenant,
                                    CrmChange::Task(TaskChange::Drop { task: task.id, reason }),
                                );
                            }
                        }
                    }
                    _ => {}
                }
            })?;
            if closed > 0 {
                carry_over
                    .report
                    .push(format!("closed {closed} campaign tasks whose customers were contacted by {until}"));
            }
            let entries = dnc.len();
            carry_over.add_dnc(dnc, &dialled, self.since)?;
            let erasures = search.finish(vault, &mut carry_over);
            carry_over
                .report
                .push(format!("kept {erasures} later erasures and {entries} later do-not-call entries, as of {until}"));
        }
        let until = self.position.as_ref().map_or(as_of, |(_, until)| until.as_str());
        carry_over.report.push(format!(
            "deletions, erasures and do-not-call entries after {until} are unknown: repeat them manually"
        ));
        Ok(carry_over)
    }
}

impl CarryOver {
    /// Adds the later do-not-call entries. They are copied as rows to keep their date and author, and commands then
    /// close the open tasks that they block.
    fn add_dnc(&mut self, entries: BTreeMap<Vec<u8>, Vec<u8>>, dialled: &BTreeSet<E164>, since: u64) -> io::Result<()> {
        let mut blocking: BTreeMap<_, Vec<NewOptOut>> = BTreeMap::new();
        for (key, value) in entries {
            let mut row: OptOut =
                decode_row(&value).ok_or_else(|| io::Error::other("cannot decode a later do-not-call entry"))?;
            // Drop references to later calls, because the new cluster will reuse their ids.
            row.call = row.call.filter(|call| call.index() <= since);
            self.rows.push((Table::OptOut, (key, encode_row(&row))));
            if dialled.contains(&row.number) {
                let entry = NewOptOut { number: row.number, reason: String::new(), call: None };
                blocking.entry((row.tenant, row.client)).or_default().push(entry);
            }
        }
        for ((tenant, client), entries) in blocking {
            for batch in entries.chunks(OPT_OUTS_PER_COMMAND) {
                self.add_change(&tenant, CrmChange::Task(do_not_call::add_command(client.clone(), batch.to_vec())));
            }
        }
        Ok(())
    }

    pub(crate) fn add_change(&mut self, tenant: &TenantId, change: CrmChange) {
        self.commands.push(Command::crm(tenant.clone(), change));
    }
}

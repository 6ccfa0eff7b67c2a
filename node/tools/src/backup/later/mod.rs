//! What a restore never undoes: erasures, deletions, do-not-call and blocklist entries, revoked credentials and campaign
//! contacts that were committed after the restored state, on any timeline.
//!
//! They are read from the rows of later states, so it does not matter which command, keyword or IVR created them.

mod deletions;
mod erasures;
mod revocations;
mod sources;
mod state;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use strowger_cluster::online_copy::RowsFile;
use strowger_model::command::{Command, CrmChange, NewOptOut, TaskChange};
use strowger_model::crm::ErasureRow;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{ErasureId, TenantId};
use strowger_model::limits::OPT_OUTS_PER_COMMAND;
use strowger_model::number::E164;
use strowger_model::operations::lineage::Lineage;
use strowger_model::outbound::task::{OptOut, Task};
use strowger_model::pbx::blocklist::BlockRow;
use strowger_model::ports::{Row, Table};
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::{OperatorError, code, printable};
use strowger_service::outbound::do_not_call;

use self::erasures::Search;
use self::revocations::{Credentials, Revocation};
pub(super) use self::sources::Sources;
use self::state::LaterState;
use super::Manifest;
use super::encryption::BackupKey;

/// The later states, compared with the restored one.
pub(super) struct Later {
    /// Oldest first.
    states: Vec<LaterState>,
    revocations: Vec<Revocation>,
}

/// The rows and commands that a restore adds to the restored state.
#[derive(Default)]
pub(super) struct CarryOver {
    pub(super) rows: Vec<(Table, Row)>,
    /// Secrets to replace with this plaintext, or to delete.
    pub(super) secrets: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    pub(super) commands: Vec<Command>,
    /// Lines for the operator.
    pub(super) report: Vec<String>,
    /// The log index at which the new timeline starts.
    first_index: u64,
    /// The number of pending erasures, which may not exceed `ERASURES`.
    pending_erasures: usize,
    /// The number of erasures that were copied as rows.
    receipts: u64,
}

impl Later {
    /// `rows` is the file of restored rows.
    fn new(mut states: Vec<LaterState>, rows: &Path, keys: &[BackupKey]) -> io::Result<Self> {
        states.sort_by_key(|state| state.point.index);
        let (mut credentials, mut known) = (Credentials::default(), BTreeSet::new());
        if !states.is_empty() {
            RowsFile::read(rows, |table, key, value| match table {
                Table::Erasure | Table::Erased => {
                    known.extend(decode_row::<ErasureRow>(value).map(|row| original_id(&row)))
                }
                _ => credentials.visit(table, key, value, keys),
            })?;
        }
        // Each restore has copied the erasures that it knew of, so several states may have the same one.
        for state in &mut states {
            state.erasures.retain(|id, _| known.insert(*id));
        }
        Ok(Self { revocations: revocations::find(&credentials, &states), states })
    }

    /// Excludes mistaken erasures, deletions and revocations.
    pub(super) fn skip(
        &mut self,
        erasures: &[ErasureId],
        deletions: &[String],
        revocations: &[String],
    ) -> Result<(), OperatorError> {
        let unknown = |kind: &str, id: &str| {
            let what = format!("no {kind} {} is known after the restored state", printable(id));
            Err(OperatorError::new(code::USAGE, what, "restore a state from before it; --check lists the later ones"))
        };
        if let Some(id) = erasures.iter().find(|id| self.states.iter().all(|state| !state.erasures.contains_key(id))) {
            return unknown("erasure", &id.to_string());
        }
        if let Some(id) =
            deletions.iter().find(|id| *id != "all" && self.states.iter().all(|state| !state.deletions.contains(id)))
        {
            return unknown("deletion of", id);
        }
        if let Some(name) =
            revocations.iter().find(|name| *name != "all" && self.revocations.iter().all(|found| found.name != **name))
        {
            return unknown("revocation of", name);
        }
        for state in &mut self.states {
            state.erasures.retain(|id, _| !erasures.contains(id));
            state.deletions.skip(deletions);
        }
        self.revocations.retain(|found| !revocations.iter().any(|name| name == "all" || *name == found.name));
        Ok(())
    }

    pub(super) fn descriptions(&self) -> impl Iterator<Item = String> {
        let erasures = self.states.iter().flat_map(|state| state.erasures.values().map(erasures::describe));
        let deletions = self.states.iter().flat_map(|state| state.deletions.descriptions());
        erasures.chain(deletions).chain(self.revocations.iter().map(Revocation::describe))
    }

    /// The lineage of a cluster that is restored at `now`.
    pub(super) fn lineage(&self, restored: &Manifest, now: TimeMs) -> Lineage {
        let mut lineage = restored.lineage.clone();
        lineage.forks.push(restored.point());
        let points = lineage.forks.last().into_iter().chain(self.states.iter().map(|state| &state.point));
        lineage.merged.extend(points.clone().map(|point| point.cluster.clone()));
        lineage.first_index = points.map(|point| crate::unreached_index(point, now)).max().unwrap_or_default();
        lineage
    }

    /// Returns the changes to carry over. `rows` is the file of restored rows, and `as_of` is their time.
    pub(super) fn carry_over(mut self, (rows, as_of): (&Path, TimeMs), first_index: u64) -> io::Result<CarryOver> {
        let mut carry_over = CarryOver { first_index, ..CarryOver::default() };
        let until = self.states.iter().map(|state| state.point.at).max();
        if let Some(until) = until {
            let mut added = state::AddedRows::new();
            for (table, rows) in self.states.iter_mut().flat_map(|state| std::mem::take(&mut state.added)) {
                added.entry(table).or_default().extend(rows);
            }
            let mut searches: Vec<Search<'_>> = self.states.iter().map(Search::new).collect();
            let (mut dialled, mut closed) = (BTreeSet::new(), 0);
            RowsFile::read(rows, |table, key, value| {
                self.states.iter().find_map(|state| state.deletions.reapply(table, value, &mut carry_over));
                for search in &mut searches {
                    search.visit(table, key, value);
                }
                carry_over.pending_erasures += usize::from(table == Table::Erasure);
                if let Some(rows) = added.get_mut(&table) {
                    rows.remove(key);
                }
                let task = (table == Table::Task).then(|| decode_row::<Task>(value)).flatten();
                if let Some(task) = task.filter(|task| task.state.is_open()) {
                    dialled.insert(task.number);
                    if self.states.iter().any(|state| state.has_contacted(&task)) {
                        closed += 1;
                        let reason = "contacted after the restored time".to_owned();
                        carry_over
                            .add_change(&task.tenant, CrmChange::Task(TaskChange::Drop { task: task.id, reason }));
                    }
                }
            })?;
            if closed > 0 {
                carry_over
                    .report
                    .push(format!("closed {closed} campaign tasks whose customers were contacted by {until}"));
            }
            let [entries, blocked] =
                [Table::OptOut, Table::Blocklist].map(|table| added.get(&table).map_or(0, BTreeMap::len));
            carry_over.add_rows(added, &dialled)?;
            let erasures: usize = searches.into_iter().map(|search| search.finish(&mut carry_over)).sum();
            let revoked = self.revocations.len();
            self.revocations.into_iter().for_each(|revocation| revocation.apply(&mut carry_over));
            carry_over.report.push(format!(
                "kept {erasures} later erasures and {entries} later do-not-call entries, {blocked} blocklist entries and \
                 {revoked} revocations, as of {until}"
            ));
        }
        carry_over.report.push(format!(
            "deletions, erasures, do-not-call entries and revocations after {} are unknown: repeat them manually",
            until.unwrap_or(as_of)
        ));
        Ok(carry_over)
    }
}

/// The id that an erasure had when it was requested. A restore gives it a new one.
fn original_id(row: &ErasureRow) -> ErasureId {
    row.original_id.unwrap_or(row.id)
}

impl CarryOver {
    /// Copies the rows that were added later, which keeps their date and author. Commands then close the open tasks
    /// that do-not-call entries block.
    fn add_rows(&mut self, added: state::AddedRows, dialled: &BTreeSet<E164>) -> io::Result<()> {
        let mut blocking: BTreeMap<_, Vec<NewOptOut>> = BTreeMap::new();
        let unreadable = |table: Table| io::Error::other(format!("cannot decode a later row of {}", table.name()));
        for (table, rows) in added {
            for (key, value) in rows {
                if table == Table::OptOut {
                    let row: OptOut = decode_row(&value).ok_or_else(|| unreadable(table))?;
                    if dialled.contains(&row.number) {
                        let entry = NewOptOut { number: row.number, reason: String::new(), call: None };
                        blocking.entry((row.tenant, row.client)).or_default().push(entry);
                    }
                } else if table == Table::Blocklist {
                    let row: BlockRow = decode_row(&value).ok_or_else(|| unreadable(table))?;
                    self.report.push(format!("keeping {} on the blocklist", printable(&row.pattern)));
                }
                self.rows.push((table, (key, value)));
            }
        }
        for ((tenant, client), entries) in blocking {
            for batch in entries.chunks(OPT_OUTS_PER_COMMAND) {
                self.add_change(&tenant, CrmChange::Task(do_not_call::add_command(client.clone(), batch.to_vec())));
            }
        }
        Ok(())
    }

    fn add_change(&mut self, tenant: &TenantId, change: CrmChange) {
        self.commands.push(Command::crm(tenant.clone(), change));
    }
}

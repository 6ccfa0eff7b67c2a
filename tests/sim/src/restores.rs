//! Restores backups that were taken amid the faults, beside the running cluster, and then restores the result again.
//!
//! The real restore commands and timeline bound are used. What `strowgerd restore` carries over from later states needs
//! files and keys, and has tests with real processes.

use std::collections::{BTreeMap, BTreeSet};

use strowger_actors::wake::WakeHub;
use strowger_engine::PbxMachine;
use strowger_model::call::cdr::CdrRow;
use strowger_model::cluster::meta::{META_KEY, MetaRow};
use strowger_model::command::codec::encode_command;
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::CallId;
use strowger_model::operations::lineage::LogPoint;
use strowger_model::ports::{EntryMeta, Machine, Proposal, RequestId, RowsRead, Table};
use strowger_state::SharedState;
use strowger_state::operations::restore_commands;

use crate::disk::Disk;
use crate::world::World;

/// The least time that a restore takes, in ms.
const RESTORE_MS: u64 = 1_000;

impl World {
    /// Takes a backup of `node`, or restores the one taken before.
    pub fn back_up_or_restore(&mut self, node: u64) {
        let Some((backup, taken_at)) = self.backup.take() else {
            let is_usable =
                self.nodes[&node].disk.get(Table::Meta, META_KEY).is_some() && !self.apply_faults.is_corrupt(node);
            // A backup waits for a read index, so it has every committed entry.
            let is_current = self.nodes[&node].disk.applied == self.raft.commit;
            self.backup = (is_usable && is_current).then(|| (self.nodes[&node].disk.clone(), self.now()));
            return;
        };
        let first = restore(backup, self.now() - taken_at + RESTORE_MS, self.raft.last(), &self.arrived);
        match first.and_then(|disk| restore(disk.clone(), RESTORE_MS, disk.applied, &self.arrived)) {
            Ok(_) => self.count("restores"),
            Err(reason) => self.record_violation("restore", reason),
        }
    }
}

/// Restores a backup that is `age_ms` old, whose timeline has gone on to `last_index`.
fn restore(mut disk: Disk, age_ms: u64, last_index: u64, arrived: &BTreeMap<CallId, u64>) -> Result<Disk, String> {
    let mut meta: MetaRow = disk.get(Table::Meta, META_KEY).and_then(|row| decode_row(&row)).ok_or("no meta row")?;
    let (point, now) = (LogPoint { cluster: String::new(), index: disk.applied, at: meta.now }, meta.now.plus(age_ms));
    let first_index = point.unreached_index(now).filter(|index| *index >= last_index);
    let first_index =
        first_index.ok_or_else(|| format!("the new timeline would repeat the ids of entries up to {last_index}"))?;
    meta.lineage.forks.push(point);
    meta.lineage.first_index = first_index;
    let replies =
        disk.scan(Table::Reply, &[], None, usize::MAX).into_iter().map(|(key, _)| ((Table::Reply, key), None));
    disk.write(first_index, replies.chain([((Table::Meta, META_KEY.to_vec()), Some(encode_row(&meta)))]).collect());

    let state = SharedState::default();
    let mut machine = PbxMachine::new(state.clone(), Box::new(WakeHub::default()));
    machine.restore(&disk);
    let live: Vec<CallId> = state.read().calls.keys().copied().filter(|call| arrived.contains_key(call)).collect();
    let (index, commands) = (first_index + 1, restore_commands(now));
    let proposals: Vec<Proposal> = (1..)
        .zip(&commands)
        .map(|(sequence, command)| Proposal {
            request: RequestId { node: 0, incarnation: index, sequence },
            command: encode_command(command),
        })
        .collect();
    let mut overlay = disk.overlay();
    machine.apply(&mut overlay, EntryMeta { index, stamp_ms: 0 }, &proposals);
    let writes = overlay.writes;
    disk.write(index, writes);

    let state = state.read();
    let cdrs = disk.scan(Table::Cdr, &[], None, usize::MAX);
    let recorded: BTreeSet<CallId> =
        cdrs.iter().filter_map(|(_, row)| decode_row::<CdrRow>(row)).map(|cdr| cdr.call).collect();
    if let Some(violation) = state.check_invariants().first() {
        Err(format!("the restored state is inconsistent: {violation}"))
    } else if let Some(call) = live.iter().find(|call| state.calls.contains_key(call) || !recorded.contains(call)) {
        Err(format!("{call} was live in the backup, but did not end with a CDR"))
    } else if recorded.len() != cdrs.len() {
        Err("a call has two CDRs".to_owned())
    } else if let Some(row) = state.campaigns.values().find(|row| !row.is_paused && row.counts.remaining() > 0) {
        Err(format!("campaign {} is not on hold", row.name))
    } else {
        drop(state);
        Ok(disk)
    }
}

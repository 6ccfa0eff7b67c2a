//! Erroneous imports and their undo. Each import tags its rows with its id, by which the checks recognise them.

use strowger_model::command::CrmChange;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::history::versions;
use strowger_model::crm::undo_journal::{ImportRun, JournalEntry, UndoSkipReason};
use strowger_model::crm::{Customer, HistorySubject, Profile, Version, VersionContent, WrittenBy, keys};
use strowger_model::encoding::decode_row;
use strowger_model::outbound::task::OptOut;
use strowger_model::ports::{RowsRead, Table};

use super::audit::read_table;
use super::oracle::Oracle;
use super::{agent_actions, site};
use crate::disk::Disk;
use crate::site::tenant;
use crate::world::World;

const PREFIX: &str = "mistake-";
/// Customers from this index on exist only in erroneous imports.
const FIRST_BOGUS_CUSTOMER: u64 = 9_000;

/// The runs of the erroneous imports.
pub fn runs(disk: &Disk) -> Vec<ImportRun> {
    let rows = disk.scan(Table::CustomerImport, &keys::import_runs(&tenant()), None, usize::MAX);
    let runs = rows.iter().filter_map(|(_, row)| decode_row::<ImportRun>(row));
    runs.filter(|run| run.import.starts_with(PREFIX)).collect()
}

/// A supervisor imports a wrong file, or undoes one, in any order.
pub fn import_or_undo(world: &mut World, node: u64) -> Option<CrmChange> {
    if !world.oracle.is_imported {
        return None;
    }
    let mut open = runs(&world.nodes.get(&node)?.disk);
    if !world.rng.chance_per_mille(100) {
        open.retain(|run| run.undo.is_none());
    }
    if let Some(run) = world.rng.pick(&open).filter(|_| world.rng.chance_per_mille(700)) {
        return Some(CrmChange::UndoImport(run.id));
    }
    let import = format!("{PREFIX}{}", world.now());
    // A large file takes several ticks to undo.
    let bogus_count = if world.rng.chance_per_mille(100) { 110 } else { 3 };
    let known: Vec<u64> = (0..4).map(|_| world.any_customer()).collect();
    let rows = known
        .into_iter()
        .chain(FIRST_BOGUS_CUSTOMER..FIRST_BOGUS_CUSTOMER + bogus_count)
        .map(|n| Profile { tags: [import.clone()].into(), ..site::profile(n) });
    let flagged = site::number(FIRST_BOGUS_CUSTOMER + world.rng.range(0, 99));
    Some(CrmChange::ImportWithDnc(Box::new(agent_actions::single_batch(&import, rows.collect())), vec![flagged]))
}

/// Checks that an undo reverts every change except those that it lists as skipped, overwrites no later edit, and
/// deletes no real customer.
pub fn check(disk: &Disk, oracle: &Oracle, real_customers: u64) -> Result<(), String> {
    let customers: Vec<Customer> = read_table(disk, Table::Customer);
    let dnc: Vec<OptOut> = read_table(disk, Table::OptOut);
    for run in runs(disk).iter().filter(|run| run.undo.is_some() && !run.is_undoing()) {
        let skipped = disk.scan(Table::CustomerImport, &keys::journal(&tenant(), run.id), None, usize::MAX);
        let skipped: Vec<JournalEntry> = skipped.iter().filter_map(|(_, row)| decode_row(row)).collect();
        let by = WrittenBy::Import(run.import.clone());
        for row in customers.iter().filter(|row| row.profile.tags.contains(&run.import)) {
            let entry = skipped.iter().find(|entry| entry.change.customer() == Some(&row.profile.id));
            let reason = entry.and_then(|entry| entry.skip_reason);
            if reason.is_none_or(|reason| reason == UndoSkipReason::Edited && row.written_by == by) {
                return Err(format!("{} left {} with {reason:?}", run.id, row.profile.id));
            }
        }
        if let Some(entry) = dnc.iter().find(|entry| entry.by == by) {
            return Err(format!("{} left {} on the DNC list", run.id, entry.number));
        }
    }
    for id in (1..=real_customers).map(site::id).filter(|id| oracle.is_imported && !oracle.erased.contains(id)) {
        read_customer(disk, &tenant(), &id).ok_or_else(|| format!("{id} is gone"))?;
        check_history(&versions(disk, &tenant(), &HistorySubject::Customer(id)))?;
    }
    Ok(())
}

/// Each version written by an undo restores the content from before the import. `history` is newest first.
fn check_history(history: &[Version]) -> Result<(), String> {
    for pair in history.windows(2) {
        let (WrittenBy::Import(by), VersionContent::Customer(replaced)) = (&pair[0].by, &pair[1].content) else {
            continue;
        };
        let Some(import) = by.strip_suffix(" (undo)") else {
            continue;
        };
        let imported = WrittenBy::Import(import.to_owned());
        let original = history.iter().skip_while(|version| version.by != imported).nth(1);
        if !replaced.tags.contains(import) || original.is_some_and(|version| version.content != pair[0].content) {
            return Err(format!("{:?} replaces {replaced:?}; the original is {original:?}", pair[0]));
        }
    }
    Ok(())
}

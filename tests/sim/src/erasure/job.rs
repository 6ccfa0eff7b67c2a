//! The background jobs of `node/background/src/gdpr`: the leader searches the tables, and every node confirms its wipe.
//!
//! A command covers only a few tables, so that faults and traffic interleave with the search as on a large site.

use std::time::Duration;

use strowger_model::command::{Command, CrmChange};
use strowger_model::crm::{EraseBatch, ErasureMatch, ErasureRow};
use strowger_model::ids::NodeId;
use strowger_model::limits::ERASED_AT_ONCE;
use strowger_model::ports::{RowsRead, Table};
use strowger_state::State;
use strowger_state::crm::personal_data::{ErasureAction, SubjectScanner, searched_tables};

use crate::customers::work::of_crm;
use crate::disk::Disk;
use crate::node::Lived;
use crate::world::World;

const INTERVAL: Duration = Duration::from_secs(1);

/// Runs the jobs of one incarnation.
pub async fn run(lived: Lived) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        if let Some(command) = next(&lived) {
            // After a failure, the next step resumes from the committed position.
            lived.propose(&command).await;
        }
    }
}

fn next(lived: &Lived) -> Option<Command> {
    let shared = lived.with(|life| life.state.clone())?;
    let (mut world, state) = (lived.sim.world(), shared.read());
    if world.is_frozen(lived.node) {
        return None;
    }
    confirm(&mut world, lived, &state).or_else(|| {
        let node = world.nodes.get(&lived.node).filter(|_| world.leads(lived.node))?;
        let open = state.erasures.values();
        let ready = open.filter(|row| row.person.is_some() && !state.is_erasure_blocked(row));
        let portion = search(&node.disk, &state, ready.min_by_key(|row| row.is_card_gone)?)?;
        Some(of_crm(CrmChange::EraseOn(portion)))
    })
}

fn confirm(world: &mut World, lived: &Lived, state: &State) -> Option<Command> {
    let own = state.nodes.get(&NodeId(lived.node))?;
    let is_due = |row: &ErasureRow| row.index > own.host.wiped;
    let wiped = state.erasures.values().filter(|row| is_due(row)).map(|row| row.index).max()?;
    world.scan_node(lived.node, |id| state.erasures.get(&id).is_some_and(is_due));
    let mut host = own.host.clone();
    host.wiped = wiped;
    Some(Command::HostTold { node: own.id, incarnation: lived.life, host })
}

/// Searches from the committed position to the end of the first table with a match.
fn search(disk: &Disk, state: &State, row: &ErasureRow) -> Option<EraseBatch> {
    let mut portion = EraseBatch { erasure: row.id, found: Vec::new(), next: Some(ErasureMatch::new(Table::Cdr, b"")) };
    if !row.is_card_gone {
        return Some(portion);
    }
    let traces = SubjectScanner::new(&row.tenant, state.site(&row.tenant)?, row.person.as_ref()?);
    let mut position = row.searched.as_ref();
    for table in searched_tables() {
        if position.is_some_and(|last| last.table != table as u8) {
            continue;
        }
        let after = position.take().map(|last| last.key.as_slice());
        for (key, value) in disk.scan(table, &[], after, usize::MAX) {
            if traces.action_for(disk, table, &key, &value) != ErasureAction::Stays {
                portion.found.push(ErasureMatch::new(table, key.clone()));
            }
            portion.next = Some(ErasureMatch::new(table, key));
            if portion.found.len() == ERASED_AT_ONCE {
                break;
            }
        }
        if !portion.found.is_empty() {
            return Some(portion);
        }
    }
    portion.next = None;
    Some(portion)
}

//! Models the erasure jobs of `node/background/src/gdpr`: the leader searches the tables for the person's data, and
//! every node confirms that it has wiped that data.
//!
//! Each command covers only a few tables, so that faults and traffic interleave with the search as they would on a
//! large site.

use std::time::Duration;

use strowger_model::command::{Command, CrmChange};
use strowger_model::crm::{EraseBatch, ErasureMatch, ErasureRow};
use strowger_model::ids::NodeId;
use strowger_model::limits::ERASURE_BATCH;
use strowger_model::ports::{RowsRead, Table};
use strowger_state::State;
use strowger_state::crm::personal_data::{ErasureAction, SubjectScanner, searched_tables};

use crate::customers::agent_actions::crm_command;
use crate::disk::Disk;
use crate::node::NodeHandle;
use crate::world::World;

const INTERVAL: Duration = Duration::from_secs(1);

/// Runs the jobs of one incarnation.
pub async fn run(handle: NodeHandle) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        if let Some(command) = next_command(&handle) {
            // After a failure, the next step resumes from the committed position.
            handle.propose(&command).await;
        }
    }
}

fn next_command(handle: &NodeHandle) -> Option<Command> {
    let shared = handle.with(|process| process.state.clone())?;
    let (mut world, state) = (handle.sim.world(), shared.read());
    if world.is_frozen(handle.node) {
        return None;
    }
    confirm(&mut world, handle, &state).or_else(|| {
        let node = world.nodes.get(&handle.node).filter(|_| world.is_leader(handle.node))?;
        let open = state.erasures.values();
        let ready = open.filter(|row| row.subject.is_some() && !state.is_erasure_blocked(row));
        let batch = search(&node.disk, &state, ready.min_by_key(|row| row.is_customer_deleted)?)?;
        Some(crm_command(CrmChange::ContinueErasure(batch)))
    })
}

fn confirm(world: &mut World, handle: &NodeHandle, state: &State) -> Option<Command> {
    let node_row = state.nodes.get(&NodeId(handle.node))?;
    let is_due = |row: &ErasureRow| row.index > node_row.host.wiped;
    let wiped = state.erasures.values().filter(|row| is_due(row)).map(|row| row.index).max()?;
    world.scan_node(handle.node, |id| state.erasures.get(&id).is_some_and(is_due));
    let mut host = node_row.host.clone();
    host.wiped = wiped;
    Some(Command::HostStatus { node: node_row.id, incarnation: handle.incarnation, host })
}

/// Searches from the committed position to the end of the first table with a match.
fn search(disk: &Disk, state: &State, row: &ErasureRow) -> Option<EraseBatch> {
    let mut batch = EraseBatch { erasure: row.id, matches: Vec::new(), next: Some(ErasureMatch::new(Table::Cdr, b"")) };
    if !row.is_customer_deleted {
        return Some(batch);
    }
    let scanner = SubjectScanner::new(&row.tenant, state.site(&row.tenant)?, row.subject.as_ref()?);
    let mut position = row.cursor.as_ref();
    for table in searched_tables() {
        if position.is_some_and(|last| last.table != table as u8) {
            continue;
        }
        let after = position.take().map(|last| last.key.as_slice());
        for (key, value) in disk.scan(table, &[], after, usize::MAX) {
            if scanner.action_for(disk, table, &key, &value) != ErasureAction::Keep {
                batch.matches.push(ErasureMatch::new(table, key.clone()));
            }
            batch.next = Some(ErasureMatch::new(table, key));
            if batch.matches.len() == ERASURE_BATCH {
                break;
            }
        }
        if !batch.matches.is_empty() {
            return Some(batch);
        }
    }
    batch.next = None;
    Some(batch)
}

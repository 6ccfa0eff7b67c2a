//! The leader re-segments all customers after a rule change, as the daemon does. Batches are small, so that customer
//! updates and leader changes interleave with them.

use std::sync::Arc;
use std::time::Duration;

use strowger_actors::command_client::CommandClient;
use strowger_model::command::{Command, CrmChange};
use strowger_model::crm::segmentation::{
    SegmentationBatch, SegmentationRound, SegmentationRules, SegmentationStep, ThresholdScan, applied_index,
    read_segmentation,
};
use strowger_model::crm::{keys, last_import};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_state::State;

use crate::disk::Disk;
use crate::node::NodeHandle;
use crate::site::tenant;

/// Interval between steps.
const STEP_INTERVAL: Duration = Duration::from_secs(1);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(3);
/// Customers per step.
const BATCH_SIZE: usize = 25;

/// Runs re-segmentation whenever this node is the leader.
pub async fn run(handle: NodeHandle) {
    loop {
        tokio::time::sleep(STEP_INTERVAL).await;
        if let Some((commands, command)) = next_command(&handle) {
            // After a failure, the next step resumes from the committed position.
            let _ = commands.propose(&command, PROPOSE_TIMEOUT).await;
        }
    }
}

fn next_command(handle: &NodeHandle) -> Option<(CommandClient, Command)> {
    let world = handle.sim.world();
    if world.is_frozen(handle.node) || !world.is_leader(handle.node) {
        return None;
    }
    let node = world.nodes.get(&handle.node)?;
    let process = node.process.as_ref()?;
    let (site, site_version) = {
        let state = process.state.read();
        let row = state.sites.get(&tenant())?;
        (Arc::clone(&row.site), row.version)
    };
    let step = step(&node.disk, &site, TimeMs(world.clock(handle.node)))?;
    let command =
        Command::Crm { id: String::new(), tenant: tenant(), change: CrmChange::Resegment { site_version, step } };
    Some((process.commands.clone(), command))
}

/// The next re-segmentation step; `None` if segmentation is up to date or there are no customers.
fn step(rows: &Disk, site: &Site, now: TimeMs) -> Option<SegmentationStep> {
    let expected = SegmentationRound::for_site(site, now, last_import(rows, &site.tenant));
    let stored = read_segmentation(rows, &site.tenant);
    if let Some(row) = &stored
        && row.ended_at.is_none()
        && row.round.rules == expected.rules
    {
        let rules = SegmentationRules::new(site, &row.thresholds);
        let mut batch = SegmentationBatch::resume_from(row, applied_index(rows));
        batch.advance(rows, &rules, now, BATCH_SIZE);
        return Some(SegmentationStep::Batch(batch));
    }
    let prefix = keys::customers(&site.tenant);
    let is_empty = rows.scan(Table::Customer, &prefix, None, 1).is_empty();
    if is_empty || stored.as_ref().is_some_and(|row| row.round.covers(&expected)) {
        return None;
    }
    let before = stored.map(|row| row.thresholds).unwrap_or_default();
    let rules = SegmentationRules::new(site, &before);
    let mut scan = ThresholdScan::default();
    while !scan.advance(rows, &rules, now, 1_000) {}
    Some(SegmentationStep::Begin { round: expected, thresholds: scan.thresholds(&rules, &before) })
}

/// True once all customers are segmented by the active site's rules.
pub fn is_up_to_date(rows: &Disk, state: &State) -> bool {
    let expected = state.sites.get(&tenant());
    let expected = expected.map(|row| SegmentationRound::for_site(&row.site, state.meta.now, None).rules);
    let stored = read_segmentation(rows, &tenant());
    let stored = stored.filter(|row| row.ended_at.is_some());
    stored.is_some_and(|row| Some(row.round.rules) == expected)
}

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
use crate::node::Lived;
use crate::site::tenant;

/// Interval between steps.
const EVERY: Duration = Duration::from_secs(1);
const WAIT: Duration = Duration::from_secs(3);
/// Customers per step.
const PAGE: usize = 25;

/// Runs re-segmentation whenever this node is the leader.
pub async fn keep(lived: Lived) {
    loop {
        tokio::time::sleep(EVERY).await;
        if let Some((commands, command)) = next(&lived) {
            // After a failure, the next step resumes from the committed position.
            let _ = commands.propose(&command, WAIT).await;
        }
    }
}

fn next(lived: &Lived) -> Option<(CommandClient, Command)> {
    let world = lived.sim.world();
    if world.is_frozen(lived.node) || !world.leads(lived.node) {
        return None;
    }
    let node = world.nodes.get(&lived.node)?;
    let own = node.life.as_ref()?;
    let (site, site_version) = {
        let state = own.state.read();
        let row = state.sites.get(&tenant())?;
        (Arc::clone(&row.site), row.version)
    };
    let step = step(&node.disk, &site, TimeMs(world.clock(lived.node)))?;
    let command = Command::Crm { id: String::new(), tenant: tenant(), change: CrmChange::Sort { site_version, step } };
    Some((own.commands.clone(), command))
}

/// The next re-segmentation step; `None` if segmentation is up to date or there are no customers.
fn step(rows: &Disk, site: &Site, now: TimeMs) -> Option<SegmentationStep> {
    let wanted = SegmentationRound::for_site(site, now, last_import(rows, &site.tenant));
    let known = read_segmentation(rows, &site.tenant);
    if let Some(row) = &known
        && row.ended_at.is_none()
        && row.round.rules == wanted.rules
    {
        let rules = SegmentationRules::new(site, &row.thresholds);
        let mut portion = SegmentationBatch::resume_from(row, applied_index(rows));
        portion.advance(rows, &rules, now, PAGE);
        return Some(SegmentationStep::Portion(portion));
    }
    let all = keys::customers(&site.tenant);
    let is_empty = rows.scan(Table::Customer, &all, None, 1).is_empty();
    if is_empty || known.as_ref().is_some_and(|row| row.round.covers(&wanted)) {
        return None;
    }
    let before = known.map(|row| row.thresholds).unwrap_or_default();
    let rules = SegmentationRules::new(site, &before);
    let mut weighing = ThresholdScan::default();
    while !weighing.advance(rows, &rules, now, 1_000) {}
    Some(SegmentationStep::Begin { round: wanted, thresholds: weighing.thresholds(&rules, &before) })
}

/// True once all customers are segmented by the active site's rules.
pub fn is_sorted(rows: &Disk, state: &State) -> bool {
    let wanted = state.sites.get(&tenant());
    let wanted = wanted.map(|row| SegmentationRound::for_site(&row.site, state.meta.now, None).rules);
    let known = read_segmentation(rows, &tenant());
    let known = known.filter(|row| row.ended_at.is_some());
    known.is_some_and(|row| Some(row.round.rules) == wanted)
}

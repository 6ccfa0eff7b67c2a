//! Rule-based call lists: the leader adds the customers that match a campaign's rule. Agent actors do the dialling.
//!
//! Each batch of customers is proposed as a command, which the state machine validates again. The scan cursor is
//! committed with it, so a new leader resumes the scan.

mod agentless;
pub mod limits;
pub mod number_audit;
mod stalled;

use std::sync::Arc;

use strowger_model::command::{Command, CrmChange, Reply, TaskBatch, TaskChange};
use strowger_model::crm::last_import;
use strowger_model::ids::{CampaignName, TenantId};
use strowger_model::limits::TASKS_PER_COMMAND;
use strowger_model::outbound::campaign::{CampaignRow, ListScan};
use strowger_model::outbound::task::NewTask;
use strowger_model::site::{CampaignSpec, Site};
use strowger_model::time::TimeMs;
use strowger_service::NodeContext;
use strowger_service::cluster::quorum::is_active_leader;
use strowger_service::outbound::campaign_rule::{CampaignScan, CandidateBatch, ScanLimits};
use strowger_supervisor::task;

/// While this node leads, fills call lists, runs agentless campaigns and raises alarms about stalled campaigns.
pub async fn run(context: Arc<NodeContext>) {
    tokio::join!(run_list_scans(&context), agentless::run(&context), stalled::watch(&context));
}

fn sites(context: &NodeContext) -> Vec<Arc<Site>> {
    context.state.read().all_sites()
}

async fn propose(context: &NodeContext, tenant: &TenantId, change: TaskChange) -> Option<Reply> {
    let command = Command::crm(tenant.clone(), CrmChange::Task(change));
    let reply = context.commands.propose(&command, limits::COMMIT_DEADLINE).await;
    reply.ok()
}

async fn run_list_scans(context: &NodeContext) {
    let mut ticker = crate::ticker(limits::CAMPAIGN_SCAN_INTERVAL);
    loop {
        context.until_configured(|site| site.records.campaigns.values().any(|spec| spec.when.is_some())).await;
        ticker.tick().await;
        if is_active_leader(context) {
            for site in sites(context) {
                scan_next_batch(context, &site).await;
            }
        }
    }
}

/// Scans the next batch of customers for the site's campaign with the oldest due scan.
async fn scan_next_batch(context: &NodeContext, site: &Arc<Site>) {
    let mut campaigns = site.records.campaigns.values();
    if campaigns.all(|spec| spec.when.is_none()) {
        return;
    }
    let (rows, tenant) = (context.cluster.rows(), site.tenant.clone());
    let query = strowger_supervisor::blocking(move || last_import(&*rows, &tenant));
    let imported_at = query.await;
    let now = context.now();
    let due = {
        let state = context.state.read();
        // Rules compare dates, so skip scans while the clock is unconfirmed: a wrong date would select the wrong
        // customers.
        let campaigns = site.records.campaigns.iter().filter(|_| !state.meta.clock.is_unconfirmed());
        let due = campaigns.filter_map(|(name, spec)| {
            let key = (site.tenant.clone(), name.clone());
            let row = state.campaigns.get(&key);
            let scan = due_scan(site, (spec, row), now, imported_at)?;
            let open = row.map_or(0, |row| row.counts.remaining());
            let capacity = u64::from(spec.open_max).saturating_sub(open);
            let capacity = usize::try_from(capacity).unwrap_or(usize::MAX);
            (capacity > 0).then(|| (name.clone(), scan, capacity.min(TASKS_PER_COMMAND)))
        });
        due.min_by_key(|(_, scan, _)| scan.started_at)
    };
    let Some((name, scan, capacity)) = due else {
        return;
    };
    let (rows, site_handle, campaign) = (context.cluster.rows(), Arc::clone(site), name.clone());
    let after = scan.after.clone();
    let handle = task::spawn_blocking(move || {
        let scanner = CampaignScan::new(&site_handle, &campaign, now)?;
        let scan_limits = ScanLimits {
            customers: limits::SCAN_BATCH_CUSTOMERS,
            tasks: capacity,
            time: limits::SCAN_BATCH_TIME,
            listed: capacity,
            is_preview: false,
        };
        Some(scanner.next_batch(&*rows, after.as_ref(), &scan_limits))
    });
    let Ok(Some(candidates)) = handle.await else {
        return;
    };
    let batch = task_batch(name, scan, candidates, now);
    // If the proposal fails, for example without quorum, the same customers are scanned again.
    propose(context, &site.tenant, TaskChange::List(batch)).await;
}

/// The scan in progress, or a new one if due: daily, after a rule change, and after an import that ended at
/// `imported_at`.
fn due_scan(
    site: &Site,
    (spec, row): (&CampaignSpec, Option<&CampaignRow>),
    now: TimeMs,
    imported_at: Option<TimeMs>,
) -> Option<ListScan> {
    let rule = spec.when.as_ref().filter(|_| spec.is_valid_at(now))?;
    if row.is_some_and(|row| row.is_paused) {
        return None;
    }
    let day = |at| site.tariff.periods(at).day;
    let previous = row.and_then(|row| row.scan.as_ref());
    // A scan that started just as an import ended may have missed its last rows.
    let covers_import = |previous: &ListScan| {
        imported_at.is_none_or(|at| at.plus(limits::IMPORT_RESCAN_MARGIN_MS) < previous.started_at)
    };
    match previous.filter(|previous| previous.rule == rule.text()) {
        Some(previous) if previous.ended_at.is_none() => Some(previous.clone()),
        Some(previous) if day(previous.started_at) == day(now) && covers_import(previous) => None,
        _ => Some(ListScan { started_at: now, rule: rule.text().to_owned(), ..ListScan::default() }),
    }
}

/// The command that adds a batch of candidates to the call list.
fn task_batch(campaign: CampaignName, scan: ListScan, batch: CandidateBatch, now: TimeMs) -> TaskBatch {
    let scanned = scan.scanned + batch.scanned;
    let tasks = batch.candidates.into_iter().map(|candidate| NewTask {
        campaign: campaign.clone(),
        customer: Some(candidate.customer.profile.id),
        number: None,
        due: None,
        case: None,
        agent: None,
        reason: String::new(),
        data: Default::default(),
    });
    TaskBatch {
        tasks: tasks.collect(),
        skip_reached: false,
        scan: Some(ListScan {
            ended_at: batch.is_last.then_some(now),
            after: batch.after.or(scan.after),
            scanned,
            ..scan
        }),
        campaign,
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::crm::formula::Formula;

    use super::*;

    const DAY: u64 = 24 * 3_600_000;

    #[test]
    fn rule_rescans_daily_and_after_imports_or_changes() {
        let site = Site::default();
        let mut spec = CampaignSpec { when: Formula::parse("tier == \"gold\"").ok(), ..CampaignSpec::default() };
        let now = TimeMs(100 * DAY);
        let first = due_scan(&site, (&spec, None), now, None).expect("the first scan is due");
        assert_eq!((first.started_at, first.after.clone()), (now, None));
        let mut row = CampaignRow::new("t".into(), "check".into());
        row.scan = Some(first.clone());
        assert_eq!(due_scan(&site, (&spec, Some(&row)), now.plus(9), None), Some(first.clone()));
        row.scan = Some(ListScan { ended_at: Some(now.plus(5)), ..first });
        assert_eq!(due_scan(&site, (&spec, Some(&row)), now.plus(9), None), None);
        let imported = |at| due_scan(&site, (&spec, Some(&row)), now.plus(9_000), Some(at));
        assert_eq!(imported(now.before(9_000)), None);
        let rescan = imported(now.plus(7)).expect("a rescan is due after an import");
        assert_eq!(rescan.started_at, now.plus(9_000));
        let next = due_scan(&site, (&spec, Some(&row)), now.plus(DAY), None);
        assert_eq!(next.map(|next| next.started_at), Some(now.plus(DAY)));
        spec.when = Formula::parse("tier == \"silver\"").ok();
        assert!(due_scan(&site, (&spec, Some(&row)), now.plus(9), None).is_some());
        row.is_paused = true;
        assert_eq!(due_scan(&site, (&spec, Some(&row)), now.plus(9), None), None);
    }
}

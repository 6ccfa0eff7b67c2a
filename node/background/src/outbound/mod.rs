//! Rule-based call lists: the leader adds the customers that match a campaign's rule. Agent actors do the dialling.
//!
//! Each batch is a command that `apply` rechecks. Its cursor is committed, so the next leader resumes from it.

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
    tokio::join!(following(&context), agentless::run(&context), stalled::watch(&context));
}

fn sites(context: &NodeContext) -> Vec<Arc<Site>> {
    context.state.read().all_sites()
}

async fn propose(context: &NodeContext, tenant: &TenantId, change: TaskChange) -> Option<Reply> {
    let command = Command::crm(tenant.clone(), CrmChange::Task(change));
    let reply = context.commands.propose(&command, limits::COMMIT_DEADLINE).await;
    reply.ok()
}

async fn following(context: &NodeContext) {
    let mut every = crate::ticker(limits::CAMPAIGN_LOOK);
    loop {
        context.until_configured(|site| site.records.campaigns.values().any(|spec| spec.when.is_some())).await;
        every.tick().await;
        if is_active_leader(context) {
            for site in sites(context) {
                follow(context, &site).await;
            }
        }
    }
}

/// Scans the next batch of customers for the site's campaign with the oldest due scan.
async fn follow(context: &NodeContext, site: &Arc<Site>) {
    let mut campaigns = site.records.campaigns.values();
    if campaigns.all(|spec| spec.when.is_none()) {
        return;
    }
    let (rows, tenant) = (context.cluster.rows(), site.tenant.clone());
    let reading = strowger_supervisor::blocking(move || last_import(&*rows, &tenant));
    let imported_at = reading.await;
    let now = context.now();
    let wanted = {
        let state = context.state.read();
        // Rules compare dates, so a wrong one would list the wrong customers.
        let campaigns = site.records.campaigns.iter().filter(|_| !state.meta.clock.is_unconfirmed());
        let wanted = campaigns.filter_map(|(name, spec)| {
            let key = (site.tenant.clone(), name.clone());
            let row = state.campaigns.get(&key);
            let round = round_due(site, (spec, row), now, imported_at)?;
            let open = row.map_or(0, |row| row.counts.remaining());
            let room = u64::from(spec.open_max).saturating_sub(open);
            let room = usize::try_from(room).unwrap_or(usize::MAX);
            (room > 0).then(|| (name.clone(), round, room.min(TASKS_PER_COMMAND)))
        });
        wanted.min_by_key(|(_, round, _)| round.begun_at)
    };
    let Some((name, round, room)) = wanted else {
        return;
    };
    let (rows, own, campaign) = (context.cluster.rows(), Arc::clone(site), name.clone());
    let after = round.after.clone();
    let looking = task::spawn_blocking(move || {
        let look = CampaignScan::new(&own, &campaign, now)?;
        let most = ScanLimits {
            customers: limits::CUSTOMERS_LOOKED_AT,
            tasks: room,
            time: limits::CUSTOMERS_LOOK_TIME,
            named: room,
            is_trial: false,
        };
        Some(look.next_batch(&*rows, after.as_ref(), &most))
    });
    let Ok(Some(portion)) = looking.await else {
        return;
    };
    let batch = batch(name, round, portion, now);
    // Without quorum, the same customers are scanned again.
    propose(context, &site.tenant, TaskChange::List(batch)).await;
}

/// The scan in progress, or a new one if due: daily, after a rule change, and after an import that ended at
/// `imported_at`.
fn round_due(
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
    let known = row.and_then(|row| row.round.as_ref());
    // A scan that started just as an import ended may have missed its last rows.
    let has_seen = |known: &ListScan| imported_at.is_none_or(|at| at.plus(limits::IMPORT_SEEN_MS) < known.begun_at);
    match known.filter(|known| known.rule == rule.text()) {
        Some(known) if known.ended_at.is_none() => Some(known.clone()),
        Some(known) if day(known.begun_at) == day(now) && has_seen(known) => None,
        _ => Some(ListScan { begun_at: now, rule: rule.text().to_owned(), ..ListScan::default() }),
    }
}

/// The command that adds a batch of candidates to the call list.
fn batch(campaign: CampaignName, round: ListScan, portion: CandidateBatch, now: TimeMs) -> TaskBatch {
    let looked_at = round.looked_at + portion.looked_at;
    let tasks = portion.found.into_iter().map(|one| NewTask {
        campaign: campaign.clone(),
        customer: Some(one.customer.profile.id),
        number: None,
        due: None,
        case: None,
        agent: None,
        why: String::new(),
        data: Default::default(),
    });
    TaskBatch {
        tasks: tasks.collect(),
        skip_reached: false,
        round: Some(ListScan {
            ended_at: portion.is_last.then_some(now),
            after: portion.after.or(round.after),
            looked_at,
            ..round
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
    fn a_rule_looks_at_all_customers_once_a_day() {
        let site = Site::default();
        let mut spec = CampaignSpec { when: Formula::parse("tier == \"gold\"").ok(), ..CampaignSpec::default() };
        let now = TimeMs(100 * DAY);
        let first = round_due(&site, (&spec, None), now, None).expect("the first scan is due");
        assert_eq!((first.begun_at, first.after.clone()), (now, None));
        let mut row = CampaignRow::new("t".into(), "check".into());
        row.round = Some(first.clone());
        assert_eq!(round_due(&site, (&spec, Some(&row)), now.plus(9), None), Some(first.clone()));
        row.round = Some(ListScan { ended_at: Some(now.plus(5)), ..first });
        assert_eq!(round_due(&site, (&spec, Some(&row)), now.plus(9), None), None);
        let imported = |at| round_due(&site, (&spec, Some(&row)), now.plus(9_000), Some(at));
        assert_eq!(imported(now.before(9_000)), None);
        let anew = imported(now.plus(7)).expect("a rescan is due after an import");
        assert_eq!(anew.begun_at, now.plus(9_000));
        let next = round_due(&site, (&spec, Some(&row)), now.plus(DAY), None);
        assert_eq!(next.map(|next| next.begun_at), Some(now.plus(DAY)));
        spec.when = Formula::parse("tier == \"silver\"").ok();
        assert!(round_due(&site, (&spec, Some(&row)), now.plus(9), None).is_some());
        row.is_paused = true;
        assert_eq!(round_due(&site, (&spec, Some(&row)), now.plus(9), None), None);
    }
}

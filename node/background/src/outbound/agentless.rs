//! Drives agentless campaigns. The leader only proposes a dialling round; the state machine picks the tasks and
//! enforces every limit, so a duplicate proposal or a second leader is harmless.

use std::collections::BTreeMap;
use std::time::Duration;

use strowger_model::command::{Rejection, Reply, TaskChange};
use strowger_model::ids::CampaignName;
use strowger_model::outbound::task::keys;
use strowger_model::ports::Table;
use strowger_model::site::Site;
use strowger_service::NodeContext;
use strowger_service::cluster::quorum::is_active_leader;
use strowger_service::outbound::dnc_repair;
use strowger_supervisor::task;
use tokio::time::Instant;

use super::{propose, sites};

/// The interval between dialling rounds. It is shorter than the period that one round may catch up on.
const ROUND_MS: u64 = 500;
/// Backoff after a round was refused by a limit.
const BACKOFF: Duration = Duration::from_secs(3);

pub(super) async fn run(context: &NodeContext) {
    let mut backoff = BTreeMap::<CampaignName, Instant>::new();
    let mut rounds = crate::ticker(Duration::from_millis(ROUND_MS));
    loop {
        context.until_configured(|site| site.records.campaigns.values().any(|spec| spec.content.is_agentless())).await;
        rounds.tick().await;
        if !is_active_leader(context) || dnc_repair::until_checked(context).await.is_err() {
            continue;
        }
        backoff.retain(|_, until| *until > Instant::now());
        for site in sites(context) {
            let mut campaigns = due_campaigns(context, &site).await;
            campaigns.retain(|name| !backoff.contains_key(name));
            for name in campaigns {
                let reply = propose(context, &site.tenant, TaskChange::Agentless(name.clone())).await;
                if let Some(Reply::Refused(Rejection::DialHeld(hold))) = &reply {
                    // Shifts the rounds so that one falls just after the trunk's next slot.
                    let wait_ms = hold.until.since(context.now()) % ROUND_MS;
                    rounds.reset_after(Duration::from_millis(wait_ms + 5));
                }
                if let Some(Reply::Refused(Rejection::Conflict(_))) = reply {
                    backoff.insert(name, Instant::now() + BACKOFF);
                }
            }
        }
    }
}

/// The campaigns with capacity and a due task, longest-waiting first, since they may share a trunk or an outbox.
async fn due_campaigns(context: &NodeContext, site: &Site) -> Vec<CampaignName> {
    let (now, tenant) = (context.now(), site.tenant.clone());
    let mut open: Vec<CampaignName> = site.records.campaigns.keys().cloned().collect();
    {
        let state = context.state.read();
        open.retain(|name| state.has_agentless_capacity(site, name, now));
        open.sort_by_key(|name| state.campaigns.get(&(tenant.clone(), name.clone())).map(|row| row.throttle.next_at));
    }
    if open.is_empty() {
        return open;
    }
    let mut with_leads = open.clone();
    with_leads.retain(|name| {
        let due = context.state.read().next_lead_due(&tenant, name);
        due.is_some_and(|due| due <= now)
    });
    let rows = context.cluster.rows();
    let handle = task::spawn_blocking(move || {
        open.retain(|name| {
            let first = rows.scan(Table::TaskIndex, &keys::waiting(&tenant, name), None, 1);
            with_leads.contains(name)
                || first.first().and_then(|(key, _)| keys::time_of(key)).is_some_and(|due| due <= now)
        });
        open
    });
    handle.await.unwrap_or_default()
}

//! Detects stalled campaigns: tasks are due and callable, but none has been dialled for half an hour. This raises an
//! alarm, since a customer may have been promised a call.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strowger_model::ids::{CampaignName, HoursName};
use strowger_model::limits::TASKS_SCANNED;
use strowger_model::outbound::calling_hours::next_opening_in;
use strowger_model::outbound::list::read_lists;
use strowger_model::outbound::task::{keys, read_task};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use strowger_service::cluster::quorum::is_active_leader;
use strowger_service::view::outbound::stalled_campaign::{StallReason, stall_reason};

use super::sites;
use crate::outbound::limits;

/// A campaign with due tasks and no call in progress.
#[derive(Clone, Debug)]
struct IdleCampaign {
    name: CampaignName,
    /// Calls started today.
    calls: u32,
    /// Why no agent can make the calls; `None` if one could.
    reason: Option<StallReason>,
    /// Its calling-hours schedules that are currently open.
    open_hours: Vec<HoursName>,
}

/// Each idle campaign's call count, and when it became idle.
#[derive(Default)]
struct IdleTracker(BTreeMap<CampaignName, (u32, TimeMs)>);

impl IdleTracker {
    /// Records the currently idle campaigns, and returns those that have exceeded the idle limit without a call.
    fn update<'i>(&mut self, idle: &'i [IdleCampaign], now: TimeMs) -> Vec<&'i IdleCampaign> {
        let is_same = |name: &CampaignName, calls: u32| {
            let mut idle = idle.iter();
            idle.any(|idle| idle.name == *name && idle.calls == calls)
        };
        self.0.retain(|name, (calls, _)| is_same(name, *calls));
        let mut stalled = Vec::new();
        for idle in idle {
            let entry = self.0.entry(idle.name.clone()).or_insert((idle.calls, now));
            if now.since(entry.1) >= limits::CAMPAIGN_IDLE_MS {
                stalled.push(idle);
            }
        }
        stalled
    }
}

pub(super) async fn watch(context: &NodeContext) {
    let (mut tracker, mut alarmed) = (IdleTracker::default(), BTreeSet::<CampaignName>::new());
    let mut ticker = crate::ticker(limits::STALL_CHECK_INTERVAL);
    loop {
        if alarmed.is_empty() {
            context.until_configured(|site| !site.records.campaigns.is_empty()).await;
        }
        ticker.tick().await;
        let mut idle = Vec::new();
        if is_active_leader(context) {
            for site in sites(context) {
                idle.extend(idle_campaigns(context, &site).await);
            }
        }
        let stalled = tracker.update(&idle, context.now());
        let names: BTreeSet<CampaignName> = stalled.iter().map(|idle| idle.name.clone()).collect();
        for recovered in alarmed.difference(&names) {
            context.alarms.clear(code::CAMPAIGN_IDLE, recovered.as_str());
        }
        for idle in stalled {
            raise_alarm(context, idle);
        }
        alarmed = names;
    }
}

fn raise_alarm(context: &NodeContext, idle: &IdleCampaign) {
    let name = idle.name.as_str();
    let blocked = sites(context).iter().find_map(|site| context.state.read().campaign_blocked_by(site, &idle.name));
    let reason = match (blocked.as_deref(), idle.reason) {
        (Some(limit), _) => limit,
        (None, Some(reason)) => reason.description(),
        (None, None) => "agents are Ready but are not requesting tasks",
    };
    let what = format!("campaign {name} is stalled: tasks are due, but none was dialled for 30 minutes: {reason}");
    let next = "run `strowger explain` with this code; `strowger campaign pause` pauses the campaign";
    let alarms = &context.alarms;
    alarms.warning(code::CAMPAIGN_IDLE, name, what, next);
}

/// A site's currently idle campaigns.
async fn idle_campaigns(context: &NodeContext, site: &Arc<Site>) -> Vec<IdleCampaign> {
    let now = context.now();
    let candidates: Vec<IdleCampaign> = {
        let state = context.state.read();
        let today = site.tariff.periods(now).day;
        let campaigns = site.records.campaigns.iter();
        let idle = campaigns.filter_map(|(name, spec)| {
            let row = state.campaigns.get(&(site.tenant.clone(), name.clone()))?;
            let is_waiting = row.counts.dialling == 0 && row.counts.remaining() > 0;
            let open = spec.all_hours();
            let open = open.filter(|hours| state.is_open(&site.tenant, hours));
            (is_waiting && state.is_campaign_active(site, name, spec)).then(|| IdleCampaign {
                name: name.clone(),
                calls: row.calls_on(today),
                reason: stall_reason(&state, site, (name, spec)),
                open_hours: open.cloned().collect(),
            })
        });
        idle.collect()
    };
    if candidates.is_empty() {
        return candidates;
    }
    let (rows, site) = (context.cluster.rows(), Arc::clone(site));
    let query = strowger_supervisor::blocking(move || {
        let is_due = |idle: &IdleCampaign| has_dialable_task(&*rows, &site, idle, now);
        candidates.into_iter().filter(is_due).collect::<Vec<_>>()
    });
    query.await
}

/// True if a due task may be dialled now. Tasks outside the callee's local calling hours stay at the head of the list
/// until an agent requests a task, and must not raise an alarm.
fn has_dialable_task(rows: &dyn RowsRead, site: &Site, idle: &IdleCampaign, now: TimeMs) -> bool {
    let Some(spec) = site.campaign(&idle.name) else {
        return false;
    };
    let list = keys::waiting(&site.tenant, &idle.name);
    let waiting = rows.scan(Table::TaskIndex, &list, None, TASKS_SCANNED);
    let is_due = |key: &[u8]| keys::time_of(key).is_some_and(|due| due <= now);
    let due = waiting.iter().take_while(|(key, _)| is_due(key));
    let lists = read_lists(rows, &site.tenant, &idle.name);
    let partitions = lists.iter().filter(|list| list.is_active(now)).flat_map(|list| &list.partitions);
    let mut tasks = due
        .filter_map(|(key, _)| keys::id_of(key))
        .chain(partitions.filter(|partition| partition.due <= now).map(|partition| partition.head))
        .filter_map(|id| read_task(rows, &site.tenant, id));
    tasks.any(|task| {
        let schedule = site.hours.get(&spec.hours).filter(|_| spec.dialer.local_hours);
        if schedule
            .and_then(|hours| next_opening_in(hours, &task.lead.time_zones, now))
            .is_some_and(|opens| opens > now)
        {
            return false;
        }
        let is_local = spec.dialer.local_hours && spec.international_hours(task.number).is_none();
        let hours = site.hours.get(&spec.hours).filter(|_| is_local);
        match hours.and_then(|hours| site.records.callee_zones.next_opening(hours, task.number, now)) {
            Some(opens) => opens == now,
            None => idle.open_hours.contains(spec.hours_of(task.number)),
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use strowger_model::encoding::encode;
    use strowger_model::ids::TaskId;
    use strowger_model::ports::Row;
    use strowger_model::site::CampaignSpec;

    use super::*;

    /// A store with one task, for a New York number, which is due at the given time.
    struct OneTask(u64);

    impl RowsRead for OneTask {
        fn get(&self, _: Table, _: &[u8]) -> Option<Vec<u8>> {
            Some(encode(&json!({
                "id": 1, "tenant": "t", "campaign": "check", "number": 12_125_550_123_u64,
                "due": self.0, "made_at": 0, "changed_at": 0,
            })))
        }

        fn scan(&self, table: Table, list: &[u8], _: Option<&[u8]>, _: usize) -> Vec<Row> {
            if table != Table::TaskIndex {
                return Vec::new();
            }
            let key = keys::by_time(list.to_vec(), TimeMs(self.0), TaskId(1));
            vec![(key, Vec::new())]
        }
    }

    #[test]
    fn task_is_dialable_only_within_its_calling_hours() {
        let spec = CampaignSpec {
            hours: "berlin".into(),
            abroad: [("+1".to_owned(), "new-york".into())].into(),
            ..CampaignSpec::default()
        };
        let mut site = Site::default();
        site.records.campaigns.insert("check".into(), spec);
        for (open, due, is_due) in [("new-york", 5, true), ("new-york", 6, false), ("berlin", 5, false)] {
            let idle = IdleCampaign { name: "check".into(), calls: 0, reason: None, open_hours: vec![open.into()] };
            let found = has_dialable_task(&OneTask(due), &site, &idle, TimeMs(5));
            assert_eq!(found, is_due, "{open} {due}");
        }
    }

    #[test]
    fn campaign_stalls_after_idle_limit_without_calls() {
        let mut tracker = IdleTracker::default();
        let idle =
            |calls: u32| vec![IdleCampaign { name: "check".into(), calls, reason: None, open_hours: Vec::new() }];
        let start = TimeMs(1_000);
        let mut is_stalled = |idle: Vec<IdleCampaign>, after: u64| {
            let stalled = tracker.update(&idle, start.plus(after));
            !stalled.is_empty()
        };
        let limit = limits::CAMPAIGN_IDLE_MS;
        assert!(!is_stalled(idle(3), 0));
        assert!(!is_stalled(idle(3), limit - 1));
        assert!(is_stalled(idle(3), limit));
        assert!(!is_stalled(idle(4), limit + 1), "a new call resets the timer");
        assert!(!is_stalled(Vec::new(), limit + 2), "its calling hours have closed");
        assert!(!is_stalled(idle(4), 2 * limit + 1), "the timer restarts when it is idle again");
        assert!(is_stalled(idle(4), 3 * limit + 1));
    }
}

//! Derives the [ownership history of names](strowger_model::security::ownership) from a site change.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strowger_model::ids::{ClientName, TenantId, mint};
use strowger_model::security::ownership::{MIXED, NameKind, Ownership, OwnershipHistory, OwnershipPeriod, PeriodBound};
use strowger_model::site::Site;
use strowger_model::site::row::SiteRow;
use strowger_model::statistics::counters::{StatsCounters, Subject};
use strowger_model::statistics::per_client::QueueOwners;

use crate::State;

impl State {
    /// The ownership history of a tenant's names.
    pub fn ownership_history(&self, tenant: &TenantId) -> Arc<OwnershipHistory> {
        self.sites.get(tenant).map(|row| Arc::clone(&row.ownership_history)).unwrap_or_default()
    }

    /// The ownership history once `site` is applied, as a new configuration or as a `rollback` to that version.
    pub fn ownership_history_after(&self, site: &Site, rollback: Option<u64>) -> OwnershipHistory {
        let Some(active) = self.sites.get(&site.tenant).filter(|_| self.has_level(3)) else {
            return OwnershipHistory::default();
        };
        let bound = PeriodBound {
            version: active.version + 1,
            first_id: mint(self.meta.index, self.batch.minted),
            at: self.meta.now,
        };
        let mut ownership_history = OwnershipHistory::clone(&active.ownership_history);
        let has_same_staff = rollback.is_none()
            && active.site.clients == site.clients
            && active.site.agents == site.agents
            && active.site.extensions == site.extensions;
        for kind in NameKind::ALL {
            if has_same_staff && matches!(kind, NameKind::Agent | NameKind::Extension | NameKind::Team) {
                continue;
            }
            let mut before = ownerships(&active.site, &active.ownership_history, kind);
            let totals = self.totals_by_name(&site.tenant, kind);
            for (name, ownership) in ownerships(site, &ownership_history, kind) {
                let (old, periods) = (before.remove(name), active.ownership_history.periods(kind, name));
                // A rollback leaves imported extensions as they are.
                let is_imported = kind == NameKind::Extension && site.imported.contains(&name.into()) && old.is_some();
                let entity_id = active.ownership_history.entity_id_of(kind, name);
                let restored = rollback
                    .and_then(|version| active.ownership_history.period_of_version(kind, name, version))
                    .filter(|period| period.generation != MIXED && (!is_imported || period.entity_id == entity_id))
                    .map(|period| (period.entity_id, period.generation));
                let generation = active.ownership_history.generation_of(kind, name);
                let is_unchanged =
                    old.as_ref() == Some(&ownership) && restored.is_none_or(|ids| ids == (entity_id, generation));
                // An object that was removed before feature level 3 has no ownership period, so only its leftover data
                // shows that the name was used.
                let has_data = totals.contains_key(name)
                    || kind == NameKind::Campaign && self.campaigns.contains_key(&(site.tenant.clone(), name.into()));
                let is_first = old.is_none() && periods.is_empty() && (rollback.is_some() || !has_data);
                if is_unchanged || is_first {
                    continue;
                }
                let current_periods = periods.iter().filter(|period| period.generation == generation);
                let mut earlier = current_periods.map(|period| &period.ownership).chain(&old);
                let (entity_id, generation) = match restored {
                    Some(ids) => ids,
                    None if old.is_none() => (bound.version, bound.version),
                    None if earlier.any(|earlier| earlier.is_foreign_to(&ownership)) => (entity_id, bound.version),
                    None => (entity_id, generation),
                };
                let baselines = totals.get(name).into_iter().flatten();
                let baselines = baselines.map(|&(subject, counters)| (subject.clone(), counters.clone())).collect();
                ownership_history.end_period(kind, name, old.unwrap_or_default(), bound);
                ownership_history.start_period(
                    kind,
                    name,
                    OwnershipPeriod { from: bound, until: None, entity_id, generation, ownership, baselines },
                );
            }
            for (name, ownership) in before {
                ownership_history.end_period(kind, name, ownership, bound);
            }
        }
        self.record_queue_owners(&mut ownership_history, active, site, bound, rollback.is_some());
        ownership_history
    }

    fn record_queue_owners(
        &self,
        ownership_history: &mut OwnershipHistory,
        active: &SiteRow,
        site: &Site,
        bound: PeriodBound,
        is_rollback: bool,
    ) {
        let queues: BTreeSet<_> = active.site.queues.keys().chain(site.queues.keys()).collect();
        for queue in queues {
            let old = active.ownership_history.as_queue_owner(active.site.client_of_queue(queue));
            let new = ownership_history.as_queue_owner(site.client_of_queue(queue));
            // A queue that was removed before feature level 3 left statistics that belong to no client, unless a
            // rollback restores the queue.
            let subject = (site.tenant.clone(), Subject::Queue(queue.clone()));
            let has_history =
                active.site.queues.contains_key(queue) || !is_rollback && self.stats.contains_key(&subject);
            if has_history && old != new || ownership_history.queue_owners.contains_key(queue) {
                let owners = ownership_history.queue_owners.entry(queue.clone());
                let owners = owners.or_insert_with(|| QueueOwners::new(bound.version, old));
                if site.queues.contains_key(queue) {
                    owners.transfer_to(bound.first_id, new);
                }
            }
        }
    }

    fn totals_by_name(&self, tenant: &TenantId, kind: NameKind) -> BTreeMap<&str, Vec<(&Subject, &StatsCounters)>> {
        let mut totals: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for row in self.stats.values() {
            if row.tenant == *tenant && NameKind::for_subject(&row.subject) == Some(kind) {
                totals.entry(row.subject.name()).or_default().push((&row.subject, &row.counters));
            }
        }
        totals
    }
}

/// The site's objects of one kind, with their owners.
fn ownerships<'s>(
    site: &'s Site,
    ownership_history: &OwnershipHistory,
    kind: NameKind,
) -> BTreeMap<&'s str, Ownership> {
    let owner = |kind: NameKind, name: &str| (kind, name.to_owned(), ownership_history.generation_of(kind, name));
    let client = |name: Option<&ClientName>| name.map(|name| owner(NameKind::Client, name.as_str()));
    let mut all: BTreeMap<&str, Ownership> = BTreeMap::new();
    let mut add = |name: &'s str, owner: Option<(NameKind, String, u64)>, is_shared: bool| {
        let ownership = all.entry(name).or_default();
        ownership.owners.extend(owner);
        ownership.is_shared = is_shared;
    };
    match kind {
        NameKind::Client => {
            for name in site.clients.keys() {
                add(name.as_str(), None, false);
            }
        }
        NameKind::Team => {
            for team in site.agents.values().filter_map(|spec| spec.team.as_ref()) {
                add(team.as_str(), None, false);
            }
        }
        NameKind::Queue => {
            for name in site.queues.keys() {
                add(name.as_str(), client(site.client_of_queue(name)), false);
            }
        }
        NameKind::Campaign => {
            for (name, spec) in &site.records.campaigns {
                add(name.as_str(), client(site.client_of_campaign(spec)), false);
                let queue = spec.queue.as_ref();
                add(name.as_str(), queue.map(|queue| owner(NameKind::Queue, queue.as_str())), false);
            }
        }
        NameKind::Agent => {
            for (id, spec) in &site.agents {
                add(id.as_str(), None, false);
                let served: BTreeSet<_> = spec.queues.iter().map(|queue| site.client_of_queue(queue)).collect();
                for name in &served {
                    add(id.as_str(), client(*name), served.len() > 1);
                }
            }
        }
        NameKind::Extension => {
            for (number, spec) in &site.extensions {
                add(number.as_str(), client(spec.client.as_ref()), false);
            }
            for (id, spec) in &site.agents {
                if let Some(number) = spec.extension.as_ref().filter(|number| site.extensions.contains_key(*number)) {
                    add(number.as_str(), Some(owner(NameKind::Agent, id.as_str())), false);
                }
            }
        }
    }
    all
}

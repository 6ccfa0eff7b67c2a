//! Derives the [ownership history of names](strowger_model::security::ownership) from a site change.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strowger_model::ids::{ClientName, TenantId, mint};
use strowger_model::security::tenure::{MIXED, NameKind, NameTerm, Ownership, Tenures, TermBound};
use strowger_model::site::Site;
use strowger_model::site::row::SiteRow;
use strowger_model::statistics::shares::QueueOwners;
use strowger_model::statistics::tally::{StatsCounters, Subject};

use crate::State;

impl State {
    /// The ownership history of a tenant's names.
    pub fn tenures(&self, tenant: &TenantId) -> Arc<Tenures> {
        self.sites.get(tenant).map(|row| Arc::clone(&row.tenures)).unwrap_or_default()
    }

    /// The ownership history once `site` is applied, as a new configuration or as a `rollback` to that version.
    pub fn tenures_after(&self, site: &Site, rollback: Option<u64>) -> Tenures {
        let Some(active) = self.sites.get(&site.tenant).filter(|_| self.has_level(3)) else {
            return Tenures::default();
        };
        let bound = TermBound {
            version: active.version + 1,
            first_id: mint(self.meta.index, self.batch.minted),
            at: self.meta.now,
        };
        let mut tenures = Tenures::clone(&active.tenures);
        let has_same_staff = rollback.is_none()
            && active.site.clients == site.clients
            && active.site.agents == site.agents
            && active.site.extensions == site.extensions;
        for kind in NameKind::ALL {
            if has_same_staff && matches!(kind, NameKind::Agent | NameKind::Extension | NameKind::Team) {
                continue;
            }
            let mut before = ownerships(&active.site, &active.tenures, kind);
            let totals = self.totals_by_name(&site.tenant, kind);
            for (name, ownership) in ownerships(site, &tenures, kind) {
                let (old, terms) = (before.remove(name), active.tenures.terms(kind, name));
                // A rollback leaves imported extensions as they are.
                let is_imported = kind == NameKind::Extension && site.imported.contains(&name.into()) && old.is_some();
                let holder = active.tenures.holder_of(kind, name);
                let restored = rollback
                    .and_then(|version| active.tenures.term_of_version(kind, name, version))
                    .filter(|term| term.custody != MIXED && (!is_imported || term.holder == holder))
                    .map(|term| (term.holder, term.custody));
                let custody = active.tenures.custody_of(kind, name);
                let is_unchanged =
                    old.as_ref() == Some(&ownership) && restored.is_none_or(|ids| ids == (holder, custody));
                // An entity removed before level 3 left no ownership period, only data.
                let has_data = totals.contains_key(name)
                    || kind == NameKind::Campaign && self.campaigns.contains_key(&(site.tenant.clone(), name.into()));
                let is_first = old.is_none() && terms.is_empty() && (rollback.is_some() || !has_data);
                if is_unchanged || is_first {
                    continue;
                }
                let in_custody = terms.iter().filter(|term| term.custody == custody);
                let mut earlier = in_custody.map(|term| &term.ownership).chain(&old);
                let (holder, custody) = match restored {
                    Some(ids) => ids,
                    None if old.is_none() => (bound.version, bound.version),
                    None if earlier.any(|earlier| earlier.is_foreign_to(&ownership)) => (holder, bound.version),
                    None => (holder, custody),
                };
                let baselines = totals.get(name).into_iter().flatten();
                let baselines = baselines.map(|&(subject, tally)| (subject.clone(), tally.clone())).collect();
                tenures.end_term(kind, name, old.unwrap_or_default(), bound);
                tenures.start_term(
                    kind,
                    name,
                    NameTerm { from: bound, until: None, holder, custody, ownership, baselines },
                );
            }
            for (name, ownership) in before {
                tenures.end_term(kind, name, ownership, bound);
            }
        }
        self.record_queue_owners(&mut tenures, active, site, bound, rollback.is_some());
        tenures
    }

    fn record_queue_owners(
        &self,
        tenures: &mut Tenures,
        active: &SiteRow,
        site: &Site,
        bound: TermBound,
        is_rollback: bool,
    ) {
        let queues: BTreeSet<_> = active.site.queues.keys().chain(site.queues.keys()).collect();
        for queue in queues {
            let old = active.tenures.as_queue_owner(active.site.client_of_queue(queue));
            let new = tenures.as_queue_owner(site.client_of_queue(queue));
            // A queue removed before level 3 left statistics that are no client's, unless a rollback restores it.
            let subject = (site.tenant.clone(), Subject::Queue(queue.clone()));
            let has_history =
                active.site.queues.contains_key(queue) || !is_rollback && self.figures.contains_key(&subject);
            if has_history && old != new || tenures.queue_owners.contains_key(queue) {
                let owners = tenures.queue_owners.entry(queue.clone());
                let owners = owners.or_insert_with(|| QueueOwners::new(bound.version, old));
                if site.queues.contains_key(queue) {
                    owners.transfer_to(bound.first_id, new);
                }
            }
        }
    }

    fn totals_by_name(&self, tenant: &TenantId, kind: NameKind) -> BTreeMap<&str, Vec<(&Subject, &StatsCounters)>> {
        let mut totals: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for row in self.figures.values() {
            if row.tenant == *tenant && NameKind::for_subject(&row.subject) == Some(kind) {
                totals.entry(row.subject.name()).or_default().push((&row.subject, &row.tally));
            }
        }
        totals
    }
}

/// The site's objects of one kind, with their owners.
fn ownerships<'s>(site: &'s Site, tenures: &Tenures, kind: NameKind) -> BTreeMap<&'s str, Ownership> {
    let owner = |kind: NameKind, name: &str| (kind, name.to_owned(), tenures.custody_of(kind, name));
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

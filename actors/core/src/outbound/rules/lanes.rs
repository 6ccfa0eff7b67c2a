//! Which lead of a campaign is next: priority leads, then lists by priority, then the earliest due. Tasks without a
//! list rank like a list of priority 0.

use std::cmp::Reverse;

use crate::ids::{CampaignName, ListId, TaskId, TenantId};
use crate::limits;
use crate::number::E164;
use crate::outbound::list::{Lane, LeadList};
use crate::outbound::recipient::stable_hash;
use crate::outbound::task::{Task, keys, read_task};
use crate::ports::{Rows, Table};
use crate::security::tenure::NameKind;
use crate::site::{CampaignSpec, Site};
use crate::state::State;
use crate::time::TimeMs;

/// The lowest rank is dialled first.
type Rank = (Reverse<(bool, i32)>, TimeMs, TaskId);

/// How far one search for an eligible task has come.
#[derive(Default)]
pub(crate) struct DialCursor {
    /// The index row of the last task without a list.
    after: Option<Vec<u8>>,
    /// Leads that were returned. One that still heads its lane is held by its route, so other lanes get their turn.
    tried: Vec<TaskId>,
}

impl State {
    /// A campaign's lists, oldest first.
    pub fn lists_of<'s>(
        &'s self,
        tenant: &TenantId,
        campaign: &CampaignName,
    ) -> impl Iterator<Item = &'s LeadList> + use<'s> {
        let key = |id| (tenant.clone(), campaign.clone(), ListId(id));
        self.lead_lists
            .range(key(0)..=key(u64::MAX))
            .map(|(_, list)| list)
    }

    /// The list that an import with this name extends.
    pub fn list_named(
        &self,
        tenant: &TenantId,
        campaign: &CampaignName,
        name: &str,
    ) -> Option<&LeadList> {
        self.lists_of(tenant, campaign).find(|list| {
            list.name == name
                && !list.is_deleted()
                && self.is_current_custody(tenant, campaign, list.id.0)
        })
    }

    /// False for a list or task from when its campaign's name belonged to another client or queue.
    pub(crate) fn is_current_custody(
        &self,
        tenant: &TenantId,
        campaign: &CampaignName,
        id: u64,
    ) -> bool {
        let term = |id| {
            self.sites
                .get(tenant)?
                .tenures
                .term_at(NameKind::Campaign, campaign.as_str(), id)
        };
        term(id).zip(term(u64::MAX)).is_none_or(|(then, now)| {
            then.custody == now.custody || then.ownership == now.ownership
        })
    }

    /// A lead's list.
    pub fn list_of(&self, task: &Task) -> Option<&LeadList> {
        self.lead_lists.get(&task.list_key()?)
    }

    /// True if a lead's list is paused, expired or deleted.
    pub(crate) fn is_list_inactive(&self, task: &Task) -> bool {
        self.list_of(task)
            .is_some_and(|list| !list.is_active(self.meta.now))
    }

    /// The lanes of a campaign's active lists.
    pub fn active_lanes<'s>(
        &'s self,
        tenant: &TenantId,
        campaign: &CampaignName,
    ) -> impl Iterator<Item = (&'s LeadList, &'s Lane)> + use<'s> {
        let now = self.meta.now;
        self.lists_of(tenant, campaign)
            .filter(move |list| list.is_active(now))
            .flat_map(|list| list.lanes.iter().map(move |lane| (list, lane)))
    }

    /// When the first lead on a campaign's lists is due.
    pub fn next_lead_due(&self, tenant: &TenantId, campaign: &CampaignName) -> Option<TimeMs> {
        self.active_lanes(tenant, campaign)
            .map(|(_, lane)| lane.ready_at())
            .min()
    }

    /// True if leads are due, and the dialer has found all of them outside their calling hours.
    pub fn awaits_calling_hours(&self, tenant: &TenantId, campaign: &CampaignName) -> bool {
        let now = self.meta.now;
        self.active_lanes(tenant, campaign)
            .filter(|(_, lane)| lane.due <= now)
            .map(|(_, lane)| lane.closed_until)
            .min()
            .is_some_and(|until| until > now)
    }

    /// True if a priority lead of the campaign is due.
    pub fn has_priority_lead(&self, tenant: &TenantId, campaign: &CampaignName) -> bool {
        self.active_lanes(tenant, campaign)
            .any(|(_, lane)| lane.is_priority && lane.ready_at() <= self.meta.now)
    }

    /// The next due task of a campaign, whose eligibility is yet to be checked.
    pub(crate) fn next_due_task(
        &mut self,
        rows: &dyn Rows,
        (site, spec): (&Site, &CampaignSpec),
        campaign: &CampaignName,
        cursor: &mut DialCursor,
    ) -> Option<TaskId> {
        let (tenant, now) = (&site.tenant, self.meta.now);
        let unlisted = rows
            .scan(
                Table::TaskIndex,
                &keys::waiting(tenant, campaign),
                cursor.after.as_deref(),
                1,
            )
            .pop();
        let unlisted = unlisted.and_then(|(key, _)| {
            let due = keys::time_of(&key).filter(|due| *due <= now)?;
            let rank: Rank = (Reverse((false, 0)), due, keys::id_of(&key)?);
            Some((rank, key))
        });
        let mut heads: Vec<(Rank, ListId)> = self
            .active_lanes(tenant, campaign)
            .filter(|(_, lane)| lane.ready_at() <= now && !cursor.tried.contains(&lane.head))
            .map(|(list, lane)| {
                (
                    (
                        Reverse((lane.is_priority, list.priority)),
                        lane.due,
                        lane.head,
                    ),
                    list.id,
                )
            })
            .filter(|(rank, _)| unlisted.as_ref().is_none_or(|(other, _)| rank < other))
            .collect();
        heads.sort_unstable();
        for ((.., head), list) in heads {
            let key = (tenant.clone(), campaign.clone(), list);
            let Some(task) = read_task(rows, tenant, head) else {
                self.lead_lists.get_mut(&key)?.advance_past(rows, head);
                continue;
            };
            // A lane from before a site change may mix calling hours, so its leads are deferred one by one.
            let number = task.next_number(spec);
            let opens = self
                .calling_hours_open_at(site, spec, number, &task.lead.time_zones)
                .filter(|_| task.lead.zone == zone_of(site, spec, number, &task.lead.time_zones));
            let Some(opens) = opens else {
                cursor.tried.push(head);
                return Some(head);
            };
            let mut lanes = self.lead_lists.get_mut(&key)?.lanes.iter_mut();
            lanes.find(|lane| lane.head == head)?.closed_until =
                opens.min(now.plus(limits::CAMPAIGN_RECHECK_MS));
        }
        let ((.., id), key) = unlisted?;
        cursor.after = Some(key);
        Some(id)
    }

    /// The list that should dial a lead: an active one before a paused one, then by priority. A tie keeps the current one.
    pub(super) fn preferred_list(&self, task: &Task) -> Option<ListId> {
        let shared = task.lead.memberships.iter().map(|one| one.list);
        shared.chain([task.lead.list?]).max_by_key(|id| {
            let list = self
                .lead_lists
                .get(&(task.tenant.clone(), task.campaign.clone(), *id))?;
            let priority = if task.lead.is_priority {
                0
            } else {
                list.priority
            };
            Some((
                !list.is_deleted(),
                !list.has_ended(self.meta.now),
                !list.is_paused,
                priority,
            ))
        })
    }

    /// Settles the list and lane of a lead that is about to be written.
    pub(crate) fn assign_lane(&self, before: Option<&Task>, task: &mut Task) {
        let has_had_attempt = |before: &Task| {
            before.is_in_progress()
                && !task.is_in_progress()
                && task.attempts.len() >= before.attempts.len()
        };
        if !task.state.is_open() || before.is_some_and(has_had_attempt) {
            task.lead.is_priority = false;
        }
        if !task.is_waiting() {
            return;
        }
        task.lead.closed = None;
        if !task.lead.memberships.is_empty() {
            *task = task.clone().on_list(self.preferred_list(task));
        }
        if task.lead.list.is_some()
            && let Some(site) = self.site(&task.tenant)
            && let Some(spec) = site.campaign(&task.campaign)
        {
            task.lead.zone = zone_of(site, spec, task.next_number(spec), &task.lead.time_zones);
        }
    }

    /// Updates the counters and lanes of a lead's list, after its index rows were written.
    pub(crate) fn recount_lead(
        &mut self,
        rows: &dyn Rows,
        before: Option<&Task>,
        after: Option<&Task>,
    ) {
        let removed = before.map(|task| (task, false));
        for (task, is_added) in removed.into_iter().chain(after.map(|task| (task, true))) {
            for one in &task.lead.memberships {
                let key = (task.tenant.clone(), task.campaign.clone(), one.list);
                let Some(list) = self.lead_lists.get_mut(&key) else {
                    continue;
                };
                if is_added {
                    list.shared.add(task);
                } else {
                    list.shared.remove(task);
                }
                list.changed_at = self.meta.now;
            }
        }
        if let Some(task) = before
            && let Some(list) = task
                .list_key()
                .and_then(|key| self.lead_lists.get_mut(&key))
        {
            list.remove_lead(rows, task);
        }
        if let Some(task) = after
            && let Some(list) = task
                .list_key()
                .and_then(|key| self.lead_lists.get_mut(&key))
        {
            list.add_lead(task);
            list.changed_at = self.meta.now;
        }
    }
}

/// A hash of what selects a lead's calling hours, and of the settings by which it was selected.
fn zone_of(site: &Site, spec: &CampaignSpec, number: E164, zones: &[String]) -> u32 {
    let mut parts = vec![
        spec.international_hours(number)
            .map_or("", |hours| hours.as_str()),
    ];
    for (prefix, hours) in &spec.abroad {
        parts.extend([prefix.as_str(), hours.as_str()]);
    }
    if spec.dialer.local_hours {
        parts.push("local");
        let rules = site.records.callee_zones.rules_of(number);
        parts.extend(rules.iter().copied());
        // A zone that the number already implies needs no lane of its own.
        for zone in zones {
            if spec.international_hours(number).is_some() || !rules.contains(&zone.as_str()) {
                parts.extend(["lead", zone.as_str()]);
            }
        }
    }
    u32::try_from(stable_hash(&parts.join(" ")) >> 32).unwrap_or_default()
}

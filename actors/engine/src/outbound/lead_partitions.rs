//! Lead dialling order: priority leads, then lists by priority, then the earliest due. Tasks without a list rank like a
//! list of priority 0.

use std::cmp::Reverse;

use strowger_model::ids::{CampaignName, ListId, TaskId, TenantId};
use strowger_model::limits;
use strowger_model::number::E164;
use strowger_model::outbound::personalisation::stable_hash;
use strowger_model::outbound::task::{Task, keys, read_task};
use strowger_model::ports::{Rows, Table};
use strowger_model::site::{CampaignSpec, Site};
use strowger_model::time::TimeMs;

use crate::Engine;

/// The lowest rank is dialled first.
type Rank = (Reverse<(bool, i32)>, TimeMs, TaskId);

/// The position of one search for an eligible task.
#[derive(Default)]
pub(crate) struct DialCursor {
    /// The index row of the last task without a list.
    after: Option<Vec<u8>>,
    /// Leads that this search has already returned. If one is still at the head of its partition, its route is blocked,
    /// so the partition is skipped.
    tried: Vec<TaskId>,
}

impl Engine {
    /// True if a lead's list is paused, expired or deleted.
    pub(crate) fn is_list_inactive(&self, task: &Task) -> bool {
        self.list_of(task).is_some_and(|list| !list.is_active(self.state.meta.now))
    }

    /// True if a priority lead of the campaign is due.
    pub fn has_priority_lead(&self, tenant: &TenantId, campaign: &CampaignName) -> bool {
        self.active_partitions(tenant, campaign)
            .any(|(_, partition)| partition.is_priority && partition.ready_at() <= self.state.meta.now)
    }

    /// The next due task of a campaign, whose eligibility is yet to be checked.
    pub(crate) fn next_due_task(
        &mut self,
        rows: &dyn Rows,
        (site, spec): (&Site, &CampaignSpec),
        campaign: &CampaignName,
        cursor: &mut DialCursor,
    ) -> Option<TaskId> {
        let (tenant, now) = (&site.tenant, self.state.meta.now);
        let unlisted = rows.scan(Table::TaskIndex, &keys::waiting(tenant, campaign), cursor.after.as_deref(), 1).pop();
        let unlisted = unlisted.and_then(|(key, _)| {
            let due = keys::time_of(&key).filter(|due| *due <= now)?;
            let rank: Rank = (Reverse((false, 0)), due, keys::id_of(&key)?);
            Some((rank, key))
        });
        let mut heads: Vec<(Rank, ListId)> = self
            .active_partitions(tenant, campaign)
            .filter(|(_, partition)| partition.ready_at() <= now && !cursor.tried.contains(&partition.head))
            .map(|(list, partition)| {
                ((Reverse((partition.is_priority, list.priority)), partition.due, partition.head), list.id)
            })
            .filter(|(rank, _)| unlisted.as_ref().is_none_or(|(other, _)| rank < other))
            .collect();
        // A list that is held for its invalid numbers is probed only when nothing else is due.
        let is_held = |list: &ListId| self.held_lists().any(|(held, _)| held == *list);
        heads.retain(|(_, list)| unlisted.is_none() || !is_held(list));
        heads.sort_unstable_by_key(|(rank, list)| (is_held(list), *rank));
        for ((.., head), list) in heads {
            let key = (tenant.clone(), campaign.clone(), list);
            let Some(task) = read_task(rows, tenant, head) else {
                self.state.lead_lists.get_mut(&key)?.advance_past(rows, head);
                continue;
            };
            // A partition created before a site change may mix leads with different calling hours, so its leads are
            // deferred individually.
            let number = task.next_number(spec);
            let opens_at = self
                .calling_hours_open_at(site, spec, number, &task.lead.time_zones)
                .filter(|_| task.lead.zone == calling_hours_key(site, spec, number, &task.lead.time_zones));
            let Some(opens_at) = opens_at else {
                cursor.tried.push(head);
                return Some(head);
            };
            let mut partitions = self.state.lead_lists.get_mut(&key)?.partitions.iter_mut();
            // Capped, because an override or a site change may open the hours earlier.
            partitions.find(|partition| partition.head == head)?.closed_until =
                opens_at.min(now.plus(limits::CAMPAIGN_RECHECK_MS));
        }
        let ((.., id), key) = unlisted?;
        cursor.after = Some(key);
        Some(id)
    }

    /// The list that should dial a lead: an active one before a paused one, then by priority. A tie keeps the current one.
    pub(super) fn preferred_list(&self, task: &Task) -> Option<ListId> {
        let other_lists = task.lead.memberships.iter().map(|membership| membership.list);
        // `max_by_key` returns the last of equal items, so the current list goes last.
        other_lists.chain([task.lead.list?]).max_by_key(|id| {
            let list = self.state.lead_lists.get(&(task.tenant.clone(), task.campaign.clone(), *id))?;
            let priority = if task.lead.is_priority { 0 } else { list.priority };
            Some((!list.is_deleted(), !list.has_ended(self.state.meta.now), !list.is_paused, priority))
        })
    }

    /// Assigns the list and partition of a lead that is about to be written.
    pub(crate) fn assign_partition(&self, before: Option<&Task>, task: &mut Task) {
        // A refund removes its attempt, so a lead whose phone never rang keeps its priority.
        let has_had_attempt = |before: &Task| {
            before.is_in_progress() && !task.is_in_progress() && task.attempts.len() >= before.attempts.len()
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
            task.lead.zone = calling_hours_key(site, spec, task.next_number(spec), &task.lead.time_zones);
        }
    }

    /// Updates the counters and partitions of a lead's list, after its index rows were written.
    pub(crate) fn recount_lead(&mut self, rows: &dyn Rows, before: Option<&Task>, after: Option<&Task>) {
        let removed = before.map(|task| (task, false));
        for (task, is_added) in removed.into_iter().chain(after.map(|task| (task, true))) {
            for membership in &task.lead.memberships {
                let key = (task.tenant.clone(), task.campaign.clone(), membership.list);
                let Some(list) = self.state.lead_lists.get_mut(&key) else {
                    continue;
                };
                if is_added {
                    list.shared.add(task);
                } else {
                    list.shared.remove(task);
                }
                list.changed_at = self.state.meta.now;
            }
        }
        if let Some(task) = before
            && let Some(list) = task.list_key().and_then(|key| self.state.lead_lists.get_mut(&key))
        {
            list.remove_lead(rows, task);
        }
        if let Some(task) = after
            && let Some(list) = task.list_key().and_then(|key| self.state.lead_lists.get_mut(&key))
        {
            list.add_lead(task);
            list.changed_at = self.state.meta.now;
        }
    }
}

/// The partition key of a lead: a hash of the inputs and campaign settings that determine its calling hours.
fn calling_hours_key(site: &Site, spec: &CampaignSpec, number: E164, zones: &[String]) -> u32 {
    let mut parts = vec![spec.international_hours(number).map_or("", |hours| hours.as_str())];
    for (prefix, hours) in &spec.abroad {
        parts.extend([prefix.as_str(), hours.as_str()]);
    }
    if spec.dialer.local_hours {
        parts.push("local");
        let rules = site.records.callee_zones.rules_of(number);
        parts.extend(rules.iter().copied());
        // A zone that the number already implies needs no partition of its own.
        for zone in zones {
            if spec.international_hours(number).is_some() || !rules.contains(&zone.as_str()) {
                parts.extend(["lead", zone.as_str()]);
            }
        }
    }
    u32::try_from(stable_hash(&parts.join(" ")) >> 32).unwrap_or_default()
}

//! Keeps the addresses of a group on one node, and regroups them without dropping live calls. Each group has a lead
//! address, which the other members follow.
//!
//! `AddressRow::membership` is the planned grouping, which new legs use. `AddressRow::follows` is the current
//! placement, which converges on the plan. A site that has never had several networks has no memberships, so none of
//! this applies.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use strowger_model::call::CallRow;
use strowger_model::cluster::address::AddressRow;
use strowger_model::cluster::network::{GroupMembership, HostSubnets};
use strowger_model::ids::NodeId;
use strowger_model::site::FailoverMode;
use strowger_state::Wake;

use crate::Engine;

/// Maps each address to the lead that it moves with; a lead maps to itself.
type Leads = BTreeMap<IpAddr, IpAddr>;

impl Engine {
    /// Updates the memberships from the site and the hosts' subnets.
    pub(crate) fn plan_groups(&mut self) {
        let Some(site) = self.first_site().filter(|_| self.has_level(3)) else {
            return;
        };
        let mut plan = HostSubnets::new(&self.state.nodes).plan(&site.site);
        if !self.has_groups() && plan.values().all(|member| member.network == 0) {
            return;
        }
        let retired = self.state.addresses.values().filter(|row| !plan.contains_key(&row.address));
        let retired = retired.map(|row| {
            // An address that cannot move must not join another machine's group.
            let colocated = || plan.iter().find(|(address, _)| self.holder(**address) == row.holder);
            let successor = plan
                .get_key_value(&row.lead())
                .or_else(colocated)
                .or(plan.first_key_value().filter(|_| site.site.failover == FailoverMode::Address));
            let membership = GroupMembership {
                lead: successor.map(|(address, member)| member.lead.unwrap_or(*address)),
                is_retired: true,
                ..row.membership.unwrap_or_default()
            };
            (row.address, membership)
        });
        let retired: Vec<_> = retired.collect();
        plan.extend(retired);
        // Ignore `since`, which records when the plan was made and would make an unchanged plan look new.
        let without_since = |member: GroupMembership| GroupMembership { since: 0, ..member };
        let is_current =
            |row: &AddressRow| row.membership.map(without_since) == plan.get(&row.address).copied().map(without_since);
        if self.state.addresses.values().all(is_current) {
            return;
        }
        let since = self.state.meta.index;
        for row in self.state.addresses.iter_mut_if(|_| true) {
            row.membership = plan.get(&row.address).map(|member| GroupMembership { since, ..*member });
        }
        self.state.batch.wakes.push(Wake::Cluster);
    }

    /// Replans after a host's subnets have changed. A host may drop a subnet while its link is down, which must not
    /// dissolve the groups.
    pub(crate) fn replan_groups(&mut self) {
        let hosts = HostSubnets::new(&self.state.nodes);
        if self.first_site().is_some_and(|row| hosts.infer_networks(&row.site).is_some()) {
            self.plan_groups();
        }
    }

    /// Assigns new leads before their members, which would otherwise start on other nodes and move immediately.
    pub(crate) fn assign_new_groups(&mut self) {
        let new = self.state.addresses.values().filter(|row| row.epoch == 0 && row.membership.is_some());
        let mut new: Vec<_> = new.map(|row| (row.position, row.address, row.lead())).collect();
        new.sort_unstable();
        for (_, address, lead) in new {
            if address == lead
                && let Some(holder) = self.next_holder(address)
            {
                self.move_address(address, holder);
            }
        }
        self.settle_groups();
    }

    /// Converges the placement on the plan, as far as live calls and barred nodes allow.
    pub(crate) fn settle_groups(&mut self) {
        let is_settled =
            |row: &AddressRow| row.membership.is_none_or(|member| row.follows == member.lead && row.holder.is_some());
        if self.state.addresses.values().all(is_settled) {
            return;
        }
        self.hand_over_partial_groups();
        let placement = self.next_placement();
        let follows = |row: &AddressRow| placement.get(&row.address).copied().filter(|lead| *lead != row.address);
        let changes = |row: &AddressRow| row.follows != follows(row);
        if !self.state.addresses.values().any(changes) {
            return;
        }
        let is_safe = self.is_lossless(&placement);
        // Defer a regrouping that would drop a call. An unassigned address that becomes its own lead is not deferred.
        let is_due = |row: &AddressRow| changes(row) && (is_safe || (row.holder.is_none() && follows(row).is_none()));
        if self.state.addresses.values().any(is_due) {
            for row in self.state.addresses.iter_mut_if(is_due) {
                row.follows = follows(row);
            }
            self.state.batch.wakes.push(Wake::Cluster);
            self.assign_addresses();
        }
    }

    /// Moves a group whose holder is barred from one of its addresses to a node that can hold them all.
    fn hand_over_partial_groups(&mut self) {
        let leads = self.state.addresses.values().filter(|row| row.follows.is_none() && row.lead() == row.address);
        let leads: Vec<_> = leads.filter_map(|row| Some((row.address, row.holder?))).collect();
        for (lead, holder) in leads {
            if self.can_hold_group(holder, lead) || self.is_fixed_address(lead) || self.is_pinned(lead) {
                continue;
            }
            if let Some(next) = self.next_holder(lead).filter(|next| self.can_hold_group(*next, lead)) {
                self.move_address(lead, next);
                self.assign_addresses();
                self.move_calls(holder);
            }
        }
    }

    fn next_placement(&self) -> Leads {
        let planned = self.state.addresses.values().map(|row| (row.address, row.lead()));
        let planned: Leads = planned.collect();
        let merged = self.merge_with_current(planned.clone());
        let mut placement = if merged != planned && self.has_legs_of_earlier_plan() { merged } else { planned };
        // Serving an address apart from its group is better than not serving it: the networks may be routable to each
        // other.
        for row in self.state.addresses.values() {
            let holder = placement.get(&row.address).and_then(|lead| self.holder(*lead));
            let may_hold = |node: NodeId| !row.barred.contains_key(&node);
            if !holder.is_some_and(may_hold)
                && !self.is_fixed_address(row.address)
                && self.state.nodes.values().any(|node| node.is_serving() && may_hold(node.id))
            {
                placement.insert(row.address, row.address);
            }
        }
        placement
    }

    /// Merges the planned groups that overlap a current one, so that no call is split between two nodes.
    fn merge_with_current(&self, mut placement: Leads) -> Leads {
        for row in self.state.addresses.values().filter(|row| row.holder.is_some()) {
            let current = row.follows.and_then(|lead| placement.get(&lead).copied());
            let Some((current_lead, planned_lead)) = current.zip(placement.get(&row.address).copied()) else {
                continue;
            };
            for lead in placement.values_mut().filter(|lead| **lead == planned_lead) {
                *lead = current_lead;
            }
        }
        placement
    }

    /// Whether any live leg predates the current plan. Calls are ordered by age, so the search usually stops at the
    /// first call.
    fn has_legs_of_earlier_plan(&self) -> bool {
        let plan = self.state.addresses.values().find_map(|row| row.membership);
        let since = plan.map_or(0, |member| member.since);
        let mut legs = self.state.calls.values().flat_map(|call| &call.legs);
        // Ids contain the log index, which dates a leg relative to the plan.
        legs.any(|leg| leg.is_live() && leg.id.index() <= since)
    }

    /// True if every call survives the moves that this placement needs.
    fn is_lossless(&self, placement: &Leads) -> bool {
        let moving = placement.iter().filter(|(address, lead)| self.holder(**address) != self.holder(**lead));
        let moving: BTreeSet<IpAddr> = moving.map(|(address, _)| *address).collect();
        moving.iter().all(|address| {
            let survives = |call: &CallRow| {
                moving.contains(&call.address)
                    && !self.is_fixed_address(*address)
                    && (call.is_over() || self.can_resume(call))
            };
            !self.is_pinned(*address)
                && self.state.calls.values().filter(|call| call.uses_address(*address)).all(survives)
        })
    }
}

//! Nodes, service addresses and sites.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use strowger_model::acd::agent::{AgentActivity, AgentRow};
use strowger_model::acd::dispatch::has_same_pools;
use strowger_model::call::{Cause, Disposition};
use strowger_model::cluster::address::{AddressRow, NodeRow, dual_stack_pairs};
use strowger_model::cluster::host::AddressBarReason;
use strowger_model::command::{Rejection, Reply, SiteApply};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, NodeId, TenantId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::operations::removed::Removal;
use strowger_model::ports::Rows;
use strowger_model::security::tenure::NameKind;
use strowger_model::site::row::SiteRow;
use strowger_model::site::{AgentSpec, FailoverMode, Site};
use strowger_model::statistics::tally::{StatsRow, Subject};
use strowger_model::time::TimeMs;
use strowger_state::Wake;

use crate::Engine;

/// Whether to retain the passwords of extensions removed from the site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RemovalMode {
    /// Delete them with their extensions.
    Forgotten,
    /// Retain them in case the extensions are restored.
    Kept,
}

impl Engine {
    /// Registers a new incarnation of a node, which resumes the calls of earlier ones.
    pub(crate) fn node_up(
        &mut self,
        id: NodeId,
        incarnation: u64,
        address: IpAddr,
        (version, level, witness): (String, u32, bool),
    ) -> Reply {
        let in_force = self.state.meta.feature_level;
        if level < in_force {
            let why = format!("{id} reads feature level {level}, {in_force} is in force");
            return Reply::Refused(Rejection::Conflict(why));
        }
        match self.state.nodes.get(&id) {
            Some(known) if known.diverged.is_some() => {
                let why = format!("the state of {id} was found wrong; remove it and join anew");
                return Reply::Refused(Rejection::Conflict(why));
            }
            // A delayed `NodeUp` from an earlier process must not displace its successor.
            Some(known) if known.incarnation > incarnation => {
                return Reply::Refused(Rejection::Stale);
            }
            Some(known) if known.incarnation == incarnation && known.up && known.witness == witness => {
                return Reply::Done;
            }
            Some(known) if known.incarnation == incarnation => {
                // It was declared down while still alive, so it may rejoin as the same incarnation.
            }
            // The new incarnation resumes the older one's calls.
            Some(_) | None => {}
        }
        if let Some(why) = self.node_address_conflict(address) {
            return Reply::Refused(Rejection::Conflict(why));
        }
        let mut due = self.state.deadlines.iter();
        if self.state.nodes.is_empty() && !due.any(|(_, due)| *due == Deadline::Events) {
            self.set_deadline_in(limits::EVENTS_PRUNE_EVERY_MS, Deadline::Events);
        }
        let known = self.state.nodes.get(&id);
        let draining = known.is_some_and(|known| known.draining);
        let is_new_life = known.is_some_and(|known| known.incarnation != incarnation);
        let since = self.state.meta.now;
        let row = NodeRow {
            id,
            incarnation,
            address,
            version,
            level,
            up: true,
            draining,
            since,
            diverged: None,
            conditions: Vec::new(),
            host: known.map(|known| known.host.clone()).unwrap_or_default(),
            witness,
        };
        self.state.nodes.insert(row);
        self.event("node.up", id, [("address", address.to_string().into())]);
        // The host may have gained addresses in the meantime, so retry them. After an address conflict, the node probes
        // first and reports once the other machine stops answering.
        let is_tried_anew = |row: &AddressRow| {
            let why = row.barred.get(&id);
            why.is_some_and(|why| !matches!(why, AddressBarReason::Answers(_)))
        };
        for row in self.state.addresses.iter_mut_if(is_tried_anew) {
            row.barred.remove(&id);
        }
        if witness {
            for row in self.state.addresses.iter_mut_if(|row| row.holder == Some(id)) {
                row.holder = None;
            }
            self.evacuate_calls(id, None);
        }
        // An older incarnation that was never declared down still holds addresses. Bump their epochs to fence its late
        // messages.
        let held: Vec<IpAddr> =
            self.state.addresses.values().filter(|row| row.holder == Some(id)).map(|row| row.address).collect();
        for address in held {
            self.move_address(address, id);
        }
        self.assign_addresses();
        if is_new_life || witness {
            self.move_calls(id);
        }
        self.state.batch.wakes.push(Wake::Cluster);
        Reply::Done
    }

    /// Activates a feature level that every node supports.
    pub(crate) fn raise_level(&mut self, level: u32) -> Reply {
        if level <= self.state.meta.feature_level {
            return Reply::Done;
        }
        // A restored cluster has no nodes yet. Raising it to level 2 is still refused, because that level's behaviour
        // is sealed.
        if self.supported_level().map_or(level < 3, |read| read < level) {
            let why = format!("a node does not read feature level {level}");
            return Reply::Refused(Rejection::Conflict(why));
        }
        if level >= 3 && !self.has_level(3) {
            self.presume_inboxes_connected();
            self.state.meta.level_3_at = Some(self.state.meta.now);
        }
        self.state.meta.feature_level = level;
        self.plan_groups();
        self.event("cluster.raised", "", [("level", u64::from(level).into())]);
        self.state.batch.wakes.push(Wake::Cluster);
        Reply::Done
    }

    /// Marks a node's incarnation as down, and fails over its addresses and calls.
    pub(crate) fn node_down(&mut self, id: NodeId, incarnation: u64) -> Reply {
        let now = self.state.meta.now;
        let Some(node) = self.state.nodes.get(&id) else {
            return Reply::Refused(Rejection::NotFound(id.to_string()));
        };
        // The node may have restarted since the verdict, which must not take down the new incarnation.
        if node.incarnation != incarnation {
            return Reply::Refused(Rejection::Stale);
        }
        if !node.up {
            return Reply::Done;
        }
        if let Some(node) = self.state.nodes.get_mut(&id) {
            node.up = false;
            node.since = now;
        }
        self.event("node.down", id, []);
        let held = |row: &AddressRow| row.holder == Some(id);
        for address in self.state.addresses.iter_mut_if(held) {
            (address.holder, address.lost_at) = (None, now);
        }
        // Evacuate calls that change address first, so that they land on addresses that survivors already hold, not on
        // one that its new holder may fail to acquire.
        self.evacuate_calls(id, None);
        self.assign_addresses();
        self.move_calls(id);
        self.state.batch.wakes.push(Wake::Cluster);
        Reply::Done
    }

    /// Resets a cluster bootstrapped from a backup. The backup's nodes are not members, and their calls cannot be
    /// resumed; each leaves its CDR. The far ends are not notified, because their calls may still be live in the
    /// original cluster.
    pub(crate) fn reset_after_restore(&mut self, rows: &mut dyn Rows) -> Reply {
        for address in self.state.addresses.iter_mut_if(|_| true) {
            address.holder = None;
            address.barred.clear();
            address.trouble = None;
        }
        self.state.nodes.remove_if(|_, _| true);
        let calls: Vec<CallId> = self.state.calls.keys().copied().collect();
        for call in calls {
            self.close_call(call, (Disposition::NodeLost, Cause::NODE_LOST));
        }
        let legs: Vec<_> = self.state.orphaned_legs.keys().copied().collect();
        self.orphaned_legs_released(&legs);
        self.state.compare = strowger_state::compare::CompareRow::default();
        self.state.batch.compare = true;
        // The new cluster has a different key, so its admin token differs anyway.
        self.state.meta.admin_renewals = 0;
        self.state.meta.key_saved = false;
        self.reprovision_after_restore(rows);
        self.clear_subscriptions();
        self.reset_jobs_after_restore();
        self.close_restored_jobs(rows);
        self.reset_removed_after_restore();
        // The backup may hold sessions that were revoked since.
        self.end_sessions(|_| true);
        self.event("cluster.refounded", "", []);
        self.state.batch.wakes.push(Wake::Cluster);
        Reply::Done
    }

    pub(crate) fn set_draining(&mut self, id: NodeId, on: bool) -> Result<(), Rejection> {
        let node = self.state.nodes.get_mut(&id);
        let node = node.ok_or_else(|| Rejection::NotFound(id.to_string()))?;
        node.draining = on;
        self.event("node.draining", id, [("draining", u64::from(on).into())]);
        self.state.batch.wakes.push(Wake::Cluster);
        Ok(())
    }

    /// Removes a node that is down. The request was already audited before the node left the Raft group, which precedes
    /// this command, so only a refusal is audited here.
    pub(crate) fn forget_node(&mut self, id: NodeId) -> Result<(), Rejection> {
        match self.state.nodes.get(&id) {
            None => return Err(Rejection::NotFound(id.to_string())),
            Some(node) if node.up => {
                return Err(Rejection::Conflict(format!("{id} is up")));
            }
            Some(_) => {}
        }
        self.state.nodes.remove(&id);
        self.state.batch.is_continued = true;
        self.event("node.removed", id, []);
        self.state.batch.wakes.push(Wake::Cluster);
        Ok(())
    }

    /// Moves idle addresses from the most to the least loaded node, so that a recovered node takes its share again. A
    /// draining node's addresses move together with their calls.
    pub(crate) fn rebalance(&mut self) {
        self.settle_groups();
        self.return_pinned_addresses();
        self.evacuate_draining_nodes();
        self.fail_back();
        // Each move reduces the imbalance, so one move per address always suffices.
        for _ in 0..self.state.addresses.len() {
            if !self.rebalance_one() {
                break;
            }
        }
        self.colocate_paired_addresses();
    }

    fn rebalance_one(&mut self) -> bool {
        let placement = self.placement();
        let Some((from, to)) = placement.imbalance() else {
            return false;
        };
        let own = self.calls_of(from).flat_map(|call| {
            let legs = call.legs.iter().filter(|leg| leg.is_live());
            let legs = legs.filter_map(|leg| leg.address);
            std::iter::once(call.address).chain(legs)
        });
        let in_use: BTreeSet<IpAddr> = own.map(|address| self.placement_lead(address)).collect();
        let idle = self
            .state
            .addresses
            .values()
            .filter(|row| row.holder == Some(from) && placement.may_rebalance(row, to))
            .filter(|row| row.follows.is_none() && !in_use.contains(&row.address))
            .filter(|row| !self.is_pinned(row.address))
            .min_by_key(|row| {
                // Prefer the addresses that the node held initially.
                let count = u32::try_from(self.state.nodes.len()).unwrap_or(1).max(1);
                let home = self.state.nodes.keys().nth(usize::try_from(row.place % count).unwrap_or(0));
                (home != Some(&to), row.place)
            })
            .map(|row| row.address);
        if let Some(address) = idle {
            self.move_address(address, to);
        }
        idle.is_some()
    }

    /// Applies a site configuration, preserving live calls and counters. `rollback` is the version being restored, if
    /// any.
    pub(crate) fn apply_site(
        &mut self,
        rows: &mut dyn Rows,
        apply: SiteApply,
        leaving: RemovalMode,
        rollback: Option<u64>,
    ) -> Reply {
        let tenant = apply.site.tenant.clone();
        let current = self.state.sites.get(&tenant).map_or(0, |row| row.version);
        // The change was prepared against `base`, so applying it to a later version could overwrite a concurrent
        // change.
        if apply.base != current {
            return Reply::Refused(Rejection::Stale);
        }
        if let Some(why) = self.site_address_error(&apply.site) {
            return Reply::Refused(Rejection::Conflict(why));
        }
        let version = current + 1;
        let site = Arc::clone(&apply.site);
        let row = SiteRow {
            version,
            applied_at: self.state.meta.now,
            site: apply.site,
            text: apply.text,
            tenures: match (leaving, rollback) {
                // A level-1 rollback does not specify the version that it restores.
                (RemovalMode::Kept, None) => self.tenures(&tenant),
                _ => Arc::new(self.tenures_after(&site, rollback)),
            },
            delegated_routes: self.delegated_routes_after(&site),
        };
        let before = self.state.sites.get(&tenant).map(|row| Arc::clone(&row.site));
        let gone = before.iter().flat_map(|site| site.extensions.keys());
        let gone = gone.filter(|one| !site.extensions.contains_key(one));
        for extension in gone.filter(|_| leaving == RemovalMode::Forgotten) {
            // Invalidate the password, in case the extension is added again later.
            let key = (tenant.clone(), extension.clone());
            self.state.batch.secrets.push((key, None));
        }
        self.reconcile_trunk_accounts(before.as_deref(), &site, leaving);
        self.reconcile_lookup_secrets(before.as_deref(), &site, leaving);
        for (extension, secret) in apply.secrets {
            self.state.batch.secrets.push(((tenant.clone(), extension), Some(secret)));
        }
        self.state.sites.insert(Arc::new(row));
        let removal = Removal { version, at: self.state.meta.now };
        // The next owner of a name that a rollback has freed inherits no data either.
        let data = if rollback.is_some() && self.has_level(3) { RemovalMode::Forgotten } else { leaving };
        self.retire_predecessors(rows, &site, removal, data);
        if let Some(version) = rollback {
            self.restore_removed(&site, version);
        }
        self.reconcile_hours(&tenant, &site, apply.times);
        self.site_queues(&tenant, &site);
        self.site_addresses(&site);
        self.site_registrations(&tenant, &site);
        self.reconcile_bindings(&tenant, &site);
        // A rollback can give an unchanged agent's name to another owner.
        let keeps_pools = self.has_level(3)
            && leaving == RemovalMode::Forgotten
            && before.as_deref().is_some_and(|old| has_same_pools(old, &site));
        if keeps_pools {
            self.remove_unlisted_agents(&tenant, &site);
            self.reset_signed_out_stations(&site);
        } else {
            self.site_agents(&tenant, &site);
        }
        self.reconcile_trunks(&site);
        self.reconcile_breakers(&site);
        self.reconcile_attempt_caps(before.as_deref(), &site);
        self.reconcile_usage(&site);
        self.reconcile_forwarding(&site, data);
        if data == RemovalMode::Forgotten {
            self.reconcile_mailboxes(&site, removal);
        }
        self.reconcile_subscriptions(&site);
        self.reconcile_phone_probes(&site);
        self.reconcile_callbacks(&site);
        self.reconcile_tokens(&site, data);
        self.reconcile_users(&site);
        self.retire_webhooks(rows, before.as_deref(), &site);
        self.reconcile_jobs(before.as_deref(), &site, leaving);
        self.reconcile_targets(before.as_deref(), &site);
        self.reconcile_case_owners(before.as_deref(), &site);
        self.reconcile_segment_rules(before.as_deref(), &site);
        self.reconcile_email_index(before.as_deref(), &site);
        self.reconcile_provisioning(&site, data);
        for queue in site.queues.keys() {
            let key = (tenant.clone(), Subject::Queue(queue.clone()));
            if !self.state.figures.contains_key(&key) {
                self.state.figures.insert(StatsRow::new(key.0, key.1));
            }
        }
        self.event("site.applied", &tenant, [("version", Value::from(version))]);
        self.state.batch.wakes.extend([Wake::Site(tenant), Wake::Cluster]);
        if keeps_pools {
            self.refresh_routing_requests();
        } else {
            self.rebuild_dispatch();
        }
        self.expire_loans();
        self.prune_memberships();
        self.recheck_recordings(|call| call.tenant == site.tenant);
        Reply::Site { version }
    }

    /// Retains the rows of removed objects. An object whose name passes to another owner is removed first.
    fn retire_predecessors(&mut self, rows: &dyn Rows, site: &Site, removal: Removal, leaving: RemovalMode) {
        let tenures = self.tenures(&site.tenant);
        let mut remaining = Cow::Borrowed(site);
        for handover in tenures.name_handovers(removal.version) {
            self.retain_handed_over(&site.tenant, handover, removal);
            let name = handover.name;
            match handover.kind {
                _ if !handover.is_reuse() => {}
                NameKind::Client => drop(remaining.to_mut().clients.remove(&name.into())),
                NameKind::Agent => drop(remaining.to_mut().agents.remove(&name.into())),
                NameKind::Extension => drop(remaining.to_mut().extensions.remove(&name.into())),
                NameKind::Team | NameKind::Queue | NameKind::Campaign => {}
            }
        }
        if self.has_level(2) {
            self.retain_removed(rows, &remaining, removal, leaving);
        }
        if let Cow::Owned(remaining) = remaining {
            self.site_registrations(&site.tenant, &remaining);
            self.site_agents(&site.tenant, &remaining);
            self.reconcile_usage(&remaining);
            self.reconcile_subscriptions(&remaining);
            self.reconcile_tokens(&remaining, leaving);
            self.reconcile_users(&remaining);
            self.reconcile_provisioning(&remaining, leaving);
        }
    }

    /// Ends the calls waiting in removed queues, which no agent would ever be offered.
    fn site_queues(&mut self, tenant: &TenantId, site: &Site) {
        let stranded: Vec<CallId> = self
            .state
            .waiting
            .iter()
            .filter(|((of, queue), _)| of == tenant && !site.queues.contains_key(queue))
            .flat_map(|(_, places)| places.values().copied())
            .collect();
        for call in stranded {
            self.announce_failure(call, (Disposition::Rejected, Cause::REMOVED));
        }
    }

    fn site_addresses(&mut self, site: &Site) {
        let in_use: BTreeSet<IpAddr> =
            self.state.calls.values().map(|call| self.placement_lead(call.address)).collect();
        // Addresses are cluster-wide: another tenant's site may list them too.
        let named: BTreeSet<IpAddr> =
            self.state.sites.values().flat_map(|row| &row.site.service_addresses).copied().collect();
        // A call anchored at an IPv4 address may have a party on the paired IPv6 address.
        let is_free = |row: &&AddressRow| {
            let mut used = std::iter::once(row.address).chain(row.follows);
            !named.contains(&row.address) && !used.any(|one| in_use.contains(&one))
        };
        let gone = self.state.addresses.values().filter(is_free);
        let gone: Vec<IpAddr> = gone.map(|row| row.address).collect();
        for address in &gone {
            self.state.addresses.remove(address);
        }
        let follows_none = |row: &AddressRow| row.follows.is_some_and(|one| gone.contains(&one));
        for row in self.state.addresses.iter_mut_if(follows_none) {
            row.follows = None;
        }
        for (place, address) in (0u32..).zip(&site.service_addresses) {
            let new = || AddressRow {
                address: *address,
                holder: None,
                epoch: 0,
                serial: 0,
                routed: false,
                lost_at: TimeMs::default(),
                place,
                barred: BTreeMap::new(),
                trouble: None,
                follows: None,
                membership: None,
            };
            let row = self.state.addresses.get_or_insert_with(address, new);
            row.place = place;
            row.routed = site.is_routed(*address);
            if site.takeover == FailoverMode::Address {
                // In this mode addresses move with their holder, whichever machine had them before.
                row.barred.retain(|_, why| *why != AddressBarReason::NotHere);
            }
        }
        self.plan_groups();
        let leads: BTreeMap<IpAddr, IpAddr> = dual_stack_pairs(&site.service_addresses).collect();
        let is_named = |row: &AddressRow| site.service_addresses.contains(&row.address);
        for row in self.state.addresses.iter_mut_if(|row| is_named(row) && row.membership.is_none()) {
            row.follows = leads.get(&row.address).copied();
        }
        self.assign_new_groups();
        self.assign_addresses();
    }

    fn remove_unlisted_agents(&mut self, tenant: &TenantId, site: &Site) {
        let unlisted = self.state.agents.keys_if(|(of, id), _| of == tenant && !site.agents.contains_key(id));
        for key in unlisted {
            // An agent on a call is kept, and removed by a site change after the call ends.
            let idle = self
                .state
                .agents
                .get(&key)
                .is_some_and(|agent| matches!(agent.activity, AgentActivity::Idle | AgentActivity::WrapUp(_)));
            if idle {
                self.count_agent_time(&key);
                self.leave_station(&key);
                let mut gone = self.state.agents.remove(&key);
                let draft = gone.as_mut().and_then(|agent| agent.workplace.draft.take());
                let left = draft.map(|draft| (key, draft));
                self.state.batch.cases.left_behind.extend(left);
                let wraps = |agent: &AgentRow| matches!(agent.activity, AgentActivity::WrapUp(_));
                let last = gone.filter(wraps).and_then(|agent| agent.workplace.last);
                let noted = &mut self.state.batch.own_crm.wrapped_up;
                noted.extend(last.map(|last| last.call));
            }
        }
    }

    /// Returns signed-out agents to their configured extensions, and writes no other row.
    fn reset_signed_out_stations(&mut self, site: &Site) {
        for (id, spec) in &site.agents {
            let agent = self.state.agents.get(&(site.tenant.clone(), id.clone()));
            if agent.is_none_or(|agent| agent.extension != spec.extension) {
                self.site_agent(&site.tenant, id, spec);
            }
        }
    }

    fn site_agents(&mut self, tenant: &TenantId, site: &Site) {
        self.remove_unlisted_agents(tenant, site);
        for (id, spec) in &site.agents {
            self.site_agent(tenant, id, spec);
        }
        // The change may have added or removed phones, so recompute every agent's state.
        for key in self.state.agents.keys_if(|key, _| key.0 == *tenant) {
            self.state.agents.mark_pending(&key);
        }
    }

    fn site_agent(&mut self, tenant: &TenantId, id: &AgentId, spec: &AgentSpec) {
        let key = (tenant.clone(), id.clone());
        let now = self.state.meta.now;
        let is_new = !self.state.agents.contains_key(&key);
        if !is_new && self.state.agents.get(&key).is_some_and(|agent| agent.signed_in) {
            // The agent is signed in: the station chosen at sign-in stays until sign-out.
            return;
        }
        self.leave_station(&key);
        let new = || AgentRow::new(tenant.clone(), id.clone(), now);
        let agent = self.state.agents.get_or_insert_with(&key, new);
        agent.extension.clone_from(&spec.extension);
        if is_new {
            agent.signed_in = spec.signed_in;
        }
        self.claim_agent_station(&key);
    }

    fn site_registrations(&mut self, tenant: &TenantId, site: &Site) {
        self.state
            .registrations
            .remove_if(|(of, extension), _| of == tenant && !site.extensions.contains_key(extension));
    }
}

//! State transitions for node membership, address rebalancing, and applying a site configuration.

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
use strowger_model::operations::removed_objects::Removal;
use strowger_model::ports::Rows;
use strowger_model::security::ownership::NameKind;
use strowger_model::site::preview::SitePreview;
use strowger_model::site::row::SiteRow;
use strowger_model::site::{AgentSpec, FailoverMode, Site};
use strowger_model::statistics::counters::{StatsRow, Subject};
use strowger_model::time::TimeMs;
use strowger_state::Wake;

use crate::Engine;

/// Whether to retain the passwords of extensions removed from the site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RemovalMode {
    /// Delete them with their extensions.
    Purge,
    /// Retain them in case the extensions are restored.
    Retain,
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
        let active_level = self.state.meta.feature_level;
        if level < active_level {
            let reason = format!("{id} reads feature level {level}, {active_level} is in force");
            return Reply::Refused(Rejection::Conflict(reason));
        }
        match self.state.nodes.get(&id) {
            Some(existing) if existing.diverged.is_some() => {
                let reason = format!("the state of {id} was found wrong; remove it and join anew");
                return Reply::Refused(Rejection::Conflict(reason));
            }
            // A delayed `NodeUp` from an earlier process must not displace its successor.
            Some(existing) if existing.incarnation > incarnation => {
                return Reply::Refused(Rejection::Stale);
            }
            Some(existing) if existing.incarnation == incarnation && existing.up && existing.witness == witness => {
                return Reply::Done;
            }
            Some(existing) if existing.incarnation == incarnation => {
                // It was declared down while still alive, so it may rejoin as the same incarnation.
            }
            // The new incarnation resumes the older one's calls.
            Some(_) | None => {}
        }
        if let Some(reason) = self.node_address_conflict(address) {
            return Reply::Refused(Rejection::Conflict(reason));
        }
        let mut deadlines = self.state.deadlines.iter();
        if self.state.nodes.is_empty() && !deadlines.any(|(_, deadline)| *deadline == Deadline::Events) {
            self.set_deadline_in(limits::EVENTS_PRUNE_INTERVAL_MS, Deadline::Events);
        }
        let existing = self.state.nodes.get(&id);
        let draining = existing.is_some_and(|existing| existing.draining);
        let is_new_incarnation = existing.is_some_and(|existing| existing.incarnation != incarnation);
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
            alarms: Vec::new(),
            host: existing.map(|existing| existing.host.clone()).unwrap_or_default(),
            witness,
            handover: None,
        };
        self.state.nodes.insert(row);
        self.event("node.up", id, [("address", address.to_string().into())]);
        // The host may have gained addresses in the meantime, so retry them. After an address conflict, the node probes
        // first and reports once the other machine stops answering.
        let should_retry = |row: &AddressRow| {
            let reason = row.barred.get(&id);
            reason.is_some_and(|reason| !matches!(reason, AddressBarReason::Conflict(_)))
        };
        for row in self.state.addresses.iter_mut_if(should_retry) {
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
        if is_new_incarnation || witness {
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
        // is frozen.
        if self.supported_level().map_or(level < 3, |supported| supported < level) {
            let reason = format!("a node does not read feature level {level}");
            return Reply::Refused(Rejection::Conflict(reason));
        }
        if level >= 3 && !self.has_level(3) {
            self.assume_inboxes_connected();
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
        // The node may have restarted since it was declared down, and the new incarnation must stay up.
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
            address.holder_error = None;
        }
        self.state.nodes.remove_if(|_, _| true);
        let calls: Vec<CallId> = self.state.calls.keys().copied().collect();
        for call in calls {
            self.close_call(call, (Disposition::NodeLost, Cause::NODE_LOST));
        }
        let legs: Vec<_> = self.state.orphaned_legs.keys().copied().collect();
        self.orphaned_legs_released(&legs);
        self.state.compare = strowger_state::divergence::CompareRow::default();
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

    /// Removes a node that is down. The request was already audited when the node left the Raft group, before this
    /// command, so only a refusal is audited here.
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
        self.evacuate_leaving_nodes();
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
        let used = self.calls_of(from).flat_map(|call| {
            let legs = call.legs.iter().filter(|leg| leg.is_live());
            let legs = legs.filter_map(|leg| leg.address);
            std::iter::once(call.address).chain(legs)
        });
        let in_use: BTreeSet<IpAddr> = used.map(|address| self.placement_lead(address)).collect();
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
                let home = self.state.nodes.keys().nth(usize::try_from(row.position % count).unwrap_or(0));
                (home != Some(&to), row.position)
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
        (apply, preview): (SiteApply, Option<Arc<SitePreview>>),
        mode: RemovalMode,
        rollback: Option<u64>,
    ) -> Reply {
        let tenant = apply.site.tenant.clone();
        let current = self.state.sites.get(&tenant).map_or(0, |row| row.version);
        // The change was prepared against `base`, so applying it to a later version could overwrite a concurrent
        // change.
        if apply.base != current {
            return Reply::Refused(Rejection::Stale);
        }
        if let Some(reason) = self.site_address_error(&apply.site) {
            return Reply::Refused(Rejection::Conflict(reason));
        }
        let version = current + 1;
        let site = Arc::clone(&apply.site);
        let row = SiteRow {
            version,
            applied_at: self.state.meta.now,
            site: apply.site,
            text: apply.text,
            ownership_history: match (mode, rollback) {
                // A level-1 rollback does not specify the version that it restores.
                (RemovalMode::Retain, None) => self.ownership_history(&tenant),
                _ => Arc::new(self.ownership_history_after(&site, rollback)),
            },
            delegated_routes: self.delegated_routes_after(&site),
            preview,
        };
        let old_site = self.state.sites.get(&tenant).map(|row| Arc::clone(&row.site));
        let removed = old_site.iter().flat_map(|site| site.extensions.keys());
        let removed = removed.filter(|extension| !site.extensions.contains_key(extension));
        for extension in removed.filter(|_| mode == RemovalMode::Purge) {
            // Invalidate the password, in case the extension is added again later.
            let key = (tenant.clone(), extension.clone());
            self.state.batch.secrets.push((key, None));
        }
        self.reconcile_trunk_accounts(old_site.as_deref(), &site, mode);
        self.reconcile_lookup_secrets(old_site.as_deref(), &site, mode);
        for (extension, secret) in apply.secrets {
            self.state.batch.secrets.push(((tenant.clone(), extension), Some(secret)));
        }
        self.state.sites.insert(Arc::new(row));
        let removal = Removal { version, at: self.state.meta.now };
        // When a rollback frees a name, purge its data too, so that the name's next owner inherits nothing.
        let data_mode = if rollback.is_some() && self.has_level(3) { RemovalMode::Purge } else { mode };
        self.retire_predecessors(rows, &site, removal, data_mode);
        if let Some(version) = rollback {
            self.restore_removed(&site, version);
        }
        self.reconcile_hours(&tenant, &site, apply.times);
        self.reconcile_queues(&tenant, &site);
        self.reconcile_addresses(&site);
        self.reconcile_registrations(&tenant, &site);
        self.reconcile_bindings(&tenant, &site);
        self.unregister_predecessors(old_site.as_deref(), &site);
        // A rollback can give an unchanged agent's name to another owner.
        let keeps_pools = self.has_level(3)
            && mode == RemovalMode::Purge
            && old_site.as_deref().is_some_and(|old| has_same_pools(old, &site));
        if keeps_pools {
            self.remove_unlisted_agents(&tenant, &site);
            self.reset_signed_out_stations(&site);
        } else {
            self.reconcile_agents(&tenant, &site);
        }
        self.reconcile_trunks(&site);
        self.reconcile_breakers(&site);
        self.reconcile_attempt_caps(old_site.as_deref(), &site);
        self.reconcile_usage(&site);
        self.reconcile_forwarding(&site, data_mode);
        if data_mode == RemovalMode::Purge {
            self.reconcile_mailboxes(&site, removal);
        }
        self.reconcile_subscriptions(&site);
        self.reconcile_phone_probes(&site);
        self.reconcile_callbacks(&site);
        self.reconcile_tokens(&site, data_mode);
        self.reconcile_users(&site);
        self.retire_webhooks(rows, old_site.as_deref(), &site);
        self.reconcile_jobs(old_site.as_deref(), &site, mode);
        self.reconcile_targets(old_site.as_deref(), &site);
        self.reconcile_case_owners(old_site.as_deref(), &site);
        self.reconcile_segment_rules(old_site.as_deref(), &site);
        self.reconcile_email_index(old_site.as_deref(), &site);
        self.reconcile_provisioning(&site, data_mode);
        for queue in site.queues.keys() {
            let key = (tenant.clone(), Subject::Queue(queue.clone()));
            if !self.state.stats.contains_key(&key) {
                self.state.stats.insert(StatsRow::new(key.0, key.1));
            }
        }
        self.event("site.applied", &tenant, [("version", Value::from(version))]);
        self.state.batch.wakes.extend([Wake::Site(tenant), Wake::Cluster]);
        if keeps_pools {
            self.refresh_routing_requests();
        } else {
            self.rebuild_dispatch();
        }
        self.expire_temporary_assignments();
        self.prune_memberships();
        self.recheck_recordings(|call| call.tenant == site.tenant);
        Reply::Site { version }
    }

    /// Retains the rows of objects removed from the site. An object whose name passes to another owner is treated as
    /// removed first.
    fn retire_predecessors(&mut self, rows: &dyn Rows, site: &Site, removal: Removal, mode: RemovalMode) {
        let ownership_history = self.ownership_history(&site.tenant);
        let mut remaining = Cow::Borrowed(site);
        for handover in ownership_history.name_handovers(removal.version) {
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
            self.retain_removed(rows, &remaining, removal, mode);
        }
        if let Cow::Owned(remaining) = remaining {
            self.reconcile_registrations(&site.tenant, &remaining);
            self.reconcile_agents(&site.tenant, &remaining);
            self.reconcile_usage(&remaining);
            self.reconcile_subscriptions(&remaining);
            self.reconcile_tokens(&remaining, mode);
            self.reconcile_users(&remaining);
            self.reconcile_provisioning(&remaining, mode);
        }
    }

    /// Ends the calls waiting in removed queues, which no agent would ever be offered.
    fn reconcile_queues(&mut self, tenant: &TenantId, site: &Site) {
        let stranded: Vec<CallId> = self
            .state
            .waiting
            .iter()
            .filter(|((key_tenant, queue), _)| key_tenant == tenant && !site.queues.contains_key(queue))
            .flat_map(|(_, positions)| positions.values().copied())
            .collect();
        for call in stranded {
            self.announce_failure(call, (Disposition::Rejected, Cause::REMOVED));
        }
    }

    fn reconcile_addresses(&mut self, site: &Site) {
        let in_use: BTreeSet<IpAddr> =
            self.state.calls.values().map(|call| self.placement_lead(call.address)).collect();
        // Addresses are cluster-wide: another tenant's site may list them too.
        let configured: BTreeSet<IpAddr> =
            self.state.sites.values().flat_map(|row| &row.site.service_addresses).copied().collect();
        // A call anchored at an IPv4 address may have a party on the paired IPv6 address.
        let is_free = |row: &&AddressRow| {
            let mut used = std::iter::once(row.address).chain(row.follows);
            !configured.contains(&row.address) && !used.any(|address| in_use.contains(&address))
        };
        let removed = self.state.addresses.values().filter(is_free);
        let removed: Vec<IpAddr> = removed.map(|row| row.address).collect();
        for address in &removed {
            self.state.addresses.remove(address);
        }
        let follows_removed = |row: &AddressRow| row.follows.is_some_and(|address| removed.contains(&address));
        for row in self.state.addresses.iter_mut_if(follows_removed) {
            row.follows = None;
        }
        for (position, address) in (0u32..).zip(&site.service_addresses) {
            let new = || AddressRow {
                address: *address,
                holder: None,
                epoch: 0,
                serial: 0,
                routed: false,
                lost_at: TimeMs::default(),
                position,
                barred: BTreeMap::new(),
                holder_error: None,
                follows: None,
                membership: None,
            };
            let row = self.state.addresses.get_or_insert_with(address, new);
            row.position = position;
            row.routed = site.is_routed(*address);
            if site.failover == FailoverMode::Address {
                // In this mode addresses move with their holder, whichever machine had them before.
                row.barred.retain(|_, reason| *reason != AddressBarReason::NotLocal);
            }
        }
        self.plan_groups();
        let leads: BTreeMap<IpAddr, IpAddr> = dual_stack_pairs(&site.service_addresses).collect();
        let is_configured = |row: &AddressRow| site.service_addresses.contains(&row.address);
        for row in self.state.addresses.iter_mut_if(|row| is_configured(row) && row.membership.is_none()) {
            row.follows = leads.get(&row.address).copied();
        }
        self.assign_new_groups();
        self.assign_addresses();
    }

    fn remove_unlisted_agents(&mut self, tenant: &TenantId, site: &Site) {
        let unlisted =
            self.state.agents.keys_if(|(key_tenant, id), _| key_tenant == tenant && !site.agents.contains_key(id));
        for key in unlisted {
            // An agent on a call is kept, and removed by a site change after the call ends.
            let idle = self
                .state
                .agents
                .get(&key)
                .is_some_and(|agent| matches!(agent.activity, AgentActivity::Idle | AgentActivity::WrapUp(_)));
            if idle {
                self.count_agent_time(&key);
                self.release_agent_station(&key);
                let mut removed = self.state.agents.remove(&key);
                let draft = removed.as_mut().and_then(|agent| agent.desktop.draft.take());
                let orphaned = draft.map(|draft| (key, draft));
                self.state.batch.cases.orphaned_drafts.extend(orphaned);
                let is_in_wrap_up = |agent: &AgentRow| matches!(agent.activity, AgentActivity::WrapUp(_));
                let last = removed.filter(is_in_wrap_up).and_then(|agent| agent.desktop.last);
                let wrapped_up = &mut self.state.batch.external_crm.wrapped_up;
                wrapped_up.extend(last.map(|last| last.call));
            }
        }
    }

    /// Returns signed-out agents to their configured extensions, and writes no other row.
    fn reset_signed_out_stations(&mut self, site: &Site) {
        for (id, spec) in &site.agents {
            let agent = self.state.agents.get(&(site.tenant.clone(), id.clone()));
            if agent.is_none_or(|agent| agent.extension != spec.extension) {
                self.reconcile_agent(&site.tenant, id, spec);
            }
        }
    }

    fn reconcile_agents(&mut self, tenant: &TenantId, site: &Site) {
        self.remove_unlisted_agents(tenant, site);
        for (id, spec) in &site.agents {
            self.reconcile_agent(tenant, id, spec);
        }
        // The change may have added or removed phones, so recompute every agent's state.
        for key in self.state.agents.keys_if(|key, _| key.0 == *tenant) {
            self.state.agents.mark_pending(&key);
        }
    }

    fn reconcile_agent(&mut self, tenant: &TenantId, id: &AgentId, spec: &AgentSpec) {
        let key = (tenant.clone(), id.clone());
        let now = self.state.meta.now;
        let is_new = !self.state.agents.contains_key(&key);
        if !is_new && self.state.agents.get(&key).is_some_and(|agent| agent.signed_in) {
            // The agent is signed in: the station chosen at sign-in stays until sign-out.
            return;
        }
        self.release_agent_station(&key);
        let new = || AgentRow::new(tenant.clone(), id.clone(), now);
        let agent = self.state.agents.get_or_insert_with(&key, new);
        agent.extension.clone_from(&spec.extension);
        if is_new {
            agent.signed_in = spec.signed_in;
        }
        self.claim_agent_station(&key);
    }

    fn reconcile_registrations(&mut self, tenant: &TenantId, site: &Site) {
        self.state
            .registrations
            .remove_if(|(key_tenant, extension), _| key_tenant == tenant && !site.extensions.contains_key(extension));
    }
}

//! Service addresses have new holders, because an incarnation of a node is over or the node is
//! being drained: their calls go on there. Where nodes cannot have each other's addresses, calls go
//! on at an address that another node has.
//!
//! Invariants: a call that goes on keeps its place, its agent, its times, the caller's leg and the
//! answered legs; phones that only rang are rung anew, because nobody knows how far they had come
//! (but see `continued_invite`); a call whose caller nobody could answer ends as `node_lost`.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crate::call::{
    CallRow, Cause, DesiredLegState, Disposition, ForwardInfo, LegRole, LegRow, ObservedLegState,
};
use crate::cluster::address::AddressRow;
use crate::cluster::orphaned_leg::OrphanedLegRow;
use crate::cluster::placement::Placement;
use crate::ids::{AgentId, CallId, Extension, LegId, NodeId, TrunkName};
use crate::limits;
use crate::operations::event::Value;
use crate::site::FailoverMode;
use crate::state::command::Reply;
use crate::state::{State, TenantKey, Wake};
use crate::trunk::rules::channels::DialOutError;

/// True while somebody we called rings.
pub(super) fn rings(call: &CallRow) -> bool {
    let mut ours = call.legs.iter().filter(|leg| leg.target.is_some());
    call.awaits_redial() || ours.any(|leg| leg.is_live() && leg.want != DesiredLegState::Answer)
}

/// The addresses without a holder, in the order in which they get one.
fn unheld(addresses: &BTreeMap<IpAddr, AddressRow>) -> Vec<IpAddr> {
    let rows = addresses.values().filter(|row| row.holder.is_none());
    let mut rows: Vec<(u32, IpAddr)> = rows.map(|row| (row.place, row.address)).collect();
    rows.sort_unstable();
    rows.into_iter().map(|(_, address)| address).collect()
}

/// A party that rang, and the extension that forwarded the call there, if one did.
type Rung = (LegRole, Option<ForwardInfo>);

/// Where a call goes on: a service address, its epoch, and its holder.
type Anchor = (IpAddr, u32, NodeId);

impl CallRow {
    /// Lets the call go on with another owner, or with another incarnation of its own.
    pub fn move_to(&mut self, (address, address_epoch, holder): Anchor) {
        // Above every epoch before, also when the other address has seen fewer holders.
        let epoch = address_epoch.max(self.epoch.saturating_add(1));
        (self.owner, self.epoch, self.moved) = (holder, epoch, true);
        (self.address, self.address_epoch) = (address, address_epoch);
        for leg in &mut self.legs {
            leg.address = None;
        }
    }
}

impl State {
    /// The calls that `heir` would get if `node` were declared down now, and where each would go on.
    /// This decides nothing: it lets a node get ready while the others still find out.
    pub fn failover_plan(&self, node: NodeId, heir: NodeId) -> Vec<(CallId, Anchor)> {
        let addresses = self.addresses_without(node);
        let anchor = |call: &CallRow| {
            if self.leaves_address(call) {
                return self.anchor_elsewhere(call.id, node);
            }
            let row = addresses.get(&call.address)?;
            Some((row.address, row.epoch, row.holder?))
        };
        let calls = self.calls_of(node).filter(|call| self.can_go_on(call));
        let calls = calls.filter_map(|call| Some((call.id, anchor(call)?)));
        calls.filter(|(_, (.., holder))| *holder == heir).collect()
    }

    /// The addresses as [`State::assign_addresses`] would leave them after the death of a node.
    fn addresses_without(&self, node: NodeId) -> BTreeMap<IpAddr, AddressRow> {
        let (mut nodes, mut addresses) = ((*self.nodes).clone(), (*self.addresses).clone());
        if let Some(failed) = nodes.get_mut(&node) {
            (failed.up, failed.since) = (false, self.meta.now);
        }
        for row in addresses.values_mut() {
            row.holder.take_if(|holder| *holder == node);
        }
        for address in unheld(&addresses) {
            let row = addresses.get(&address);
            let placement = Placement {
                nodes: &nodes,
                addresses: &addresses,
                ..self.placement()
            };
            let holder = row.and_then(|row| placement.next_holder(row));
            if let Some(row) = addresses.get_mut(&address).filter(|_| holder.is_some()) {
                (row.holder, row.epoch) = (holder, row.epoch + 1);
            }
        }
        addresses
    }

    /// Moves the calls of a node whose addresses have new holders, or are held by another
    /// incarnation of it.
    pub(crate) fn move_calls(&mut self, owner: NodeId) {
        let stays = |call: &&CallRow| {
            let row = self.addresses.get(&call.address);
            row.is_some_and(|row| row.holder == Some(owner) && row.epoch == call.address_epoch)
        };
        let calls = self.calls_of(owner).filter(|call| !stays(call));
        let calls: Vec<CallId> = calls.map(|call| call.id).collect();
        for id in calls {
            match self.successor(id) {
                Some(anchor) => self.move_call(id, anchor),
                None => {
                    self.orphan_legs(id);
                    self.close_call(id, (Disposition::NodeLost, Cause::NODE_LOST));
                }
            }
        }
    }

    /// Moves the calls of a node that leave their addresses, to addresses that others hold:
    /// those at one address, or all.
    pub(crate) fn evacuate_calls(&mut self, owner: NodeId, from: Option<IpAddr>) {
        let calls = self.calls_of(owner);
        let calls = calls.filter(|call| from.is_none_or(|from| call.address == from));
        let calls = calls.filter(|call| self.leaves_address(call) && self.can_go_on(call));
        let calls: Vec<CallId> = calls.map(|call| call.id).collect();
        for id in calls {
            if let Some(anchor) = self.anchor_elsewhere(id, owner) {
                self.move_call(id, anchor);
            }
        }
    }

    /// True for calls that go on at another address when their node dies or is drained,
    /// because the nodes cannot have each other's.
    fn leaves_address(&self, call: &CallRow) -> bool {
        let site = self.site(&call.tenant);
        site.is_some_and(|site| site.takeover == FailoverMode::Reinvite)
    }

    /// True when a site says that nodes may be unable to have this address.
    pub fn may_be_barred(&self, address: IpAddr) -> bool {
        let mut sites = self.sites.values().map(|row| &row.site);
        sites.any(|site| {
            site.takeover == FailoverMode::Reinvite && site.service_addresses.contains(&address)
        })
    }

    /// True if far ends surely reach a node at this address. Where nodes cannot have each other's
    /// addresses, the next holder of a dead node's address says within seconds that it cannot have it.
    pub fn is_address_reachable(&self, address: IpAddr) -> bool {
        let row = self.addresses.get(&address);
        let row = row.filter(|row| row.holder.is_some() && row.trouble.is_none());
        row.is_some_and(|row| {
            !self.may_be_barred(address)
                || self.meta.now.since(row.lost_at) >= limits::ADDRESS_SETTLED_MS
        })
    }

    /// Moves the calls and addresses of nodes that are being drained. An address with a call
    /// that nobody else could go on with stays until that is over, and one that no other node
    /// can have stays altogether.
    pub(crate) fn evacuate_draining_nodes(&mut self) {
        let leaving = self
            .nodes
            .values()
            .filter(|node| node.up && node.is_leaving());
        let leaving: Vec<NodeId> = leaving.map(|node| node.id).collect();
        for node in leaving {
            self.evacuate_calls(node, None);
            let held = self.addresses.values();
            let held = held.filter(|row| row.holder == Some(node) && !self.is_pinned(row.address));
            let held: Vec<IpAddr> = held.map(|row| row.address).collect();
            let mut moved = false;
            for address in held {
                // A call being cleared has its outcome already, and the next holder of the address
                // tells its far ends.
                let done = |call: &CallRow| call.is_over() || self.can_go_on(call);
                let free = |call: &CallRow| !self.moves_call(address, call) || done(call);
                // Where every node is drained an address would go round for ever.
                let rests = |holder: &NodeId| {
                    let holder = self.nodes.get(holder);
                    holder.is_some_and(|holder| !holder.is_leaving())
                };
                let holder = self.next_holder(address).filter(rests);
                if let Some(holder) = holder.filter(|holder| *holder != node)
                    && self.calls_of(node).all(free)
                {
                    self.move_address(address, holder);
                    moved = true;
                }
            }
            if moved {
                self.move_calls(node);
            }
        }
    }

    /// Where a call goes on; `None` when nobody can go on with it.
    fn successor(&self, id: CallId) -> Option<Anchor> {
        // A drain waits for a ringing customer-first call, so `can_go_on` excludes it.
        let survives =
            |call: &&CallRow| self.can_go_on(call) || self.continuable_leg(call).is_some();
        let call = self.calls.get(&id).filter(survives)?;
        let row = self.addresses.get(&call.address);
        let anchor = row.and_then(|row| Some((row.address, row.epoch, row.holder?)));
        anchor.or_else(|| {
            let leaves = self.leaves_address(call);
            leaves.then(|| self.anchor_elsewhere(id, call.owner))?
        })
    }

    /// An address that another node than this one holds, which is up and stays: for each call
    /// always the same, and for many calls each in turn.
    pub(crate) fn anchor_elsewhere(&self, id: CallId, than: NodeId) -> Option<Anchor> {
        let other = |holder: &NodeId| self.nodes.get(holder).filter(|_| *holder != than);
        let held = self.addresses.values().filter(|row| row.follows.is_none());
        let held = held.filter_map(|row| Some((row.address, row.epoch, row.holder?)));
        let up = |(.., holder): &Anchor| other(holder).is_some_and(|node| node.up);
        let mut held: Vec<Anchor> = held.filter(up).collect();
        let stays = |(.., holder): &Anchor| other(holder).is_some_and(|node| !node.is_leaving());
        // If the owner is dead, a draining node is better than none.
        let dead = !self.nodes.get(&than).is_some_and(|node| node.up);
        if !dead || held.iter().any(stays) {
            held.retain(stays);
        }
        // The rest of a failed node's zone may be dead too.
        let is_draining = !dead && self.nodes.get(&than).is_some_and(|node| node.is_leaving());
        let is_remote = |(.., holder): &Anchor| self.in_different_zones(*holder, than);
        if !is_draining && held.iter().any(is_remote) {
            held.retain(is_remote);
        }
        if self.has_several_networks() {
            let complete = self.outbound_anchors();
            let is_complete = |anchor: &Anchor| complete.iter().any(|row| row.address == anchor.0);
            if held.iter().any(is_complete) {
                held.retain(is_complete);
            }
        }
        let turn = usize::try_from(id.index() + u64::from(id.n())).unwrap_or(0);
        held.get(turn.checked_rem(held.len())?).copied()
    }

    /// The node that tells the far end of an orphaned leg that its call is over, and the address
    /// from which it does.
    pub fn orphaned_leg_owner(&self, row: &OrphanedLegRow) -> Option<(NodeId, IpAddr)> {
        if let Some(call) = self.calls.get(&row.call) {
            // The owner rings the same parties anew, and first ends the old ringing.
            return Some((call.owner, call.address));
        }
        let holder = self.holder(row.address);
        let holder = holder.map(|holder| (holder, row.address));
        holder.or_else(|| {
            let (address, _, holder) = self.anchor_elsewhere(row.call, NodeId::default())?;
            Some((holder, address))
        })
    }

    /// True when another node, or another incarnation of its own, can go on with a call.
    pub(crate) fn can_go_on(&self, call: &CallRow) -> bool {
        let caller = call.caller().is_some_and(LegRow::is_resumable) || call.is_originating();
        caller && call.stage.handler().survives_failover(call)
    }

    fn move_call(&mut self, id: CallId, anchor: Anchor) {
        let continued = self
            .calls
            .get(&id)
            .filter(|call| call.address == anchor.0)
            .and_then(|call| self.continuable_leg(call));
        let rung = self.ring_no_more(id, continued);
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        let epoch = call.epoch;
        if let Some(leg) = continued.and_then(|leg| call.leg_mut(leg)) {
            leg.invite_epoch.get_or_insert(epoch);
        }
        call.move_to(anchor);
        self.moved.insert(id);
        // A call that waits for `cps_out` is dialled at its deadline.
        let rings = call.is_ringing() && call.paced_since.is_none() || call.is_originating();
        let tenant = call.tenant.clone();
        let fields = [
            ("node", Value::from(call.owner.to_string())),
            ("address", call.address.to_string().into()),
            ("epoch", u64::from(call.epoch).into()),
        ];
        self.event("call.moved", id, fields);
        self.prune_monitors(id);
        if continued.is_some() {
            return;
        }
        if rings {
            self.ring_anew(id, tenant, &rung);
        } else {
            self.redial_added_parties(id, rung.iter().map(|(role, _)| role));
        }
    }

    /// Gives up the outgoing legs that nobody has answered: they become orphaned legs, whose far
    /// ends the new owner tells. Offers are taken back and count for nothing. Returns the parties
    /// that rang. The `continued` leg is left alone.
    fn ring_no_more(&mut self, id: CallId, continued: Option<LegId>) -> Vec<Rung> {
        let now = self.meta.now;
        let ours = |leg: &&LegRow| {
            leg.target.is_some() && leg.seen == ObservedLegState::Fresh && Some(leg.id) != continued
        };
        let has_any = |call: &&CallRow| call.legs.iter().any(|leg| ours(&leg));
        let Some(call) = self.calls.get(&id).filter(has_any).cloned() else {
            return Vec::new();
        };
        let mut rung: Vec<Rung> = Vec::new();
        for leg in call.legs.iter().filter(ours) {
            // The call goes on, and may ring here anew: nobody has missed it.
            self.orphan_leg(&call, leg, Cause::ELSEWHERE);
            if let LegRole::Agent(agent) = &leg.role {
                self.end_offer(id, agent);
            }
            if let Some(row) = self.calls.get_mut(&id).and_then(|row| row.leg_mut(leg.id)) {
                row.seen = ObservedLegState::Ended;
                row.ended_at = Some(now);
                row.cause = Some(Cause::NODE_LOST);
            }
            self.close_lost_bill(leg.id);
            self.joined.remove(&leg.id);
            self.untrack_outbound_leg(id, leg);
            self.vacate_leg(id, &leg.role);
            if leg.external.is_some() && matches!(leg.role, LegRole::Trunk(..)) {
                if leg.want == DesiredLegState::Alert
                    && let Some(ringing) = self.calls.get_mut(&id).and_then(CallRow::ringing_mut)
                {
                    ringing.redial.push(leg.id);
                }
                continue;
            }
            let who = (leg.role.clone(), leg.forwarded.clone());
            if !rung.contains(&who) {
                rung.push(who);
            }
        }
        for (role, _) in &rung {
            let LegRole::Agent(agent) = role else {
                continue;
            };
            let key: TenantKey<AgentId> = (call.tenant.clone(), agent.clone());
            let talks = self
                .calls
                .get(&id)
                .is_some_and(|row| Self::has_live_agent_leg(row, agent));
            if !talks {
                self.release_agent(&key, &call);
            }
        }
        rung
    }

    /// Rings the parties again that rang when the call moved.
    fn ring_anew(&mut self, id: CallId, tenant: crate::ids::TenantId, rung: &[Rung]) {
        if self.emergencies.contains(&id) {
            // Dialled again by the end of this command.
            self.undialled.insert(id);
            return self.forget_lost_attempt(id);
        }
        let mut failed = None;
        for (role, forwarded) in rung {
            let refused = match role {
                LegRole::Extension(extension) => {
                    let key: TenantKey<Extension> = (tenant.clone(), extension.clone());
                    let targets = self.extension_targets(&key);
                    self.add_legs(id, role, targets, forwarded.as_ref())
                }
                LegRole::Trunk(..) => {
                    self.forget_lost_attempt(id);
                    match self.dial_out(id, forwarded.clone()) {
                        Ok(()) => return,
                        // Its own channel is free once the far end has let go.
                        Err(DialOutError::Full) => {
                            return self.requeue_forward(id, forwarded.as_ref());
                        }
                        Err(DialOutError::Tried) => Some((Disposition::Failed, Cause::CONGESTION)),
                        Err(DialOutError::Limited(limit)) => {
                            Some((Disposition::Rejected, limit.cause()))
                        }
                    }
                }
                LegRole::Caller | LegRole::Agent(_) | LegRole::Supervisor(_) => None,
            };
            failed = failed.or(refused);
        }
        if !self.calls.get(&id).is_some_and(rings) && !self.advance_ring_group(id) {
            let lost = (Disposition::Failed, Cause::CONGESTION);
            self.end_or_recall(id, failed.unwrap_or(lost));
        }
    }

    /// The carrier has released a leg, so its phone is no longer busy with it. `None` unless it awaits a redial.
    fn redial_released_leg(&mut self, id: CallId, leg: LegId) -> Option<()> {
        let call = self.calls.get(&id)?;
        let index = call
            .ringing()?
            .redial
            .iter()
            .position(|lost| *lost == leg)?;
        let lost = call.leg(leg).cloned();
        self.calls.get_mut(&id)?.ringing_mut()?.redial.remove(index);
        if lost
            .and_then(|lost| self.redial_external(id, &lost))
            .is_none()
        {
            self.callee_legs_failed(id);
        }
        Some(())
    }

    /// A channel is free again: a call that has moved to another node may wait for it.
    pub(crate) fn retry_trunk(&mut self, id: CallId) {
        let waits = self
            .calls
            .get(&id)
            .is_some_and(|call| call.is_ringing() && !rings(call));
        let is_free = waits && !self.emergencies.contains(&id);
        if is_free && !self.follow_forward(id) && self.dial_out(id, None).is_err() {
            self.end_or_recall(id, (Disposition::Failed, Cause::CONGESTION));
        }
    }

    /// Forgets attempts over a trunk that ended with their node: they did not fail, so the same
    /// destination may be tried again.
    fn forget_lost_attempt(&mut self, id: CallId) {
        if let Some(call) = self.calls.get_mut(&id) {
            call.legs
                .retain(|leg| !(leg.is_outside_party() && leg.cause == Some(Cause::NODE_LOST)));
        }
    }

    /// The far ends of these orphaned legs have given a final answer.
    pub(crate) fn orphaned_legs_released(&mut self, legs: &[LegId]) -> Reply {
        for leg in legs {
            self.drop_orphaned_leg(*leg);
        }
        Reply::Done
    }

    /// The time of an orphaned leg is over: its channel is given back all the same.
    pub(crate) fn orphaned_leg_due(&mut self, leg: LegId) {
        if let Some((trunk, call)) = self.drop_orphaned_leg(leg) {
            self.warn_unconfirmed_release(&trunk, leg, call);
        }
    }

    fn drop_orphaned_leg(&mut self, leg: LegId) -> Option<(TenantKey<TrunkName>, CallId)> {
        let row = self.orphaned_legs.remove(&leg)?;
        let trunk = (row.tenant, row.trunk?);
        self.free_channel(&trunk, leg);
        if self.redial_released_leg(row.call, leg).is_none() {
            self.retry_trunk(row.call);
        }
        Some((trunk, row.call))
    }

    /// Gives every address without a holder to a node that is up.
    pub(crate) fn assign_addresses(&mut self) {
        for address in unheld(&self.addresses) {
            if let Some(holder) = self.holder_or_last_resort(address) {
                self.move_address(address, holder);
            }
        }
        self.colocate_paired_addresses();
    }

    /// Lets addresses that accompany others go where those are.
    pub(crate) fn colocate_paired_addresses(&mut self) {
        let rows = self.addresses.values().filter(|row| row.follows.is_some());
        let rows = rows.map(|row| {
            (
                row.address,
                row.holder,
                self.holder_or_last_resort(row.address),
            )
        });
        let astray: Vec<_> = rows.filter(|(_, now, next)| now != next).collect();
        for (address, before, next) in astray {
            if let Some(holder) = next {
                self.move_address(address, holder);
            } else if let Some(row) = self.addresses.get_mut(&address) {
                row.holder = None;
                self.batch.wakes.push(Wake::Cluster);
            }
            // It may have gone its own way before the present site, and have calls of its own.
            if let Some(before) = before {
                self.move_calls(before);
            }
        }
    }
}

//! Moves addresses and calls off nodes that are leaving service, without disturbing any call. See
//! [`strowger_model::cluster::handover`] for the rounds.
//!
//! Invariant: unless the handover is overdue, an address moves only at a moment when no leg would have to be redialled.

use std::net::IpAddr;

use strowger_model::call::{CallRow, LegRow, Transport};
use strowger_model::cluster::handover::{LegHandover, NodeHandover};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, LegId, NodeId};

use crate::Engine;

/// The longest round, and so the longest delay of a new INVITE.
const ROUND_MS: u64 = 2_000;
/// The pause between rounds, in which the deferred INVITEs are sent.
const PAUSE_MS: u64 = 1_000;
/// A drain waits this long for legs that cannot be handed over, and then redials them. It exceeds any usual ring time.
const DRAIN_WAIT_MS: u64 = 120_000;

impl Engine {
    /// An address with a call that cannot be resumed elsewhere stays until that call ends; one that no other node can
    /// hold does not move.
    pub(crate) fn evacuate_leaving_nodes(&mut self) {
        for node in self.state.nodes.keys_if(|_, node| node.up && (node.is_leaving() || node.handover.is_some())) {
            let is_leaving = self.state.nodes.get(&node).is_some_and(|row| row.is_leaving());
            let waiting = if is_leaving { self.evacuate_node(node) } else { None };
            self.advance_handover(node, waiting);
        }
    }

    /// Returns the addresses that need a handover round, or `None` if nothing waits for a leg in setup.
    fn evacuate_node(&mut self, node: NodeId) -> Option<Vec<IpAddr>> {
        let may_redial = !self.has_level(4) || self.is_handover_overdue(node);
        // An INVITE cannot continue from another address, so such a call moves before it rings or after it is answered.
        let index = self.state.meta.index;
        let was_sent = |leg: &LegRow| leg.is_in_setup() && leg.target.is_some() && leg.id.index() < index;
        self.evacuate_calls_if(node, |call| may_redial || !call.legs.iter().any(was_sent));
        let is_ringing = |call: &CallRow| self.changes_address_on_failover(call) && call.legs.iter().any(was_sent);
        let has_ringing_calls = !may_redial && self.calls_of(node).any(is_ringing);
        let held = self.state.addresses.keys_if(|_, row| row.holder == Some(node) && !self.is_pinned(row.address));
        let (mut has_moved, mut waiting) = (false, Vec::new());
        for address in held {
            // A call being cleared already has its outcome, and the address's next holder notifies its far ends.
            let is_movable = |call: &CallRow| call.is_over() || self.can_resume(call);
            let allows_move = |call: &CallRow| !self.moves_call(address, call) || is_movable(call);
            // If every node is draining, the address would otherwise move around forever.
            let is_staying = |holder: &NodeId| self.state.nodes.get(holder).is_some_and(|holder| !holder.is_leaving());
            let holder = self.next_holder(address).filter(is_staying);
            let Some(holder) = holder.filter(|holder| *holder != node && self.calls_of(node).all(allows_move)) else {
                continue;
            };
            let is_ready = || {
                let mut legs = self.legs_in_setup(node, address);
                legs.all(|(call, leg)| call.can_hand_over(leg)) && !self.is_pinned_by_setup(node, address)
            };
            if may_redial || !has_ringing_calls && is_ready() {
                self.move_address(address, holder);
                has_moved = true;
            } else {
                waiting.push(address);
            }
        }
        if has_moved {
            self.move_calls(node);
        }
        if has_ringing_calls { Some(Vec::new()) } else { Some(waiting).filter(|waiting| !waiting.is_empty()) }
    }

    /// Opens, extends or closes the node's round.
    fn advance_handover(&mut self, node: NodeId, waiting: Option<Vec<IpAddr>>) {
        let (now, previous) = (self.state.meta.now, self.state.nodes.get(&node).and_then(|row| row.handover));
        let mut next = None;
        let mut addresses = Vec::new();
        if let Some(waiting) = waiting {
            let mut handover = previous.unwrap_or(NodeHandover { since: now, changed_at: None, is_round_open: false });
            if handover.is_round_open {
                // New calls join first, so that their unsent INVITEs do not count as pinned.
                self.join_round(node, &waiting, false);
            }
            addresses = waiting;
            addresses.retain(|address| !self.is_pinned_by_setup(node, *address));
            let period_ms = |handover: &NodeHandover| if handover.is_round_open { ROUND_MS } else { PAUSE_MS };
            let is_due = handover.changed_at.is_none_or(|at| now.distance(at) >= period_ms(&handover));
            let should_be_open = !addresses.is_empty() && handover.is_round_open != is_due;
            if should_be_open != handover.is_round_open {
                (handover.is_round_open, handover.changed_at) = (should_be_open, Some(now));
                self.set_deadline_in(period_ms(&handover), Deadline::Handover);
            }
            if previous.is_none() {
                let wait_ms = self.handover_wait_ms(node);
                self.set_deadline_in(wait_ms, Deadline::Handover);
            }
            addresses.retain(|_| handover.is_round_open);
            next = Some(handover);
        }
        if previous.is_some() || next.is_some() {
            self.join_round(node, &addresses, true);
        }
        if next != previous
            && let Some(row) = self.state.nodes.get_mut(&node)
        {
            row.handover = next;
        }
    }

    /// Adds the calls with a leg in setup at these addresses to the round. With `is_exclusive`, all other calls leave it.
    fn join_round(&mut self, node: NodeId, addresses: &[IpAddr], is_exclusive: bool) {
        let changed = self.calls_of(node).filter(|call| {
            let is_included =
                call.emergency.is_none() && addresses.iter().any(|address| self.moves_call(*address, call));
            match call.handover_round {
                Some(_) => is_exclusive && !is_included,
                None => is_included && call.legs.iter().any(LegRow::is_in_setup),
            }
        });
        let (changed, index): (Vec<CallId>, _) = (changed.map(|call| call.id).collect(), self.state.meta.index);
        for id in changed {
            if let Some(call) = self.state.calls.get_mut(&id) {
                call.handover_round = call.handover_round.is_none().then_some(index);
                for leg in &mut call.legs {
                    leg.handover.take_if(|report| *report != LegHandover::Pinned);
                }
            }
        }
    }

    pub(crate) fn record_handover(&mut self, id: CallId, leg: LegId, round: u64, report: Option<LegHandover>) {
        let call = self.state.calls.get_mut_untracked(&id).filter(|call| call.handover_round == Some(round));
        if let Some(leg) = call.and_then(|call| call.leg_mut(leg)).filter(|leg| leg.is_in_setup()) {
            leg.handover = report;
        }
    }

    fn legs_in_setup(&self, node: NodeId, address: IpAddr) -> impl Iterator<Item = (&CallRow, &LegRow)> {
        let calls = self.calls_of(node).filter(move |call| self.moves_call(address, call) && !call.is_over());
        calls.flat_map(|call| call.legs.iter().filter(|leg| leg.is_in_setup()).map(move |leg| (call, leg)))
    }

    /// True if no round could free the address now. An emergency call's INVITE is never deferred, and a phone's
    /// connection to the address breaks whichever node is ringing it.
    fn is_pinned_by_setup(&self, node: NodeId, address: IpAddr) -> bool {
        let is_connected_here = |leg: &LegRow| {
            let flow = leg.target.as_ref().and_then(|target| target.flow.as_ref());
            leg.is_in_setup()
                && flow.is_some_and(|flow| {
                    flow.transport != Transport::Udp
                        && self.placement_lead(flow.local.ip()) == self.placement_lead(address)
                })
        };
        let mut outside_round = self.state.calls.values().filter(|call| call.handover_round.is_none());
        self.legs_in_setup(node, address)
            .any(|(call, leg)| call.emergency.is_some() || leg.handover == Some(LegHandover::Pinned))
            || outside_round.any(|call| call.legs.iter().any(is_connected_here))
    }

    fn is_handover_overdue(&self, node: NodeId) -> bool {
        let handover = self.state.nodes.get(&node).and_then(|row| row.handover);
        handover.is_some_and(|handover| self.state.meta.now.distance(handover.since) >= self.handover_wait_ms(node))
    }

    /// A full or degraded node fails new calls for as long as it keeps an address, so it gets a single round.
    fn handover_wait_ms(&self, node: NodeId) -> u64 {
        let is_impaired = self.state.nodes.get(&node).is_some_and(|row| row.is_impaired());
        if is_impaired { ROUND_MS } else { DRAIN_WAIT_MS }
    }
}

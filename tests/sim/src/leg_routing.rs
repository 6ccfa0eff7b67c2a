//! Handles messages for legs that are not on this node: they are forwarded to the call's owner, wait for the leg to be
//! resumed, or match nothing. Also terminates the orphaned legs of ended calls.

use std::net::IpAddr;
use std::sync::atomic::Ordering;

use strowger_model::call::LegRow;
use strowger_model::ids::{LegId, NodeId};
use strowger_state::State;

use crate::legs::{FromPbx, parse_checkpoint};
use crate::phones::FromPhone;
use crate::world::{Event, LegTimer, Sender, World};

/// Lookup retries for a leg that is being resumed, as in the daemon.
const LOOKUP_RETRIES: u32 = 20;
/// Delay between those retries, in ms.
const LOOKUP_RETRY_MS: u64 = 10;

impl World {
    /// Delivers a phone's message to the node that has bound the address.
    pub fn deliver_to_pbx(&mut self, far: u64, message: &FromPhone) {
        let Some(address) = self.far_ends.get(&far).map(|far| far.address) else {
            return;
        };
        // An incarnation that has not bound the address yet has no socket there.
        let node = self.route.get(&address).copied();
        let Some(node) = node.filter(|node| self.has_bound(*node, address)) else {
            return;
        };
        self.deliver_to_node(node, far, message, false);
    }

    /// Delivers a phone's message to this node, possibly forwarded by another.
    pub fn deliver_to_node(&mut self, number: u64, far: u64, message: &FromPhone, forwarded: bool) {
        let Some(node) = self.nodes.get_mut(&number) else {
            return;
        };
        let Some(incarnation) = node.process.as_ref().map(|incarnation| incarnation.incarnation) else {
            return;
        };
        if node.frozen {
            let event = Event::ToNode(number, far, message.clone(), forwarded);
            return node.deferred.push(event);
        }
        self.add_trace(&format!("node {number} <- far end {far}: {message:?}"));
        self.handle_phone_message(number, incarnation, far, message, (forwarded, 0));
    }

    /// Records which incarnation received a far end's hangup.
    fn record_end_received(&mut self, far: u64, receiver: (u64, u64), message: &FromPhone) {
        if let Some(far) = self.far_ends.get_mut(&far)
            && message.is_end()
            && !far.is_live()
        {
            far.end_received_by = Some(receiver);
        }
    }

    /// Handles a phone's message in an incarnation.
    pub fn handle_phone_message(
        &mut self,
        node: u64,
        incarnation: u64,
        far: u64,
        message: &FromPhone,
        (forwarded, retries): (bool, u32),
    ) {
        let leg = self.far_ends.get(&far).and_then(|far| far.leg);
        let Some(process) = self.process_mut(node, incarnation) else {
            return;
        };
        if let Some(leg) = leg
            && process.legs.get(&leg).is_some_and(|sim_leg| sim_leg.far == Some(far))
        {
            self.record_end_received(far, (node, incarnation), message);
            return self.handle_leg_message(node, incarnation, leg, message);
        }
        let admitting = process.admitting.contains(&far);
        let rejected_status = process.rejected.get(&far).map(|rejection| rejection.status);
        if matches!(message, FromPhone::AckFailure)
            && let Some(rejection) = process.rejected.get(&far)
        {
            rejection.is_acked.store(true, Ordering::Release);
        }
        match message {
            FromPhone::Invite if admitting || is_failover_pending(&process.state.read(), node, far) => return,
            FromPhone::Invite => {
                return match rejected_status {
                    Some(status) => self.reply(node, incarnation, far, FromPbx::Final(status)),
                    None => self.admit(node, incarnation, far),
                };
            }
            FromPhone::Cancel if admitting => {
                if let Some(far) = self.far_ends.get_mut(&far) {
                    far.cancelled_early = true;
                }
                return self.reply(node, incarnation, far, FromPbx::CancelOk);
            }
            FromPhone::Cancel => return self.reply(node, incarnation, far, FromPbx::NoSuchCall),
            // The previous node also rejected the INVITE.
            FromPhone::AckFailure => {
                if let Some(far) = self.far_ends.get_mut(&far).filter(|_| admitting) {
                    far.cancelled_early = true;
                }
                return;
            }
            _ => {}
        }
        let Some(leg) = leg else {
            return self.reply(node, incarnation, far, FromPbx::NoSuchCall);
        };
        let (owner, applied) = {
            let Some(process) = self.process_mut(node, incarnation) else {
                return;
            };
            let state = process.state.read();
            let call = state.calls.values().find(|call| call.leg(leg).is_some());
            (call.map(|call| call.owner), state.meta.index)
        };
        match owner {
            Some(NodeId(owner)) if owner != node => {
                if !forwarded && self.can_reach(node, owner) {
                    let delay = self.link_delay();
                    let event = Event::ToNode(owner, far, message.clone(), true);
                    self.schedule(delay, event);
                }
            }
            None if leg.index() <= applied => self.handle_unknown_leg(node, incarnation, (leg, far), message),
            // The leg is being resumed here, or this node has not applied its call yet.
            _ if retries < LOOKUP_RETRIES => {
                let sender = Sender { node, incarnation, leg, far };
                let retry = LegTimer::RetryLookup(message.clone(), retries + 1);
                self.schedule(LOOKUP_RETRY_MS, Event::LegTimer(sender, retry));
            }
            _ => self.handle_unknown_leg(node, incarnation, (leg, far), message),
        }
    }

    /// Sends a message that belongs to no local leg.
    pub fn reply(&mut self, node: u64, incarnation: u64, far: u64, message: FromPbx) {
        let sender = Sender { node, incarnation, leg: LegId::default(), far };
        self.transmit(sender, message, 0);
    }

    /// Handles a message for a leg that exists on no node.
    fn handle_unknown_leg(&mut self, node: u64, incarnation: u64, (leg, far): (LegId, u64), message: &FromPhone) {
        let has_lease = self.has_lease(node);
        let Some(process) = self.process_mut(node, incarnation) else {
            return;
        };
        let (has_ended, is_orphaned) = {
            let state = process.state.read();
            let mut calls = state.calls.values();
            let live = calls.any(|call| call.leg(leg).is_some_and(LegRow::is_live));
            let has_ended = leg.index() <= state.meta.index && !live && has_lease;
            (has_ended, state.orphaned_legs.contains_key(&leg))
        };
        if has_ended && matches!(message, FromPhone::Final(_)) {
            self.reply(node, incarnation, far, FromPbx::AckFailure);
        }
        match message {
            FromPhone::Bye | FromPhone::Hold(_) | FromPhone::Refresh => {
                self.reply(node, incarnation, far, FromPbx::NoSuchCall);
            }
            FromPhone::Answer if has_ended => {
                self.reply(node, incarnation, far, FromPbx::Ack);
                self.reply(node, incarnation, far, FromPbx::Bye(u32::MAX));
            }
            // The node acknowledges an error response only if it knows that the leg has ended. Otherwise it ignores the
            // response, and the phone retransmits it.
            FromPhone::Final(_) if !has_ended => {}
            FromPhone::Final(_) | FromPhone::ByeOk | FromPhone::NoSuchCall if is_orphaned => {
                if let Some(process) = self.process_mut(node, incarnation) {
                    process.released.insert(leg);
                }
            }
            _ => {}
        }
    }

    /// Terminates the orphaned legs that this node is responsible for.
    pub fn terminate_orphaned_legs(&mut self, node: u64, incarnation: u64) {
        let Some(process) = self.process_mut(node, incarnation) else {
            return;
        };
        let rows: Vec<(LegId, u32, Option<u64>, IpAddr)> = {
            let state = process.state.read();
            process.terminating.retain(|leg| state.orphaned_legs.contains_key(leg));
            let owned = state.orphaned_legs.values().filter(|row| {
                state.holder(row.address) == Some(NodeId(node))
                    && process.bound.contains(&row.address)
                    && !process.terminating.contains(&row.leg)
            });
            let far = |bytes: &Option<Vec<u8>>| bytes.as_deref().and_then(parse_checkpoint);
            owned.map(|row| (row.leg, row.epoch, far(&row.checkpoint), row.address)).collect()
        };
        process.terminating.extend(rows.iter().map(|row| row.0));
        for (leg, epoch, dialog, _) in rows {
            let message = match dialog {
                Some(_) => FromPbx::Bye(epoch + 1),
                None => FromPbx::Cancel(epoch),
            };
            let far = dialog.or_else(|| self.far_end_by_leg.get(&leg).copied());
            self.add_trace(&format!("node {node} terminates orphaned {leg} at far end {far:?}"));
            if let Some(far) = far {
                self.reply(node, incarnation, far, message);
            }
        }
    }
}

/// True if the node has taken over this caller's call. Like the daemon, it drops a retransmitted INVITE until it has
/// resumed the leg, because that INVITE would start a second call.
fn is_failover_pending(state: &State, node: u64, far: u64) -> bool {
    let mut callers = state.moved_calls().filter(|call| call.owner == NodeId(node)).filter_map(|call| call.caller());
    callers.any(|leg| leg.is_live() && leg.sip_call_id == format!("far-{far}"))
}

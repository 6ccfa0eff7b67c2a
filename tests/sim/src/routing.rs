//! Handles messages for legs that are not on this node: they are forwarded to the call's owner, wait for the leg to be
//! resumed, or match nothing. Also terminates the orphaned legs of ended calls.

use std::net::IpAddr;
use std::sync::atomic::Ordering;

use strowger_model::call::LegRow;
use strowger_model::ids::{LegId, NodeId};

use crate::exchange::{FromExchange, far_of};
use crate::phones::FromPhone;
use crate::world::{Duty, Event, Sender, World};

/// Lookup retries for a leg that is being resumed, as in the daemon.
const LOOKS: u32 = 20;
/// Delay between those retries, in ms.
const LOOK_AGAIN: u64 = 10;

impl World {
    /// Delivers a phone's message to the node that has bound the address.
    pub fn arrive(&mut self, far: u64, message: &FromPhone) {
        let Some(address) = self.fars.get(&far).map(|far| far.address) else {
            return;
        };
        // An incarnation that has not bound the address yet has no socket there.
        let node = self.route.get(&address).copied();
        let Some(node) = node.filter(|node| self.has_bound(*node, address)) else {
            return;
        };
        self.arrive_at(node, far, message, false);
    }

    /// Delivers a phone's message to this node, possibly forwarded by another.
    pub fn arrive_at(&mut self, number: u64, far: u64, message: &FromPhone, forwarded: bool) {
        let Some(node) = self.nodes.get_mut(&number) else {
            return;
        };
        let Some(life) = node.life.as_ref().map(|life| life.incarnation) else {
            return;
        };
        if node.frozen {
            let event = Event::AtNode(number, far, message.clone(), forwarded);
            return node.held.push(event);
        }
        self.note(&format!("node {number} <- far end {far}: {message:?}"));
        self.take_in_message(number, life, far, message, (forwarded, 0));
    }

    /// Records which incarnation received a far end's hangup.
    fn heard_end(&mut self, far: u64, by: (u64, u64), message: &FromPhone) {
        if let Some(far) = self.fars.get_mut(&far)
            && message.is_end()
            && !far.is_live()
        {
            far.heard_by = Some(by);
        }
    }

    /// Handles a phone's message in an incarnation.
    pub fn take_in_message(
        &mut self,
        node: u64,
        life: u64,
        far: u64,
        message: &FromPhone,
        (forwarded, looks): (bool, u32),
    ) {
        let leg = self.fars.get(&far).and_then(|far| far.leg);
        let Some(own) = self.life(node, life) else {
            return;
        };
        if let Some(leg) = leg
            && own.legs.get(&leg).is_some_and(|entry| entry.far == Some(far))
        {
            self.heard_end(far, (node, life), message);
            return self.signal(node, life, leg, message);
        }
        let admitting = own.admitting.contains(&far);
        let refused = own.refused.get(&far).map(|refusal| refusal.status);
        if matches!(message, FromPhone::AckRefusal)
            && let Some(refusal) = own.refused.get(&far)
        {
            refusal.known.store(true, Ordering::Release);
        }
        match message {
            FromPhone::Invite if admitting => return,
            FromPhone::Invite => {
                return match refused {
                    Some(status) => self.reply(node, life, far, FromExchange::Final(status)),
                    None => self.admit(node, life, far),
                };
            }
            FromPhone::Cancel if admitting => {
                if let Some(far) = self.fars.get_mut(&far) {
                    far.withdrawn = true;
                }
                return self.reply(node, life, far, FromExchange::TakenBack);
            }
            FromPhone::Cancel => return self.reply(node, life, far, FromExchange::Gone),
            // The previous node also rejected the INVITE.
            FromPhone::AckRefusal => {
                if let Some(far) = self.fars.get_mut(&far).filter(|_| admitting) {
                    far.withdrawn = true;
                }
                return;
            }
            _ => {}
        }
        let Some(leg) = leg else {
            return self.reply(node, life, far, FromExchange::Gone);
        };
        let (owner, applied) = {
            let Some(own) = self.life(node, life) else {
                return;
            };
            let state = own.state.read();
            let call = state.calls.values().find(|call| call.leg(leg).is_some());
            (call.map(|call| call.owner), state.meta.index)
        };
        match owner {
            Some(NodeId(owner)) if owner != node => {
                if !forwarded && self.is_open(node, owner) {
                    let travel = self.travel();
                    let event = Event::AtNode(owner, far, message.clone(), true);
                    self.after(travel, event);
                }
            }
            None if leg.index() <= applied => self.nowhere(node, life, (leg, far), message),
            // The leg is being resumed here, or this node has not applied its call yet.
            _ if looks < LOOKS => {
                let sender = Sender { node, life, leg, far };
                let seek = Duty::Seek(message.clone(), looks + 1);
                self.after(LOOK_AGAIN, Event::Duty(sender, seek));
            }
            _ => self.nowhere(node, life, (leg, far), message),
        }
    }

    /// Sends a message that belongs to no local leg.
    pub fn reply(&mut self, node: u64, life: u64, far: u64, message: FromExchange) {
        let sender = Sender { node, life, leg: LegId::default(), far };
        self.leave(sender, message, 0);
    }

    /// Handles a message for a leg that exists on no node.
    fn nowhere(&mut self, node: u64, life: u64, (leg, far): (LegId, u64), message: &FromPhone) {
        let has_lease = self.has_lease(node);
        let Some(own) = self.life(node, life) else {
            return;
        };
        let (over, orphaned_leg) = {
            let state = own.state.read();
            let mut calls = state.calls.values();
            let live = calls.any(|call| call.leg(leg).is_some_and(LegRow::is_live));
            let over = leg.index() <= state.meta.index && !live && has_lease;
            (over, state.orphaned_legs.contains_key(&leg))
        };
        if over && matches!(message, FromPhone::Final(_)) {
            self.reply(node, life, far, FromExchange::AckRefusal);
        }
        match message {
            FromPhone::Bye | FromPhone::Change(_) | FromPhone::Refresh => {
                self.reply(node, life, far, FromExchange::Gone);
            }
            FromPhone::Answer if over => {
                self.reply(node, life, far, FromExchange::Ack);
                self.reply(node, life, far, FromExchange::Bye(u32::MAX));
            }
            // A node that may not acknowledge an error response ignores it, and the phone retransmits.
            FromPhone::Final(_) if !over => {}
            FromPhone::Final(_) | FromPhone::Done | FromPhone::Gone if orphaned_leg => {
                if let Some(own) = self.life(node, life) {
                    own.released.insert(leg);
                }
            }
            _ => {}
        }
    }

    /// Terminates the orphaned legs that this node is responsible for.
    pub fn tell_orphaned_legs(&mut self, node: u64, life: u64) {
        let Some(own) = self.life(node, life) else {
            return;
        };
        let rows: Vec<(LegId, u32, Option<u64>, IpAddr)> = {
            let state = own.state.read();
            own.told.retain(|leg| state.orphaned_legs.contains_key(leg));
            let mine = state.orphaned_legs.values().filter(|row| {
                state.holder(row.address) == Some(NodeId(node))
                    && own.bound.contains(&row.address)
                    && !own.told.contains(&row.leg)
            });
            let far = |bytes: &Option<Vec<u8>>| bytes.as_deref().and_then(far_of);
            mine.map(|row| (row.leg, row.epoch, far(&row.checkpoint), row.address)).collect()
        };
        own.told.extend(rows.iter().map(|row| row.0));
        for (leg, epoch, dialog, _) in rows {
            let message = match dialog {
                Some(_) => FromExchange::Bye(epoch + 1),
                None => FromExchange::Cancel(epoch),
            };
            let far = dialog.or_else(|| self.far_of.get(&leg).copied());
            self.note(&format!("node {node} terminates orphaned {leg} at far end {far:?}"));
            if let Some(far) = far {
                self.reply(node, life, far, message);
            }
        }
    }
}

//! A call's endpoints as shown in call lists. A row's caller and dialled number never change, but a party can be
//! replaced, by a transfer or when another party answers.

use strowger_model::call::{CallRow, Caller, LegRole, LegRow};
use strowger_model::ids::Extension;
use strowger_model::pbx::transfer::TransferProgress;

use crate::State;

/// The party at one end of a call, or the destination that the other end is waiting for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallEndpoint {
    /// Its number, or the name of a queue.
    pub number: String,
    /// The extension's name, or the one received with the call; may be empty.
    pub name: String,
    /// True if this party is the call's customer, if it has one.
    pub is_customer: bool,
    pub is_answered: bool,
}

/// The ends of a call whose party has changed since the call began.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChangedEndpoints {
    /// The party that replaced the caller.
    pub from: Option<CallEndpoint>,
    /// The party that replaced the callee.
    pub to: Option<CallEndpoint>,
}

impl State {
    /// The parties that have replaced a call's original caller and callee.
    pub fn changed_endpoints(&self, call: &CallRow) -> ChangedEndpoints {
        let Some(first) = call.caller() else {
            return ChangedEndpoints::default();
        };
        // The other end of a conference room is the room.
        let peer = call.peers(first.id).find(|_| call.room().is_none());
        let other = peer.or_else(|| call.leg(call.consulting_leg()?));
        if other.is_none() && call.last_effective_transfer().is_none() {
            return ChangedEndpoints::default();
        }
        let is_agent = matches!(first.role, LegRole::Agent(_));
        let was_called = !call.is_origin(first) && (is_agent || call.is_dialled(first));
        let is_reversed = was_called || other.is_some_and(|other| call.is_origin(other));
        let (from, to) = if is_reversed { (other, Some(first)) } else { (Some(first), other) };
        let changed = |leg: Option<&LegRow>, is_same: fn(&CallRow, &LegRow) -> bool| match leg {
            Some(leg) => (!is_same(call, leg)).then(|| self.endpoint_at(call, leg)),
            None => self.pending_endpoint(call),
        };
        ChangedEndpoints { from: changed(from, CallRow::is_origin), to: changed(to, CallRow::is_dialled) }
    }

    pub fn endpoint_at(&self, call: &CallRow, leg: &LegRow) -> CallEndpoint {
        let is_external = |leg: &&LegRow| match leg.role {
            LegRole::Caller => call.from.extension.is_none() || call.callback.is_some(),
            LegRole::Trunk(..) => leg.answered_at.is_some() && leg.external.is_none(),
            LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Supervisor(_) => false,
        };
        let external = call.legs.iter().filter(is_external);
        let party = self.party_at(call, leg);
        CallEndpoint {
            name: self.display_name(call, &party),
            number: party.number,
            is_customer: external.map(|leg| leg.id).min() == Some(leg.id),
            is_answered: leg.answered_at.is_some(),
        }
    }

    /// The queue in which a transferred party is waiting, or the number that is ringing for it.
    fn pending_endpoint(&self, call: &CallRow) -> Option<CallEndpoint> {
        let last = call.last_effective_transfer()?;
        let queue_entry = call.queue_entry.as_ref().filter(|_| call.is_waiting());
        let number = match (queue_entry, last.progress) {
            (Some(queue_entry), _) => queue_entry.queue.as_str(),
            (None, TransferProgress::Recalling(_)) => last.by.as_str(),
            (None, TransferProgress::Ringing | TransferProgress::Finished(_)) => last.to.as_str(),
        };
        Some(CallEndpoint {
            number: number.to_owned(),
            name: self.display_name(call, &Caller::from_extension(Extension::from(number))),
            is_customer: false,
            is_answered: false,
        })
    }
}

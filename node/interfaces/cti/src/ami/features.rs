//! Call parking, conference rooms, voicemail counts and recording.

use strowger_api::{Action, ops};
use strowger_model::time::TimeMs;

use super::Manager;
use super::call_actions::requested_channel;
use super::channel::{Channel, bridged, find, live_channels};
use super::events::Events;
use super::filter::Class;
use super::message::{Message, Request};
use super::response::{Outcome, Response};
use crate::view::{Call, Change, Update};

/// All slots form one lot, under Asterisk's default name.
const LOT: &str = "default";

impl Manager {
    /// Parks `Channel` on behalf of its peer.
    pub(super) async fn park(&self, request: &Request, response: &mut Response) -> Outcome {
        let calls = self.session.calls();
        let parkee = requested_channel(&calls, request).map_err(|_| "Channel does not exist")?;
        let parker = match *bridged(parkee.call).as_slice() {
            [this, peer] | [peer, this] if this.leg.id == parkee.leg.id && peer.leg.extension.is_some() => peer,
            _ => return Err("Park action failed: the channel is not connected to an extension".into()),
        };
        if !self.session.can_transfer_as(parker.leg)? {
            return Err("Permission denied".into());
        }
        let (slot, by) = (request.get("ParkingSpace"), parker.leg.extension.as_ref().map(ToString::to_string));
        let call = parkee.call.id.to_string();
        self.session.command(Action::CallPark { call, slot: slot.map(str::to_owned), by }).await?;
        response.done("Park successful")
    }

    pub(super) fn parked_calls(&self, response: &mut Response) -> Outcome {
        let (now, calls) = (self.session.authorize(ops::call_list::OPERATION)?.now(), self.session.calls());
        response.start_list("Parked calls will follow");
        for call in calls.iter().filter(|call| call.row.parked_slot().is_some()) {
            put_parked(&mut response.item("ParkedCall"), call, now);
        }
        response.end_list("ParkedCallsComplete")
    }

    pub(super) fn conference_parties(&self, request: &Request, response: &mut Response) -> Outcome {
        let name = request.get("Conference").ok_or("No Conference name provided.")?;
        let (now, calls) = (self.session.authorize(ops::call_list::OPERATION)?.now(), self.session.calls());
        let rooms = Vec::from_iter(calls.iter().filter_map(|call| {
            let conference = call.row.conference()?;
            Some((call, conference, conference.room.as_deref()?))
        }));
        let missing = if rooms.is_empty() { "No active conferences." } else { "No Conference by that name found." };
        let (call, conference, _) = rooms.into_iter().find(|(.., room)| *room == name).ok_or(missing)?;
        let (moderation, yes) = (conference.moderation.as_deref(), |is_set| if is_set { "Yes" } else { "No" });
        response.start_list("Confbridge user list will follow");
        for channel in conference.parties.iter().filter_map(|leg| find(call, *leg)) {
            let own = moderation.and_then(|room| room.participants.get(&channel.leg.id));
            let is_moderator = own.is_some_and(|own| own.is_moderator);
            let guest = moderation.filter(|_| !is_moderator);
            response
                .item("ConfbridgeList")
                .put("Conference", name)
                .put("Admin", yes(is_moderator))
                .put("MarkedUser", yes(is_moderator))
                .put("WaitMarked", yes(guest.is_some_and(|room| room.is_waiting)))
                .put("EndMarked", "No")
                .put("EndMarkedAny", "No")
                .put("Waiting", yes(guest.is_some_and(|room| room.is_waiting)))
                .put("Muted", yes(own.is_some_and(|own| own.is_muted) || guest.is_some_and(|room| room.is_all_muted)))
                .put("AnsweredTime", channel.row.answered_at.map_or(0, |at| now.since(at) / 1_000))
                .channel("", channel);
        }
        response.end_list("ConfbridgeListComplete")
    }

    /// As in Asterisk, an unknown mailbox is empty.
    pub(super) fn mailbox_count(&self, request: &Request, response: &mut Response) -> Outcome {
        let mailbox = request.get("Mailbox").ok_or("Mailbox not specified")?;
        let name = mailbox.split('@').next().unwrap_or_default();
        let found =
            self.session.authorize(ops::mailbox_list::OPERATION)?.mailboxes().into_iter().find(|own| own.name == name);
        let (new, old) = found.map_or((0, 0), |found| (found.new, found.played));
        response
            .success()
            .put("Message", "Mailbox Message Count")
            .put("Mailbox", mailbox)
            .put("UrgMessages", 0)
            .put("NewMessages", new)
            .put("OldMessages", old);
        Ok(())
    }

    /// Handles `MixMonitor` and `StopMixMonitor`.
    pub(super) async fn record(&self, request: &Request, on: bool, response: &mut Response) -> Outcome {
        let call = requested_channel(&self.session.calls(), request)?.call.id.to_string();
        self.session.command(Action::CallRecord { call, on }).await?;
        response.success();
        Ok(())
    }
}

fn parkee(call: &Call) -> Option<Channel<'_>> {
    live_channels(call).find(|channel| call.row.is_caller_leg(channel.row))
}

fn put_parked(message: &mut Message<'_>, call: &Call, now: TimeMs) {
    let (Some(parked), transfer) = (call.row.parked(), call.row.transfers.last()) else { return };
    message
        .channel("Parkee", parkee(call))
        .put("ParkerDialString", transfer.map(|last| format!("PJSIP/{}", last.by)).unwrap_or_default())
        .put("Parkinglot", LOT)
        .put("ParkingSpace", &parked.slot)
        .put("ParkingTimeout", parked.until.since(now) / 1_000)
        .put("ParkingDuration", transfer.map_or(0, |last| now.since(last.at) / 1_000));
}

pub(super) fn parking_events(update: &Update, events: &mut Events) {
    for Change { before, after } in &update.calls {
        let was_parked = before.as_deref().filter(|call| call.row.parked_slot().is_some());
        match (was_parked, after.row.parked_slot().is_some() && !after.is_over) {
            (None, true) => put_parked(&mut events.add(Class::Call, "ParkedCall"), after, update.at),
            (Some(call), false) => {
                let name = match call.row.parked() {
                    Some(parked) if update.at >= parked.until => "ParkedCallTimeOut",
                    _ if parkee(after).is_none() => "ParkedCallGiveUp",
                    _ => "UnParkedCall",
                };
                put_parked(&mut events.add(Class::Call, name), call, update.at);
            }
            (None, false) | (Some(_), true) => {}
        }
    }
}

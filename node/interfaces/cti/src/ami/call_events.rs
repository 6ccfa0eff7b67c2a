//! Derives channel, dial, bridge, transfer and queue events from a call's state before and after a log entry, in
//! Asterisk's order. It keeps no state of its own.

mod dial;

use std::collections::BTreeMap;
use std::fmt::Display;

use strowger_model::call::{Cause, Disposition, QueueEntry};
use strowger_model::ids::LegId;
use strowger_model::pbx::transfer::{Transfer, TransferProgress};
use strowger_model::time::TimeMs;

use self::dial::{begin_dial, emit_dial_application, emit_new_account_code};
use super::cause::{UNDEFINED, cause_text, hangup_cause};
use super::channel::{
    ACCOUNT_CODE, Channel, ChannelState, INTERNAL, RECORDING, bridge_id, bridged, channels, find, live_channels,
    main_channel, variables,
};
use super::events::Events;
use super::filter::Class;
use super::members::member_names;
use super::message::Message;
use crate::view::{Call, Update};

/// Live channels across all calls in an update, since a leg may move between calls.
type LiveChannels<'u> = BTreeMap<LegId, Channel<'u>>;

struct Transition<'u> {
    at: TimeMs,
    before: Option<&'u Call>,
    after: &'u Call,
    live_before: &'u LiveChannels<'u>,
    live_after: &'u LiveChannels<'u>,
    old_bridge: Vec<Channel<'u>>,
    new_bridge: Vec<Channel<'u>>,
}

pub(super) fn translate(update: &Update, events: &mut Events) {
    let live_before = live_channel_map(update.calls.iter().filter_map(|change| change.before.as_deref()));
    let live_after = live_channel_map(update.calls.iter().map(|change| &*change.after));
    let transitions = update.calls.iter().map(|change| Transition {
        at: update.at,
        before: change.before.as_deref(),
        after: &change.after,
        live_before: &live_before,
        live_after: &live_after,
        old_bridge: change.before.as_deref().map(bridged).unwrap_or_default(),
        new_bridge: bridged(&change.after),
    });
    let transitions: Vec<Transition<'_>> = transitions.collect();
    // A channel leaves one bridge before it enters another.
    for transition in &transitions {
        transition.emit_hangup_requests(events);
        let is_transfer = transition.emit_transfer(events).is_some();
        transition.emit_agent_complete(is_transfer, events);
        transition.leave_bridge(events);
        transition.emit_dial_times(events);
    }
    for transition in &transitions {
        transition.emit_progress(events);
    }
}

fn live_channel_map<'u>(calls: impl Iterator<Item = &'u Call>) -> LiveChannels<'u> {
    calls.flat_map(live_channels).map(|channel| (channel.leg.id, channel)).collect()
}

impl<'u> Transition<'u> {
    fn emit_progress(&self, events: &mut Events) {
        let new: Vec<Channel<'u>> = channels(self.after).filter(|channel| self.is_new(*channel)).collect();
        let is_dialled = |channel: &Channel<'_>| {
            channel.leg.is_outgoing && main_channel(self.after).is_none_or(|main| main.leg.id != channel.leg.id)
        };
        for channel in new.iter().filter(|channel| !is_dialled(channel)) {
            events.begin_call(self.after.id);
            emit_new_channel(*channel, events);
        }
        self.emit_variables(events);
        let ended: Vec<Channel<'u>> = self
            .continuing()
            .filter(|channel| !channel.is_ringing() && self.previous(*channel).is_some_and(Channel::is_ringing))
            .collect();
        self.end_dials(&ended, events);
        if ended.iter().any(|channel| channel.leg.is_answered) {
            events.place_originate_result(self.after.id);
        }
        self.leave_queue(events);
        for channel in
            live_channels(self.after).filter(|channel| !channel.leg.is_outgoing && channel.state == ChannelState::Up)
        {
            if self.previous(channel).is_none_or(|old| old.state != ChannelState::Up) {
                events.add_for(Class::Call, "Newstate", channel);
            }
        }
        self.join_queue(events);
        emit_dial_application(&new, events);
        for channel in new.iter().copied().filter(|channel| channel.leg.is_outgoing) {
            if is_dialled(&channel) {
                emit_new_channel(channel, events);
            }
            begin_dial(channel, events);
            if !channel.is_ringing() {
                self.end_dials(&[channel], events);
            }
        }
        self.emit_identity_changes(events);
        self.emit_agent_connect(events);
        self.enter_bridge(events);
        self.emit_holds(events);
        for channel in self.continuing().chain(new).filter(|channel| !self.live_after.contains_key(&channel.leg.id)) {
            emit_hangup(channel, events);
        }
    }

    fn emit_hangup_requests(&self, events: &mut Events) {
        for channel in self.continuing().filter(|channel| channel.has_hung_up()) {
            let cause = hangup_cause(channel);
            let mut event = events.add_for(Class::Call, "HangupRequest", channel);
            if cause.q850 != UNDEFINED {
                event.put("Cause", cause.q850).tech_cause(cause);
            }
        }
    }

    fn emit_holds(&self, events: &mut Events) {
        for channel in live_channels(self.after) {
            let was_holding = self.previous(channel).is_some_and(Channel::is_holding);
            if channel.is_holding() && !was_holding {
                events.add_for(Class::Call, "Hold", channel).put("MusicClass", "default");
            } else if was_holding && !channel.is_holding() {
                events.add_for(Class::Call, "Unhold", channel);
            }
        }
    }

    fn previous(&self, channel: Channel<'_>) -> Option<Channel<'u>> {
        self.live_before.get(&channel.leg.id).copied()
    }

    /// The latest state of a channel that belonged to this call before the update.
    fn current(&self, old: Channel<'u>) -> Channel<'u> {
        self.live_after.get(&old.leg.id).copied().or_else(|| find(self.after, old.leg.id)).unwrap_or(old)
    }

    /// The current state of the previously live channels.
    fn continuing(&self) -> impl Iterator<Item = Channel<'u>> {
        self.before.into_iter().flat_map(live_channels).map(move |old| self.current(old))
    }

    /// Whether the channel first appears in this update. This includes a rejected call, which begins and ends within
    /// one log entry.
    fn is_new(&self, channel: Channel<'_>) -> bool {
        let id = channel.leg.id;
        let is_transient = channel.row.started_at == self.at
            && !self.live_after.contains_key(&id)
            && self.before.is_none_or(|call| call.leg(id).is_none());
        !self.live_before.contains_key(&id) && (channel.leg.is_live() || is_transient)
    }

    fn emit_variables(&self, events: &mut Events) {
        let Some(channel) = main_channel(self.after) else {
            return;
        };
        if self.before.and_then(main_channel).is_none() {
            emit_var_set(channel, "STROWGER_CALL", self.after.id, events);
        }
        let old = self.before.filter(|call| main_channel(call).is_some()).map(variables).unwrap_or_default();
        let mut new = variables(self.after);
        for name in old.keys() {
            new.entry(name.clone()).or_default();
        }
        for (name, value) in new.iter().filter(|(name, value)| old.get(*name) != Some(*value)) {
            if name == RECORDING && !value.is_empty() {
                emit_application(channel, "MixMonitor", value, events);
            }
            emit_var_set(channel, name, value, events);
        }
    }

    fn leave_queue(&self, events: &mut Events) -> Option<()> {
        let (before, after) = (self.before?, self.after);
        let queue_entry = active_queue_entry(before)
            .filter(|old| active_queue_entry(after).is_none_or(|new| new.order != old.order))?;
        let caller = self.current(channels(before).next()?);
        let is_same_entry = after.row.queue_entry.as_ref().is_some_and(|new| new.order == queue_entry.order);
        let (position, count) = match is_same_entry {
            true => (after.position, after.queue_length),
            false => (before.position, before.queue_length.saturating_sub(1)),
        };
        if matches!(after.row.ending, Some((Disposition::Abandoned, _))) {
            let dialled_s = self.at.since(caller.leg.started_at) / 1_000;
            emit_var_set(caller, "DIALEDTIME", dialled_s, events);
            emit_var_set(caller, "ANSWEREDTIME", 0, events);
            emit_var_set(caller, "ABANDONED", "TRUE", events);
            events
                .add_for(Class::Agent, "QueueCallerAbandon", caller)
                .put("Queue", &queue_entry.queue)
                .put("Position", position)
                .put("OriginalPosition", before.first_position)
                .put("HoldTime", self.at.since(queue_entry.entered_at) / 1_000);
        }
        events
            .add_for(Class::Agent, "QueueCallerLeave", caller)
            .put("Queue", &queue_entry.queue)
            .put("Position", position)
            .put("Count", count);
        Some(())
    }

    fn join_queue(&self, events: &mut Events) -> Option<()> {
        let queue_entry = active_queue_entry(self.after)
            .filter(|new| self.before.and_then(active_queue_entry).is_none_or(|old| old.order != new.order))?;
        let caller = channels(self.after).next()?;
        emit_application(caller, "Queue", queue_entry.queue.as_str(), events);
        events
            .add_for(Class::Agent, "QueueCallerJoin", caller)
            .put("Queue", &queue_entry.queue)
            .put("Position", self.after.position)
            .put("Count", self.after.queue_length);
        Some(())
    }

    fn emit_agent_connect(&self, events: &mut Events) {
        for agent in channels_not_in(&self.new_bridge, &self.old_bridge) {
            if let Some(mut event) = agent_event("AgentConnect", agent, events) {
                let answered_at = agent.row.answered_at.unwrap_or(self.at);
                event
                    .put("HoldTime", wait_s(agent.call))
                    .put("RingTime", answered_at.since(agent.leg.started_at) / 1_000);
            }
        }
    }

    fn emit_agent_complete(&self, is_transfer: bool, events: &mut Events) {
        let has_caller_left =
            channels(self.after).next().is_some_and(|caller| !caller.leg.is_live() && caller.cleared_with().is_none());
        let reason = match (is_transfer, has_caller_left) {
            (true, _) => "transfer",
            (false, true) => "caller",
            (false, false) => "agent",
        };
        for agent in channels_not_in(&self.old_bridge, &self.new_bridge) {
            if let Some(mut event) = agent_event("AgentComplete", agent, events) {
                let talk_ms = self.at.since(agent.call.row.answered_at.unwrap_or(self.at));
                event.put("HoldTime", wait_s(agent.call)).put("TalkTime", talk_ms / 1_000).put("Reason", reason);
            }
        }
    }

    fn leave_bridge(&self, events: &mut Events) {
        let mut size = self.old_bridge.len();
        for channel in channels_not_in(&self.old_bridge, &self.new_bridge) {
            size -= 1;
            events.add(Class::Call, "BridgeLeave").bridge("", self.after, size).channel("", channel);
        }
        if !self.old_bridge.is_empty() && self.new_bridge.is_empty() {
            events.add(Class::Call, "BridgeDestroy").bridge("", self.after, 0);
        }
    }

    fn enter_bridge(&self, events: &mut Events) {
        if self.old_bridge.is_empty() && !self.new_bridge.is_empty() {
            events.add(Class::Call, "BridgeCreate").bridge("", self.after, 0);
        }
        let mut entering = channels_not_in(&self.new_bridge, &self.old_bridge);
        while let Some(channel) = entering.pop() {
            events
                .add(Class::Call, "BridgeEnter")
                .bridge("", self.after, self.new_bridge.len() - entering.len())
                .channel("", channel);
        }
    }

    /// Reports a transfer once the transferor has dropped out.
    fn emit_transfer(&self, events: &mut Events) -> Option<()> {
        let old = committed_transfer(self.before?);
        let transfer = committed_transfer(self.after)
            .filter(|new| old.is_none_or(|old| (old.leg, old.at) != (new.leg, new.at)))?;
        let transferor = *self.old_bridge.iter().find(|channel| channel.leg.id == transfer.leg)?;
        let transferee = *self.old_bridge.iter().find(|channel| channel.leg.id != transfer.leg)?;
        if !transfer.is_attended && transfer.consult.is_none() {
            events
                .add(Class::Call, "BlindTransfer")
                .put("Result", "Success")
                .channel("Transferer", transferor)
                .channel("Transferee", transferee)
                .bridge("", self.after, 2)
                .put("IsExternal", "Yes")
                .put("Context", INTERNAL)
                .put("Extension", &self.after.transferred_to);
        } else if !self.after.row.is_over() {
            // An attended transfer merges two calls; only the surviving call emits the event.
            let mut consult =
                self.live_before.values().copied().filter(|channel| Some(channel.call.id) == transfer.consult);
            let second =
                consult.find(|channel| channel.leg.extension == transferor.leg.extension).unwrap_or(transferor);
            let target = live_channels(self.after)
                .filter(|channel| ![transfer.leg, transferee.leg.id].contains(&channel.leg.id))
                .max_by_key(|channel| channel.leg.is_answered);
            events
                .add(Class::Call, "AttendedTransfer")
                .put("Result", "Success")
                .channel("OrigTransferer", transferor)
                .bridge("Orig", self.after, 2)
                .channel("SecondTransferer", second)
                .bridge("Second", second.call, 2)
                .channel("Transferee", transferee)
                .channel("TransferTarget", target)
                .put("IsExternal", "Yes")
                .put("DestType", "Bridge")
                .put("DestBridgeUniqueid", bridge_id(self.after));
        }
        Some(())
    }
}

fn emit_new_channel(channel: Channel<'_>, events: &mut Events) {
    // Connectors recognise a dialled channel by the extension `s`.
    let fresh = match channel.leg.is_outgoing {
        true => Channel { exten: "s", ..channel.with_state(ChannelState::Down) },
        false => channel.with_state(ChannelState::Ring).unconnected(),
    };
    events.add_for(Class::Call, "Newchannel", fresh);
    if channel.call.variables.contains_key(ACCOUNT_CODE) {
        emit_new_account_code(fresh, "", events);
    }
}

fn emit_application(channel: Channel<'_>, name: &str, argument: &str, events: &mut Events) {
    events
        .add_for(Class::Dialplan, "Newexten", channel)
        .put("Extension", channel.exten)
        .put("Application", name)
        .put("AppData", argument);
}

fn emit_var_set(channel: Channel<'_>, name: &str, value: impl Display, events: &mut Events) {
    events.add_for(Class::Dialplan, "VarSet", channel).put("Variable", name).put("Value", value);
}

fn emit_hangup(channel: Channel<'_>, events: &mut Events) {
    let cause = hangup_cause(channel);
    events.end_setup(channel.call.id);
    // Asterisk sends this when a channel's dialplan ends.
    if channel.state != ChannelState::Ringing && channel.dialled_by().is_none() {
        events.add_for(Class::Call, "SoftHangupRequest", channel).put("Cause", Cause::NORMAL.q850).tech_cause(cause);
    }
    events
        .add_for(Class::Call, "Hangup", channel)
        .put("Cause", cause.q850)
        .put("Cause-txt", cause_text(cause.q850))
        .tech_cause(cause);
}

/// Starts an agent event, or returns `None` if the channel is not a queue agent's.
fn agent_event<'e>(name: &str, agent: Channel<'_>, events: &'e mut Events) -> Option<Message<'e>> {
    let queue_entry = agent.call.row.queue_entry.as_ref().filter(|_| agent.leg.agent.is_some())?;
    let (member, interface) = member_names(&agent.leg.member, &agent.leg.name, agent.endpoint());
    let mut event = events.add(Class::Agent, name);
    event
        .channel("", agent.dialled_by())
        .channel("Dest", agent)
        .put("Queue", &queue_entry.queue)
        .put("Interface", &interface)
        .put("MemberName", member);
    Some(event)
}

fn channels_not_in<'u>(channels: &[Channel<'u>], from: &[Channel<'_>]) -> Vec<Channel<'u>> {
    channels.iter().copied().filter(|channel| from.iter().all(|other| other.leg.id != channel.leg.id)).collect()
}

fn active_queue_entry(call: &Call) -> Option<&QueueEntry> {
    call.row.queue_entry.as_ref().filter(|_| call.queue.is_some())
}

fn wait_s(call: &Call) -> u64 {
    call.row
        .answered_at
        .zip(call.row.queue_entry.as_ref())
        .map_or(0, |(answered_at, queue_entry)| answered_at.since(queue_entry.entered_at) / 1_000)
}

fn committed_transfer(call: &Call) -> Option<&Transfer> {
    call.row.transfers.last().filter(|last| {
        call.row.consulting_leg().is_none()
            && matches!(last.progress, TransferProgress::Ringing | TransferProgress::Finished(Cause::NORMAL))
    })
}

/// The `DialStatus` of a channel that has stopped ringing.
pub(super) fn dial_status(channel: Channel<'_>) -> &'static str {
    let has_caller_left = channel
        .call
        .row
        .ending
        .is_some_and(|(disposition, cause)| disposition != Disposition::NoAnswer && cause != Cause::NO_ANSWER);
    let is_replaced = channel.call.row.legs.iter().any(|other| other.predecessor == Some(channel.leg.id));
    match (channel.cleared_with(), channel.leg.ended.map(|cause| cause.status)) {
        (Some(Cause::ANSWERED_ELSEWHERE), _) => "CANCEL",
        _ if channel.leg.is_answered && !channel.row.answered_late => "ANSWER",
        (_, Some(486 | 600 | 603)) => "BUSY",
        (Some(_), _) if has_caller_left || is_replaced => "CANCEL",
        (Some(_), _) | (None, Some(480)) => "NOANSWER",
        (None, None | Some(200..=399 | 487)) => "CANCEL",
        (None, Some(500..=599)) => "CONGESTION",
        (None, Some(_)) => "CHANUNAVAIL",
    }
}

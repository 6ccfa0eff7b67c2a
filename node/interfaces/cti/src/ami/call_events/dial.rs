//! Outbound dial reporting: dial events, caller ID changes and the variables set by Dial().

use strowger_model::call::LegRole;

use super::{Transition, agent_event, channels_not_in, dial_status, emit_application, emit_var_set};
use crate::ami::channel::{Channel, ChannelState, live_channels};
use crate::ami::events::Events;
use crate::ami::filter::Class;
use crate::ami::message::Message;

pub(super) fn begin_dial(channel: Channel<'_>, events: &mut Events) {
    let (caller, fresh) = (channel.dialled_by(), channel.with_state(ChannelState::Down));
    if caller.is_some() {
        // A trunk has no caller ID until it is dialled.
        if !channel.is_internal() {
            emit_new_caller_id(fresh, events);
        }
        events.add_for(Class::Call, "NewConnectedLine", fresh);
    }
    events.end_setup(channel.call.id);
    // Asterisk's Queue() dials a member's full interface, so its dial string has a technology prefix.
    let technology = agent_event("AgentCalled", fresh, events).map_or("", |_| "PJSIP/");
    dial_event("DialBegin", caller, fresh, events)
        .put("DialString", format_args!("{technology}{}", channel.dial_string()));
    // A 180 Ringing response is not replicated, so a channel is reported as ringing as soon as its INVITE is sent.
    let ringing = channel.with_state(ChannelState::Ringing);
    events.add_for(Class::Call, "Newstate", ringing);
    dial_event("DialState", caller, ringing, events).put("DialStatus", "RINGING");
}

/// Emits a single Dial() application event that lists all newly dialled channels other than queue members.
pub(super) fn emit_dial_application(new: &[Channel<'_>], events: &mut Events) {
    let dialled = || new.iter().filter(|channel| !is_queue_member(**channel) && channel.dialled_by().is_some());
    if let Some(caller) = dialled().find_map(|channel| channel.dialled_by()) {
        let targets: Vec<String> = dialled().map(|channel| format!("PJSIP/{}", channel.dial_string())).collect();
        emit_application(caller, "Dial", &targets.join("&"), events);
    }
}

impl<'u> Transition<'u> {
    /// Emits DialEnd for channels that stopped ringing in the same update.
    pub(super) fn end_dials(&self, ended: &[Channel<'u>], events: &mut Events) {
        for channel in ended {
            self.end_dial(*channel, events);
        }
        if let Some(&last) = ended.last()
            && !is_queue_member(last)
            && ended.iter().all(|channel| dial_status(*channel) != "ANSWER")
            && !self.continuing().any(Channel::is_ringing)
            && let Some(caller) = self.caller_of(last)
        {
            emit_var_set(caller, "DIALSTATUS", dial_status(last), events);
        }
    }

    fn end_dial(&self, channel: Channel<'u>, events: &mut Events) {
        let (status, caller) = (dial_status(channel), self.caller_of(channel));
        if status == "ANSWER" {
            events.add_for(Class::Call, "Newstate", channel);
            if let Some(caller) = caller.filter(|_| !is_queue_member(channel)) {
                emit_var_set(caller, "DIALSTATUS", status, events);
            }
        }
        dial_event("DialEnd", caller, channel, events).put("DialStatus", status);
        if !matches!(status, "ANSWER" | "CANCEL")
            && let Some(mut event) = agent_event("AgentRingNoAnswer", channel, events)
        {
            event.put("RingTime", self.at.since(channel.leg.started_at));
        }
    }

    /// The channel that dialled `channel`, in its previous state, because the caller is answered only after DialEnd.
    fn caller_of(&self, channel: Channel<'u>) -> Option<Channel<'u>> {
        let old = self.previous(channel).unwrap_or(channel).dialled_by()?;
        Some(self.current(old).with_state(old.state))
    }

    /// Sets the variables that Dial() and Queue() set when the bridge ends.
    pub(super) fn emit_dial_times(&self, events: &mut Events) -> Option<()> {
        let (callee, caller) =
            self.old_bridge.iter().rev().find_map(|callee| Some((*callee, callee.dialled_by()?))).or_else(|| {
                let supervisor = self.old_bridge.iter().find(|channel| channel.is_supervisor())?;
                Some((*supervisor, supervisor.peer()?))
            })?;
        let has_left =
            channels_not_in(&self.old_bridge, &self.new_bridge).iter().any(|channel| channel.leg.id == caller.leg.id);
        let answered_at = callee.row.answered_at.filter(|_| has_left)?;
        for (name, since) in [("ANSWEREDTIME", answered_at), ("DIALEDTIME", caller.leg.started_at)] {
            emit_var_set(caller, name, self.at.since(since) / 1_000, events);
        }
        if !is_queue_member(callee) {
            emit_var_set(caller, "DIALSTATUS", "ANSWER", events);
        }
        Some(())
    }

    pub(super) fn emit_identity_changes(&self, events: &mut Events) {
        for channel in live_channels(self.after).filter(|channel| channel.cleared_with().is_none()) {
            let old = match self.previous(channel) {
                Some(old) => old,
                None if channel.dialled_by().is_some() => continue,
                None => channel.unconnected(),
            };
            if (&old.leg.number, &old.leg.name) != (&channel.leg.number, &channel.leg.name) {
                emit_new_caller_id(channel, events);
            }
            if old.account_code() != channel.account_code() {
                emit_new_account_code(channel, old.account_code(), events);
            }
            if old.connected_line() != channel.connected_line() {
                events.add_for(Class::Call, "NewConnectedLine", channel);
            }
        }
    }
}

pub(super) fn emit_new_account_code(channel: Channel<'_>, old: &str, events: &mut Events) {
    events.add_for(Class::Call, "NewAccountCode", channel).put("OldAccountCode", old);
}

fn emit_new_caller_id(channel: Channel<'_>, events: &mut Events) {
    let is_withheld = channel.row.hidden || channel.row.role == LegRole::Caller && channel.call.row.from.hidden;
    let presentation = match is_withheld {
        true => "32 (Presentation Prohibited, Not Screened)",
        false => "0 (Presentation Allowed, Not Screened)",
    };
    events.add_for(Class::Call, "NewCallerid", channel).put("CID-CallingPres", presentation);
}

fn dial_event<'e, 'c>(
    name: &str,
    caller: Option<Channel<'c>>,
    dialled: Channel<'c>,
    events: &'e mut Events,
) -> Message<'e> {
    let caller = events.dialplan.caller(caller, dialled);
    let mut event = events.add(Class::Call, name);
    event.channel("", caller).channel("Dest", dialled);
    event
}

fn is_queue_member(channel: Channel<'_>) -> bool {
    channel.leg.agent.is_some() && channel.call.row.queue_entry.is_some()
}

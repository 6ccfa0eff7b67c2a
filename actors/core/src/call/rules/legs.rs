//! The rows of new calls, and the legs of calls: new ones are added, others are to end, and a hold is noted.

use crate::call::data::CallData;
use crate::call::stage::Stage;
use crate::call::{
    CallRow, Cause, DesiredLegState, GuestState, LegRole, LegRow, LegTarget, ObservedLegState,
};
use crate::desktop::notes::WrapUpSummary;
use crate::ids::{AgentId, CallId, LegId};
use crate::limits;
use crate::pbx::rules::forward::is_ringing_leg;
use crate::recording::Recording;
use crate::security::ban::source_of;
use crate::site::RecordRule;
use crate::state::State;
use crate::state::command::CallArrived;
use crate::time::TimeMs;

impl CallRow {
    /// A call without legs.
    pub(crate) fn new(id: CallId, arrived: CallArrived, now: TimeMs, stage: Stage) -> Self {
        Self {
            id,
            tenant: arrived.tenant,
            address: arrived.address,
            address_epoch: arrived.epoch,
            epoch: arrived.epoch,
            owner: arrived.node,
            moved: false,
            receivers: Vec::new(),
            unconfirmed_since: arrived.received_at,
            from: arrived.from,
            to: arrived.to,
            customer: None,
            priority: 0,
            preferred: None,
            callback: None,
            attempt: 0,
            started_at: now,
            stage,
            legs: Vec::new(),
            transfers: Vec::new(),
            forward: None,
            not_forwarded: Vec::new(),
            emergency: None,
            outside: None,
            visit: None,
            greeting: None,
            hold_music: None,
            announcement: None,
            exits: Vec::new(),
            segments: Vec::new(),
            answered_at: None,
            talk_ended_at: None,
            agent: None,
            held_since: None,
            held_ms: 0,
            alone_ms: 0,
            ending: None,
            recorded: false,
            joined: None,
            listeners: Vec::new(),
            recording: Recording::default(),
            menus: Vec::new(),
            prompts: 0,
            return_path: Vec::new(),
            returned_at: TimeMs::default(),
            survey: None,
            data: CallData {
                variables: arrived.data,
                ..CallData::default()
            },
            summary: WrapUpSummary::default(),
            client: None,
            counted: Vec::new(),
            hindrance: None,
            hangup_prompt: None,
            outage: None,
            canaries: Vec::new(),
            last_minute: None,
            training: None,
            sends_fax: false,
            auto_dial: None,
            paced_since: None,
            caller_id: None,
            customer_first: None,
            redirected_to: None,
            dtmf: Vec::new(),
            card: None,
            tier: None,
            task: None,
            case: None,
            stranger: arrived.is_stranger.then_some(GuestState::Silent),
            source: arrived.source.map(source_of),
            ack: arrived.ack,
            placed_by: None,
        }
    }
}

impl State {
    /// Notes the recording policy of the route or ring group that led to a leg.
    pub(crate) fn add_leg_record_rule(&mut self, id: CallId, leg: LegId, rule: Option<RecordRule>) {
        if rule.is_some()
            && let Some(leg) = self.calls.get_mut(&id).and_then(|call| call.leg_mut(leg))
        {
            leg.record = leg.record.max(rule);
        }
    }

    pub(crate) fn new_call(&mut self, mut arrived: CallArrived) -> CallRow {
        let now = self.meta.now;
        let id = CallId(self.mint_id());
        let site = self.site(&arrived.tenant);
        let hold_music = site.and_then(|site| site.hold_music(None));
        let client = site.and_then(|site| site.client_of_number(&arrived.to));
        let client = client.cloned();
        let station = arrived.from.extension.clone().filter(|_| self.has_level(2));
        let placed_by =
            station.and_then(|station| self.signed_in_at(&(arrived.tenant.clone(), station)));
        let leg = LegRow {
            sip_call_id: std::mem::take(&mut arrived.sip_call_id),
            remote: arrived.remote.take(),
            checkpoint: arrived.checkpoint.take(),
            ..LegRow::new(LegId(self.mint_id()), LegRole::Caller, now)
        };
        let stage = Stage::ringing(now.plus(limits::EXTENSION_RING_MS));
        CallRow {
            legs: vec![leg],
            hold_music,
            client,
            placed_by,
            ..CallRow::new(id, arrived, now, stage)
        }
    }

    /// Adds an outgoing leg to be rung.
    pub(crate) fn add_leg(&mut self, id: CallId, role: LegRole, target: LegTarget) -> LegId {
        let leg_id = LegId(self.mint_id());
        let leg = LegRow {
            remote: Some(target.uri.clone()),
            target: Some(target),
            ..LegRow::new(leg_id, role, self.meta.now)
        };
        let Some(call) = self.calls.get_mut(&id) else {
            return leg_id;
        };
        let station = Self::station_of(call, &leg.role);
        call.legs.push(leg);
        if let Some(station) = station {
            self.occupy_station(&station, id);
        }
        leg_id
    }

    /// The row says whether the far end of this leg holds the others; `changed` if it did not say so before.
    pub(crate) fn hold_updated(&mut self, id: CallId, leg_id: LegId, at: TimeMs, changed: bool) {
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        let held = call.leg(leg_id).is_some_and(|leg| leg.held);
        if changed && !held {
            call.acknowledge_failed_transfer(leg_id);
        }
        call.update_hold_time(at.max(call.answered_at.unwrap_or_default()));
        let agent = call.agent.clone().map(|agent| (call.tenant.clone(), agent));
        if let Some(key) = agent {
            self.agents.mark_pending(&key);
        }
        if changed {
            let kind = if held { "call.held" } else { "call.resumed" };
            self.event(kind, id, [("leg", leg_id.to_string().into())]);
            self.arm_hold_timeout(id);
        }
    }

    pub(crate) fn mark_ending(&mut self, id: CallId, leg: LegId, cause: Cause) {
        if let Some(leg) = self.calls.get_mut(&id).and_then(|call| call.leg_mut(leg)) {
            leg.want = DesiredLegState::End(cause);
        }
    }

    /// The call that a leg has joined; `None` for a leg that is where it began.
    pub fn joined_call(&self, leg: LegId) -> Option<CallId> {
        self.joined.get(&leg).copied()
    }

    /// True when the far end of a leg is in another call too. It may be about to connect the other
    /// parties, so the end of this leg says nothing about theirs before it is committed.
    pub fn is_in_other_call(&self, call: &CallRow, leg: LegId) -> bool {
        let party = call.leg(leg).map(|leg| self.party_at(call, leg));
        let extension = party.and_then(|party| party.extension);
        extension.is_some_and(|extension| {
            self.has_other_call(&(call.tenant.clone(), extension), Some(call.id))
        })
    }

    pub(crate) fn record_join(&mut self, id: CallId, other: Option<CallId>) {
        if let Some(call) = self.calls.get_mut(&id) {
            call.joined = other;
        }
    }

    /// True while a leg to the agent's phone is up or being made for `call`.
    pub(crate) fn has_live_agent_leg(row: &CallRow, agent: &AgentId) -> bool {
        let role = LegRole::Agent(agent.clone());
        row.legs
            .iter()
            .any(|leg| leg.role == role && leg.seen != ObservedLegState::Ended)
    }

    /// An agent who has put the others on hold by command asks somebody, or passes them on: the phone would
    /// hear nothing otherwise.
    pub(crate) fn release_command_hold(&mut self, id: CallId, leg: LegId) {
        let row = self.calls.get_mut(&id).and_then(|call| call.leg_mut(leg));
        let Some(row) = row.filter(|row| row.held_here) else {
            return;
        };
        let is_recovering = row.is_recovering();
        (row.held, row.held_here) = (is_recovering, false);
        self.hold_updated(id, leg, self.meta.now, !is_recovering);
    }

    /// Phones stop ringing for anybody who was to be added: the talk is over, or takes another way.
    pub(crate) fn cancel_conference_invites(&mut self, id: CallId) {
        let call = self.calls.get_mut(&id);
        let legs = call.into_iter().flat_map(|call| &mut call.legs);
        for leg in legs.filter(|leg| is_conference_invite(leg)) {
            leg.want = DesiredLegState::End(Cause::CANCELLED);
        }
    }
}

/// Host and port of a SIP URI as they are written.
pub(crate) fn host_part(uri: &str) -> &str {
    let rest = uri.rsplit_once('@').map_or(uri, |(_, rest)| rest);
    rest.split([';', '?', '>']).next().unwrap_or(rest)
}

/// True for a phone that rings for somebody who is to be added.
pub(crate) fn is_conference_invite(leg: &LegRow) -> bool {
    is_ringing_leg(leg) && !leg.is_monitor()
}

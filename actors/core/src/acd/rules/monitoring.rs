//! A supervisor listens to a talk, whispers to the agent, joins the talk or takes it over. The
//! supervisor's phone has a leg in the same call, so it stays there when the call is passed on. If the call ends
//! because its parties talk on in another one, that leg goes there too.
//!
//! Invariants: nobody listens in a conference room, nor outside the queues to which the supervisor's
//! token is limited, wherever the call goes; a customer never hears a whisper; a supervisor who only
//! listens changes nothing about the sound of the others; one who has joined is a party like any other,
//! and the talk goes on with this party if the agent leaves. The record of a call names only those who
//! could be heard: the audit trail says who has listened, to whom and until when.

use std::collections::BTreeSet;

use crate::acd::monitoring::{CallMonitor, MonitorMode};
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::{
    CallRow, Cause, ConfirmationTone, DesiredLegState, LegRole, LegRow, LegTarget, ObservedLegState,
};
use crate::ids::{CallId, Extension, LegId, QueueName, TenantId, TokenId};
use crate::ivr::speech::Announcement;
use crate::limits;
use crate::operations::event::Value;
use crate::pbx::rules::forward::is_ringing_leg;
use crate::security::access::{Role, TokenRow};
use crate::site::MonitoringVisibility;
use crate::state::command::Rejection;
use crate::state::{Deadline, State};

impl MonitorMode {
    /// True for a supervisor whom everybody hears.
    fn is_party(self) -> bool {
        matches!(self, Self::Joins | Self::TakesOver)
    }
}

impl LegRow {
    /// True for a supervisor who hears the call now.
    fn listens(&self) -> bool {
        self.is_monitor()
            && self.seen == ObservedLegState::Answered
            && self.want == DesiredLegState::Answer
    }
}

impl CallRow {
    /// The supervisor at this extension.
    fn listener(&self, at: &Extension) -> Option<&CallMonitor> {
        self.listeners.iter().find(|one| one.at == *at)
    }

    /// The supervisor at the far end of a leg, if this is one who is no party of the talk.
    pub fn monitor_at(&self, leg: &LegRow) -> Option<&CallMonitor> {
        match &leg.role {
            LegRole::Supervisor(at) => self.listener(at),
            LegRole::Caller | LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Trunk(..) => {
                None
            }
        }
    }

    /// The reason why a supervisor cannot listen now whose token is limited to these queues, or to none. A
    /// conference room has a door of its own, and with a limit the call must be in one of the queues.
    fn closed_to(
        &self,
        queues: &BTreeSet<QueueName>,
        fallback: Option<&QueueName>,
    ) -> Option<String> {
        let own = self.visit.as_ref().map(|visit| &visit.queue).or(fallback);
        let is_seen = queues.is_empty() || own.is_some_and(|own| queues.contains(own));
        let id = self.id;
        match self.dial_in_instructions() {
            Some(room) => Some(format!("{id} is in {room}")),
            None if is_seen => None,
            None => Some(format!("{id} is in none of the queues of this token now")),
        }
    }

    /// The audio that a leg should hear: by the stage of the call, and by the supervisors who listen.
    pub(crate) fn audio(&self, leg: &LegRow, observed: &CallObserved) -> Audio {
        match leg.role {
            LegRole::Supervisor(_) if leg.listens() => return self.overheard(observed),
            // The phone rings, or is being let go.
            LegRole::Supervisor(_) => return Audio::Silence,
            LegRole::Caller | LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Trunk(..) => {}
        }
        if leg.is_confirming()
            && let Some(language) = leg.external.as_ref().and_then(|external| external.confirm)
        {
            return Audio::Say(language, Announcement::ConfirmCall);
        }
        let own = self.stage.handler().audio(self, leg, observed);
        if let Some(notice) = self.recording_notice_for(leg, &own, observed) {
            return Audio::Informs(notice);
        }
        if self.plays_last_minute_tone(&own) {
            return Audio::Tone(ConfirmationTone::Refused);
        }
        let whispers = |leg: &&LegRow| {
            let listener = self.monitor_at(leg).filter(|_| leg.listens());
            listener.is_some_and(|one| one.mode == MonitorMode::Whispers)
        };
        let whispering: Vec<&LegRow> = self.legs.iter().filter(whispers).collect();
        if whispering.is_empty() {
            return own;
        }
        // A bridge works both ways, so nobody may hear one while another leg hears a mix.
        let mut others = match own {
            Audio::Bridge(other) => BTreeSet::from([other]),
            Audio::Mix(others) => others,
            other => return other,
        };
        for supervisor in whispering {
            let is_target = match self.monitor_at(supervisor).and_then(|one| one.whisper_to) {
                Some(target) => target == leg.id && self.is_staff(leg),
                None => self.coached(observed) == Some(leg.id),
            };
            if is_target {
                others.insert(supervisor.id);
            }
        }
        Audio::Mix(others)
    }

    /// The legs whose far ends hear another party now. No supervisor who listens is among them.
    fn in_talk(&self, observed: &CallObserved) -> Vec<&LegRow> {
        let talks = |leg: &&LegRow| {
            let is_up =
                leg.is_live() && leg.seen == ObservedLegState::Answered && !leg.is_monitor();
            let hears = || self.stage.handler().audio(self, leg, observed);
            is_up
                && matches!(
                    hears(),
                    Audio::Bridge(_) | Audio::Mix(_) | Audio::Notice(..)
                )
        };
        self.legs.iter().filter(talks).collect()
    }

    /// The audio of a supervisor who listens: all who talk, or else the music of the party that waits.
    fn overheard(&self, observed: &CallObserved) -> Audio {
        let talk: BTreeSet<LegId> = self.in_talk(observed).iter().map(|leg| leg.id).collect();
        if !talk.is_empty() {
            return Audio::Mix(talk);
        }
        let first = self.caller();
        match first.map(|first| self.stage.handler().audio(self, first, observed)) {
            Some(audio @ (Audio::Music(_) | Audio::Ringing)) => audio,
            _ => Audio::Silence,
        }
    }

    /// True for a party that has called a queue, in this call or in one in which it was before.
    pub(crate) fn is_queue_caller(&self, leg: &LegRow) -> bool {
        let mut talks = self.transfers.iter().filter_map(|one| one.talk.as_ref());
        let has_queued = self.visit.is_some()
            || !self.exits.is_empty()
            || talks.any(|talk| talk.queue.is_some());
        leg.was_served || leg.role == LegRole::Caller && has_queued
    }

    /// True for the party that a supervisor may coach: the agent. In a call without one these are the
    /// extensions of the house, but never somebody who has called a queue.
    fn may_be_coached(&self, leg: &LegRow) -> bool {
        self.is_staff(leg) && (self.agent.is_none() || !matches!(leg.role, LegRole::Extension(_)))
    }

    /// True for an agent, or an extension that has not called a queue.
    fn is_staff(&self, leg: &LegRow) -> bool {
        match leg.role {
            LegRole::Agent(_) => true,
            LegRole::Extension(_) => !self.is_queue_caller(leg),
            LegRole::Caller => self.from.extension.is_some() && !self.is_queue_caller(leg),
            LegRole::Trunk(..) | LegRole::Supervisor(_) => false,
        }
    }

    /// The default target of a whisper: the agent, the party that asks another one, or the extension that
    /// was called rather than the one that calls.
    fn coached(&self, observed: &CallObserved) -> Option<LegId> {
        let rank = |leg: &LegRow| match leg.role {
            LegRole::Agent(_) => 0,
            _ if self.consulting_leg() == Some(leg.id) => 1,
            LegRole::Extension(_) => 2,
            LegRole::Caller | LegRole::Trunk(..) | LegRole::Supervisor(_) => 3,
        };
        let talk = self.in_talk(observed).into_iter().rev();
        let own = talk.filter(|leg| self.may_be_coached(leg));
        own.min_by_key(|leg| rank(leg)).map(|leg| leg.id)
    }

    /// True if the phone of a leg may say that somebody listens: the agent's, or without an agent those
    /// of the house.
    pub(crate) fn shows_monitoring(&self, leg: &LegRow) -> bool {
        let listens = |leg: &LegRow| {
            let listener = self.monitor_at(leg).filter(|_| leg.listens());
            listener.is_some_and(|one| one.is_shown)
        };
        let is_listened_to = !self.listeners.is_empty() && self.legs.iter().any(listens);
        is_listened_to && self.may_be_coached(leg)
    }
}

impl State {
    /// Lets a supervisor listen to a call at this extension, or take part in another way than before.
    pub(crate) fn start_monitoring(
        &mut self,
        tenant: &TenantId,
        id: CallId,
        at: Extension,
        (mode, whisper_to): (MonitorMode, Option<LegId>),
    ) -> Result<(), Rejection> {
        let call = self.calls.get(&id).filter(|call| call.tenant == *tenant);
        let call = call.ok_or_else(|| Rejection::NotFound(id.to_string()))?;
        let token = self.author_token();
        let queues = token.map(|row| row.spec.queues.clone()).unwrap_or_default();
        let token = token.map(|row| row.id);
        if let Some(why) = call.closed_to(&queues, self.monitoring_queue(call)) {
            return Err(Rejection::Conflict(why));
        }
        if let Some(target) = whisper_to
            && !call
                .leg(target)
                .is_some_and(|leg| leg.is_live() && call.is_staff(leg))
        {
            let why = format!("cannot whisper to {target}: it is a customer's leg, or not in {id}");
            return Err(Rejection::Conflict(why));
        }
        let by = self.batch.author.clone().unwrap_or_default();
        if call.listener(&at).is_some() {
            let changed = self.change_listening(id, &at, mode);
            changed.map_err(Rejection::Conflict)?;
            self.update_listener(id, &at, whisper_to, (by, token, queues));
            return Ok(());
        }
        let site = self.site(tenant);
        if !site.is_some_and(|site| site.extensions.contains_key(&at)) {
            return Err(Rejection::NotFound(format!("extension {at}")));
        }
        let is_shown = site.is_some_and(|site| site.listening == MonitoringVisibility::Shown);
        let talk = call.connected_legs().count() > 1 || call.consulting_leg().is_some();
        let why = if !talk || call.emergency.is_some() || call.whisper_leg().is_some() {
            Some(format!("there is no talk in {id} to listen to now"))
        } else {
            self.has_no_place(call, &at)
        };
        if let Some(why) = why {
            return Err(Rejection::Conflict(why));
        }
        let targets = self.extension_targets(&(tenant.clone(), at.clone()));
        if targets.is_empty() {
            let why = format!("no phone is registered at {at}");
            return Err(Rejection::Conflict(why));
        }
        let listener = CallMonitor {
            at,
            mode,
            whisper_to,
            is_shown,
            auto_answer: self.batch.role == Some(Role::Admin),
            queues,
            by,
            token,
            since: None,
            heard: BTreeSet::new(),
        };
        self.ring_listener(id, listener, targets);
        Ok(())
    }

    /// The reason why no further supervisor can listen to a call at this extension, if there is one.
    fn has_no_place(&self, call: &CallRow, at: &Extension) -> Option<String> {
        let (id, count) = (call.id, call.listeners.len());
        let is_there =
            |leg: &LegRow| leg.is_live() && self.party_at(call, leg).extension.as_ref() == Some(at);
        if call.legs.iter().any(is_there) {
            Some(format!("{at} takes part in {id} already"))
        } else if count >= limits::LISTENERS_PER_CALL {
            Some(format!("{count} supervisors listen to {id} already"))
        } else {
            None
        }
    }

    /// Rings the phones of a supervisor who is to listen to a call.
    fn ring_listener(&mut self, id: CallId, listener: CallMonitor, targets: Vec<LegTarget>) {
        let (at, mode) = (listener.at.clone(), listener.mode);
        if let Some(call) = self.calls.get_mut(&id) {
            if call.legs.len() + limits::FORKS_PER_CALL > limits::LEGS_PER_CALL {
                call.prune_unanswered_legs();
            }
            call.listeners.push(listener);
        }
        for target in targets {
            self.add_leg(id, LegRole::Supervisor(at.clone()), target);
        }
        let until = self.meta.now.plus(limits::LISTENER_RING_MS);
        self.set_deadline(until, Deadline::Call(id));
        self.tell_listening(id, &at, mode);
    }

    /// The token with which the present command was given; `None` for the admin token.
    fn author_token(&self) -> Option<&TokenRow> {
        self.tokens.get(&self.batch.token?)
    }

    /// A call ends because its parties talk on in another one: supervisors who listen go on there, unless it is
    /// closed to them. A phone that still rings is called anew.
    pub(crate) fn move_monitors(&mut self, from: CallId, to: CallId) {
        let call = self.calls.get(&from);
        let listeners = call.map(|call| call.listeners.clone());
        for one in listeners.into_iter().flatten() {
            if self.may_follow(&one, to) && self.follow((from, &one), to) {
                self.end_monitoring(from, &one, Some(to));
            }
        }
    }

    /// The queue whose supervisors may monitor a call that is not in a queue.
    fn monitoring_queue<'s>(&'s self, call: &'s CallRow) -> Option<&'s QueueName> {
        let current = call.current_queue().filter(|_| self.has_level(3));
        current.or(self.live_attribution(call).campaign_queue)
    }

    fn may_follow(&self, one: &CallMonitor, to: CallId) -> bool {
        let call = self.calls.get(&to);
        call.is_some_and(|call| {
            let is_open = call.emergency.is_none()
                && call
                    .closed_to(&one.queues, self.monitoring_queue(call))
                    .is_none();
            let has_room = call.legs.len() < limits::LEGS_PER_CALL;
            is_open && has_room && self.has_no_place(call, &one.at).is_none()
        })
    }

    /// A supervisor goes on in another call. False for one who has joined the talk, or does not listen any more.
    fn follow(&mut self, (from, one): (CallId, &CallMonitor), to: CallId) -> bool {
        let role = LegRole::Supervisor(one.at.clone());
        let Some(call) = self.calls.get(&from) else {
            return false;
        };
        let own = call.legs.iter().filter(|leg| leg.role == role);
        let own: Vec<&LegRow> = own.collect();
        let up = own.iter().find(|leg| leg.listens()).map(|leg| leg.id);
        let is_rung = own.iter().any(|leg| is_ringing_leg(leg));
        let tenant = call.tenant.clone();
        let mut listener = CallMonitor {
            since: None,
            heard: BTreeSet::new(),
            ..one.clone()
        };
        let Some(leg) = up else {
            let targets = self.extension_targets(&(tenant, one.at.clone()));
            let goes_on = is_rung && !targets.is_empty();
            if goes_on {
                self.ring_listener(to, listener, targets);
            }
            return goes_on;
        };
        if self.move_leg((from, leg), to, role).is_none() {
            return false;
        }
        listener.since = Some(self.meta.now);
        if let Some(call) = self.calls.get_mut(&to) {
            call.listeners.push(listener);
        }
        self.tell_listening(to, &one.at, one.mode);
        true
    }

    /// Notes whom supervisors can hear, and lets those go who only listen and may not hear the call any more,
    /// because it has gone on elsewhere.
    pub(crate) fn update_monitors(&mut self, id: CallId) {
        self.note_heard(id);
        let fallback = self
            .calls
            .get(&id)
            .and_then(|call| self.monitoring_queue(call))
            .cloned();
        self.let_listeners_go(id, |call, one| {
            call.closed_to(&one.queues, fallback.as_ref()).is_some()
        });
    }

    /// Lets supervisors go who only listen with this token, `None` for the admin token: it is not valid any
    /// more.
    pub(crate) fn revoke_monitoring(&mut self, token: Option<TokenId>) {
        let is_own = |one: &CallMonitor| one.token == token && !one.by.is_empty();
        let calls = self.calls.values();
        let calls = calls.filter(|call| call.listeners.iter().any(is_own));
        let calls: Vec<CallId> = calls.map(|call| call.id).collect();
        for id in calls {
            self.let_listeners_go(id, |_, one| is_own(one));
        }
    }

    /// The people of the house who can be heard in a call now by a supervisor at this extension: agents by their
    /// ids, others by their extensions.
    pub fn monitored_parties(&self, call: &CallRow, at: &Extension) -> BTreeSet<String> {
        let talk = call.in_talk(&CallObserved::default()).into_iter();
        let names = talk.filter_map(|leg| {
            let extension = self.party_at(call, leg).extension;
            let agent = self.agent_of_leg(call, leg);
            let name = agent.map(|agent| agent.to_string());
            let is_other = extension.as_ref() != Some(at);
            let name = name.or_else(|| Some(extension?.to_string()));
            name.filter(|_| is_other)
        });
        names.collect()
    }

    fn note_heard(&mut self, id: CallId) {
        let call = self.calls.get(&id);
        let Some(call) = call.filter(|call| !call.listeners.is_empty()) else {
            return;
        };
        let hears = call.listeners.iter().filter(|one| {
            let has_room = one.heard.len() < limits::HEARD_NAMED;
            has_room && one.since.is_some()
        });
        let heard = hears.map(|one| (one.at.clone(), self.monitored_parties(call, &one.at)));
        let is_new = |(at, heard): &(Extension, BTreeSet<String>)| {
            let known = call.listener(at).map(|one| &one.heard);
            known.is_some_and(|known| !heard.is_subset(known))
        };
        let new: Vec<(Extension, BTreeSet<String>)> = heard.filter(is_new).collect();
        if new.is_empty() {
            return;
        }
        let call = self.calls.get_mut_quietly(&id);
        for one in call.into_iter().flat_map(|call| &mut call.listeners) {
            let own = new.iter().filter(|(at, _)| *at == one.at);
            one.heard.extend(own.flat_map(|(_, heard)| heard).cloned());
        }
    }

    fn let_listeners_go(&mut self, id: CallId, is_over: impl Fn(&CallRow, &CallMonitor) -> bool) {
        let Some(call) = self.calls.get(&id) else {
            return;
        };
        let gone = call.listeners.iter().filter(|one| is_over(call, one));
        let gone = gone.map(|one| LegRole::Supervisor(one.at.clone()));
        let gone: Vec<LegRole> = gone.collect();
        let is_gone = |leg: &LegRow| {
            let stays = leg.is_live() && !matches!(leg.want, DesiredLegState::End(_));
            stays && gone.contains(&leg.role)
        };
        if !call.legs.iter().any(is_gone) {
            return;
        }
        let call = self.calls.get_mut_quietly(&id);
        let legs = call.into_iter().flat_map(|call| &mut call.legs);
        for leg in legs.filter(|leg| is_gone(leg)) {
            leg.want = DesiredLegState::End(Cause::NORMAL);
        }
    }

    /// Says in an event who listens to whom, and how.
    fn tell_listening(&mut self, id: CallId, at: &Extension, mode: MonitorMode) {
        let agent = self.calls.get(&id).and_then(|call| call.agent.as_ref());
        let fields = [
            ("at", Value::from(at.as_str())),
            ("agent", agent.map(ToString::to_string).into()),
            ("mode", mode.as_str().into()),
        ];
        self.event("call.listened", id, fields);
    }

    /// A supervisor takes part in another way. The error says why not.
    fn change_listening(
        &mut self,
        id: CallId,
        at: &Extension,
        mode: MonitorMode,
    ) -> Result<(), String> {
        let Some(call) = self.calls.get(&id) else {
            return Ok(());
        };
        let is_own = |leg: &&LegRow| {
            let role = &leg.role;
            *role == LegRole::Supervisor(at.clone()) || *role == LegRole::Extension(at.clone())
        };
        let mut up = call.legs.iter().filter(is_own);
        let up = up.find(|leg| leg.is_live() && leg.seen == ObservedLegState::Answered);
        let up = up.map(|leg| (leg.id, leg.is_monitor()));
        let changed = match (up, mode.is_party()) {
            // It counts when the phone answers.
            (None, _) | (Some((_, true)), false) => true,
            (Some((leg, true)), true) => self.joins_talk(id, leg, at, mode),
            (Some((leg, false)), false) => self.return_to_monitoring(id, leg, at),
            (Some((leg, false)), true) => {
                self.let_agent_go(id, leg, mode);
                true
            }
        };
        if !changed {
            return Err(format!("{at} cannot do that in {id} now"));
        }
        self.note_mode(id, at, mode);
        self.tell_listening(id, at, mode);
        Ok(())
    }

    fn note_mode(&mut self, id: CallId, at: &Extension, mode: MonitorMode) {
        let call = self.calls.get_mut(&id);
        let listeners = call.into_iter().flat_map(|call| &mut call.listeners);
        for one in listeners.filter(|one| one.at == *at) {
            one.mode = mode;
        }
    }

    /// Stores a repeated command's whisper target, and its token's name, id and scope.
    fn update_listener(
        &mut self,
        id: CallId,
        at: &Extension,
        whisper_to: Option<LegId>,
        (by, token, queues): (String, Option<TokenId>, BTreeSet<QueueName>),
    ) {
        let call = self.calls.get_mut(&id);
        let mut listeners = call.into_iter().flat_map(|call| &mut call.listeners);
        if let Some(one) = listeners.find(|one| one.at == *at) {
            (one.by, one.token, one.queues) = (by, token, queues);
            one.whisper_to = whisper_to;
        }
    }

    /// A supervisor who listens becomes a party of the talk, alone or in the place of the agent.
    fn joins_talk(&mut self, id: CallId, leg: LegId, at: &Extension, mode: MonitorMode) -> bool {
        let joins = self.barge_in(id, leg, at);
        if joins {
            self.let_agent_go(id, leg, mode);
        }
        joins
    }

    /// If a supervisor takes over, the agent's phone is let go.
    fn let_agent_go(&mut self, id: CallId, by: LegId, mode: MonitorMode) {
        let call = self
            .calls
            .get(&id)
            .filter(|_| mode == MonitorMode::TakesOver);
        let Some(call) = call else {
            return;
        };
        let others = || call.connected_legs().filter(move |leg| leg.id != by);
        let is_agent = |leg: &&LegRow| matches!(leg.role, LegRole::Agent(_));
        let agent = others().find(is_agent).or_else(|| {
            // Of two without an agent, the extension that was called rather than the one that calls.
            let is_called = |leg: &&LegRow| matches!(leg.role, LegRole::Extension(_));
            let is_ours = |leg: &&LegRow| self.party_at(call, leg).extension.is_some();
            let called = others().filter(is_called).last();
            let ours = called.or_else(|| others().find(is_ours));
            ours.filter(|_| others().count() == 2)
        });
        if let Some(leg) = agent.map(|leg| leg.id) {
            self.mark_ending(id, leg, Cause::NORMAL);
        }
    }

    /// The phone of a supervisor has answered.
    pub(crate) fn monitor_answered(&mut self, id: CallId, leg: &LegRow) {
        let LegRole::Supervisor(at) = &leg.role else {
            return;
        };
        let now = self.meta.now;
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        let mode = call.listener(at).map(|one| one.mode);
        for one in call.listeners.iter_mut().filter(|one| one.at == *at) {
            one.since.get_or_insert(now);
        }
        for one in call.legs.iter_mut().filter(|one| one.role == leg.role) {
            if one.id == leg.id && mode.is_some() {
                one.want = DesiredLegState::Answer;
            } else if one.is_live() {
                one.want = DesiredLegState::End(Cause::ELSEWHERE);
            }
        }
        let mode = mode.unwrap_or_default();
        if mode.is_party() && !self.joins_talk(id, leg.id, at, mode) {
            // The talk has changed meanwhile, so that it can only be heard.
            self.note_mode(id, at, MonitorMode::Hears);
        }
    }

    /// Phones of supervisors that have rung long enough stop.
    pub(crate) fn monitors_due(&mut self, id: CallId) {
        let now = self.meta.now;
        let is_late = |leg: &LegRow| {
            let until = leg.started_at.plus(limits::LISTENER_RING_MS);
            leg.is_monitor() && is_ringing_leg(leg) && until <= now
        };
        let call = self.calls.get(&id);
        let late = call.into_iter().flat_map(|call| &call.legs);
        let late: Vec<LegId> = late.filter(|leg| is_late(leg)).map(|leg| leg.id).collect();
        for leg in late {
            self.mark_ending(id, leg, Cause::NO_ANSWER);
        }
    }
}

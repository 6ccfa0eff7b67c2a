//! Supervisor monitoring: listen, whisper, barge-in and takeover. The supervisor's phone has a leg in the monitored
//! call, so it survives transfers. If the call ends because its parties move to another call, that leg moves too.
//!
//! Invariants: conferences cannot be monitored, nor can calls outside the queue scope of the supervisor's token,
//! wherever the call is routed; a whisper never reaches a customer; silent monitoring does not alter the other parties'
//! audio; a supervisor who barges in is an ordinary party, and the call continues with them if the agent leaves. The
//! CDR lists only supervisors who were audible; the audit trail records who monitored whom, and until when.

use std::collections::BTreeSet;

use strowger_model::acd::monitoring::{CallMonitor, MonitorMode};
use strowger_model::call::{CallRow, Cause, DesiredLegState, LegRole, LegRow, LegTarget, ObservedLegState};
use strowger_model::command::Rejection;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, LegId, QueueName, TenantId, TokenId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::pbx::calls::is_ringing_leg;
use strowger_model::security::access::{Role, TokenRow};
use strowger_model::site::MonitoringVisibility;

use crate::Engine;
use crate::call::legs::make_fork_room;

impl Engine {
    /// Starts monitoring a call from `extension`, or changes the mode of an existing monitor.
    pub(crate) fn start_monitoring(
        &mut self,
        tenant: &TenantId,
        id: CallId,
        at: Extension,
        (mode, whisper_to): (MonitorMode, Option<LegId>),
    ) -> Result<(), Rejection> {
        let call = self.state.calls.of_tenant(tenant, id)?;
        let token = self.author_token();
        let queues = token.map(|row| row.spec.queues.clone()).unwrap_or_default();
        let token = token.map(|row| row.id);
        if let Some(why) = call.closed_to(&queues, self.monitoring_queue(call)) {
            return Err(Rejection::Conflict(why));
        }
        if let Some(target) = whisper_to
            && !call.leg(target).is_some_and(|leg| leg.is_live() && call.is_staff(leg))
        {
            let why = format!("cannot whisper to {target}: it is a customer's leg, or not in {id}");
            return Err(Rejection::Conflict(why));
        }
        let by = self.state.batch.author.clone().unwrap_or_default();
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
            auto_answer: self.state.batch.role == Some(Role::Admin),
            queues,
            by,
            token,
            since: None,
            heard: BTreeSet::new(),
        };
        self.ring_listener(id, listener, targets);
        Ok(())
    }

    /// The reason, if any, why a monitor at this extension cannot be added to the call.
    fn has_no_place(&self, call: &CallRow, at: &Extension) -> Option<String> {
        let (id, count) = (call.id, call.listeners.len());
        let is_there = |leg: &LegRow| leg.is_live() && self.party_at(call, leg).extension.as_ref() == Some(at);
        if call.legs.iter().any(is_there) {
            Some(format!("{at} takes part in {id} already"))
        } else if count >= limits::LISTENERS_PER_CALL {
            Some(format!("{count} supervisors listen to {id} already"))
        } else {
            None
        }
    }

    fn ring_listener(&mut self, id: CallId, listener: CallMonitor, targets: Vec<LegTarget>) {
        let (at, mode) = (listener.at.clone(), listener.mode);
        if let Some(call) = self.state.calls.get_mut(&id) {
            make_fork_room(call);
            call.listeners.push(listener);
        }
        for target in targets {
            self.add_leg(id, LegRole::Supervisor(at.clone()), target);
        }
        let until = self.state.meta.now.plus(limits::LISTENER_RING_MS);
        self.state.set_deadline(until, Deadline::Call(id));
        self.tell_listening(id, &at, mode);
    }

    /// The token that issued the current command; `None` for the admin token.
    fn author_token(&self) -> Option<&TokenRow> {
        self.state.tokens.get(&self.state.batch.token?)
    }

    /// Moves monitors along when a call's parties move to another call, unless they may not monitor that one. A phone
    /// that is still ringing is redialled.
    pub(crate) fn move_monitors(&mut self, from: CallId, to: CallId) {
        let call = self.state.calls.get(&from);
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
        let call = self.state.calls.get(&to);
        call.is_some_and(|call| {
            let is_open =
                call.emergency.is_none() && call.closed_to(&one.queues, self.monitoring_queue(call)).is_none();
            let has_room = call.legs.len() < limits::LEGS_PER_CALL;
            is_open && has_room && self.has_no_place(call, &one.at).is_none()
        })
    }

    /// Moves one monitor to another call. Returns false if the supervisor has barged in or is no longer monitoring.
    fn follow(&mut self, (from, one): (CallId, &CallMonitor), to: CallId) -> bool {
        let role = LegRole::Supervisor(one.at.clone());
        let Some(call) = self.state.calls.get(&from) else {
            return false;
        };
        let own = call.legs.iter().filter(|leg| leg.role == role);
        let own: Vec<&LegRow> = own.collect();
        let up = own.iter().find(|leg| leg.listens()).map(|leg| leg.id);
        let is_rung = own.iter().any(|leg| is_ringing_leg(leg));
        let tenant = call.tenant.clone();
        let mut listener = CallMonitor { since: None, heard: BTreeSet::new(), ..one.clone() };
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
        listener.since = Some(self.state.meta.now);
        if let Some(call) = self.state.calls.get_mut(&to) {
            call.listeners.push(listener);
        }
        self.tell_listening(to, &one.at, one.mode);
        true
    }

    /// Records the monitored parties, and disconnects monitors that are no longer authorised because the call was
    /// routed elsewhere.
    pub(crate) fn update_monitors(&mut self, id: CallId) {
        self.note_heard(id);
        let fallback = self.state.calls.get(&id).and_then(|call| self.monitoring_queue(call)).cloned();
        self.let_listeners_go(id, |call, one| call.closed_to(&one.queues, fallback.as_ref()).is_some());
    }

    /// Disconnects the monitors started with a revoked token (`None` is the admin token).
    pub(crate) fn revoke_monitoring(&mut self, token: Option<TokenId>) {
        let is_own = |one: &CallMonitor| one.token == token && !one.by.is_empty();
        for id in self.state.calls.keys_if(|_, call| call.listeners.iter().any(is_own)) {
            self.let_listeners_go(id, |_, one| is_own(one));
        }
    }

    fn note_heard(&mut self, id: CallId) {
        let call = self.state.calls.get(&id);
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
        let call = self.state.calls.get_mut_quietly(&id);
        for one in call.into_iter().flat_map(|call| &mut call.listeners) {
            let own = new.iter().filter(|(at, _)| *at == one.at);
            one.heard.extend(own.flat_map(|(_, heard)| heard).cloned());
        }
    }

    fn let_listeners_go(&mut self, id: CallId, is_over: impl Fn(&CallRow, &CallMonitor) -> bool) {
        let Some(call) = self.state.calls.get(&id) else {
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
        let call = self.state.calls.get_mut_quietly(&id);
        let legs = call.into_iter().flat_map(|call| &mut call.legs);
        for leg in legs.filter(|leg| is_gone(leg)) {
            leg.want = DesiredLegState::End(Cause::NORMAL);
        }
    }

    fn tell_listening(&mut self, id: CallId, at: &Extension, mode: MonitorMode) {
        let agent = self.state.calls.get(&id).and_then(|call| call.agent.as_ref());
        let fields = [
            ("at", Value::from(at.as_str())),
            ("agent", agent.map(ToString::to_string).into()),
            ("mode", mode.as_str().into()),
        ];
        self.event("call.listened", id, fields);
    }

    fn change_listening(&mut self, id: CallId, at: &Extension, mode: MonitorMode) -> Result<(), String> {
        let Some(call) = self.state.calls.get(&id) else {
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
            // Takes effect when the phone answers.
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
        let call = self.state.calls.get_mut(&id);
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
        let call = self.state.calls.get_mut(&id);
        let mut listeners = call.into_iter().flat_map(|call| &mut call.listeners);
        if let Some(one) = listeners.find(|one| one.at == *at) {
            (one.by, one.token, one.queues) = (by, token, queues);
            one.whisper_to = whisper_to;
        }
    }

    /// Makes a monitor a party to the call, alongside the agent or replacing them.
    fn joins_talk(&mut self, id: CallId, leg: LegId, at: &Extension, mode: MonitorMode) -> bool {
        let joins = self.barge_in(id, leg, at);
        if joins {
            self.let_agent_go(id, leg, mode);
        }
        joins
    }

    /// Hangs up the agent's leg on a takeover.
    fn let_agent_go(&mut self, id: CallId, by: LegId, mode: MonitorMode) {
        let call = self.state.calls.get(&id).filter(|_| mode == MonitorMode::TakesOver);
        let Some(call) = call else {
            return;
        };
        let others = || call.connected_legs().filter(move |leg| leg.id != by);
        let is_agent = |leg: &&LegRow| matches!(leg.role, LegRole::Agent(_));
        let agent = others().find(is_agent).or_else(|| {
            // In a two-party call without an agent, prefer the called extension to the calling one.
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

    pub(crate) fn monitor_answered(&mut self, id: CallId, leg: &LegRow) {
        let LegRole::Supervisor(at) = &leg.role else {
            return;
        };
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get_mut(&id) else {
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
            // The call has changed in the meantime; fall back to silent monitoring.
            self.note_mode(id, at, MonitorMode::Hears);
        }
    }

    pub(crate) fn monitors_due(&mut self, id: CallId) {
        let now = self.state.meta.now;
        let is_late = |leg: &LegRow| {
            let until = leg.started_at.plus(limits::LISTENER_RING_MS);
            leg.is_monitor() && is_ringing_leg(leg) && until <= now
        };
        let late = self.state.calls.legs(id);
        let late: Vec<LegId> = late.filter(|leg| is_late(leg)).map(|leg| leg.id).collect();
        for leg in late {
            self.mark_ending(id, leg, Cause::NO_ANSWER);
        }
    }
}

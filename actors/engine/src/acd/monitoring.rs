//! Supervisor monitoring: listen, whisper, barge-in and takeover. The supervisor's phone has its own leg in the
//! monitored call, so monitoring survives transfers. If the call ends because its parties move to another call, that
//! leg moves too.
//!
//! Invariants: conferences cannot be monitored. A supervisor cannot monitor a call outside the queue scope of their
//! token, even if it is routed there later. A whisper never reaches a customer, and silent monitoring does not alter
//! the other parties' audio. A supervisor who barges in is an ordinary party, and the call continues with them if the
//! agent leaves.
//!
//! The CDR lists only supervisors who were audible. The audit trail records who monitored whom, and until when.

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
use crate::call::legs::reserve_fork_slots;

impl Engine {
    /// Starts monitoring a call from `extension`, or changes the mode of an existing monitor.
    pub(crate) fn start_monitoring(
        &mut self,
        tenant: &TenantId,
        id: CallId,
        extension: Extension,
        (mode, whisper_to): (MonitorMode, Option<LegId>),
    ) -> Result<(), Rejection> {
        let call = self.state.calls.of_tenant(tenant, id)?;
        let token = self.author_token();
        let queues = token.map(|row| row.spec.queues.clone()).unwrap_or_default();
        let token = token.map(|row| row.id);
        if let Some(reason) = call.monitoring_refusal(&queues, self.monitoring_queue(call)) {
            return Err(Rejection::Conflict(reason));
        }
        if let Some(target) = whisper_to
            && !call.leg(target).is_some_and(|leg| leg.is_live() && call.is_staff(leg))
        {
            let reason = format!("cannot whisper to {target}: it is a customer's leg, or not in {id}");
            return Err(Rejection::Conflict(reason));
        }
        let by = self.state.batch.author.clone().unwrap_or_default();
        if call.monitor(&extension).is_some() {
            let changed = self.change_monitor_mode(id, &extension, mode);
            changed.map_err(Rejection::Conflict)?;
            self.update_monitor(id, &extension, whisper_to, (by, token, queues));
            return Ok(());
        }
        let site = self.site(tenant);
        if !site.is_some_and(|site| site.extensions.contains_key(&extension)) {
            return Err(Rejection::NotFound(format!("extension {extension}")));
        }
        let is_visible = site.is_some_and(|site| site.monitoring == MonitoringVisibility::Shown);
        let is_connected = call.connected_legs().count() > 1 || call.consulting_leg().is_some();
        let reason = if !is_connected || call.emergency.is_some() || call.whisper_leg().is_some() {
            Some(format!("there is no talk in {id} to listen to now"))
        } else {
            self.new_monitor_rejection(call, &extension)
        };
        if let Some(reason) = reason {
            return Err(Rejection::Conflict(reason));
        }
        let targets = self.extension_targets(&(tenant.clone(), extension.clone()));
        if targets.is_empty() {
            let reason = format!("no phone is registered at {extension}");
            return Err(Rejection::Conflict(reason));
        }
        let monitor = CallMonitor {
            extension,
            mode,
            whisper_to,
            is_visible,
            auto_answer: self.state.batch.role == Some(Role::Admin),
            queues,
            by,
            token,
            since: None,
            monitored: BTreeSet::new(),
        };
        self.ring_monitor(id, monitor, targets);
        Ok(())
    }

    /// The reason, if any, why a monitor at this extension cannot be added to the call.
    fn new_monitor_rejection(&self, call: &CallRow, extension: &Extension) -> Option<String> {
        let (id, count) = (call.id, call.monitors.len());
        let is_participant =
            |leg: &LegRow| leg.is_live() && self.party_at(call, leg).extension.as_ref() == Some(extension);
        if call.legs.iter().any(is_participant) {
            Some(format!("{extension} takes part in {id} already"))
        } else if count >= limits::MONITORS_PER_CALL {
            Some(format!("{count} supervisors listen to {id} already"))
        } else {
            None
        }
    }

    fn ring_monitor(&mut self, id: CallId, monitor: CallMonitor, targets: Vec<LegTarget>) {
        let (extension, mode) = (monitor.extension.clone(), monitor.mode);
        if let Some(call) = self.state.calls.get_mut(&id) {
            reserve_fork_slots(call);
            call.monitors.push(monitor);
        }
        for target in targets {
            self.add_leg(id, LegRole::Supervisor(extension.clone()), target);
        }
        let until = self.state.meta.now.plus(limits::MONITOR_RING_MS);
        self.state.set_deadline(until, Deadline::Call(id));
        self.emit_monitoring(id, &extension, mode);
    }

    /// The token that issued the current command; `None` for the admin token.
    fn author_token(&self) -> Option<&TokenRow> {
        self.state.tokens.get(&self.state.batch.token?)
    }

    /// Moves monitors along when a call's parties move to another call, unless they may not monitor that one. A phone
    /// that is still ringing is redialled.
    pub(crate) fn move_monitors(&mut self, from: CallId, to: CallId) {
        let call = self.state.calls.get(&from);
        let monitors = call.map(|call| call.monitors.clone());
        for monitor in monitors.into_iter().flatten() {
            if self.can_move_monitor(&monitor, to) && self.move_monitor((from, &monitor), to) {
                self.end_monitoring(from, &monitor, Some(to));
            }
        }
    }

    /// The queue whose supervisors may monitor a call that is not in a queue.
    fn monitoring_queue<'s>(&'s self, call: &'s CallRow) -> Option<&'s QueueName> {
        let current = call.current_queue().filter(|_| self.has_level(3));
        current.or(self.live_attribution(call).campaign_queue)
    }

    fn can_move_monitor(&self, monitor: &CallMonitor, to: CallId) -> bool {
        let call = self.state.calls.get(&to);
        call.is_some_and(|call| {
            let is_allowed = call.emergency.is_none()
                && call.monitoring_refusal(&monitor.queues, self.monitoring_queue(call)).is_none();
            let has_capacity = call.legs.len() < limits::LEGS_PER_CALL;
            is_allowed && has_capacity && self.new_monitor_rejection(call, &monitor.extension).is_none()
        })
    }

    /// Moves one monitor to another call. Returns false if the supervisor has barged in or is no longer monitoring.
    fn move_monitor(&mut self, (from, monitor): (CallId, &CallMonitor), to: CallId) -> bool {
        let role = LegRole::Supervisor(monitor.extension.clone());
        let Some(call) = self.state.calls.get(&from) else {
            return false;
        };
        let legs = call.legs.iter().filter(|leg| leg.role == role);
        let legs: Vec<&LegRow> = legs.collect();
        let answered = legs.iter().find(|leg| leg.is_monitoring()).map(|leg| leg.id);
        let is_ringing = legs.iter().any(|leg| is_ringing_leg(leg));
        let tenant = call.tenant.clone();
        let mut moved = CallMonitor { since: None, monitored: BTreeSet::new(), ..monitor.clone() };
        let Some(leg) = answered else {
            let targets = self.extension_targets(&(tenant, monitor.extension.clone()));
            let should_redial = is_ringing && !targets.is_empty();
            if should_redial {
                self.ring_monitor(to, moved, targets);
            }
            return should_redial;
        };
        if self.move_leg((from, leg), to, role).is_none() {
            return false;
        }
        moved.since = Some(self.state.meta.now);
        if let Some(call) = self.state.calls.get_mut(&to) {
            call.monitors.push(moved);
        }
        self.emit_monitoring(to, &monitor.extension, monitor.mode);
        true
    }

    /// Records the monitored parties, and disconnects monitors that are no longer authorised because the call was
    /// routed elsewhere.
    pub(crate) fn update_monitors(&mut self, id: CallId) {
        self.record_monitored_parties(id);
        let fallback = self.state.calls.get(&id).and_then(|call| self.monitoring_queue(call)).cloned();
        self.disconnect_monitors(id, |call, monitor| {
            call.monitoring_refusal(&monitor.queues, fallback.as_ref()).is_some()
        });
    }

    /// Disconnects the monitors started with a revoked token (`None` is the admin token).
    pub(crate) fn revoke_monitoring(&mut self, token: Option<TokenId>) {
        let uses_token = |monitor: &CallMonitor| monitor.token == token && !monitor.by.is_empty();
        for id in self.state.calls.keys_if(|_, call| call.monitors.iter().any(uses_token)) {
            self.disconnect_monitors(id, |_, monitor| uses_token(monitor));
        }
    }

    fn record_monitored_parties(&mut self, id: CallId) {
        let call = self.state.calls.get(&id);
        let Some(call) = call.filter(|call| !call.monitors.is_empty()) else {
            return;
        };
        let active = call.monitors.iter().filter(|monitor| {
            let has_capacity = monitor.monitored.len() < limits::MONITORED_PARTIES_RECORDED;
            has_capacity && monitor.since.is_some()
        });
        let parties =
            active.map(|monitor| (monitor.extension.clone(), self.monitored_parties(call, &monitor.extension)));
        let is_new = |(extension, parties): &(Extension, BTreeSet<String>)| {
            let recorded = call.monitor(extension).map(|monitor| &monitor.monitored);
            recorded.is_some_and(|recorded| !parties.is_subset(recorded))
        };
        let new: Vec<(Extension, BTreeSet<String>)> = parties.filter(is_new).collect();
        if new.is_empty() {
            return;
        }
        let call = self.state.calls.get_mut_untracked(&id);
        for monitor in call.into_iter().flat_map(|call| &mut call.monitors) {
            let additions = new.iter().filter(|(extension, _)| *extension == monitor.extension);
            monitor.monitored.extend(additions.flat_map(|(_, parties)| parties).cloned());
        }
    }

    fn disconnect_monitors(&mut self, id: CallId, predicate: impl Fn(&CallRow, &CallMonitor) -> bool) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let roles = call.monitors.iter().filter(|monitor| predicate(call, monitor));
        let roles = roles.map(|monitor| LegRole::Supervisor(monitor.extension.clone()));
        let roles: Vec<LegRole> = roles.collect();
        let should_end = |leg: &LegRow| {
            let is_active = leg.is_live() && !matches!(leg.desired, DesiredLegState::End(_));
            is_active && roles.contains(&leg.role)
        };
        if !call.legs.iter().any(should_end) {
            return;
        }
        let call = self.state.calls.get_mut_untracked(&id);
        let legs = call.into_iter().flat_map(|call| &mut call.legs);
        for leg in legs.filter(|leg| should_end(leg)) {
            leg.desired = DesiredLegState::End(Cause::NORMAL);
        }
    }

    fn emit_monitoring(&mut self, id: CallId, extension: &Extension, mode: MonitorMode) {
        let agent = self.state.calls.get(&id).and_then(|call| call.agent.as_ref());
        let fields = [
            ("at", Value::from(extension.as_str())),
            ("agent", agent.map(ToString::to_string).into()),
            ("mode", mode.as_str().into()),
        ];
        self.event("call.listened", id, fields);
    }

    fn change_monitor_mode(&mut self, id: CallId, extension: &Extension, mode: MonitorMode) -> Result<(), String> {
        let Some(call) = self.state.calls.get(&id) else {
            return Ok(());
        };
        let is_supervisor_leg = |leg: &&LegRow| {
            let role = &leg.role;
            *role == LegRole::Supervisor(extension.clone()) || *role == LegRole::Extension(extension.clone())
        };
        let mut answered = call.legs.iter().filter(is_supervisor_leg);
        let answered = answered.find(|leg| leg.is_live() && leg.observed == ObservedLegState::Answered);
        let answered = answered.map(|leg| (leg.id, leg.is_monitor()));
        let changed = match (answered, mode.is_party()) {
            // Takes effect when the phone answers.
            (None, _) | (Some((_, true)), false) => true,
            (Some((leg, true)), true) => self.promote_monitor(id, leg, extension, mode),
            (Some((leg, false)), false) => self.return_to_monitoring(id, leg, extension),
            (Some((leg, false)), true) => {
                self.drop_agent_on_takeover(id, leg, mode);
                true
            }
        };
        if !changed {
            return Err(format!("{extension} cannot do that in {id} now"));
        }
        self.set_monitor_mode(id, extension, mode);
        self.emit_monitoring(id, extension, mode);
        Ok(())
    }

    fn set_monitor_mode(&mut self, id: CallId, extension: &Extension, mode: MonitorMode) {
        let call = self.state.calls.get_mut(&id);
        let monitors = call.into_iter().flat_map(|call| &mut call.monitors);
        for monitor in monitors.filter(|monitor| monitor.extension == *extension) {
            monitor.mode = mode;
        }
    }

    /// Updates an existing monitor from a new command: the whisper target, and the name, ID and queue scope of the
    /// issuing token.
    fn update_monitor(
        &mut self,
        id: CallId,
        extension: &Extension,
        whisper_to: Option<LegId>,
        (by, token, queues): (String, Option<TokenId>, BTreeSet<QueueName>),
    ) {
        let call = self.state.calls.get_mut(&id);
        let mut monitors = call.into_iter().flat_map(|call| &mut call.monitors);
        if let Some(monitor) = monitors.find(|monitor| monitor.extension == *extension) {
            (monitor.by, monitor.token, monitor.queues) = (by, token, queues);
            monitor.whisper_to = whisper_to;
        }
    }

    /// Makes a monitor a party to the call, alongside the agent or replacing them.
    fn promote_monitor(&mut self, id: CallId, leg: LegId, extension: &Extension, mode: MonitorMode) -> bool {
        let joined = self.barge_in(id, leg, extension);
        if joined {
            self.drop_agent_on_takeover(id, leg, mode);
        }
        joined
    }

    /// Hangs up the agent's leg on a takeover.
    fn drop_agent_on_takeover(&mut self, id: CallId, by: LegId, mode: MonitorMode) {
        let call = self.state.calls.get(&id).filter(|_| mode == MonitorMode::TakeOver);
        let Some(call) = call else {
            return;
        };
        let others = || call.connected_legs().filter(move |leg| leg.id != by);
        let is_agent = |leg: &&LegRow| matches!(leg.role, LegRole::Agent(_));
        let agent = others().find(is_agent).or_else(|| {
            // In a two-party call without an agent, prefer the called extension to the calling one.
            let is_called = |leg: &&LegRow| matches!(leg.role, LegRole::Extension(_));
            let is_internal = |leg: &&LegRow| self.party_at(call, leg).extension.is_some();
            let called = others().filter(is_called).last();
            let internal = called.or_else(|| others().find(is_internal));
            internal.filter(|_| others().count() == 2)
        });
        if let Some(leg) = agent.map(|leg| leg.id) {
            self.mark_ending(id, leg, Cause::NORMAL);
        }
    }

    pub(crate) fn monitor_answered(&mut self, id: CallId, leg: &LegRow) {
        let LegRole::Supervisor(extension) = &leg.role else {
            return;
        };
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let mode = call.monitor(extension).map(|monitor| monitor.mode);
        for monitor in call.monitors.iter_mut().filter(|monitor| monitor.extension == *extension) {
            monitor.since.get_or_insert(now);
        }
        for other in call.legs.iter_mut().filter(|other| other.role == leg.role) {
            if other.id == leg.id && mode.is_some() {
                other.desired = DesiredLegState::Answer;
            } else if other.is_live() {
                other.desired = DesiredLegState::End(Cause::ANSWERED_ELSEWHERE);
            }
        }
        let mode = mode.unwrap_or_default();
        if mode.is_party() && !self.promote_monitor(id, leg.id, extension, mode) {
            // The call has changed in the meantime; fall back to silent monitoring.
            self.set_monitor_mode(id, extension, MonitorMode::Listen);
        }
    }

    pub(crate) fn on_monitor_deadline(&mut self, id: CallId) {
        let now = self.state.meta.now;
        let is_timed_out = |leg: &LegRow| {
            let until = leg.started_at.plus(limits::MONITOR_RING_MS);
            leg.is_monitor() && is_ringing_leg(leg) && until <= now
        };
        let timed_out = self.state.calls.legs(id);
        let timed_out: Vec<LegId> = timed_out.filter(|leg| is_timed_out(leg)).map(|leg| leg.id).collect();
        for leg in timed_out {
            self.mark_ending(id, leg, Cause::NO_ANSWER);
        }
    }
}

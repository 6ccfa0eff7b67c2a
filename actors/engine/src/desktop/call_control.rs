//! Third-party call control from the agent desktop: answer, decline, hold, resume and hang up.
//!
//! Only features that every phone supports are used. To answer, the phone is redialled with auto-answer; the first leg
//! is cancelled beforehand, so that a single-line phone is free. A hold requested from the desktop is performed in the
//! PBX: the phone's SIP session is unchanged, and it receives silence.
//!
//! Invariants: only administrators can auto-answer another user's phone; a hold started on the phone must be ended
//! there.

use strowger_model::acd::agent::AgentRow;
use strowger_model::call::{CallRow, Cause, DesiredLegState, Disposition, LegRole, LegRow, ObservedLegState};
use strowger_model::command::{LegAction, Rejection};
use strowger_model::ids::{AgentId, CallId, LegId, TenantId};
use strowger_model::ivr::flow::bot::BotStatus;
use strowger_model::pbx::calls::is_ringing_leg;

use crate::Engine;

impl Engine {
    pub(crate) fn call_and_agent(
        &self,
        tenant: &TenantId,
        id: CallId,
        agent: Option<&AgentId>,
    ) -> Result<(&CallRow, Option<&AgentRow>), Rejection> {
        let call = self.state.calls.of_tenant(tenant, id)?;
        let Some(agent) = agent else {
            return Ok((call, None));
        };
        let row = self.state.agents.get(&(tenant.clone(), agent.clone()));
        let row = row.ok_or_else(|| Rejection::NotFound(format!("agent {agent}")))?;
        Ok((call, Some(row)))
    }

    /// The agent's ringing phone legs. Without an agent, those of the first ringing party.
    fn ringing_phones(&self, call: &CallRow, row: Option<&AgentRow>) -> Vec<LegRow> {
        let is_candidate = |leg: &&LegRow| {
            let is_match = match row {
                Some(row) => self.is_agent_leg(call, leg, row),
                None => matches!(leg.role, LegRole::Agent(_) | LegRole::Extension(_)),
            };
            is_match && is_ringing_leg(leg) && leg.observed == ObservedLegState::Fresh
        };
        let Some(first) = call.legs.iter().find(is_candidate) else {
            return Vec::new();
        };
        let party_legs = call.legs.iter().filter(|leg| leg.role == first.role);
        party_legs.filter(is_candidate).cloned().collect()
    }

    /// Auto-answers the agent's ringing phones, or else those of the first ringing party.
    pub(crate) fn answer_by_command(
        &mut self,
        tenant: &TenantId,
        id: CallId,
        agent: Option<&AgentId>,
    ) -> Result<(), Rejection> {
        let (call, row) = self.call_and_agent(tenant, id, agent)?;
        if call.is_preview() && row.is_none_or(|row| self.live_agent_leg(call, row).is_some()) {
            let should_answer = call.is_originating()
                && !call.requests_auto_answer()
                && !row.is_some_and(|row| row.signed_in_by_supervisor);
            self.dial_preview(id);
            return if should_answer { self.answer_by_command(tenant, id, agent) } else { Ok(()) };
        }
        if row.is_some_and(|row| row.signed_in_by_supervisor) {
            let reason = "a supervisor has chosen this phone, so it is answered by hand";
            return Err(Rejection::Conflict(reason.to_owned()));
        }
        self.answer_phones(id, self.ringing_phones(call, row))
    }

    fn answer_phones(&mut self, id: CallId, mut ringing: Vec<LegRow>) -> Result<(), Rejection> {
        // Carriers do not forward auto-answer headers.
        ringing.retain(|leg| leg.external.is_none());
        let first = ringing.first();
        let first = first.ok_or_else(|| Rejection::Conflict(format!("no phone rings for {id}")))?;
        if first.auto_answer {
            return Ok(());
        }
        for leg in ringing {
            self.redial_with_auto_answer(id, leg);
        }
        Ok(())
    }

    /// Cancels a ringing leg, and redials the phone with auto-answer.
    fn redial_with_auto_answer(&mut self, id: CallId, previous: LegRow) {
        self.mark_ending(id, previous.id, Cause::ANSWERED_ELSEWHERE);
        let leg = LegRow {
            id: LegId(self.mint_id()),
            started_at: self.state.meta.now,
            auto_answer: true,
            predecessor: Some(previous.id),
            sip_call_id: String::new(),
            ..previous
        };
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.legs.push(leg);
        }
    }

    /// Holds or resumes a call on behalf of the agent. Without an agent, acts for an internal party, preferring the
    /// callee to the caller.
    pub(crate) fn hold_by_command(
        &mut self,
        tenant: &TenantId,
        id: CallId,
        (on, agent): (bool, Option<&AgentId>),
    ) -> Result<(), Rejection> {
        let (call, row) = self.call_and_agent(tenant, id, agent)?;
        let is_candidate = |leg: &&LegRow| match row {
            Some(row) => self.is_agent_leg(call, leg, row),
            None => call.is_extension_or_agent(&leg.role),
        };
        let leg = call.connected_legs().filter(is_candidate).last().map(|leg| leg.id);
        self.hold_leg(tenant, id, leg, on)
    }

    fn hold_leg(&mut self, tenant: &TenantId, id: CallId, leg: Option<LegId>, on: bool) -> Result<(), Rejection> {
        let (call, _) = self.call_and_agent(tenant, id, None)?;
        let is_established = call.whisper_leg().is_none() && call.connected_legs().all(|leg| leg.answered_at.is_some());
        let holder = call.connected_legs().find(|connected| is_established && Some(connected.id) == leg);
        let holder =
            holder.ok_or_else(|| Rejection::Conflict(format!("nobody talks in {id} who can hold the others")))?;
        if holder.is_recovering() {
            let reason = "the phone is reconnecting after a failover; try again in a few seconds";
            return Err(Rejection::Conflict(reason.to_owned()));
        }
        if holder.held == on {
            return Ok(());
        }
        if !on && !holder.held_by_command {
            let reason = "the phone itself holds: press its key to talk on";
            return Err(Rejection::Conflict(reason.to_owned()));
        }
        let leg = holder.id;
        if let Some(row) = self.state.calls.leg_mut(id, leg) {
            (row.held, row.held_by_command) = (on, on);
        }
        self.hold_updated(id, leg, self.state.meta.now, true);
        Ok(())
    }

    /// Declines on the agent's ringing phones, or else those of the first ringing party. A queued caller is offered to
    /// the next agent; any other call continues as if the extension were busy.
    pub(crate) fn decline_by_command(
        &mut self,
        tenant: &TenantId,
        id: CallId,
        agent: Option<&AgentId>,
    ) -> Result<(), Rejection> {
        let (call, row) = self.call_and_agent(tenant, id, agent)?;
        let ringing = self.ringing_phones(call, row);
        self.decline_phones(tenant, id, &ringing)
    }

    fn decline_phones(&mut self, tenant: &TenantId, id: CallId, ringing: &[LegRow]) -> Result<(), Rejection> {
        let (call, _) = self.call_and_agent(tenant, id, None)?;
        let first = ringing.first().cloned();
        let first = first.ok_or_else(|| Rejection::Conflict(format!("no phone rings for {id}")))?;
        let LegRole::Agent(agent) = &first.role else {
            self.decline_at_extension(id, &first);
            return Ok(());
        };
        // An agent-first callback rings the agent without a queue entry.
        if call.queue_entry.is_none() {
            self.callback_offer_missed(id, agent);
            return Ok(());
        }
        let call = call.clone();
        // 603 distinguishes a decline from an unanswered offer in the CDR.
        for leg in ringing {
            self.mark_ending(id, leg.id, Cause::from_status(603));
        }
        self.end_offer(id, agent);
        self.offer_rejected(&call, &(tenant.clone(), agent.clone()), Cause::BUSY);
        Ok(())
    }

    /// Hangs up an agent's phone, or declines if it is ringing. The other parties are treated as after a manual hangup:
    /// they stay connected, enter the queue's survey, or are cleared.
    pub(crate) fn leave_by_command(&mut self, tenant: &TenantId, id: CallId, agent: &AgentId) -> Result<(), Rejection> {
        let (call, row) = self.call_and_agent(tenant, id, Some(agent))?;
        if call.is_ringing_customer() && call.placed_by.as_ref() == Some(agent) {
            return self.hang_up(tenant, id);
        }
        let agent_leg = row.and_then(|row| self.live_agent_leg(call, row));
        let agent_leg = agent_leg.ok_or_else(|| Rejection::Conflict(format!("agent {agent} is not in {id}")))?;
        if agent_leg.answered_at.is_some() {
            let active = (agent_leg.desired == DesiredLegState::Answer).then_some(agent_leg.id);
            if let Some(leg) = active {
                self.mark_ending(id, leg, Cause::NORMAL);
            }
            return Ok(());
        }
        // The agent is the caller, either from this phone, which is not yet connected, or by click-to-dial.
        let is_originating = call.is_originating();
        if is_originating || agent_leg.role == LegRole::Caller {
            if is_originating {
                // Otherwise the same campaign task would be offered again and again.
                self.task_offer_missed(id);
            }
            return self.hang_up(tenant, id);
        }
        self.decline_by_command(tenant, id, Some(agent))
    }

    /// Answers, holds, resumes or hangs up one leg. Ringing phones of the same party are treated as one.
    pub(crate) fn control_leg(
        &mut self,
        tenant: &TenantId,
        (id, leg): (CallId, LegId),
        action: LegAction,
        agent: Option<&AgentId>,
    ) -> Result<(), Rejection> {
        let (call, agent_row) = self.call_and_agent(tenant, id, agent)?;
        let is_active = |row: &&LegRow| row.is_live() && !matches!(row.desired, DesiredLegState::End(_));
        let row = call.leg(leg).filter(|row| !row.is_monitor()).filter(is_active);
        let row = row.ok_or_else(|| Rejection::NotFound(leg.to_string()))?;
        if agent_row.is_some_and(|agent| !self.is_agent_leg(call, row, agent)) {
            return Err(Rejection::Conflict(format!("{leg} is another party's leg")));
        }
        let is_phone = matches!(row.role, LegRole::Agent(_) | LegRole::Extension(_));
        let is_ringing = |other: &&LegRow| {
            is_phone && other.role == row.role && is_ringing_leg(other) && other.observed == ObservedLegState::Fresh
        };
        let ringing: Vec<LegRow> = call.legs.iter().filter(is_ringing).cloned().collect();
        let has_peer = call.peers(leg).next().is_some() || call.consulting_leg().is_some();
        match action {
            LegAction::Answer if agent.is_some() || call.is_preview() => self.answer_by_command(tenant, id, agent),
            LegAction::Answer => self.answer_phones(id, ringing),
            LegAction::Hold | LegAction::Resume => {
                let is_internal = is_phone || self.party_at(call, row).extension.is_some();
                self.hold_leg(tenant, id, is_internal.then_some(leg), action == LegAction::Hold)
            }
            LegAction::Hangup if call.is_originating() => {
                self.task_offer_missed(id);
                self.hang_up(tenant, id)
            }
            LegAction::Hangup if !ringing.is_empty() => self.decline_phones(tenant, id, &ringing),
            LegAction::Hangup if call.is_caller_leg(row) && (!has_peer || row.answered_at.is_none()) => {
                self.hang_up(tenant, id)
            }
            LegAction::Hangup => {
                let cause = row.answered_at.map_or(Cause::CANCELLED, |_| Cause::NORMAL);
                self.mark_ending(id, leg, cause);
                Ok(())
            }
        }
    }

    pub(crate) fn hang_up(&mut self, tenant: &TenantId, call: CallId) -> Result<(), Rejection> {
        let row = self.state.calls.of_tenant(tenant, call)?;
        let has_bot_spoken =
            self.has_level(3) && row.bot_session().is_some_and(|session| session.status == BotStatus::Active);
        // Record these cases as cancelled, as if the calling extension had hung up.
        let is_cancel = self.has_level(3)
            && (row.is_ringing_first_party() && row.task.is_none() || row.is_ringing() && row.from.extension.is_some());
        let ending = match (&row.ending, row.answered_at) {
            (Some(ending), _) => *ending,
            (None, Some(_)) => (Disposition::Answered, Cause::NORMAL),
            (None, None) if has_bot_spoken => (Disposition::Answered, Cause::NORMAL),
            (None, None) if is_cancel => (Disposition::Abandoned, Cause::CANCELLED),
            (None, None) => (Disposition::Rejected, Cause::REMOVED),
        };
        self.clear_call(call, ending);
        Ok(())
    }
}

//! Enforces the maximum call duration. It is measured from each leg's answer, so a transfer does not restart it and
//! each conference participant gets the full time.
//!
//! Invariant: the limit never ends an emergency call or a possible emergency callback.

use strowger_model::call::{CallRow, Cause, Disposition, LegRole};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, LegId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::pbx::dial_plan::emergency_service;
use strowger_model::time::TimeMs;

use crate::Engine;
use crate::call::stages::handler;

impl Engine {
    pub(crate) fn arm_duration_limit(&mut self, id: CallId, leg: LegId) {
        if let Some((warn_at, _)) = self.duration_deadlines(id, leg) {
            self.state.set_deadline(warn_at, Deadline::DurationWarning(id, leg));
        }
    }

    /// Cancels the warning, so that deadlines of ended calls do not pile up for hours.
    pub(crate) fn disarm_duration_limit(&mut self, id: CallId, leg: LegId) {
        if let Some((warn_at, _)) = self.duration_deadlines(id, leg) {
            self.cancel_deadline(warn_at, Deadline::DurationWarning(id, leg));
        }
    }

    pub(crate) fn on_duration_warning_deadline(&mut self, id: CallId, leg: LegId) {
        // The leg may have moved to another call since the deadline was set.
        let (id, now) = (self.joined_call(leg).unwrap_or(id), self.state.meta.now);
        let Some((warn_at, _)) = self.enforced_duration(id, leg) else {
            return;
        };
        if warn_at > now {
            return self.arm_duration_limit(id, leg);
        }
        // The tone would interrupt a whole conference once for each party.
        if let Some(call) = self.state.calls.get_mut(&id).filter(|call| !call.is_multiparty()) {
            call.warned_leg.get_or_insert(leg);
        }
        self.state.set_deadline(now.plus(limits::LAST_MINUTE_TONE_MS), Deadline::Duration(id, leg));
    }

    pub(crate) fn on_duration_deadline(&mut self, id: CallId, leg: LegId) {
        self.end_last_minute_tone(id, leg);
        let id = self.joined_call(leg).unwrap_or(id);
        let Some(((_, end_at), call)) = self.enforced_duration(id, leg).zip(self.state.calls.get(&id)) else {
            return;
        };
        if end_at > self.state.meta.now {
            return self.state.set_deadline(end_at, Deadline::Duration(id, leg));
        }
        let ends_call = !call.is_multiparty() && call.leg(leg).is_some_and(|row| !row.is_monitor());
        let ending = handler(&call.stage).caller_hangup_ending(Cause::NORMAL);
        let disposition = ending.map_or(Disposition::Answered, |(disposition, _)| disposition);
        self.event("call.limited", id, [("leg", Value::from(leg.to_string()))]);
        if ends_call {
            self.clear_call(id, (disposition, Cause::MAX_DURATION));
        } else {
            self.mark_ending(id, leg, Cause::MAX_DURATION);
        }
    }

    /// The times of a leg's warning tone and cutoff.
    fn duration_deadlines(&self, id: CallId, leg: LegId) -> Option<(TimeMs, TimeMs)> {
        let call = self.state.calls.get(&id)?;
        let max_ms = Some(self.site(&call.tenant)?.max_call_ms).filter(|ms| *ms > 0)?;
        let end_at = call.leg(leg)?.answered_at?.plus(max_ms);
        Some((end_at.before(limits::DURATION_WARNING_MS.min(max_ms / 2)), end_at))
    }

    fn enforced_duration(&self, id: CallId, leg: LegId) -> Option<(TimeMs, TimeMs)> {
        let call = self.state.calls.get(&id)?;
        let applies = call.leg(leg)?.is_live() && !call.is_over() && !self.is_duration_exempt(call);
        self.duration_deadlines(id, leg).filter(|_| applies)
    }

    fn is_duration_exempt(&self, call: &CallRow) -> bool {
        let is_emergency = call.emergency.is_some()
            || self.site(&call.tenant).is_some_and(|site| emergency_service(site, &call.to).is_some());
        let mut inbound = call.legs.iter().filter(|leg| {
            let is_external =
                matches!(leg.role, LegRole::Trunk(..)) || leg.role == LegRole::Caller && call.from.trunk.is_some();
            is_external && leg.target.is_none()
        });
        is_emergency || inbound.any(|leg| self.expects_emergency_callback(leg.started_at))
    }
}

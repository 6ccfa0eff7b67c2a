//! Entering and leaving the fax stage.

use strowger_model::call::stage::Stage;
use strowger_model::call::{CallRow, Cause, DesiredLegState, Disposition};
use strowger_model::deadline::Deadline;
use strowger_model::fax::{FaxAttempt, FaxCall};
use strowger_model::ids::{CallId, LegId};
use strowger_model::limits;

use crate::Engine;

impl Engine {
    /// Answers a call with the fax modem. On failure, returns the disposition and cause with which to end the call.
    pub(crate) fn answer_fax(&mut self, id: CallId, line: String) -> Option<(Disposition, Cause)> {
        let call = self.state.calls.get(&id)?;
        let leg = call.caller()?.id;
        let Some(spec) = self.fax_line(&call.tenant, &line) else {
            return Some((Disposition::Failed, Cause::UNKNOWN_NUMBER));
        };
        let receiving =
            self.state.calls.values().filter_map(CallRow::fax).filter(|fax| fax.line == line && fax.attempt.is_none());
        if receiving.count() >= spec.channels as usize {
            return Some((Disposition::Busy, Cause::BUSY));
        }
        self.transfer_succeeded(id);
        self.connect_modem(id, leg, line, None);
        None
    }

    pub(crate) fn connect_modem(&mut self, id: CallId, leg: LegId, line: String, attempt: Option<FaxAttempt>) {
        let (now, until) = (self.state.meta.now, self.state.meta.now.plus(limits::FAX_CALL_MS));
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.stage = Stage::Fax(FaxCall { line, attempt, leg: Some(leg), until });
        call.answered_at.get_or_insert(now);
        for row in call.legs.iter_mut().filter(|leg| leg.is_live()) {
            if row.id == leg {
                row.desired = DesiredLegState::Answer;
            } else if row.desired == DesiredLegState::Alert {
                row.desired = DesiredLegState::End(Cause::ANSWERED_ELSEWHERE);
            }
        }
        self.state.set_deadline(until, Deadline::Call(id));
    }

    /// Reports the end of an outbound fax call to the outbox.
    pub(crate) fn record_fax_end(&mut self, id: CallId, ending: (Disposition, Cause)) {
        if let Some(fax) = self.state.calls.get(&id).and_then(CallRow::fax)
            && let Some(attempt) = fax.attempt
        {
            self.state.batch.fax_ends.push((id, attempt, fax.leg.is_none().then_some(ending)));
        }
    }
}

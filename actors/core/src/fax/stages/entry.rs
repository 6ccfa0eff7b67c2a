//! Entering and leaving the fax stage.

use crate::call::rules::parties::lookup_number;
use crate::call::stage::Stage;
use crate::call::{CallRow, Caller, Cause, DesiredLegState, Disposition};
use crate::conversation::ConversationParty;
use crate::fax::{FaxAttempt, FaxCall};
use crate::ids::{CallId, LegId, TenantId};
use crate::limits;
use crate::pbx::dial_plan::{Destination, route};
use crate::site::{FaxSpec, Script};
use crate::state::{Deadline, State};

impl From<FaxCall> for Stage {
    fn from(fax: FaxCall) -> Self {
        Self::Fax(fax)
    }
}

impl CallRow {
    /// Its stage, if it is a fax.
    pub fn fax(&self) -> Option<&FaxCall> {
        let Stage::Fax(fax) = &self.stage else {
            return None;
        };
        Some(fax)
    }
}

impl State {
    /// A fax line of the site.
    pub fn fax_line(&self, tenant: &TenantId, line: &str) -> Option<&FaxSpec> {
        self.site(tenant)?.faxes.get(line)
    }

    /// True if a number leads straight to a fax line with T.38.
    pub fn answers_t38(&self, tenant: &TenantId, from: &Caller, to: &str) -> bool {
        let destination = self
            .site(tenant)
            .map(|site| route(site, |hours| self.is_open(tenant, hours), from, to));
        let Some(Destination::Script(Script::Fax(line))) = destination else {
            return false;
        };
        self.fax_line(tenant, &line).is_some_and(|spec| spec.t38)
    }

    /// The sender of an inbound fax. A guest's number is only a claim, and a withheld one is not stored.
    pub fn fax_sender(&self, call: &CallRow) -> ConversationParty {
        let caller = self.served_party(call);
        let claimed = if caller.hidden {
            String::new()
        } else {
            caller.number.clone()
        };
        match lookup_number(caller) {
            Some(address) => ConversationParty {
                address,
                ..ConversationParty::default()
            },
            None => ConversationParty {
                claimed,
                ..ConversationParty::default()
            },
        }
    }

    /// Answers a call with the modem. Returns how the call ends if that is not possible.
    pub(crate) fn answer_fax(&mut self, id: CallId, line: String) -> Option<(Disposition, Cause)> {
        let call = self.calls.get(&id)?;
        let leg = call.caller()?.id;
        let Some(spec) = self.fax_line(&call.tenant, &line) else {
            return Some((Disposition::Failed, Cause::UNKNOWN_NUMBER));
        };
        let receiving = self
            .calls
            .values()
            .filter_map(CallRow::fax)
            .filter(|fax| fax.line == line && fax.attempt.is_none());
        if receiving.count() >= spec.channels as usize {
            return Some((Disposition::Busy, Cause::BUSY));
        }
        self.transfer_succeeded(id);
        self.connect_modem(id, leg, line, None);
        None
    }

    pub(crate) fn connect_modem(
        &mut self,
        id: CallId,
        leg: LegId,
        line: String,
        attempt: Option<FaxAttempt>,
    ) {
        let (now, until) = (self.meta.now, self.meta.now.plus(limits::FAX_CALL_MS));
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        call.stage = Stage::Fax(FaxCall {
            line,
            attempt,
            leg: Some(leg),
            until,
        });
        call.answered_at.get_or_insert(now);
        for one in call.legs.iter_mut().filter(|one| one.is_live()) {
            if one.id == leg {
                one.want = DesiredLegState::Answer;
            } else if one.want == DesiredLegState::Alert {
                one.want = DesiredLegState::End(Cause::ELSEWHERE);
            }
        }
        self.set_deadline(until, Deadline::Call(id));
    }

    /// Notes the end of a call for the outbox, if it was an outbound fax.
    pub(crate) fn record_fax_end(&mut self, id: CallId, ending: (Disposition, Cause)) {
        if let Some(fax) = self.calls.get(&id).and_then(CallRow::fax)
            && let Some(attempt) = fax.attempt
        {
            self.batch
                .fax_ends
                .push((id, attempt, fax.leg.is_none().then_some(ending)));
        }
    }
}

//! Post-call survey: when the agent hangs up, the caller is transferred to the queue's survey, which is a flow of the
//! site.
//!
//! Invariant: a call has at most one survey, so it cannot loop between the survey and agents.

use strowger_model::acd::survey::Survey;
use strowger_model::call::{LegRole, LegRow};
use strowger_model::ids::CallId;
use strowger_model::pbx::transfer::Transfer;

use crate::Engine;

impl Engine {
    /// Starts the queue's survey if the connected leg that ended was an agent hanging up. Returns whether it started.
    pub(crate) fn try_start_survey(&mut self, id: CallId, leg: &LegRow) -> bool {
        let now = self.state.meta.now;
        let call = self.state.calls.get(&id).zip(leg.cause);
        let survey = call.and_then(|(call, cause)| self.survey_after(call, leg.id, cause));
        let (Some((queue, script)), LegRole::Agent(agent)) = (survey, &leg.role) else {
            return false;
        };
        let Some(call) = self.state.calls.get_mut(&id) else {
            return false;
        };
        call.survey = Some(Survey { queue, agent: agent.clone(), answers: Default::default(), is_over: false });
        call.transfers.push(Transfer::new(leg.id, agent.to_string(), script.to_string(), now));
        self.release_transferor(id);
        if let Some(ending) = self.enter_ivr(id, script) {
            self.fail_call(id, ending);
        }
        true
    }
}

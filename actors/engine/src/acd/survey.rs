//! After the talk: the agent hangs up, and the caller stays on the line for the questions of the queue.
//! They are a flow of the site, to which the caller is passed on as by a transfer.
//!
//! Invariant: a call has one survey at most, so that nobody is led from questions to agents and back for
//! ever.

use strowger_model::acd::survey::Survey;
use strowger_model::call::{LegRole, LegRow};
use strowger_model::ids::CallId;
use strowger_model::pbx::transfer::Transfer;

use crate::Engine;

impl Engine {
    /// The leg of a party that talked has ended. True if it was an agent's who has hung up, and the caller
    /// now hears the questions of the queue.
    pub(crate) fn try_start_survey(&mut self, id: CallId, leg: &LegRow) -> bool {
        let now = self.state.meta.now;
        let call = self.state.calls.get(&id).zip(leg.cause);
        let asked = call.and_then(|(call, cause)| self.survey_after(call, leg.id, cause));
        let (Some((queue, script)), LegRole::Agent(agent)) = (asked, &leg.role) else {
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

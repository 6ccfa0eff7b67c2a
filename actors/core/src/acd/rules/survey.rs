//! After the talk: the agent hangs up, and the caller stays on the line for the questions of the queue.
//! They are a flow of the site, to which the caller is passed on as by a transfer.
//!
//! Invariant: a call has one survey at most, so that nobody is led from questions to agents and back for
//! ever.

use crate::acd::survey::Survey;
use crate::call::{CallRow, Cause, LegRole, LegRow};
use crate::ids::{CallId, LegId, QueueName};
use crate::pbx::transfer::Transfer;
use crate::site::Script;
use crate::state::State;

impl State {
    /// The queue whose caller is asked about the talk when this leg of an agent ends with `cause`, and the flow
    /// with the questions. `None` if no questions follow.
    pub fn survey_after(
        &self,
        call: &CallRow,
        leg: LegId,
        cause: Cause,
    ) -> Option<(QueueName, Script)> {
        let has_hung_up = cause.status == Cause::NORMAL.status;
        if call.survey.is_some() || !has_hung_up {
            return None;
        }
        let queue = call.origin_queue(leg)?;
        let site = self.site(&call.tenant)?;
        let flow = site.queues.get(queue)?.survey.as_ref()?;
        let is_there = site.flows.contains_key(flow);
        is_there.then(|| (queue.clone(), Script::Flow(flow.clone())))
    }

    /// The leg of a party that talked has ended. True if it was an agent's who has hung up, and the caller
    /// now hears the questions of the queue.
    pub(crate) fn try_start_survey(&mut self, id: CallId, leg: &LegRow) -> bool {
        let now = self.meta.now;
        let call = self.calls.get(&id).zip(leg.cause);
        let asked = call.and_then(|(call, cause)| self.survey_after(call, leg.id, cause));
        let (Some((queue, script)), LegRole::Agent(agent)) = (asked, &leg.role) else {
            return false;
        };
        let Some(call) = self.calls.get_mut(&id) else {
            return false;
        };
        call.survey = Some(Survey {
            queue,
            agent: agent.clone(),
            answers: Default::default(),
            is_over: false,
        });
        call.transfers.push(Transfer::new(
            leg.id,
            agent.to_string(),
            script.to_string(),
            now,
        ));
        self.release_transferor(id);
        if let Some(ending) = self.enter_ivr(id, script) {
            self.fail_call(id, ending);
        }
        true
    }
}

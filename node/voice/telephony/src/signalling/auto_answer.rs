//! Auto-answer requests: for click-to-call and click-to-answer, for administrators who monitor a call, for agents who
//! enable it for queue calls, and for paging and intercom.
//!
//! Invariant: auto-answer opens the microphone, so it is never requested of a phone that someone else may be using,
//! except by an administrator, or for intercom if the site enables it.

use strowger_model::call::{CallRow, LegRole};
use strowger_sip::message::HeaderName;
use strowger_state::State;

/// Whether this party's phones are asked to auto-answer the call.
fn should_auto_answer(state: &State, call: &CallRow, role: &LegRole) -> bool {
    let mut legs = call.legs.iter().filter(|leg| leg.is_live());
    if legs.any(|leg| leg.auto_answer && leg.role == *role) {
        return true;
    }
    let agent = match role {
        LegRole::Agent(agent) => agent,
        LegRole::Supervisor(extension) => {
            let mut monitors = call.monitors.iter();
            return monitors.any(|monitor| monitor.extension == *extension && monitor.auto_answer);
        }
        LegRole::Caller | LegRole::Extension(_) | LegRole::Trunk(..) => {
            return call.requests_auto_answer();
        }
    };
    let row = state.agents.get(&(call.tenant.clone(), agent.clone()));
    let site = state.site(&call.tenant);
    let spec = site.and_then(|site| site.agents.get(agent));
    spec.is_some_and(|spec| spec.auto_answer) && !row.is_some_and(|row| row.signed_in_by_supervisor)
}

/// The auto-answer headers for a leg. Phones support different ones; those that support none ring normally. Without
/// auto-answer, Alert-Info carries the call's distinctive ring.
pub fn headers(state: &State, call: &CallRow, role: &LegRole, host: &str) -> Vec<(HeaderName, String)> {
    if !should_auto_answer(state, call, role) {
        let ring = state.alert_info(call, role);
        return ring.map(|value| (HeaderName::AlertInfo, value.to_owned())).into_iter().collect();
    }
    vec![
        (HeaderName::CallInfo, format!("<sip:{host}>;answer-after=0")),
        (HeaderName::AnswerMode, "Auto".to_owned()),
        (HeaderName::AlertInfo, format!("<http://{host}>;info=alert-autoanswer;delay=0")),
    ]
}

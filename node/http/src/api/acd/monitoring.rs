//! Supervisors who listen to talks: how a request says so, and what the audit trail and agents learn
//! of it.

use strowger_api as api;
use strowger_api::Action;
use strowger_core::acd::monitoring::Listens;
use strowger_core::ids::{CallId, Extension};
use strowger_core::state::State;
use strowger_service::error::Refused;
use strowger_service::security::access_scope::AccessScope;
use strowger_service::security::principal::about;
use strowger_service::{NodeContext, view};

/// The way to take part that a command names.
pub(crate) fn mode(word: Option<&str>) -> Result<Listens, Refused> {
    let word = word.unwrap_or(Listens::Hears.as_str());
    Listens::from_word(word).ok_or_else(|| {
        let words = Listens::ALL.map(Listens::as_str).join(", ");
        let what = format!("invalid monitoring mode \"{word}\"");
        Refused::bad_request(what, &format!("use one of {words}"))
    })
}

/// Notes for the audit trail whose talk it is, where the supervisor listens, and how.
pub(crate) fn note(context: &NodeContext, action: &Action) {
    let Action::CallListen { call, at, mode } = action else {
        return;
    };
    let heard = {
        let state = context.state.read();
        let row = call.parse().ok();
        let row = row.and_then(|id: CallId| state.calls.get(&id));
        row.map_or_else(Vec::new, |row| match &row.agent {
            Some(agent) => vec![agent.to_string()],
            // A talk without an agent is that of colleagues.
            None => {
                let heard = state.heard_in(row, &Extension::from(at.as_str()));
                heard.into_iter().collect()
            }
        })
    };
    let heard = if heard.is_empty() {
        String::new()
    } else {
        format!(" with {}", heard.join(" and "))
    };
    let mode = mode.as_deref().unwrap_or(Listens::Hears.as_str());
    about(&format!("{call}{heard}, {mode} at {at}"));
}

/// Leaves out of a call what an agent is not to see: supervisors and withheld numbers.
pub(crate) fn hide(state: &State, scope: &AccessScope, call: &mut api::Call) {
    if !matches!(scope, AccessScope::Agent(..)) {
        return;
    }
    let row = call.id.parse().ok();
    if let Some(row) = row.and_then(|id: CallId| state.calls.get(&id)) {
        view::call::hide_listeners(call, row);
        *call = scope.withheld_in_call(row).redact(call.clone());
    }
}

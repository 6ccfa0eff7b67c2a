//! Authorises and normalises transfer and consult commands.

use strowger_api as api;
use strowger_core::ids::CallId;
use strowger_core::state::command::Refusal;
use strowger_service::NodeContext;
use strowger_service::error::Refused;
use strowger_service::security::access_scope::AccessScope;
use strowger_service::security::principal::scope;

use crate::api::pbx::forwarding;
use crate::limits;

/// Refuses an agent who would connect the party on hold, take it back or join it, for somebody else.
pub(crate) fn permit_answer(context: &NodeContext, action: &api::Action) -> Result<(), Refused> {
    let (api::Action::CallComplete { call }
    | api::Action::CallReconnect { call }
    | api::Action::CallJoin { call, to: None, .. }) = action
    else {
        return Ok(());
    };
    let state = context.state.read();
    let row = call.parse().ok();
    let row = row.and_then(|id: CallId| state.calls.get(&id));
    if row.is_none_or(|row| scope().asks_in(&state, row)) {
        return Ok(());
    }
    let what = format!("another party started the consult in {call}");
    Err(Refused::by_state(&Refusal::Conflict(what)))
}

/// A transfer with its number as the site writes it, and with the extension that passes the other
/// party on: an agent cannot do that for somebody else.
pub(crate) async fn passed_on(
    context: &NodeContext,
    mut action: api::Action,
) -> Result<api::Action, Refused> {
    let (to, by) = match &mut action {
        api::Action::CallTransfer { to, by, .. } => (Some(to), by),
        api::Action::CallPark { by, .. } => (None, by),
        api::Action::CallJoin { to, by, .. } => (to.as_mut(), by),
        _ => return Ok(action),
    };
    if let AccessScope::Agent(own, _) = scope() {
        let state = context.state.read();
        let mut agents = state.agents.values().filter(|agent| agent.id == own);
        let extension = agents.next().and_then(|agent| agent.extension.as_ref());
        *by = extension.map(ToString::to_string);
    }
    let Some(to) = to else {
        return Ok(action);
    };
    if !(1..=limits::USER_BYTES_MAX).contains(&to.len()) {
        let next = "use a number such as 1003 or 701";
        return Err(Refused::bad_request(
            "the number is missing or too long",
            next,
        ));
    }
    let found = forwarding::as_written(context, vec![std::mem::take(to)]).await;
    *to = found.into_iter().next().unwrap_or_default();
    Ok(action)
}

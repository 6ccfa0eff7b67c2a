//! Authorises and normalises transfer and consult commands.

use strowger_api as api;
use strowger_model::command::Rejection;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;

use crate::api::pbx::number_normalisation;
use crate::limits;

/// Prevents an agent from completing, cancelling or conferencing another party's consultation.
pub(crate) fn permit_consult_action(reader: &Reader, action: &api::Action) -> Result<(), ApiError> {
    let (api::Action::CallComplete { call }
    | api::Action::CallReconnect { call }
    | api::Action::CallJoin { call, to: None, .. }) = action
    else {
        return Ok(());
    };
    if call.parse().ok().is_none_or(|id| reader.controls_consult(id)) {
        return Ok(());
    }
    let what = format!("another party started the consult in {call}");
    Err(ApiError::from_rejection(&Rejection::Conflict(what)))
}

/// Normalises a transfer's target number, and forces the transferor to the principal's own extension, since an agent
/// cannot transfer on another party's behalf.
pub(crate) async fn normalise_transfer(reader: &Reader, mut action: api::Action) -> Result<api::Action, ApiError> {
    let mut no_transferor = None;
    let (to, by) = match &mut action {
        api::Action::CallRedirect { to, .. } => (Some(to), &mut no_transferor),
        api::Action::CallTransfer { to, by, .. } => (Some(to), by),
        api::Action::CallPark { by, .. } => (None, by),
        api::Action::CallJoin { to, by, .. } => (to.as_mut(), by),
        _ => return Ok(action),
    };
    if let Some(extension) = reader.scope.extension() {
        *by = Some(extension.number.to_string());
    } else if reader.agent().is_some() {
        *by = reader.own_agent().and_then(|row| Some(row.extension?.to_string()));
    }
    let Some(to) = to else {
        return Ok(action);
    };
    if !(1..=limits::USER_BYTES_MAX).contains(&to.len()) {
        let next = "use a number such as 1003 or 701";
        return Err(ApiError::bad_request("the number is missing or too long", next));
    }
    *to = number_normalisation::normalise_numbers(reader, vec![std::mem::take(to)]).await.concat();
    Ok(action)
}

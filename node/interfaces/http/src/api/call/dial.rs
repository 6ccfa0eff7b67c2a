//! Call origination (click-to-dial).

use axum::Json;
use strowger_api::NewCall;
use strowger_dialplan::directory::called_e164;
use strowger_model::call::{Caller, Cause};
use strowger_model::command::{Command, Dial, Reply};
use strowger_model::ids::{CallId, Extension, TenantId};
use strowger_model::pbx::dial_plan::{Destination, route};
use strowger_model::site::Site;
use strowger_platform::operator_error::code;
use strowger_service::commit::unexpected_reply;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;
use strowger_service::security::access_scope::RingPurpose;

use crate::api::pbx::number_normalisation;
use crate::limits;

/// Whether the principal may make a phone auto-answer, which opens its microphone. This is allowed for the agent signed
/// in at that phone, administrators, and tokens with the auto-answer permission.
fn may_auto_answer_at(reader: &Reader, extension: &str) -> bool {
    let agent = reader.own_agent().filter(|row| row.signed_in);
    let station = agent.and_then(|row| row.extension);
    reader.may_auto_answer() || station.is_some_and(|station| station.as_str() == extension)
}

/// Rings a phone to play a recording or TTS to it, and returns the call id.
pub(crate) async fn originate_playback(
    reader: &Reader,
    tenant: TenantId,
    request: Dial,
) -> Result<Json<serde_json::Value>, ApiError> {
    reader.permit_phone(request.extension.as_str(), RingPurpose::Listen)?;
    let id = String::new();
    let call = originate(reader, &Command::Dial { id, tenant, request }).await?;
    Ok(Json(serde_json::json!({ "call": call.to_string() })))
}

/// Commits a command that starts a call.
pub(crate) async fn originate(reader: &Reader, command: &Command) -> Result<CallId, ApiError> {
    match reader.commit(command).await? {
        Reply::Call { call, .. } => Ok(call),
        other => Err(unexpected_reply(&other)),
    }
}

/// Returns the call, and a warning if the callee is on the DNC list.
pub async fn dial(
    reader: &Reader,
    (id, tenant): (String, TenantId),
    request: NewCall,
) -> Result<(CallId, Option<String>), ApiError> {
    let options = reader.dial_options(&request)?;
    let NewCall { from: extension, to, auto_answer, data, .. } = request;
    if auto_answer && !may_auto_answer_at(reader, &extension) {
        let what = format!("token {} may not auto-answer another user's phone", reader.name);
        let next = "omit auto_answer, or use a token created with --auto-answer";
        return Err(ApiError::new(code::FORBIDDEN, what, next));
    }
    if to.len() > limits::USER_BYTES_MAX {
        let what = "the number is too long";
        return Err(ApiError::bad_request(what, "enter the number as dialled"));
    }
    let to = reader.resolve_redial(&tenant, &extension, to)?;
    let to = number_normalisation::normalise_numbers(reader, vec![to]).await.concat();
    let extension = Extension::from(extension);
    let site = reader.site().ok();
    let from = Caller::from_extension(extension.clone());
    let request = Dial {
        extension,
        called: site.as_ref().and_then(|site| called_e164(site, &from, &to)),
        to: to.clone(),
        auto_answer,
        recording: None,
        text: None,
        data,
        options,
    };
    let (callee, extension) = (site.clone().zip(request.called), request.extension.clone());
    let warning = match callee {
        Some((site, number)) => reader.blocking(move |reader| reader.dnc_warning(&site, &extension, number)).await?,
        None => None,
    };
    let call = originate(reader, &Command::Dial { id, tenant, request }).await;
    Ok((call.map_err(|error| explain_refusal(error, site.as_deref(), &from, &to))?, warning))
}

/// Appends the dial plan's reason for a refused call to the error. The state machine's own error text is frozen and
/// omits it. The desktop translates these phrases.
fn explain_refusal(mut error: ApiError, site: Option<&Site>, from: &Caller, to: &str) -> ApiError {
    let site = site.filter(|_| error.0.what.contains(" cannot call "));
    let (reason, next) = match site.map(|site| route(site, |_| true, from, to)) {
        Some(Destination::Refused(Cause::FORBIDDEN)) => ("the number is barred", "ask an administrator to permit it"),
        Some(Destination::Refused(_)) => ("no extension or route matches", "check the number and its prefix"),
        _ => return error,
    };
    error.0.what.push_str(&format!(": {reason}"));
    next.clone_into(&mut error.0.next);
    error
}

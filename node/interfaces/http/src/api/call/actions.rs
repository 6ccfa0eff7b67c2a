//! `POST /v1/calls` and the actions under `/v1/calls/{id}`. Each endpoint executes the equivalent API command, so the
//! same authorisation and validation apply.

use axum::Json;
use axum::extract::Path;
use strowger_api::{self as api, Action};
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::reader::Reader;

use crate::api::commands::execute;

type Outcome = Result<Json<api::CallResult>, ApiError>;

pub async fn create(reader: Reader, Body(body): Body<api::NewCall>) -> Outcome {
    let dial = Action::CallDial {
        extension: body.from,
        to: body.to,
        auto_answer: body.auto_answer,
        data: body.data,
        caller_id: body.caller_id,
        customer_first: body.customer_first,
        timeout_ms: body.timeout_ms,
    };
    run(reader, String::new(), dial).await
}

pub async fn answer(reader: Reader, Path(call): Path<String>) -> Outcome {
    run(reader, call.clone(), Action::Answer { call }).await
}

pub async fn decline(reader: Reader, Path(call): Path<String>) -> Outcome {
    run(reader, call.clone(), Action::Decline { call }).await
}

pub async fn hangup(reader: Reader, Path(call): Path<String>) -> Outcome {
    run(reader, call.clone(), Action::CallHangup { call }).await
}

pub async fn hold(reader: Reader, Path(call): Path<String>) -> Outcome {
    run(reader, call.clone(), Action::Hold { call }).await
}

pub async fn resume(reader: Reader, Path(call): Path<String>) -> Outcome {
    run(reader, call.clone(), Action::Resume { call }).await
}

pub async fn transfer(reader: Reader, Path(call): Path<String>, Body(body): Body<api::CallTransferRequest>) -> Outcome {
    run(reader, call.clone(), Action::CallTransfer { call, to: body.to, by: body.by, consult: body.consult }).await
}

pub async fn complete(reader: Reader, Path(call): Path<String>) -> Outcome {
    run(reader, call.clone(), Action::CallComplete { call }).await
}

pub async fn reconnect(reader: Reader, Path(call): Path<String>) -> Outcome {
    run(reader, call.clone(), Action::CallReconnect { call }).await
}

pub async fn redirect(reader: Reader, Path(call): Path<String>, Body(body): Body<api::CallRedirectRequest>) -> Outcome {
    run(reader, call.clone(), Action::CallRedirect { call, to: body.to }).await
}

pub async fn conference(
    reader: Reader,
    Path(call): Path<String>,
    Body(body): Body<api::CallConferenceRequest>,
) -> Outcome {
    run(reader, call.clone(), Action::CallJoin { call, to: body.to, by: body.by }).await
}

pub async fn park(reader: Reader, Path(call): Path<String>, Body(body): Body<api::CallParkRequest>) -> Outcome {
    run(reader, call.clone(), Action::CallPark { call, slot: body.slot, by: body.by }).await
}

pub async fn dtmf(reader: Reader, Path(call): Path<String>, Body(body): Body<api::CallDtmfRequest>) -> Outcome {
    run(
        reader,
        call.clone(),
        Action::CallDtmf {
            call,
            digits: body.digits,
            leg: body.leg,
            duration_ms: body.duration_ms,
            receive: body.receive,
        },
    )
    .await
}

pub async fn data(reader: Reader, Path(call): Path<String>, Body(body): Body<api::CallDataRequest>) -> Outcome {
    run(reader, call.clone(), Action::CallData { call, data: body.data }).await
}

pub async fn record(reader: Reader, Path(call): Path<String>, Body(body): Body<api::CallRecordRequest>) -> Outcome {
    run(reader, call.clone(), Action::CallRecord { call, on: body.on }).await
}

pub async fn monitor(reader: Reader, Path(call): Path<String>, Body(body): Body<api::CallMonitorRequest>) -> Outcome {
    run(reader, call.clone(), Action::CallMonitor { call, at: body.at, mode: body.mode, whisper_to: body.whisper_to })
        .await
}

/// Executes the action without a command id, so no `command.outcome` event is emitted.
async fn run(reader: Reader, call: String, action: Action) -> Outcome {
    let call = api::CallId(call);
    idempotency::prepare_response(&api::CallResult { call: call.clone(), warning: None });
    let Json(outcome) = Box::pin(execute(reader, String::new(), action)).await?;
    Ok(Json(api::CallResult { call: outcome.call.unwrap_or(call), warning: outcome.warning }))
}

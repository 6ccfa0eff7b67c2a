//! Live calls.

use axum::Json;
use axum::extract::{Path, Query};
use strowger_api as api;
use strowger_api::ops::CallQuery;
use strowger_platform::fault::{Fault, code};
use strowger_service::error::Refused;
use strowger_service::named::One;
use strowger_service::reader::Reader;
use strowger_statistics::Of;

pub async fn calls(reader: Reader, Query(some): Query<CallQuery>) -> One<Vec<api::Call>> {
    let wanted = [
        reader.named(Of::Queue, some.queue.as_deref())?,
        reader.named(Of::Agent, some.agent.as_deref())?,
        reader.named(Of::Client, some.client.as_deref())?,
    ];
    let is_meant = |call: &api::Call| {
        let own = [&call.queue, &call.agent, &call.client];
        let mut both = wanted.iter().zip(own);
        both.all(|(wanted, own)| wanted.is_none() || wanted == own)
    };
    reader.calls(is_meant).await.map(Json)
}

pub async fn call(reader: Reader, Path(id): Path<String>) -> One<api::Call> {
    let missing = || {
        let next =
            "use `strowger call list` for live calls and `strowger cdr list` for ended calls";
        Refused(Fault::new(
            code::NOT_FOUND,
            format!("no such live call {id}"),
            next,
        ))
    };
    let call = reader.call(id.parse().map_err(|_| missing())?).await?;
    call.map(Json).ok_or_else(missing)
}

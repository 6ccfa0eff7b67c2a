//! The `queue_log` export.

use axum::extract::Query;
use axum::response::{IntoResponse, Response};
use strowger_analytics::statistics::parse_relative_time;
use strowger_api::ops::LogPeriod;
use strowger_model::time::TimeMs;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;

pub async fn export_queue_log(reader: Reader, Query(period): Query<LogPeriod>) -> Result<Response, ApiError> {
    let (now, zone) = (reader.now(), reader.zone());
    let parse = |text: &str| -> Result<TimeMs, ApiError> {
        let next = "use a date such as 2026-03-01, an RFC 3339 time, \"today\" or \"yesterday\"";
        parse_relative_time(text, now, &zone)
            .ok_or_else(|| ApiError::bad_request(format!("invalid time {text:?}"), next))
    };
    let from = parse(period.from.as_deref().unwrap_or("today"))?;
    let to = period.to.as_deref().map_or(Ok(now.plus(1)), parse)?;
    if to <= from {
        return Err(ApiError::bad_request("the period is empty", "set `from` to a time before `to`"));
    }
    let (log, until) = reader.queue_log(from..to, &period).await?;
    Ok(([(LogPeriod::UNTIL_HEADER, until.rfc3339())], log).into_response())
}

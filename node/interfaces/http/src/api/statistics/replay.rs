//! Floor replay: reconstructs the state of the contact centre's agents and queues at a past instant.

use axum::Json;
use axum::extract::Query;
use jiff::civil::Time;
use jiff::tz::TimeZone;
use jiff::{Span, ZonedDateTime};
use strowger_analytics::statistics::{StatsGrouping, parse_relative_time};
use strowger_api::ops::ReplayQuery;
use strowger_api::{Replay, ReplayContact};
use strowger_model::time::TimeMs;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;

const TIME_FORMAT_HINT: &str =
    "use a past time such as 14:30, \"yesterday 14:30:15\", \"2026-03-01 14:30\" or \"10m ago\"";

pub async fn show(reader: Reader, Query(query): Query<ReplayQuery>) -> Result<Json<Replay>, ApiError> {
    let (now, zone) = (reader.now(), reader.zone());
    let at = match (query.at.as_deref(), query.call.as_deref()) {
        (Some(_), Some(_)) => {
            return Err(ApiError::bad_request("a time and a call are mutually exclusive", "specify only one"));
        }
        (Some(text), None) => match parse_instant(text.trim(), now, &zone) {
            Some(at) if at <= now => at,
            Some(_) => {
                return Err(ApiError::bad_request(format!("{text:?} is in the future"), TIME_FORMAT_HINT));
            }
            None => {
                return Err(ApiError::bad_request(format!("invalid time {text:?}"), TIME_FORMAT_HINT));
            }
        },
        (None, Some(call)) => reader.replay_instant(call)?,
        (None, None) => now,
    };
    let mut replay = reader.replay(at).await?;
    replay.utc_offset_s = zoned(at, &zone).map_or(0, |local| local.offset().seconds());
    if let Some(queue) = &query.queue {
        let is_in_queue = |contact: &ReplayContact| contact.queue.as_ref() == Some(queue);
        replay.waiting.retain(|wait| is_in_queue(&wait.contact));
        replay.agents.retain(|agent| agent.queues.contains(queue) || agent.contact.as_ref().is_some_and(is_in_queue));
        let known = reader.subjects(StatsGrouping::Queue);
        if replay.waiting.is_empty() && replay.agents.is_empty() && !known.contains(queue) {
            return Err(ApiError::unknown_name("queue", queue, known.iter().map(String::as_str)));
        }
    }
    Ok(Json(replay))
}

fn parse_instant(text: &str, now: TimeMs, zone: &TimeZone) -> Option<TimeMs> {
    if let Some(at) = parse_relative_time(text, now, zone).or((text == "now").then_some(now)) {
        return Some(at);
    }
    let local = if text.contains(':') {
        let (day, time) = text.split_once(' ').unwrap_or(("today", text));
        let (hour, rest) = time.trim().split_once(':').filter(|(hour, _)| matches!(hour.len(), 1 | 2))?;
        let time: Time = format!("{hour:0>2}:{rest}").parse().ok()?;
        let day = zoned(parse_relative_time(day, now, zone)?, zone)?.date();
        day.to_datetime(time).to_zoned_datetime(zone.clone()).ok()?
    } else {
        zoned(now, zone)?.checked_sub(text.parse::<Span>().ok()?.abs()).ok()?
    };
    u64::try_from(local.timestamp().as_millisecond()).ok().map(TimeMs)
}

fn zoned(at: TimeMs, zone: &TimeZone) -> Option<ZonedDateTime> {
    Some(at.timestamp()?.to_zoned_datetime(zone.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replay_times_are_local_across_a_dst_change() {
        let zone = TimeZone::get("Europe/Berlin").expect("a zone");
        let time = |text: &str| strowger_analytics::statistics::parse_time(text, &zone);
        let now = time("2026-03-29T12:00:00Z").expect("a time");
        for (text, utc) in [
            ("now", "2026-03-29T12:00:00Z"),
            ("9:30", "2026-03-29T07:30:00Z"),
            ("yesterday 9:30:15", "2026-03-28T08:30:15Z"),
            ("2026-03-01 9:30", "2026-03-01T08:30:00Z"),
            ("10m", "2026-03-29T11:50:00Z"),
            ("2h ago", "2026-03-29T10:00:00Z"),
        ] {
            assert_eq!(parse_instant(text, now, &zone), time(utc), "{text}");
        }
        for text in ["", "25:00", ":30", "yestreday 9:30", "9999y", "九点"] {
            assert_eq!(parse_instant(text, now, &zone), None, "{text}");
        }
    }
}

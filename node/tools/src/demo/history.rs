//! Synthetic history for the sample site: agent shifts, and queue calls simulated against those shifts.
//!
//! Yesterday is busy and short-staffed, so that it breaches the service level target. The five days before it include a
//! canary release of an IVR flow.

use std::num::NonZeroU16;
use std::ops::Range;
use std::time::Duration;

use jiff::tz::TimeZone;
use jiff::{Span, Timestamp, Zoned};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use strowger_api::ops;
use strowger_model::demo::{SyntheticCall, SyntheticDay};
use strowger_model::ids::{AgentId, CallId};
use strowger_model::site::Site;
use strowger_model::statistics::counters::STATS_INTERVAL_MS;
use strowger_model::time::TimeMs;

use super::activity;
use super::api_client::{DemoClient, DemoClientError};
use super::business_history::Business;
use super::company::Company;
use super::reviews::{self, Dialogue};

/// The length of the history in days, which is enough to backtest a forecast.
const DAYS: i32 = 42;
/// The number of future days for which shifts are imported, in addition to the past ones.
const SHIFT_DAYS: i32 = 7;
const HOUR_MS: u64 = 3_600_000;
/// Mean calls per hour from 08:00.
const HOURLY_CALLS: [u64; 10] = [7, 12, 18, 16, 10, 11, 15, 13, 8, 5];
/// The volume of each day from Monday, in percent.
const WEEKDAY_VOLUME: [u64; 7] = [120, 105, 100, 100, 90, 50, 40];
/// The start of each eight-hour shift and of its lunch break, in quarter hours after 08:00.
const SHIFTS: [(&str, u64, u64); 4] = [("d1", 0, 16), ("d2", 0, 18), ("d3", 8, 20), ("a1", 8, 22)];
/// Days of agent states to generate, for the console's replay.
const STATE_DAYS: i32 = 7;
pub(super) const WRAP_MS: u64 = 10_000;
const RETRIES: u32 = 5;
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// An agent's working hours and lunch break on one day.
pub(super) struct Shift {
    pub agent: &'static str,
    pub work: Range<u64>,
    pub lunch: Range<u64>,
}

/// Loads the history unless an earlier start has done so.
pub(super) async fn load(api: &DemoClient, site: &Site) -> Result<(), DemoClientError> {
    if api.responds_ok(ops::cdr_show(&CallId(1).to_string()).target()).await {
        return Ok(());
    }
    let now = Timestamp::now().to_zoned(TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC));
    let company = Company::generate();
    let mut business = Business::new(&company);
    let (callers, dialogue, mut number) = (company.numbers(), Dialogue::new(), NonZeroU16::MIN);
    let mut span_id = 0;
    for offset in -DAYS..0 {
        let Some((opens, volume)) = opening_time_and_volume(&now, offset) else {
            continue;
        };
        let mut rng = StdRng::seed_from_u64(offset.unsigned_abs().into());
        let is_last = offset == -1;
        let mut shifts = shifts(opens);
        shifts.retain(|shift| !is_last || shift.agent != "a1");
        let mut calls = queue_calls(&mut rng, offset, (opens, if is_last { 150 } else { volume }), &callers, &shifts);
        if is_last {
            dialogue.record(&mut calls);
        }
        // A separate RNG keeps the queue's calls and reviews independent of the other activity.
        let mut activity_rng = StdRng::seed_from_u64(1_000 + u64::from(offset.unsigned_abs()));
        calls.extend(activity::self_service_calls(&mut activity_rng, &calls, &callers));
        let mut leads = business.leads(TimeMs(opens));
        for lead in &mut leads {
            activity::add_campaign_calls(&mut activity_rng, site, &shifts, lead, &mut calls);
        }
        calls.sort_by_key(SyntheticCall::ended_at);
        for call in &mut calls {
            (call.number, number) = (number, number.saturating_add(1));
        }
        reviews::add_reviews(&mut rng, &mut calls);
        for call in calls.iter_mut().filter(|call| call.details.is_none()) {
            business.add_details(call);
            if activity_rng.random_bool(0.3) {
                activity::route_through_ivr(call);
            }
        }
        let replayed: &[Shift] = if offset >= -STATE_DAYS { &shifts } else { &[] };
        let day = SyntheticDay {
            queue: "main".into(),
            staffing: staffing(&shifts, &calls),
            states: activity::states(site, replayed, &calls, &mut span_id),
            interval_counters: activity::interval_counters(&mut activity_rng, &shifts),
            cases: business.cases(TimeMs(opens), &calls),
            calls,
            is_last,
            leads,
        };
        let body = json!({ "day": day, "audio": if is_last { dialogue.audio.as_str() } else { "" } });
        send(api, &body).await?;
    }
    load_lists(api, &now).await
}

/// Loads the shifts, a paused lead list, the DNC list and the blocklist. The numbers are fictitious.
async fn load_lists(api: &DemoClient, now: &Zoned) -> Result<(), DemoClientError> {
    let number = |index: u32| format!("+4930231252{index:02}");
    let leads: Vec<Value> = (1..=20).map(|line| json!({ "line": line, "number": number(60 + line) })).collect();
    let list = ops::list_import("warranty-offer", "autumn-buyers").to_string();
    for (path, body) in [
        (ops::shift_import::OPERATION.path, json!({ "shifts": roster(now) })),
        (ops::dnc_add::OPERATION.path, json!({ "numbers": [number(97), number(98)], "why": "Asked by letter" })),
        (ops::blocklist_add::OPERATION.path, json!({ "callers": [number(99)], "reason": "Robocalls" })),
        (list.as_str(), json!({ "rows": leads, "settings": { "paused": true } })),
    ] {
        api.post::<Value>(path, &body).await?;
    }
    Ok(())
}

fn queue_calls(
    rng: &mut StdRng,
    offset: i32,
    (opens, volume): (u64, u64),
    callers: &[String],
    shifts: &[Shift],
) -> Vec<SyntheticCall> {
    let mut calls = generate_arrivals(rng, opens, volume, callers);
    assign_agents(rng, &mut calls, shifts);
    for call in calls.iter_mut().step_by(2).filter(|_| (-6..-1).contains(&offset)) {
        (call.to, call.canary) = ("4077".to_owned(), Some(("ask-number".to_owned(), rng.random_bool(0.3))));
    }
    calls
}

/// Uploads one day of history, retrying while the new cluster starts up. A 409 on a retry means that an earlier attempt
/// was committed.
async fn send(api: &DemoClient, body: &Value) -> Result<(), DemoClientError> {
    let mut retries = 0;
    loop {
        match api.post::<Value>(ops::demo_history::OPERATION.path, body).await {
            Err(DemoClientError::Refused(409, _)) if retries > 0 => return Ok(()),
            Err(_) if retries < RETRIES => retries += 1,
            result => return result.map(drop),
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Returns the opening time (08:00) and the call volume in percent of the day `offset` days from today.
fn opening_time_and_volume(now: &Zoned, offset: i32) -> Option<(u64, u64)> {
    let day = now.date().checked_add(Span::new().days(offset)).ok()?;
    let opens = day.at(8, 0, 0, 0).to_zoned(now.time_zone().clone()).ok()?;
    let volume = WEEKDAY_VOLUME.get(usize::try_from(day.weekday().to_monday_zero_offset()).ok()?)?;
    Some((opens.timestamp().as_millisecond().unsigned_abs(), *volume))
}

fn shifts(opens: u64) -> Vec<Shift> {
    let quarter_hours =
        |first: u64, count: u64| opens + first * STATS_INTERVAL_MS..opens + (first + count) * STATS_INTERVAL_MS;
    SHIFTS
        .map(|(agent, start, lunch)| Shift { agent, work: quarter_hours(start, 32), lunch: quarter_hours(lunch, 2) })
        .into()
}

/// The rows of the shift table. Today's shifts start now, so that live adherence has something to show.
fn roster(now: &Zoned) -> Vec<Value> {
    let row = |agent: &str, span: Range<u64>, activity: Option<&str>| json!({ "agent": agent, "start": TimeMs(span.start).rfc3339(), "end": TimeMs(span.end).rfc3339(), "activity": activity });
    let start = now.timestamp().as_second().unsigned_abs() / 60 * 60_000;
    let mut rows: Vec<Value> = SHIFTS.map(|(agent, ..)| row(agent, start..start + 7 * HOUR_MS, None)).into();
    let days = (-DAYS..0).chain(1..=SHIFT_DAYS).filter_map(|offset| opening_time_and_volume(now, offset));
    for Shift { agent, work, lunch } in days.flat_map(|(opens, _)| shifts(opens)) {
        rows.extend([row(agent, work, None), row(agent, lunch, Some("lunch"))]);
    }
    rows
}

/// Approximately Poisson arrivals. Each call abandons when the caller's patience runs out, unless [`assign_agents`]
/// finds an agent first.
fn generate_arrivals(rng: &mut StdRng, opens: u64, volume: u64, callers: &[String]) -> Vec<SyntheticCall> {
    const SLOTS: u64 = 120;
    let mut calls = Vec::new();
    for (hour, rate) in (0..).zip(HOURLY_CALLS) {
        for slot in hour * SLOTS..(hour + 1) * SLOTS {
            if rng.random_range(0..SLOTS * 100) >= rate * volume {
                continue;
            }
            let from = callers.get(rng.random_range(0..callers.len().max(1))).cloned().unwrap_or_default();
            let at = TimeMs(opens + slot * HOUR_MS / SLOTS + rng.random_range(0..HOUR_MS / SLOTS));
            let call = activity::new_call(from, "4008", at, rng.random_range(10_000..400_000));
            calls.push(SyntheticCall { is_repeat: rng.random_bool(0.15), ..call });
        }
    }
    calls
}

/// Assigns calls in arrival order, each to the agent who has been idle longest.
fn assign_agents(rng: &mut StdRng, calls: &mut [SyntheticCall], shifts: &[Shift]) {
    let mut idle_since: Vec<u64> = shifts.iter().map(|shift| shift.work.start).collect();
    for call in calls {
        let offers = shifts.iter().zip(&mut idle_since).filter_map(|(shift, idle)| {
            let at = call.at.0.max(*idle);
            let at = if shift.lunch.contains(&at) { shift.lunch.end } else { at };
            shift.work.contains(&at).then_some((at, idle, shift.agent))
        });
        let Some((at, idle, agent)) = offers.min().filter(|(at, ..)| *at < call.left_at().0) else {
            continue;
        };
        call.wait_ms = u32::try_from(at - call.at.0).unwrap_or(0) + rng.random_range(2_000..7_000);
        call.talk_ms = rng.random_range(40_000..300_000) + rng.random_range(0..240_000);
        call.agent = Some(agent.into());
        let satisfaction = if call.wait_ms < 60_000 { 0.96 } else { 0.75 };
        call.is_satisfied = rng.random_bool(0.3).then(|| rng.random_bool(satisfaction));
        *idle = call.ended_at().0 + WRAP_MS;
    }
}

fn staffing(shifts: &[Shift], calls: &[SyntheticCall]) -> Vec<(AgentId, TimeMs, Option<u32>)> {
    let mut rows = Vec::new();
    for shift in shifts {
        let agent = AgentId::from(shift.agent);
        let agent_calls = activity::calls_of(shift, calls);
        for from in (shift.work.start / STATS_INTERVAL_MS..shift.work.end / STATS_INTERVAL_MS)
            .map(|index| index * STATS_INTERVAL_MS)
        {
            let overlaps = agent_calls.iter().map(|call| {
                (call.ended_at().0 + WRAP_MS).min(from + STATS_INTERVAL_MS).saturating_sub(call.left_at().0.max(from))
            });
            let busy_ms = u32::try_from(overlaps.sum::<u64>()).ok().filter(|_| !shift.lunch.contains(&from));
            rows.push((agent.clone(), TimeMs(from), busy_ms));
        }
    }
    rows
}

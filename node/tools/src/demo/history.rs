//! Synthetic history for the sample site: agent shifts, and queue calls simulated against those shifts.
//!
//! The five days before yesterday include a canary release of an IVR flow. With incidents, it rolls back, and yesterday
//! is so short-staffed that it breaches the service level target.

use std::collections::BTreeMap;
use std::num::NonZeroU16;
use std::ops::Range;
use std::time::Duration;

use futures_util::future::try_join_all;
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp, ZonedDateTime};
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
use super::site::MAIN_QUEUE;

/// The length of the history in days, which is enough to backtest a forecast.
const DAYS: i32 = 42;
/// The number of future days for which shifts are imported, in addition to the past ones.
const SHIFT_DAYS: i32 = 7;
const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
/// Mean calls per hour from 08:00.
const HOURLY_CALLS: [u64; 10] = [7, 12, 18, 16, 10, 11, 15, 13, 8, 5];
/// The volume of each day from Monday, in percent.
const WEEKDAY_VOLUME: [u64; 7] = [120, 105, 100, 100, 90, 50, 40];
/// Each queue with its number, its share of [`HOURLY_CALLS`] in percent, and its agents. The main queue comes first.
const TEAMS: [Team; 4] = [
    (MAIN_QUEUE, "4008", 100, &["d1", "d2", "d3", "d4", "d5", "d6"]),
    ("sales", "4001", 20, &["d7", "d8", "d9"]),
    ("billing", "4002", 20, &["d10", "d11", "d12"]),
    ("support", "4003", 30, &["d13", "d14", "d15", "d16"]),
];
/// Calls per agent in the hour before the start, and their talk time in milliseconds. Both match the live traffic.
const RECENT_CALLS: u64 = 34;
const RECENT_TALK_MS: Range<u32> = 30_000..90_000;
const TALK_MS: Range<u32> = 60_000..480_000;
/// The service level threshold of the sample's queues.
const SL_MS: u32 = 20_000;
const TREND_MINUTES: u64 = 30;
/// Days of agent states to generate, for the console's replay.
const STATE_DAYS: i32 = 7;
pub(super) const WRAP_MS: u64 = 10_000;
const RETRIES: u32 = 5;
const RETRY_DELAY: Duration = Duration::from_secs(1);

type Team = (&'static str, &'static str, u64, &'static [&'static str]);

/// An agent's working hours and lunch break on one day.
pub(super) struct Shift {
    pub agent: &'static str,
    pub work: Range<u64>,
    pub lunch: Range<u64>,
}

/// The history that has yet to be loaded, as one part per queue and day.
pub(super) struct Backlog {
    parts: Vec<SyntheticDay>,
    now: ZonedDateTime,
}

/// Loads what the first screens show: yesterday and, with traffic, the last hour. Returns the rest, or `None` if an
/// earlier start has loaded the history. Trend charts are not stored, so every start with traffic fills them.
pub(super) async fn load_recent(
    api: &DemoClient,
    site: &Site,
    has_traffic: bool,
    has_incidents: bool,
) -> Result<Option<Backlog>, DemoClientError> {
    let now = Timestamp::now().to_zoned_datetime(TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC));
    let (last_hour, trends) = last_hour(&now);
    let mut backlog = None;
    if !api.responds_ok(ops::cdr_show(&CallId(1).to_string()).target()).await {
        let (site, at) = (site.clone(), now.clone());
        let generate = move || generate(&site, &at, has_traffic.then_some(last_hour), has_incidents);
        let mut parts = strowger_supervisor::blocking(generate).await;
        let recent = parts.split_off((DAYS as usize - 1) * TEAMS.len());
        // The oldest day has the first call, which marks the history as loaded.
        let first: Vec<SyntheticDay> = parts.drain(..TEAMS.len()).chain(recent).collect();
        try_join_all(first.iter().map(|part| send(api, part, &Value::Null))).await?;
        backlog = Some(Backlog { parts, now });
    }
    if has_traffic {
        let (nodes, empty): (Vec<DemoClient>, _) = (api.each_node().collect(), empty_day(MAIN_QUEUE));
        try_join_all(nodes.iter().map(|node| send(node, &empty, &trends))).await?;
    }
    Ok(backlog)
}

impl Backlog {
    pub(super) async fn load(self, api: &DemoClient) -> Result<(), DemoClientError> {
        for day in self.parts.chunks(TEAMS.len()) {
            try_join_all(day.iter().map(|part| send(api, part, &Value::Null))).await?;
        }
        send(api, &SyntheticDay { is_last: true, ..empty_day(MAIN_QUEUE) }, &Value::Null).await?;
        load_lists(api, &self.now).await
    }
}

fn empty_day(queue: &str) -> SyntheticDay {
    SyntheticDay {
        queue: queue.into(),
        calls: Vec::new(),
        staffing: Vec::new(),
        is_last: false,
        cases: Vec::new(),
        leads: Vec::new(),
        states: Vec::new(),
        interval_counters: Vec::new(),
    }
}

/// The shifts and calls of each of [`TEAMS`] on one day.
type Floor = [(Vec<Shift>, Vec<SyntheticCall>); TEAMS.len()];

fn generate(site: &Site, now: &ZonedDateTime, today: Option<Floor>, has_incidents: bool) -> Vec<SyntheticDay> {
    let company = Company::generate();
    let (mut business, callers) = (Business::new(&company), company.numbers());
    let (mut parts, mut number, mut span_id) = (Vec::new(), NonZeroU16::MIN, 0);
    let past = (-DAYS..0).map(|offset| (offset, past_day(now, offset, &callers, has_incidents)));
    for (offset, mut floor) in past.chain(today.map(|floor| (0, floor))) {
        let mut rng = StdRng::seed_from_u64(1_000 + u64::from(offset.unsigned_abs()));
        let mut days = TEAMS.map(|(queue, ..)| empty_day(queue));
        let (main, (shifts, calls)) = (&mut days[0], &mut floor[0]);
        let opens = TimeMs(shifts[0].work.start);
        if offset == -1 {
            Dialogue::new().record(calls);
        }
        if offset < 0 {
            calls.extend(activity::self_service_calls(&mut rng, calls, &callers));
            main.leads = business.leads(opens);
            for lead in &mut main.leads {
                activity::add_campaign_calls(&mut rng, site, shifts, lead, calls);
            }
        }
        // IDs rise with the end time across all queues.
        let mut all: Vec<&mut SyntheticCall> = floor.iter_mut().flat_map(|(_, calls)| calls).collect();
        all.sort_by_key(|call| call.ended_at());
        for call in all {
            (call.number, number) = (number, number.saturating_add(1));
        }
        for (day, (shifts, mut calls)) in days.iter_mut().zip(floor) {
            let is_main = day.queue.as_str() == MAIN_QUEUE;
            calls.sort_by_key(|call| call.number);
            reviews::add_reviews(&mut rng, &mut calls);
            for call in calls.iter_mut().filter(|call| call.details.is_none()) {
                business.add_details(call);
                if is_main && rng.random_bool(0.3) {
                    activity::route_through_ivr(call);
                }
            }
            if is_main && offset < 0 {
                day.cases = business.cases(opens, &calls);
            }
            day.states = activity::states(site, if offset >= -STATE_DAYS { &shifts } else { &[] }, &calls);
            day.interval_counters = activity::interval_counters(&mut rng, &shifts, is_main);
            (day.staffing, day.calls) = (staffing(&shifts, &calls), calls);
        }
        let mut spans: Vec<_> = days.iter_mut().flat_map(|day| &mut day.states).collect();
        spans.sort_by_key(|span| span.to);
        for span in spans {
            span_id += 1;
            span.id = span_id;
        }
        parts.extend(days);
    }
    parts
}

fn past_day(now: &ZonedDateTime, offset: i32, callers: &[String], has_incidents: bool) -> Floor {
    let (opens, volume) = opening_time_and_volume(now, offset).unwrap_or_default();
    let mut rng = StdRng::seed_from_u64(offset.unsigned_abs().into());
    TEAMS.map(|(queue, number, share, agents)| {
        let is_main = queue == MAIN_QUEUE;
        let is_short_staffed = has_incidents && is_main && offset == -1;
        let (agents, volume) = if is_short_staffed { (&agents[..3], 170) } else { (agents, volume * share / 100) };
        let (shifts, mut calls) = (shifts(opens, agents), Vec::new());
        for (hour, rate) in (0..).zip(HOURLY_CALLS) {
            calls.extend(arrivals(&mut rng, opens + hour * HOUR_MS, rate * volume, callers, number));
        }
        assign_agents(&mut rng, &mut calls, &shifts, TALK_MS, is_short_staffed);
        let answered = calls.iter_mut().filter(|call| call.agent.is_some());
        for call in answered.step_by(2).filter(|_| is_main && (-6..-1).contains(&offset)) {
            let hangs_up = has_incidents && rng.random_bool(0.3);
            (call.to, call.canary) = ("4077".to_owned(), Some(("ask-number".to_owned(), hangs_up)));
        }
        (shifts, calls)
    })
}

/// The calls of the last hour that belong to today and have ended, and each queue's trend chart.
fn last_hour(now: &ZonedDateTime) -> (Floor, Value) {
    let millis = |time: &ZonedDateTime| time.timestamp().as_millisecond().unsigned_abs();
    let (end, midnight) = (millis(now), now.start_of_day().map_or(0, |start| millis(&start)));
    let (mut rng, callers, mut trends) = (StdRng::seed_from_u64(0), Company::generate().numbers(), BTreeMap::new());
    let floor = TEAMS.map(|(queue, number, _, agents)| {
        let shifts =
            |start| agents.iter().map(|agent| Shift { agent, work: start..end, lunch: 0..0 }).collect::<Vec<_>>();
        let mut calls = arrivals(&mut rng, end - HOUR_MS, 100 * RECENT_CALLS * agents.len() as u64, &callers, number);
        assign_agents(&mut rng, &mut calls, &shifts(end - HOUR_MS), RECENT_TALK_MS, false);
        let points =
            (1..=TREND_MINUTES).rev().map(|age| trend_point(&calls, agents.len(), TimeMs(end - age * MINUTE_MS)));
        trends.insert(queue, points.collect::<Vec<_>>());
        let start = midnight.max(end - HOUR_MS);
        calls.retain(|call| call.at.0 >= start && call.ended_at().0 + WRAP_MS < end);
        (shifts(start), calls)
    });
    (floor, json!(trends))
}

/// The gauges that a queue's actor would have sampled at this time.
fn trend_point(calls: &[SyntheticCall], agents: usize, at: TimeMs) -> Value {
    let waiting = |at: TimeMs| calls.iter().filter(|call| (call.at..call.left_at()).contains(&at)).count();
    let peak =
        calls.iter().filter(|call| (at..at.plus(MINUTE_MS)).contains(&call.at)).map(|call| waiting(call.at)).max();
    let busy = calls.iter().filter(|call| (call.left_at()..call.ended_at().plus(WRAP_MS)).contains(&at)).count();
    let recent = || calls.iter().filter(|call| (at.before(TREND_MINUTES * MINUTE_MS)..at).contains(&call.at));
    let in_target = recent().filter(|call| call.agent.is_some() && call.wait_ms <= SL_MS).count();
    let level = (1_000 * in_target).checked_div(recent().count());
    json!({ "waiting": peak.unwrap_or(0), "free": agents.saturating_sub(busy), "sl_permille": level })
}

/// Loads the shifts, a paused lead list, the DNC list and the blocklist. The numbers are fictitious.
async fn load_lists(api: &DemoClient, now: &ZonedDateTime) -> Result<(), DemoClientError> {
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

/// Uploads one day of history, retrying while the new cluster starts up. A 409 on a retry means that an earlier attempt
/// was committed.
async fn send(api: &DemoClient, day: &SyntheticDay, trends: &Value) -> Result<(), DemoClientError> {
    let is_recorded = day.calls.iter().any(|call| call.recording_id().is_some());
    let audio = if is_recorded { Dialogue::new().audio } else { String::new() };
    let body = &json!({ "day": day, "audio": audio, "trends": trends.as_object().cloned().unwrap_or_default() });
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
fn opening_time_and_volume(now: &ZonedDateTime, offset: i32) -> Option<(u64, u64)> {
    let day = now.date().checked_add(Span::new().days(offset)).ok()?;
    let opens = day.at(8, 0, 0, 0).to_zoned_datetime(now.time_zone().clone()).ok()?;
    let volume = WEEKDAY_VOLUME.get(usize::try_from(day.weekday().to_monday_zero_offset()).ok()?)?;
    Some((opens.timestamp().as_millisecond().unsigned_abs(), *volume))
}

/// Eight-hour shifts from 08:00 or 10:00, with staggered lunch breaks.
fn shifts(opens: u64, agents: &[&'static str]) -> Vec<Shift> {
    let quarter_hours =
        |first: u64, count: u64| opens + first * STATS_INTERVAL_MS..opens + (first + count) * STATS_INTERVAL_MS;
    let shift = |(index, agent): (u64, &&'static str)| Shift {
        agent,
        work: quarter_hours(if index % 3 == 2 { 8 } else { 0 }, 32),
        lunch: quarter_hours(14 + 2 * index, 2),
    };
    (0..).zip(agents).map(shift).collect()
}

/// The rows of the shift table. Today's shifts start now, so that live adherence has something to show.
fn roster(now: &ZonedDateTime) -> Vec<Value> {
    let row = |agent: &str, span: Range<u64>, activity: Option<&str>| json!({ "agent": agent, "start": TimeMs(span.start).rfc3339(), "end": TimeMs(span.end).rfc3339(), "activity": activity });
    let start = now.timestamp().as_second().unsigned_abs() / 60 * 60_000;
    let agents = TEAMS.iter().flat_map(|(.., agents)| *agents);
    let mut rows: Vec<Value> = agents.map(|agent| row(agent, start..start + 7 * HOUR_MS, None)).collect();
    let days = (-DAYS..0).chain(1..=SHIFT_DAYS).filter_map(|offset| opening_time_and_volume(now, offset));
    for Shift { agent, work, lunch } in
        days.flat_map(|(opens, _)| TEAMS.map(|(.., agents)| shifts(opens, agents))).flatten()
    {
        rows.extend([row(agent, work, None), row(agent, lunch, Some("lunch"))]);
    }
    rows
}

/// An hour of approximately Poisson arrivals, `rate` being in hundredths of a call. Each call abandons when the caller's
/// patience runs out, unless [`assign_agents`] finds an agent first.
fn arrivals(rng: &mut StdRng, start: u64, rate: u64, callers: &[String], to: &str) -> Vec<SyntheticCall> {
    let slots = (rate / 25).max(60);
    let mut calls = Vec::new();
    for slot in 0..slots {
        if rng.random_range(0..slots * 100) < rate {
            let from = callers.get(rng.random_range(0..callers.len().max(1))).cloned().unwrap_or_default();
            let at = TimeMs(start + slot * HOUR_MS / slots + rng.random_range(0..HOUR_MS / slots));
            let patience_ms = if rng.random_bool(0.008) { 1_000..2_000 } else { 15_000..400_000 };
            let call = activity::new_call(from, to, at, rng.random_range(patience_ms));
            calls.push(SyntheticCall { is_repeat: rng.random_bool(0.1), ..call });
        }
    }
    calls
}

/// Assigns calls in arrival order, each to the agent who has been idle longest. Except on a short-staffed day, most
/// callers who would wait long never call, so that even a small team meets its goal.
fn assign_agents(
    rng: &mut StdRng,
    calls: &mut Vec<SyntheticCall>,
    shifts: &[Shift],
    talk_ms: Range<u32>,
    is_short_staffed: bool,
) {
    let mut idle_since: Vec<u64> = shifts.iter().map(|shift| shift.work.start).collect();
    calls.retain_mut(|call| {
        let offers = shifts.iter().zip(&mut idle_since).filter_map(|(shift, idle)| {
            let at = call.at.0.max(*idle);
            let at = if shift.lunch.contains(&at) { shift.lunch.end } else { at };
            shift.work.contains(&at).then_some((at, idle, shift.agent))
        });
        let Some((at, idle, agent)) = offers.min() else {
            return is_short_staffed;
        };
        let wait_ms = u32::try_from(at - call.at.0).unwrap_or(0) + rng.random_range(2_000..7_000);
        if wait_ms > SL_MS && !is_short_staffed && rng.random_bool(0.8) {
            return false;
        }
        if wait_ms < call.wait_ms {
            (call.wait_ms, call.talk_ms, call.agent) = (wait_ms, rng.random_range(talk_ms.clone()), Some(agent.into()));
            let satisfaction = if wait_ms < 60_000 { 0.98 } else { 0.75 };
            call.is_satisfied = rng.random_bool(0.3).then(|| rng.random_bool(satisfaction));
            *idle = call.ended_at().0 + WRAP_MS;
        }
        true
    });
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

#[cfg(test)]
mod tests {
    use super::*;

    fn percent(calls: &[SyntheticCall], sample: fn(&SyntheticCall) -> Option<bool>) -> Option<usize> {
        let sample: Vec<bool> = calls.iter().filter_map(sample).collect();
        // A target ignores a smaller sample.
        (sample.len() >= 20).then(|| 100 * sample.iter().filter(|is_hit| **is_hit).count() / sample.len())
    }

    fn service_level(calls: &[SyntheticCall]) -> Option<usize> {
        percent(calls, |call| Some(call.agent.is_some() && call.wait_ms <= SL_MS))
    }

    #[test]
    fn targets_are_met_on_every_weekday_except_with_incidents() {
        for day in 1..=7 {
            let now: ZonedDateTime = format!("2027-03-0{day}T12:00[Europe/Berlin]").parse().expect("a time");
            let main = |offset, has_incidents| past_day(&now, offset, &[], has_incidents)[0].1.clone();
            assert!(service_level(&main(-1, true)) < Some(75), "{now}");
            // A target's window keeps ever fewer synthetic days as the demo runs.
            let mut calls = Vec::new();
            for offset in (-7..0).rev() {
                calls.extend(main(offset, false));
                assert!(service_level(&calls) > Some(85), "{now} {offset}");
                assert!(percent(&calls, |call| Some(call.agent.is_none())) < Some(8), "{now} {offset}");
                assert!(percent(&calls, |call| Some(call.is_repeat)) < Some(22), "{now} {offset}");
                assert!(percent(&calls, |call| call.is_satisfied.map(|is| !is)) < Some(9), "{now} {offset}");
            }
        }
    }

    #[test]
    fn last_hour_is_above_goal_and_stays_within_today() {
        let now: ZonedDateTime = "2027-03-01T00:20[Europe/Berlin]".parse().expect("a time");
        let (floor, trends) = last_hour(&now);
        let end = now.timestamp().as_millisecond().unsigned_abs();
        for ((queue, ..), (_, calls)) in TEAMS.iter().zip(floor) {
            let points = trends[queue].as_array().expect("a trend");
            assert!(
                points.len() == 30 && points.iter().all(|point| point["sl_permille"].as_u64() > Some(850)),
                "{points:?}"
            );
            assert!(
                calls.len() > 10
                    && calls.iter().all(|call| call.at.0 >= end - 20 * MINUTE_MS && call.ended_at().0 < end)
            );
        }
    }
}

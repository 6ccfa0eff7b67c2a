//! Service levels, interval bounds and time parsing, against precomputed values.

use super::*;

fn at(text: &str) -> TimeMs {
    parse_time(text, &TimeZone::UTC).expect("valid time")
}

#[test]
fn callers_within_target_do_not_lower_service_level() {
    let rule = ServiceLevelRule { formula: Formula::C, target_ms: Some(20_000), short_ms: Some(5_000) };
    let counters = StatsCounters { answered: 3, answered_in_target: 3, ..StatsCounters::default() };
    for (all, within_target, level) in [(0, 0, 1_000), (2, 2, 1_000), (2, 1, 750), (3, 0, 500)] {
        let stats = to_call_stats(&counters, WaitingCounts { all, within_target, requeued: 0 }, rule);
        assert_eq!(stats.sl_permille, Some(level), "{all} waiting");
        assert_eq!((stats.offered, stats.waiting), (3 + all, all));
    }
    let burst = WaitingCounts { all: 9, within_target: 9, requeued: 0 };
    assert_eq!(to_call_stats(&StatsCounters::default(), burst, rule).sl_permille, None);
}

#[test]
fn interval_bounds_follow_tenant_time_zone() {
    let table = [
        ("UTC", StatsInterval::QuarterHour, "2026-11-22T04:44:59Z", "2026-11-22T04:30:00Z", "2026-11-22T04:45:00Z"),
        ("Asia/Shanghai", StatsInterval::Day, "2026-11-22T15:59:59Z", "2026-11-21T16:00:00Z", "2026-11-22T16:00:00Z"),
        ("Asia/Shanghai", StatsInterval::Day, "2026-11-22T16:00:00Z", "2026-11-22T16:00:00Z", "2026-11-23T16:00:00Z"),
        ("Asia/Kolkata", StatsInterval::Hour, "2026-11-22T04:40:00Z", "2026-11-22T04:30:00Z", "2026-11-22T05:30:00Z"),
        ("Asia/Kathmandu", StatsInterval::Hour, "2026-11-22T04:10:00Z", "2026-11-22T03:15:00Z", "2026-11-22T04:15:00Z"),
        // The day with 25 hours, its repeated hour, and the day with 23.
        ("Europe/Berlin", StatsInterval::Day, "2026-10-25T12:00:00Z", "2026-10-24T22:00:00Z", "2026-10-25T23:00:00Z"),
        ("Europe/Berlin", StatsInterval::Hour, "2026-10-25T00:30:00Z", "2026-10-25T00:00:00Z", "2026-10-25T01:00:00Z"),
        ("Europe/Berlin", StatsInterval::Hour, "2026-10-25T01:30:00Z", "2026-10-25T01:00:00Z", "2026-10-25T02:00:00Z"),
        ("Europe/Berlin", StatsInterval::Day, "2026-03-29T12:00:00Z", "2026-03-28T23:00:00Z", "2026-03-29T22:00:00Z"),
        ("Europe/Berlin", StatsInterval::Month, "2026-03-29T12:00:00Z", "2026-02-28T23:00:00Z", "2026-03-31T22:00:00Z"),
        ("Asia/Shanghai", StatsInterval::Month, "2026-12-31T16:00:00Z", "2026-12-31T16:00:00Z", "2027-01-31T16:00:00Z"),
    ];
    for (zone, interval, time, from, to) in table {
        let bounds = period_bounds(at(time), interval, &TimeZone::get(zone).expect("known"));
        assert_eq!(bounds, (at(from), at(to)), "{zone} {interval:?} {time}");
    }
}

#[test]
fn parses_timestamps_and_local_dates() {
    let zone = TimeZone::get("Asia/Shanghai").expect("known");
    assert_eq!(parse_time("2026-11-22", &zone), Some(at("2026-11-21T16:00:00Z")));
    let local = parse_time("2026-11-22 08:00", &zone);
    assert_eq!(local, Some(at("2026-11-22T00:00:00Z")));
    let same = parse_time("2026-11-22T08:00:00+08:00", &zone);
    assert_eq!(same, Some(at("2026-11-22T00:00:00Z")));
    assert_eq!(parse_time("2026-11-22T08:00", &zone), same);
    assert_eq!(parse_time("yesterday", &zone), None);
    assert_eq!(parse_time("1950-01-01", &zone), None);
}

#[test]
fn yesterday_starts_at_local_midnight() {
    let zone = TimeZone::get("Europe/Berlin").expect("a zone");
    let now = parse_time("2026-03-30 00:30", &zone).expect("a time");
    assert_eq!(parse_relative_time("yesterday", now, &zone), parse_time("2026-03-29", &zone));
}

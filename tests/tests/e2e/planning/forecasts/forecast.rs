//! Forecasts of synthetic series with known true values.

use jiff::ToSpan;
use jiff::civil::{DateTime, date};
use serde_json::Value;
use strowger_tests::binaries::strowger;

use super::{assert_near, run_offline, run_with_csv};

const FORECAST: &str = "forecast --history in.csv";

/// Builds a CSV of hourly call volumes, starting on Monday, 5 January 2026.
fn history(days: usize, mut calls: impl FnMut(DateTime) -> Option<f64>) -> String {
    let hours = date(2026, 1, 5).at(0, 0, 0, 0).series(1.hour()).take(24 * days);
    let rows: String = hours.filter_map(|start| Some(format!("{start},{:.0}\n", calls(start)?))).collect();
    format!("start,calls\n{rows}")
}

/// Hourly call volume on weekdays from 8 to 18, with a busy Monday and a short Friday.
fn office_volume(start: DateTime) -> Option<f64> {
    match (start.weekday().to_monday_one_offset(), start.hour()) {
        (1, 8..18) => Some(150.0),
        (2..=4, 8..18) | (5, 8..14) => Some(100.0),
        _ => None,
    }
}

#[track_caller]
fn assert_calls(forecast: &Value, start: &str, calls: f64) {
    let row = forecast.as_array().into_iter().flatten().find(|row| row["start"] == start);
    assert_near(&row.expect(start)["calls"], calls, 0.04 * calls);
}

#[test]
fn gaps_closures_and_surges_do_not_distort_the_forecast() {
    let file = history(82, |start| match (start.month(), start.day(), start.hour()) {
        (2, 2..16, _) | (3, 23, _) | (3, 24, 9..12) | (3, 27, 12..) => None,
        (3, 18, _) => office_volume(start).map(|calls| 3.0 * calls),
        _ => office_volume(start),
    });
    let forecast = run_offline(&format!("{FORECAST} --timezone Europe/Berlin"), &file);
    // The forecast covers the rest of Friday, plus a week that is one hour short because of DST.
    assert_eq!(forecast.as_array().map(Vec::len), Some(12 + 7 * 24 - 1));
    for (start, calls) in
        [("03-28T10", 0.0), ("03-30T10", 150.0), ("03-31T10", 100.0), ("04-01T10", 100.0), ("04-03T15", 0.0)]
    {
        assert_calls(&forecast, &format!("2026-{start}:00"), calls);
    }
}

#[test]
fn holidays_are_forecast_from_past_holidays_or_as_closed() {
    let file = history(56, |start| {
        office_volume(start).map(|calls| if start.date() == date(2026, 2, 10) { 40.0 } else { calls })
    });
    for (holidays, calls) in [("2026-03-02", 0.0), ("2026-02-10,2026-03-02", 60.0)] {
        assert_calls(&run_offline(&format!("{FORECAST} --holidays {holidays}"), &file), "2026-03-02T10:00", calls);
    }
}

#[test]
fn forecast_tracks_a_level_shift() {
    let file =
        history(119, |start| office_volume(start).map(|calls| if start.month() >= 4 { 1.5 * calls } else { calls }));
    assert_calls(&run_offline(FORECAST, &file), "2026-05-05T10:00", 150.0);
}

#[test]
fn backtest_beats_four_week_mean_on_monthly_cycle() {
    let mut seed = 1_u32;
    let file = history(180, |start| {
        seed = seed.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        let noise = 0.85 + 0.3 * f64::from(seed) / f64::from(u32::MAX);
        office_volume(start).map(|calls| calls * noise * if start.day() <= 5 { 1.3 } else { 1.0 })
    });
    let rows = run_offline(&format!("{FORECAST} --backtest"), &file);
    assert_eq!(rows[18]["origin"], "total");
    assert!(rows[18]["ratio"].as_f64().is_some_and(|ratio| ratio < 0.87), "{rows}");
}

#[test]
fn alternative_csv_layouts_give_the_same_forecast() {
    for (header, rows) in [
        ("date,09:00,10:00", "2026-01-DD,30,60"),
        ("Datum;Uhrzeit;Anrufe", "DD.01.2026;9:00;30\nDD.01.2026;10:00;60"),
        ("start,offered", "2026-01-DDT09:00:00Z,60\n2026-01-DDT08:00:00Z,30"),
    ] {
        let days: Vec<String> = (10..24).map(|day| rows.replace("DD", &day.to_string())).collect();
        let forecast =
            run_offline(&format!("{FORECAST} --timezone Europe/Berlin"), &format!("{header}\n{}", days.join("\n")));
        assert_calls(&forecast, "2026-01-24T10:00", 60.0);
    }
}

#[test]
fn invalid_history_is_rejected_with_a_reason() {
    let with_row = |row: &str| history(14, office_volume) + row;
    for (file, message) in [
        (history(3, office_volume), "at least 7 days"),
        ("start,x\n2026-01-05,1\n".to_owned(), "missing column calls"),
        (with_row("2026-01-19T08:00,-4"), "in.csv:94"),
        (with_row("2026-01-05T08:00,4"), "already on line 2"),
        (with_row("2026-01-05T08:07,4"), "60-minute intervals"),
    ] {
        let (code, out, err) = run_with_csv(strowger(), FORECAST, &file);
        assert!(code != 0 && out.is_empty() && err.contains(message), "{message}: {err}");
    }
}

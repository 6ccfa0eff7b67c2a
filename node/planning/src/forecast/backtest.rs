//! Rolling-origin backtests against the four-week mean: the last four values of the same weekday and time.

use jiff::civil::Date;
use strowger_api::Backtest;
use strowger_table::Error;

use super::{Holidays, Model, weighted_mean};
use crate::local_time::{add_days, days_between};
use crate::series::Series;
use crate::{limits, rounded};

/// The history that the baseline needs before an origin.
const TRAINING_DAYS: i64 = 28;

/// Actual calls, and the sums of absolute errors.
#[derive(Default)]
struct Errors {
    calls: f64,
    model: f64,
    baseline: f64,
}

impl Errors {
    fn row(&self, origin: String) -> Backtest {
        Backtest {
            origin,
            calls: rounded(self.calls, 2),
            wape: rounded(self.model / self.calls, 4),
            baseline_wape: rounded(self.baseline / self.calls, 4),
            ratio: (self.baseline > 0.0).then(|| rounded(self.model / self.baseline, 4)),
        }
    }
}

/// One row for each weekly origin, and the total. Only intervals with a value are scored.
pub fn run(
    series: &Series,
    holidays: &Holidays,
    before: Date,
    days: Option<u16>,
) -> Result<Vec<Backtest>, Error> {
    let (first, last) = series.extent(before).unwrap_or_default();
    let span = days_between(first.date(), last.date()) + 1;
    let horizon = days.map_or(if span < TRAINING_DAYS + 28 { 7 } else { 28 }, i64::from);
    let (mut rows, mut total) = (Vec::new(), Errors::default());
    let origins = (0..limits::ORIGINS_MAX)
        .rev()
        .map(|week| span - horizon - 7 * week);
    for origin in origins
        .filter(|days| *days >= TRAINING_DAYS)
        .map(|days| add_days(first.date(), days))
    {
        let Ok(model) = Model::fit(series, holidays, origin) else {
            continue;
        };
        let baselines: Vec<Vec<f64>> = (0..7)
            .map(|offset| four_week_mean(series, add_days(origin, offset)))
            .collect();
        let mut errors = Errors::default();
        for (offset, baseline) in (0..horizon).zip(baselines.iter().cycle()) {
            let date = add_days(origin, offset);
            for ((actual, forecast), baseline) in series
                .day(date)
                .into_iter()
                .zip(model.day(date))
                .zip(baseline)
            {
                let Some(actual) = actual else { continue };
                for sum in [&mut errors, &mut total] {
                    sum.calls += actual;
                    sum.model += (forecast - actual).abs();
                    sum.baseline += (baseline - actual).abs();
                }
            }
        }
        if errors.calls > 0.0 {
            rows.push(errors.row(origin.to_string()));
        }
    }
    if rows.is_empty() {
        let next = format!(
            "it needs calls over {TRAINING_DAYS} days to learn from, and {horizon} more to compare with"
        );
        return Err(Error::new(
            format!("too little history for a backtest: {span} days"),
            next,
        ));
    }
    rows.push(total.row("total".to_owned()));
    Ok(rows)
}

fn four_week_mean(series: &Series, date: Date) -> Vec<f64> {
    let weeks =
        (1..=limits::HISTORY_DAYS_MAX / 7).map(|week| series.day(add_days(date, -7 * week)));
    let weeks: Vec<Vec<Option<f64>>> = weeks.collect();
    let mean = |slot: usize| {
        weighted_mean(
            weeks
                .iter()
                .filter_map(|day| Some((1.0, day[slot]?)))
                .take(4),
            0.0,
        )
    };
    (0..series.minutes().len()).map(mean).collect()
}

//! Rolling-origin backtests that compare the model with a baseline, the four-week mean: the average of the last four
//! values for the same weekday and time.

use jiff::civil::Date;
use strowger_api::Backtest;
use strowger_formats::table::Error;

use super::{Holidays, Model, weekday, weighted_mean};
use crate::local_time::{add_days, days_between};
use crate::series::Series;
use crate::{limits, rounded};

/// The history that the baseline needs before an origin.
const TRAINING_DAYS: i64 = 28;
/// The number of weekly origins, and the maximum days per origin, used to choose between model and baseline.
const VALIDATION_WEEKS: i64 = 8;
const VALIDATION_DAYS: i64 = 28;

/// Actual calls, and the sums of absolute errors.
#[derive(Clone, Copy, Default)]
struct Errors {
    calls: f64,
    model: f64,
    /// The baseline's error after adjusting for holidays and closures.
    fallback: f64,
    baseline: f64,
}

impl std::iter::Sum for Errors {
    fn sum<I: Iterator<Item = Self>>(errors: I) -> Self {
        errors.fold(Self::default(), |sum, errors| Self {
            calls: sum.calls + errors.calls,
            model: sum.model + errors.model,
            fallback: sum.fallback + errors.fallback,
            baseline: sum.baseline + errors.baseline,
        })
    }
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

/// The forecast from one origin.
struct Fold {
    origin: Date,
    has_changed: bool,
    days: Vec<Errors>,
}

impl Fold {
    fn new(series: &Series, holidays: &Holidays, origin: Date, days: i64) -> Option<Self> {
        let (first, _) = series.extent(origin)?;
        if days_between(first.date(), origin) < TRAINING_DAYS {
            return None;
        }
        let model = Model::fit(series, holidays, origin).ok()?;
        let baselines = four_week_means(series, origin);
        let fallbacks = model.four_week_means();
        let day = |offset| {
            let date = add_days(origin, offset);
            let (forecast, baseline) = (model.day(date), &baselines[weekday(date)]);
            let fallback = model.apply_calendar(date, &fallbacks[weekday(date)]);
            let slots = series.day(date).into_iter().enumerate();
            let errors = slots.filter_map(|(slot, calls)| {
                calls.map(|calls| Errors {
                    calls,
                    model: (forecast[slot] - calls).abs(),
                    fallback: (fallback[slot] - calls).abs(),
                    baseline: (baseline[slot] - calls).abs(),
                })
            });
            errors.sum()
        };
        Some(Self { origin, has_changed: model.has_changed_recently(), days: (0..days).map(day).collect() })
    }

    fn first_days(&self, days: i64) -> Errors {
        self.days.iter().take(days as usize).copied().sum()
    }
}

/// Compares model and baseline over the weeks before a forecast.
pub struct Validation {
    weeks: usize,
    total: Errors,
    pub prefers_baseline: bool,
}

impl Validation {
    pub fn run(series: &Series, model: &Model) -> Self {
        let end = add_days(model.history.end.date(), 1);
        let fold =
            |week: i64| Fold::new(series, &model.holidays, add_days(end, -7 * week), VALIDATION_DAYS.min(7 * week));
        let folds: Vec<Fold> = (1..=VALIDATION_WEEKS).rev().filter_map(fold).collect();
        Self::from_folds(&folds, end, model.has_changed_recently())
    }

    /// Compares model and baseline using only the days before `end`. After a recent change the baseline is never
    /// preferred, because it averages weeks from before and after the change.
    fn from_folds(folds: &[Fold], end: Date, has_changed: bool) -> Self {
        let latest = folds.iter().rev().take(VALIDATION_WEEKS as usize);
        let errors: Vec<Errors> =
            latest.map(|fold| fold.first_days(days_between(fold.origin, end).min(VALIDATION_DAYS))).collect();
        let total: Errors = errors.iter().copied().sum();
        let loses = |errors: &Errors| errors.fallback < errors.model;
        Self {
            weeks: errors.len(),
            total,
            prefers_baseline: !has_changed && errors.len() >= 3 && loses(&total) && errors.iter().take(3).all(loses),
        }
    }

    pub fn note(&self) -> String {
        let Errors { calls, model, fallback, .. } = self.total;
        if calls <= 0.0 {
            return "the forecast error is unknown: a backtest needs five weeks of history".to_owned();
        }
        format!(
            "backtest of the last {} week(s): the model's error (WAPE) is {:.1} %, the four-week mean's {:.1} %; using the {}",
            self.weeks,
            100.0 * model / calls,
            100.0 * fallback / calls,
            match (self.prefers_baseline, fallback < model) {
                (true, _) => "four-week mean",
                (false, true) => "model, as the mean is outdated or not consistently better",
                (false, false) => "model",
            }
        )
    }
}

/// One row for each weekly origin, and the total. Only intervals with a value are scored.
pub fn run(series: &Series, holidays: &Holidays, before: Date, days: Option<u16>) -> Result<Vec<Backtest>, Error> {
    let (first, last) = series.extent(before).unwrap_or_default();
    let span = days_between(first.date(), last.date()) + 1;
    let horizon = days.map_or(if span < TRAINING_DAYS + 28 { 7 } else { 28 }, i64::from);
    let (mut rows, mut scored, mut folds) = (Vec::new(), Vec::new(), Vec::new());
    for week in (0..limits::ORIGINS_MAX + VALIDATION_WEEKS).rev() {
        let origin = add_days(first.date(), span - horizon - 7 * week);
        let Some(fold) = Fold::new(series, holidays, origin, horizon.max(VALIDATION_DAYS)) else {
            continue;
        };
        let mut errors = fold.first_days(horizon);
        if Validation::from_folds(&folds, origin, fold.has_changed).prefers_baseline {
            errors.model = errors.fallback;
        }
        folds.push(fold);
        if week < limits::ORIGINS_MAX {
            rows.extend((errors.calls > 0.0).then(|| errors.row(origin.to_string())));
            scored.push(errors);
        }
    }
    if rows.is_empty() {
        let next = format!("it needs {TRAINING_DAYS} days of calls for training, and {horizon} more for validation");
        return Err(Error::new(format!("too little history for a backtest: {span} days"), next));
    }
    rows.push(scored.into_iter().sum::<Errors>().row("total".to_owned()));
    Ok(rows)
}

/// The baseline forecast for each weekday, Monday first, computed from the days before `origin`.
pub fn four_week_means(series: &Series, origin: Date) -> [Vec<f64>; 7] {
    std::array::from_fn(|index| four_week_mean(series, add_days(origin, ((index + 7 - weekday(origin)) % 7) as i64)))
}

fn four_week_mean(series: &Series, date: Date) -> Vec<f64> {
    let dates = (1..=52).map(|week| add_days(date, -7 * week));
    let weeks: Vec<Vec<Option<f64>>> = dates.map(|date| series.day(date)).collect();
    let mean = |slot: usize| weighted_mean(weeks.iter().filter_map(|day| Some((1.0, day[slot]?))).take(4), 0.0);
    (0..series.minutes().len()).map(mean).collect()
}

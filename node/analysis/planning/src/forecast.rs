//! Call volume forecasts: predicts each day's total, and spreads it over an intraday profile.
//!
//! The model's constants are fixed rather than tuned per series. Trends are not extrapolated.

#[cfg(test)]
mod accuracy;
mod backtest;
mod history;
mod hours;
mod peaks;
mod profile;
mod season;
mod structural_effects;
mod volume;

use std::collections::BTreeMap;
use std::ops::Range;

use jiff::civil::Date;
use jiff::tz::{AmbiguousOffset, TimeZone};
use strowger_api::{CallVolume, Forecast};
use strowger_formats::table::{Error, Schema, Table};

use self::backtest::Validation;
use self::history::{CLOSED_RATIO, History, YEAR_DAYS};
use self::volume::Volume;
use crate::local_time::{self, add_days, at_minute, days_between};
use crate::series::{Series, date_field};
use crate::{for_each_row, limits, rounded};

/// Past and future holidays, each with its opening hours in minutes if they are known.
pub type Holidays = BTreeMap<Date, Option<Vec<Range<u16>>>>;

pub fn holiday_schema() -> Schema {
    Schema::new([date_field()])
}

/// Reads a table of [`holiday_schema`].
pub fn read_holidays(table: &Table) -> Result<Holidays, Error> {
    table.require(&["date"])?;
    let mut holidays = Holidays::new();
    for_each_row(table, |row| {
        let date = local_time::parse(table.value(row, "date").unwrap_or_default(), None)?;
        holidays.insert(date.date(), None);
        Ok(())
    })?;
    Ok(holidays)
}

#[derive(Clone, Debug)]
pub struct Request {
    /// The first day; history from then on is ignored. By default the forecast continues the history.
    pub from: Option<Date>,
    /// Whole days, at most [`limits::HORIZON_DAYS_MAX`]. Defaults to 7, and to 28 in a backtest.
    pub days: Option<u16>,
    /// Also measure the error on past days.
    pub backtest: bool,
    /// Times that DST skips in this zone are left out.
    pub zone: Option<TimeZone>,
}

/// Forecasts a series.
///
/// # Errors
/// The history is too short or too old.
pub fn forecast(series: &Series, holidays: &Holidays, request: &Request) -> Result<Forecast, Error> {
    let before = request.from.unwrap_or(Date::MAX);
    let mut model = Model::fit(series, holidays, before)?;
    let validation = model.validate(series);
    let history = &model.history;
    let from = request.from.unwrap_or(add_days(history.end.date(), 1));
    let days = i64::from(request.days.unwrap_or(7));
    let exists = |start| {
        let offset = request.zone.as_ref().map(|zone| zone.to_ambiguous_timestamp(start).offset());
        series.interval_min > 60 || !matches!(offset, Some(AmbiguousOffset::Gap { .. }))
    };
    let mut intervals = Vec::new();
    for offset in -i64::from(request.from.is_none() && history.ends_midday)..days {
        let date = add_days(from, offset);
        for (minute, calls) in model.minutes.iter().zip(model.day(date)) {
            let start = at_minute(date, *minute);
            if start > history.end && exists(start) {
                intervals.push(CallVolume { start: series.label(start), calls: rounded(calls, 2) });
            }
        }
    }
    let mut notes = [series.notes.clone(), history.notes(), model.notes(), vec![validation]].concat();
    if series.is_utc {
        notes.push("the times are UTC; if your callers observe DST, give --timezone".to_owned());
    }
    for (date, hours) in holidays.range(from..add_days(from, days)) {
        let percent = 100.0 * model.ratio_to_normal(*date);
        let reason =
            if hours.is_none() && model.holiday_factor.is_none() { ", as no past holiday is listed" } else { "" };
        notes.push(format!("{date} is a holiday with {percent:.0} % of the normal volume{reason}"));
    }
    let recent = history.days.iter().filter(|day| day.age < 56.0).map(|day| CallVolume {
        start: day.date.to_string(),
        calls: rounded(series.day(day.date).into_iter().flatten().sum(), 2),
    });
    let backtest = if request.backtest { backtest::run(series, holidays, before, request.days)? } else { Vec::new() };
    Ok(Forecast { interval_min: series.interval_min, intervals, history: recent.collect(), backtest, notes })
}

/// A fitted model.
pub struct Model {
    history: History,
    volume: Volume,
    profiles: [Vec<f64>; 7],
    minutes: Vec<u16>,
    interval_min: u16,
    holidays: Holidays,
    /// The call volume of past holidays during their opening hours, relative to normal days.
    holiday_factor: Option<f64>,
    /// The four-week mean of each weekday. Set if validation chose it over the fitted model.
    fallback: Option<[Vec<f64>; 7]>,
}

impl Model {
    /// Fits the history before a day; [`Date::MAX`] for all of it.
    ///
    /// # Errors
    /// The history is too short or too old.
    pub fn fit(series: &Series, holidays: &Holidays, before: Date) -> Result<Self, Error> {
        let history = History::new(series, holidays, before)?;
        let last = history.end.date();
        if before != Date::MAX && days_between(last, before) > i64::from(limits::HORIZON_DAYS_MAX) {
            return Err(Error::new(
                format!("the history ends on {last}, over a year before {before}"),
                "start earlier, or use newer history",
            ));
        }
        let volume = Volume::fit(&history);
        let mut model = Self {
            profiles: profile::fit(&history, &volume, series.interval_min),
            history,
            volume,
            minutes: series.minutes(),
            interval_min: series.interval_min,
            holidays: holidays.clone(),
            holiday_factor: None,
            fallback: None,
        };
        let past = model.history.days.iter().filter(|day| day.is_holiday && day.age < YEAR_DAYS);
        let factors = past.filter_map(|day| {
            let normal = model.volume.total(day.date, false) * model.open_fraction(day.date);
            (normal >= 1.0).then(|| day.total / normal)
        });
        model.holiday_factor = median(factors);
        Ok(model)
    }

    /// Backtests the last weeks of the fitted series, and falls back to the four-week mean if that was better. Returns the
    /// result as a note.
    pub fn validate(&mut self, series: &Series) -> String {
        let validation = Validation::run(series, self);
        self.fallback = validation.prefers_baseline.then(|| self.four_week_means());
        validation.note()
    }

    /// The mean of each weekday's last four days, without holidays and closures.
    fn four_week_means(&self) -> [Vec<f64>; 7] {
        std::array::from_fn(|index| {
            let days = self
                .history
                .days
                .iter()
                .rev()
                .filter(|day| weekday(day.date) == index && !day.is_holiday && !day.is_low);
            let days: Vec<_> = days.take(4).collect();
            let mean = |slot: usize| weighted_mean(days.iter().map(|day| (1.0, day.calls[slot])), 0.0);
            (0..self.minutes.len()).map(mean).collect()
        })
    }

    fn has_changed_recently(&self) -> bool {
        let shift = self.volume.structure.shifts.last().map(|shift| shift.0);
        shift.max(self.history.hours_changed()) > Some(add_days(self.history.end.date(), -35))
    }

    fn notes(&self) -> Vec<String> {
        let structure = &self.volume.structure;
        let is_recent = |date: &Date| days_between(*date, self.history.end.date()) < 84;
        let hours = self
            .history
            .hours_changed()
            .filter(is_recent)
            .map(|date| format!("opening hours changed around {date}; using the new hours"));
        let shift = structure.shifts.last().filter(|shift| is_recent(&shift.0)).map(|(date, size)| {
            format!(
                "the volume shifted by {:+.0} % on {date}; if that is temporary, list those days as holidays",
                100.0 * size.exp_m1()
            )
        });
        let season = structure.season.as_ref().map(|_| "detected yearly seasonality".to_owned());
        [hours, shift, season].into_iter().flatten().collect()
    }

    /// The expected calls in each interval of a day.
    pub fn day(&self, date: Date) -> Vec<f64> {
        if let Some(means) = &self.fallback {
            return self.apply_calendar(date, &means[weekday(date)]);
        }
        let follows_closure = self.history.previous_regular(date).is_some_and(|previous| {
            self.history.was_closed(previous)
                || previous > self.history.end.date() && self.ratio_to_normal(previous) < CLOSED_RATIO
        });
        let total = self.volume.total(date, follows_closure);
        self.apply_calendar(date, &self.profiles[weekday(date)]).iter().map(|fraction| total * fraction).collect()
    }

    /// Applies holidays and annual events to the intervals of a normal day.
    fn apply_calendar(&self, date: Date, normal: &[f64]) -> Vec<f64> {
        let factor = self.factor(date);
        self.mask_closed_hours(date, normal).iter().map(|calls| factor * calls).collect()
    }

    fn open_fraction(&self, date: Date) -> f64 {
        self.mask_closed_hours(date, &self.profiles[weekday(date)]).iter().sum()
    }

    fn ratio_to_normal(&self, date: Date) -> f64 {
        self.factor(date) * self.open_fraction(date)
    }

    fn factor(&self, date: Date) -> f64 {
        match self.holidays.get(&date) {
            None => self.volume.structure.annual_event(date).unwrap_or(1.0),
            Some(Some(_)) => self.holiday_factor.unwrap_or(1.0),
            Some(None) => self.holiday_factor.unwrap_or(0.0),
        }
    }

    /// Removes the hours for which a holiday is closed.
    fn mask_closed_hours(&self, date: Date, normal: &[f64]) -> Vec<f64> {
        let mut profile = normal.to_vec();
        if let Some(Some(hours)) = self.holidays.get(&date) {
            for (fraction, start) in profile.iter_mut().zip(&self.minutes) {
                let open =
                    (*start..start + self.interval_min).filter(|minute| hours.iter().any(|span| span.contains(minute)));
                *fraction *= open.count() as f64 / f64::from(self.interval_min);
            }
        }
        profile
    }
}

/// Monday is 0.
fn weekday(date: Date) -> usize {
    date.weekday().to_monday_zero_offset().unsigned_abs().into()
}

/// A window of `length` values centred on `index`, shifted as needed to stay within the slice.
fn window<T>(values: &[T], index: usize, length: usize) -> &[T] {
    let end = (index.saturating_sub(length / 2) + length).min(values.len());
    &values[end.saturating_sub(length)..end]
}

fn sorted(values: impl Iterator<Item = f64>) -> Vec<f64> {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values
}

fn median(values: impl Iterator<Item = f64>) -> Option<f64> {
    let values = sorted(values);
    Some((values.get(values.len() / 2)? + values[(values.len() - 1) / 2]) / 2.0)
}

/// A standard deviation that outliers do not inflate: the scaled median absolute deviation.
fn robust_deviation(residuals: impl Iterator<Item = f64>) -> f64 {
    1.48 * median(residuals.map(f64::abs)).unwrap_or(0.0)
}

/// The mean of (weight, value) pairs, shrunk towards zero by a `prior` weight.
fn weighted_mean(pairs: impl Iterator<Item = (f64, f64)>, prior: f64) -> f64 {
    let (weights, sum) =
        pairs.fold((prior, 0.0), |(weights, sum), (weight, value)| (weights + weight, sum + weight * value));
    if weights > 0.0 { sum / weights } else { 0.0 }
}

fn decay(days: f64, half_life: f64) -> f64 {
    (-days.abs() / half_life).exp2()
}

fn gaussian(distance: f64, width: f64) -> f64 {
    (-0.5 * (distance / width).powi(2)).exp()
}

//! Sharp monthly peaks and dips, such as a billing run on the 15th or the last two business days.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use jiff::civil::Date;

use super::{median, weekday};

/// The number of day-of-month numbering schemes; see [`Peaks::position`].
const SCHEMES: usize = 8;
/// The first schemes number days consecutively, so their rules may span up to a week.
const CONSECUTIVE_SCHEMES: usize = 4;
const RULES_MAX: usize = 8;
/// The minimum effect, in daily standard deviations and in standard errors. It is high because hundreds of rules are
/// tested.
const DEVIATIONS_MIN: f64 = 2.0;
const STANDARD_ERRORS_MIN: f64 = 6.0;

/// A day's number in each scheme. It is a range if the day also stands in for adjacent closed days, whose calls move to
/// it.
type Position = [RangeInclusive<i8>; SCHEMES];

struct Rule {
    scheme: usize,
    days: RangeInclusive<i8>,
}

impl Rule {
    fn matches(&self, position: &Position) -> bool {
        let range = &position[self.scheme];
        range.start() <= self.days.end() && self.days.start() <= range.end()
    }
}

pub struct Peaks {
    is_business_day: [bool; 7],
    /// Each rule with its effect on log(calls).
    rules: Vec<(Rule, f64)>,
}

impl Peaks {
    /// Greedily picks the rules that explain most of the residuals of log(calls).
    pub fn fit(residuals: &[(Date, f64)], noise: f64, is_business_day: [bool; 7]) -> Self {
        let mut peaks = Self { is_business_day, rules: Vec::new() };
        let days = residuals.iter().map(|(date, residual)| (peaks.position(*date), date.month(), *residual));
        let mut days: Vec<(Position, i8, f64)> = days.collect();
        while peaks.rules.len() < RULES_MAX {
            let scored = candidates().filter_map(|rule| {
                let matching = days.iter().filter(|day| rule.matches(&day.0));
                let matching: Vec<(i8, f64)> = matching.map(|day| (day.1, day.2)).collect();
                Some((score(&matching, noise)?, rule))
            });
            // On a tie, the first and simplest rule wins.
            let Some(((_, effect), rule)) = scored.min_by(|left, right| right.0.0.total_cmp(&left.0.0)) else {
                break;
            };
            for day in days.iter_mut().filter(|day| rule.matches(&day.0)) {
                day.2 -= effect;
            }
            peaks.rules.push((rule, effect));
        }
        peaks
    }

    pub fn effect(&self, date: Date) -> f64 {
        let position = self.position(date);
        self.rules.iter().filter(|(rule, _)| rule.matches(&position)).map(|(_, effect)| effect).sum()
    }

    fn position(&self, date: Date) -> Position {
        let (day, last, index) = (date.day(), date.days_in_month(), weekday(date) as i8);
        let is_open = |other: &i8| self.is_business_day[(index + other - day).rem_euclid(7) as usize];
        let only = |number: i8| number..=number;
        let if_open = |numbers| if is_open(&day) { numbers } else { only(0) };
        let closed = |step: i8| (1..7).take_while(|days| !is_open(&(day + step * days))).count() as i8;
        [
            only(day),
            only(last - day + 1),
            if_open(only((1..=day).filter(is_open).count() as i8)),
            if_open(only((day..=last).filter(is_open).count() as i8)),
            // A date that moves to the next business day, or to the previous one.
            if_open(day - closed(-1)..=day),
            if_open(day..=day + closed(1)),
            // Such as the first Monday, or the last Friday.
            only((day - 1) / 7 * 7 + index + 1),
            only(if last - day < 7 { index + 1 } else { 0 }),
        ]
    }
}

fn candidates() -> impl Iterator<Item = Rule> {
    (0..7).flat_map(|extra| {
        (0..if extra == 0 { SCHEMES } else { CONSECUTIVE_SCHEMES }).flat_map(move |scheme| {
            // Business-day and end-of-month schemes cover only ten days.
            let last = if (1..CONSECUTIVE_SCHEMES).contains(&scheme) { 10 } else { 31 };
            (1..=last - extra).map(move |first| Rule { scheme, days: first..=first + extra })
        })
    })
}

/// Scores a rule from the (month, residual) pairs of the days that it matches. Returns the reduction in absolute error
/// and the effect size, or `None` if the effect is small or inconsistent.
fn score(days: &[(i8, f64)], noise: f64) -> Option<(f64, f64)> {
    let effect = median(days.iter().map(|day| day.1))?;
    let deviations = effect.abs() / noise;
    if deviations < DEVIATIONS_MIN.max(STANDARD_ERRORS_MIN / (days.len() as f64).sqrt()) {
        return None;
    }
    let agreeing = || days.iter().filter(|day| day.1 / effect > 0.5);
    let months: BTreeSet<i8> = agreeing().map(|day| day.0).collect();
    let months_min = if effect / noise > STANDARD_ERRORS_MIN { 2 } else { 3 };
    let gain = days.iter().map(|day| day.1.abs() - (day.1 - effect).abs());
    (months.len() >= months_min && 5 * agreeing().count() >= 4 * days.len()).then(|| (gain.sum(), effect))
}

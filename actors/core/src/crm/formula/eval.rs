//! Works a formula out for one customer.
//!
//! A value that cannot be worked out is missing: a sum that is too large, a quotient by zero, a text where
//! a number belongs. No comparison with it holds.

use std::cmp::Ordering;

use super::Source;
use super::ast::{Among, Comparison, Expr, Fold, Function, Part, Records, Sign, Step, Test};
use super::date::{Clock, Date, Span};
use super::number::Number;
use super::value::Value;

/// The time for which a formula is worked out, and the work it may do.
pub(super) struct Work<'c> {
    pub clock: &'c Clock<'c>,
    /// Records that one function looks at.
    pub records_max: usize,
}

impl Work<'_> {
    /// True if a condition holds. One whose value is missing does not.
    pub fn holds(&self, part: &Part, source: &dyn Source) -> bool {
        matches!(self.value(part, source), Value::YesNo(true))
    }

    /// The value of a part.
    pub fn value<'v>(&self, part: &'v Part, source: &'v dyn Source) -> Value<'v> {
        match &part.expr {
            Expr::Known(value) => value.borrowed(),
            Expr::Today => Value::Date(self.clock.today()),
            Expr::Now => Value::Date(Date::Time(self.clock.now)),
            Expr::Field(name) => source.field(name).if_any(),
            Expr::Age => match source.happened() {
                Some(at) => Value::Span(Span::Between(at, Date::Time(self.clock.now))),
                None => source.field("age").if_any(),
            },
            Expr::Not(part) => Value::YesNo(!self.holds(part, source)),
            Expr::All(parts) => {
                let holds = parts.iter().all(|part| self.holds(part, source));
                Value::YesNo(holds)
            }
            Expr::Either(parts) => {
                let holds = parts.iter().any(|part| self.holds(part, source));
                Value::YesNo(holds)
            }
            Expr::Compare(comparison) => Value::YesNo(self.compare(comparison, source)),
            Expr::Among(among) => Value::YesNo(self.look_among(among, source)),
            Expr::Missing { of, is_not } => {
                let is_missing = self.value(of, source).is_missing();
                Value::YesNo(is_missing != *is_not)
            }
            Expr::Reckon(first, steps) => self.reckon(first, steps, source),
            Expr::Choose(choice) => {
                let is_so = self.holds(&choice.when, source);
                let part = if is_so {
                    &choice.then
                } else {
                    &choice.otherwise
                };
                self.value(part, source)
            }
            Expr::Call(function, given) => self.call(*function, given, source),
            Expr::Records(records) => self.records(records, source),
        }
    }

    fn compare(&self, comparison: &Comparison, source: &dyn Source) -> bool {
        let Comparison { left, test, right } = comparison;
        let (left, right) = (self.value(left, source), self.value(right, source));
        let order = || left.order(&right, self.clock);
        match test {
            Test::Equal => order().is_some_and(Ordering::is_eq),
            Test::Unequal => order().is_some_and(Ordering::is_ne),
            Test::Less => order().is_some_and(Ordering::is_lt),
            Test::AtMost => order().is_some_and(Ordering::is_le),
            Test::More => order().is_some_and(Ordering::is_gt),
            Test::AtLeast => order().is_some_and(Ordering::is_ge),
            Test::Contains => left.contains(&right),
            Test::BeginsWith => left.begins_with(&right),
        }
    }

    fn look_among(&self, among: &Among, source: &dyn Source) -> bool {
        let value = self.value(&among.value, source);
        let is_there = among.list.iter().any(|part| {
            let order = value.order(&self.value(part, source), self.clock);
            order.is_some_and(Ordering::is_eq)
        });
        !value.is_missing() && is_there != among.is_not
    }

    fn reckon<'v>(&self, first: &'v Part, steps: &'v [Step], source: &'v dyn Source) -> Value<'v> {
        let first = self.value(first, source);
        steps.iter().fold(first, |left, step| {
            let right = self.value(&step.part, source);
            self.step(&left, step.sign, &right).unwrap_or_default()
        })
    }

    /// Two values put together; `None` if they do not fit or the result is too large.
    fn step(&self, left: &Value<'_>, sign: Sign, right: &Value<'_>) -> Option<Value<'static>> {
        match (left, right) {
            (Value::Number(left), Value::Number(right)) => {
                let number = match sign {
                    Sign::Plus => left.plus(*right),
                    Sign::Minus => left.minus(*right),
                    Sign::Times => left.times(*right),
                    Sign::Over => left.over(*right),
                };
                number.map(Value::Number)
            }
            (Value::Date(date), Value::Span(span)) => {
                let date = match sign {
                    Sign::Plus => self.clock.later(*date, *span),
                    Sign::Minus => self.clock.earlier(*date, *span),
                    Sign::Times | Sign::Over => None,
                };
                date.map(Value::Date)
            }
            (Value::Date(to), Value::Date(from)) if sign == Sign::Minus => {
                Some(Value::Span(Span::Between(*from, *to)))
            }
            _ => None,
        }
    }

    fn call<'v>(&self, function: Function, given: &'v [Part], source: &'v dyn Source) -> Value<'v> {
        let mut values = given.iter().map(|part| self.value(part, source));
        let first = values.next().unwrap_or_default();
        let number = match (function, &first) {
            (Function::Min, _) => return self.best(first, values, Ordering::Less),
            (Function::Max, _) => return self.best(first, values, Ordering::Greater),
            (Function::DaysSince, Value::Date(date)) => {
                Some(Number::whole(self.clock.days_since(*date)))
            }
            (Function::Part(part), Value::Date(date)) => {
                self.clock.part(*date, part).map(Number::whole)
            }
            (Function::Round, Value::Number(number)) => {
                let places = match values.next() {
                    Some(Value::Number(places)) => u32::try_from(places.trunc()).unwrap_or(0),
                    _ => 0,
                };
                number.rounded(places)
            }
            (Function::DaysSince | Function::Part(_) | Function::Round, _) => None,
        };
        number.map_or(Value::Missing, Value::Number)
    }

    /// The value that is smaller or greater than all others, as `wanted` says. Missing ones do not count.
    fn best<'v>(
        &self,
        first: Value<'v>,
        others: impl Iterator<Item = Value<'v>>,
        wanted: Ordering,
    ) -> Value<'v> {
        others.fold(first, |best, other| {
            let is_better = best.is_missing() || other.order(&best, self.clock) == Some(wanted);
            if is_better { other } else { best }
        })
    }

    fn records(&self, records: &Records, source: &dyn Source) -> Value<'static> {
        match records.fold {
            Fold::Count => {
                let mut count = 0;
                self.each(records, source, &mut |_| count += 1);
                Value::Number(Number::whole(count))
            }
            Fold::Sum => {
                let mut sum = Some(Number::default());
                self.each(records, source, &mut |record| {
                    if let Value::Number(number) = record.field(&records.field) {
                        sum = sum.and_then(|sum| sum.plus(number));
                    }
                });
                sum.map_or(Value::Missing, Value::Number)
            }
            Fold::First | Fold::Last => self.outermost(records, source),
        }
    }

    /// Shows the records that a function is about.
    fn each(&self, records: &Records, source: &dyn Source, take: &mut dyn FnMut(&dyn Source)) {
        let mut left = self.records_max;
        source.each(&records.kind, self.records_max, &mut |record| {
            if left == 0 {
                return;
            }
            left -= 1;
            let only = records.only.as_ref();
            if only.is_none_or(|only| self.holds(only, record)) {
                take(record);
            }
        });
    }

    /// The field of the first or last record. Of several at the same time, the order in which they are shown
    /// decides: the newest comes first.
    fn outermost(&self, records: &Records, source: &dyn Source) -> Value<'static> {
        let is_first = records.fold == Fold::First;
        let mut found: Option<(Option<Date>, Value<'static>)> = None;
        self.each(records, source, &mut |record| {
            let at = record.happened();
            let is_further = match (found.as_ref().map(|(at, _)| *at), at) {
                (None, _) | (Some(None), Some(_)) => true,
                (Some(Some(_)), None) => false,
                (Some(None), None) => is_first,
                (Some(Some(found)), Some(at)) => match self.clock.order(at, found) {
                    Ordering::Less | Ordering::Equal => is_first,
                    Ordering::Greater => !is_first,
                },
            };
            if is_further {
                let value = record.field(&records.field).if_any();
                found = Some((at, value.into_owned()));
            }
        });
        found.map_or(Value::Missing, |(_, value)| value)
    }
}

//! Evaluates a formula for one customer.
//!
//! Overflow, division by zero and type mismatches yield `Missing`, and every comparison with `Missing` is false.

use std::cmp::Ordering;

use super::FormulaSource;
use super::ast::{
    AggregateExpr, AggregateFn, ArithOp, ArithStep, CompareOp, Comparison, Expr, ExprNode, Function, InList,
};
use super::date::{Date, Span, ZonedClock};
use super::number::Number;
use super::value::Value;

pub(super) struct Evaluator<'c> {
    pub clock: &'c ZonedClock<'c>,
    /// The maximum number of records that each aggregate scans.
    pub records_max: usize,
}

impl Evaluator<'_> {
    /// Evaluates a condition. A missing value is false.
    pub fn eval_condition(&self, part: &ExprNode, source: &dyn FormulaSource) -> bool {
        matches!(self.eval(part, source), Value::YesNo(true))
    }

    pub fn eval<'v>(&self, part: &'v ExprNode, source: &'v dyn FormulaSource) -> Value<'v> {
        match &part.expr {
            Expr::Known(value) => value.borrowed(),
            Expr::Today => Value::Date(self.clock.today()),
            Expr::Now => Value::Date(Date::Time(self.clock.now)),
            Expr::Field(name) => source.field(name).empty_as_missing(),
            Expr::Age => match source.occurred_at() {
                Some(at) => Value::Span(Span::Between(at, Date::Time(self.clock.now))),
                None => source.field("age").empty_as_missing(),
            },
            Expr::Not(part) => Value::YesNo(!self.eval_condition(part, source)),
            Expr::All(parts) => {
                let holds = parts.iter().all(|part| self.eval_condition(part, source));
                Value::YesNo(holds)
            }
            Expr::Either(parts) => {
                let holds = parts.iter().any(|part| self.eval_condition(part, source));
                Value::YesNo(holds)
            }
            Expr::Compare(comparison) => Value::YesNo(self.compare(comparison, source)),
            Expr::Among(among) => Value::YesNo(self.look_among(among, source)),
            Expr::Missing { of, is_not } => {
                let is_missing = self.eval(of, source).is_missing();
                Value::YesNo(is_missing != *is_not)
            }
            Expr::Reckon(first, steps) => self.reckon(first, steps, source),
            Expr::Choose(choice) => {
                let is_so = self.eval_condition(&choice.when, source);
                let part = if is_so { &choice.then } else { &choice.otherwise };
                self.eval(part, source)
            }
            Expr::Call(function, given) => self.call(*function, given, source),
            Expr::Records(records) => self.records(records, source),
        }
    }

    fn compare(&self, comparison: &Comparison, source: &dyn FormulaSource) -> bool {
        let Comparison { left, test, right } = comparison;
        let (left, right) = (self.eval(left, source), self.eval(right, source));
        let order = || left.compare(&right, self.clock);
        match test {
            CompareOp::Equal => order().is_some_and(Ordering::is_eq),
            CompareOp::Unequal => order().is_some_and(Ordering::is_ne),
            CompareOp::Less => order().is_some_and(Ordering::is_lt),
            CompareOp::AtMost => order().is_some_and(Ordering::is_le),
            CompareOp::More => order().is_some_and(Ordering::is_gt),
            CompareOp::AtLeast => order().is_some_and(Ordering::is_ge),
            CompareOp::Contains => left.contains(&right),
            CompareOp::BeginsWith => left.starts_with(&right),
        }
    }

    fn look_among(&self, among: &InList, source: &dyn FormulaSource) -> bool {
        let value = self.eval(&among.value, source);
        let is_there = among.list.iter().any(|part| {
            let order = value.compare(&self.eval(part, source), self.clock);
            order.is_some_and(Ordering::is_eq)
        });
        !value.is_missing() && is_there != among.is_not
    }

    fn reckon<'v>(&self, first: &'v ExprNode, steps: &'v [ArithStep], source: &'v dyn FormulaSource) -> Value<'v> {
        let first = self.eval(first, source);
        steps.iter().fold(first, |left, step| {
            let right = self.eval(&step.part, source);
            self.step(&left, step.sign, &right).unwrap_or_default()
        })
    }

    /// Applies an operator; `None` on a type mismatch or overflow.
    fn step(&self, left: &Value<'_>, sign: ArithOp, right: &Value<'_>) -> Option<Value<'static>> {
        match (left, right) {
            (Value::Number(left), Value::Number(right)) => {
                let number = match sign {
                    ArithOp::Plus => left.checked_add(*right),
                    ArithOp::Minus => left.checked_sub(*right),
                    ArithOp::Times => left.checked_mul(*right),
                    ArithOp::Over => left.checked_div(*right),
                };
                number.map(Value::Number)
            }
            (Value::Date(date), Value::Span(span)) => {
                let date = match sign {
                    ArithOp::Plus => self.clock.add_span(*date, *span),
                    ArithOp::Minus => self.clock.sub_span(*date, *span),
                    ArithOp::Times | ArithOp::Over => None,
                };
                date.map(Value::Date)
            }
            (Value::Date(to), Value::Date(from)) if sign == ArithOp::Minus => {
                Some(Value::Span(Span::Between(*from, *to)))
            }
            _ => None,
        }
    }

    fn call<'v>(&self, function: Function, given: &'v [ExprNode], source: &'v dyn FormulaSource) -> Value<'v> {
        let mut values = given.iter().map(|part| self.eval(part, source));
        let first = values.next().unwrap_or_default();
        let number = match (function, &first) {
            (Function::Min, _) => return self.best(first, values, Ordering::Less),
            (Function::Max, _) => return self.best(first, values, Ordering::Greater),
            (Function::DaysSince, Value::Date(date)) => Some(Number::from_int(self.clock.days_since(*date))),
            (Function::Part(part), Value::Date(date)) => self.clock.part(*date, part).map(Number::from_int),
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

    /// The minimum or maximum, as selected by `ordering`. Missing values are ignored.
    fn best<'v>(&self, first: Value<'v>, others: impl Iterator<Item = Value<'v>>, wanted: Ordering) -> Value<'v> {
        others.fold(first, |best, other| {
            let is_better = best.is_missing() || other.compare(&best, self.clock) == Some(wanted);
            if is_better { other } else { best }
        })
    }

    fn records(&self, records: &AggregateExpr, source: &dyn FormulaSource) -> Value<'static> {
        match records.fold {
            AggregateFn::Count => {
                let mut count = 0;
                self.each(records, source, &mut |_| count += 1);
                Value::Number(Number::from_int(count))
            }
            AggregateFn::Sum => {
                let mut sum = Some(Number::default());
                self.each(records, source, &mut |record| {
                    if let Value::Number(number) = record.field(&records.field) {
                        sum = sum.and_then(|sum| sum.checked_add(number));
                    }
                });
                sum.map_or(Value::Missing, Value::Number)
            }
            AggregateFn::First | AggregateFn::Last => self.outermost(records, source),
        }
    }

    /// Visits the records that pass an aggregate's filter.
    fn each(&self, records: &AggregateExpr, source: &dyn FormulaSource, take: &mut dyn FnMut(&dyn FormulaSource)) {
        let mut left = self.records_max;
        source.for_each_record(&records.kind, self.records_max, &mut |record| {
            if left == 0 {
                return;
            }
            left -= 1;
            let only = records.only.as_ref();
            if only.is_none_or(|only| self.eval_condition(only, record)) {
                take(record);
            }
        });
    }

    /// The field of the first or last record. Ties are broken by iteration order, which is newest first.
    fn outermost(&self, records: &AggregateExpr, source: &dyn FormulaSource) -> Value<'static> {
        let is_first = records.fold == AggregateFn::First;
        let mut found: Option<(Option<Date>, Value<'static>)> = None;
        self.each(records, source, &mut |record| {
            let at = record.occurred_at();
            let is_further = match (found.as_ref().map(|(at, _)| *at), at) {
                (None, _) | (Some(None), Some(_)) => true,
                (Some(Some(_)), None) => false,
                (Some(None), None) => is_first,
                (Some(Some(found)), Some(at)) => match self.clock.compare_dates(at, found) {
                    Ordering::Less | Ordering::Equal => is_first,
                    Ordering::Greater => !is_first,
                },
            };
            if is_further {
                let value = record.field(&records.field).empty_as_missing();
                found = Some((at, value.into_owned()));
            }
        });
        found.map_or(Value::Missing, |(_, value)| value)
    }
}

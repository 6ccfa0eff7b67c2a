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
    pub max_records: usize,
}

impl Evaluator<'_> {
    /// Evaluates a condition. A missing value is false.
    pub fn eval_condition(&self, node: &ExprNode, source: &dyn FormulaSource) -> bool {
        matches!(self.eval(node, source), Value::Bool(true))
    }

    pub fn eval<'v>(&self, node: &'v ExprNode, source: &'v dyn FormulaSource) -> Value<'v> {
        match &node.expr {
            Expr::Literal(value) => value.borrowed(),
            Expr::Today => Value::Date(self.clock.today()),
            Expr::Now => Value::Date(Date::Time(self.clock.now)),
            Expr::Field(name) => source.field(name).empty_as_missing(),
            Expr::Age => match source.occurred_at() {
                Some(at) => Value::Span(Span::Between(at, Date::Time(self.clock.now))),
                None => source.field("age").empty_as_missing(),
            },
            Expr::Not(node) => Value::Bool(!self.eval_condition(node, source)),
            Expr::And(nodes) => {
                let is_true = nodes.iter().all(|node| self.eval_condition(node, source));
                Value::Bool(is_true)
            }
            Expr::Or(nodes) => {
                let is_true = nodes.iter().any(|node| self.eval_condition(node, source));
                Value::Bool(is_true)
            }
            Expr::Compare(comparison) => Value::Bool(self.compare(comparison, source)),
            Expr::In(in_list) => Value::Bool(self.eval_in(in_list, source)),
            Expr::IsMissing { operand, is_negated } => {
                let is_missing = self.eval(operand, source).is_missing();
                Value::Bool(is_missing != *is_negated)
            }
            Expr::Arith(first, steps) => self.eval_arith(first, steps, source),
            Expr::If(if_expr) => {
                let is_true = self.eval_condition(&if_expr.condition, source);
                let node = if is_true { &if_expr.then } else { &if_expr.otherwise };
                self.eval(node, source)
            }
            Expr::Call(function, args) => self.call(*function, args, source),
            Expr::Aggregate(aggregate) => self.eval_aggregate(aggregate, source),
        }
    }

    fn compare(&self, comparison: &Comparison, source: &dyn FormulaSource) -> bool {
        let Comparison { left, op, right } = comparison;
        let (left, right) = (self.eval(left, source), self.eval(right, source));
        let order = || left.compare(&right, self.clock);
        match op {
            CompareOp::Equal => order().is_some_and(Ordering::is_eq),
            CompareOp::NotEqual => order().is_some_and(Ordering::is_ne),
            CompareOp::Less => order().is_some_and(Ordering::is_lt),
            CompareOp::LessOrEqual => order().is_some_and(Ordering::is_le),
            CompareOp::Greater => order().is_some_and(Ordering::is_gt),
            CompareOp::GreaterOrEqual => order().is_some_and(Ordering::is_ge),
            CompareOp::Contains => left.contains(&right),
            CompareOp::BeginsWith => left.starts_with(&right),
        }
    }

    fn eval_in(&self, in_list: &InList, source: &dyn FormulaSource) -> bool {
        let value = self.eval(&in_list.value, source);
        let is_member = in_list.list.iter().any(|node| {
            let order = value.compare(&self.eval(node, source), self.clock);
            order.is_some_and(Ordering::is_eq)
        });
        !value.is_missing() && is_member != in_list.is_negated
    }

    fn eval_arith<'v>(&self, first: &'v ExprNode, steps: &'v [ArithStep], source: &'v dyn FormulaSource) -> Value<'v> {
        let first = self.eval(first, source);
        steps.iter().fold(first, |left, step| {
            let right = self.eval(&step.operand, source);
            self.apply_op(&left, step.op, &right).unwrap_or_default()
        })
    }

    /// Applies an operator; `None` on a type mismatch or overflow.
    fn apply_op(&self, left: &Value<'_>, op: ArithOp, right: &Value<'_>) -> Option<Value<'static>> {
        match (left, right) {
            (Value::Number(left), Value::Number(right)) => {
                let number = match op {
                    ArithOp::Add => left.checked_add(*right),
                    ArithOp::Sub => left.checked_sub(*right),
                    ArithOp::Mul => left.checked_mul(*right),
                    ArithOp::Div => left.checked_div(*right),
                };
                number.map(Value::Number)
            }
            (Value::Date(date), Value::Span(span)) => {
                let date = match op {
                    ArithOp::Add => self.clock.add_span(*date, *span),
                    ArithOp::Sub => self.clock.sub_span(*date, *span),
                    ArithOp::Mul | ArithOp::Div => None,
                };
                date.map(Value::Date)
            }
            (Value::Date(to), Value::Date(from)) if op == ArithOp::Sub => Some(Value::Span(Span::Between(*from, *to))),
            _ => None,
        }
    }

    fn call<'v>(&self, function: Function, args: &'v [ExprNode], source: &'v dyn FormulaSource) -> Value<'v> {
        let mut values = args.iter().map(|node| self.eval(node, source));
        let first = values.next().unwrap_or_default();
        let number = match (function, &first) {
            (Function::Min, _) => return self.extremum(first, values, Ordering::Less),
            (Function::Max, _) => return self.extremum(first, values, Ordering::Greater),
            (Function::DaysSince, Value::Date(date)) => Some(Number::from_int(self.clock.days_since(*date))),
            (Function::Part(date_part), Value::Date(date)) => self.clock.part(*date, date_part).map(Number::from_int),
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
    fn extremum<'v>(&self, first: Value<'v>, others: impl Iterator<Item = Value<'v>>, ordering: Ordering) -> Value<'v> {
        others.fold(first, |best, other| {
            let is_better = best.is_missing() || other.compare(&best, self.clock) == Some(ordering);
            if is_better { other } else { best }
        })
    }

    fn eval_aggregate(&self, aggregate: &AggregateExpr, source: &dyn FormulaSource) -> Value<'static> {
        match aggregate.function {
            AggregateFn::Count => {
                let mut count = 0;
                self.for_each_match(aggregate, source, &mut |_| count += 1);
                Value::Number(Number::from_int(count))
            }
            AggregateFn::Sum => {
                let mut sum = Some(Number::default());
                self.for_each_match(aggregate, source, &mut |record| {
                    if let Value::Number(number) = record.field(&aggregate.field) {
                        sum = sum.and_then(|sum| sum.checked_add(number));
                    }
                });
                sum.map_or(Value::Missing, Value::Number)
            }
            AggregateFn::First | AggregateFn::Last => self.first_or_last(aggregate, source),
        }
    }

    /// Visits the records that pass an aggregate's filter.
    fn for_each_match(
        &self,
        aggregate: &AggregateExpr,
        source: &dyn FormulaSource,
        visit: &mut dyn FnMut(&dyn FormulaSource),
    ) {
        let mut budget = self.max_records;
        source.for_each_record(&aggregate.kind, self.max_records, &mut |record| {
            if budget == 0 {
                return;
            }
            budget -= 1;
            let filter = aggregate.filter.as_ref();
            if filter.is_none_or(|filter| self.eval_condition(filter, record)) {
                visit(record);
            }
        });
    }

    /// The field of the first or last record. Ties are broken by iteration order, which is newest first.
    fn first_or_last(&self, aggregate: &AggregateExpr, source: &dyn FormulaSource) -> Value<'static> {
        let is_first = aggregate.function == AggregateFn::First;
        let mut found: Option<(Option<Date>, Value<'static>)> = None;
        self.for_each_match(aggregate, source, &mut |record| {
            let at = record.occurred_at();
            let replaces = match (found.as_ref().map(|(at, _)| *at), at) {
                (None, _) | (Some(None), Some(_)) => true,
                (Some(Some(_)), None) => false,
                (Some(None), None) => is_first,
                (Some(Some(found)), Some(at)) => match self.clock.compare_dates(at, found) {
                    Ordering::Less | Ordering::Equal => is_first,
                    Ordering::Greater => !is_first,
                },
            };
            if replaces {
                let value = record.field(&aggregate.field).empty_as_missing();
                found = Some((at, value.into_owned()));
            }
        });
        found.map_or(Value::Missing, |(_, value)| value)
    }
}

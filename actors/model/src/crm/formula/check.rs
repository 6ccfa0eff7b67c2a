//! The type checker. It reports unknown names and type errors, each with a hint at what the author probably meant.

use std::collections::BTreeMap;

use super::ast::{AggregateExpr, AggregateFn, ArithOp, ArithStep, CompareOp, Comparison, Expr, ExprNode, Function};
use super::number::Number;
use super::value::{Value, quoted, truncate};
use super::{FormulaError, FormulaSchema, Type};
use crate::nearest::nearest;

pub(super) fn check_value(root: &ExprNode, names: &dyn FormulaSchema) -> Vec<FormulaError> {
    let mut check = Check::new(names);
    check.part(root);
    check.found()
}

pub(super) fn check_condition(root: &ExprNode, names: &dyn FormulaSchema) -> Vec<FormulaError> {
    let mut check = Check::new(names);
    check.condition(root);
    check.found()
}

/// A formula's result type; `None` if an error prevents inferring it.
pub(super) fn infer_type(root: &ExprNode, names: &dyn FormulaSchema) -> Option<Type> {
    Check::new(names).part(root)
}

struct Check<'n> {
    names: &'n dyn FormulaSchema,
    /// The fields in scope: the customer's or, inside an aggregate, the record's.
    fields: BTreeMap<String, Type>,
    /// The record kind of the enclosing aggregate.
    kind: Option<String>,
    faults: Vec<FormulaError>,
}

impl<'n> Check<'n> {
    fn new(names: &'n dyn FormulaSchema) -> Self {
        Self { names, fields: names.fields(None).unwrap_or_default(), kind: None, faults: Vec::new() }
    }

    fn found(mut self) -> Vec<FormulaError> {
        self.faults.sort_by_key(|fault| fault.at);
        self.faults
    }

    fn fault(&mut self, at: usize, what: impl Into<String>, next: impl Into<String>) {
        self.faults.push(FormulaError::new(at, what, next));
    }

    /// Infers a node's type; `None` if an error has been reported for it.
    fn part(&mut self, part: &ExprNode) -> Option<Type> {
        match &part.expr {
            Expr::Known(value) => self.known(part.at, value),
            Expr::Today | Expr::Now => Some(Type::Date),
            Expr::Field(name) => self.field(part.at, name),
            Expr::Age if self.kind.is_some() => Some(Type::Span),
            Expr::Age => self.field(part.at, "age"),
            Expr::Not(part) => {
                self.condition(part);
                Some(Type::YesNo)
            }
            Expr::All(parts) => {
                parts.iter().for_each(|part| self.condition(part));
                Some(Type::YesNo)
            }
            Expr::Either(parts) => {
                self.either(parts);
                Some(Type::YesNo)
            }
            Expr::Compare(comparison) => {
                self.compare(comparison);
                Some(Type::YesNo)
            }
            Expr::Among(among) => {
                let value = self.part(&among.value);
                for one in &among.list {
                    let other = self.part(one);
                    self.fit((&among.value, value.as_ref()), (one, other.as_ref()));
                }
                Some(Type::YesNo)
            }
            Expr::Missing { of, .. } => {
                self.part(of);
                Some(Type::YesNo)
            }
            Expr::Reckon(first, steps) => self.reckon(first, steps),
            Expr::Choose(choice) => {
                self.condition(&choice.when);
                let (then, otherwise) = (self.part(&choice.then), self.part(&choice.otherwise));
                self.alike((&choice.then, then.as_ref()), (&choice.otherwise, otherwise.as_ref()));
                then.or(otherwise)
            }
            Expr::Call(function, given) => self.call(*function, given),
            Expr::Records(records) => self.records(part.at, records),
        }
    }

    fn known(&mut self, at: usize, value: &Value<'_>) -> Option<Type> {
        match value {
            Value::YesNo(_) => Some(Type::YesNo),
            Value::Number(_) => Some(Type::Number),
            Value::Text(text) if text.is_empty() => {
                self.fault(at, "an empty string never matches", "use `is missing`");
                None
            }
            Value::Text(_) => Some(Type::Text),
            Value::Date(_) => Some(Type::Date),
            Value::Span(_) => Some(Type::Span),
            Value::Missing | Value::Texts(_) => None,
        }
    }

    fn field(&mut self, at: usize, name: &str) -> Option<Type> {
        if let Some(is) = self.fields.get(name) {
            return Some(is.clone());
        }
        let next = self.instead(name);
        let what = match &self.kind {
            Some(kind) => format!("`{kind}` has no field `{name}`"),
            None => format!("unknown field `{name}`"),
        };
        self.fault(at, what, next);
        None
    }

    /// The hint for an unknown field.
    fn instead(&self, name: &str) -> String {
        let is_choice = |is: &Type| match is {
            Type::Choice(choices) => choices.iter().any(|one| one.eq_ignore_ascii_case(name)),
            Type::YesNo | Type::Number | Type::Text | Type::Texts | Type::Date | Type::Span => false,
        };
        if self.fields.values().any(is_choice) {
            return format!("put \"{name}\" in double quotes");
        }
        let outside = self.names.fields(None).unwrap_or_default();
        if self.kind.is_some() && outside.contains_key(name) {
            let next = "it is a customer field: move this condition outside the parentheses";
            return String::from(next);
        }
        let kinds = self.names.kinds();
        let kind = name.split_once('.').map_or(name, |(kind, _)| kind);
        if kinds.iter().any(|known| known == kind) {
            return if kind == name {
                format!("count these records: `count({name})`")
            } else {
                format!("use `sum({name})`, `first({name})` or `last({name})`")
            };
        }
        let known = self.fields.keys().map(String::as_str);
        let mut same = known.clone();
        let same = same.find(|known| known.eq_ignore_ascii_case(name));
        match same.or_else(|| nearest(name, known.clone())) {
            Some(near) => format!("did you mean `{near}`?"),
            None => {
                let known = truncate(&known.collect::<Vec<_>>().join(", "));
                format!("write \"{name}\" for a string; available fields: {known}")
            }
        }
    }

    fn condition(&mut self, part: &ExprNode) {
        let is = self.part(part).filter(|is| *is != Type::YesNo);
        let Some(is) = is else {
            return;
        };
        let shown = short(part);
        let next = match &is {
            _ if matches!(part.expr, Expr::Known(_)) => {
                format!("write the full comparison: `… == {shown}`")
            }
            Type::YesNo | Type::Number => format!("compare it: `{shown} > 0`"),
            Type::Text | Type::Choice(_) => format!("compare it: `{shown} == \"…\"`"),
            Type::Texts => format!("use `{shown} contains \"…\"`"),
            Type::Date => format!("compare it: `days_since({shown}) > 30`"),
            Type::Span => format!("compare it: `{shown} > 30 days`"),
        };
        let what = format!("expected a condition, but `{shown}` is {}", noun(&is));
        self.fault(part.at, what, next);
    }

    /// Checks the operands of `or`, and catches the common mistake `tier == "gold" or "silver"`.
    fn either(&mut self, parts: &[ExprNode]) {
        let mut equal: Option<&Comparison> = None;
        for part in parts {
            match (&part.expr, equal) {
                (Expr::Known(_), Some(Comparison { left, right, .. })) => {
                    let (left, right) = (short(left), short(right));
                    let shown = short(part);
                    let next = format!("use `{left} in [{right}, {shown}]`");
                    self.fault(part.at, format!("`{shown}` is not a condition"), next);
                }
                _ => self.condition(part),
            }
            if let Expr::Compare(comparison) = &part.expr {
                equal = Some(&**comparison).filter(|comparison| comparison.test == CompareOp::Equal);
            }
        }
    }

    fn compare(&mut self, comparison: &Comparison) {
        let Comparison { left, test, right } = comparison;
        let (of_left, of_right) = (self.part(left), self.part(right));
        match test {
            CompareOp::Equal
            | CompareOp::Unequal
            | CompareOp::Less
            | CompareOp::AtMost
            | CompareOp::More
            | CompareOp::AtLeast => self.fit((left, of_left.as_ref()), (right, of_right.as_ref())),
            CompareOp::Contains | CompareOp::BeginsWith => {
                let texts = [(left, of_left), (right, of_right)];
                for (part, is) in texts {
                    let is_text = match &is {
                        None | Some(Type::Text | Type::Choice(_)) => true,
                        Some(Type::Texts) => part == left,
                        Some(Type::YesNo | Type::Number | Type::Date | Type::Span) => false,
                    };
                    if let Some(is) = is.filter(|_| !is_text) {
                        let what = format!("`{}` is {}, but `{test}` compares strings", short(part), noun(&is));
                        self.fault(part.at, what, "use a string, or compare with `==`, `<` or `>`");
                    }
                }
            }
        }
    }

    /// Checks that two operands can be compared.
    fn fit(&mut self, left: Typed<'_>, right: Typed<'_>) {
        for (part, is) in [left, right] {
            if is == Some(&Type::Texts) {
                let shown = short(part);
                let next = format!("use `{shown} contains \"…\"`");
                return self.fault(part.at, format!("`{shown}` is a list"), next);
            }
        }
        self.alike(left, right);
        for ((part, is), (other, _)) in [(left, right), (right, left)] {
            let (Some(Type::Choice(choices)), Expr::Known(Value::Text(text))) = (is, &other.expr) else {
                continue;
            };
            if choices.iter().any(|choice| choice.eq_ignore_ascii_case(text)) {
                continue;
            }
            let known = choices.iter().map(String::as_str);
            let next = match nearest(text, known.clone()) {
                Some(near) => format!("did you mean {}?", quoted(near)),
                None => format!("valid values: {}", known.map(quoted).collect::<Vec<_>>().join(", ")),
            };
            let what = format!("`{}` can never be {}", short(part), quoted(text));
            self.fault(other.at, what, next);
        }
    }

    /// Checks that two operands have the same type.
    fn alike(&mut self, left: Typed<'_>, right: Typed<'_>) {
        let ((left, Some(of_left)), (right, Some(of_right))) = (left, right) else {
            return;
        };
        if plain(of_left) == plain(of_right) {
            return;
        }
        let next = advice((left, of_left), (right, of_right));
        let next = next.or_else(|| advice((right, of_right), (left, of_left)));
        let next = next.unwrap_or_else(|| String::from("use values of the same type"));
        let (of_left, of_right) = (noun(of_left), noun(of_right));
        let what = format!("`{}` is {of_left}, but `{}` is {of_right}", short(left), short(right));
        self.fault(right.at, what, next);
    }

    fn reckon(&mut self, first: &ExprNode, steps: &[ArithStep]) -> Option<Type> {
        let mut so_far = self.part(first);
        for ArithStep { sign, part } in steps {
            let (Some(left), Some(right)) = (so_far, self.part(part)) else {
                so_far = None;
                continue;
            };
            so_far = match (&left, sign, &right) {
                (Type::Number, _, Type::Number) => Some(Type::Number),
                (Type::Date, ArithOp::Plus | ArithOp::Minus, Type::Span) => Some(Type::Date),
                (Type::Date, ArithOp::Minus, Type::Date) => Some(Type::Span),
                _ => None,
            };
            if so_far.is_none() {
                let next = match (&left, &right) {
                    (Type::Date, Type::Number) if matches!(part.expr, Expr::Known(_)) => {
                        format!("add a unit: `{} days`", short(part))
                    }
                    _ => String::from("use numbers, or a date and a duration such as `30 days`"),
                };
                let what = format!("cannot apply `{sign}` to {} and {}", noun(&left), noun(&right));
                self.fault(part.at, what, next);
            }
        }
        so_far
    }

    fn call(&mut self, function: Function, given: &[ExprNode]) -> Option<Type> {
        match function {
            Function::DaysSince | Function::Part(_) => {
                given.iter().for_each(|part| self.want(part, &Type::Date));
                Some(Type::Number)
            }
            Function::Round => {
                given.iter().for_each(|part| self.want(part, &Type::Number));
                Some(Type::Number)
            }
            Function::Min | Function::Max => {
                let (first, others) = given.split_first()?;
                let is = self.part(first);
                for part in others {
                    let other = self.part(part);
                    self.alike((first, is.as_ref()), (part, other.as_ref()));
                }
                is
            }
        }
    }

    /// Checks the type of a function argument.
    fn want(&mut self, part: &ExprNode, wanted: &Type) {
        let is = self.part(part).filter(|is| plain(is) != *wanted);
        if let Some(is) = is {
            let what = format!("`{}` is {}, not {}", short(part), noun(&is), noun(wanted));
            self.fault(part.at, what, format!("use {} here", noun(wanted)));
        }
    }

    fn records(&mut self, at: usize, records: &AggregateExpr) -> Option<Type> {
        let AggregateExpr { fold, kind, field, only } = records;
        let Some(fields) = self.names.fields(Some(kind)) else {
            let kinds = self.names.kinds();
            let known = kinds.iter().map(String::as_str);
            let next = match nearest(kind, known.clone()) {
                Some(near) => format!("did you mean `{near}`?"),
                None => format!("available record types: {}", known.collect::<Vec<_>>().join(", ")),
            };
            self.fault(at, format!("unknown record type `{kind}`"), next);
            return None;
        };
        let outside = std::mem::replace(&mut self.fields, fields);
        self.kind = Some(kind.clone());
        let is = match fold {
            AggregateFn::Count => Some(Type::Number),
            AggregateFn::Sum | AggregateFn::First | AggregateFn::Last => self.field(at, field),
        };
        if let Some(only) = only {
            self.condition(only);
        }
        self.fields = outside;
        self.kind = None;
        let wrong = is.as_ref().filter(|is| **is != Type::Number);
        if let (AggregateFn::Sum, Some(other)) = (fold, wrong) {
            let what = format!("`{kind}.{field}` is {}, but `sum` requires a number", noun(other));
            self.fault(at, what, format!("use `count({kind})`, or a numeric field"));
            return None;
        }
        is
    }
}

type Typed<'p> = (&'p ExprNode, Option<&'p Type>);

/// The hint for a type mismatch, if there is one for this operand order.
fn advice((left, of_left): (&ExprNode, &Type), (right, of_right): (&ExprNode, &Type)) -> Option<String> {
    let is_written = matches!(right.expr, Expr::Known(_));
    let right_text = match &right.expr {
        Expr::Known(Value::Text(text)) => Some(text),
        _ => None,
    };
    Some(match (plain(of_left), plain(of_right)) {
        (Type::Number, Type::Text) => match right_text.and_then(|text| Number::parse(text)) {
            Some(number) => format!("write {number} without quotes"),
            None => String::from("compare it with a number"),
        },
        (Type::Text, Type::Number) if is_written => {
            format!("quote the number: \"{}\"", short(right))
        }
        (Type::Date, Type::Text) => String::from("use an unquoted date, such as 2026-12-24"),
        (Type::Date, Type::Number) => {
            let years = Number::from_int(1900)..Number::from_int(2100);
            let function = match &right.expr {
                Expr::Known(Value::Number(number)) if years.contains(number) => "year",
                _ => "days_since",
            };
            format!("use `{function}({})`", short(left))
        }
        (Type::Date, Type::Span) => format!("use `today - {}`", short(left)),
        (Type::Number, Type::Span) => match &left.expr {
            // Without its unit, a year would become a day.
            Expr::Call(Function::DaysSince, given) => {
                let date = given.first().map(short).unwrap_or_default();
                format!("use `today - {date}` instead of `{}`", short(left))
            }
            _ => String::from("use a number without a unit"),
        },
        (Type::Span, Type::Number) if is_written => {
            format!("add a unit: `{} days`", short(right))
        }
        (Type::YesNo, Type::Text | Type::Number) => String::from("write yes or no without quotes"),
        _ => return None,
    })
}

/// Widens a choice to text.
fn plain(is: &Type) -> Type {
    match is {
        Type::Choice(_) => Type::Text,
        Type::YesNo | Type::Number | Type::Text | Type::Texts | Type::Date | Type::Span => is.clone(),
    }
}

fn noun(is: &Type) -> &'static str {
    match is {
        Type::YesNo => "a boolean",
        Type::Number => "a number",
        Type::Text | Type::Choice(_) => "a string",
        Type::Texts => "a list",
        Type::Date => "a date",
        Type::Span => "a duration",
    }
}

/// A node's source text, truncated for error messages.
fn short(part: &ExprNode) -> String {
    truncate(&part.to_string())
}

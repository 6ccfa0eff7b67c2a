//! The type checker. It reports unknown names and type errors, each with a hint at what the author probably meant.

use std::collections::BTreeMap;

use super::ast::{AggregateExpr, AggregateFn, ArithOp, ArithStep, CompareOp, Comparison, Expr, ExprNode, Function};
use super::number::Number;
use super::value::{Value, quoted, truncate};
use super::{FormulaError, FormulaSchema, Type};
use crate::suggestion::nearest;

pub(super) fn check_value(root: &ExprNode, schema: &dyn FormulaSchema) -> Vec<FormulaError> {
    let mut checker = Checker::new(schema);
    checker.infer(root);
    checker.finish()
}

pub(super) fn check_condition(root: &ExprNode, schema: &dyn FormulaSchema) -> Vec<FormulaError> {
    let mut checker = Checker::new(schema);
    checker.condition(root);
    checker.finish()
}

/// A formula's result type; `None` if an error prevents inferring it.
pub(super) fn infer_type(root: &ExprNode, schema: &dyn FormulaSchema) -> Option<Type> {
    Checker::new(schema).infer(root)
}

struct Checker<'n> {
    schema: &'n dyn FormulaSchema,
    /// The fields in scope: the customer's or, inside an aggregate, the record's.
    fields: BTreeMap<String, Type>,
    /// The record kind of the enclosing aggregate.
    kind: Option<String>,
    errors: Vec<FormulaError>,
}

impl<'n> Checker<'n> {
    fn new(schema: &'n dyn FormulaSchema) -> Self {
        Self { schema, fields: schema.fields(None).unwrap_or_default(), kind: None, errors: Vec::new() }
    }

    fn finish(mut self) -> Vec<FormulaError> {
        self.errors.sort_by_key(|error| error.at);
        self.errors
    }

    fn error(&mut self, at: usize, what: impl Into<String>, next: impl Into<String>) {
        self.errors.push(FormulaError::new(at, what, next));
    }

    /// Infers a node's type; `None` if an error has been reported for it.
    fn infer(&mut self, node: &ExprNode) -> Option<Type> {
        match &node.expr {
            Expr::Literal(value) => self.literal(node.at, value),
            Expr::Today | Expr::Now => Some(Type::Date),
            Expr::Field(name) => self.field(node.at, name),
            Expr::Age if self.kind.is_some() => Some(Type::Span),
            Expr::Age => self.field(node.at, "age"),
            Expr::Not(node) => {
                self.condition(node);
                Some(Type::Bool)
            }
            Expr::And(nodes) => {
                nodes.iter().for_each(|node| self.condition(node));
                Some(Type::Bool)
            }
            Expr::Or(nodes) => {
                self.disjunction(nodes);
                Some(Type::Bool)
            }
            Expr::Compare(comparison) => {
                self.compare(comparison);
                Some(Type::Bool)
            }
            Expr::In(in_list) => {
                let value = self.infer(&in_list.value);
                for item in &in_list.list {
                    let other = self.infer(item);
                    self.check_comparable((&in_list.value, value.as_ref()), (item, other.as_ref()));
                }
                Some(Type::Bool)
            }
            Expr::IsMissing { operand, .. } => {
                self.infer(operand);
                Some(Type::Bool)
            }
            Expr::Arith(first, steps) => self.arith(first, steps),
            Expr::If(if_expr) => {
                self.condition(&if_expr.condition);
                let (then, otherwise) = (self.infer(&if_expr.then), self.infer(&if_expr.otherwise));
                self.check_same_type((&if_expr.then, then.as_ref()), (&if_expr.otherwise, otherwise.as_ref()));
                then.or(otherwise)
            }
            Expr::Call(function, args) => self.call(*function, args),
            Expr::Aggregate(aggregate) => self.aggregate(node.at, aggregate),
        }
    }

    fn literal(&mut self, at: usize, value: &Value<'_>) -> Option<Type> {
        match value {
            Value::Bool(_) => Some(Type::Bool),
            Value::Number(_) => Some(Type::Number),
            Value::Text(text) if text.is_empty() => {
                self.error(at, "an empty string never matches", "use `is missing`");
                None
            }
            Value::Text(_) => Some(Type::Text),
            Value::Date(_) => Some(Type::Date),
            Value::Span(_) => Some(Type::Span),
            Value::Missing | Value::List(_) => None,
        }
    }

    fn field(&mut self, at: usize, name: &str) -> Option<Type> {
        if let Some(ty) = self.fields.get(name) {
            return Some(ty.clone());
        }
        let next = self.unknown_field_hint(name);
        let what = match &self.kind {
            Some(kind) => format!("`{kind}` has no field `{name}`"),
            None => format!("unknown field `{name}`"),
        };
        self.error(at, what, next);
        None
    }

    /// The hint for an unknown field.
    fn unknown_field_hint(&self, name: &str) -> String {
        let is_choice = |ty: &Type| match ty {
            Type::Choice(choices) => choices.iter().any(|choice| choice.eq_ignore_ascii_case(name)),
            Type::Bool | Type::Number | Type::Text | Type::List | Type::Date | Type::Span => false,
        };
        if self.fields.values().any(is_choice) {
            return format!("put \"{name}\" in double quotes");
        }
        let customer_fields = self.schema.fields(None).unwrap_or_default();
        if self.kind.is_some() && customer_fields.contains_key(name) {
            let next = "it is a customer field: move this condition outside the parentheses";
            return String::from(next);
        }
        let kinds = self.schema.kinds();
        let kind = name.split_once('.').map_or(name, |(kind, _)| kind);
        if kinds.iter().any(|known| known == kind) {
            return if kind == name {
                format!("count these records: `count({name})`")
            } else {
                format!("use `sum({name})`, `first({name})` or `last({name})`")
            };
        }
        let known = self.fields.keys().map(String::as_str);
        let mut case_insensitive_match = known.clone();
        let case_insensitive_match = case_insensitive_match.find(|known| known.eq_ignore_ascii_case(name));
        match case_insensitive_match.or_else(|| nearest(name, known.clone())) {
            Some(suggestion) => format!("did you mean `{suggestion}`?"),
            None => {
                let known = truncate(&known.collect::<Vec<_>>().join(", "));
                format!("write \"{name}\" for a string; available fields: {known}")
            }
        }
    }

    fn condition(&mut self, node: &ExprNode) {
        let ty = self.infer(node).filter(|ty| *ty != Type::Bool);
        let Some(ty) = ty else {
            return;
        };
        let snippet = excerpt(node);
        let next = match &ty {
            _ if matches!(node.expr, Expr::Literal(_)) => {
                format!("write the full comparison: `… == {snippet}`")
            }
            Type::Bool | Type::Number => format!("compare it: `{snippet} > 0`"),
            Type::Text | Type::Choice(_) => format!("compare it: `{snippet} == \"…\"`"),
            Type::List => format!("use `{snippet} contains \"…\"`"),
            Type::Date => format!("compare it: `days_since({snippet}) > 30`"),
            Type::Span => format!("compare it: `{snippet} > 30 days`"),
        };
        let what = format!("expected a condition, but `{snippet}` is {}", describe_type(&ty));
        self.error(node.at, what, next);
    }

    /// Checks the operands of `or`, and catches the common mistake `tier == "gold" or "silver"`.
    fn disjunction(&mut self, nodes: &[ExprNode]) {
        let mut last_equality: Option<&Comparison> = None;
        for node in nodes {
            match (&node.expr, last_equality) {
                (Expr::Literal(_), Some(Comparison { left, right, .. })) => {
                    let (left, right) = (excerpt(left), excerpt(right));
                    let snippet = excerpt(node);
                    let next = format!("use `{left} in [{right}, {snippet}]`");
                    self.error(node.at, format!("`{snippet}` is not a condition"), next);
                }
                _ => self.condition(node),
            }
            if let Expr::Compare(comparison) = &node.expr {
                last_equality = Some(&**comparison).filter(|comparison| comparison.op == CompareOp::Equal);
            }
        }
    }

    fn compare(&mut self, comparison: &Comparison) {
        let Comparison { left, op, right } = comparison;
        let (left_type, right_type) = (self.infer(left), self.infer(right));
        match op {
            CompareOp::Equal
            | CompareOp::NotEqual
            | CompareOp::Less
            | CompareOp::LessOrEqual
            | CompareOp::Greater
            | CompareOp::GreaterOrEqual => {
                self.check_comparable((left, left_type.as_ref()), (right, right_type.as_ref()))
            }
            CompareOp::Contains | CompareOp::BeginsWith => {
                let operands = [(left, left_type), (right, right_type)];
                for (node, ty) in operands {
                    let is_text = match &ty {
                        None | Some(Type::Text | Type::Choice(_)) => true,
                        Some(Type::List) => node == left,
                        Some(Type::Bool | Type::Number | Type::Date | Type::Span) => false,
                    };
                    if let Some(ty) = ty.filter(|_| !is_text) {
                        let what =
                            format!("`{}` is {}, but `{op}` compares strings", excerpt(node), describe_type(&ty));
                        self.error(node.at, what, "use a string, or compare with `==`, `<` or `>`");
                    }
                }
            }
        }
    }

    /// Checks that two operands can be compared.
    fn check_comparable(&mut self, left: Typed<'_>, right: Typed<'_>) {
        for (node, ty) in [left, right] {
            if ty == Some(&Type::List) {
                let snippet = excerpt(node);
                let next = format!("use `{snippet} contains \"…\"`");
                return self.error(node.at, format!("`{snippet}` is a list"), next);
            }
        }
        self.check_same_type(left, right);
        for ((node, ty), (other, _)) in [(left, right), (right, left)] {
            let (Some(Type::Choice(choices)), Expr::Literal(Value::Text(text))) = (ty, &other.expr) else {
                continue;
            };
            if choices.iter().any(|choice| choice.eq_ignore_ascii_case(text)) {
                continue;
            }
            let known = choices.iter().map(String::as_str);
            let next = match nearest(text, known.clone()) {
                Some(suggestion) => format!("did you mean {}?", quoted(suggestion)),
                None => format!("valid values: {}", known.map(quoted).collect::<Vec<_>>().join(", ")),
            };
            let what = format!("`{}` can never be {}", excerpt(node), quoted(text));
            self.error(other.at, what, next);
        }
    }

    /// Checks that two operands have the same type.
    fn check_same_type(&mut self, left: Typed<'_>, right: Typed<'_>) {
        let ((left, Some(left_type)), (right, Some(right_type))) = (left, right) else {
            return;
        };
        if base_type(left_type) == base_type(right_type) {
            return;
        }
        let next = mismatch_hint((left, left_type), (right, right_type));
        let next = next.or_else(|| mismatch_hint((right, right_type), (left, left_type)));
        let next = next.unwrap_or_else(|| String::from("use values of the same type"));
        let (left_type, right_type) = (describe_type(left_type), describe_type(right_type));
        let what = format!("`{}` is {left_type}, but `{}` is {right_type}", excerpt(left), excerpt(right));
        self.error(right.at, what, next);
    }

    fn arith(&mut self, first: &ExprNode, steps: &[ArithStep]) -> Option<Type> {
        let mut result_type = self.infer(first);
        for ArithStep { op, operand } in steps {
            let (Some(left), Some(right)) = (result_type, self.infer(operand)) else {
                result_type = None;
                continue;
            };
            result_type = match (&left, op, &right) {
                (Type::Number, _, Type::Number) => Some(Type::Number),
                (Type::Date, ArithOp::Add | ArithOp::Sub, Type::Span) => Some(Type::Date),
                (Type::Date, ArithOp::Sub, Type::Date) => Some(Type::Span),
                _ => None,
            };
            if result_type.is_none() {
                let next = match (&left, &right) {
                    (Type::Date, Type::Number) if matches!(operand.expr, Expr::Literal(_)) => {
                        format!("add a unit: `{} days`", excerpt(operand))
                    }
                    _ => String::from("use numbers, or a date and a duration such as `30 days`"),
                };
                let what = format!("cannot apply `{op}` to {} and {}", describe_type(&left), describe_type(&right));
                self.error(operand.at, what, next);
            }
        }
        result_type
    }

    fn call(&mut self, function: Function, args: &[ExprNode]) -> Option<Type> {
        match function {
            Function::DaysSince | Function::Part(_) => {
                args.iter().for_each(|node| self.expect_type(node, &Type::Date));
                Some(Type::Number)
            }
            Function::Round => {
                args.iter().for_each(|node| self.expect_type(node, &Type::Number));
                Some(Type::Number)
            }
            Function::Min | Function::Max => {
                let (first, others) = args.split_first()?;
                let ty = self.infer(first);
                for node in others {
                    let other = self.infer(node);
                    self.check_same_type((first, ty.as_ref()), (node, other.as_ref()));
                }
                ty
            }
        }
    }

    /// Checks the type of a function argument.
    fn expect_type(&mut self, node: &ExprNode, expected: &Type) {
        let ty = self.infer(node).filter(|ty| base_type(ty) != *expected);
        if let Some(ty) = ty {
            let what = format!("`{}` is {}, not {}", excerpt(node), describe_type(&ty), describe_type(expected));
            self.error(node.at, what, format!("use {} here", describe_type(expected)));
        }
    }

    fn aggregate(&mut self, at: usize, aggregate: &AggregateExpr) -> Option<Type> {
        let AggregateExpr { function, kind, field, filter } = aggregate;
        let Some(fields) = self.schema.fields(Some(kind)) else {
            let kinds = self.schema.kinds();
            let known = kinds.iter().map(String::as_str);
            let next = match nearest(kind, known.clone()) {
                Some(suggestion) => format!("did you mean `{suggestion}`?"),
                None => format!("available record types: {}", known.collect::<Vec<_>>().join(", ")),
            };
            self.error(at, format!("unknown record type `{kind}`"), next);
            return None;
        };
        let customer_fields = std::mem::replace(&mut self.fields, fields);
        self.kind = Some(kind.clone());
        let ty = match function {
            AggregateFn::Count => Some(Type::Number),
            AggregateFn::Sum | AggregateFn::First | AggregateFn::Last => self.field(at, field),
        };
        if let Some(filter) = filter {
            self.condition(filter);
        }
        self.fields = customer_fields;
        self.kind = None;
        let non_numeric = ty.as_ref().filter(|ty| **ty != Type::Number);
        if let (AggregateFn::Sum, Some(other)) = (function, non_numeric) {
            let what = format!("`{kind}.{field}` is {}, but `sum` requires a number", describe_type(other));
            self.error(at, what, format!("use `count({kind})`, or a numeric field"));
            return None;
        }
        ty
    }
}

type Typed<'p> = (&'p ExprNode, Option<&'p Type>);

/// The hint for a type mismatch, if there is one for this operand order.
fn mismatch_hint((left, left_type): (&ExprNode, &Type), (right, right_type): (&ExprNode, &Type)) -> Option<String> {
    let is_literal = matches!(right.expr, Expr::Literal(_));
    let right_text = match &right.expr {
        Expr::Literal(Value::Text(text)) => Some(text),
        _ => None,
    };
    Some(match (base_type(left_type), base_type(right_type)) {
        (Type::Number, Type::Text) => match right_text.and_then(|text| Number::parse(text)) {
            Some(number) => format!("write {number} without quotes"),
            None => String::from("compare it with a number"),
        },
        (Type::Text, Type::Number) if is_literal => {
            format!("quote the number: \"{}\"", excerpt(right))
        }
        (Type::Date, Type::Text) => String::from("use an unquoted date, such as 2026-12-24"),
        (Type::Date, Type::Number) => {
            let years = Number::from_int(1900)..Number::from_int(2100);
            let function = match &right.expr {
                Expr::Literal(Value::Number(number)) if years.contains(number) => "year",
                _ => "days_since",
            };
            format!("use `{function}({})`", excerpt(left))
        }
        (Type::Date, Type::Span) => format!("use `today - {}`", excerpt(left)),
        (Type::Number, Type::Span) => match &left.expr {
            // Do not suggest dropping the unit: `1 year` would then mean one day.
            Expr::Call(Function::DaysSince, args) => {
                let date = args.first().map(excerpt).unwrap_or_default();
                format!("use `today - {date}` instead of `{}`", excerpt(left))
            }
            _ => String::from("use a number without a unit"),
        },
        (Type::Span, Type::Number) if is_literal => {
            format!("add a unit: `{} days`", excerpt(right))
        }
        (Type::Bool, Type::Text | Type::Number) => String::from("write yes or no without quotes"),
        _ => return None,
    })
}

/// Widens a choice to text.
fn base_type(ty: &Type) -> Type {
    match ty {
        Type::Choice(_) => Type::Text,
        Type::Bool | Type::Number | Type::Text | Type::List | Type::Date | Type::Span => ty.clone(),
    }
}

fn describe_type(ty: &Type) -> &'static str {
    match ty {
        Type::Bool => "a boolean",
        Type::Number => "a number",
        Type::Text | Type::Choice(_) => "a string",
        Type::List => "a list",
        Type::Date => "a date",
        Type::Span => "a duration",
    }
}

/// A node's source text, truncated for error messages.
fn excerpt(node: &ExprNode) -> String {
    truncate(&node.to_string())
}

//! Explains why a formula does or does not match a customer, or how its value was computed.

use std::{fmt, slice};

use serde::{Deserialize, Serialize};

use super::FormulaSource;
use super::ast::{Expr, ExprNode, Function, IfExpr};
use super::eval::Evaluator;
use super::number::Number;
use super::value::{Value, truncate};

/// A line of an explanation. It displays with its result: `last purchase 410 days ago > 365 days: yes`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExplanationLine {
    /// The nesting depth. A line's parent is the nearest preceding line with a smaller depth.
    pub depth: usize,
    /// A subexpression, with the customer's values filled in.
    pub text: String,
    /// The result, if the subexpression is a condition.
    #[serde(rename = "holds")]
    pub result: Option<bool>,
}

impl fmt::Display for ExplanationLine {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let answer = match self.result {
            Some(true) => ": yes",
            Some(false) => ": no",
            None => "",
        };
        write!(out, "{:indent$}{}{answer}", "", self.text, indent = 2 * self.depth)
    }
}

pub(super) fn explain(root: &ExprNode, evaluator: &Evaluator<'_>, source: &dyn FormulaSource) -> Vec<ExplanationLine> {
    let mut explainer = Explainer { evaluator, source, lines: Vec::new() };
    match evaluator.eval(root, source) {
        Value::Bool(_) => explainer.condition(root, 0),
        Value::Missing | Value::Number(_) | Value::Text(_) | Value::List(_) | Value::Date(_) | Value::Span(_) => {
            explainer.value(root, 0)
        }
    }
    explainer.lines
}

struct Explainer<'s> {
    evaluator: &'s Evaluator<'s>,
    source: &'s dyn FormulaSource,
    lines: Vec<ExplanationLine>,
}

impl Explainer<'_> {
    fn push_line(&mut self, depth: usize, text: String, result: Option<bool>) {
        self.lines.push(ExplanationLine { depth, text, result });
    }

    /// Explains a condition. A missing value is false.
    fn condition(&mut self, node: &ExprNode, depth: usize) {
        let (text, operands) = match &node.expr {
            Expr::And(operands) => ("all of these", operands.as_slice()),
            Expr::Or(operands) => ("one of these", operands.as_slice()),
            Expr::Not(node) => ("not this", slice::from_ref(&**node)),
            Expr::If(if_expr) => {
                let branch = self.take_branch(if_expr, depth);
                return self.condition(branch, depth);
            }
            Expr::Literal(_)
            | Expr::Today
            | Expr::Now
            | Expr::Field(_)
            | Expr::Age
            | Expr::Compare(_)
            | Expr::In(_)
            | Expr::IsMissing { .. }
            | Expr::Arith(..)
            | Expr::Call(..)
            | Expr::Aggregate(_) => {
                let result = self.evaluator.eval_condition(node, self.source);
                return self.push_line(depth, self.describe_condition(node), Some(result));
            }
        };
        let result = self.evaluator.eval_condition(node, self.source);
        self.push_line(depth, String::from(text), Some(result));
        for node in operands {
            self.condition(node, depth + 1);
        }
    }

    /// Explains a non-boolean value.
    fn value(&mut self, node: &ExprNode, depth: usize) {
        if let Expr::If(if_expr) = &node.expr {
            let branch = self.take_branch(if_expr, depth);
            return self.value(branch, depth);
        }
        self.push_line(depth, self.describe(node), None);
    }

    /// Explains the condition of an `if`, and returns the branch taken.
    fn take_branch<'p>(&mut self, if_expr: &'p IfExpr, depth: usize) -> &'p ExprNode {
        let first = self.lines.len();
        self.condition(&if_expr.condition, depth);
        if let Some(line) = self.lines.get_mut(first) {
            line.text.insert_str(0, "if ");
        }
        if self.evaluator.eval_condition(&if_expr.condition, self.source) { &if_expr.then } else { &if_expr.otherwise }
    }

    /// Formats a condition with its operand values.
    fn describe_condition(&self, node: &ExprNode) -> String {
        match &node.expr {
            Expr::Compare(comparison) => {
                let (left, right) = (&comparison.left, &comparison.right);
                let op = comparison.op;
                format!("{} {op} {}", self.describe_operand(left, right), self.describe_operand(right, left))
            }
            Expr::In(in_list) => {
                let list: Vec<String> = in_list.list.iter().map(|node| self.describe(node)).collect();
                let not = if in_list.is_negated { "not " } else { "" };
                let list = truncate(&list.join(", "));
                format!("{} {not}in [{list}]", self.describe(&in_list.value))
            }
            Expr::IsMissing { operand, is_negated } => {
                let not = if *is_negated { "not " } else { "" };
                let is_missing = self.evaluator.eval(operand, self.source).is_missing();
                let operand = if is_missing { label(operand) } else { self.describe(operand) };
                format!("{operand} is {not}missing")
            }
            _ => label(node),
        }
    }

    /// Formats one operand of a comparison. A number compared with `days_since(…)` is shown in days.
    fn describe_operand(&self, node: &ExprNode, other: &ExprNode) -> String {
        match (&node.expr, &other.expr) {
            (Expr::Literal(Value::Number(number)), Expr::Call(Function::DaysSince, _)) => days(*number),
            _ => self.describe(node),
        }
    }

    /// Formats a subexpression with its value.
    fn describe(&self, node: &ExprNode) -> String {
        let value = self.evaluator.eval(node, self.source);
        match (&node.expr, &value) {
            (Expr::Literal(_), _) => node.to_string(),
            (Expr::Call(Function::DaysSince, args), Value::Number(number)) => {
                let name = args.first().map(label).unwrap_or_default();
                match number.0 {
                    0 => format!("{name} today"),
                    1.. => format!("{name} {} ago", days(*number)),
                    _ => format!("{name} in {}", days(Number(number.0.saturating_neg()))),
                }
            }
            (Expr::Arith(first, steps), _) => {
                let mut text = self.describe(first);
                for step in steps {
                    text += &format!(" {} {}", step.op, self.describe(&step.operand));
                }
                format!("{text} = {}", value.display(self.evaluator.clock))
            }
            _ => format!("{} {}", label(node), value.display(self.evaluator.clock)),
        }
    }
}

/// A field's human-readable name, or the source text of any other node.
fn label(node: &ExprNode) -> String {
    if let Expr::Field(name) = &node.expr {
        return name.replace('_', " ");
    }
    node.to_string()
}

fn days(number: Number) -> String {
    let plural = if number == Number::from_int(1) { "" } else { "s" };
    format!("{number} day{plural}")
}

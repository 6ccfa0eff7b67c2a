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
    pub holds: Option<bool>,
}

impl fmt::Display for ExplanationLine {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let answer = match self.holds {
            Some(true) => ": yes",
            Some(false) => ": no",
            None => "",
        };
        write!(out, "{:indent$}{}{answer}", "", self.text, indent = 2 * self.depth)
    }
}

pub(super) fn explain(root: &ExprNode, work: &Evaluator<'_>, source: &dyn FormulaSource) -> Vec<ExplanationLine> {
    let mut story = Story { work, source, reasons: Vec::new() };
    match work.eval(root, source) {
        Value::YesNo(_) => story.condition(root, 0),
        Value::Missing | Value::Number(_) | Value::Text(_) | Value::Texts(_) | Value::Date(_) | Value::Span(_) => {
            story.value(root, 0)
        }
    }
    story.reasons
}

struct Story<'s> {
    work: &'s Evaluator<'s>,
    source: &'s dyn FormulaSource,
    reasons: Vec<ExplanationLine>,
}

impl Story<'_> {
    fn say(&mut self, depth: usize, text: String, holds: Option<bool>) {
        self.reasons.push(ExplanationLine { depth, text, holds });
    }

    /// Explains a condition. A missing value is false.
    fn condition(&mut self, part: &ExprNode, depth: usize) {
        let (text, parts) = match &part.expr {
            Expr::All(parts) => ("all of these", parts.as_slice()),
            Expr::Either(parts) => ("one of these", parts.as_slice()),
            Expr::Not(part) => ("not this", slice::from_ref(&**part)),
            Expr::Choose(choice) => {
                let chosen = self.chosen(choice, depth);
                return self.condition(chosen, depth);
            }
            Expr::Known(_)
            | Expr::Today
            | Expr::Now
            | Expr::Field(_)
            | Expr::Age
            | Expr::Compare(_)
            | Expr::Among(_)
            | Expr::Missing { .. }
            | Expr::Reckon(..)
            | Expr::Call(..)
            | Expr::Records(_) => {
                let holds = self.work.eval_condition(part, self.source);
                return self.say(depth, self.compared(part), Some(holds));
            }
        };
        let holds = self.work.eval_condition(part, self.source);
        self.say(depth, String::from(text), Some(holds));
        for part in parts {
            self.condition(part, depth + 1);
        }
    }

    /// Explains a non-boolean value.
    fn value(&mut self, part: &ExprNode, depth: usize) {
        if let Expr::Choose(choice) = &part.expr {
            let chosen = self.chosen(choice, depth);
            return self.value(chosen, depth);
        }
        self.say(depth, self.told(part), None);
    }

    /// Explains the condition of an `if`, and returns the branch taken.
    fn chosen<'p>(&mut self, choice: &'p IfExpr, depth: usize) -> &'p ExprNode {
        let first = self.reasons.len();
        self.condition(&choice.when, depth);
        if let Some(reason) = self.reasons.get_mut(first) {
            reason.text.insert_str(0, "if ");
        }
        if self.work.eval_condition(&choice.when, self.source) { &choice.then } else { &choice.otherwise }
    }

    /// Formats a condition with its operand values.
    fn compared(&self, part: &ExprNode) -> String {
        match &part.expr {
            Expr::Compare(comparison) => {
                let (left, right) = (&comparison.left, &comparison.right);
                let test = comparison.test;
                format!("{} {test} {}", self.side(left, right), self.side(right, left))
            }
            Expr::Among(among) => {
                let list: Vec<String> = among.list.iter().map(|part| self.told(part)).collect();
                let not = if among.is_not { "not " } else { "" };
                let list = truncate(&list.join(", "));
                format!("{} {not}in [{list}]", self.told(&among.value))
            }
            Expr::Missing { of, is_not } => {
                let not = if *is_not { "not " } else { "" };
                let is_missing = self.work.eval(of, self.source).is_missing();
                let of = if is_missing { label(of) } else { self.told(of) };
                format!("{of} is {not}missing")
            }
            _ => label(part),
        }
    }

    /// Formats one operand of a comparison. A number compared with `days_since(…)` is shown in days.
    fn side(&self, part: &ExprNode, other: &ExprNode) -> String {
        match (&part.expr, &other.expr) {
            (Expr::Known(Value::Number(number)), Expr::Call(Function::DaysSince, _)) => days(*number),
            _ => self.told(part),
        }
    }

    /// Formats a subexpression with its value.
    fn told(&self, part: &ExprNode) -> String {
        let value = self.work.eval(part, self.source);
        match (&part.expr, &value) {
            (Expr::Known(_), _) => part.to_string(),
            (Expr::Call(Function::DaysSince, given), Value::Number(number)) => {
                let of = given.first().map(label).unwrap_or_default();
                match number.0 {
                    0 => format!("{of} today"),
                    1.. => format!("{of} {} ago", days(*number)),
                    _ => format!("{of} in {}", days(Number(number.0.saturating_neg()))),
                }
            }
            (Expr::Reckon(first, steps), _) => {
                let mut text = self.told(first);
                for step in steps {
                    text += &format!(" {} {}", step.sign, self.told(&step.part));
                }
                format!("{text} = {}", value.display(self.work.clock))
            }
            _ => format!("{} {}", label(part), value.display(self.work.clock)),
        }
    }
}

/// A field's human-readable name, or the source text of any other node.
fn label(part: &ExprNode) -> String {
    if let Expr::Field(name) = &part.expr {
        return name.replace('_', " ");
    }
    part.to_string()
}

fn days(number: Number) -> String {
    let plural = if number == Number::from_int(1) { "" } else { "s" };
    format!("{number} day{plural}")
}

//! The syntax tree of a formula, and its pretty-printer.

use std::fmt;

use super::date::{DatePart, ZonedClock};
use super::lexer::quote_identifier;
use super::value::{Value, quoted};
use crate::named_enum;
use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ExprNode {
    /// The 0-based character offset in the source.
    pub at: usize,
    pub expr: Expr,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Expr {
    Known(Value<'static>),
    Today,
    Now,
    /// A field of the customer or, inside an aggregate, of the current record.
    Field(String),
    /// The time since the record's event date.
    Age,
    Not(Box<ExprNode>),
    All(Vec<ExprNode>),
    Either(Vec<ExprNode>),
    Compare(Box<Comparison>),
    Among(Box<InList>),
    /// `… is [not] missing`
    Missing {
        of: Box<ExprNode>,
        is_not: bool,
    },
    /// A left-associative chain of operators of equal precedence.
    Reckon(Box<ExprNode>, Vec<ArithStep>),
    Choose(Box<IfExpr>),
    Call(Function, Vec<ExprNode>),
    Records(Box<AggregateExpr>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Comparison {
    pub left: ExprNode,
    pub test: CompareOp,
    pub right: ExprNode,
}

named_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(super) enum CompareOp {
        Equal = "==",
        Unequal = "!=",
        Less = "<",
        AtMost = "<=",
        More = ">",
        AtLeast = ">=",
        Contains = "contains",
        BeginsWith = "begins with",
    }
}

impl fmt::Display for CompareOp {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.as_str())
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct InList {
    pub value: ExprNode,
    pub is_not: bool,
    pub list: Vec<ExprNode>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ArithStep {
    pub sign: ArithOp,
    pub part: ExprNode,
}

named_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(super) enum ArithOp {
        Plus = "+",
        Minus = "-",
        Times = "*",
        Over = "/",
    }
}

impl fmt::Display for ArithOp {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.as_str())
    }
}

/// `if … then … else …`
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct IfExpr {
    pub when: ExprNode,
    pub then: ExprNode,
    pub otherwise: ExprNode,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Function {
    DaysSince,
    Part(DatePart),
    Min,
    Max,
    Round,
}

impl Function {
    pub const ALL: [(&'static str, Self); 7] = [
        ("days_since", Self::DaysSince),
        ("year", Self::Part(DatePart::Year)),
        ("month", Self::Part(DatePart::Month)),
        ("day", Self::Part(DatePart::Day)),
        ("min", Self::Min),
        ("max", Self::Max),
        ("round", Self::Round),
    ];

    pub fn max_args(self) -> usize {
        match self {
            Self::DaysSince | Self::Part(_) => 1,
            Self::Round => 2,
            Self::Min | Self::Max => usize::MAX,
        }
    }
}

/// An aggregate over the records of a kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct AggregateExpr {
    pub fold: AggregateFn,
    pub kind: String,
    /// The aggregated field; empty for `count`.
    pub field: String,
    pub only: Option<ExprNode>,
}

named_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(super) enum AggregateFn {
        Count = "count",
        Sum = "sum",
        First = "first",
        Last = "last",
    }
}

/// Operator precedence, lowest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Bond {
    Choice,
    Either,
    All,
    Not,
    Comparison,
    Sum,
    Product,
    Single,
}

impl ExprNode {
    fn bond(&self) -> Bond {
        match &self.expr {
            Expr::Choose(_) => Bond::Choice,
            Expr::Either(_) => Bond::Either,
            Expr::All(_) => Bond::All,
            Expr::Not(_) => Bond::Not,
            Expr::Compare(_) | Expr::Among(_) | Expr::Missing { .. } => Bond::Comparison,
            Expr::Reckon(_, steps) => match steps.first().map(|step| step.sign) {
                Some(ArithOp::Times | ArithOp::Over) => Bond::Product,
                Some(ArithOp::Plus | ArithOp::Minus) | None => Bond::Sum,
            },
            Expr::Known(_)
            | Expr::Today
            | Expr::Now
            | Expr::Field(_)
            | Expr::Age
            | Expr::Call(..)
            | Expr::Records(_) => Bond::Single,
        }
    }

    /// Prints this node, in parentheses if it binds more loosely than `precedence`.
    fn within(&self, bond: Bond) -> String {
        if self.bond() < bond { format!("({self})") } else { self.to_string() }
    }
}

/// Prints nodes with a separator between them.
fn row(parts: &[ExprNode], bond: Bond, between: &str) -> String {
    let parts: Vec<String> = parts.iter().map(|part| part.within(bond)).collect();
    parts.join(between)
}

/// Prints source text that parses back to the same tree.
impl fmt::Display for ExprNode {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.expr {
            Expr::Known(Value::Text(text)) => out.write_str(&quoted(text)),
            // Literals do not depend on the clock.
            Expr::Known(value) => out.write_str(&value.display(&ZonedClock::utc(TimeMs(0)))),
            Expr::Today => out.write_str("today"),
            Expr::Now => out.write_str("now"),
            Expr::Field(name) => out.write_str(&quote_identifier(name)),
            Expr::Age => out.write_str("age"),
            Expr::Not(part) => write!(out, "not {}", part.within(Bond::Not)),
            Expr::All(parts) => out.write_str(&row(parts, Bond::Not, " and ")),
            Expr::Either(parts) => out.write_str(&row(parts, Bond::All, " or ")),
            Expr::Compare(comparison) => {
                let Comparison { left, test, right } = &**comparison;
                let (left, right) = (left.within(Bond::Sum), right.within(Bond::Sum));
                write!(out, "{left} {test} {right}")
            }
            Expr::Among(among) => {
                let value = among.value.within(Bond::Sum);
                let not = if among.is_not { "not " } else { "" };
                write!(out, "{value} {not}in [{}]", row(&among.list, Bond::Sum, ", "))
            }
            Expr::Missing { of, is_not } => {
                let not = if *is_not { "not " } else { "" };
                write!(out, "{} is {not}missing", of.within(Bond::Sum))
            }
            Expr::Reckon(first, steps) => {
                let is_product = self.bond() == Bond::Product;
                let bond = if is_product { Bond::Single } else { Bond::Product };
                out.write_str(&first.within(bond))?;
                steps.iter().try_for_each(|step| write!(out, " {} {}", step.sign, step.part.within(bond)))
            }
            Expr::Choose(choice) => {
                let IfExpr { when, then, otherwise } = &**choice;
                let (when, then) = (when.within(Bond::Either), then.within(Bond::Either));
                write!(out, "if {when} then {then} else {otherwise}")
            }
            Expr::Call(function, given) => {
                let found = Function::ALL.into_iter().find(|(_, known)| known == function);
                let name = found.map_or("", |(name, _)| name);
                write!(out, "{name}({})", row(given, Bond::Choice, ", "))
            }
            Expr::Records(records) => {
                write!(out, "{}({}", records.fold.as_str(), records.qualified_name())?;
                if let Some(only) = &records.only {
                    write!(out, ", {only}")?;
                }
                out.write_str(")")
            }
        }
    }
}

impl AggregateExpr {
    /// `kind.field` in formula syntax.
    pub fn qualified_name(&self) -> String {
        if self.field.is_empty() {
            quote_identifier(&self.kind)
        } else {
            quote_identifier(&format!("{}.{}", self.kind, self.field))
        }
    }
}

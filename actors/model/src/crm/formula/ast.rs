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
    Literal(Value<'static>),
    Today,
    Now,
    /// A field of the customer or, inside an aggregate, of the current record.
    Field(String),
    /// The time since the record's event date.
    Age,
    Not(Box<ExprNode>),
    And(Vec<ExprNode>),
    Or(Vec<ExprNode>),
    Compare(Box<Comparison>),
    In(Box<InList>),
    /// `… is [not] missing`
    IsMissing {
        operand: Box<ExprNode>,
        is_negated: bool,
    },
    /// A left-associative chain of operators of equal precedence.
    Arith(Box<ExprNode>, Vec<ArithStep>),
    If(Box<IfExpr>),
    Call(Function, Vec<ExprNode>),
    Aggregate(Box<AggregateExpr>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Comparison {
    pub left: ExprNode,
    pub op: CompareOp,
    pub right: ExprNode,
}

named_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(super) enum CompareOp {
        Equal = "==",
        NotEqual = "!=",
        Less = "<",
        LessOrEqual = "<=",
        Greater = ">",
        GreaterOrEqual = ">=",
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
    pub is_negated: bool,
    pub list: Vec<ExprNode>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ArithStep {
    pub op: ArithOp,
    pub operand: ExprNode,
}

named_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(super) enum ArithOp {
        Add = "+",
        Sub = "-",
        Mul = "*",
        Div = "/",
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
    pub condition: ExprNode,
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
    pub function: AggregateFn,
    pub kind: String,
    /// The aggregated field; empty for `count`.
    pub field: String,
    pub filter: Option<ExprNode>,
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
enum Precedence {
    If,
    Or,
    And,
    Not,
    Comparison,
    Sum,
    Product,
    Atom,
}

impl ExprNode {
    fn precedence(&self) -> Precedence {
        match &self.expr {
            Expr::If(_) => Precedence::If,
            Expr::Or(_) => Precedence::Or,
            Expr::And(_) => Precedence::And,
            Expr::Not(_) => Precedence::Not,
            Expr::Compare(_) | Expr::In(_) | Expr::IsMissing { .. } => Precedence::Comparison,
            Expr::Arith(_, steps) => match steps.first().map(|step| step.op) {
                Some(ArithOp::Mul | ArithOp::Div) => Precedence::Product,
                Some(ArithOp::Add | ArithOp::Sub) | None => Precedence::Sum,
            },
            Expr::Literal(_)
            | Expr::Today
            | Expr::Now
            | Expr::Field(_)
            | Expr::Age
            | Expr::Call(..)
            | Expr::Aggregate(_) => Precedence::Atom,
        }
    }

    /// Prints this node, in parentheses if it binds more loosely than `precedence`.
    fn to_operand(&self, precedence: Precedence) -> String {
        if self.precedence() < precedence { format!("({self})") } else { self.to_string() }
    }
}

/// Prints nodes with a separator between them.
fn join_operands(nodes: &[ExprNode], precedence: Precedence, separator: &str) -> String {
    let nodes: Vec<String> = nodes.iter().map(|node| node.to_operand(precedence)).collect();
    nodes.join(separator)
}

/// Prints source text that parses back to the same tree.
impl fmt::Display for ExprNode {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.expr {
            Expr::Literal(Value::Text(text)) => out.write_str(&quoted(text)),
            // Literals do not depend on the clock.
            Expr::Literal(value) => out.write_str(&value.display(&ZonedClock::utc(TimeMs(0)))),
            Expr::Today => out.write_str("today"),
            Expr::Now => out.write_str("now"),
            Expr::Field(name) => out.write_str(&quote_identifier(name)),
            Expr::Age => out.write_str("age"),
            Expr::Not(node) => write!(out, "not {}", node.to_operand(Precedence::Not)),
            Expr::And(nodes) => out.write_str(&join_operands(nodes, Precedence::Not, " and ")),
            Expr::Or(nodes) => out.write_str(&join_operands(nodes, Precedence::And, " or ")),
            Expr::Compare(comparison) => {
                let Comparison { left, op, right } = &**comparison;
                let (left, right) = (left.to_operand(Precedence::Sum), right.to_operand(Precedence::Sum));
                write!(out, "{left} {op} {right}")
            }
            Expr::In(in_list) => {
                let value = in_list.value.to_operand(Precedence::Sum);
                let not = if in_list.is_negated { "not " } else { "" };
                write!(out, "{value} {not}in [{}]", join_operands(&in_list.list, Precedence::Sum, ", "))
            }
            Expr::IsMissing { operand, is_negated } => {
                let not = if *is_negated { "not " } else { "" };
                write!(out, "{} is {not}missing", operand.to_operand(Precedence::Sum))
            }
            Expr::Arith(first, steps) => {
                let is_product = self.precedence() == Precedence::Product;
                let precedence = if is_product { Precedence::Atom } else { Precedence::Product };
                out.write_str(&first.to_operand(precedence))?;
                steps.iter().try_for_each(|step| write!(out, " {} {}", step.op, step.operand.to_operand(precedence)))
            }
            Expr::If(if_expr) => {
                let IfExpr { condition, then, otherwise } = &**if_expr;
                let (condition, then) = (condition.to_operand(Precedence::Or), then.to_operand(Precedence::Or));
                write!(out, "if {condition} then {then} else {otherwise}")
            }
            Expr::Call(function, args) => {
                let found = Function::ALL.into_iter().find(|(_, known)| known == function);
                let name = found.map_or("", |(name, _)| name);
                write!(out, "{name}({})", join_operands(args, Precedence::If, ", "))
            }
            Expr::Aggregate(aggregate) => {
                write!(out, "{}({}", aggregate.function.as_str(), aggregate.qualified_name())?;
                if let Some(filter) = &aggregate.filter {
                    write!(out, ", {filter}")?;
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

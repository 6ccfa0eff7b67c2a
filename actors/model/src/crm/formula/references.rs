//! Collects the names that a formula refers to.

use std::collections::BTreeSet;

use super::ast::{Expr, ExprNode};

/// The fields and record kinds that a formula refers to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FormulaRefs<'f> {
    /// Fields of the customer.
    pub fields: BTreeSet<&'f str>,
    /// Pairs of record kind and field. The field is empty for `count`.
    pub records: BTreeSet<(&'f str, &'f str)>,
}

impl<'f> FormulaRefs<'f> {
    /// Adds the names in `node`. `kind` is the record kind of the enclosing aggregate, if any.
    pub(super) fn add(&mut self, node: &'f ExprNode, kind: Option<&'f str>) {
        match &node.expr {
            Expr::Literal(_) | Expr::Today | Expr::Now => {}
            Expr::Age => self.field("age", kind),
            Expr::Field(name) => self.field(name, kind),
            Expr::Not(node) | Expr::IsMissing { operand: node, .. } => self.add(node, kind),
            Expr::And(nodes) | Expr::Or(nodes) | Expr::Call(_, nodes) => {
                nodes.iter().for_each(|node| self.add(node, kind));
            }
            Expr::Compare(comparison) => {
                self.add(&comparison.left, kind);
                self.add(&comparison.right, kind);
            }
            Expr::In(in_list) => {
                self.add(&in_list.value, kind);
                in_list.list.iter().for_each(|node| self.add(node, kind));
            }
            Expr::Arith(first, steps) => {
                self.add(first, kind);
                steps.iter().for_each(|step| self.add(&step.operand, kind));
            }
            Expr::If(if_expr) => {
                let nodes = [&if_expr.condition, &if_expr.then, &if_expr.otherwise];
                nodes.into_iter().for_each(|node| self.add(node, kind));
            }
            Expr::Aggregate(aggregate) => {
                let kind = aggregate.kind.as_str();
                self.field(&aggregate.field, Some(kind));
                if let Some(filter) = &aggregate.filter {
                    self.add(filter, Some(kind));
                }
            }
        }
    }

    fn field(&mut self, name: &'f str, kind: Option<&'f str>) {
        match kind {
            Some(kind) => self.records.insert((kind, name)),
            None => self.fields.insert(name),
        };
    }
}

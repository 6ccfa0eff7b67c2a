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
    pub(super) fn add(&mut self, part: &'f ExprNode, kind: Option<&'f str>) {
        match &part.expr {
            Expr::Known(_) | Expr::Today | Expr::Now => {}
            Expr::Age => self.field("age", kind),
            Expr::Field(name) => self.field(name, kind),
            Expr::Not(part) | Expr::Missing { of: part, .. } => self.add(part, kind),
            Expr::All(parts) | Expr::Either(parts) | Expr::Call(_, parts) => {
                parts.iter().for_each(|part| self.add(part, kind));
            }
            Expr::Compare(comparison) => {
                self.add(&comparison.left, kind);
                self.add(&comparison.right, kind);
            }
            Expr::Among(among) => {
                self.add(&among.value, kind);
                among.list.iter().for_each(|part| self.add(part, kind));
            }
            Expr::Reckon(first, steps) => {
                self.add(first, kind);
                steps.iter().for_each(|step| self.add(&step.part, kind));
            }
            Expr::Choose(choice) => {
                let parts = [&choice.when, &choice.then, &choice.otherwise];
                parts.into_iter().for_each(|part| self.add(part, kind));
            }
            Expr::Records(records) => {
                let kind = records.kind.as_str();
                self.field(&records.field, Some(kind));
                if let Some(only) = &records.only {
                    self.add(only, Some(kind));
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

//! Formulas: conditions and values in a site's configuration, such as `tier == "gold" and days_since(last_purchase) >
//! 365`. See `docs/reference/formulas.md`.
//!
//! | module | purpose |
//! |---|---|
//! | `lexer` | splits the text into tokens |
//! | `parse`, `ast` | builds and prints the syntax tree |
//! | `check` | reports unknown names and type errors |
//! | `references` | collects the names that a formula refers to |
//! | `eval` | evaluates a formula for one customer |
//! | `explain` | traces an evaluation with its operand values |
//! | `value`, `number`, `date` | values and their comparison |
//!
//! A formula is parsed once, when its site is applied. Evaluation is infallible, bounded
//! ([`FORMULA_STEPS`](crate::limits::FORMULA_STEPS)) and deterministic: numbers are fixed-point, and the time is an
//! input. Different versions must agree too, so a new keyword, a changed limit or changed semantics needs a feature
//! level (see `docs/internals/feature-levels.md`).

mod ast;
mod check;
mod date;
mod eval;
mod explain;
mod lexer;
mod number;
mod parse;
mod references;
#[cfg(test)]
mod tests;
mod value;

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use self::ast::{Expr, ExprNode};
pub use self::date::{Date, Span, ZonedClock};
use self::eval::Evaluator;
pub use self::explain::ExplanationLine;
pub use self::number::Number;
pub use self::references::FormulaRefs;
pub use self::value::Value;
use crate::limits;

/// The subject of a formula: a customer, a record or a case.
pub trait FormulaSource {
    /// The value of a field, or `Missing`.
    ///
    /// Custom fields have the type given by [`FormulaSchema`]. A stored value that is invalid for its field's type is
    /// missing.
    fn field(&self, name: &str) -> Value<'_>;

    /// A record's event date, which `age`, `first` and `last` are based on. `None` for a customer, whose `age` is an
    /// ordinary field.
    fn occurred_at(&self) -> Option<Date>;

    /// Visits up to `max` related records of a kind, newest first. Older ones are ignored, since reading them for every
    /// aggregate of a formula could take minutes.
    fn for_each_record(&self, _kind: &str, _max: usize, _visit: &mut dyn FnMut(&dyn FormulaSource)) {}
}

/// The names available to a site's formulas.
pub trait FormulaSchema {
    /// The field types of a record kind, or of the customer if `kind` is `None`. Returns `None` for an unknown kind.
    fn fields(&self, kind: Option<&str>) -> Option<BTreeMap<String, Type>>;

    /// The kinds of records that belong to a customer.
    fn kinds(&self) -> Vec<String>;
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Type {
    Bool,
    /// A number, or an amount of money.
    Number,
    /// Free text, including phone numbers, addresses and ids.
    Text,
    /// One of these strings.
    Choice(Vec<String>),
    /// A list of strings, such as tags.
    List,
    /// A date or a timestamp.
    Date,
    Span,
}

/// True for a keyword, which cannot be used as a field name. `age` is exempt, so that customers may have such a field.
pub fn is_reserved_word(name: &str) -> bool {
    lexer::is_keyword(name) && !name.eq_ignore_ascii_case("age")
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("character {at}: {what}; {next}")]
pub struct FormulaError {
    /// The 1-based character position.
    pub at: usize,
    pub what: String,
    /// A hint for fixing it.
    pub next: String,
}

impl FormulaError {
    /// An error at a 0-based character offset.
    fn new(offset: usize, what: impl Into<String>, next: impl Into<String>) -> Self {
        Self { at: offset + 1, what: what.into(), next: next.into() }
    }
}

/// A parsed formula. It is serialised as its source text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Formula {
    text: String,
    root: ExprNode,
    /// The maximum number of records that each aggregate scans.
    max_records: usize,
}

/// The empty formula, which never matches and has no value.
impl Default for Formula {
    fn default() -> Self {
        Self { text: String::new(), root: ExprNode { at: 0, expr: Expr::Literal(Value::Missing) }, max_records: 0 }
    }
}

impl Formula {
    /// Parses a formula.
    ///
    /// # Errors
    /// The first syntax error. Semantic errors are reported by [`check`](Self::check).
    pub fn parse(text: &str) -> Result<Self, FormulaError> {
        let parsed = parse::parse(text)?;
        Ok(Self {
            text: text.to_owned(),
            root: parsed.root,
            // Each token costs at most one step per record, so all aggregates together stay within the limit.
            max_records: limits::FORMULA_STEPS / parsed.aggregate_tokens.max(1),
        })
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    /// Evaluates it for a customer; `Missing` if it has no defined value.
    pub fn eval<'v>(&'v self, source: &'v dyn FormulaSource, clock: &ZonedClock<'_>) -> Value<'v> {
        self.evaluator(clock).eval(&self.root, source)
    }

    pub fn matches(&self, source: &dyn FormulaSource, clock: &ZonedClock<'_>) -> bool {
        self.evaluator(clock).eval_condition(&self.root, source)
    }

    /// Traces the evaluation: each condition's result and operand values. These are customer data, so callers must
    /// check access first.
    pub fn explain(&self, source: &dyn FormulaSource, clock: &ZonedClock<'_>) -> Vec<ExplanationLine> {
        explain::explain(&self.root, &self.evaluator(clock), source)
    }

    /// Reports unknown names and type errors, in source order.
    pub fn check(&self, schema: &dyn FormulaSchema) -> Vec<FormulaError> {
        check::check_value(&self.root, schema)
    }

    pub fn check_condition(&self, schema: &dyn FormulaSchema) -> Vec<FormulaError> {
        check::check_condition(&self.root, schema)
    }

    /// The result type; `None` if an error prevents inferring it.
    pub fn result_type(&self, schema: &dyn FormulaSchema) -> Option<Type> {
        check::infer_type(&self.root, schema)
    }

    pub fn references(&self) -> FormulaRefs<'_> {
        let mut references = FormulaRefs::default();
        references.add(&self.root, None);
        references
    }

    fn evaluator<'c>(&self, clock: &'c ZonedClock<'c>) -> Evaluator<'c> {
        Evaluator { clock, max_records: self.max_records }
    }
}

impl fmt::Display for Formula {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

impl Serialize for Formula {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.text)
    }
}

/// A formula that this version cannot parse deserialises to one that never matches, so that the rest of the site still
/// loads. It was validated when the site was applied.
impl<'de> Deserialize<'de> for Formula {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let parsed = Self::parse(&text);
        Ok(parsed.unwrap_or_else(|_| Self { text, ..Self::default() }))
    }
}

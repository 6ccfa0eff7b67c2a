//! Formulas: conditions and values that a company writes in its site, such as
//! `tier == "gold" and days_since(last_purchase) > 365`. `docs/reference/formulas.md` describes them.
//!
//! | file | purpose |
//! |---|---|
//! | `words` | splits the text into words and signs |
//! | `parse`, `tree` | makes parts of the words, and text of the parts |
//! | `check` | finds unknown names and types that do not fit |
//! | `uses` | finds the names that a formula uses |
//! | `work` | works a formula out for one customer |
//! | `explain` | says which part was true, and with which values |
//! | `value`, `number`, `date` | values, and how they are compared |
//!
//! A formula is read once, when its site is applied. Working it out cannot fail, takes a bounded number of
//! steps ([`FORMULA_STEPS`](crate::limits::FORMULA_STEPS)), and gives the same on every machine: numbers are
//! whole millionths, and the time is given. Programs of two versions have to agree too: a new word, another
//! limit or another meaning of a formula belongs to a feature level (see `docs/internals/feature-levels.md`).

mod ast;
mod check;
mod date;
mod eval;
mod explain;
mod lexer;
mod number;
mod parse;
#[cfg(test)]
mod tests;
mod uses;
mod value;

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use self::ast::{Expr, ExprNode};
pub use self::date::{Date, Span, ZonedClock};
use self::eval::Evaluator;
pub use self::explain::ExplanationLine;
pub use self::number::Number;
pub use self::uses::FormulaRefs;
pub use self::value::Value;
use crate::limits;

/// Something about which formulas ask: a customer, a record or a case.
pub trait FormulaSource {
    /// The value of a field; `Missing` if there is none.
    ///
    /// Fields of the site have the type that [`FormulaSchema`] gives them. A text that is no valid number or date
    /// for its field is missing.
    fn field(&self, name: &str) -> Value<'_>;

    /// When a record happened: what `age` counts from, and what makes a record the first or the last one.
    /// `None` for a customer, whose `age` is a field as any other.
    fn occurred_at(&self) -> Option<Date>;

    /// Shows the records of a kind that belong to this one, the newest first. It ends after `most` of them:
    /// those behind do not count, and reading them for each function of a formula could take minutes.
    fn for_each_record(&self, _kind: &str, _most: usize, _take: &mut dyn FnMut(&dyn FormulaSource)) {}
}

/// The names that the formulas of a site can use.
pub trait FormulaSchema {
    /// The fields of the records of a kind, with the type of each; those of the customer for `None`. The
    /// answer is `None` if there is no such kind.
    fn fields(&self, kind: Option<&str>) -> Option<BTreeMap<String, Type>>;

    /// The kinds of records that belong to a customer.
    fn kinds(&self) -> Vec<String>;
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Type {
    YesNo,
    /// A number, or an amount of money.
    Number,
    /// Any text, also a telephone number, an address, or the id of something else.
    Text,
    /// One of these texts.
    Choice(Vec<String>),
    /// Several texts, such as tags.
    Texts,
    /// A day or a time.
    Date,
    Span,
}

/// True for a word of the language, which a formula does not take for a name. Customers may have a field `age`.
pub fn is_reserved_word(name: &str) -> bool {
    lexer::is_keyword(name) && !name.eq_ignore_ascii_case("age")
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("character {at}: {what}; {next}")]
pub struct FormulaError {
    /// The place: a letter of the text, counted from 1.
    pub at: usize,
    pub what: String,
    /// The advice for its author.
    pub next: String,
}

impl FormulaError {
    /// A fault behind so many letters.
    fn new(before: usize, what: impl Into<String>, next: impl Into<String>) -> Self {
        Self { at: before + 1, what: what.into(), next: next.into() }
    }
}

/// A formula that was read. It is kept and sent as its text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Formula {
    text: String,
    root: ExprNode,
    /// Records that one function of it looks at.
    records_max: usize,
}

/// The formula without a text, which is never true and has no value.
impl Default for Formula {
    fn default() -> Self {
        Self { text: String::new(), root: ExprNode { at: 0, expr: Expr::Known(Value::Missing) }, records_max: 0 }
    }
}

impl Formula {
    /// Reads a formula.
    ///
    /// # Errors
    /// The first [`FormulaError`] in how it is written. [`check`](Self::check) finds those in what it means.
    pub fn parse(text: &str) -> Result<Self, FormulaError> {
        let parsed = parse::parse(text)?;
        Ok(Self {
            text: text.to_owned(),
            root: parsed.root,
            // A word is one step for each record at most, so all functions together keep to the limit.
            records_max: limits::FORMULA_STEPS / parsed.repeated.max(1),
        })
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    /// Its value for a customer; `Missing` if it cannot be worked out.
    pub fn eval<'v>(&'v self, source: &'v dyn FormulaSource, clock: &ZonedClock<'_>) -> Value<'v> {
        self.work(clock).eval(&self.root, source)
    }

    pub fn matches(&self, source: &dyn FormulaSource, clock: &ZonedClock<'_>) -> bool {
        self.work(clock).eval_condition(&self.root, source)
    }

    /// The reasons for its value, part by part: which condition was true, and with which values. These are the
    /// customer's, so only somebody who may see them gets the reasons.
    pub fn explain(&self, source: &dyn FormulaSource, clock: &ZonedClock<'_>) -> Vec<ExplanationLine> {
        explain::explain(&self.root, &self.work(clock), source)
    }

    /// Finds unknown names, and values of types that do not fit, in the order of the text.
    pub fn check(&self, names: &dyn FormulaSchema) -> Vec<FormulaError> {
        check::check_value(&self.root, names)
    }

    pub fn check_condition(&self, names: &dyn FormulaSchema) -> Vec<FormulaError> {
        check::check_condition(&self.root, names)
    }

    /// The type of its value; `None` if a fault keeps it from being known.
    pub fn result_type(&self, names: &dyn FormulaSchema) -> Option<Type> {
        check::infer_type(&self.root, names)
    }

    pub fn references(&self) -> FormulaRefs<'_> {
        let mut uses = FormulaRefs::default();
        uses.add(&self.root, None);
        uses
    }

    fn work<'c>(&self, clock: &'c ZonedClock<'c>) -> Evaluator<'c> {
        Evaluator { clock, records_max: self.records_max }
    }
}

impl fmt::Display for Formula {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

impl Serialize for Formula {
    fn serialize<S: Serializer>(&self, writer: S) -> Result<S::Ok, S::Error> {
        writer.serialize_str(&self.text)
    }
}

/// A text that this program cannot read becomes a formula that is never true, so that the rest of its site can
/// still be read. It was checked when the site was applied.
impl<'de> Deserialize<'de> for Formula {
    fn deserialize<D: Deserializer<'de>>(reader: D) -> Result<Self, D::Error> {
        let text = String::deserialize(reader)?;
        let read = Self::parse(&text);
        Ok(read.unwrap_or_else(|_| Self { text, ..Self::default() }))
    }
}

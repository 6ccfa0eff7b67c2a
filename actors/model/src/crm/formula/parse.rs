//! A recursive-descent parser. It stops at the first error, and reports its position and a hint.

use std::borrow::Cow;

use super::FormulaError;
use super::ast::{
    AggregateExpr, AggregateFn, ArithOp, ArithStep, CompareOp, Comparison, Expr, ExprNode, Function, IfExpr, InList,
};
use super::date::Span;
use super::lexer::{COMMA, FormulaToken, SpannedToken, is_keyword, tokenize};
use super::number::Number;
use super::value::{Value, truncate};
use crate::limits;
use crate::nearest::nearest;

pub(super) struct ParsedFormula {
    pub root: ExprNode,
    /// The number of tokens inside aggregates, which are evaluated once per record.
    pub repeated: usize,
}

type Read = Result<ExprNode, FormulaError>;

/// The hint for a missing value.
const A_VALUE: &str = "add a field, a number or a quoted string";

/// Common substitutes for our keywords, each with a hint.
const SLIPS: [(&str, &str); 13] = [
    ("starts", "use `begins with`"),
    ("like", "use `contains`"),
    ("includes", "use `contains`"),
    ("has", "use `contains`"),
    ("equals", "use `==`"),
    ("under", "use `<`"),
    ("over", "use `>`"),
    ("than", "use `>` or `<`"),
    ("eur", "omit the currency, as in 100"),
    ("usd", "omit the currency, as in 100"),
    ("between", "use two comparisons, such as `price >= 10 and price <= 20`"),
    ("empty", "use `is missing`"),
    ("null", "use `is missing`"),
];

pub(super) fn parse(text: &str) -> Result<ParsedFormula, FormulaError> {
    if text.len() > limits::FORMULA_BYTES {
        let what = format!("the formula is longer than {} bytes", limits::FORMULA_BYTES);
        return Err(FormulaError::new(0, what, "shorten it, or split it into two formulas"));
    }
    let words = tokenize(text)?;
    if words.is_empty() {
        let next = "write a condition such as `tier == \"gold\"`, or a value such as `sum(purchase.price)`";
        return Err(FormulaError::new(0, "the formula is empty", next));
    }
    let mut parser =
        Parser { ahead: &words, end: text.trim_end().chars().count(), depth: 0, is_of_records: false, repeated: 0 };
    let root = parser.any()?;
    match parser.ahead.first() {
        None => Ok(ParsedFormula { root, repeated: parser.repeated }),
        Some(found) => Err(left_over(found)),
    }
}

/// The error for a token that follows a complete expression.
fn left_over(found: &SpannedToken) -> FormulaError {
    let next = match &found.word {
        FormulaToken::Name(name) => {
            let slip = SLIPS.into_iter().find(|(slip, _)| slip.eq_ignore_ascii_case(name));
            slip.map_or(
                "join conditions with `and` or `or`, put strings in double quotes, and put names \
                 with spaces in backticks",
                |(_, advice)| advice,
            )
        }
        FormulaToken::Sign(",") => COMMA,
        FormulaToken::Sign(")" | "]") => "remove it, or add the opening bracket",
        FormulaToken::Sign("(" | "[") => "remove it, or add `and`, `or` or an operator before it",
        FormulaToken::Sign(_) => "compare two values at a time: `price > 10 and price < 20`",
        FormulaToken::Quoted(_) | FormulaToken::Text(_) | FormulaToken::Number(_) | FormulaToken::Date(_) => {
            "add an operator before it, such as `==` or `>`"
        }
    };
    FormulaError::new(found.at, format!("unexpected `{}`", truncate(&found.text)), next)
}

struct Parser<'w> {
    /// The remaining tokens.
    ahead: &'w [SpannedToken],
    /// The length of the input in characters.
    end: usize,
    /// The current nesting depth.
    depth: usize,
    /// True inside an aggregate's filter.
    is_of_records: bool,
    /// The number of tokens inside aggregates so far.
    repeated: usize,
}

impl Parser<'_> {
    /// The character offset of the next token.
    fn at(&self) -> usize {
        self.ahead.first().map_or(self.end, |found| found.at)
    }

    fn pass(&mut self) {
        self.ahead = self.ahead.get(1..).unwrap_or_default();
    }

    fn next_is_sign(&self, sign: &str) -> bool {
        let next = self.ahead.first().map(|found| &found.word);
        matches!(next, Some(FormulaToken::Sign(next)) if *next == sign)
    }

    fn take_sign(&mut self, sign: &str) -> bool {
        let is_next = self.next_is_sign(sign);
        if is_next {
            self.pass();
        }
        is_next
    }

    fn next_is_word(&self, word: &str) -> bool {
        let next = self.ahead.first().map(|found| &found.word);
        matches!(next, Some(FormulaToken::Name(next)) if next.eq_ignore_ascii_case(word))
    }

    fn take_word(&mut self, word: &str) -> bool {
        let is_next = self.next_is_word(word);
        if is_next {
            self.pass();
        }
        is_next
    }

    /// The error for something missing before the next token.
    fn missing(&self, what: &str, next: &str) -> FormulaError {
        let place = match self.ahead.first() {
            Some(found) => format!("before `{}`", truncate(&found.text)),
            None => String::from("at the end"),
        };
        FormulaError::new(self.at(), format!("expected {what} {place}"), next)
    }

    /// Consumes a closing bracket.
    fn close(&mut self, bracket: &str) -> Result<(), FormulaError> {
        if self.take_sign(bracket) {
            return Ok(());
        }
        let is_end = [")", "]"].into_iter().any(|end| self.next_is_sign(end));
        match self.ahead.first() {
            Some(found) if !is_end => Err(left_over(found)),
            _ => Err(self.missing(&format!("`{bracket}`"), "close the bracket")),
        }
    }

    /// Parses a nested expression, enforcing the depth limit.
    fn deeper(&mut self, read: fn(&mut Self) -> Read) -> Read {
        if self.depth == limits::FORMULA_DEPTH {
            let next = "simplify it, or split it into two formulas";
            return Err(FormulaError::new(self.at(), "the formula is nested too deeply", next));
        }
        self.depth += 1;
        let part = read(self)?;
        self.depth -= 1;
        Ok(part)
    }

    fn any(&mut self) -> Read {
        self.deeper(Self::either)
    }

    fn either(&mut self) -> Read {
        self.joined("or", Self::all, Expr::Either)
    }

    fn all(&mut self) -> Read {
        self.joined("and", Self::negation, Expr::All)
    }

    /// Parses one operand, or several separated by `keyword`.
    fn joined(&mut self, word: &str, read: fn(&mut Self) -> Read, join: fn(Vec<ExprNode>) -> Expr) -> Read {
        let at = self.at();
        let first = read(self)?;
        if !self.next_is_word(word) {
            return Ok(first);
        }
        let mut parts = vec![first];
        while self.take_word(word) {
            parts.push(read(self)?);
        }
        let expr = join(parts);
        Ok(ExprNode { at, expr })
    }

    fn negation(&mut self) -> Read {
        let at = self.at();
        if !self.take_word("not") {
            return self.comparison();
        }
        let expr = Expr::Not(Box::new(self.deeper(Self::negation)?));
        Ok(ExprNode { at, expr })
    }

    fn comparison(&mut self) -> Read {
        let at = self.at();
        let left = self.sum()?;
        if let Some(test) = self.take_test()? {
            return self.compare(at, left, test);
        }
        let is = self.take_word("is");
        let is_not = self.take_word("not");
        let expr = if self.take_word("in") {
            self.among(left, is_not)?
        } else if is && self.take_word("missing") {
            let of = Box::new(left);
            Expr::Missing { of, is_not }
        } else if is {
            // Mirrors the syntax of flow conditions: `when = "state", is = "sent"`.
            let test = if is_not { CompareOp::Unequal } else { CompareOp::Equal };
            return self.compare(at, left, test);
        } else if is_not {
            return Err(self.missing("`in`", "use `not in [\"…\"]`, or put `not` before the condition"));
        } else {
            return Ok(left);
        };
        Ok(ExprNode { at, expr })
    }

    fn compare(&mut self, at: usize, left: ExprNode, test: CompareOp) -> Read {
        let right = self.sum()?;
        let expr = Expr::Compare(Box::new(Comparison { left, test, right }));
        Ok(ExprNode { at, expr })
    }

    fn take_test(&mut self) -> Result<Option<CompareOp>, FormulaError> {
        if let Some(test) = CompareOp::ALL.into_iter().find(|test| self.take_sign(test.as_str())) {
            return Ok(Some(test));
        }
        if self.take_word("contains") {
            return Ok(Some(CompareOp::Contains));
        }
        if !self.take_word("begins") {
            return Ok(None);
        }
        if self.take_word("with") {
            Ok(Some(CompareOp::BeginsWith))
        } else {
            Err(self.missing("`with`", "use `begins with`"))
        }
    }

    fn among(&mut self, value: ExprNode, is_not: bool) -> Result<Expr, FormulaError> {
        if !self.take_sign("[") {
            let next = "put the values in square brackets: `in [\"Berlin\", \"Bonn\"]`";
            return Err(self.missing("a list", next));
        }
        let list = self.list("]")?;
        Ok(Expr::Among(Box::new(InList { value, is_not, list })))
    }

    /// Parses a comma-separated list and its closing bracket.
    fn list(&mut self, bracket: &str) -> Result<Vec<ExprNode>, FormulaError> {
        let mut list = vec![self.any()?];
        while self.take_sign(",") {
            list.push(self.any()?);
        }
        self.close(bracket)?;
        Ok(list)
    }

    fn sum(&mut self) -> Read {
        self.chain([ArithOp::Plus, ArithOp::Minus], Self::product)
    }

    fn product(&mut self) -> Read {
        self.chain([ArithOp::Times, ArithOp::Over], Self::signed)
    }

    /// Parses a left-associative chain of these operators.
    fn chain(&mut self, signs: [ArithOp; 2], read: fn(&mut Self) -> Read) -> Read {
        let at = self.at();
        let first = read(self)?;
        let mut steps = Vec::new();
        while let Some(sign) = signs.into_iter().find(|sign| self.take_sign(sign.as_str())) {
            let part = read(self)?;
            steps.push(ArithStep { sign, part });
        }
        if steps.is_empty() {
            return Ok(first);
        }
        let expr = Expr::Reckon(Box::new(first), steps);
        Ok(ExprNode { at, expr })
    }

    fn signed(&mut self) -> Read {
        let at = self.at();
        if !self.take_sign("-") {
            return self.single();
        }
        let part = self.deeper(Self::signed)?;
        let known = |millionths| Expr::Known(Value::Number(Number(millionths)));
        let expr = match part.expr {
            Expr::Known(Value::Number(Number(millionths))) => known(-millionths),
            _ => {
                let zero = ExprNode { at, expr: known(0) };
                let sign = ArithOp::Minus;
                Expr::Reckon(Box::new(zero), vec![ArithStep { sign, part }])
            }
        };
        Ok(ExprNode { at, expr })
    }

    /// Parses a literal, name, function call or parenthesised expression.
    fn single(&mut self) -> Read {
        let (at, ahead) = (self.at(), self.ahead);
        if self.take_sign("(") {
            let part = self.any()?;
            self.close(")")?;
            return Ok(part);
        }
        let expr = match ahead.first().map(|found| &found.word) {
            None | Some(FormulaToken::Sign(_)) => return Err(self.missing("a value", A_VALUE)),
            Some(FormulaToken::Text(text)) => Expr::Known(Value::Text(Cow::Owned(text.clone()))),
            Some(FormulaToken::Date(date)) => Expr::Known(Value::Date(*date)),
            Some(FormulaToken::Quoted(name)) => Expr::Field(name.clone()),
            Some(FormulaToken::Number(number)) => {
                self.pass();
                return self.amount(at, *number);
            }
            Some(FormulaToken::Name(name)) => {
                self.pass();
                return self.named(at, name);
            }
        };
        self.pass();
        Ok(ExprNode { at, expr })
    }

    /// Parses a number, or a duration if a unit follows.
    fn amount(&mut self, at: usize, number: Number) -> Read {
        let unit = match self.ahead.first().map(|found| &found.word) {
            Some(FormulaToken::Name(name)) => Span::from_unit(name),
            _ => None,
        };
        let Some(unit) = unit else {
            let expr = Expr::Known(Value::Number(number));
            return Ok(ExprNode { at, expr });
        };
        let count = number.trunc();
        if Number::from_int(count) != number {
            let next = "use a smaller unit, such as `36 hours`";
            return Err(FormulaError::new(at, "a duration must be an integer", next));
        }
        let Some(span) = unit.checked_mul(count) else {
            let next = "use a shorter duration";
            return Err(FormulaError::new(at, "duration out of range", next));
        };
        self.pass();
        let expr = Expr::Known(Value::Span(span));
        Ok(ExprNode { at, expr })
    }

    /// Parses an expression that starts with `name`, which has been consumed.
    fn named(&mut self, at: usize, name: &str) -> Read {
        let small = name.to_ascii_lowercase();
        if !is_keyword(name) && self.take_sign("(") {
            return self.call(at, &small);
        }
        let expr = match small.as_str() {
            "yes" | "true" => Expr::Known(Value::YesNo(true)),
            "no" | "false" => Expr::Known(Value::YesNo(false)),
            "today" => Expr::Today,
            "now" => Expr::Now,
            "age" => Expr::Age,
            "if" => return self.choice(at),
            "missing" => {
                let next = "use `tier is missing` or `tier is not missing`";
                return Err(FormulaError::new(at, "cannot compare with `missing`", next));
            }
            "not" => {
                let next = "put it before the whole comparison: `not tier == \"gold\"`";
                return Err(FormulaError::new(at, "`not` is not allowed inside a comparison", next));
            }
            _ if is_keyword(name) => {
                let what = format!("expected a value before `{name}`");
                return Err(FormulaError::new(at, what, A_VALUE));
            }
            _ => Expr::Field(name.to_owned()),
        };
        Ok(ExprNode { at, expr })
    }

    /// The rest of `if … then … else …`.
    fn choice(&mut self, at: usize) -> Read {
        let when = self.any()?;
        self.word("then")?;
        let then = self.any()?;
        self.word("else")?;
        let otherwise = self.any()?;
        let expr = Expr::Choose(Box::new(IfExpr { when, then, otherwise }));
        Ok(ExprNode { at, expr })
    }

    fn word(&mut self, word: &str) -> Result<(), FormulaError> {
        if self.take_word(word) {
            return Ok(());
        }
        let next = "use the full form `if … then … else …`";
        Err(self.missing(&format!("`{word}`"), next))
    }

    /// Parses a function call after its opening parenthesis. `name` is in lower case.
    fn call(&mut self, at: usize, name: &str) -> Read {
        if let Some(fold) = AggregateFn::from_name(name) {
            return self.records(at, name, fold);
        }
        let mut functions = Function::ALL.into_iter();
        let Some((_, function)) = functions.find(|(known, _)| *known == name) else {
            let folds = AggregateFn::ALL.into_iter().map(AggregateFn::as_str);
            let known = folds.chain(Function::ALL.into_iter().map(|(known, _)| known));
            let next = match nearest(name, known.clone()) {
                Some(near) => format!("did you mean `{near}`?"),
                None => format!("use one of {}", known.collect::<Vec<_>>().join(", ")),
            };
            return Err(FormulaError::new(at, format!("unknown function `{name}`"), next));
        };
        let given = self.list(")")?;
        if given.len() > function.max_args() {
            let what = format!("too many arguments to `{name}`");
            let next = format!("pass at most {}", function.max_args());
            return Err(FormulaError::new(at, what, next));
        }
        let expr = Expr::Call(function, given);
        Ok(ExprNode { at, expr })
    }

    /// Parses an aggregate after its opening parenthesis.
    fn records(&mut self, at: usize, name: &str, fold: AggregateFn) -> Read {
        if self.is_of_records {
            let next = "make it a separate condition, joined with `and`";
            let what = format!("`{name}` cannot be nested in a record filter");
            return Err(FormulaError::new(at, what, next));
        }
        let ahead = self.ahead;
        let named = match ahead.first().map(|found| &found.word) {
            Some(FormulaToken::Name(named) | FormulaToken::Quoted(named)) => named.as_str(),
            _ => return Err(self.missing("a record type", "add one, such as `purchase`")),
        };
        self.pass();
        let (kind, field) = named.split_once('.').unwrap_or((named, ""));
        match (fold, field) {
            (AggregateFn::Count, "") => {}
            (AggregateFn::Count, _) => {
                let next = format!("use `count({kind})` or `count({kind}, {field} is not missing)`");
                return Err(FormulaError::new(at, "`count` takes a record type, not a field", next));
            }
            (AggregateFn::Sum | AggregateFn::First | AggregateFn::Last, "") => {
                let what = format!("`{name}` requires a record field");
                let next = format!("add it after a dot, as in `{name}({kind}.price)`");
                return Err(FormulaError::new(at, what, next));
            }
            (AggregateFn::Sum | AggregateFn::First | AggregateFn::Last, _) => {}
        }
        let only = if self.take_sign(",") {
            self.is_of_records = true;
            let only = self.any()?;
            self.is_of_records = false;
            Some(only)
        } else if self.ahead.is_empty() || self.next_is_sign(")") {
            None
        } else {
            let next = format!("use `{name}({named}, CONDITION)`");
            return Err(FormulaError::new(self.at(), "expected a comma before the record filter", next));
        };
        self.close(")")?;
        self.repeated += ahead.len() - self.ahead.len();
        let (kind, field) = (kind.to_owned(), field.to_owned());
        let expr = Expr::Records(Box::new(AggregateExpr { fold, kind, field, only }));
        Ok(ExprNode { at, expr })
    }
}

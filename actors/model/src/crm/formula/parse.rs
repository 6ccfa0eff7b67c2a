//! A recursive-descent parser. It stops at the first error, and reports its position and a hint.

use std::borrow::Cow;

use super::FormulaError;
use super::ast::{
    AggregateExpr, AggregateFn, ArithOp, ArithStep, CompareOp, Comparison, Expr, ExprNode, Function, IfExpr, InList,
};
use super::date::Span;
use super::lexer::{COMMA_HINT, FormulaToken, SpannedToken, is_keyword, tokenize};
use super::number::Number;
use super::value::{Value, truncate};
use crate::limits;
use crate::suggestion::nearest;

pub(super) struct ParsedFormula {
    pub root: ExprNode,
    /// The number of tokens inside aggregates, which are evaluated once per record.
    pub aggregate_tokens: usize,
}

type ParseResult = Result<ExprNode, FormulaError>;

/// The hint for a missing value.
const VALUE_HINT: &str = "add a field, a number or a quoted string";

/// Common substitutes for our keywords, each with a hint.
const KEYWORD_HINTS: [(&str, &str); 13] = [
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
    let tokens = tokenize(text)?;
    if tokens.is_empty() {
        let next = "write a condition such as `tier == \"gold\"`, or a value such as `sum(purchase.price)`";
        return Err(FormulaError::new(0, "the formula is empty", next));
    }
    let mut parser = Parser {
        tokens: &tokens,
        end: text.trim_end().chars().count(),
        depth: 0,
        in_filter: false,
        aggregate_tokens: 0,
    };
    let root = parser.expression()?;
    match parser.tokens.first() {
        None => Ok(ParsedFormula { root, aggregate_tokens: parser.aggregate_tokens }),
        Some(token) => Err(unexpected_token(token)),
    }
}

/// The error for a token that follows a complete expression.
fn unexpected_token(token: &SpannedToken) -> FormulaError {
    let next = match &token.token {
        FormulaToken::Ident(name) => {
            let keyword_hint =
                KEYWORD_HINTS.into_iter().find(|(keyword_hint, _)| keyword_hint.eq_ignore_ascii_case(name));
            keyword_hint.map_or(
                "join conditions with `and` or `or`, put strings in double quotes, and put names \
                 with spaces in backticks",
                |(_, hint)| hint,
            )
        }
        FormulaToken::Symbol(",") => COMMA_HINT,
        FormulaToken::Symbol(")" | "]") => "remove it, or add the opening bracket",
        FormulaToken::Symbol("(" | "[") => "remove it, or add `and`, `or` or an operator before it",
        FormulaToken::Symbol(_) => "compare two values at a time: `price > 10 and price < 20`",
        FormulaToken::QuotedIdent(_) | FormulaToken::Text(_) | FormulaToken::Number(_) | FormulaToken::Date(_) => {
            "add an operator before it, such as `==` or `>`"
        }
    };
    FormulaError::new(token.at, format!("unexpected `{}`", truncate(&token.text)), next)
}

struct Parser<'w> {
    /// The remaining tokens.
    tokens: &'w [SpannedToken],
    /// The length of the input in characters.
    end: usize,
    /// The current nesting depth.
    depth: usize,
    /// True inside an aggregate's filter.
    in_filter: bool,
    /// The number of tokens inside aggregates so far.
    aggregate_tokens: usize,
}

impl Parser<'_> {
    /// The character offset of the next token.
    fn offset(&self) -> usize {
        self.tokens.first().map_or(self.end, |token| token.at)
    }

    fn advance(&mut self) {
        self.tokens = self.tokens.get(1..).unwrap_or_default();
    }

    fn next_is_symbol(&self, symbol: &str) -> bool {
        let next = self.tokens.first().map(|token| &token.token);
        matches!(next, Some(FormulaToken::Symbol(next)) if *next == symbol)
    }

    fn eat_symbol(&mut self, symbol: &str) -> bool {
        let is_next = self.next_is_symbol(symbol);
        if is_next {
            self.advance();
        }
        is_next
    }

    fn next_is_keyword(&self, keyword: &str) -> bool {
        let next = self.tokens.first().map(|token| &token.token);
        matches!(next, Some(FormulaToken::Ident(next)) if next.eq_ignore_ascii_case(keyword))
    }

    fn eat_keyword(&mut self, keyword: &str) -> bool {
        let is_next = self.next_is_keyword(keyword);
        if is_next {
            self.advance();
        }
        is_next
    }

    /// The error for something missing before the next token.
    fn expected_error(&self, what: &str, next: &str) -> FormulaError {
        let location = match self.tokens.first() {
            Some(token) => format!("before `{}`", truncate(&token.text)),
            None => String::from("at the end"),
        };
        FormulaError::new(self.offset(), format!("expected {what} {location}"), next)
    }

    /// Consumes a closing bracket.
    fn expect_closing(&mut self, bracket: &str) -> Result<(), FormulaError> {
        if self.eat_symbol(bracket) {
            return Ok(());
        }
        let is_end = [")", "]"].into_iter().any(|end| self.next_is_symbol(end));
        match self.tokens.first() {
            Some(token) if !is_end => Err(unexpected_token(token)),
            _ => Err(self.expected_error(&format!("`{bracket}`"), "close the bracket")),
        }
    }

    /// Parses a nested expression, enforcing the depth limit.
    fn nested(&mut self, parse_operand: fn(&mut Self) -> ParseResult) -> ParseResult {
        if self.depth == limits::FORMULA_DEPTH {
            let next = "simplify it, or split it into two formulas";
            return Err(FormulaError::new(self.offset(), "the formula is nested too deeply", next));
        }
        self.depth += 1;
        let node = parse_operand(self)?;
        self.depth -= 1;
        Ok(node)
    }

    fn expression(&mut self) -> ParseResult {
        self.nested(Self::disjunction)
    }

    fn disjunction(&mut self) -> ParseResult {
        self.joined("or", Self::conjunction, Expr::Or)
    }

    fn conjunction(&mut self) -> ParseResult {
        self.joined("and", Self::negation, Expr::And)
    }

    /// Parses one operand, or several separated by `keyword`.
    fn joined(
        &mut self,
        keyword: &str,
        parse_operand: fn(&mut Self) -> ParseResult,
        join: fn(Vec<ExprNode>) -> Expr,
    ) -> ParseResult {
        let at = self.offset();
        let first = parse_operand(self)?;
        if !self.next_is_keyword(keyword) {
            return Ok(first);
        }
        let mut operands = vec![first];
        while self.eat_keyword(keyword) {
            operands.push(parse_operand(self)?);
        }
        let expr = join(operands);
        Ok(ExprNode { at, expr })
    }

    fn negation(&mut self) -> ParseResult {
        let at = self.offset();
        if !self.eat_keyword("not") {
            return self.comparison();
        }
        let expr = Expr::Not(Box::new(self.nested(Self::negation)?));
        Ok(ExprNode { at, expr })
    }

    fn comparison(&mut self) -> ParseResult {
        let at = self.offset();
        let left = self.sum()?;
        if let Some(op) = self.eat_compare_op()? {
            return self.compare(at, left, op);
        }
        let has_is = self.eat_keyword("is");
        let is_negated = self.eat_keyword("not");
        let expr = if self.eat_keyword("in") {
            self.in_list(left, is_negated)?
        } else if has_is && self.eat_keyword("missing") {
            let operand = Box::new(left);
            Expr::IsMissing { operand, is_negated }
        } else if has_is {
            // Mirrors the syntax of flow conditions: `when = "state", is = "sent"`.
            let op = if is_negated { CompareOp::NotEqual } else { CompareOp::Equal };
            return self.compare(at, left, op);
        } else if is_negated {
            return Err(self.expected_error("`in`", "use `not in [\"…\"]`, or put `not` before the condition"));
        } else {
            return Ok(left);
        };
        Ok(ExprNode { at, expr })
    }

    fn compare(&mut self, at: usize, left: ExprNode, op: CompareOp) -> ParseResult {
        let right = self.sum()?;
        let expr = Expr::Compare(Box::new(Comparison { left, op, right }));
        Ok(ExprNode { at, expr })
    }

    fn eat_compare_op(&mut self) -> Result<Option<CompareOp>, FormulaError> {
        if let Some(op) = CompareOp::ALL.into_iter().find(|op| self.eat_symbol(op.as_str())) {
            return Ok(Some(op));
        }
        if self.eat_keyword("contains") {
            return Ok(Some(CompareOp::Contains));
        }
        if !self.eat_keyword("begins") {
            return Ok(None);
        }
        if self.eat_keyword("with") {
            Ok(Some(CompareOp::BeginsWith))
        } else {
            Err(self.expected_error("`with`", "use `begins with`"))
        }
    }

    fn in_list(&mut self, value: ExprNode, is_negated: bool) -> Result<Expr, FormulaError> {
        if !self.eat_symbol("[") {
            let next = "put the values in square brackets: `in [\"Berlin\", \"Bonn\"]`";
            return Err(self.expected_error("a list", next));
        }
        let list = self.list("]")?;
        Ok(Expr::In(Box::new(InList { value, is_negated, list })))
    }

    /// Parses a comma-separated list and its closing bracket.
    fn list(&mut self, bracket: &str) -> Result<Vec<ExprNode>, FormulaError> {
        let mut list = vec![self.expression()?];
        while self.eat_symbol(",") {
            list.push(self.expression()?);
        }
        self.expect_closing(bracket)?;
        Ok(list)
    }

    fn sum(&mut self) -> ParseResult {
        self.chain([ArithOp::Add, ArithOp::Sub], Self::product)
    }

    fn product(&mut self) -> ParseResult {
        self.chain([ArithOp::Mul, ArithOp::Div], Self::unary)
    }

    /// Parses a left-associative chain of these operators.
    fn chain(&mut self, ops: [ArithOp; 2], parse_operand: fn(&mut Self) -> ParseResult) -> ParseResult {
        let at = self.offset();
        let first = parse_operand(self)?;
        let mut steps = Vec::new();
        while let Some(op) = ops.into_iter().find(|op| self.eat_symbol(op.as_str())) {
            let operand = parse_operand(self)?;
            steps.push(ArithStep { op, operand });
        }
        if steps.is_empty() {
            return Ok(first);
        }
        let expr = Expr::Arith(Box::new(first), steps);
        Ok(ExprNode { at, expr })
    }

    fn unary(&mut self) -> ParseResult {
        let at = self.offset();
        if !self.eat_symbol("-") {
            return self.primary();
        }
        let operand = self.nested(Self::unary)?;
        let literal = |millionths| Expr::Literal(Value::Number(Number(millionths)));
        let expr = match operand.expr {
            Expr::Literal(Value::Number(Number(millionths))) => literal(-millionths),
            _ => {
                let zero = ExprNode { at, expr: literal(0) };
                let op = ArithOp::Sub;
                Expr::Arith(Box::new(zero), vec![ArithStep { op, operand }])
            }
        };
        Ok(ExprNode { at, expr })
    }

    /// Parses a literal, name, function call or parenthesised expression.
    fn primary(&mut self) -> ParseResult {
        let (at, remaining) = (self.offset(), self.tokens);
        if self.eat_symbol("(") {
            let node = self.expression()?;
            self.expect_closing(")")?;
            return Ok(node);
        }
        let expr = match remaining.first().map(|token| &token.token) {
            None | Some(FormulaToken::Symbol(_)) => return Err(self.expected_error("a value", VALUE_HINT)),
            Some(FormulaToken::Text(text)) => Expr::Literal(Value::Text(Cow::Owned(text.clone()))),
            Some(FormulaToken::Date(date)) => Expr::Literal(Value::Date(*date)),
            Some(FormulaToken::QuotedIdent(name)) => Expr::Field(name.clone()),
            Some(FormulaToken::Number(number)) => {
                self.advance();
                return self.number_or_duration(at, *number);
            }
            Some(FormulaToken::Ident(name)) => {
                self.advance();
                return self.after_ident(at, name);
            }
        };
        self.advance();
        Ok(ExprNode { at, expr })
    }

    /// Parses a number, or a duration if a unit follows.
    fn number_or_duration(&mut self, at: usize, number: Number) -> ParseResult {
        let unit = match self.tokens.first().map(|token| &token.token) {
            Some(FormulaToken::Ident(name)) => Span::from_unit(name),
            _ => None,
        };
        let Some(unit) = unit else {
            let expr = Expr::Literal(Value::Number(number));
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
        self.advance();
        let expr = Expr::Literal(Value::Span(span));
        Ok(ExprNode { at, expr })
    }

    /// Parses an expression that starts with `name`, which has been consumed.
    fn after_ident(&mut self, at: usize, name: &str) -> ParseResult {
        let lowercase = name.to_ascii_lowercase();
        if !is_keyword(name) && self.eat_symbol("(") {
            return self.call(at, &lowercase);
        }
        let expr = match lowercase.as_str() {
            "yes" | "true" => Expr::Literal(Value::Bool(true)),
            "no" | "false" => Expr::Literal(Value::Bool(false)),
            "today" => Expr::Today,
            "now" => Expr::Now,
            "age" => Expr::Age,
            "if" => return self.if_expr(at),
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
                return Err(FormulaError::new(at, what, VALUE_HINT));
            }
            _ => Expr::Field(name.to_owned()),
        };
        Ok(ExprNode { at, expr })
    }

    /// The rest of `if … then … else …`.
    fn if_expr(&mut self, at: usize) -> ParseResult {
        let condition = self.expression()?;
        self.expect_keyword("then")?;
        let then = self.expression()?;
        self.expect_keyword("else")?;
        let otherwise = self.expression()?;
        let expr = Expr::If(Box::new(IfExpr { condition, then, otherwise }));
        Ok(ExprNode { at, expr })
    }

    fn expect_keyword(&mut self, keyword: &str) -> Result<(), FormulaError> {
        if self.eat_keyword(keyword) {
            return Ok(());
        }
        let next = "use the full form `if … then … else …`";
        Err(self.expected_error(&format!("`{keyword}`"), next))
    }

    /// Parses a function call after its opening parenthesis. `name` is in lower case.
    fn call(&mut self, at: usize, name: &str) -> ParseResult {
        if let Some(aggregate) = AggregateFn::from_name(name) {
            return self.aggregate(at, name, aggregate);
        }
        let mut functions = Function::ALL.into_iter();
        let Some((_, function)) = functions.find(|(known, _)| *known == name) else {
            let aggregates = AggregateFn::ALL.into_iter().map(AggregateFn::as_str);
            let known = aggregates.chain(Function::ALL.into_iter().map(|(known, _)| known));
            let next = match nearest(name, known.clone()) {
                Some(suggestion) => format!("did you mean `{suggestion}`?"),
                None => format!("use one of {}", known.collect::<Vec<_>>().join(", ")),
            };
            return Err(FormulaError::new(at, format!("unknown function `{name}`"), next));
        };
        let args = self.list(")")?;
        if args.len() > function.max_args() {
            let what = format!("too many arguments to `{name}`");
            let next = format!("pass at most {}", function.max_args());
            return Err(FormulaError::new(at, what, next));
        }
        let expr = Expr::Call(function, args);
        Ok(ExprNode { at, expr })
    }

    /// Parses an aggregate after its opening parenthesis.
    fn aggregate(&mut self, at: usize, name: &str, function: AggregateFn) -> ParseResult {
        if self.in_filter {
            let next = "make it a separate condition, joined with `and`";
            let what = format!("`{name}` cannot be nested in a record filter");
            return Err(FormulaError::new(at, what, next));
        }
        let remaining = self.tokens;
        let path = match remaining.first().map(|token| &token.token) {
            Some(FormulaToken::Ident(path) | FormulaToken::QuotedIdent(path)) => path.as_str(),
            _ => return Err(self.expected_error("a record type", "add one, such as `purchase`")),
        };
        self.advance();
        let (kind, field) = path.split_once('.').unwrap_or((path, ""));
        match (function, field) {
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
        let filter = if self.eat_symbol(",") {
            self.in_filter = true;
            let filter = self.expression()?;
            self.in_filter = false;
            Some(filter)
        } else if self.tokens.is_empty() || self.next_is_symbol(")") {
            None
        } else {
            let next = format!("use `{name}({path}, CONDITION)`");
            return Err(FormulaError::new(self.offset(), "expected a comma before the record filter", next));
        };
        self.expect_closing(")")?;
        self.aggregate_tokens += remaining.len() - self.tokens.len();
        let (kind, field) = (kind.to_owned(), field.to_owned());
        let expr = Expr::Aggregate(Box::new(AggregateExpr { function, kind, field, filter }));
        Ok(ExprNode { at, expr })
    }
}

//! Splits a formula into tokens.
//!
//! Word processors and Chinese keyboards produce typographic or full-width quotes, brackets and digits. Outside
//! strings, these are normalised to ASCII.

use super::FormulaError;
use super::date::Date;
use super::number::Number;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum FormulaToken {
    /// An identifier or a keyword.
    Ident(String),
    /// An identifier in backticks, which is never a keyword.
    QuotedIdent(String),
    Text(String),
    Number(Number),
    /// A date such as `2026-12-24`.
    Date(Date),
    /// An operator or punctuation, in canonical form.
    Symbol(&'static str),
}

#[derive(Clone, Debug)]
pub(super) struct SpannedToken {
    pub token: FormulaToken,
    /// The 0-based character offset.
    pub at: usize,
    /// The token's source text.
    pub text: String,
}

/// Symbols and their canonical forms. Longer symbols precede their prefixes.
const SYMBOLS: [(&str, &str); 22] = [
    ("==", "=="),
    ("!=", "!="),
    ("<>", "!="),
    ("<=", "<="),
    (">=", ">="),
    ("=<", "<="),
    ("=>", ">="),
    ("=", "=="),
    ("≠", "!="),
    ("≤", "<="),
    ("≥", ">="),
    ("<", "<"),
    (">", ">"),
    ("(", "("),
    (")", ")"),
    ("[", "["),
    ("]", "]"),
    (",", ","),
    ("+", "+"),
    ("-", "-"),
    ("*", "*"),
    ("/", "/"),
];

/// Symbols from other languages, each with a hint.
const SYMBOL_HINTS: [(char, &str); 11] = [
    ('&', "use `and`"),
    ('|', "use `or`"),
    ('!', "use `not`"),
    ('%', "write 0.1 for 10 %"),
    ('$', "omit the currency, as in 100"),
    ('€', "omit the currency, as in 100"),
    ('¥', "omit the currency, as in 100"),
    ('£', "omit the currency, as in 100"),
    (':', "use a date without a time, such as 2026-12-24"),
    ('{', "write field names without braces"),
    ('.', "write decimals as 0.5"),
];

/// The hint for a misplaced comma.
pub(super) const COMMA_HINT: &str = "write numbers as 1000 or 12.50, and join conditions with `and` or `or`";

/// A field named like a keyword needs backticks.
const KEYWORDS: [&str; 18] = [
    "and", "or", "not", "in", "is", "if", "then", "else", "yes", "no", "true", "false", "today", "now", "missing",
    "contains", "begins", "age",
];

pub(super) fn is_keyword(word: &str) -> bool {
    KEYWORDS.iter().any(|keyword| keyword.eq_ignore_ascii_case(word))
}

/// Wraps a name in backticks unless it lexes as a plain identifier.
pub(super) fn quote_identifier(name: &str) -> String {
    let has_valid_start = name.chars().next().is_some_and(is_letter);
    let is_plain_char = |c: char| is_ident_char(c) && normalize(c) == c;
    let is_plain = has_valid_start && !is_keyword(name) && name.chars().all(is_plain_char);
    if is_plain { name.to_owned() } else { format!("`{name}`") }
}

pub(super) fn tokenize(text: &str) -> Result<Vec<SpannedToken>, FormulaError> {
    let chars: Vec<char> = text.chars().collect();
    let mut lexer = Lexer { rest: &chars, at: 0 };
    let mut tokens = Vec::new();
    while let Some(c) = lexer.rest.first() {
        if c.is_whitespace() {
            lexer.advance(1);
            continue;
        }
        let (at, rest) = (lexer.at, lexer.rest);
        let token = lexer.next_token()?;
        let text = rest.iter().take(lexer.at - at).collect();
        tokens.push(SpannedToken { token, at, text });
    }
    Ok(tokens)
}

/// Maps a typographic or full-width character to ASCII.
fn normalize(c: char) -> char {
    match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(c) - 0xfee0).unwrap_or(c),
        '“' | '”' | '„' | '«' | '»' => '"',
        '‘' | '’' | '‚' => '\'',
        '【' => '[',
        '】' => ']',
        '、' => ',',
        '−' | '–' => '-',
        '×' => '*',
        '÷' => '/',
        _ => c,
    }
}

/// True for a letter in any script. The excluded ranges are hard-coded, because Unicode versions differ and all nodes
/// must lex a formula identically.
fn is_letter(c: char) -> bool {
    let is_symbol = matches!(c, '\u{80}'..='\u{bf}' | '×' | '÷' | '\u{1680}'
        | '\u{2000}'..='\u{2bff}' | '\u{3000}'..='\u{3020}');
    c.is_ascii_alphabetic() || c == '_' || !c.is_ascii() && !is_symbol
}

fn is_ident_char(c: char) -> bool {
    is_letter(c) || c.is_ascii_digit() || c == '.'
}

/// A cursor over the remaining input.
struct Lexer<'t> {
    rest: &'t [char],
    at: usize,
}

impl Lexer<'_> {
    /// The remaining characters, normalised.
    fn lookahead(&self) -> impl Iterator<Item = char> {
        self.rest.iter().copied().map(normalize)
    }

    fn advance(&mut self, count: usize) {
        self.rest = self.rest.get(count..).unwrap_or_default();
        self.at += count;
    }

    /// Lexes the next token. Leading whitespace must already be skipped.
    fn next_token(&mut self) -> Result<FormulaToken, FormulaError> {
        let first = self.lookahead().next().unwrap_or_default();
        if matches!(first, '"' | '\'' | '`') {
            return self.quoted(first);
        }
        if first.is_ascii_digit() {
            return self.number();
        }
        if is_letter(first) {
            let name: String = self.lookahead().take_while(|c| is_ident_char(*c)).collect();
            self.advance(name.chars().count());
            return Ok(FormulaToken::Ident(name));
        }
        let prefix: String = self.lookahead().take(2).collect();
        let symbol = SYMBOLS.into_iter().find(|(symbol, _)| prefix.starts_with(*symbol));
        if let Some((symbol, canonical)) = symbol {
            self.advance(symbol.chars().count());
            return Ok(FormulaToken::Symbol(canonical));
        }
        let hint = SYMBOL_HINTS.into_iter().find(|(symbol, _)| *symbol == first);
        let hint = hint.map_or("put strings in double quotes", |(_, hint)| hint);
        let what = format!("unexpected `{first}`");
        Err(FormulaError::new(self.at, what, hint))
    }

    /// Lexes a string or quoted identifier. An ASCII quote is closed only by itself, so that a string may contain other
    /// quotes; a typographic quote is closed by any quote of its kind.
    fn quoted(&mut self, quote: char) -> Result<FormulaToken, FormulaError> {
        let opening = self.rest.first().copied().unwrap_or(quote);
        let is_closing = |c: &char| {
            let is_same = *c == quote;
            is_same || opening != quote && normalize(*c) == quote
        };
        let body = self.rest.get(1..).unwrap_or_default();
        let Some(length) = body.iter().position(is_closing) else {
            let next = format!("add the closing {quote}");
            return Err(FormulaError::new(self.at, "unterminated string", next));
        };
        let text: String = body.iter().take(length).collect();
        self.advance(length + 2);
        Ok(match quote {
            '`' => FormulaToken::QuotedIdent(text),
            _ => FormulaToken::Text(text),
        })
    }

    /// Lexes a date, if one starts here.
    fn date(&mut self) -> Result<Option<Date>, FormulaError> {
        let candidate: String = self.lookahead().take(10).collect();
        let fits_pattern = |(index, byte): (usize, u8)| match index {
            4 | 7 => byte == b'-',
            _ => byte.is_ascii_digit(),
        };
        if candidate.len() == 10 && candidate.bytes().enumerate().all(fits_pattern) {
            let next = "use YYYY-MM-DD, such as 2026-12-24";
            let invalid = || FormulaError::new(self.at, format!("invalid date {candidate}"), next);
            let date = Date::parse(&candidate).ok_or_else(invalid)?;
            self.advance(candidate.len());
            return Ok(Some(date));
        }
        let Some(date) = self.non_iso_date() else {
            return Ok(None);
        };
        let next = "write dates as 2026-12-24, and put spaces around operators";
        Err(FormulaError::new(self.at, format!("`{date}` looks like a date"), next))
    }

    /// Detects a non-ISO date such as `24.12.2026` or `12/24/26`, which would otherwise lex as numbers.
    fn non_iso_date(&self) -> Option<String> {
        // Take one character more than a date has, so that a longer run of digits does not match.
        let chars = self.lookahead().take(11);
        let is_date_char = |c: &char| c.is_ascii_digit() || "-/.".contains(*c);
        let candidate: String = chars.take_while(is_date_char).collect();
        let separator = candidate.chars().find(|c| !c.is_ascii_digit())?;
        let lengths: Vec<usize> = candidate.split(separator).map(str::len).collect();
        let is_date = matches!(lengths[..], [4, 1..=2, 1..=2] | [1..=2, 1..=2, 2] | [1..=2, 1..=2, 4]);
        is_date.then_some(candidate)
    }

    /// Lexes a number or a date.
    fn number(&mut self) -> Result<FormulaToken, FormulaError> {
        if let Some(date) = self.date()? {
            return Ok(FormulaToken::Date(date));
        }
        let digits = |from: usize| -> String {
            let digits = self.lookahead().skip(from);
            digits.take_while(char::is_ascii_digit).collect()
        };
        let integer = digits(0);
        let decimals = match self.lookahead().nth(integer.len()) {
            Some('.') => digits(integer.len() + 1),
            _ => String::new(),
        };
        let length = match decimals.len() {
            0 => integer.len(),
            places => integer.len() + 1 + places,
        };
        if let Some(error) = ambiguous_number_error(self.at, &integer, &decimals) {
            return Err(error);
        }
        // No number starts with two zeros, so the comma in 1,000 must be a thousands separator.
        if self.lookahead().skip(integer.len()).take(3).eq(",00".chars()) {
            let at = self.at + integer.len();
            return Err(FormulaError::new(at, "unexpected `,`", COMMA_HINT));
        }
        let number = integer.parse::<u64>().ok().filter(|_| decimals.len() <= 6);
        let number = number.and_then(|integer| Number::from_parts(integer, &decimals));
        let Some(number) = number else {
            let next = "use numbers up to 9 trillion, with at most 6 decimal places";
            return Err(FormulaError::new(self.at, "number has too many digits", next));
        };
        self.advance(length);
        Ok(FormulaToken::Number(number))
    }
}

/// The error for digits that the author probably did not mean as this number.
fn ambiguous_number_error(at: usize, integer: &str, decimals: &str) -> Option<FormulaError> {
    if integer.len() > 1 && integer.starts_with('0') {
        let next = format!("quote postal codes and phone numbers: \"{integer}\"");
        return Some(FormulaError::new(at, format!("`{integer}` has a leading zero"), next));
    }
    // Many locales write a thousand as 1.000.
    let is_ambiguous = integer != "0" && decimals.len() == 3 && decimals.ends_with('0');
    is_ambiguous.then(|| {
        let literal = format!("{integer}.{decimals}");
        let trimmed = literal.trim_end_matches('0').trim_end_matches('.');
        let what = format!("`{literal}` could also mean {integer}{decimals}");
        FormulaError::new(at, what, format!("write {trimmed} or {integer}{decimals}"))
    })
}

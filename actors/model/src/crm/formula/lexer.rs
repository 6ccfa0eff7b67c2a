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
    Name(String),
    /// An identifier in backticks, which is never a keyword.
    Quoted(String),
    Text(String),
    Number(Number),
    /// A date such as `2026-12-24`.
    Date(Date),
    /// An operator or punctuation, in canonical form.
    Sign(&'static str),
}

#[derive(Clone, Debug)]
pub(super) struct SpannedToken {
    pub word: FormulaToken,
    /// The 0-based character offset.
    pub at: usize,
    /// The token's source text.
    pub text: String,
}

/// Symbols and their canonical forms. Longer symbols precede their prefixes.
const SIGNS: [(&str, &str); 22] = [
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
const FOREIGN: [(char, &str); 11] = [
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
pub(super) const COMMA: &str = "write numbers as 1000 or 12.50, and join conditions with `and` or `or`";

/// A field named like a keyword needs backticks.
const OWN: [&str; 18] = [
    "and", "or", "not", "in", "is", "if", "then", "else", "yes", "no", "true", "false", "today", "now", "missing",
    "contains", "begins", "age",
];

pub(super) fn is_keyword(word: &str) -> bool {
    OWN.iter().any(|own| own.eq_ignore_ascii_case(word))
}

/// Wraps a name in backticks unless it lexes as a plain identifier.
pub(super) fn quote_identifier(name: &str) -> String {
    let begins = name.chars().next().is_some_and(is_letter);
    let is_usual = |letter: char| is_of_name(letter) && usual(letter) == letter;
    let is_plain = begins && !is_keyword(name) && name.chars().all(is_usual);
    if is_plain { name.to_owned() } else { format!("`{name}`") }
}

pub(super) fn tokenize(text: &str) -> Result<Vec<SpannedToken>, FormulaError> {
    let letters: Vec<char> = text.chars().collect();
    let mut letters = Letters { rest: &letters, at: 0 };
    let mut words = Vec::new();
    while let Some(letter) = letters.rest.first() {
        if letter.is_whitespace() {
            letters.pass(1);
            continue;
        }
        let (at, rest) = (letters.at, letters.rest);
        let word = letters.word()?;
        let text = rest.iter().take(letters.at - at).collect();
        words.push(SpannedToken { word, at, text });
    }
    Ok(words)
}

/// Maps a typographic or full-width character to ASCII.
fn usual(letter: char) -> char {
    match letter {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(letter) - 0xfee0).unwrap_or(letter),
        '“' | '”' | '„' | '«' | '»' => '"',
        '‘' | '’' | '‚' => '\'',
        '【' => '[',
        '】' => ']',
        '、' => ',',
        '−' | '–' => '-',
        '×' => '*',
        '÷' => '/',
        _ => letter,
    }
}

/// True for a letter in any script. The excluded ranges are hard-coded, because Unicode versions differ and all nodes
/// must lex a formula identically.
fn is_letter(letter: char) -> bool {
    let is_sign = matches!(letter, '\u{80}'..='\u{bf}' | '×' | '÷' | '\u{1680}'
        | '\u{2000}'..='\u{2bff}' | '\u{3000}'..='\u{3020}');
    letter.is_ascii_alphabetic() || letter == '_' || !letter.is_ascii() && !is_sign
}

fn is_of_name(letter: char) -> bool {
    is_letter(letter) || letter.is_ascii_digit() || letter == '.'
}

/// A cursor over the remaining input.
struct Letters<'t> {
    rest: &'t [char],
    at: usize,
}

impl Letters<'_> {
    /// The remaining characters, normalised.
    fn ahead(&self) -> impl Iterator<Item = char> {
        self.rest.iter().copied().map(usual)
    }

    fn pass(&mut self, count: usize) {
        self.rest = self.rest.get(count..).unwrap_or_default();
        self.at += count;
    }

    /// Lexes the next token. Leading whitespace must already be skipped.
    fn word(&mut self) -> Result<FormulaToken, FormulaError> {
        let begin = self.ahead().next().unwrap_or_default();
        if matches!(begin, '"' | '\'' | '`') {
            return self.quoted(begin);
        }
        if begin.is_ascii_digit() {
            return self.number();
        }
        if is_letter(begin) {
            let name: String = self.ahead().take_while(|one| is_of_name(*one)).collect();
            self.pass(name.chars().count());
            return Ok(FormulaToken::Name(name));
        }
        let two: String = self.ahead().take(2).collect();
        let sign = SIGNS.into_iter().find(|(sign, _)| two.starts_with(*sign));
        if let Some((sign, meant)) = sign {
            self.pass(sign.chars().count());
            return Ok(FormulaToken::Sign(meant));
        }
        let advice = FOREIGN.into_iter().find(|(sign, _)| *sign == begin);
        let advice = advice.map_or("put strings in double quotes", |(_, advice)| advice);
        let what = format!("unexpected `{begin}`");
        Err(FormulaError::new(self.at, what, advice))
    }

    /// Lexes a string or quoted identifier. An ASCII quote is closed only by itself, so that a string may contain other
    /// quotes; a typographic quote is closed by any quote of its kind.
    fn quoted(&mut self, quote: char) -> Result<FormulaToken, FormulaError> {
        let begin = self.rest.first().copied().unwrap_or(quote);
        let ends = |letter: &char| {
            let is_same = *letter == quote;
            is_same || begin != quote && usual(*letter) == quote
        };
        let inside = self.rest.get(1..).unwrap_or_default();
        let Some(length) = inside.iter().position(ends) else {
            let next = format!("add the closing {quote}");
            return Err(FormulaError::new(self.at, "unterminated string", next));
        };
        let text: String = inside.iter().take(length).collect();
        self.pass(length + 2);
        Ok(match quote {
            '`' => FormulaToken::Quoted(text),
            _ => FormulaToken::Text(text),
        })
    }

    /// Lexes a date, if one starts here.
    fn day(&mut self) -> Result<Option<Date>, FormulaError> {
        let ten: String = self.ahead().take(10).collect();
        let is_day = |(place, sign): (usize, u8)| match place {
            4 | 7 => sign == b'-',
            _ => sign.is_ascii_digit(),
        };
        if ten.len() == 10 && ten.bytes().enumerate().all(is_day) {
            let next = "use YYYY-MM-DD, such as 2026-12-24";
            let none = || FormulaError::new(self.at, format!("invalid date {ten}"), next);
            let day = Date::parse(&ten).ok_or_else(none)?;
            self.pass(ten.len());
            return Ok(Some(day));
        }
        let Some(day) = self.other_day() else {
            return Ok(None);
        };
        let next = "write dates as 2026-12-24, and put spaces around operators";
        Err(FormulaError::new(self.at, format!("`{day}` looks like a date"), next))
    }

    /// Detects a non-ISO date such as `24.12.2026` or `12/24/26`, which would otherwise lex as numbers.
    fn other_day(&self) -> Option<String> {
        // Take one character more than a date has, so that a longer run of digits does not match.
        let ahead = self.ahead().take(11);
        let is_of_day = |one: &char| one.is_ascii_digit() || "-/.".contains(*one);
        let word: String = ahead.take_while(is_of_day).collect();
        let sign = word.chars().find(|one| !one.is_ascii_digit())?;
        let lengths: Vec<usize> = word.split(sign).map(str::len).collect();
        let is_day = matches!(lengths[..], [4, 1..=2, 1..=2] | [1..=2, 1..=2, 2] | [1..=2, 1..=2, 4]);
        is_day.then_some(word)
    }

    /// Lexes a number or a date.
    fn number(&mut self) -> Result<FormulaToken, FormulaError> {
        if let Some(day) = self.day()? {
            return Ok(FormulaToken::Date(day));
        }
        let digits = |from: usize| -> String {
            let digits = self.ahead().skip(from);
            digits.take_while(char::is_ascii_digit).collect()
        };
        let whole = digits(0);
        let decimals = match self.ahead().nth(whole.len()) {
            Some('.') => digits(whole.len() + 1),
            _ => String::new(),
        };
        let length = match decimals.len() {
            0 => whole.len(),
            places => whole.len() + 1 + places,
        };
        if let Some(fault) = misread(self.at, &whole, &decimals) {
            return Err(fault);
        }
        // No number starts with two zeros, so the comma in 1,000 must be a thousands separator.
        if self.ahead().skip(whole.len()).take(3).eq(",00".chars()) {
            let at = self.at + whole.len();
            return Err(FormulaError::new(at, "unexpected `,`", COMMA));
        }
        let number = whole.parse::<u64>().ok().filter(|_| decimals.len() <= 6);
        let number = number.and_then(|whole| Number::from_parts(whole, &decimals));
        let Some(number) = number else {
            let next = "use numbers up to 9 trillion, with at most 6 decimal places";
            return Err(FormulaError::new(self.at, "number has too many digits", next));
        };
        self.pass(length);
        Ok(FormulaToken::Number(number))
    }
}

/// The error for digits that the author probably did not mean as this number.
fn misread(at: usize, whole: &str, decimals: &str) -> Option<FormulaError> {
    if whole.len() > 1 && whole.starts_with('0') {
        let next = format!("quote postal codes and phone numbers: \"{whole}\"");
        return Some(FormulaError::new(at, format!("`{whole}` has a leading zero"), next));
    }
    // Many locales write a thousand as 1.000.
    let is_unclear = whole != "0" && decimals.len() == 3 && decimals.ends_with('0');
    is_unclear.then(|| {
        let written = format!("{whole}.{decimals}");
        let short = written.trim_end_matches('0').trim_end_matches('.');
        let what = format!("`{written}` could also mean {whole}{decimals}");
        FormulaError::new(at, what, format!("write {short} or {whole}{decimals}"))
    })
}

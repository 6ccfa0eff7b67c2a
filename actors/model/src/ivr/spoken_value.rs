//! Spells out call variables with recorded prompts: numbers, money, dates, times and digits.
//!
//! A malformed value is read character by character, so that the caller still hears all of it.

use std::collections::BTreeMap;

use jiff::civil::Date;
use serde::{Deserialize, Serialize};

use super::announcement::{Language, PromptToken};
use super::number_rules::{NUMBER, NumberRules};
use super::numerals::{NUMBER_MAX, built_in_rules};
use crate::{limits, named_enum};

/// How a value is spoken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ValueKind {
    /// As text. A purely numeric value is read digit by digit.
    Text,
    /// Character by character.
    Digits,
    Number,
    /// As money. The currency is the one in the value, else this one, else the language's default.
    Money(Option<Currency>),
    /// Month and day of a date such as `2026-12-24`.
    Date,
    /// A time of day, such as `15:30`.
    Time,
}

impl ValueKind {
    /// The keywords in the site file.
    pub const KEYWORDS: [(&'static str, Self); 9] = [
        ("text", Self::Text),
        ("digits", Self::Digits),
        ("number", Self::Number),
        ("money", Self::Money(None)),
        ("usd", Self::Money(Some(Currency::Usd))),
        ("eur", Self::Money(Some(Currency::Eur))),
        ("cny", Self::Money(Some(Currency::Cny))),
        ("date", Self::Date),
        ("time", Self::Time),
    ];

    pub fn parse(keyword: &str) -> Option<Self> {
        let found = Self::KEYWORDS.into_iter().find(|(known, _)| *known == keyword);
        found.map(|(_, kind)| kind)
    }
}

named_enum! {
    /// A currency with recorded prompts, named after its rule set.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Currency {
        Usd = "usd",
        Eur = "eur",
        Cny = "cny",
    }
}

/// Currency symbols and codes recognised in amounts.
const CURRENCY_SYMBOLS: [(&str, Currency); 10] = [
    ("US$", Currency::Usd),
    ("$", Currency::Usd),
    ("USD", Currency::Usd),
    ("€", Currency::Eur),
    ("EUR", Currency::Eur),
    ("¥", Currency::Cny),
    ("￥", Currency::Cny),
    ("CNY", Currency::Cny),
    ("RMB", Currency::Cny),
    ("元", Currency::Cny),
];

const LETTERS: [PromptToken; 26] = [
    "a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l", "m", "n", "o", "p", "q", "r", "s", "t", "u", "v", "w",
    "x", "y", "z",
];

/// The rule set for dates: 24 December is the number 1224.
const DATE: &str = "date";
/// The rule set for times: 15:30 is the number 1530.
const TIME: &str = "time";
/// The rule set for amounts without a currency. Amounts are in hundredths.
const MONEY: &str = "money";

impl ValueKind {
    /// The rule sets that this kind requires.
    pub fn required_rules(self) -> &'static [&'static str] {
        match self {
            Self::Text | Self::Digits => &[],
            Self::Number => &[NUMBER],
            Self::Money(None) => &[NUMBER, MONEY],
            Self::Money(Some(Currency::Usd)) => &[NUMBER, "usd"],
            Self::Money(Some(Currency::Eur)) => &[NUMBER, "eur"],
            Self::Money(Some(Currency::Cny)) => &[NUMBER, "cny"],
            Self::Date => &[DATE],
            Self::Time => &[TIME],
        }
    }

    /// Optional rule sets: an amount may carry a different currency from its template. Without the matching set, TTS
    /// reads it.
    pub fn optional_rules(self) -> &'static [&'static str] {
        match self {
            Self::Money(_) => &["usd", "eur", "cny"],
            Self::Text | Self::Digits | Self::Number | Self::Date | Self::Time => &[],
        }
    }
}

/// The prompts for a value. `None` for free text, which needs TTS.
pub fn value_prompts(language: Language, kind: ValueKind, value: &str) -> Option<Vec<PromptToken>> {
    let rules = built_in_rules(language);
    let spelled = spell_out(rules, kind, value);
    spelled.or_else(|| (kind != ValueKind::Text).then(|| spell_chars(rules, value)))
}

/// Spells out a value with possibly untrusted rules; the result may contain joiners. `None` for free text, a malformed
/// value, or one that the rules do not cover.
pub fn spell_out<'t>(rules: &NumberRules<'t>, kind: ValueKind, value: &str) -> Option<Vec<&'t str>> {
    let value = value.trim();
    match kind {
        ValueKind::Text if !value.bytes().all(|byte| byte.is_ascii_digit()) => None,
        ValueKind::Text | ValueKind::Digits => Some(spell_chars(rules, value)),
        ValueKind::Number => spell_number(rules, value),
        ValueKind::Money(default_currency) => spell_money(rules, value, default_currency),
        ValueKind::Date => spell_date(rules, value),
        ValueKind::Time => spell_time(rules, value),
    }
}

/// Formats a value for TTS in a language without recorded prompts. The TTS engine reads numbers and amounts itself.
/// Nearly all such languages use a decimal comma.
pub fn format_for_tts(kind: ValueKind, value: &str) -> String {
    let value = value.trim();
    let formatted = match kind {
        ValueKind::Text if !value.bytes().all(|byte| byte.is_ascii_digit()) => Some(value.to_owned()),
        ValueKind::Number => format_number(value),
        ValueKind::Money(default_currency) => format_money(value, default_currency),
        ValueKind::Text | ValueKind::Digits | ValueKind::Date | ValueKind::Time => None,
    };
    // TTS would read `4711` as one large number.
    formatted.unwrap_or_else(|| {
        let chars = value.chars().filter(|c| c.is_alphanumeric());
        chars.map(String::from).collect::<Vec<_>>().join(" ")
    })
}

fn format_number(text: &str) -> Option<String> {
    let (is_negative, text) = split_sign(text);
    let (whole, decimals) = parse_decimal(text)?;
    let minus = if is_negative { "minus " } else { "" };
    let comma = if decimals.is_empty() { "" } else { "," };
    Some(format!("{minus}{whole}{comma}{decimals}"))
}

fn format_money(text: &str, default_currency: Option<Currency>) -> Option<String> {
    let (minus_before, text) = split_sign(text);
    let (amount, explicit) = split_currency(text);
    let (minus_after, amount) = split_sign(amount);
    let minus = if minus_before || minus_after { "minus " } else { "" };
    let (whole, decimals) = parse_decimal(amount)?;
    let cents: u64 = format!("{decimals:0<2.2}").parse().ok()?;
    let currency = match explicit.or(default_currency) {
        Some(Currency::Usd) => " $",
        Some(Currency::Eur) => " €",
        Some(Currency::Cny) => " yuan",
        None if cents > 0 => return Some(format!("{minus}{whole},{cents:02}")),
        None => "",
    };
    Some(match cents {
        0 => format!("{minus}{whole}{currency}"),
        _ => format!("{minus}{whole}{currency} {cents:02}"),
    })
}

/// Spells out digits and letters one by one. Other characters are skipped, and a very long value is truncated.
fn spell_chars<'t>(rules: &NumberRules<'t>, value: &str) -> Vec<&'t str> {
    let mut words: Vec<&'t str> = Vec::new();
    let mut digits: BTreeMap<u32, Vec<&'t str>> = BTreeMap::new();
    for c in value.chars() {
        if words.len() >= limits::VALUE_WORDS_MAX {
            break;
        }
        if let Some(digit) = c.to_digit(10) {
            // The rules are untrusted and may be expensive, so evaluate them once per distinct digit.
            let spell = || rules.spell_out(NUMBER, digit.into()).unwrap_or_default();
            words.extend(digits.entry(digit).or_insert_with(spell).iter().copied());
        } else {
            let lowercase = c.to_ascii_lowercase();
            let mut known = LETTERS.into_iter();
            words.extend(known.find(|letter| letter.starts_with(lowercase)));
        }
    }
    words
}

/// Strips a leading minus sign. The flag is true if there was one.
pub(crate) fn split_sign(text: &str) -> (bool, &str) {
    match text.strip_prefix(['-', '−']) {
        Some(rest) => (true, rest.trim_start()),
        None => (false, text),
    }
}

/// Splits a number such as `1,234.50` or `12,5` into its integer part and decimals.
pub(crate) fn parse_decimal(text: &str) -> Option<(u64, &str)> {
    let (whole, decimals) = match (text.split_once('.'), text.rsplit_once(',')) {
        (Some(parts), _) => parts,
        // Accept a decimal comma (12,50). A thousands separator is always followed by three digits.
        (None, Some((whole, decimals))) if decimals.len() < 3 => (whole, decimals),
        (None, _) => (text, ""),
    };
    let mut groups = whole.split(',').skip(1);
    let is_grouped = groups.all(|group| group.len() == 3);
    let is_number = decimals.bytes().all(|byte| byte.is_ascii_digit());
    let whole: u64 = whole.replace(',', "").parse().ok()?;
    let fits = is_grouped && is_number && whole <= NUMBER_MAX;
    fits.then_some((whole, decimals))
}

fn spell_number<'t>(rules: &NumberRules<'t>, text: &str) -> Option<Vec<&'t str>> {
    let (is_negative, text) = split_sign(text);
    let (whole, decimals) = parse_decimal(text)?;
    let mut words = rules.spell_out(NUMBER, whole)?;
    if !decimals.is_empty() {
        words = rules.spell_decimal(&words, &spell_chars(rules, decimals))?;
    }
    if is_negative {
        words = rules.spell_negative(&words)?;
    }
    Some(words)
}

/// Splits an amount into its number and its currency, if any.
pub(crate) fn split_currency(text: &str) -> (&str, Option<Currency>) {
    let found = CURRENCY_SYMBOLS.into_iter().find_map(|(symbol, currency)| {
        let rest = text.strip_prefix(symbol).or(text.strip_suffix(symbol))?;
        Some((rest.trim(), Some(currency)))
    });
    found.unwrap_or((text, None))
}

fn spell_money<'t>(rules: &NumberRules<'t>, text: &str, default_currency: Option<Currency>) -> Option<Vec<&'t str>> {
    let (minus_before, text) = split_sign(text);
    let (amount, explicit) = split_currency(text);
    // Accept both "$-5" and "-$5".
    let (minus_after, amount) = split_sign(amount);
    let (whole, decimals) = parse_decimal(amount)?;
    let cents: u64 = format!("{decimals:0<2.2}").parse().ok()?;
    let set = explicit.or(default_currency).map_or(MONEY, Currency::as_str);
    let words = rules.spell_out(set, whole * 100 + cents)?;
    if minus_before || minus_after {
        return rules.spell_negative(&words);
    }
    Some(words)
}

/// Parses the date in a value such as `2026-12-24` or `2026/12/24 15:30`.
pub(crate) fn parse_date(text: &str) -> Option<Date> {
    let mut parts = text.split(['T', ' ']).next()?.split(['-', '/']);
    let (year, month, day) = (parts.next()?, parts.next()?, parts.next()?);
    // Any other field order is locale-dependent.
    let is_year_first = year.len() == 4 && parts.next().is_none();
    let date = Date::new(year.parse().ok()?, month.parse().ok()?, day.parse().ok()?);
    date.ok().filter(|_| is_year_first)
}

fn spell_date<'t>(rules: &NumberRules<'t>, text: &str) -> Option<Vec<&'t str>> {
    let date = parse_date(text)?;
    let month = u64::try_from(date.month()).ok()?;
    let day = u64::try_from(date.day()).ok()?;
    rules.spell_out(DATE, month * 100 + day)
}

fn spell_time<'t>(rules: &NumberRules<'t>, text: &str) -> Option<Vec<&'t str>> {
    let mut parts = text.rsplit(['T', ' ']).next()?.split(':');
    let hour: u64 = parts.next()?.parse().ok()?;
    let minute: u64 = parts.next()?.get(..2)?.parse().ok()?;
    if hour > 23 || minute > 59 {
        return None;
    }
    rules.spell_out(TIME, hour * 100 + minute)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spelled(language: Language, kind: &str, value: &str) -> String {
        let kind = ValueKind::parse(kind).expect(kind);
        let words = value_prompts(language, kind, value);
        words.map_or("spoken".to_owned(), |words| words.join(" "))
    }

    #[test]
    fn text_needs_tts_unless_purely_numeric() {
        assert_eq!(spelled(Language::En, "text", "Anna"), "spoken");
        assert_eq!(spelled(Language::Zh, "text", "陈晓明"), "spoken");
        assert_eq!(spelled(Language::En, "text", "4711"), "4 7 1 1");
        assert_eq!(spelled(Language::En, "text", ""), "");
        let long = value_prompts(Language::En, ValueKind::Text, &"7".repeat(9_000));
        let length = long.map(|words| words.len());
        assert_eq!(length, Some(limits::VALUE_WORDS_MAX));
    }

    #[test]
    fn values_are_formatted_as_numerals_for_tts() {
        for (kind, value, expected) in [
            ("text", "4711", "4 7 1 1"),
            ("text", "Anna 12", "Anna 12"),
            ("digits", "AB-12", "A B 1 2"),
            ("number", "1,250", "1250"),
            ("number", "-3.05", "minus 3,05"),
            ("number", "12a", "1 2 a"),
            ("money", "€12.50", "12 € 50"),
            ("eur", "-8", "minus 8 €"),
            ("money", "12.5", "12,50"),
            ("money", "$0.01", "0 $ 01"),
            ("money", "soon", "s o o n"),
        ] {
            let parsed = ValueKind::parse(kind).expect(kind);
            assert_eq!(format_for_tts(parsed, value), expected, "{kind} {value}");
        }
    }

    #[test]
    fn malformed_values_are_read_character_by_character() {
        for (kind, value, expected) in [
            ("digits", "AB-12", "a b 1 2"),
            ("number", "12a", "1 2 a"),
            ("number", "1,23,4", "1 2 3 4"),
            ("number", "9999999999999", "9 9 9 9 9 9 9 9 9 9 9 9 9"),
            ("money", "£5", "5"),
            ("date", "24-12-2026", "2 4 1 2 2 0 2 6"),
            ("date", "2026-02-30", "2 0 2 6 0 2 3 0"),
            ("time", "25:00", "2 5 0 0"),
            ("time", "noon", "n o o n"),
        ] {
            assert_eq!(spelled(Language::En, kind, value), expected, "{kind} {value}");
        }
    }
}

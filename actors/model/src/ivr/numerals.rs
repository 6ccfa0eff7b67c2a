//! Spells out integers as sequences of recorded prompts. Each language has its rules in its prompt directory.

use std::sync::LazyLock;

use super::announcement::{Language, PromptToken};
use super::number_rules::{JOINER, NUMBER, NumberRules};

/// The largest speakable number; larger ones are clamped to it.
pub const NUMBER_MAX: u64 = 999_999_999_999;

/// The rule set for a number that precedes a noun, where that differs: in Mandarin, "two" of something is not the
/// digit's word.
pub const COUNT: &str = "count";

static ENGLISH: LazyLock<NumberRules<'static>> =
    LazyLock::new(|| parse_built_in(include_str!("../../../../node/sounds/en/rules")));
static MANDARIN: LazyLock<NumberRules<'static>> =
    LazyLock::new(|| parse_built_in(include_str!("../../../../node/sounds/zh/rules")));

fn parse_built_in(rules: &'static str) -> NumberRules<'static> {
    NumberRules::parse(rules).expect("built-in rules are valid")
}

pub fn built_in_rules(language: Language) -> &'static NumberRules<'static> {
    match language {
        Language::En | Language::Pack(_) => &ENGLISH,
        Language::Zh => &MANDARIN,
    }
}

/// A source of number rules: a built-in language, or the rules of a prompt pack.
pub trait Numerals<'t>: Copy {
    fn rules(&self) -> &NumberRules<'t>;
}

impl Numerals<'static> for Language {
    fn rules(&self) -> &NumberRules<'static> {
        built_in_rules(*self)
    }
}

impl<'t> Numerals<'t> for &NumberRules<'t> {
    fn rules(&self) -> &NumberRules<'t> {
        self
    }
}

/// Name of the rule set that spells out a number together with this noun, for languages with genders or several plural
/// forms.
pub fn quantity_rules(plural: &str) -> String {
    format!("{COUNT}-{plural}")
}

/// A number and the noun that it counts.
pub fn quantity<'t>(language: impl Numerals<'t>, n: u16, [singular, plural]: [PromptToken; 2]) -> Vec<&'t str> {
    let set = quantity_rules(plural);
    if language.rules().has_set(&set) {
        return spell_with(language, &set, n.into());
    }
    let mut words = attributive(language, n.into());
    words.push(if n == 1 { singular } else { plural });
    words
}

pub fn number<'t>(language: impl Numerals<'t>, n: u64) -> Vec<&'t str> {
    spell_with(language, NUMBER, n)
}

/// Spells out a number that precedes a noun.
pub fn attributive<'t>(language: impl Numerals<'t>, n: u64) -> Vec<&'t str> {
    let has_count_rules = language.rules().has_set(COUNT);
    spell_with(language, if has_count_rules { COUNT } else { NUMBER }, n)
}

fn spell_with<'t>(language: impl Numerals<'t>, set: &str, n: u64) -> Vec<&'t str> {
    let spelled = language.rules().spell_out(set, n.min(NUMBER_MAX));
    let mut words = spelled.unwrap_or_default();
    words.retain(|word| *word != JOINER);
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spells_out_english_and_mandarin_numbers() {
        let table = [
            (0, "0", "0"),
            (2, "2", "2"),
            (7, "7", "7"),
            (10, "10", "10"),
            (12, "12", "10 2"),
            (20, "20", "2 10"),
            (35, "30 5", "3 10 5"),
            (100, "1 hundred", "1 hundred"),
            (101, "1 hundred and 1", "1 hundred 0 1"),
            (110, "1 hundred and 10", "1 hundred 1 10"),
            (205, "2 hundred and 5", "two hundred 0 5"),
            (219, "2 hundred and 19", "two hundred 1 10 9"),
            (999, "9 hundred and 90 9", "9 hundred 9 10 9"),
            (1_005, "1 thousand and 5", "1 thousand 0 5"),
            (1_250, "1 thousand 2 hundred and 50", "1 thousand 2 hundred 5 10"),
            (2_222, "2 thousand 2 hundred and 20 2", "two thousand 2 hundred 2 10 2"),
            (10_000, "10 thousand", "1 ten-thousand"),
            (20_000, "20 thousand", "two ten-thousand"),
            (100_500, "1 hundred thousand 5 hundred", "10 ten-thousand 0 5 hundred"),
            (105_000, "1 hundred and 5 thousand", "10 ten-thousand 5 thousand"),
            (2_000_020, "2 million and 20", "two hundred ten-thousand 0 2 10"),
            (100_005_000, "1 hundred million 5 thousand", "1 hundred-million 0 5 thousand"),
            (2_000_000_000, "2 billion", "2 10 hundred-million"),
        ];
        for (n, en, zh) in table {
            assert_eq!(number(Language::En, n).join(" "), en, "{n}");
            assert_eq!(number(Language::Zh, n).join(" "), zh, "{n}");
        }
        let max = number(Language::Zh, NUMBER_MAX);
        assert_eq!(number(Language::Zh, u64::MAX), max);
    }
}

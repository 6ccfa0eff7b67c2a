//! Agent skill levels from 1 to 10, and the rules by which queues require them, such as `lang>=2 & (tv | radio>=3)`.
//!
//! `&` binds tighter than `|`. A bare skill means level 1 or higher, and the empty rule matches every agent.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ids::SkillName;
use crate::limits;

pub const LEVEL_MAX: u8 = 10;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SkillRule {
    #[default]
    #[serde(rename = "Anyone")]
    Always,
    /// The skill at this level or higher.
    AtLeast(SkillName, u8),
    All(Vec<SkillRule>),
    #[serde(rename = "Either")]
    Any(Vec<SkillRule>),
}

impl SkillRule {
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.len() > limits::SKILL_RULE_BYTES {
            return Err(format!("longer than {} bytes", limits::SKILL_RULE_BYTES));
        }
        let tokens = tokenize(text)?;
        if tokens.is_empty() {
            return Ok(Self::Always);
        }
        let mut parser = Parser { tokens: &tokens, depth: 0 };
        let rule = parser.parse_or()?;
        match parser.tokens.first() {
            None => Ok(rule),
            Some(token) => Err(format!("unexpected {token}")),
        }
    }

    pub fn matches(&self, levels: &BTreeMap<SkillName, u8>) -> bool {
        match self {
            Self::Always => true,
            Self::AtLeast(skill, level) => levels.get(skill).is_some_and(|actual| actual >= level),
            Self::All(rules) => rules.iter().all(|rule| rule.matches(levels)),
            Self::Any(rules) => rules.iter().any(|rule| rule.matches(levels)),
        }
    }

    pub fn names(&self) -> BTreeSet<&SkillName> {
        match self {
            Self::Always => BTreeSet::new(),
            Self::AtLeast(skill, _) => BTreeSet::from([skill]),
            Self::All(rules) | Self::Any(rules) => rules.iter().flat_map(Self::names).collect(),
        }
    }
}

impl fmt::Display for SkillRule {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let write_list = |out: &mut fmt::Formatter<'_>, rules: &[Self], separator: &str| {
            for (n, rule) in rules.iter().enumerate() {
                if n > 0 {
                    out.write_str(separator)?;
                }
                match rule {
                    Self::Any(_) => write!(out, "({rule})")?,
                    _ => write!(out, "{rule}")?,
                }
            }
            Ok(())
        };
        match self {
            Self::Always => out.write_str("none"),
            Self::AtLeast(skill, level) => write!(out, "{skill}>={level}"),
            Self::All(rules) => write_list(out, rules, " & "),
            Self::Any(rules) => write_list(out, rules, " | "),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Token {
    Name(String),
    AtLeast,
    And,
    Or,
    Open,
    Close,
}

impl fmt::Display for Token {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let symbol = match self {
            Self::Name(name) => return write!(out, "\"{name}\""),
            Self::AtLeast => "\">=\"",
            Self::And => "\"&\"",
            Self::Or => "\"|\"",
            Self::Open => "\"(\"",
            Self::Close => "\")\"",
        };
        out.write_str(symbol)
    }
}

fn is_name_char(c: char) -> bool {
    c.is_alphanumeric() || ".-_+*#".contains(c)
}

fn tokenize(text: &str) -> Result<Vec<Token>, String> {
    let mut tokens = Vec::new();
    let mut rest = text.trim_start();
    while let Some(first) = rest.chars().next() {
        let (token, length) = match first {
            '&' => (Token::And, 1),
            '|' => (Token::Or, 1),
            '(' => (Token::Open, 1),
            ')' => (Token::Close, 1),
            '≥' => (Token::AtLeast, first.len_utf8()),
            '>' if rest.starts_with(">=") => (Token::AtLeast, 2),
            _ if is_name_char(first) => {
                let name: String = rest.chars().take_while(|c| is_name_char(*c)).collect();
                let length = name.len();
                (Token::Name(name), length)
            }
            _ => return Err(format!("unexpected character \"{first}\"")),
        };
        tokens.push(token);
        rest = rest.get(length..).unwrap_or_default().trim_start();
    }
    Ok(tokens)
}

struct Parser<'w> {
    tokens: &'w [Token],
    depth: usize,
}

impl Parser<'_> {
    fn eat(&mut self, expected: &Token) -> bool {
        match self.tokens.split_first() {
            Some((token, rest)) if token == expected => {
                self.tokens = rest;
                true
            }
            _ => false,
        }
    }

    fn name(&mut self) -> Option<String> {
        match self.tokens.split_first() {
            Some((Token::Name(name), rest)) => {
                self.tokens = rest;
                Some(name.clone())
            }
            _ => None,
        }
    }

    fn parse_or(&mut self) -> Result<SkillRule, String> {
        let mut rules = vec![self.parse_and()?];
        while self.eat(&Token::Or) {
            rules.push(self.parse_and()?);
        }
        Ok(collapse(rules, SkillRule::Any))
    }

    fn parse_and(&mut self) -> Result<SkillRule, String> {
        let mut rules = vec![self.parse_term()?];
        while self.eat(&Token::And) {
            rules.push(self.parse_term()?);
        }
        Ok(collapse(rules, SkillRule::All))
    }

    fn parse_term(&mut self) -> Result<SkillRule, String> {
        if self.eat(&Token::Open) {
            self.depth += 1;
            if self.depth > limits::SKILL_RULE_DEPTH {
                return Err(String::from("parentheses are nested too deeply"));
            }
            let rule = self.parse_or()?;
            self.depth -= 1;
            return if self.eat(&Token::Close) { Ok(rule) } else { Err(String::from("missing \")\"")) };
        }
        let Some(skill) = self.name() else {
            return Err(match self.tokens.first() {
                Some(token) => format!("expected a skill, found {token}"),
                None => String::from("expected a skill at the end"),
            });
        };
        let level = if self.eat(&Token::AtLeast) {
            let level = self.name().and_then(|level| level.parse().ok());
            level
                .filter(|level| (1..=LEVEL_MAX).contains(level))
                .ok_or_else(|| format!("the level of {skill} must be 1 to {LEVEL_MAX}"))?
        } else {
            1
        };
        Ok(SkillRule::AtLeast(SkillName::from(skill), level))
    }
}

fn collapse(mut rules: Vec<SkillRule>, combine: fn(Vec<SkillRule>) -> SkillRule) -> SkillRule {
    match rules.len() {
        1 => rules.pop().unwrap_or_default(),
        _ => combine(rules),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn levels(pairs: &[(&str, u8)]) -> BTreeMap<SkillName, u8> {
        let pairs = pairs.iter();
        pairs.map(|(name, level)| (SkillName::from(*name), *level)).collect()
    }

    #[test]
    fn rules_match_by_skill_level() {
        let agent = levels(&[("lang", 2), ("tv", 1)]);
        let table = [
            ("", true),
            ("  ", true),
            ("lang", true),
            ("lang>=2", true),
            ("lang ≥ 3", false),
            ("lang>=2 & tv>=1", true),
            ("lang>=2&radio", false),
            ("radio | lang", true),
            ("radio | lang & tv>=2", false),
            ("(radio | lang) & tv", true),
            ("((tv))", true),
        ];
        for (text, expected) in table {
            let rule = SkillRule::parse(text).unwrap_or_else(|reason| panic!("{text}: {reason}"));
            assert_eq!(rule.matches(&agent), expected, "{text}");
        }
    }

    #[test]
    fn invalid_rules_are_refused() {
        let deep = "(".repeat(100);
        let long = "a".repeat(limits::SKILL_RULE_BYTES + 1);
        let invalid = [
            "lang>=",
            "lang>=0",
            "lang>=11",
            "lang>2",
            "&",
            "lang &",
            "(lang",
            "lang)",
            "lang tv",
            "lang>=2>=3",
            "lang = 2",
            deep.as_str(),
            long.as_str(),
        ];
        for text in invalid {
            assert!(SkillRule::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn display_round_trips_through_parse() {
        for text in ["a>=1 & (b>=2 | c>=3)", "a>=1 | b>=2 & c>=3", "a>=10"] {
            let rule = SkillRule::parse(text).expect("valid rule");
            assert_eq!(rule.to_string(), text);
            assert_eq!(SkillRule::parse(&rule.to_string()), Ok(rule));
        }
    }
}

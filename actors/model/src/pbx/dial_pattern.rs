//! Dial patterns in the syntax of Asterisk and FreePBX, such as `1NXXNXXXXXX` or `011.`.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A validated pattern: upper case, without the leading `_` and separators.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct DialPattern(String);

impl DialPattern {
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        let text = text.strip_prefix('_').unwrap_or(text).to_ascii_uppercase();
        let (mut pattern, mut chars) = (String::new(), text.chars());
        while let Some(symbol) = chars.next() {
            match symbol {
                '-' | ' ' => {}
                '/' => {
                    return Err("list the callers in the route's `extensions` instead of after /");
                }
                _ if pattern.ends_with(['.', '!']) => return Err("use . or ! only at the end"),
                '0'..='9' | '*' | '#' | 'X' | 'Z' | 'N' | '.' | '!' => pattern.push(symbol),
                '+' if pattern.is_empty() => pattern.push(symbol),
                '[' => {
                    let set = chars.as_str().split_once(']');
                    let (set, rest) = set
                        .filter(|(set, _)| is_valid_set(set))
                        .ok_or("write a set as digits and ascending ranges, such as [1237-9]")?;
                    pattern.extend(["[", set, "]"]);
                    chars = rest.chars();
                }
                _ => return Err("use digits, X, Z, N, sets such as [1-5], and a final . or !"),
            }
        }
        if pattern.is_empty() {
            return Err("use a pattern such as \"NXXXXXX\"");
        }
        Ok(Self(pattern))
    }

    /// True if it matches the whole number.
    pub fn matches(&self, number: &str) -> bool {
        let (mut symbols, mut digits) = (self.0.chars(), number.chars());
        while let Some(symbol) = symbols.next() {
            if matches!(symbol, '.' | '!') {
                return (symbol == '!' || !digits.as_str().is_empty()) && digits.all(is_diallable);
            }
            let Some(digit) = digits.next() else {
                return false;
            };
            let is_match = match symbol {
                'X' => digit.is_ascii_digit(),
                'Z' => ('1'..='9').contains(&digit),
                'N' => ('2'..='9').contains(&digit),
                '[' => {
                    let (set, rest) = symbols.as_str().split_once(']').unwrap_or_default();
                    symbols = rest.chars();
                    ranges(set).any(|(low, high)| (low..=high).contains(&digit))
                }
                literal => literal == digit,
            };
            if !is_match {
                return false;
            }
        }
        digits.next().is_none()
    }

    /// The length of the matching numbers, if the pattern is a number range such as `2XXX` or `[23]XX`.
    pub fn range_digits(&self) -> Option<usize> {
        // Odd parts are the contents of digit classes.
        let parts = self.0.split(['[', ']']).enumerate();
        let digits = parts.map(|(index, part)| if index % 2 == 1 { 1 } else { part.len() });
        self.0.ends_with("XX").then(|| digits.sum())
    }

    /// True unless it ends in a wildcard.
    pub fn has_fixed_length(&self) -> bool {
        !self.0.ends_with(['.', '!'])
    }
}

impl fmt::Display for DialPattern {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

fn is_diallable(symbol: char) -> bool {
    matches!(symbol, '0'..='9' | '*' | '#' | '+')
}

fn is_valid_set(set: &str) -> bool {
    !set.is_empty()
        && ranges(set).all(|(low, high)| is_diallable(high) && (low == high || low.is_ascii_digit() && low < high))
}

/// The inclusive ranges of a set such as `1237-9`.
fn ranges(set: &str) -> impl Iterator<Item = (char, char)> {
    let mut chars = set.chars().peekable();
    std::iter::from_fn(move || {
        let low = chars.next()?;
        let high = chars.next_if_eq(&'-').map(|dash| chars.next().unwrap_or(dash));
        Some((low, high.unwrap_or(low)))
    })
}

//! Display wording for messages produced by the state machine.
//!
//! Rejection reasons and similar messages are part of the replicated state, whose hash must match across versions, so
//! their stored text cannot change. `wording.txt` maps it to the text that users see.

const TABLE: &str = include_str!("wording.txt");

/// Returns the display text for a stored message, or the message itself if the table has no entry for it.
pub fn reword(stored: &str) -> String {
    rewrite(stored, |nested| rewrite(nested, str::to_owned))
}

fn entries() -> impl Iterator<Item = (&'static str, &'static str)> {
    let lines = TABLE.lines().filter(|line| !line.starts_with('#'));
    lines.filter_map(|line| line.split_once(" => "))
}

fn rewrite(stored: &str, nested: fn(&str) -> String) -> String {
    entries()
        .find_map(|(pattern, template)| fill(template, &captures(pattern, stored)?, nested))
        .unwrap_or_else(|| stored.to_owned())
}

/// The value of each `{}`, if the pattern matches the whole text.
fn captures<'t>(pattern: &str, text: &'t str) -> Option<Vec<&'t str>> {
    let literals: Vec<&str> = pattern.split("{}").collect();
    let [first, middle @ .., last] = literals.as_slice() else {
        return (pattern == text).then(Vec::new);
    };
    let mut rest = text.strip_prefix(*first)?.strip_suffix(*last)?;
    let mut values = Vec::new();
    for literal in middle {
        let (value, after) = rest.split_once(*literal)?;
        values.push(value);
        rest = after;
    }
    values.push(rest);
    Some(values)
}

fn fill(template: &str, values: &[&str], nested: fn(&str) -> String) -> Option<String> {
    let mut parts = template.split('{');
    let mut text = parts.next()?.to_owned();
    for part in parts {
        let (placeholder, literal) = part.split_once('}')?;
        let position: usize = placeholder.trim_end_matches('*').parse().ok()?;
        let value = *values.get(position.checked_sub(1)?)?;
        if placeholder.ends_with('*') {
            text.push_str(&nested(value));
        } else {
            text.push_str(value);
        }
        text.push_str(literal);
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_entry_is_valid_and_reachable() {
        let lines = TABLE.lines().filter(|line| !line.starts_with('#'));
        assert_eq!(lines.count(), entries().count());
        for (pattern, template) in entries() {
            let values = vec!["x"; pattern.matches("{}").count()];
            let expected = fill(template, &values, str::to_owned).expect(template);
            assert_eq!(reword(&pattern.replace("{}", "x")), expected);
        }
    }

    #[test]
    fn nested_reasons_are_reworded() {
        let stored = "900 does not take call_1: the party that adds it may not call there";
        assert_eq!(
            reword(stored),
            "cannot transfer call_1 to 900: the requesting party is not permitted to call this destination"
        );
    }

    #[test]
    fn values_and_unknown_messages_are_unchanged() {
        assert_eq!(reword("agent {2} is paused: it is busy"), "agent {2} is Not ready: it is busy");
        for text in ["", "no such queue 销售", "it is busy today"] {
            assert_eq!(reword(text), text);
        }
    }
}

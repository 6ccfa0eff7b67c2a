//! "Did you mean" suggestions for unknown names.

/// The known name closest to `text`, if it is close enough to be a typo. Names with different digits never match: 1021
/// is not a typo of 1001, nor `a1021` of `a1001`.
pub fn nearest<'k>(text: &str, known: impl Iterator<Item = &'k str>) -> Option<&'k str> {
    let len = text.chars().count();
    let limit = (len / 2).clamp(1, 4);
    // Cheap pre-filter: request text may be long, and there may be many names.
    let has_similar_len = |name: &&str| name.chars().count().abs_diff(len) <= limit;
    let digits = |name: &str| -> String {
        let digits = name.chars().filter(char::is_ascii_digit);
        digits.collect()
    };
    let text_digits = digits(text);
    let has_same_digits = |name: &&str| {
        let other = digits(name);
        text_digits.is_empty() || other.is_empty() || text_digits == other
    };
    known
        .filter(has_similar_len)
        .filter(has_same_digits)
        .map(|name| (distance(text, name), name))
        .filter(|(edits, _)| *edits <= limit)
        .min()
        .map(|(_, name)| name)
}

/// Levenshtein distance in characters.
fn distance(left: &str, right: &str) -> usize {
    let right: Vec<char> = right.chars().collect();
    let mut row: Vec<usize> = (0..=right.len()).collect();
    for (row_index, c) in left.chars().enumerate() {
        let mut next = Vec::with_capacity(row.len());
        next.push(row_index + 1);
        for (column, other) in right.iter().enumerate() {
            let substitution = row.get(column).map_or(0, |above| above + usize::from(c != *other));
            let deletion = row.get(column + 1).map_or(0, |above| above + 1);
            let insertion = next.last().map_or(0, |left| left + 1);
            next.push(substitution.min(deletion).min(insertion));
        }
        row = next;
    }
    row.last().copied().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_only_close_matches() {
        let known = ["ring_s", "wrap_s", "missed_max"];
        assert_eq!(nearest("rings", known.into_iter()), Some("ring_s"));
        assert_eq!(nearest("misedmax", known.into_iter()), Some("missed_max"));
        assert_eq!(nearest("colour", known.into_iter()), None);
        assert_eq!(nearest(&"r".repeat(60_000), known.into_iter()), None);
        let numbers = ["1001", "1020", "a1001", "queue"];
        for other in ["1021", "a1021", "100"] {
            assert_eq!(nearest(other, numbers.into_iter()), None, "{other}");
        }
        let trunks = ["carrier1", "carrier2"];
        assert_eq!(nearest("carier2", trunks.into_iter()), Some("carrier2"));
    }
}

//! Ranges such as `1001-1020` and `b000-b099`: a common prefix, then digits of the
//! same width that count up.

use crate::limits;

/// Maximum number of names or ranges listed in a message.
const SUMMARY_RANGES_MAX: usize = 8;

/// Expands a range into its names, in order.
pub fn expand(range: &str) -> Result<Vec<String>, String> {
    // With another range separator, the whole text would be taken as a single name.
    if let Some(separator) = ["..", "…", "–", "—"].iter().find(|separator| range.contains(**separator)) {
        return Err(format!("{separator} is not an ASCII hyphen"));
    }
    let Some((first, last)) = range.split_once('-') else {
        return Ok(vec![range.to_owned()]);
    };
    let (prefix, from) = split(first.trim()).ok_or("the first value must end in a digit")?;
    let (last_prefix, to) = split(last.trim()).ok_or("the last value must end in a digit")?;
    if prefix != last_prefix || from.len() != to.len() {
        return Err("both ends must have the same prefix and number of digits".to_owned());
    }
    let number = |digits: &str| digits.parse::<usize>().map_err(|_| "too many digits".to_owned());
    let (low, high) = (number(from)?, number(to)?);
    if high < low {
        return Err("the last value is lower than the first".to_owned());
    }
    if high - low >= limits::RANGE_MAX {
        return Err(format!("a range is limited to {} entries", limits::RANGE_MAX));
    }
    let width = from.len();
    Ok((low..=high).map(|n| format!("{prefix}{n:0width$}")).collect())
}

/// Collapses runs of consecutive names into ranges.
pub fn collapse<'n>(names: impl Iterator<Item = &'n str>) -> Vec<String> {
    let mut runs: Vec<(&str, &str)> = Vec::new();
    for name in names {
        match runs.last_mut() {
            Some((_, last)) if is_consecutive(last, name) => *last = name,
            _ => runs.push((name, name)),
        }
    }
    let run = |(first, last): (&str, &str)| {
        if first == last { first.to_owned() } else { format!("{first}-{last}") }
    };
    runs.into_iter().map(run).collect()
}

/// A truncated list of the names, for error hints; `None` if there are none.
pub fn summarize<'n>(names: impl Iterator<Item = &'n str>) -> Option<String> {
    let mut ranges = collapse(names);
    if ranges.len() > SUMMARY_RANGES_MAX {
        ranges.truncate(SUMMARY_RANGES_MAX);
        ranges.push("…".to_owned());
    }
    (!ranges.is_empty()).then(|| ranges.join(", "))
}

/// True if `next` is the name after `name` in a range.
fn is_consecutive(name: &str, next: &str) -> bool {
    let (Some((prefix, from)), Some((next_prefix, to))) = (split(name), split(next)) else {
        return false;
    };
    let number = |digits: &str| digits.parse::<u64>().ok();
    prefix == next_prefix
        && from.len() == to.len()
        && number(from).and_then(|from| from.checked_add(1)) == number(to)
        && number(to).is_some()
}

/// Splits a name into its prefix and trailing digits; `None` if it does not end in a digit.
fn split(name: &str) -> Option<(&str, &str)> {
    let digits = name.bytes().rev().take_while(u8::is_ascii_digit).count();
    (digits > 0).then(|| name.split_at(name.len() - digits))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expansion_preserves_prefix_and_width() {
        assert_eq!(expand("1001-1003"), Ok(["1001", "1002", "1003"].map(String::from).to_vec()));
        assert_eq!(expand("b098-b100").map(|all| all.len()), Ok(3));
        assert_eq!(expand("b009-b010"), Ok(["b009", "b010"].map(String::from).to_vec()));
        assert_eq!(expand("7"), Ok(vec![String::from("7")]));
    }

    #[test]
    fn consecutive_names_collapse_into_ranges() {
        let names = ["1001", "1002", "1003", "1005", "b08", "b09", "b10", "anna"];
        let ranges = collapse(names.into_iter());
        assert_eq!(ranges, ["1001-1003", "1005", "b08-b10", "anna"]);
        assert!(collapse([].into_iter()).is_empty());
        let summary = summarize(names.into_iter());
        assert_eq!(summary.as_deref(), Some("1001-1003, 1005, b08-b10, anna"));
        let many = ["a", "b", "c", "d", "e", "f", "g", "h", "i"];
        let summary = summarize(many.into_iter());
        assert_eq!(summary.as_deref(), Some("a, b, c, d, e, f, g, h, …"));
        assert_eq!(summarize([].into_iter()), None);
    }

    #[test]
    fn malformed_ranges_are_rejected() {
        for range in ["a-b", "1-", "-5", "b1-c2", "01-002", "20-10", "00000-99999", "é-ü", "1001..1020", "1001–1020"]
        {
            assert!(expand(range).is_err(), "{range}");
        }
    }
}

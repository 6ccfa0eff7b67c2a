//! Hints for date syntax from other SQL dialects.

use jiff::civil::Date;

use super::lexer::tokens;

const DATE_TYPES: [&str; 5] = ["date", "time", "datetime", "timestamp", "timestamptz"];

/// Suggests the SQLite equivalent of the syntax that a failed statement used.
pub(super) fn sqlite_equivalent(error: &str, sql: &str) -> Option<&'static str> {
    let error = error.to_ascii_lowercase();
    match error.strip_prefix("no such function: ") {
        Some("date_trunc") => {
            Some("in SQLite, use date(x), date(x, 'start of month') or strftime('%Y-%m-%d %H:00', x)")
        }
        Some("date_part" | "to_char" | "date_format" | "year" | "month" | "hour") => {
            Some("in SQLite, use strftime(), as in strftime('%Y-%m', x)")
        }
        Some("now" | "getdate") => Some("use :now"),
        Some(_) => None,
        None => tokens(sql)
            .any(|(offset, _)| sql[offset..].starts_with("::"))
            .then_some("SQLite has no :: operator; use date(x), datetime(x) or CAST(x AS INTEGER)"),
    }
}

/// Warnings about expressions that SQLite accepts, but evaluates unlike other databases.
pub fn dialect_warnings(sql: &str) -> Vec<String> {
    let sql = sql.to_ascii_lowercase();
    let words: Vec<&str> = tokens(&sql).map(|(_, token)| token).collect();
    // The word before each open parenthesis.
    let mut functions = Vec::new();
    let (mut has_cast, mut has_literal) = (false, false);
    for (&before, &word) in words.iter().zip(words.iter().skip(1)) {
        match (word, functions.last().copied()) {
            ("(", _) => functions.push(before),
            (")", _) => {
                functions.pop();
            }
            (_, Some("cast")) => has_cast |= before == "as" && DATE_TYPES.contains(&word),
            (
                _,
                Some("date" | "time" | "datetime" | "julianday" | "unixepoch" | "strftime" | "timediff" | "local_time"),
            ) => {}
            _ => has_literal |= is_iso_time(word),
        }
    }
    let cast =
        has_cast.then_some("in SQLite, CAST to a date or time type yields only the year; use date(x) or datetime(x)");
    let literal = has_literal.then_some(
        "times compare as text, so a literal with T selects the wrong rows; write a space, or wrap it in datetime()",
    );
    cast.into_iter().chain(literal).map(str::to_owned).collect()
}

fn is_iso_time(token: &str) -> bool {
    let parts = token.strip_prefix('\'').and_then(|text| text.split_once('t'));
    parts.is_some_and(|(day, _)| day.parse::<Date>().is_ok())
}

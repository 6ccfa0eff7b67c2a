//! Prepares text for a terminal: escapes control characters, measures width and truncates.
//!
//! Text from phones, agent names or logs must pass through [`sanitise`] before it is drawn or printed, so that
//! untrusted input cannot inject terminal control sequences.

use std::borrow::Cow;

use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

/// Replaces control characters and direction marks in `text` by visible escapes.
pub fn sanitise(text: &str) -> Cow<'_, str> {
    if is_printable_ascii(text) || !text.chars().any(is_unsafe) {
        return Cow::Borrowed(text);
    }
    let mut safe = String::with_capacity(text.len() + 8);
    for c in text.chars() {
        if is_unsafe(c) {
            safe.extend(c.escape_unicode());
        } else {
            safe.push(c);
        }
    }
    Cow::Owned(safe)
}

/// Like [`sanitise`], but for serialised JSON and with the escapes of JSON. The serialiser leaves
/// DEL, C1 and direction marks unchanged; they occur only inside strings.
pub fn sanitise_json(json: &str) -> String {
    let mut safe = String::with_capacity(json.len());
    for c in json.chars() {
        if is_unsafe(c) && c != '\n' {
            safe.push_str(&format!("\\u{:04x}", u32::from(c)));
        } else {
            safe.push(c);
        }
    }
    safe
}

/// True for C0, DEL and C1 controls, and for characters that reorder text or break lines.
fn is_unsafe(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{061c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2066}'..='\u{2069}' | '\u{feff}')
}

/// Number of terminal columns that `text` takes.
pub fn width(text: &str) -> usize {
    if is_printable_ascii(text) {
        return text.len();
    }
    text.width()
}

/// Fast path: printable ASCII takes one column per byte.
fn is_printable_ascii(text: &str) -> bool {
    text.bytes().all(|byte| (b' '..=b'~').contains(&byte))
}

/// `text` in exactly `columns` columns: padded, or truncated with an ellipsis.
pub fn fit(text: &str, columns: usize) -> String {
    let text_width = width(text);
    if text_width <= columns {
        return format!("{text}{}", " ".repeat(columns - text_width));
    }
    let mut truncated = String::new();
    let mut used = 0;
    for c in text.chars() {
        let char_width = c.width().unwrap_or(0);
        if used + char_width + 1 > columns {
            break;
        }
        truncated.push(c);
        used += char_width;
    }
    if used < columns {
        truncated.push('…');
        used += 1;
    }
    truncated.push_str(&" ".repeat(columns - used));
    truncated
}

/// Like [`fit`], but keeps up to `tail` trailing columns after the ellipsis.
pub fn fit_middle(text: &str, columns: usize, tail: usize) -> String {
    if width(text) <= columns {
        return fit(text, columns);
    }
    let (start, end) = truncation_parts(text, columns, tail);
    fit(&format!("{start}…{end}"), columns)
}

/// The parts of an overlong text that [`fit_middle`] keeps.
pub fn truncation_parts(text: &str, columns: usize, tail: usize) -> (&str, &str) {
    fn bytes_within(chars: impl Iterator<Item = char>, columns: usize) -> usize {
        let sizes = chars.scan(0, |used, c| {
            *used += c.width().unwrap_or(0);
            (*used <= columns).then_some(c.len_utf8())
        });
        sizes.sum()
    }
    let start = bytes_within(text.chars(), columns.saturating_sub(tail + 1));
    let end = text.len() - bytes_within(text.chars().rev(), tail);
    (&text[..start], &text[end..])
}

/// A case-insensitive sort key that orders numbers by value: `a2` before `a10`.
pub fn natural_key(text: &str) -> Vec<u8> {
    let text = text.to_lowercase();
    // Generated IDs such as `call_00019A2` are zero-padded and use letters as digits, so they already sort correctly as
    // plain text.
    if text.contains("_000") {
        return text.into_bytes();
    }
    let mut key = Vec::with_capacity(text.len() + 4);
    for mut run in text.as_bytes().chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit()) {
        if run.first().is_some_and(u8::is_ascii_digit) {
            while let [b'0', rest @ ..] = run {
                run = rest;
            }
            key.extend([b'0', u8::try_from(run.len()).unwrap_or(u8::MAX)]);
        }
        key.extend_from_slice(run);
    }
    key
}

/// `text` aligned to the right in `columns` columns.
pub fn fit_right(text: &str, columns: usize) -> String {
    let text_width = width(text);
    if text_width > columns {
        return fit(text, columns);
    }
    format!("{}{text}", " ".repeat(columns - text_width))
}

/// Wraps text at `columns` columns, between words where possible. Longer words, such as a Chinese sentence, are split.
pub fn wrap(text: &str, columns: usize) -> Vec<String> {
    let (mut lines, mut line) = (Vec::new(), String::new());
    for word in text.split(' ') {
        if !line.is_empty() && width(&line) + width(word) >= columns {
            lines.push(std::mem::take(&mut line));
        }
        if !line.is_empty() {
            line.push(' ');
        }
        for c in word.chars() {
            if !line.is_empty() && width(&line) + c.width().unwrap_or(0) > columns {
                lines.push(std::mem::take(&mut line));
            }
            line.push(c);
        }
    }
    lines.push(line);
    lines
}

/// Milliseconds as `0:42`, `12:03` or `1:02:03`.
pub fn duration(ms: u64) -> String {
    let s = ms / 1_000;
    if s < 3_600 {
        format!("{}:{:02}", s / 60, s % 60)
    } else {
        format!("{}:{:02}:{:02}", s / 3_600, s / 60 % 60, s % 60)
    }
}

/// Formats permille as a percentage.
pub fn format_percent(permille: u64) -> String {
    if permille >= 1_000 {
        return "100%".to_owned();
    }
    format!("{}.{}%", permille / 10, permille % 10)
}

/// Converts an RFC 3339 time to milliseconds since 1970; `None` if it is malformed.
pub fn parse_timestamp_ms(time: &str) -> Option<i64> {
    time.parse::<jiff::Timestamp>().ok().map(jiff::Timestamp::as_millisecond)
}

/// Formats an RFC 3339 time for tables, with a space and no fraction. A time that is already formatted in a local zone
/// passes through unchanged.
pub fn format_timestamp(time: &str) -> String {
    match time.parse::<jiff::Timestamp>() {
        Ok(t) if time.ends_with('Z') => t.strftime("%Y-%m-%d %H:%M:%SZ").to_string(),
        _ => sanitise(time).into_owned(),
    }
}

/// Formats an RFC 3339 time in a time zone, with its UTC offset.
pub fn format_local_time(time: &str, zone: &jiff::tz::TimeZone) -> String {
    match time.parse::<jiff::Timestamp>() {
        Ok(t) if *zone != jiff::tz::TimeZone::UTC => {
            let local = t.to_zoned_datetime(zone.clone());
            local.strftime("%Y-%m-%d %H:%M:%S%:::z").to_string()
        }
        _ => format_timestamp(time),
    }
}

/// Parses a duration such as `90s`, `30m`, `2h` or `1d` into seconds.
pub fn parse_duration_s(text: &str) -> Result<u64, String> {
    let units = [('s', 1), ('m', 60), ('h', 3_600), ('d', 86_400)];
    let found = units.into_iter().find_map(|(unit, seconds)| {
        let number = text.strip_suffix(unit)?.parse::<u64>().ok()?;
        number.checked_mul(seconds)
    });
    let found = found.filter(|seconds| *seconds > 0);
    found.ok_or_else(|| "use a duration such as 90s, 30m, 2h or 1d".to_owned())
}

/// Sanitised cells, each fitted to its width, separated by one space.
pub fn fit_row<const N: usize>(cells: [&str; N], widths: [usize; N]) -> String {
    let cells = cells.into_iter().zip(widths);
    let cells: Vec<String> = cells.map(|(cell, width)| fit(&sanitise(cell), width)).collect();
    cells.join(" ")
}

pub fn non_empty(text: &str) -> Option<&str> {
    Some(text).filter(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_require_a_unit() {
        let table = [
            ("90s", Some(90)),
            ("30m", Some(1_800)),
            ("2h", Some(7_200)),
            ("1d", Some(86_400)),
            ("2", None),
            ("h", None),
            ("0h", None),
            ("-1h", None),
            ("99999999999999999999d", None),
            ("99999999999999999d", None),
        ];
        for (text, seconds) in table {
            assert_eq!(parse_duration_s(text).ok(), seconds, "{text}");
        }
    }

    #[test]
    fn controls_and_direction_marks_are_escaped() {
        assert_eq!(sanitise("Anna"), "Anna");
        assert_eq!(sanitise("a\u{1b}[31mb\n"), "a\\u{1b}[31mb\\u{a}");
        assert_eq!(sanitise("a\u{9b}b\u{202e}c"), "a\\u{9b}b\\u{202e}c");
        assert_eq!(sanitise_json("{\"a\":\"\u{9b}\u{7f}\"}"), "{\"a\":\"\\u009b\\u007f\"}");
    }

    #[test]
    fn wide_characters_fit_the_exact_column_width() {
        for (text, columns) in [("東京支店", 10), ("東京支店", 8), ("東京支店", 7), ("東京支店", 2)] {
            assert_eq!(width(&fit(text, columns)), columns, "{text} in {columns}");
            assert_eq!(width(&fit_right(text, columns)), columns, "{text} in {columns}");
        }
        assert_eq!(fit("東京支店", 7), "東京支…");
        assert_eq!(fit("東京支店", 6), "東京… ");
        assert_eq!(fit_right("7", 3), "  7");
    }

    #[test]
    fn lines_break_between_words_and_within_long_ones() {
        for (text, columns, lines) in [
            ("one two three", 8, &["one two", "three"][..]),
            ("", 8, &[""]),
            ("客户服务无人示闲", 7, &["客户服", "务无人", "示闲"]),
            ("abcdefgh ij", 4, &["abcd", "efgh", "ij"]),
        ] {
            assert_eq!(wrap(text, columns), lines, "{text}");
        }
    }

    #[test]
    fn durations_times_and_percentages_are_formatted() {
        assert_eq!(duration(42_900), "0:42");
        assert_eq!(duration(723_000), "12:03");
        assert_eq!(duration(3_723_000), "1:02:03");
        assert_eq!(format_timestamp("2026-11-22T01:38:35.123Z"), "2026-11-22 01:38:35Z");
        let zone = |name| jiff::tz::TimeZone::get(name).expect("a zone");
        for (name, expected) in [
            ("Asia/Shanghai", "2026-11-22 09:38:35+08"),
            ("Asia/Kolkata", "2026-11-22 07:08:35+05:30"),
            ("UTC", "2026-11-22 01:38:35Z"),
        ] {
            let formatted = format_local_time("2026-11-22T01:38:35.123Z", &zone(name));
            assert_eq!((formatted.as_str(), format_timestamp(&formatted).as_str()), (expected, expected));
        }
        assert_eq!(format_percent(983), "98.3%");
        assert_eq!(format_percent(1_000), "100%");
        assert_eq!(format_percent(4), "0.4%");
        assert_eq!(format_timestamp("soon"), "soon");
        assert_eq!(parse_timestamp_ms("1970-01-01T00:00:01.5Z"), Some(1_500));
    }
}

//! Delimited text (RFC 4180).
//!
//! The `csv` crate accepts any quoting, so one unclosed quote silently swallows the rows after it. This parser rejects
//! the line where the quote opens, and resumes with the next one.

use std::collections::VecDeque;

use crate::table::encoding::{Lines, MALFORMED};
use crate::table::{Error, Row, limits};

pub struct Delimited {
    lines: Lines,
    separator: char,
    /// Lookahead lines, read while searching for a closing quote.
    lookahead: VecDeque<(u64, String)>,
}

/// What follows an opening quote on one line.
enum Quoted<'t> {
    /// The content, and the rest of the line from the separator on.
    Closed(&'t str, &'t str),
    Open,
    /// A quote that is neither doubled nor at the end of the cell.
    Stray,
}

impl Delimited {
    pub fn new(lines: Lines, separator: char) -> Self {
        Self { lines, separator, lookahead: VecDeque::new() }
    }

    fn read(&mut self) -> Result<Option<Row>, Error> {
        let next = match self.lookahead.pop_front() {
            None => self.lines.read()?,
            line => line,
        };
        let Some((line, mut text)) = next else {
            return Ok(None);
        };
        let mut row = Row { line, ..Row::default() };
        let mut start = 0;
        while start <= text.len() {
            let rest = text[start..].trim_start_matches(' ');
            let (value, left) = match rest.strip_prefix('"').map(|rest| self.parse_quoted(rest)) {
                Some(Quoted::Closed(value, left)) => (value.replace("\"\"", "\""), left.len()),
                quoted => {
                    let plain = rest.split(self.separator).next().unwrap_or_default();
                    let plain = (plain.to_owned(), rest.len() - plain.len());
                    let is_quoted = quoted.is_some();
                    if matches!(quoted, Some(Quoted::Open)) && self.join_until_closed(&mut text)? {
                        continue;
                    }
                    if !is_quoted
                        && text[..start].ends_with(',')
                        && text[start..].starts_with(' ')
                        && row.cells.len() < limits::COLUMNS
                    {
                        row.continuations.push(row.cells.len());
                    }
                    // `"Bob" Smith` is ordinary text.
                    if is_quoted && plain.0.matches('"').count() % 2 == 1 {
                        row.error = Some(format!("column {}: the quote is never closed", row.cells.len() + 1));
                    }
                    plain
                }
            };
            start = text.len() - left + self.separator.len_utf8();
            let value = value.trim();
            if row.cells.len() < limits::COLUMNS {
                row.cells.push(value.replace(MALFORMED, "\u{fffd}"));
            } else if !value.is_empty() {
                return Err(limits::too_many_columns().at(line));
            }
        }
        if text.contains(MALFORMED) {
            row.error = Some("invalid characters for the file's encoding; see --encoding".to_owned());
        }
        Ok(Some(row))
    }

    fn parse_quoted<'t>(&self, text: &'t str) -> Quoted<'t> {
        let mut rest = text;
        while let Some((_, after)) = rest.split_once('"') {
            if let Some(after) = after.strip_prefix('"') {
                rest = after;
                continue;
            }
            let left = after.trim_start_matches(' ');
            if left.is_empty() || left.starts_with(self.separator) {
                return Quoted::Closed(&text[..text.len() - after.len() - 1], left);
            }
            return Quoted::Stray;
        }
        Quoted::Open
    }

    /// Appends the lines up to the closing quote to `text`. False if there is no such quote within the row limit.
    fn join_until_closed(&mut self, text: &mut String) -> Result<bool, Error> {
        let mut bytes = text.len();
        for index in 0.. {
            if index == self.lookahead.len() {
                self.lookahead.extend(self.lines.read()?);
            }
            let Some((_, line)) = self.lookahead.get(index) else {
                break;
            };
            bytes += line.len() + 1;
            if bytes > limits::ROW_BYTES {
                // The rest of an oversized cell must not be read as rows.
                let opened = self.lookahead[0].0 - 1;
                let what = "a row is too long: the quote on this line is not closed within 1 MiB";
                return Err(Error::new(what, "close the quote, or shorten the cell").at(opened));
            }
            match self.parse_quoted(line) {
                Quoted::Open => {}
                Quoted::Stray => break,
                Quoted::Closed(..) => {
                    text.extend(self.lookahead.drain(..=index).map(|(_, line)| format!("\n{line}")));
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}

impl Iterator for Delimited {
    type Item = Result<Row, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().transpose()
    }
}

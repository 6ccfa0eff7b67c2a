//! vCard 2.1, 3.0 and 4.0 (RFC 6350) as a table with one row per card.

use std::collections::BTreeSet;

use encoding_rs::{Encoding, UTF_8};
use quoted_printable::ParseMode;

use crate::table::encoding::{Lines, MALFORMED};
use crate::table::source::PackedRows;
use crate::table::{Error, crm, limits};

/// Properties, and the headings of their columns.
const COLUMNS: [(&str, &str); 11] = [
    ("FN", "name"),
    ("ORG", "company"),
    ("TEL", "number"),
    ("FAX", "fax"),
    ("EMAIL", "email"),
    ("EMAIL2", "other email"),
    ("TITLE", "job title"),
    ("ADR", "address"),
    ("BDAY", "birthday"),
    ("NOTE", "note"),
    ("CATEGORIES", "tags"),
];

#[derive(Default)]
struct Card {
    line: u64,
    cells: [String; COLUMNS.len()],
    structured_name: String,
}

/// The table, and the properties that it leaves out.
pub fn read(mut lines: Lines) -> Result<(PackedRows, BTreeSet<String>), Error> {
    let (mut rows, mut ignored, mut budget) = (PackedRows::default(), BTreeSet::new(), limits::MEMORY_BYTES);
    rows.push(0, &COLUMNS.map(|(_, heading)| heading.to_owned()), &mut budget)?;
    let invalid = |what: &str, line| Error::new(what, "export the contacts again").at(line);
    let (mut card, mut next): (Option<Card>, _) = (None, lines.read()?);
    while let Some((line, mut text)) = next {
        next = unfold(&mut lines, &mut text).map_err(|error| error.at(line))?;
        let Some((head, value)) = text.split_once(':') else {
            continue;
        };
        let head = head.to_ascii_uppercase();
        let name = head.split(';').next().and_then(|name| name.rsplit('.').next());
        match (name.unwrap_or_default(), &mut card) {
            ("BEGIN", None) => card = Some(Card { line, ..Card::default() }),
            ("BEGIN", Some(_)) => break,
            (_, None) => return Err(invalid("a property is outside any vCard", line)),
            ("END", Some(finished)) => {
                let names = [&finished.cells[0], &finished.structured_name, &finished.cells[1]];
                let name = names.into_iter().find(|name| !name.is_empty()).cloned().unwrap_or_default();
                finished.cells[0] = name;
                rows.push(finished.line, &finished.cells, &mut budget)?;
                card = None;
            }
            ("VERSION" | "PRODID" | "REV", _) => {}
            (name, Some(card)) => {
                let value = decode(&head, value).ok_or_else(|| invalid("invalid characters in the vCard", line))?;
                if !card.add(name, &head, &value) && ignored.len() < limits::COLUMNS {
                    ignored.insert(name.to_owned());
                }
                if card.cells.iter().any(|cell| cell.len() > limits::ROW_BYTES) {
                    return Err(limits::row_too_long().at(line));
                }
            }
        }
    }
    match card {
        Some(card) => Err(invalid("the vCard has no END:VCARD", card.line)),
        None => Ok((rows, ignored)),
    }
}

/// Appends the continuation lines to `text`, and returns the line after them.
fn unfold(lines: &mut Lines, text: &mut String) -> Result<Option<(u64, String)>, Error> {
    let head = text.split(':').next().unwrap_or_default().to_ascii_uppercase();
    while let Some((number, line)) = lines.read()? {
        if head.contains("QUOTED-PRINTABLE") && text.ends_with('=') {
            text.pop();
            text.push_str(&line);
        } else if !line.starts_with([' ', '\t']) {
            return Ok(Some((number, line)));
        } else if !head.starts_with("PHOTO") {
            text.push_str(&line[1..]);
        }
        if text.len() > limits::ROW_BYTES {
            return Err(limits::row_too_long());
        }
    }
    Ok(None)
}

fn decode(head: &str, value: &str) -> Option<String> {
    if !head.contains("QUOTED-PRINTABLE") || !value.is_ascii() {
        return (!value.contains(MALFORMED)).then(|| value.to_owned());
    }
    let charset = head.split(';').find_map(|parameter| parameter.strip_prefix("CHARSET="));
    let encoding = charset.map_or(Some(UTF_8), |label| Encoding::for_label(label.as_bytes()))?;
    let bytes = quoted_printable::decode(value, ParseMode::Robust).ok()?;
    let text = encoding.decode_without_bom_handling_and_without_replacement(&bytes)?;
    Some(text.replace("\r\n", "\n"))
}

/// The unescaped components of a value.
fn components(value: &str) -> Vec<String> {
    let (mut parts, mut part, mut chars) = (Vec::new(), String::new(), value.chars());
    while let Some(char) = chars.next() {
        match char {
            ';' => parts.push(std::mem::take(&mut part)),
            '\\' => part.extend(chars.next().map(|char| if matches!(char, 'n' | 'N') { '\n' } else { char })),
            _ => part.push(char),
        }
    }
    parts.push(part);
    parts
}

impl Card {
    /// False if no column takes this property.
    fn add(&mut self, name: &str, head: &str, value: &str) -> bool {
        let column = |name: &str| COLUMNS.iter().position(|(property, _)| *property == name);
        let mut parts = components(value);
        let (name, separator) = match name {
            "N" => {
                parts.resize(3, String::new());
                self.structured_name = crm::full_name(&parts[1], &parts[2], &parts[0]);
                return true;
            }
            "FN" if !self.cells[0].is_empty() => return false,
            "TEL" if head.contains("FAX") && !head.contains("VOICE") => ("FAX", " "),
            "TEL" => (name, " "),
            "EMAIL" if column(name).is_some_and(|at| !self.cells[at].is_empty()) => ("EMAIL2", ";"),
            "ADR" | "ORG" => (name, ", "),
            _ => (name, ";"),
        };
        let Some(cell) = column(name).map(|at| &mut self.cells[at]) else {
            return false;
        };
        parts.retain(|part| !part.is_empty());
        if !cell.is_empty() {
            cell.push_str("; ");
        }
        cell.push_str(parts.join(separator).trim_start_matches("tel:"));
        true
    }
}

//! Traces a query result by matching its cells, and the phrases within them, against the stored values that the
//! statement may have read.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;

use jiff::civil::Date;
use rusqlite::Connection;
use serde_json::Value;

use super::Provenance;
use super::scan::{self, SourceValue, normalise};
use crate::ReportingDbError;
use crate::query::{columns_in, is_aggregate, tables_in};
use crate::tables::{Column, Sensitivity, Type};

/// A value shared by more owners than this is treated as a category, such as a region, rather than as personal data.
const OWNERS_MAX: usize = 10;
/// A number with more digits than this may be an identifier, as in number masking.
const STATISTIC_DIGITS_MAX: usize = 6;
/// The longest value that is recognised within a cell.
const PHRASE_WORDS_MAX: usize = 6;
/// Bounds the memory to about 40 MB. A larger result is not traced.
const PHRASES_MAX: usize = 100_000;

/// Where a phrase occurs in the database.
#[derive(Default)]
struct Origin {
    fingerprints: BTreeSet<u64>,
    /// The fingerprints of the occurrences where the phrase is a customer ID. They are kept apart from other values
    /// with the same text.
    ids: BTreeSet<u64>,
    is_plain: bool,
    is_master_data: bool,
}

struct Tracer {
    origins: HashMap<String, Origin>,
    /// The normalised words of the SQL text, including those inside its string literals.
    sql_words: BTreeSet<String>,
    is_aggregate: bool,
}

/// The provenance of a result that was read with names and free text hidden.
pub fn trace(db: &Connection, sql: &str, rows: &[Vec<Value>]) -> Result<Provenance, ReportingDbError> {
    let (mut provenance, mut reads) = (Provenance::default(), Vec::new());
    for table in tables_in(sql) {
        let mut columns = columns_in(sql, table);
        columns.retain(|column| is_visible_text(column));
        for column in columns.iter().filter(|column| column.sensitivity != Sensitivity::Plain) {
            provenance.columns.entry(table.name.to_owned()).or_default().insert(column.name.to_owned());
        }
        reads.push((table, columns));
    }
    if provenance.columns.is_empty() {
        return Ok(provenance);
    }
    let Some(mut tracer) = Tracer::new(sql, rows) else {
        return Ok(Provenance::unknown());
    };
    if tracer.origins.is_empty() {
        return Ok(provenance);
    }
    for (table, columns) in reads {
        scan::values(db, table, &columns, &mut |value| tracer.observe(&value))?;
    }
    scan::master_data(db, &mut |text| {
        if let Some(origin) = tracer.origins.get_mut(text) {
            origin.is_master_data = true;
        }
    })?;
    for row in rows {
        let Some(values) = tracer.personal_values(row) else {
            return Ok(Provenance::unknown());
        };
        provenance.values.extend(values);
    }
    Ok(provenance)
}

impl Tracer {
    fn new(sql: &str, rows: &[Vec<Value>]) -> Option<Self> {
        let mut tracer = Self {
            origins: HashMap::new(),
            sql_words: normalise(sql).split(' ').map(str::to_owned).collect(),
            is_aggregate: is_aggregate(sql),
        };
        for cell in rows.iter().flatten() {
            let Some(text) = tracer.text(cell) else {
                continue;
            };
            let words: Vec<&str> = text.split(' ').filter(|_| !is_number_or_date(cell)).collect();
            for phrase in phrases(&words).map(|(_, phrase)| phrase).chain([text.clone()]) {
                tracer.origins.entry(phrase).or_default();
                if tracer.origins.len() > PHRASES_MAX {
                    return None;
                }
            }
        }
        Some(tracer)
    }

    /// A cell's normalised text, unless it is masked, or is a count or sum.
    fn text(&self, cell: &Value) -> Option<String> {
        let is_long = cell.as_u64().is_some_and(|number| number.to_string().len() > STATISTIC_DIGITS_MAX);
        let text = match cell {
            Value::String(text) => normalise(text),
            Value::Number(number) if is_long || !self.is_aggregate => {
                normalise(number.to_string().trim_end_matches(".0"))
            }
            _ => return None,
        };
        Some(text).filter(|text| !text.is_empty())
    }

    fn observe(&mut self, value: &SourceValue<'_>) {
        let Some(origin) = self.origins.get_mut(&value.text) else {
            return;
        };
        origin.is_plain |= value.owner.is_none();
        if ["customer_id", "merged_from"].contains(&value.column.name) {
            origin.ids.extend(value.fingerprint());
        } else if origin.fingerprints.len() <= OWNERS_MAX {
            origin.fingerprints.extend(value.fingerprint());
        }
    }

    /// The fingerprints behind each personal value of a row; `None` if the row cannot be attributed.
    fn personal_values(&self, row: &[Value]) -> Option<Vec<BTreeSet<u64>>> {
        let (mut values, mut texts, mut ids) = (Vec::new(), Vec::new(), BTreeSet::<u64>::new());
        for cell in row {
            for origin in self.origins_of(cell)? {
                ids.extend(&origin.ids);
                if origin.is_master_data || origin.fingerprints.is_empty() {
                    continue;
                }
                texts.extend(cell.is_string().then_some(&origin.fingerprints));
                values.extend((origin.fingerprints.len() <= OWNERS_MAX).then(|| origin.fingerprints.clone()));
            }
        }
        // In a result that is not aggregated, a combination of shared values can identify a person, so attribute the
        // row to the owners of its rarest value.
        if !self.is_aggregate
            && ids.is_empty()
            && let Some(rarest) = texts.into_iter().min_by_key(|fingerprints| fingerprints.len())
        {
            if rarest.len() > OWNERS_MAX {
                return None;
            }
            ids.extend(rarest);
        }
        values.extend(ids.into_iter().map(|fingerprint| BTreeSet::from([fingerprint])));
        Some(values)
    }

    /// `None` if the cell has text of unknown origin.
    fn origins_of(&self, cell: &Value) -> Option<Vec<&Origin>> {
        let Some(text) = self.text(cell) else {
            return Some(Vec::new());
        };
        let exact = self.origin(&text);
        if exact.is_some() || is_number_or_date(cell) {
            return Some(Vec::from_iter(exact));
        }
        let words: Vec<&str> = text.split(' ').collect();
        let (mut origins, mut matched) = (Vec::new(), BTreeSet::<usize>::new());
        for (span, phrase) in phrases(&words) {
            if let Some(origin) = self.origin(&phrase) {
                origins.push(origin);
                matched.extend(span);
            }
        }
        let rest: String = words
            .iter()
            .enumerate()
            .filter(|(index, word)| !matched.contains(index) && !self.sql_words.contains(**word))
            .map(|(_, word)| *word)
            .collect();
        (rest.len() <= STATISTIC_DIGITS_MAX && rest.bytes().all(|byte| byte.is_ascii_digit())).then_some(origins)
    }

    fn origin(&self, phrase: &str) -> Option<&Origin> {
        self.origins.get(phrase).filter(|origin| {
            origin.is_plain || origin.is_master_data || !origin.fingerprints.is_empty() || !origin.ids.is_empty()
        })
    }
}

fn is_visible_text(column: &Column) -> bool {
    column.kind == Type::Json
        || column.kind == Type::Text && !matches!(column.sensitivity, Sensitivity::Name | Sensitivity::Content)
}

/// True for a number, month, date or time, which is personal only if an owner has exactly that value.
fn is_number_or_date(cell: &Value) -> bool {
    cell.as_str().is_none_or(|text| text.parse::<Date>().is_ok() || format!("{text}-01").parse::<Date>().is_ok())
}

/// The runs of consecutive words, with their positions.
fn phrases<'a>(words: &'a [&'a str]) -> impl Iterator<Item = (Range<usize>, String)> + 'a {
    (1..=PHRASE_WORDS_MAX).flat_map(move |length| {
        words.windows(length).enumerate().map(move |(start, run)| (start..start + length, run.join(" ")))
    })
}

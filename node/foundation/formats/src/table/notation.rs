//! Infers a column's date order or decimal mark: from an option, else from unambiguous cells, else from the site's
//! locale.

use crate::table::cell::excerpt;
use crate::table::date::{self, DateOrder};
use crate::table::{CellFormat, Error, Options, number};

/// Calling codes of countries that write a decimal comma, outside continental Europe.
const DECIMAL_COMMA: [&str; 13] = ["7", "27", "54", "55", "56", "57", "58", "62", "84", "90", "591", "595", "598"];
const EUROPEAN_POINT: [&str; 4] = ["London", "Dublin", "Malta", "Zurich"];

/// Calling codes of countries that write the year first.
const YEAR_FIRST: [&str; 7] = ["36", "46", "81", "82", "86", "370", "886"];

/// Calling codes of countries that write dates with dots. A date with slashes is assumed to be in the local order only
/// if the file's separator or decimal mark is also local.
const DOTTED_DATES: [&str; 13] = ["7", "40", "41", "43", "47", "48", "49", "90", "358", "359", "380", "420", "421"];

/// Sweden writes the year first, but also `3/4 2025`.
const SWEDEN: &str = "46";
/// Switzerland uses both decimal marks, depending on the language.
const SWITZERLAND: &str = "41";

/// The site's country and time zone.
#[derive(Clone, Debug, Default)]
pub struct Locale {
    /// The calling code, such as `49`; empty if unknown.
    pub country: String,
    /// The IANA time zone.
    pub timezone: String,
}

impl Locale {
    /// Normalises one value that is not part of a column: in the local notation if it fits, else in the other.
    pub fn normalize(&self, format: CellFormat, text: &str) -> Option<String> {
        let local = match format {
            CellFormat::Date => self.date_order(text).map(Notation::Date),
            _ => Some(Notation::Decimal(self.decimal_mark())),
        };
        local.into_iter().chain(Notation::candidates(format, self)).find_map(|notation| notation.parse(format, text))
    }

    fn decimal_mark(&self) -> char {
        let is_continental = self.timezone.strip_prefix("Europe/").is_some_and(|city| !EUROPEAN_POINT.contains(&city));
        if is_continental || DECIMAL_COMMA.contains(&self.country.as_str()) { ',' } else { '.' }
    }

    /// The local order for a date formatted like `sample`; `None` if this locale does not use that format.
    fn date_order(&self, sample: &str) -> Option<DateOrder> {
        let country = self.country.as_str();
        if YEAR_FIRST.contains(&country) && date::parse(sample, DateOrder::YearFirst).is_some() {
            Some(DateOrder::YearFirst)
        } else if date_delimiter(sample) == Some('.') {
            Some(DateOrder::DayFirst)
        } else if ["1", "63"].contains(&country) {
            Some(DateOrder::MonthFirst)
        } else if country.is_empty() || YEAR_FIRST.contains(&country) || DOTTED_DATES.contains(&country) {
            None
        } else {
            Some(DateOrder::DayFirst)
        }
    }

    /// The order to assume for a date in a format that is unusual locally, provided that the file's separator and
    /// decimal mark match the site's country.
    fn date_order_of_file(&self, dialect: &Dialect) -> Option<DateOrder> {
        let country = self.country.as_str();
        // Spreadsheets in all of these countries separate with semicolons.
        let is_day_first = DOTTED_DATES.contains(&country) || country == SWEDEN;
        let agrees = dialect.separator == Some(';') || dialect.has_decimal_mark(',');
        let contradicts = dialect.separator == Some(',') || (dialect.has_decimal_mark('.') && country != SWITZERLAND);
        (is_day_first && agrees && !contradicts).then_some(DateOrder::DayFirst)
    }

    /// A hint for encoding detection, which is unreliable on a few short names.
    pub(crate) fn top_level_domain(&self) -> Option<&'static [u8]> {
        let domains = [
            ("7", "ru"),
            ("30", "gr"),
            ("36", "hu"),
            ("48", "pl"),
            ("81", "jp"),
            ("82", "kr"),
            ("86", "cn"),
            ("90", "tr"),
            ("420", "cz"),
            ("886", "tw"),
        ];
        let found = domains.into_iter().find(|(code, _)| *code == self.country);
        found.map(|(_, domain)| domain.as_bytes())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Notation {
    Date(DateOrder),
    Decimal(char),
}

impl Notation {
    fn candidates(format: CellFormat, locale: &Locale) -> Vec<Self> {
        match format {
            CellFormat::Text => Vec::new(),
            CellFormat::Number | CellFormat::Money => vec![Self::Decimal('.'), Self::Decimal(',')],
            CellFormat::Date => {
                let year_first = YEAR_FIRST.contains(&locale.country.as_str()).then_some(DateOrder::YearFirst);
                [DateOrder::DayFirst, DateOrder::MonthFirst].into_iter().chain(year_first).map(Self::Date).collect()
            }
        }
    }

    pub fn parse(self, format: CellFormat, text: &str) -> Option<String> {
        // Full-width digits and punctuation, as typed with a Chinese or Japanese input method.
        let narrow = |wide: char| match wide {
            '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(wide) - 0xfee0).unwrap_or(wide),
            _ => wide,
        };
        let text = &text.chars().map(narrow).collect::<String>();
        match self {
            Self::Date(order) => date::normalize(text, order),
            Self::Decimal(mark) if format == CellFormat::Money => number::amount(text, mark),
            Self::Decimal(mark) => number::parse(text.trim_end_matches('%'), mark),
        }
    }

    pub fn flag(self) -> &'static str {
        match self {
            Self::Date(DateOrder::DayFirst) => "--date-order dmy",
            Self::Date(DateOrder::MonthFirst) => "--date-order mdy",
            Self::Date(DateOrder::YearFirst) => "--date-order ymd",
            Self::Decimal(',') => "--decimal comma",
            Self::Decimal(_) => "--decimal point",
        }
    }
}

/// The character after a date's first number.
fn date_delimiter(text: &str) -> Option<char> {
    text.chars().skip_while(|char| !char.is_numeric()).find(|char| !char.is_numeric())
}

/// File-wide evidence about the notation.
pub(crate) struct Dialect {
    separator: Option<char>,
    /// [`Evidence::proven`] of all columns.
    proven: Vec<(Notation, Option<char>)>,
}

impl Dialect {
    pub fn new<'e>(separator: Option<char>, columns: impl Iterator<Item = &'e Evidence>, options: &Options) -> Self {
        let explicit = options.decimal_mark.map(|mark| (Notation::Decimal(mark), None));
        let proven = columns.flat_map(|column| &column.proven).copied();
        Self { separator, proven: proven.chain(explicit).collect() }
    }

    fn has_decimal_mark(&self, mark: char) -> bool {
        self.proven.contains(&(Notation::Decimal(mark), None))
    }

    /// The notation to assume for `sample`, and the reason.
    fn assume(
        &self,
        format: CellFormat,
        sample: &str,
        possible: &[Notation],
        locale: &Locale,
    ) -> Option<(Notation, &'static str)> {
        let country = "the site's country";
        if format != CellFormat::Date {
            return match (locale.decimal_mark(), self.separator) {
                // The separator shows that the file was saved in another locale.
                (',', Some(',')) | ('.', Some(';')) => None,
                (mark, _) => Some((Notation::Decimal(mark), country)),
            };
        }
        // Only dates with the same delimiter count as evidence: `3/22/2025` does not determine the order of `3.4.2025`.
        let is_proven = |order: &Notation| self.proven.contains(&(*order, date_delimiter(sample)));
        let proven: Vec<Notation> = possible.iter().copied().filter(is_proven).collect();
        let local = match proven[..] {
            [only] => return Some((only, "the file's other dates")),
            [] => locale.date_order(sample).or_else(|| locale.date_order_of_file(self)),
            _ => locale.date_order(sample),
        };
        Some((Notation::Date(local?), country))
    }
}

/// One column's evidence about its notation.
pub(crate) struct Evidence {
    format: CellFormat,
    /// Each notation, with the first line that rules it out.
    candidates: Vec<(Notation, Option<u64>)>,
    /// The first cell whose value depends on the notation.
    ambiguous: Option<(u64, String)>,
    /// Each notation that is the only valid interpretation of at least one cell. For dates, it is paired with the
    /// delimiter in the first such cell.
    proven: Vec<(Notation, Option<char>)>,
}

impl Evidence {
    pub fn new(format: CellFormat, locale: &Locale) -> Self {
        let candidates = Notation::candidates(format, locale).into_iter();
        Self {
            format,
            candidates: candidates.map(|notation| (notation, None)).collect(),
            ambiguous: None,
            proven: Vec::new(),
        }
    }

    pub fn add(&mut self, line: u64, text: &str) {
        let readings = self.candidates.iter().map(|(notation, _)| notation.parse(self.format, text));
        let readings: Vec<Option<String>> = readings.collect();
        let Some(first) = readings.iter().flatten().next() else {
            return;
        };
        if readings.iter().flatten().any(|other| other != first) {
            self.ambiguous.get_or_insert_with(|| (line, excerpt(text)));
        }
        let is_unambiguous = readings.iter().flatten().count() == 1;
        for ((notation, excluded), reading) in self.candidates.iter_mut().zip(&readings) {
            if reading.is_none() {
                excluded.get_or_insert(line);
            } else if is_unambiguous && self.proven.iter().all(|(known, _)| *known != *notation) {
                let delimiter = date_delimiter(text).filter(|_| self.format == CellFormat::Date);
                self.proven.push((*notation, delimiter));
            }
        }
    }

    /// A notation that fits every cell.
    pub fn first_possible(&self) -> Option<Notation> {
        let found = self.candidates.iter().find(|(_, excluded)| excluded.is_none());
        found.map(|(notation, _)| *notation)
    }

    /// The column's notation; `None` if no cell depends on one. An assumption is added to `notes`.
    pub fn resolve(
        &self,
        location: &str,
        options: &Options,
        dialect: &Dialect,
        notes: &mut Vec<String>,
    ) -> Result<Option<Notation>, Error> {
        let (explicit, subject) = match self.format {
            CellFormat::Text => return Ok(None),
            CellFormat::Date => (options.date_order.map(Notation::Date), "the order of day and month"),
            CellFormat::Number | CellFormat::Money => (options.decimal_mark.map(Notation::Decimal), "the decimal mark"),
        };
        let (None, Some((line, sample))) = (explicit, &self.ambiguous) else {
            return Ok(explicit);
        };
        let possible = self.candidates.iter().filter(|(_, excluded)| excluded.is_none());
        let possible: Vec<Notation> = possible.map(|(notation, _)| *notation).collect();
        if let [only] = possible[..] {
            return Ok(Some(only));
        }
        let assumed = dialect.assume(self.format, sample, &possible, &options.locale);
        let mut what = format!("{location}: {subject} in \"{sample}\" is ambiguous");
        if let Some((notation, reason)) = assumed.filter(|(notation, _)| possible.contains(notation)) {
            notes.push(format!("line {line}, {what}; assuming {} from {reason}", notation.flag()));
            return Ok(Some(notation));
        }
        if let [(_, Some(first_line)), (_, Some(second_line)), ..] = self.candidates[..]
            && first_line != second_line
        {
            what = format!(
                "{what}, because lines {} and {} disagree",
                first_line.min(second_line),
                first_line.max(second_line)
            );
        }
        let flags: Vec<&str> = self.candidates.iter().map(|(notation, _)| notation.flag()).collect();
        let example = if self.format == CellFormat::Date { "2026-03-04" } else { "1299.00" };
        Err(Error::new(what, format!("use {}, or write the values like {example}", flags.join(" or "))).at(*line))
    }
}

//! Opens site tables and uploaded imports with the shared table reader.

use strowger_api::CustomerReject;
use strowger_formats::table::{Error, Locale, Options, Row, Schema, Source, Table, pbx};
use strowger_model::site::Site;
use strowger_platform::operator_error::{OperatorError, code};

/// A CSV file or workbook.
#[derive(Clone, Copy, Debug)]
pub struct Sheet<'s> {
    /// The file name, for messages.
    pub file: &'s str,
    pub bytes: &'s [u8],
    /// The original line numbers of the data rows, if a client converted the file.
    pub lines: &'s [u64],
}

#[derive(Debug)]
pub struct InvalidSheet {
    /// The first error.
    pub error: Box<OperatorError>,
    /// Every invalid row; empty if the error concerns the whole table.
    pub rows: Vec<CustomerReject>,
}

impl From<OperatorError> for InvalidSheet {
    fn from(error: OperatorError) -> Self {
        Self { error: Box::new(error), rows: Vec::new() }
    }
}

impl From<InvalidSheet> for OperatorError {
    fn from(invalid: InvalidSheet) -> Self {
        *invalid.error
    }
}

impl<'s> Sheet<'s> {
    pub fn new(file: &'s str, bytes: &'s [u8]) -> Self {
        Self { file, bytes, lines: &[] }
    }

    /// Parses up to `limit` rows with `read`. Also returns warnings about ignored columns and any assumptions that the
    /// table reader made.
    pub(crate) fn read<T>(
        self,
        site: &Site,
        schema: &Schema,
        require: fn(&Table) -> Result<(), Error>,
        limit: usize,
        mut read: impl FnMut(&Table, &Row) -> Result<T, Error>,
    ) -> Result<(Vec<T>, Vec<String>), InvalidSheet> {
        let locale = Locale { country: site.numbering.country.clone(), timezone: site.timezone.clone() };
        let options = Options { locale, ..Options::default() };
        let table = Table::open(&Source::from(self.bytes), schema, &options).map_err(|error| self.to_error(error))?;
        require(&table).map_err(|error| self.to_error(error))?;
        let (mut values, mut rows, mut first) = (Vec::new(), Vec::new(), None);
        for (index, row) in table.rows().enumerate() {
            let mut row = row.map_err(|error| self.to_error(error))?;
            let original = usize::try_from(row.line).ok().and_then(|line| self.lines.get(line.checked_sub(2)?));
            row.line = original.copied().unwrap_or(row.line);
            if index == limit {
                let error = Error::new(format!("too many rows: more than {limit}"), "shorten or split the file");
                return Err(self.to_error(error.at(row.line)).into());
            }
            match pbx::check_row(&row).and_then(|()| read(&table, &row)) {
                Ok(value) => values.push(value),
                Err(error) => {
                    rows.push(CustomerReject { line: row.line, reason: format!("{}; {}", error.what, error.next) });
                    first.get_or_insert(error.at(row.line));
                }
            }
        }
        match first {
            Some(error) => Err(InvalidSheet { error: Box::new(self.to_error(error)), rows }),
            None => Ok((values, self.warnings(&table))),
        }
    }

    /// Converts a table error, dropping hints about CLI flags that do not apply here.
    fn to_error(self, error: Error) -> OperatorError {
        let location = error.location(self.file);
        let next = match error.next.split_once(", or ") {
            Some((next, flag)) if flag.contains("--map") => next,
            _ if error.next.contains("--sheet") => "hide or remove one of them",
            _ => error.next.as_str(),
        };
        OperatorError::new(code::SITE_CSV, error.what, next).at(location)
    }

    fn warnings(self, table: &Table) -> Vec<String> {
        let ignored = table.ignored().join(", ");
        let ignored = (!ignored.is_empty()).then(|| format!("ignored columns: {ignored}"));
        let notes = table.notes.iter().map(|note| match note.rsplit_once("; ") {
            Some((note, flag)) if flag.contains("--") => note.to_owned(),
            _ => note.clone(),
        });
        ignored.into_iter().chain(notes).map(|note| format!("{}: {note}", self.file)).collect()
    }
}

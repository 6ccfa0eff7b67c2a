//! Matches a table's headings to the fields that an import expects.

use crate::table::Error;

/// How a field's cells are normalised.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CellFormat {
    /// Kept as written.
    #[default]
    Text,
    /// To a number with a decimal point.
    Number,
    /// Like `Number`, with the currency removed.
    Money,
    /// To ISO 8601.
    Date,
}

/// A value that an import expects.
#[derive(Clone, Debug, Default)]
pub struct Field {
    /// Its name, which is also its preferred heading.
    pub name: String,
    /// Other headings, in order of preference.
    pub synonyms: Vec<String>,
    /// How its cells are normalised.
    pub format: CellFormat,
    /// Whether several columns may supply it.
    pub repeats: bool,
    /// Whether cells are kept as written even if they look like a formula guard or a spreadsheet error. Passwords need
    /// this.
    pub is_verbatim: bool,
    /// Whether its columns are headed by dates, as in a roster. These headings are normalised like a date column.
    pub has_date_headings: bool,
    /// A predicate that matches further headings, after they are normalised by [`fold`].
    pub pattern: Option<fn(&str) -> bool>,
}

impl Field {
    /// A text field. `synonyms` are separated by spaces, and compared after [`fold`].
    pub fn new(name: &str, synonyms: &str) -> Self {
        Self {
            name: name.to_owned(),
            synonyms: synonyms.split_whitespace().map(str::to_owned).collect(),
            ..Self::default()
        }
    }

    /// Takes the field from every matching column.
    #[must_use]
    pub fn repeated(self) -> Self {
        Self { repeats: true, ..self }
    }

    #[must_use]
    pub fn with_format(self, format: CellFormat) -> Self {
        Self { format, ..self }
    }

    /// How well a heading matches; lower is better, and 0 is the name itself.
    fn rank(&self, heading: &str) -> Option<usize> {
        if heading.to_lowercase() == self.name.to_lowercase() {
            return Some(0);
        }
        let folded = Some(fold(heading)).filter(|folded| !folded.is_empty())?;
        let mut known = std::iter::once(&self.name).chain(&self.synonyms);
        let rank = known.position(|known| fold(known) == folded).map(|rank| rank + 1);
        rank.or_else(|| self.pattern?(&folded).then_some(usize::MAX))
    }
}

/// Revises the fields that the headings were matched to.
type Adjust = fn(&[String], &mut [Option<String>]);

/// The fields of one kind of table.
#[derive(Clone, Debug, Default)]
pub struct Schema {
    /// The fields. If a heading matches two equally well, the first wins.
    pub fields: Vec<Field>,
    /// Whether any other column becomes a field named after its heading, instead of being ignored.
    pub keeps_unknown: bool,
    /// Adjusts the matched fields where one column's meaning depends on others. `--map` overrides it.
    pub adjust: Option<Adjust>,
}

impl Schema {
    /// A schema that ignores other columns.
    pub fn new(fields: impl IntoIterator<Item = Field>) -> Self {
        Self { fields: fields.into_iter().collect(), ..Self::default() }
    }

    /// The field that this heading or name stands for.
    pub fn find(&self, heading: &str) -> Option<&Field> {
        let ranked = self.fields.iter().filter_map(|field| Some((field.rank(heading)?, field)));
        ranked.min_by_key(|(rank, _)| *rank).map(|(_, field)| field)
    }

    /// The field of each column; `None` for ignored ones. `map` is as in [`crate::table::Options::map`].
    pub(crate) fn resolve(&self, headings: &[String], map: &[(String, String)]) -> Result<Vec<Option<String>>, Error> {
        let mapped = map.iter().map(|(column, field)| Ok((column_index(headings, column)?, self.target_field(field)?)));
        let mapped: Vec<(usize, Option<String>)> = mapped.collect::<Result<_, Error>>()?;
        let is_mapped = |name: &str| mapped.iter().any(|(_, target)| target.as_deref() == Some(name));
        let mut fields: Vec<Option<String>> = vec![None; headings.len()];
        let mut matches = Vec::new();
        for (index, heading) in headings.iter().enumerate() {
            if mapped.iter().all(|(column, _)| *column != index) && !heading.is_empty() {
                fields[index] = (self.keeps_unknown && !is_mapped(heading)).then(|| heading.clone());
                matches.extend(self.find(heading).map(|field| (field.rank(heading), index, field)));
            }
        }
        for (rank, index, field) in &matches {
            // Equally good matches are both assigned, and reported as duplicates below.
            let has_better_match = matches.iter().any(|(better, _, other)| other.name == field.name && better < rank);
            if field.repeats || !(has_better_match || is_mapped(&field.name)) {
                fields[*index] = Some(field.name.clone());
            }
        }
        if let Some(adjust) = self.adjust {
            adjust(headings, &mut fields);
        }
        for (column, target) in mapped {
            fields[column] = target;
        }
        for (index, name) in fields.iter().enumerate().filter(|(_, name)| name.is_some()) {
            let repeats = self.fields.iter().any(|field| field.repeats && Some(&field.name) == name.as_ref());
            if !repeats && fields[..index].contains(name) {
                let next = format!("rename or remove it, or ignore it with --map {}=-", index + 1);
                return Err(Error::new(format!("duplicate column \"{}\"", headings[index]), next));
            }
        }
        Ok(fields)
    }

    fn target_field(&self, name: &str) -> Result<Option<String>, Error> {
        match self.find(name) {
            _ if matches!(name, "" | "-") => Ok(None),
            Some(field) => Ok(Some(field.name.clone())),
            None if self.keeps_unknown => Ok(Some(name.to_owned())),
            None => {
                let names: Vec<&str> = self.fields.iter().map(|field| field.name.as_str()).collect();
                let next = format!("use one of {}, or - to ignore the column", names.join(", "));
                Err(Error::new(format!("--map: unknown field \"{name}\""), next))
            }
        }
    }
}

fn column_index(headings: &[String], column: &str) -> Result<usize, Error> {
    let exact = headings.iter().position(|heading| heading == column);
    let folded = || headings.iter().position(|heading| fold(heading) == fold(column));
    let numbered = || column.parse::<usize>().ok()?.checked_sub(1).filter(|index| *index < headings.len());
    exact.or_else(folded).or_else(numbered).ok_or_else(|| {
        let next = format!("use a column number, or one of: {}", headings.join(", "));
        Error::new(format!("--map: the file has no column \"{column}\""), next)
    })
}

/// A heading in lower case, without spaces and punctuation.
pub fn fold(heading: &str) -> String {
    heading.chars().filter(|char| char.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

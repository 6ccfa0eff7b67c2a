//! Reads hand-written TOML: every value carries its line, an unknown key is an error that suggests the nearest known
//! one, and a type error names the expected type.
//!
//! Used for the node file and the site file. It avoids serde deliberately: derived types lose the line of well-typed
//! but invalid values, and cannot suggest names.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::ops::Range;

pub use strowger_model::suggestion::nearest;
use strowger_model::toml_error;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::operator_error::OperatorError;

#[derive(Clone, Copy, Debug)]
pub struct TomlErrorCodes {
    pub syntax: &'static str,
    pub unknown: &'static str,
    /// Missing, wrong type, out of range.
    pub value: &'static str,
    /// Given a section and an unknown key that other products use, returns a hint about our equivalent.
    pub foreign_key_hint: fn(&str, &str) -> Option<&'static str>,
}

/// A TOML document, with its file name for messages and its overrides.
#[derive(Debug)]
pub struct TomlSource<'t> {
    file: &'t str,
    text: &'t str,
    codes: TomlErrorCodes,
    /// Byte offset at which each line begins.
    lines: Vec<usize>,
    overrides: &'t [Override<'t>],
    /// The overridable names that have been read so far.
    known_names: RefCell<BTreeSet<String>>,
}

/// A value from an environment variable that overrides the text.
#[derive(Debug)]
pub struct Override<'t> {
    pub variable: &'t str,
    /// `section.key` in lower case.
    pub name: String,
    pub value: Spanned<DeValue<'t>>,
    /// Set when the key is read.
    pub used: Cell<bool>,
}

/// A name and its string value, each with its location.
pub type NamedText = (Located<String>, Located<String>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Located<T> {
    pub value: T,
    /// `file:line`.
    pub location: String,
}

impl<T> Located<T> {
    pub fn with_value<U>(&self, value: U) -> Located<U> {
        Located { value, location: self.location.clone() }
    }
}

impl<'t> TomlSource<'t> {
    pub fn new(file: &'t str, text: &'t str, codes: TomlErrorCodes, overrides: &'t [Override<'t>]) -> Self {
        let breaks = text.bytes().enumerate().filter(|(_, byte)| *byte == b'\n');
        let lines = std::iter::once(0).chain(breaks.map(|(offset, _)| offset + 1)).collect();
        Self { file, text, codes, lines, overrides, known_names: RefCell::default() }
    }

    /// `file:line` of a byte offset.
    pub fn location(&self, offset: usize) -> String {
        let line = self.lines.partition_point(|start| *start <= offset).max(1);
        format!("{}:{line}", self.file)
    }

    /// Parses the text into its root section's entries.
    pub fn parse(&self) -> Result<Spanned<DeTable<'t>>, OperatorError> {
        DeTable::parse(self.text).map_err(|error| {
            let offset = error.span().map(|span: Range<usize>| span.start);
            let what = toml_error::explain_toml_error(self.text, offset, error.message());
            let location = self.location(offset.unwrap_or(0));
            OperatorError::new(self.codes.syntax, what, "correct the TOML syntax").at(location)
        })
    }

    /// Returns an error if an environment variable overrides a key that was never read.
    pub fn finish(&self) -> Result<(), OperatorError> {
        let Some(unused) = self.overrides.iter().find(|item| !item.used.get()) else {
            return Ok(());
        };
        let known_names = self.known_names.borrow();
        let known = known_names.iter().map(String::as_str);
        let error = unknown_key(self.codes.unknown, &unused.name, "the environment", known);
        Err(error.at(unused.variable))
    }
}

/// A value from the document or the environment.
#[derive(Clone, Copy)]
struct RawValue<'d, 't> {
    value: &'d Spanned<DeValue<'t>>,
    variable: Option<&'t str>,
}

/// One table of a document, read key by key. Call [`Section::finish`] at the end: it refuses
/// the keys that were never read.
#[derive(Debug)]
pub struct Section<'d, 't> {
    source: &'d TomlSource<'t>,
    name: String,
    entries: Option<&'d DeTable<'t>>,
    offset: usize,
    known_keys: BTreeSet<&'static str>,
}

impl<'d, 't> Section<'d, 't> {
    /// The section `name` with these entries, which begins at byte `offset`.
    pub fn new(
        source: &'d TomlSource<'t>,
        name: impl Into<String>,
        entries: Option<&'d DeTable<'t>>,
        offset: usize,
    ) -> Self {
        Self { source, name: name.into(), entries, offset, known_keys: BTreeSet::new() }
    }

    /// The section as it is written, such as `[[queue]]`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// `file:line` of a key; `None` if it is absent.
    pub fn key_location(&self, key: &str) -> Option<String> {
        let value = self.entries?.get(key)?;
        Some(self.source.location(value.span().start))
    }

    /// `file:line` of a key, or of this table if the key is absent.
    pub fn location_of(&self, key: &str) -> String {
        self.key_location(key).unwrap_or_else(|| self.location())
    }

    /// A key's string value, without marking the key as read.
    pub fn peek(&self, key: &str) -> Option<&'d str> {
        match self.entries?.get(key)?.get_ref() {
            DeValue::String(text) => Some(text),
            _ => None,
        }
    }

    /// `file:line` of the section's beginning.
    pub fn location(&self) -> String {
        self.source.location(self.offset)
    }

    fn entry(&mut self, key: &'static str) -> Option<RawValue<'d, 't>> {
        self.known_keys.insert(key);
        let source = self.source;
        // Environment variables can override keys within a section, but not whole sections.
        if !source.overrides.is_empty() && self.name.starts_with('[') {
            let name = format!("{}.{key}", self.name.trim_matches(['[', ']']));
            let overriding = source.overrides.iter().find(|item| item.name == name);
            source.known_names.borrow_mut().insert(name);
            if let Some(overriding) = overriding {
                overriding.used.set(true);
                return Some(RawValue { value: &overriding.value, variable: Some(overriding.variable) });
            }
        }
        let value = self.entries.and_then(|entries| entries.get(key))?;
        Some(RawValue { value, variable: None })
    }

    fn locate(&self, found: RawValue<'_, '_>) -> String {
        match found.variable {
            Some(variable) => variable.to_owned(),
            None => self.source.location(found.value.span().start),
        }
    }

    fn value_error(&self, found: RawValue<'_, '_>, what: String, next: String) -> OperatorError {
        OperatorError::new(self.source.codes.value, what, next).at(self.locate(found))
    }

    fn wrong_type(&self, key: &str, expected: &str, found: RawValue<'_, '_>) -> OperatorError {
        let kind = found.value.get_ref().type_str();
        let what = format!("`{key}` in {} has the wrong type ({kind})", self.name);
        self.value_error(found, what, format!("use {expected}"))
    }

    /// A sub-table such as `[node]`.
    pub fn section(&mut self, key: &'static str) -> Result<Option<Section<'d, 't>>, OperatorError> {
        let Some(found) = self.entry(key) else {
            return Ok(None);
        };
        let DeValue::Table(entries) = found.value.get_ref() else {
            return Err(self.wrong_type(key, &format!("[{key}]"), found));
        };
        let name = format!("[{key}]");
        Ok(Some(Section::new(self.source, name, Some(entries), found.value.span().start)))
    }

    /// The entries of an array of tables such as `[[queue]]`.
    pub fn sections(&mut self, key: &'static str) -> Result<Vec<Section<'d, 't>>, OperatorError> {
        let Some(found) = self.entry(key) else {
            return Ok(Vec::new());
        };
        let expected = format!("[[{key}]]");
        let DeValue::Array(items) = found.value.get_ref() else {
            return Err(self.wrong_type(key, &expected, found));
        };
        let mut sections = Vec::with_capacity(items.len());
        for item in items.iter() {
            let DeValue::Table(entries) = item.get_ref() else {
                let item = RawValue { value: item, variable: found.variable };
                return Err(self.wrong_type(key, &expected, item));
            };
            let start = item.span().start;
            sections.push(Section::new(self.source, expected.clone(), Some(entries), start));
        }
        Ok(sections)
    }

    pub fn text(&mut self, key: &'static str) -> Result<Option<Located<String>>, OperatorError> {
        let Some(found) = self.entry(key) else {
            return Ok(None);
        };
        match found.value.get_ref() {
            DeValue::String(text) => Ok(Some(self.located(found, text.to_string()))),
            _ => Err(self.wrong_type(key, &format!("{key} = \"…\""), found)),
        }
    }

    /// A required string.
    pub fn required(&mut self, key: &'static str) -> Result<Located<String>, OperatorError> {
        self.text(key)?.ok_or_else(|| {
            OperatorError::new(
                self.source.codes.value,
                format!("{} is missing `{key}`", self.name),
                format!("add {key} = \"…\""),
            )
            .at(self.location())
        })
    }

    /// An integer within `range`.
    pub fn number(
        &mut self,
        key: &'static str,
        range: std::ops::RangeInclusive<u64>,
    ) -> Result<Option<Located<u64>>, OperatorError> {
        let Some(found) = self.entry(key) else {
            return Ok(None);
        };
        let DeValue::Integer(digits) = found.value.get_ref() else {
            return Err(self.wrong_type(key, &format!("{key} = an integer"), found));
        };
        let number = i128::from_str_radix(digits.as_str(), digits.radix()).ok();
        match number.and_then(|number| u64::try_from(number).ok()) {
            Some(number) if range.contains(&number) => Ok(Some(self.located(found, number))),
            _ => Err(self.value_error(
                found,
                format!("`{key}` in {} is out of range: {}", self.name, digits.as_str()),
                format!("use {} to {}", range.start(), range.end()),
            )),
        }
    }

    /// A percentage with at most one decimal, in thousandths.
    pub fn permille(&mut self, key: &'static str) -> Result<Option<u64>, OperatorError> {
        let Some(found) = self.entry(key) else {
            return Ok(None);
        };
        let text = match found.value.get_ref() {
            DeValue::Integer(digits) if digits.radix() == 10 => digits.as_str(),
            DeValue::Float(digits) => digits.as_str(),
            _ => return Err(self.wrong_type(key, &format!("{key} = a number"), found)),
        };
        let (whole, decimals) = text.split_once('.').unwrap_or((text, ""));
        let tenths = decimals.trim_end_matches('0');
        match format!("{whole}{tenths:0<1}").parse::<u64>() {
            Ok(permille) if permille <= 1_000 && tenths.len() <= 1 => Ok(Some(permille)),
            _ => Err(self.value_error(
                found,
                format!("`{key}` in {} is out of range: {text}", self.name),
                "use 0 to 100, with at most one decimal".to_owned(),
            )),
        }
    }

    /// A table of integers within `range`, such as `skills = {lang = 3}`.
    pub fn levels(
        &mut self,
        key: &'static str,
        range: std::ops::RangeInclusive<u64>,
    ) -> Result<Vec<(Located<String>, u64)>, OperatorError> {
        let expected = format!("{key} = {{name = {}, …}}", range.end());
        let mut levels = Vec::new();
        for (name, found) in self.named_entries(key, &expected)? {
            let DeValue::Integer(digits) = found.value.get_ref() else {
                return Err(self.wrong_type(key, &expected, found));
            };
            let level = u64::from_str_radix(digits.as_str(), digits.radix()).ok();
            let level = level.filter(|level| range.contains(level)).ok_or_else(|| {
                let what = format!("`{}` in {key} has the invalid value {}", name.value, digits.as_str());
                let next = format!("use {} to {}", range.start(), range.end());
                self.value_error(found, what, next)
            })?;
            levels.push((name, level));
        }
        Ok(levels)
    }

    /// A table of strings, such as `keys = {1 = "queue:main"}`.
    pub fn named_texts(&mut self, key: &'static str) -> Result<Vec<NamedText>, OperatorError> {
        let expected = format!("{key} = {{name = \"…\", …}}");
        let mut texts = Vec::new();
        for (name, found) in self.named_entries(key, &expected)? {
            let DeValue::String(text) = found.value.get_ref() else {
                return Err(self.wrong_type(key, &expected, found));
            };
            texts.push((name, self.located(found, text.to_string())));
        }
        Ok(texts)
    }

    pub fn flag(&mut self, key: &'static str) -> Result<Option<bool>, OperatorError> {
        let Some(found) = self.entry(key) else {
            return Ok(None);
        };
        match found.value.get_ref() {
            DeValue::Boolean(flag) => Ok(Some(*flag)),
            _ => Err(self.wrong_type(key, &format!("{key} = true or false"), found)),
        }
    }

    pub fn texts(&mut self, key: &'static str) -> Result<Option<Vec<Located<String>>>, OperatorError> {
        let Some(found) = self.entry(key) else {
            return Ok(None);
        };
        let expected = format!("{key} = [\"…\", \"…\"]");
        let DeValue::Array(items) = found.value.get_ref() else {
            return Err(self.wrong_type(key, &expected, found));
        };
        let mut texts = Vec::with_capacity(items.len());
        for item in items.iter() {
            let item = RawValue { value: item, variable: found.variable };
            match item.value.get_ref() {
                DeValue::String(text) => texts.push(self.located(item, text.to_string())),
                _ => return Err(self.wrong_type(key, &expected, item)),
            }
        }
        Ok(Some(texts))
    }

    /// One date or a list of dates, quoted or not, as text. Empty if the key is absent.
    ///
    /// # Errors
    /// If the list is empty, or a value is neither a string nor a TOML date.
    pub fn dates(&mut self, key: &'static str) -> Result<Vec<Located<String>>, OperatorError> {
        let Some(found) = self.entry(key) else {
            return Ok(Vec::new());
        };
        let items = match found.value.get_ref() {
            DeValue::Array(items) if !items.is_empty() => items.iter().collect(),
            _ => vec![found.value],
        };
        let dates = items.into_iter().map(|value| {
            let item = RawValue { value, ..found };
            match item.value.get_ref() {
                DeValue::String(text) => Ok(self.located(item, text.to_string())),
                DeValue::Datetime(date) if date.time.is_none() => Ok(self.located(item, date.to_string())),
                _ => Err(self.wrong_type(key, "one or more dates, such as 2027-01-01", item)),
            }
        });
        dates.collect()
    }

    /// Refuses the keys that were never read.
    pub fn finish(mut self) -> Result<(), OperatorError> {
        self.allow_only([])
    }

    /// Refuses any key that has not been read and is not in `names`.
    pub fn allow_only(&mut self, names: impl IntoIterator<Item = &'static str>) -> Result<(), OperatorError> {
        self.unknown_keys(names).into_iter().next().map_or(Ok(()), Err)
    }

    /// An [`OperatorError`] for each key that has not been read and is not in `names`, in document order.
    pub fn unknown_keys(&mut self, names: impl IntoIterator<Item = &'static str>) -> Vec<OperatorError> {
        self.known_keys.extend(names);
        let entries = self.entries.into_iter().flat_map(|entries| entries.iter());
        let keys = entries.map(|(key, _)| key);
        let mut unknown: Vec<_> = keys.filter(|key| !self.known_keys.contains(key.get_ref().as_ref())).collect();
        unknown.sort_by_key(|key| key.span().start);
        let to_error = |key: &Spanned<std::borrow::Cow<'_, str>>| {
            let (codes, name) = (self.source.codes, &**key.get_ref());
            let known = self.known_keys.iter().copied();
            let mut error = unknown_key(codes.unknown, name, &self.name, known);
            if let Some(hint) = (codes.foreign_key_hint)(&self.name, name) {
                hint.clone_into(&mut error.next);
            }
            error.at(self.source.location(key.span().start))
        };
        unknown.into_iter().map(to_error).collect()
    }

    /// The entries of the table at `key`; none if the key is absent.
    fn named_entries(
        &mut self,
        key: &'static str,
        expected: &str,
    ) -> Result<Vec<(Located<String>, RawValue<'d, 't>)>, OperatorError> {
        let Some(found) = self.entry(key) else {
            return Ok(Vec::new());
        };
        let DeValue::Table(entries) = found.value.get_ref() else {
            return Err(self.wrong_type(key, expected, found));
        };
        let named = entries.iter().map(|(name, value)| {
            let name = Located { value: name.get_ref().to_string(), location: self.source.location(name.span().start) };
            let variable = None;
            (name, RawValue { value, variable })
        });
        Ok(named.collect())
    }

    fn located<T>(&self, found: RawValue<'_, '_>, value: T) -> Located<T> {
        Located { value, location: self.locate(found) }
    }
}

/// The error for an unknown key, suggesting the nearest known one.
pub fn unknown_key<'k>(
    code: &'static str,
    key: &str,
    section: &str,
    known: impl Iterator<Item = &'k str> + Clone,
) -> OperatorError {
    let next = match nearest(key, known.clone()) {
        Some(near) => format!("did you mean `{near}`?"),
        None => format!("valid keys: {}", known.collect::<Vec<_>>().join(", ")),
    };
    OperatorError::new(code, format!("unknown key `{key}` in {section}"), next)
}

#[cfg(test)]
mod tests {
    use super::*;

    const CODES: TomlErrorCodes = TomlErrorCodes {
        syntax: "SW0201",
        unknown: "SW0202",
        value: "SW0203",
        foreign_key_hint: |_, key| (key == "colour").then_some("write `color`"),
    };

    fn source(text: &str) -> TomlSource<'_> {
        TomlSource::new("f.toml", text, CODES, &[])
    }

    #[test]
    fn foreign_keys_get_a_hint() {
        let text = "[queue]\ncolour = 3\n";
        let parsed = source(text);
        let root = parsed.parse().expect("toml");
        let mut root = Section::new(&parsed, "the file", Some(root.get_ref()), 0);
        let queue = root.section("queue").expect("table").expect("present");
        let error = queue.finish().expect_err("unknown key").to_string();
        assert!(error.contains("`colour` in [queue]; write `color`"), "{error}");
    }

    #[test]
    fn errors_carry_file_and_line() {
        let text = "[queue]\nname = \"a\"\nring = 3\n";
        let parsed = source(text);
        let root = parsed.parse().expect("toml");
        let mut root = Section::new(&parsed, "the file", Some(root.get_ref()), 0);
        let mut queue = root.section("queue").expect("table").expect("present");
        queue.required("name").expect("present");
        queue.number("ring_s", 1..=9).expect("absent");
        let error = queue.finish().expect_err("unknown key");
        assert_eq!(error.to_string(), "SW0202 f.toml:3: unknown key `ring` in [queue]; did you mean `ring_s`?");
        assert_eq!(source("a = = 1").parse().expect_err("syntax").code, "SW0201");
    }

    #[test]
    fn type_and_range_errors_state_expected_value() {
        let text = "a = 5\nb = \"x\"\nc = [1]\nd = 0x_\n";
        assert!(source(text).parse().is_err(), "an empty hexadecimal number is invalid TOML");
        let text = "a = 5\nb = \"x\"\nc = [1]\nd = 0xff\n";
        let parsed = source(text);
        let root = parsed.parse().expect("toml");
        let mut root = Section::new(&parsed, "the file", Some(root.get_ref()), 0);
        let error = root.number("a", 6..=9).expect_err("range");
        assert_eq!(error.to_string(), "SW0203 f.toml:1: `a` in the file is out of range: 5; use 6 to 9");
        assert_eq!(root.number("b", 0..=9).expect_err("type").location.as_deref(), Some("f.toml:2"));
        assert!(root.texts("c").is_err());
        assert_eq!(root.number("d", 0..=300).expect("hex").map(|d| d.value), Some(255));
        root.finish().expect("all keys were read");
    }
}

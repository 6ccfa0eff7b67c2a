//! The extensions of a new site: ranges, or a table that another exchange has exported.

use std::collections::BTreeSet;
use std::path::Path;

use super::super::site::read_limited;
use super::misused;
use crate::error::Failure;
use crate::limits;

/// The phones of the company.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct People {
    /// Ranges of extensions whose passwords are still to be made.
    pub(super) ranges: Vec<String>,
    /// Extensions of a table, in its order.
    pub(super) listed: Vec<Person>,
}

/// A line of the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Person {
    pub(super) extension: String,
    /// Name of the person; may be empty.
    pub(super) name: String,
    /// Password of the phone; may be empty.
    secret: String,
}

/// Extensions that count up, such as `b000-b099`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Run<'r> {
    prefix: &'r str,
    width: usize,
    first: u64,
    last: u64,
}

impl<'r> Run<'r> {
    /// Reads a range, or a single extension.
    pub(super) fn of(range: &'r str) -> Option<Self> {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        let (prefix, from) = split(first)?;
        let (other, to) = split(last)?;
        let run = Self {
            prefix,
            width: from.len(),
            first: from.parse().ok()?,
            last: to.parse().ok()?,
        };
        let fits = prefix == other && from.len() == to.len() && run.first <= run.last;
        fits.then_some(run)
    }

    fn has(self, name: &str) -> bool {
        let digits = name.strip_prefix(self.prefix);
        let digits = digits.filter(|digits| digits.len() == self.width);
        let number = digits.and_then(|digits| digits.parse::<u64>().ok());
        number.is_some_and(|number| (self.first..=self.last).contains(&number))
    }

    fn names(self) -> impl Iterator<Item = String> + use<'r> {
        let Self { prefix, width, .. } = self;
        (self.first..=self.last).map(move |number| format!("{prefix}{number:0width$}"))
    }
}

/// Letters and trailing digits.
fn split(name: &str) -> Option<(&str, &str)> {
    let name = name.trim();
    let digits = name.bytes().rev().take_while(u8::is_ascii_digit).count();
    let plain = |one: char| one.is_alphanumeric() || "._".contains(one);
    (digits > 0 && name.chars().all(plain)).then(|| name.split_at(name.len() - digits))
}

impl People {
    /// Ranges with commas between them, or the name of a table.
    pub(super) fn of(text: &str) -> Result<Self, Failure> {
        let path = Path::new(text.trim());
        let ending = path.extension().unwrap_or_default();
        if ending.eq_ignore_ascii_case("csv") {
            return Self::read(path);
        }
        Self::ranges(&super::parts(text))
    }

    fn ranges(ranges: &[String]) -> Result<Self, Failure> {
        for range in ranges {
            if Run::of(range).is_none() {
                let what = format!("invalid extension range \"{range}\"");
                let next = "use a range such as 1001-1020, or a file such as phones.csv";
                return Err(misused(what, next));
            }
        }
        Ok(Self {
            ranges: ranges.iter().map(|range| range.trim().to_owned()).collect(),
            listed: Vec::new(),
        })
    }

    /// Reads a table with the column `extension`, and `name` and `secret` if there are any.
    pub(super) fn read(path: &Path) -> Result<Self, Failure> {
        let wrong = |what: String, line: Option<u64>| {
            let file = path.display();
            Failure::Site {
                what,
                place: line.map_or_else(|| file.to_string(), |line| format!("{file}:{line}")),
            }
        };
        let bytes = read_limited(path, limits::EXTENSIONS_BYTES_MAX)
            .map_err(|why| wrong(format!("cannot read the file: {why}"), None))?;
        let not_utf8 = "invalid UTF-8; save the file as CSV UTF-8";
        let text = String::from_utf8(bytes).map_err(|_| wrong(not_utf8.into(), None))?;
        let text = text.trim_start_matches('\u{feff}');
        let heading = text.lines().next().unwrap_or_default();
        // Excel in some languages saves tables with semicolons.
        let is_german = heading.matches(';').count() > heading.matches(',').count();
        let mut reader = csv::ReaderBuilder::new()
            .delimiter(if is_german { b';' } else { b',' })
            .flexible(true)
            .from_reader(text.as_bytes());
        let heads = reader
            .headers()
            .map_err(|error| wrong(error.to_string(), Some(1)))?;
        let column = |name: &str| {
            let mut heads = heads.iter();
            heads.position(|head| head.trim().eq_ignore_ascii_case(name))
        };
        let (name, secret, password) = (column("name"), column("secret"), column("password"));
        let Some(extension) = column("extension") else {
            return Err(wrong("missing column: extension".into(), Some(1)));
        };
        let (mut listed, mut known) = (Vec::new(), BTreeSet::new());
        for row in reader.records() {
            let row = row.map_err(|error| wrong(error.to_string(), None))?;
            let line = row.position().map(csv::Position::line);
            let field = |column: Option<usize>| {
                let field = column.and_then(|column| row.get(column));
                field.unwrap_or_default().trim().to_owned()
            };
            let secrets = [field(secret), field(password)];
            let person = Person {
                extension: field(Some(extension)),
                name: field(name),
                secret: secrets
                    .into_iter()
                    .find(|secret| !secret.is_empty())
                    .unwrap_or_default(),
            };
            check(&person, &known).map_err(|what| wrong(what, line))?;
            known.insert(person.extension.clone());
            listed.push(person);
        }
        if listed.is_empty() {
            return Err(wrong("the file has no extensions".into(), None));
        }
        Ok(Self {
            ranges: runs(
                listed
                    .iter()
                    .filter(|person: &&Person| person.secret.is_empty()),
            ),
            listed,
        })
    }

    /// True if this is one of the extensions.
    pub(super) fn has(&self, number: &str) -> bool {
        let in_range = |range: &String| Run::of(range).is_some_and(|run| run.has(number));
        self.listed.iter().any(|person| person.extension == number)
            || self.ranges.iter().any(in_range)
    }

    /// True if the passwords of some phones are known.
    pub(super) fn has_passwords(&self) -> bool {
        self.listed.iter().any(|person| !person.secret.is_empty())
    }

    /// The first extensions, each with the name of the person if it is known.
    pub(super) fn first(&self, count: usize) -> Vec<(String, &str)> {
        if !self.listed.is_empty() {
            let people = self.listed.iter().take(count);
            return people
                .map(|person| (person.extension.clone(), person.name.as_str()))
                .collect();
        }
        let runs = self.ranges.iter().filter_map(|range| Run::of(range));
        let names = runs.flat_map(Run::names).take(count);
        names.map(|extension| (extension, "")).collect()
    }

    /// The name of the person at an extension of the table, if it has one.
    pub(super) fn name_of(&self, extension: &str) -> Option<&str> {
        let mut people = self.listed.iter();
        let person = people.find(|person| person.extension == extension)?;
        Some(person.name.as_str()).filter(|name| !name.is_empty())
    }

    /// The known passwords as a table for the site, with names if there are any; `None` without
    /// passwords.
    pub(super) fn table(&self) -> Result<Option<String>, Failure> {
        if !self.has_passwords() {
            return Ok(None);
        }
        let mut csv = csv::Writer::from_writer(Vec::new());
        let failed = || misused("cannot write the passwords", "check the extensions file");
        let known = || {
            let people = self.listed.iter();
            people.filter(|person| !person.secret.is_empty())
        };
        let has_names = known().any(|person| !person.name.is_empty());
        let columns = if has_names { 3 } else { 2 };
        let rows = known().map(|person| [&*person.extension, &*person.secret, &*person.name]);
        let head = ["extension", "password", "name"];
        for row in [head].into_iter().chain(rows) {
            let row = row.iter().take(columns);
            csv.write_record(row).map_err(|_| failed())?;
        }
        let bytes = csv.into_inner().map_err(|_| failed())?;
        String::from_utf8(bytes).map(Some).map_err(|_| failed())
    }
}

fn check(person: &Person, before: &BTreeSet<String>) -> Result<(), String> {
    let Person {
        extension,
        name,
        secret,
    } = person;
    if super::named("extension", extension).is_err() {
        return Err(format!("invalid extension \"{extension}\""));
    }
    if before.contains(extension) {
        return Err(format!("duplicate extension {extension}"));
    }
    if before.len() >= limits::NEW_EXTENSIONS_MAX {
        return Err(format!(
            "more than {} extensions",
            limits::NEW_EXTENSIONS_MAX
        ));
    }
    for (what, text) in [("password", secret), ("name", name)] {
        if text.chars().count() > 64 || text.chars().any(char::is_control) {
            return Err(format!("invalid {what} for extension {extension}"));
        }
    }
    Ok(())
}

/// Extensions as ranges, where they count up. One with a name stands alone.
fn runs<'p>(people: impl Iterator<Item = &'p Person>) -> Vec<String> {
    let mut runs: Vec<(String, String)> = Vec::new();
    let mut was_named = false;
    for person in people {
        let extension = &person.extension;
        let is_alone = was_named || !person.name.is_empty();
        was_named = !person.name.is_empty();
        let follows = |last: &str| {
            let range = format!("{last}-{extension}");
            Run::of(&range).is_some_and(|run| run.last == run.first + 1)
        };
        match runs.last_mut() {
            Some((_, last)) if !is_alone && follows(last) => last.clone_from(extension),
            _ => runs.push((extension.clone(), extension.clone())),
        }
    }
    let run = |(first, last): (String, String)| {
        if first == last {
            first
        } else {
            format!("{first}-{last}")
        }
    };
    runs.into_iter().map(run).collect()
}

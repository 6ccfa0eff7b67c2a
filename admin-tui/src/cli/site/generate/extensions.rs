//! The extensions of a new site: ranges, or a table that another PBX has exported.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use strowger_formats::table::pbx::{self, User};
use strowger_formats::table::{Error, Options, Table};

use crate::cli::pbx::atomic_import;
use crate::cli::table_import;
use crate::error::Failure;

/// Minimum number of digits in a DID.
const DID_DIGITS: usize = 7;

/// The company's extensions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ExtensionRoster {
    /// Extension ranges whose passwords are yet to be generated.
    ranges: Vec<String>,
    /// Extensions read from a table, in order.
    listed: Vec<User>,
    /// Caller IDs other than the main DID, with the extensions that use them.
    pub(super) dids: BTreeMap<String, Vec<String>>,
    /// File name of the imported table. `columns` holds the report lines on column mapping and disabled rows.
    file: String,
    columns: Vec<String>,
}

/// Consecutive extensions, such as `b000-b099`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ExtensionRange<'r> {
    prefix: &'r str,
    width: usize,
    first: u64,
    last: u64,
}

impl<'r> ExtensionRange<'r> {
    /// Parses a range or a single extension.
    pub(super) fn parse(range: &'r str) -> Option<Self> {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        let (prefix, from) = split_trailing_digits(first)?;
        let (other, to) = split_trailing_digits(last)?;
        let parsed = Self { prefix, width: from.len(), first: from.parse().ok()?, last: to.parse().ok()? };
        let is_valid = prefix == other && from.len() == to.len() && parsed.first <= parsed.last;
        is_valid.then_some(parsed)
    }

    fn contains(self, name: &str) -> bool {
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

/// Splits a name into its prefix and trailing digits.
fn split_trailing_digits(name: &str) -> Option<(&str, &str)> {
    let name = name.trim();
    let digits = name.bytes().rev().take_while(u8::is_ascii_digit).count();
    let plain = |c: char| c.is_alphanumeric() || "._".contains(c);
    (digits > 0 && name.chars().all(plain)).then(|| name.split_at(name.len() - digits))
}

impl ExtensionRoster {
    /// Parses comma-separated ranges, or the path of a table.
    pub(super) fn parse(text: &str, options: &Options) -> Result<Self, Failure> {
        let path = Path::new(text.trim());
        let extension = path.extension().unwrap_or_default();
        if ["csv", "tsv", "txt", "xlsx"].iter().any(|known| extension.eq_ignore_ascii_case(known)) {
            return Self::read(path, options);
        }
        Self::ranges(&super::split_list(text))
    }

    fn ranges(ranges: &[String]) -> Result<Self, Failure> {
        for range in ranges {
            if ExtensionRange::parse(range).is_none() {
                let what = format!("invalid extension range \"{range}\"");
                let next = "use a range such as 1001-1020, or a file such as phones.csv";
                return Err(Failure::usage(what, next));
            }
        }
        Ok(Self { ranges: ranges.iter().map(|range| range.trim().to_owned()).collect(), ..Self::default() })
    }

    /// Reads an extension table, in which passwords are optional.
    pub(super) fn read(path: &Path, options: &Options) -> Result<Self, Failure> {
        let failure = |error| table_import::failure("SW0904", path, error);
        let table = Table::open(&atomic_import::source(path)?, &pbx::extensions(), options).map_err(failure)?;
        table.require(&["extension"]).map_err(failure)?;
        let (mut listed, mut seen) = (Vec::new(), BTreeSet::new());
        let (file, mut columns) = (path.display().to_string(), table.report());
        for row in atomic_import::rows(&table).map_err(failure)? {
            let mut user = User::read(&table, &row).map_err(failure)?;
            if user.is_disabled {
                columns.extend(user.warnings(&file));
                continue;
            }
            user.defer_follow_me();
            validate_extension(&user.extension, &seen).map_err(|error| failure(error.at(row.line)))?;
            seen.insert(user.extension.clone());
            listed.push(user);
        }
        if listed.is_empty() {
            return Err(failure(Error::new("the file has no extensions, or only disabled ones", "add a row for each")));
        }
        Ok(Self { listed, file, columns, ..Self::default() })
    }

    /// Registers each outbound caller ID as a DID, as site validation requires. Caller IDs that are not external
    /// numbers are dropped with a note.
    pub(super) fn assign_dids(&mut self, main: &str) {
        let extensions: BTreeSet<String> = self.listed.iter().map(|user| user.extension.clone()).collect();
        for user in &mut self.listed {
            let Some(caller_id) = user.caller_id.take() else {
                continue;
            };
            let number = super::main_number(Some(&caller_id.replace("(0)", "")), &Self::default()).ok();
            let Some(number) =
                number.filter(|number| significant_digits(number).len() >= DID_DIGITS && !extensions.contains(number))
            else {
                user.notes.push(format!("caller ID \"{caller_id}\" ignored: it is not an external number"));
                continue;
            };
            let mut known = std::iter::once(main).chain(self.dids.keys().map(String::as_str));
            let known = known.find(|known| is_same_did(known, &number));
            let number = known.map_or(number, str::to_owned);
            if number != main {
                self.dids.entry(number.clone()).or_default().push(user.extension.clone());
            }
            user.caller_id = Some(number);
        }
    }

    /// Report lines that describe how the table was read and which settings were not imported.
    pub(super) fn report(&self) -> Vec<String> {
        let mut lines = self.columns.clone();
        lines.extend(self.listed.iter().flat_map(|user| user.warnings(&self.file)));
        if !self.dids.is_empty() {
            lines.push("added a [[number]] for each outbound caller ID; check their targets".to_owned());
        }
        lines
    }

    /// The extensions that are written to the site file instead of the table.
    pub(super) fn inline_ranges(&self) -> Vec<String> {
        [self.ranges.clone(), collapse_into_ranges(self.listed.iter().filter(|user| !needs_table(user)))].concat()
    }

    pub(super) fn contains(&self, number: &str) -> bool {
        let in_range = |range: &String| ExtensionRange::parse(range).is_some_and(|parsed| parsed.contains(number));
        self.listed.iter().any(|user| user.extension == number) || self.ranges.iter().any(in_range)
    }

    /// True if the site needs an extension table.
    pub(super) fn has_table(&self) -> bool {
        self.listed.iter().any(needs_table)
    }

    /// The first `count` extensions, each with its display name if known.
    pub(super) fn first(&self, count: usize) -> Vec<(String, &str)> {
        if !self.listed.is_empty() {
            let users = self.listed.iter().take(count);
            return users.map(|user| (user.extension.clone(), user.name.as_deref().unwrap_or_default())).collect();
        }
        let ranges = self.ranges.iter().filter_map(|range| ExtensionRange::parse(range));
        let names = ranges.flat_map(ExtensionRange::names).take(count);
        names.map(|extension| (extension, "")).collect()
    }

    /// The display name of an extension from the table, if any.
    pub(super) fn name_of(&self, extension: &str) -> Option<&str> {
        let mut users = self.listed.iter();
        let user = users.find(|user| user.extension == extension)?;
        user.name.as_deref()
    }

    /// The site's extension table, if it needs one.
    pub(super) fn table(&self) -> Result<Option<String>, Failure> {
        if !self.has_table() {
            return Ok(None);
        }
        let mut csv = csv::Writer::from_writer(Vec::new());
        let failed = || Failure::usage("cannot write the passwords", "check the extensions file");
        for row in pbx::records(self.listed.iter().filter(|user| needs_table(user))) {
            csv.write_record(row).map_err(|_| failed())?;
        }
        let bytes = csv.into_inner().map_err(|_| failed())?;
        String::from_utf8(bytes).map(Some).map_err(|_| failed())
    }
}

fn needs_table(user: &User) -> bool {
    let has_settings = user.voicemail
        || user.caller_id.is_some()
        || user.pickup.is_some()
        || user.emergency_caller_id.is_some()
        || user.record.is_some()
        || user.is_unlisted;
    // In the site file's `range` key, these characters would be parsed as range syntax.
    user.password.is_some() || has_settings || user.extension.contains(['-', '.'])
}

fn significant_digits(number: &str) -> &str {
    number.trim_start_matches(['+', '0'])
}

/// Whether two numbers differ only in their prefixes and country code.
fn is_same_did(number: &str, other: &str) -> bool {
    let extends = |long: &str, short: &str| {
        let code = significant_digits(long).strip_suffix(significant_digits(short));
        // A number in national format contains no country code, and an E.164 number already has one, so cannot be
        // prefixed with another.
        let is_national = long.starts_with('0') && !long.starts_with("00");
        let may_differ = !is_national && !short.starts_with('+') && short.len() > DID_DIGITS;
        code.is_some_and(|code| code.is_empty() || may_differ && code.len() <= 3)
    };
    extends(number, other) || extends(other, number)
}

fn validate_extension(extension: &str, seen: &BTreeSet<String>) -> Result<(), Error> {
    let invalid = |next: &str| Err(Error::new(format!("invalid extension \"{extension}\""), next));
    if super::validate_name("extension", extension).is_err() {
        return invalid("use letters, digits and . - _ + * #");
    }
    let looks_numeric = extension.starts_with(char::is_numeric)
        && extension.chars().all(|char| char.is_numeric() || "OoIl".contains(char));
    if looks_numeric && !extension.bytes().all(|byte| byte.is_ascii_digit()) {
        return invalid("replace look-alike characters with the digits 0 to 9");
    }
    if seen.contains(extension) {
        return Err(Error::new(format!("duplicate extension {extension}"), "remove one of the rows"));
    }
    pbx::check_new_extension(extension)
}

/// Collapses consecutive extensions into ranges. Named extensions stay separate.
fn collapse_into_ranges<'p>(users: impl Iterator<Item = &'p User>) -> Vec<String> {
    let mut runs: Vec<(String, String)> = Vec::new();
    let mut was_named = false;
    for user in users {
        let extension = &user.extension;
        let is_standalone = was_named || user.name.is_some();
        was_named = user.name.is_some();
        let follows = |last: &str| {
            let range = format!("{last}-{extension}");
            ExtensionRange::parse(&range).is_some_and(|run| run.last == run.first + 1)
        };
        match runs.last_mut() {
            Some((_, last)) if !is_standalone && follows(last) => last.clone_from(extension),
            _ => runs.push((extension.clone(), extension.clone())),
        }
    }
    let run = |(first, last): (String, String)| {
        if first == last { first } else { format!("{first}-{last}") }
    };
    runs.into_iter().map(run).collect()
}

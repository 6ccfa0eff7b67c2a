//! CSV files with extensions and their passwords: the header `extension,password`, then one
//! extension on each line. A third column `name` may have the names that phones show, and a fourth one
//! `caller_id` the numbers that people outside are shown. Excel writes semicolons in some languages, and
//! a mark before UTF-8. Errors name the line of the CSV file.

use strowger_core::ids::Extension;
use strowger_core::site::{CallerId, ExtensionSpec};
use strowger_dialplan::directory::Directory;
use strowger_dialplan::numbering::{self, Subscriber};
use strowger_platform::fault::{Fault, code};
use strowger_platform::toml_reader::At;

use super::keys::ExtensionKey;
use super::read::{Reading, spoken, wrong};
use super::words;
use crate::limits;

/// The name of an extension as a key of the site file.
pub(super) const NAME: ExtensionKey = ExtensionKey::own(
    "name",
    "\"Anna Meyer\"",
    "display name on internal calls; defaults to the name that the phone sends",
    |_, extension, part| {
        if part.written("name").is_some() {
            extension.name = Some(spoken(part, "name")?.value);
        }
        Ok(())
    },
)
.shown(|extension| words::optional(extension.name.as_ref()));

/// The number that an extension shows outside, as a key of the site file.
pub(super) const CALLER_ID: ExtensionKey = ExtensionKey::text(
    "caller_id",
    "\"+4930123450\"",
    "outbound caller ID in any format, such as `+4930123457`, sent in the trunk's `dial_as` \
     format. Must match a `[[number]]` or a trunk's caller ID. Trunks without a `caller_id` still \
     send the extension number",
    |reading, extension, text| {
        extension.caller_id = Some(reading.shown_outside(text)?);
        Ok(())
    },
)
.shown(|extension| words::optional(extension.caller_id.as_ref()));

/// The columns of the file. The last two may be left out.
const COLUMNS: [&str; 4] = ["extension", "password", "name", "caller_id"];

/// One line of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    /// The extension.
    pub extension: String,
    /// Its password. Empty in a table of the site: the extension keeps the one it has, or gets one.
    pub password: String,
    /// The name that phones show, if the file has one.
    pub name: Option<String>,
    /// The number that people outside are shown, if the file has one.
    pub caller_id: Option<String>,
    /// `file:line`.
    pub place: String,
}

/// Reads a file in which every extension has a password.
///
/// # Errors
/// A [`Fault`] with the CSV's name and line.
pub fn read(file: &str, bytes: &[u8]) -> Result<Vec<User>, Fault> {
    let users = table(file, bytes)?;
    let Some(user) = users.iter().find(|user| user.password.is_empty()) else {
        return Ok(users);
    };
    let next =
        "add a password, or remove the line and use `range` in the site file to generate one";
    Err(Fault::new(code::SITE_CSV, "the password is missing", next).at(user.place.clone()))
}

/// The same file without the passwords; `None` if it cannot be read.
pub(super) fn without_passwords(bytes: &[u8]) -> Option<Vec<u8>> {
    let users = table("", bytes).ok()?;
    let columns = if users.iter().any(|user| user.caller_id.is_some()) {
        4
    } else if users.iter().any(|user| user.name.is_some()) {
        3
    } else {
        2
    };
    let mut writer = csv::Writer::from_writer(Vec::new());
    writer.write_record(COLUMNS.iter().take(columns)).ok()?;
    for user in &users {
        let (name, shown) = (user.name.as_deref(), user.caller_id.as_deref());
        let fields = [
            user.extension.as_str(),
            "",
            name.unwrap_or_default(),
            shown.unwrap_or_default(),
        ];
        writer.write_record(fields.iter().take(columns)).ok()?;
    }
    writer.into_inner().ok()
}

/// Reads a file of the site, in which passwords may be missing.
///
/// # Errors
/// A [`Fault`] with the CSV's name and line.
pub(super) fn table(file: &str, bytes: &[u8]) -> Result<Vec<User>, Fault> {
    let at = |line: u64| format!("{file}:{line}");
    let wrong =
        |line: u64, what: &str, next: &str| Fault::new(code::SITE_CSV, what, next).at(at(line));
    // With Windows line ends, the CSV reader would count the line number from the carriage return.
    let bytes: Vec<u8> = bytes
        .iter()
        .copied()
        .filter(|byte| *byte != b'\r')
        .collect();
    let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&bytes);
    let heading = bytes.split(|byte| *byte == b'\n').next();
    let has_semicolons = heading.is_some_and(|heading| heading.contains(&b';'));
    let mut reader = csv::ReaderBuilder::new()
        .delimiter(if has_semicolons { b';' } else { b',' })
        .has_headers(false)
        .flexible(true)
        .from_reader(bytes);
    let mut users = Vec::new();
    let mut record = csv::StringRecord::new();
    let mut columns = 0;
    loop {
        let line = reader.position().line();
        match reader.read_record(&mut record) {
            Ok(true) => {}
            Ok(false) => break,
            Err(error) => {
                let line = error.position().map_or(line, csv::Position::line);
                let next = "save the file as CSV UTF-8";
                return Err(wrong(line, "the file is not valid UTF-8", next));
            }
        }
        let line = record.position().map_or(line, csv::Position::line);
        let field = |place: usize| record.get(place).unwrap_or("").trim();
        let (extension, password) = (field(0), field(1));
        if columns == 0 {
            let known = COLUMNS.iter().copied().take(record.len());
            let is_header = record.iter().map(str::trim).eq(known);
            if !is_header || record.len() < 2 {
                let next = "start the file with the header extension,password";
                return Err(wrong(line, "the header is missing", next));
            }
            columns = record.len();
            continue;
        }
        if record.len() != columns {
            let (what, next) = match columns {
                4 => (
                    "expected four fields",
                    "use extension,password,name,caller_id",
                ),
                3 => ("expected three fields", "use extension,password,name"),
                _ => ("expected two fields", "use extension,password"),
            };
            return Err(wrong(line, what, next));
        }
        for (what, text) in [("password", password), ("name", field(2))] {
            let is_long = text.chars().count() > limits::NAME_LETTERS_MAX;
            if is_long || text.chars().any(char::is_control) {
                let next = "use up to 64 printable characters";
                return Err(wrong(line, &format!("invalid {what}"), next));
            }
        }
        if users.len() >= limits::EXTENSIONS_MAX {
            return Err(wrong(
                line,
                "too many extensions",
                "split the site configuration",
            ));
        }
        let written = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
        users.push(User {
            extension: extension.to_owned(),
            password: password.to_owned(),
            name: written(field(2)),
            caller_id: written(field(3)),
            place: at(line),
        });
    }
    if columns == 0 {
        return Err(wrong(
            1,
            "the file is empty",
            "start it with the header extension,password",
        ));
    }
    Ok(users)
}

impl Reading<'_> {
    /// Takes up what a line of the file says about an extension, in place of what its section says.
    pub(super) fn user(&mut self, user: &User, spec: &mut ExtensionSpec) -> Result<(), Fault> {
        if let Some(name) = &user.name {
            spec.name = Some(name.clone());
        }
        if let Some(number) = &user.caller_id {
            let number = At {
                value: number.clone(),
                place: user.place.clone(),
            };
            spec.caller_id = Some(self.shown_outside(number)?);
        }
        Ok(())
    }

    /// The digits of a number that people outside are shown. Whether it is one of the company is checked
    /// when all are known.
    pub(super) fn shown_outside(&mut self, text: At<String>) -> Result<String, Fault> {
        let digits = numbering::plain(&text.value);
        let digits = digits.filter(|digits| numbering::is_number(digits));
        let digits = digits.ok_or_else(|| {
            wrong(
                &text,
                "a valid phone number",
                "use a number such as +4930123450",
            )
        })?;
        self.shown.push(At {
            value: digits.clone(),
            place: text.place,
        });
        Ok(digits)
    }

    /// Checks that extensions show numbers of the company, so that nobody is shown somebody else's.
    pub(super) fn shown_are_own(&self) -> Result<(), Fault> {
        let site = &self.read.site;
        let is_fixed = |number: &str| {
            let whole = |number: &str| numbering::e164(&site.numbering, number);
            let is_same = |own: &String| {
                own == number || whole(own).is_some_and(|own| whole(number) == Some(own))
            };
            let mut trunks = site.trunks.values();
            trunks.any(|one| matches!(&one.caller_id, CallerId::Fixed(own) if is_same(own)))
        };
        // It takes some time to make, and most sites need none.
        let directory = (!self.shown.is_empty()).then(|| Directory::of(site));
        let leads_here = |number: &str| {
            let dialled = Subscriber {
                text: number.to_owned(),
                in_context: None,
            };
            let own = directory.as_ref().map(|one| one.find(site, &dialled));
            own.is_some_and(|own| {
                let is_extension = site.extensions.contains_key(&Extension::from(&*own));
                site.numbers.contains_key(&own) || is_extension && own != number
            })
        };
        let mut shown = self.shown.iter();
        let other = shown.find(|one| !is_fixed(&one.value) && !leads_here(&one.value));
        let Some(other) = other else {
            return Ok(());
        };
        let what = format!("unknown number `{}`", other.value);
        let next = "use a number from a [[number]] or a trunk's caller_id";
        Err(Fault::new(code::SITE_REFERENCE, what, next).at(other.place.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_become_users() {
        let users = read("u.csv", b"extension,password\n1001,\"a,b\"\r\n1002,x\n").expect("valid");
        assert_eq!(users.len(), 2);
        assert_eq!(
            users.first().map(|user| user.password.as_str()),
            Some("a,b")
        );
        assert_eq!(
            users.get(1).map(|user| user.place.as_str()),
            Some("u.csv:3")
        );
        let named = "extension,password,name\n1001,a,陈晓明\n1002,b,\n";
        let users = read("u.csv", named.as_bytes()).expect("valid");
        let names: Vec<_> = users.iter().map(|user| user.name.as_deref()).collect();
        assert_eq!(names, [Some("陈晓明"), None]);
        let german = "\u{feff}extension;password;name\r\n1001;a,b;Jörg\r\n";
        let users = read("u.csv", german.as_bytes()).expect("valid");
        let first = users.first().expect("one");
        let told = (&*first.extension, &*first.password, first.name.as_deref());
        assert_eq!(told, ("1001", "a,b", Some("Jörg")));
        let shown = b"extension,password,name,caller_id\n1001,a,,030555020\n";
        let users = read("u.csv", shown).expect("valid");
        let first = users.first().expect("one");
        assert_eq!(first.caller_id.as_deref(), Some("030555020"));
    }

    #[test]
    fn a_table_is_kept_without_its_passwords() {
        let table = "extension;password;name\n1001;geheim;\"Lee, Ann\"\n1002;x;\n";
        let kept = without_passwords(table.as_bytes()).expect("readable");
        let kept = String::from_utf8(kept).expect("text");
        assert_eq!(
            kept,
            "extension,password,name\n1001,,\"Lee, Ann\"\n1002,,\n"
        );
    }

    #[test]
    fn each_mistake_names_its_line() {
        let table: [(&[u8], &str, &str); 10] = [
            (b"extension\n", "u.csv:1", "header"),
            (b"extension,password,color\n", "u.csv:1", "header"),
            (b"extension,password,name\n1001,a\n", "u.csv:2", "three"),
            (b"", "u.csv:1", "empty"),
            (b"1001,x\n", "u.csv:1", "header"),
            (b"extension,password\n1001,x\n1002\n", "u.csv:3", "password"),
            (
                b"extension,password\n1001,\n",
                "u.csv:2",
                "password is missing",
            ),
            (
                b"extension;password\n1001;\n",
                "u.csv:2",
                "password is missing",
            ),
            (b"extension,password\n1001,a,b\n", "u.csv:2", "two fields"),
            (
                b"extension,password\n1001,a\n1002,\xff\n",
                "u.csv:3",
                "CSV UTF-8",
            ),
        ];
        for (bytes, place, words) in table {
            let fault = read("u.csv", bytes).expect_err(place);
            assert_eq!(
                (&*fault.code, fault.place.as_deref()),
                ("SW0209", Some(place))
            );
            assert!(fault.to_string().contains(words), "{fault}");
        }
    }
}

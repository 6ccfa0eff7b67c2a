//! Imports extensions from a table into the active site configuration.
//!
//! An import does not change the site text: imported extensions are stored in [`Site::imported`] and survive later
//! applies. If the text also defines an extension, the text takes precedence, and an import can change only its
//! password. Likewise, a `[[mailbox]]` overrides an imported voicemail box.

mod follow_me;

use std::collections::{BTreeMap, BTreeSet};

use strowger_dialplan::directory::Directory;
use strowger_dialplan::numbering;
use strowger_formats::table::pbx::{self, User};
use strowger_formats::table::{Error, Row, Table};
use strowger_model::ids::{Extension, MailboxName};
use strowger_model::pbx::follow_me::FollowMeChange;
use strowger_model::site::{ExtensionSpec, MailboxSpec, Site, Target};
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::toml_reader::Located;

use super::read::{self, SiteReader};
use super::sheet::{InvalidSheet, Sheet};
use super::{describe, range, typos, users};
use crate::limits;

/// Imported extensions, with their settings and voicemail boxes.
pub type ImportedExtensions = BTreeMap<Extension, (ExtensionSpec, Option<MailboxSpec>)>;

/// The site after an import.
#[derive(Clone, Debug, Default)]
pub struct Import {
    pub site: Site,
    /// Passwords supplied by the file, by extension.
    pub passwords: BTreeMap<Extension, String>,
    /// The file's other extensions, which keep their password or get a generated one.
    pub passwordless: BTreeSet<Extension>,
    pub added: BTreeSet<Extension>,
    /// Extensions whose settings or voicemail box changed.
    pub changed: BTreeSet<Extension>,
    /// Extensions of an earlier import that this one removes.
    pub removed: BTreeSet<Extension>,
    /// Rows that were skipped because they are disabled.
    pub disabled: usize,
    /// Follow Me settings, to commit once the site is active.
    pub follow_me: BTreeMap<Extension, FollowMeChange>,
    pub warnings: Vec<String>,
}

struct Importer {
    result: Import,
    directory: Directory,
    /// Voicemail boxes that the site file defines.
    defined: BTreeSet<String>,
    /// Targets that the site routes to.
    targets: BTreeSet<String>,
}

/// Adds the extensions of a table to `site`, whose site file is `text`. With `replace`, previously imported extensions
/// that are not in this table are removed.
///
/// # Errors
/// Returns the invalid rows, in which case nothing is imported.
pub fn import(site: &Site, text: &str, sheet: Sheet<'_>, replace: bool) -> Result<Import, InvalidSheet> {
    let mut importer = Importer {
        result: Import { site: site.clone(), ..Import::default() },
        directory: Directory::from_site(site),
        defined: defined_mailboxes(text),
        targets: describe::reachable_targets(site),
    };
    let limit = limits::EXTENSION_IMPORT_ROWS_MAX;
    let (mut users, mut warnings) =
        sheet.read(site, &pbx::extensions(), pbx::require_extensions, limit, |table, row| importer.add(table, row))?;
    if replace {
        importer.remove_missing(sheet.file)?;
    }
    let mut result = importer.result;
    let directory = Directory::from_site(&result.site);
    for user in &mut users {
        let extension = Extension::from(user.extension.as_str());
        result.disabled += usize::from(user.is_disabled);
        if user.is_disabled && result.site.extensions.contains_key(&extension) {
            user.notes.push(
                "it already exists here and stays active: remove it from the site file, or import with --replace"
                    .to_owned(),
            );
        }
        if let Some(change) = follow_me::to_change(&result.site, &directory, user) {
            result.follow_me.insert(extension, change);
        }
        warnings.extend(user.warnings(sheet.file));
    }
    warnings.extend(crate::phones::phonebook::overflow_warnings(&result.site));
    Ok(Import { warnings, ..result })
}

impl Import {
    /// Drops the settings that a cluster below feature level 3 cannot store.
    pub fn restrict_to_level_2(&mut self) {
        let mut lists = std::mem::take(&mut self.follow_me).into_values().filter_map(|change| change.numbers);
        let mut has_dropped = lists.any(|list| !list.is_empty());
        for spec in self.site.extensions.values_mut() {
            has_dropped |= spec.record.take().is_some();
            has_dropped |= std::mem::take(&mut spec.is_unlisted);
        }
        if has_dropped {
            self.warnings.push(
                "Follow Me, recording and phonebook columns ignored: import again once all nodes are upgraded"
                    .to_owned(),
            );
        }
    }

    fn is_in_file(&self, extension: &Extension) -> bool {
        self.passwords.contains_key(extension) || self.passwordless.contains(extension)
    }

    fn check(&self, user: &User, extension: &Extension) -> Result<(), Error> {
        read::check_name(&user.extension)
            .map_err(|reason| Error::new(reason, "use letters, digits and . - _ + * #"))?;
        let name = Located { value: user.extension.clone(), location: String::new() };
        typos::check_typo(&name).map_err(|error| Error::new(error.what, error.next))?;
        Err(match self.site.extensions.get(extension) {
            _ if self.is_in_file(extension) => {
                Error::new(format!("duplicate extension {extension}"), "remove one of the lines")
            }
            _ if user.password.is_none() && user.expects_password => Error::new(
                "the password is missing",
                "add a password, or remove the line and use `range` in the site file to generate one",
            ),
            Some(spec) if spec.contact.is_some() => {
                Error::new(format!("extension {extension} is a static device and has no password"), "remove the line")
            }
            None if self.site.numbers.contains_key(extension.as_str())
                || self.site.pages.contains_key(extension.as_str()) =>
            {
                Error::new(
                    format!("{extension} is already a number in the site configuration"),
                    "use another extension",
                )
            }
            None if self.site.extensions.len() >= limits::EXTENSIONS_MAX => {
                Error::new("too many extensions", format!("use at most {}", limits::EXTENSIONS_MAX))
            }
            None => return pbx::check_new_extension(extension.as_str()),
            Some(_) => return Ok(()),
        })
    }
}

impl Importer {
    fn add(&mut self, table: &Table, row: &Row) -> Result<User, Error> {
        let mut user = User::read(table, row)?;
        if user.is_disabled {
            return Ok(user);
        }
        let extension = Extension::from(user.extension.as_str());
        let result = &mut self.result;
        result.check(&user, &extension)?;
        if let Some(number) = &mut user.emergency_caller_id {
            *number =
                super::emergency::parse_caller_id(number, "").map_err(|error| Error::new(error.what, error.next))?;
        }
        if let Some(password) = user.password.take() {
            result.passwords.insert(extension.clone(), password);
        } else {
            result.passwordless.insert(extension.clone());
        }
        if !result.site.extensions.contains_key(&extension) {
            result.site.imported.insert(extension.clone());
            result.added.insert(extension.clone());
        }
        if result.site.imported.contains(&extension) {
            let before = settings(&result.site, &extension);
            self.configure(table, &mut user, before.0.clone());
            self.configure_voicemail(table, &mut user);
            if settings(&self.result.site, &extension) != before {
                self.result.changed.insert(extension);
            }
        } else if user.voicemail
            || user.name.is_some()
            || user.caller_id.is_some()
            || user.emergency_caller_id.is_some()
            || user.pickup.is_some()
            || user.record.is_some()
            || user.is_unlisted
        {
            user.notes.push("name, caller IDs, recording, listing, pickup group and voicemail ignored: the site file defines this extension".to_owned());
        }
        Ok(user)
    }

    /// Applies a row's settings to an extension. An empty cell clears a setting; an absent column leaves it unchanged.
    fn configure(&mut self, table: &Table, user: &mut User, mut spec: ExtensionSpec) {
        let site = &mut self.result.site;
        if table.has("name") || table.has("first_name") || table.has("last_name") {
            spec.name.clone_from(&user.name);
        }
        if table.has("pickup") || table.has("call_group") {
            spec.pickup.clone_from(&user.pickup);
        }
        if User::has_recording_column(table) {
            spec.record = users::record_rule(user);
        }
        if table.has("unlisted") {
            spec.is_unlisted = user.is_unlisted;
        }
        if table.has("emergency_caller_id") {
            spec.emergency_caller_id.clone_from(&user.emergency_caller_id);
        }
        if let Some(caller_id) = &user.caller_id {
            match numbering::strip_separators(caller_id)
                .filter(|number| users::is_own_number(site, &self.directory, number))
            {
                Some(number) => spec.caller_id = Some(number),
                None => user.notes.push(format!(
                    "caller ID \"{caller_id}\" ignored: it must match a [[number]] or a trunk's caller_id"
                )),
            }
        } else if table.has("caller_id") {
            spec.caller_id = None;
        }
        site.extensions.insert(Extension::from(user.extension.as_str()), spec);
    }

    fn configure_voicemail(&mut self, table: &Table, user: &mut User) {
        let name = MailboxName::from(user.extension.as_str());
        let mailboxes = &mut self.result.site.mailboxes.all;
        let is_removed = !user.voicemail && table.has("voicemail") && mailboxes.contains_key(&name);
        let is_target = self.targets.contains(&format!("mailbox:{name}"));
        if self.defined.contains(&user.extension) || is_removed && is_target {
            if user.voicemail || is_removed {
                user.notes.push(
                    "voicemail columns ignored: the site file defines or routes to this voicemail box".to_owned(),
                );
            }
        } else if is_removed {
            mailboxes.remove(&name);
            user.notes.push("voicemail is off, so its voicemail box is removed".to_owned());
        } else if user.voicemail || mailboxes.contains_key(&name) {
            let spec = mailboxes.entry(name).or_insert_with(|| users::mailbox_spec(user));
            if table.has("voicemail_pin") {
                spec.pin.clone_from(&user.pin);
            }
            if table.has("voicemail_email") {
                spec.email.clone_from(&user.email);
            }
        }
    }

    fn remove_missing(&mut self, file: &str) -> Result<(), OperatorError> {
        let result = &mut self.result;
        let missing: BTreeSet<Extension> =
            result.site.imported.iter().filter(|extension| !result.is_in_file(extension)).cloned().collect();
        for extension in &missing {
            let mailbox = format!("mailbox:{extension}");
            let is_referenced = self.targets.contains(&mailbox) || self.defined.contains(extension.as_str());
            if let Some(referrer) = find_referrer(&result.site, extension).or(is_referenced.then_some(mailbox)) {
                let what = format!("extension {extension} is missing from the file, but {referrer} uses it");
                let next = "keep it in the file, or first remove the reference from the site configuration";
                return Err(OperatorError::new(code::SITE_REFERENCE, what, next).at(file.to_owned()));
            }
            result.site.extensions.remove(extension);
            result.site.imported.remove(extension);
            result.site.mailboxes.all.remove(&MailboxName::from(extension.as_str()));
        }
        result.removed = missing;
        Ok(())
    }
}

fn settings(site: &Site, extension: &Extension) -> (ExtensionSpec, Option<MailboxSpec>) {
    let mailbox = site.mailboxes.all.get(&MailboxName::from(extension.as_str()));
    (site.extensions.get(extension).cloned().unwrap_or_default(), mailbox.cloned())
}

/// The mailboxes that the site text defines. The stored site does not record their origin, so the text is parsed.
fn defined_mailboxes(text: &str) -> BTreeSet<String> {
    let table = text.parse::<toml::Table>().unwrap_or_default();
    let mut names = BTreeSet::new();
    for section in table.get("mailbox").and_then(toml::Value::as_array).into_iter().flatten() {
        let get = |key: &str| section.get(key).and_then(toml::Value::as_str);
        names.extend(get("extension").and_then(|text| range::expand(text).ok()).unwrap_or_default());
        names.extend(get("queue").map(str::to_owned));
    }
    names
}

/// The extensions imported into `site`, whose site file is `text`.
pub fn imported_extensions(site: &Site, text: &str) -> ImportedExtensions {
    if site.imported.is_empty() {
        return ImportedExtensions::new();
    }
    let defined = defined_mailboxes(text);
    let entries = site.imported.iter().map(|extension| {
        let (spec, mailbox) = settings(site, extension);
        (extension.clone(), (spec, mailbox.filter(|_| !defined.contains(extension.as_str()))))
    });
    entries.collect()
}

impl SiteReader<'_> {
    /// Adds the imported extensions, so that the remaining sections can refer to them.
    pub(super) fn carry_over(&mut self, imported: &ImportedExtensions) -> Result<(), OperatorError> {
        let site = &mut self.parsed.site;
        carry_over(site, imported)?;
        let defined: BTreeSet<String> = self.mailboxes.iter().cloned().collect();
        for (extension, (spec, mailbox)) in imported {
            if !site.imported.contains(extension) {
                continue;
            }
            // A password is generated only where it is missing.
            self.parsed.generated.insert(extension.clone());
            let location = format!("caller ID of imported extension {extension}");
            self.caller_ids.extend(spec.caller_id.clone().map(|value| Located { value, location }));
            if defined.contains(extension.as_str()) {
                site.mailboxes.all.remove(&MailboxName::from(extension.as_str()));
            } else if mailbox.is_some() {
                self.mailboxes.push(extension.to_string());
            }
        }
        Ok(())
    }
}

/// Describes an object that references the extension, if there is one.
fn find_referrer(site: &Site, extension: &Extension) -> Option<String> {
    let agent = site
        .agents
        .iter()
        .find(|(_, spec)| spec.extension.as_ref() == Some(extension))
        .map(|(id, _)| format!("agent {id}"));
    let page = site.pages.iter().find(|(_, spec)| spec.members.contains(extension) || spec.callers.contains(extension));
    let page = page.map(|(number, _)| format!("paging group {number}"));
    let target = Target::Extension(extension.clone());
    let is_member = !site.mailboxes.shared_with(extension).is_empty();
    let is_operator = site.mailboxes.operators().any(|operator| *operator == target);
    let mailbox = (is_member || is_operator).then(|| "a voicemail box".to_owned());
    agent.or(page).or(mailbox).or_else(|| {
        let mut numbers = site.numbers.iter();
        let number = numbers.find(|(_, spec)| spec.target == target);
        number.map(|(number, _)| format!("number {number}"))
    })
}

/// Adds the previously imported extensions to `site`, unless its text defines them.
///
/// # Errors
/// An [`OperatorError`] if an imported extension is now a number of the site.
pub fn carry_over(site: &mut Site, imported: &ImportedExtensions) -> Result<(), OperatorError> {
    for (extension, (spec, mailbox)) in imported {
        if site.extensions.contains_key(extension) {
            continue;
        }
        if site.numbers.contains_key(extension.as_str()) {
            return Err(number_conflict(extension.as_str()));
        }
        if let Some(mailbox) = mailbox {
            site.mailboxes.all.entry(mailbox.owner.mailbox()).or_insert_with(|| mailbox.clone());
        }
        site.extensions.insert(extension.clone(), spec.clone());
        site.imported.insert(extension.clone());
    }
    Ok(())
}

fn number_conflict(number: &str) -> OperatorError {
    let what = format!("number {number} is an imported extension");
    let next = "use another number, or remove the extension with `strowger extension import --replace`";
    OperatorError::new(code::SITE_DUPLICATE, what, next)
}

/// The error for a `[[number]]` that collides with an imported extension, if it does.
pub(super) fn check_number(number: &Located<String>, imported: &BTreeSet<Extension>) -> Option<OperatorError> {
    imported
        .contains(&Extension::from(number.value.as_str()))
        .then(|| number_conflict(&number.value).at(number.location.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SITE: &str = "[cluster]\nservice_addresses = [\"127.0.0.1\"]\n[tenant]\n\
        name = \"demo\"\ndomain = \"demo.invalid\"\ndigest = [\"MD5\"]\n\
        [[extension]]\nrange = \"1001-1003\"\n\
        [[extension]]\nrange = \"b1\"\ncontact = \"sip:{id}@127.0.0.60\"\n\
        [[queue]]\nname = \"main\"\n[[number]]\nnumber = \"4008\"\ntarget = \"queue:main\"\n";

    fn site() -> Site {
        let parsed = super::super::read("site.toml", SITE, &BTreeMap::new());
        parsed.expect("valid").site
    }

    fn names(set: &BTreeSet<Extension>) -> Vec<&str> {
        set.iter().map(Extension::as_str).collect()
    }

    fn import(site: &Site, file: &str, bytes: &[u8], replace: bool) -> Result<Import, OperatorError> {
        Ok(super::import(site, SITE, Sheet::new(file, bytes), replace)?)
    }

    #[test]
    fn invalid_rows_report_original_line_numbers() {
        let sheet = Sheet { file: "u.xlsx", bytes: b"extension,password\n4008,a\n51,b\n52,\n", lines: &[4, 5, 9] };
        let invalid = super::import(&site(), SITE, sheet, false).expect_err("two rows");
        assert_eq!(Vec::from_iter(invalid.rows.iter().map(|row| row.line)), [4, 9]);
    }

    #[test]
    fn freepbx_emergency_cid_is_imported_or_rejected() {
        let csv = b"extension,secret,emergency_cid\n51,a,Depot <040 555099>\n";
        let result = import(&site(), "u.csv", csv, false).expect("valid");
        assert_eq!(result.site.emergency_caller_id(&"51".into()).expect("imported"), "040555099");
        let error =
            import(&site(), "u.csv", b"extension,secret,emergency_cid\n51,a,depot\n", false).expect_err("not a number");
        assert_eq!(error.location.as_deref(), Some("u.csv:2"));
    }

    #[test]
    fn disabled_extension_is_not_imported() {
        let csv = b"Number,AuthPassword,Disabled,RecordCalls,HideInPhonebook\n51,a,0,1,1\n52,,1,0,0\n1001,b,1,0,0\n";
        let result = import(&site(), "u.csv", csv, false).expect("valid");
        assert_eq!(names(&result.added), ["51"]);
        assert_eq!((result.disabled, result.passwords.len()), (2, 1));
        let (spec, _) = settings(&result.site, &"51".into());
        assert!(spec.is_unlisted && spec.record.is_some());
        let warnings = result.warnings.concat();
        assert!(warnings.contains("u.csv:3: extension 52: not imported"));
        assert!(warnings.contains("extension 1001: it already exists"));
        let (users, warnings) = users::read_table(&site(), "u.csv", csv).expect("valid");
        assert_eq!((users.len(), warnings.len(), users[0].record), (1, 2, None));
    }

    #[test]
    fn follow_me_keeps_only_routable_numbers() {
        let csv = b"extension,secret,findmefollow_grplist,findmefollow_enabled,findmefollow_pre_ring,findmefollow_needsconf\n\
            51,a,51-52-5550123#-52,yes,7,CHECKED\n52,b,52-1001,,0,\n";
        let result = import(&site(), "u.csv", csv, false).expect("valid");
        let expected = [("52", true, 7_000), ("1001", false, 0)].map(|(to, on, delay_ms)| FollowMeChange {
            enabled: Some(on),
            numbers: Some(vec![to.to_owned()]),
            delay_ms: Some(delay_ms),
            ring_ms: None,
            confirm: Some(on),
        });
        assert_eq!(Vec::from_iter(result.follow_me.into_values()), expected);
        assert!(result.warnings.concat().contains("\"5550123\" ignored"));
    }

    #[test]
    fn imported_settings_survive_apply_and_password_resets() {
        let csv = b"extension,secret,name,outboundcid,voicemail_vmpwd\n51,a,Ida,4008,0815\n52,b,,4009,\n";
        let result = import(&site(), "u.csv", csv, false).expect("valid");
        assert!(result.warnings.concat().contains("u.csv:3: extension 52: caller ID"));
        let result = import(&result.site, "u.csv", b"extension,password\n51,c\n", false).expect("valid");
        let apply = |text: &str, imported: ImportedExtensions| {
            crate::read_with_imports("site.toml", text, &BTreeMap::new(), &imported).expect("valid").site
        };
        let applied = apply(SITE, imported_extensions(&result.site, SITE));
        let (spec, mailbox) = settings(&applied, &Extension::from("51"));
        assert_eq!((spec.name.as_deref(), spec.caller_id.as_deref()), (Some("Ida"), Some("4008")));
        assert_eq!(mailbox.expect("kept").pin.as_deref(), Some("0815"));
        let text = format!("{SITE}[[mailbox]]\nextension = \"51\"\n");
        let defined = apply(&text, imported_extensions(&applied, SITE));
        assert!(apply(SITE, imported_extensions(&defined, &text)).mailboxes.all.is_empty());
        let replaced = import(&applied, "u.csv", b"extension,password\n52,b\n", true).expect("valid");
        assert!(replaced.site.mailboxes.all.is_empty());
    }

    #[test]
    fn import_adds_extensions_without_taking_over_defined_ones() {
        let csv = b"extension,password\n5001,a\n1002,b\n";
        let result = import(&site(), "u.csv", csv, false).expect("valid");
        assert_eq!(names(&result.added), ["5001"]);
        assert_eq!(names(&result.site.imported), ["5001"]);
        assert_eq!(result.passwords.len(), 2);
        assert_eq!(result.site.extensions.len(), 5);
        let extended = import(&result.site, "u.csv", b"extension,password\n5002,c\n", false);
        let extended = extended.expect("valid");
        assert_eq!(names(&extended.site.imported), ["5001", "5002"]);
        let replaced = import(&extended.site, "u.csv", b"extension,password\n5002,c\n", true);
        let replaced = replaced.expect("valid");
        assert_eq!(names(&replaced.removed), ["5001"]);
        assert_eq!(names(&replaced.site.imported), ["5002"]);
        assert_eq!(replaced.site.extensions.len(), 5, "extensions from the site file remain");
    }

    #[test]
    fn invalid_row_fails_import_with_line_number() {
        let table = [
            ("5001,a\n5002\n", "u.csv:3", "password is missing"),
            ("5001,a\n5002,\n", "u.csv:3", "password is missing"),
            ("5001,a\n5001,b\n", "u.csv:3", "duplicate"),
            ("b1,a\n", "u.csv:2", "static device"),
            ("5001,a\n4008,b\n", "u.csv:3", "number in the site"),
            ("3.001,a\n", "u.csv:2", "whole number"),
            ("NaN,a\n", "u.csv:2", "whole number"),
            ("5 1,a\n", "u.csv:2", "not a valid name"),
        ];
        for (rows, location, expected) in table {
            let csv = format!("extension,password\n{rows}");
            let error = import(&site(), "u.csv", csv.as_bytes(), false).expect_err(expected);
            assert_eq!(error.location.as_deref(), Some(location), "{error}");
            assert_eq!(&*error.code, code::SITE_CSV);
            assert!(error.to_string().contains(expected), "{error}");
        }
        let mut oversized = String::from("extension,password\n");
        for n in 0..=limits::EXTENSION_IMPORT_ROWS_MAX {
            oversized += &format!("x{n},a\n");
        }
        assert!(import(&site(), "u.csv", oversized.as_bytes(), false).is_err());
    }

    #[test]
    fn new_site_text_keeps_imported_extensions() {
        let csv = b"extension,password\n5001,a\n5002,b\n";
        let result = import(&site(), "u.csv", csv, false).expect("valid");
        let imported = &imported_extensions(&result.site, SITE);
        let apply = |text: &str| super::super::read_with_imports("site.toml", text, &BTreeMap::new(), imported);
        let agent = "[[agent]]\nid = \"a1\"\nextension = \"5001\"\nqueues = [\"main\"]\n";
        let with_agent = apply(&format!("{SITE}{agent}")).expect("valid");
        assert_eq!(names(&with_agent.site.imported), ["5001", "5002"]);
        assert!(with_agent.generated.contains(&Extension::from("5001")));
        let replaced = import(&with_agent.site, "u.csv", b"extension,password\n5002,b\n", true);
        let error = replaced.expect_err("an agent uses the extension");
        assert!(error.to_string().contains("agent a1"), "{error}");
        let redefined = apply(&SITE.replace("1001-1003", "5001-5001")).expect("valid");
        assert_eq!(names(&redefined.site.imported), ["5002"], "the site file now defines 5001");
        let conflict = apply(&SITE.replace("4008", "5002")).expect_err("number conflict");
        assert_eq!(&*conflict.code, code::SITE_DUPLICATE);
        let line = SITE.lines().position(|line| line.starts_with("number"));
        let location = line.map(|line| format!("site.toml:{}", line + 1));
        assert_eq!(conflict.location, location);
    }
}

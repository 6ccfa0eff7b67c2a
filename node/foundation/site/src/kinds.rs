//! The `[[field]]` and `[[kind]]` sections: custom customer fields and record kinds.

use strowger_api::customer_column;
use strowger_model::crm::formula::is_reserved_word;
use strowger_model::crm::record::{self, built_in_kinds};
use strowger_model::crm::{FieldSpec, FieldType, KindSpec, customer};
use strowger_model::ids::KindName;
use strowger_model::site::Site;
use strowger_platform::fault::OperatorError;
use strowger_platform::toml_reader::Located;

use super::keys::{SiteKey, non_default_values};
use super::read::{
    Part, SiteReader, check_limit, check_reference, duplicate, insert_unique, invalid_value, read_name, too_many,
    value_error,
};
use super::{bind, words};
use crate::limits;

type FieldKey = SiteKey<FieldSpec>;
type KindKey = SiteKey<KindSpec>;

/// Built-in entity names, which a record kind cannot use.
const THINGS: [&str; 4] = ["customer", "contact", "case", "task"];

/// Field types that take no parameter.
static PLAIN: [FieldType; 7] = [
    FieldType::Text,
    FieldType::Number,
    FieldType::Money,
    FieldType::Date,
    FieldType::Yes,
    FieldType::Phone,
    FieldType::Email,
];

pub(super) const FIELD: &[FieldKey] = &[
    FieldKey::manual(
        "name",
        "\"region\"",
        "name used in files and formulas: letters, digits and `_`. Built-in fields such as \
         `name`, `number`, `tier` and `owner` can be declared to set a title or make them key \
         fields",
    )
    .since(1)
    .required(),
    FieldKey::bound("title", "\"Region\"", "display title; defaults to the name", |field| {
        bind::parsed(&mut field.title, title)
    })
    .since(1),
    FieldKey::text(
        "form",
        "\"choice\"",
        "field type: `text`, `number`, `money`, `date`, `yes` (boolean), `choice`, `phone`, \
         `email`, or `link:KIND` for the ID of a record of that type",
        |reading, field, text| {
            // If the type is invalid, this suppresses a follow-on error for `choices`.
            field.form = FieldType::Choice(Vec::new());
            field.form = form(reading, &text)?;
            Ok(())
        },
    )
    .since(1)
    .display_with(|field| form_words(&field.form)),
    FieldKey::texts("choices", "[\"north\", \"south\"]", "allowed values of a `choice` field", |_, field, texts| {
        let Some(first) = texts.first() else {
            return Ok(());
        };
        let FieldType::Choice(words) = &mut field.form else {
            let what = "`choices` requires field type `choice`";
            return Err(value_error(what, "add form = \"choice\"", &first.place));
        };
        *words = choices(texts)?;
        Ok(())
    })
    .since(1)
    .display_with(|field| words::list(choices_of(&field.form))),
    FieldKey::flag("key", "true", "whether this is a key field, which agents are prompted to fill in", |field| {
        &mut field.key
    })
    .since(1),
    FieldKey::text(
        "ask",
        "\"In which region do you live?\"",
        "question shown to agents when the value is missing",
        |_, field, text| {
            let most = limits::ASK_LETTERS_MAX;
            if text.value.chars().count() > most || text.value.contains(char::is_control) {
                let wanted = format!("a question of up to {most} characters");
                return Err(invalid_value(&text, &wanted, "shorten it and use a single line"));
            }
            field.ask = text.value;
            Ok(())
        },
    )
    .since(1)
    .display_with(|field| field.ask.clone()),
    FieldKey::number(
        "confirm_days",
        "365",
        0..=3_650,
        "days before agents are prompted to reconfirm the value with the customer; 0 = confirm \
         once. By default, no confirmation is needed",
        |field| &mut field.confirm_days,
    )
    .since(1)
    .requires("key"),
];

pub(super) const KIND: &[KindKey] = &[
    KindKey::manual(
        "name",
        "\"station\"",
        "name used in commands, files and formulas: letters, digits and `_`. `product`, \
         `purchase` and `lead` are built in; redeclaring one adds fields to it",
    )
    .since(1)
    .required(),
    KindKey::bound("title", "\"Service station\"", "display title; defaults to the name", |kind| {
        bind::parsed(&mut kind.title, title)
    })
    .since(1),
    KindKey::custom(
        "fields",
        "[{name = \"city\", title = \"City\"}, {name = \"phone\", form = \"phone\"}]",
        "custom fields, each with the keys of `[[field]]`. Every record also has `id`, `customer` and `client`",
        |reading, kind, part| {
            kind.fields = reading.fields_of_kind(part)?;
            Ok(())
        },
    )
    .since(1)
    .display_with(|kind| words::list(kind.fields.iter().map(format_field))),
];

pub(super) fn title(text: Located<String>) -> Result<String, OperatorError> {
    display_text(text, "a title", limits::NAME_LETTERS_MAX)
}

/// Validates a single trimmed line of at most `max` characters.
pub(super) fn display_text(text: Located<String>, wanted: &str, most: usize) -> Result<String, OperatorError> {
    let fits = (1..=most).contains(&text.value.chars().count());
    if fits && text.value.trim() == text.value && !text.value.contains(char::is_control) {
        return Ok(text.value);
    }
    let wanted = format!("{wanted} of 1 to {most} characters");
    let next = "use a single line without leading or trailing spaces";
    Err(invalid_value(&text, &wanted, next))
}

fn form(reading: &mut SiteReader<'_>, text: &Located<String>) -> Result<FieldType, OperatorError> {
    if let Some(kind) = text.value.strip_prefix("link:") {
        reading.named.links.push(text.with_value(kind.to_owned()));
        return Ok(FieldType::Link(KindName::from(kind)));
    }
    if text.value == "choice" {
        return Ok(FieldType::Choice(Vec::new()));
    }
    let plain = PLAIN.iter().find(|form| form.as_str() == text.value);
    plain.cloned().ok_or_else(|| {
        let words: Vec<&str> = PLAIN.iter().map(FieldType::as_str).collect();
        let next = format!("use {}, choice or link:KIND", words.join(", "));
        invalid_value(text, "a valid field type", &next)
    })
}

fn choices(texts: Vec<Located<String>>) -> Result<Vec<String>, OperatorError> {
    let mut words: Vec<String> = Vec::with_capacity(texts.len());
    for text in texts {
        check_limit(words.len(), limits::FIELD_CHOICES_MAX, "choices", &text.place)?;
        let place = text.place.clone();
        let word = title(text)?;
        if words.contains(&word) {
            return Err(duplicate("choice", &Located { value: word, place }));
        }
        words.push(word);
    }
    Ok(words)
}

fn choices_of(form: &FieldType) -> &[String] {
    if let FieldType::Choice(words) = form { words } else { &[] }
}

/// Formats a field type in site file syntax.
fn form_words(form: &FieldType) -> String {
    match form {
        FieldType::Link(kind) => format!("link:{kind}"),
        form => form.as_str().to_owned(),
    }
}

/// Formats a record or case field for diffs, with all its non-default keys.
pub(super) fn format_field(field: &FieldSpec) -> String {
    let mut own = field.clone();
    if own.title == own.name {
        own.title.clear();
    }
    match non_default_values(FIELD, &own).as_slice() {
        [] => own.name,
        told => format!("{} ({})", own.name, told.join(", ")),
    }
}

fn field_words(field: &FieldSpec) -> String {
    match &field.form {
        FieldType::Text => field.name.clone(),
        form => format!("{} ({})", field.name, form_words(form)),
    }
}

/// Reads `name`, which must be a valid formula identifier.
pub(super) fn identifier(part: &mut Part<'_, '_>) -> Result<Located<String>, OperatorError> {
    let name = read_name(part, "name")?;
    let is_letter = |one: char| one.is_alphanumeric() || one == '_';
    let begins = name.value.starts_with(char::is_alphabetic);
    if !begins || !name.value.chars().all(is_letter) {
        let next = "use letters, digits and _, starting with a letter, such as warranty_months";
        return Err(invalid_value(&name, "a valid identifier", next));
    }
    if is_reserved_word(&name.value) {
        return Err(invalid_value(&name, "allowed: it is a reserved word in formulas", "use another name"));
    }
    Ok(name)
}

impl SiteReader<'_> {
    /// Resolves `required_fields`. Agents can write only key fields.
    pub(super) fn key_fields_named(&self, names: Vec<Located<String>>) -> Result<Vec<String>, OperatorError> {
        let fields = &self.read.site.records.customer_fields;
        let mut resolved = Vec::new();
        for name in names {
            let known = fields.iter().map(|field| field.name.as_str());
            check_reference("field", &name.value, &name.place, known)?;
            if !fields.iter().any(|field| field.key && field.name == name.value) {
                return Err(invalid_value(&name, "a key field", "set `key = true` in its [[field]]"));
            }
            if resolved.contains(&name.value) {
                return Err(duplicate("required field", &name));
            }
            resolved.push(name.value);
        }
        Ok(resolved)
    }

    pub(super) fn fields_and_kinds(
        &mut self,
        fields: Vec<Part<'_, '_>>,
        kinds: Vec<Part<'_, '_>>,
        cases: Vec<Part<'_, '_>>,
    ) {
        self.read_sections("kind", kinds, SiteReader::kind);
        self.read_sections("field", fields, SiteReader::field);
        self.read_sections("case", cases, SiteReader::case);
        let known: Vec<&str> = self.read.site.kinds().into_keys().map(KindName::as_str).collect();
        for link in &self.named.links {
            let known = known.iter().copied();
            if let Err(fault) = check_reference("kind", &link.value, &link.place, known) {
                self.noted.add(fault);
            }
        }
    }

    fn field(&mut self, mut part: Part<'_, '_>) -> Result<(), OperatorError> {
        let (name, field) = self.field_spec(&mut part, &customer::OWN_FIELDS)?;
        let meant = customer_column(&name.value);
        if meant != name.value {
            // An import would never populate it.
            let wanted = format!("allowed as a field name: imports treat it as `{meant}`");
            let next = format!("use name = \"{meant}\", or another name");
            return Err(invalid_value(&name, &wanted, &next));
        }
        let fields = &mut self.read.site.records.customer_fields;
        if fields.iter().any(|known| known.name == name.value) {
            return Err(duplicate("field", &name));
        }
        fields.push(field);
        check_field_count(fields, &name)
    }

    fn kind(&mut self, mut part: Part<'_, '_>) -> Result<(), OperatorError> {
        let own = self.read_keys(&[KIND], &mut part)?;
        let name = identifier(&mut part)?;
        if THINGS.contains(&name.value.as_str()) || name.value.len() > limits::KIND_BYTES_MAX {
            let next = "use another name, such as repair";
            return Err(invalid_value(&name, "allowed as a record type name", next));
        }
        let kind = KindName::from(name.value.as_str());
        let mut spec = built_in_kinds().get(&kind).cloned().unwrap_or_default();
        for field in own.fields {
            match spec.fields.iter_mut().find(|known| known.name == field.name) {
                Some(known) => *known = field,
                None => spec.fields.push(field),
            }
        }
        check_field_count(&spec.fields, &name)?;
        if !own.title.is_empty() {
            spec.title = own.title;
        } else if spec.title.is_empty() {
            spec.title.clone_from(&name.value);
        }
        let kinds = &mut self.read.site.records.kinds;
        check_limit(kinds.len(), limits::KINDS_MAX, "record types", &name.place)?;
        insert_unique(kinds, "record type", &name, spec)
    }

    fn fields_of_kind(&mut self, part: &mut Part<'_, '_>) -> Result<Vec<FieldSpec>, OperatorError> {
        let mut fields: Vec<FieldSpec> = Vec::new();
        for mut part in part.sections("fields")? {
            let (name, field) = self.field_spec(&mut part, &record::OWN_FIELDS)?;
            if fields.iter().any(|known| known.name == name.value) {
                return Err(duplicate("field", &name));
            }
            fields.push(field);
        }
        Ok(fields)
    }

    /// Reads a field, and its name with source location. `built_in` lists the predefined fields, whose types are fixed.
    pub(super) fn field_spec(
        &mut self,
        part: &mut Part<'_, '_>,
        own: &[&str],
    ) -> Result<(Located<String>, FieldSpec), OperatorError> {
        let mut field = self.read_keys(&[FIELD], part)?;
        let name = identifier(part)?;
        let fault = |what: String, next: &str| {
            let place = part.location_of("form");
            Err(value_error(what, next, place))
        };
        if own.contains(&name.value.as_str()) && field.form != FieldType::Text {
            let what = format!("`{}` is a built-in field with a fixed type", name.value);
            return fault(what, "remove `form`, or rename the field");
        }
        if field.form == FieldType::Choice(Vec::new()) {
            let what = format!("field {} has no choices", name.value);
            return fault(what, "add choices = [\"…\", \"…\"]");
        }
        field.name.clone_from(&name.value);
        if field.title.is_empty() {
            field.title.clone_from(&name.value);
        }
        Ok((name, field))
    }
}

pub(super) fn check_field_count(fields: &[FieldSpec], name: &Located<String>) -> Result<(), OperatorError> {
    if fields.len() <= limits::FIELDS_MAX {
        return Ok(());
    }
    Err(too_many("fields", limits::FIELDS_MAX, &name.place))
}

/// Human-readable summary lines for the declared customer fields, record kinds and case types.
pub(super) fn describe(site: &Site) -> Vec<String> {
    let all = |fields: &[FieldSpec]| -> String {
        let fields: Vec<String> = fields.iter().map(field_words).collect();
        fields.join(", ")
    };
    let own = Some(&site.records.customer_fields).filter(|fields| !fields.is_empty());
    let own = own.map(|fields| format!("customer fields: {}", all(fields)));
    let kinds = site.records.kinds.iter();
    let kinds = kinds.map(|(name, kind)| format!("{name} fields: {}", all(&kind.fields)));
    let cases = super::cases::describe(site);
    own.into_iter().chain(kinds).chain(cases).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::{read, read_collecting_errors};
    use super::*;

    const SITE: &str = "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n\
        [tenant]\nname = \"t\"\ndomain = \"t.example\"\n";

    #[test]
    fn site_adds_fields_and_kinds_to_those_built_in() {
        let regions: Vec<String> = (1..=limits::FIELD_CHOICES_MAX).map(|n| format!("region {n}")).collect();
        let text = format!(
            "{SITE}[[field]]\nname = \"name\"\ntitle = \"Full name\"\nkey = true\n\
             [[field]]\nname = \"region\"\nform = \"choice\"\nchoices = [\"{}\"]\n\
             [[kind]]\nname = \"purchase\"\nfields = [{{name = \"dealer\", form = \"link:dealer\"}}, \
             {{name = \"colour\"}}]\n[[kind]]\nname = \"dealer\"\n",
            regions.join("\", \"")
        );
        let site = read("site.toml", &text, &BTreeMap::new()).expect("valid").site;
        let titles: Vec<&str> = site.records.customer_fields.iter().map(|one| one.title.as_str()).collect();
        assert_eq!(titles, ["Full name", "region"]);
        let purchase = site.kind(&"purchase".into()).expect("built-in kind");
        let dealer = purchase.field("dealer").expect("built-in field");
        assert_eq!(dealer.form, FieldType::Link("dealer".into()));
        assert!(purchase.field("colour").is_some() && purchase.field("price").is_some());
        assert_eq!(purchase.title, "Purchase");
        let lines = describe(&site);
        assert_eq!(lines[0], "customer fields: name, region (choice)");
    }

    #[test]
    fn mistakes_about_fields_are_told_one_by_one() {
        for (lines, place, words) in [
            ("[[field]]\nname = \"a b\"", 7, "not a valid name of"),
            ("[[field]]\nname = \"1a\"", 7, "starting with a letter"),
            ("[[field]]\nname = \"in\"", 7, "reserved word in formulas"),
            ("[[field]]\nname = \"phone\"", 7, "imports treat it as `number`"),
            ("[[field]]\nname = \"a\"\nform = \"tekst\"\nchoices = [\"x\"]", 8, "valid field type"),
            ("[[field]]\nname = \"a\"\nform = \"choice\"", 8, "has no choices"),
            ("[[field]]\nname = \"a\"\nchoices = [\"x\"]", 8, "requires field type `choice`"),
            ("[[field]]\nname = \"tier\"\nform = \"date\"", 8, "with a fixed type"),
            ("[[field]]\nname = \"a\"\nform = \"link:prodct\"", 8, "did you mean `product`"),
            ("[[field]]\nname = \"a\"\n[[field]]\nname = \"a\"", 9, "field a already exists"),
            ("[[kind]]\nname = \"customer\"", 7, "not allowed as a record type"),
            ("[[kind]]\nname = \"b\"\nfields = [\n{name = \"x\"},\n{nam = \"y\"}]", 10, "`name`"),
        ] {
            let text = format!("{SITE}{lines}\n");
            let read = read_collecting_errors("site.toml", &text, &BTreeMap::new(), &BTreeMap::new());
            let mistakes = read.map(drop).expect_err(lines);
            let told = mistakes.first.to_string();
            let place = format!("site.toml:{place}:");
            assert!(told.contains(&place) && told.contains(words), "{lines}: {told}");
            assert!(mistakes.others.len() <= 1, "{mistakes:?}");
        }
    }

    #[test]
    fn template_for_appliances_is_a_valid_part_of_a_site() {
        let company = include_str!("../../../../docs/small-company.toml");
        let template = include_str!("../../../../docs/appliances.toml");
        let text = format!("{company}\n{template}");
        let site = read("site.toml", &text, &BTreeMap::new()).expect("valid").site;
        let kinds: Vec<&str> = site.kinds().into_keys().map(KindName::as_str).collect();
        for kind in ["dealer", "repair", "spare_part", "station"] {
            assert!(kinds.contains(&kind), "{kind} is missing: {kinds:?}");
        }
        assert!(site.records.customer_fields.iter().any(|field| field.key && !field.ask.is_empty()));
    }
}

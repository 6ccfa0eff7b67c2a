//! The `[[field]]` and `[[record_type]]` sections: custom customer fields and record kinds.

use strowger_api::customer_column;
use strowger_model::crm::formula::is_reserved_word;
use strowger_model::crm::record::{self, built_in_kinds};
use strowger_model::crm::{FieldSpec, FieldType, KindSpec, customer};
use strowger_model::ids::KindName;
use strowger_model::site::Site;
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::{Located, Section};

use super::keys::{SiteKey, non_default_values, standard_value};
use super::read::{
    SiteReader, check_limit, check_reference, duplicate, insert_unique, invalid_value, read_name, too_many, value_error,
};
use super::{bind, display};
use crate::limits;

type FieldKey = SiteKey<FieldSpec>;
type KindKey = SiteKey<KindSpec>;

/// Built-in entity names, which a record kind cannot use.
const RESERVED_KIND_NAMES: [&str; 4] = ["customer", "contact", "case", "task"];

/// Field types that take no parameter.
static SIMPLE_TYPES: [FieldType; 7] = [
    FieldType::Text,
    FieldType::Number,
    FieldType::Money,
    FieldType::Date,
    FieldType::Bool,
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
        bind::parsed(&mut field.title, parse_title)
    })
    .since(1),
    FieldKey::text(
        "type",
        "\"choice\"",
        "field type: `text`, `number`, `money`, `date`, `boolean`, `choice`, `phone`, \
         `email`, or `link:TYPE` for the ID of a record of that type",
        |reader, field, text| {
            // If the type is invalid, this suppresses a follow-on error for `parse_choices`.
            field.field_type = FieldType::Choice(Vec::new());
            field.field_type = parse_field_type(reader, &text)?;
            Ok(())
        },
    )
    .since(1)
    .details(
        "`number` accepts `1.299,90`, `1,299.90` and `1 299,9`, and stores `1299.9`; `money` also accepts a \
         currency, which is dropped. `date` accepts `22.11.2026`, `2026/11/22` and `2026年11月22日`, and stores \
         `2026-11-22`. `boolean` accepts `yes`, `no`, `ja`, `nein`, `是`, `否`, `1` and `0`, and stores `yes` or \
         `no`. A `choice` matches in any case and is stored as declared, a `phone` is stored in E.164, and the \
         other types as entered. `1.234` means 1234 in continental European time zones, and `1,234` does \
         elsewhere. `1/2/2026` is day first, except with country codes 1 and 63; imports have stricter rules. \
         After a change of type, invalid values remain but count as missing.",
    )
    .display_with(|field| format_field_type(&field.field_type)),
    FieldKey::texts("choices", "[\"north\", \"south\"]", "allowed values of a `choice` field", |_, field, texts| {
        let Some(first) = texts.first() else {
            return Ok(());
        };
        let FieldType::Choice(options) = &mut field.field_type else {
            let what = "`choices` requires field type `choice`";
            return Err(value_error(what, "add type = \"choice\"", &first.location));
        };
        *options = parse_choices(texts)?;
        Ok(())
    })
    .since(1)
    .display_with(|field| display::list(choices_of(&field.field_type))),
    FieldKey::flag("key", "true", "whether this is a key field, which agents are prompted to fill in", |field| {
        &mut field.key
    })
    .since(1),
    FieldKey::text(
        "ask",
        "\"In which region do you live?\"",
        "question shown to agents when the value is missing",
        |_, field, text| {
            let max = limits::QUESTION_CHARS_MAX;
            if text.value.chars().count() > max || text.value.contains(char::is_control) {
                let expected = format!("a question of up to {max} characters");
                return Err(invalid_value(&text, &expected, "shorten it and use a single line"));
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
    .details(
        "A value is confirmed when an agent confirms it, or an agent or supervisor writes it. Values from files or \
         admin tokens are unconfirmed, and reimporting an identical value changes nothing. `confirmed` in `GET \
         /v1/customers/{id}` says who confirmed what and when.",
    )
    .requires("key"),
    FieldKey::flag(
        "keep_history",
        "false",
        "whether past values stay in the customer's history for as long as the customer exists, as proof of consent",
        |field| &mut field.keeps_history,
    )
    .since(4)
    .details(
        "Only for custom fields of customers. Other changes expire with the CDRs, or after 50 more. A customer holds \
         64 KiB of such history, about a thousand changes; beyond that the oldest are dropped.",
    ),
];

pub(super) const KIND: &[KindKey] = &[
    KindKey::manual(
        "name",
        "\"station\"",
        "name used in commands, files and formulas: letters, digits and `_`. `product`, \
         `purchase` and `lead` are built in; redeclaring one adds fields to it",
    )
    .since(1)
    .details(
        "A `product` has `model` and `warranty_months`. A `purchase` has `product` (an ID), `serial`, `date`, \
         `dealer` and `price`. A `lead` has `product`, `interest` (cold, warm, hot), `source`, `stage` (new, \
         contacted, offered, won, lost), `note`, `next` (a date) and `owner` (an agent).",
    )
    .required(),
    KindKey::bound("title", "\"Service station\"", "display title; defaults to the name", |kind| {
        bind::parsed(&mut kind.title, parse_title)
    })
    .since(1),
    KindKey::custom(
        "fields",
        "[{name = \"city\", title = \"City\"}, {name = \"phone\", type = \"phone\"}]",
        "custom fields, each with the keys of `[[field]]`. Every record also has `id`, `customer` and `client`",
        |reader, kind, section| {
            kind.fields = reader.kind_fields(section)?;
            Ok(())
        },
    )
    .since(1)
    .display_with(|kind| display::list(kind.fields.iter().map(format_field))),
];

pub(super) fn parse_title(text: Located<String>) -> Result<String, OperatorError> {
    parse_display_text(text, "a title", limits::NAME_CHARS_MAX)
}

/// Validates a single trimmed line of at most `max` characters.
pub(super) fn parse_display_text(text: Located<String>, expected: &str, max: usize) -> Result<String, OperatorError> {
    let is_valid_length = (1..=max).contains(&text.value.chars().count());
    if is_valid_length && text.value.trim() == text.value && !text.value.contains(char::is_control) {
        return Ok(text.value);
    }
    let expected = format!("{expected} of 1 to {max} characters");
    let next = "use a single line without leading or trailing spaces";
    Err(invalid_value(&text, &expected, next))
}

fn parse_field_type(reader: &mut SiteReader<'_>, text: &Located<String>) -> Result<FieldType, OperatorError> {
    if let Some(kind) = text.value.strip_prefix("link:") {
        reader.refs.links.push(text.with_value(kind.to_owned()));
        return Ok(FieldType::Link(KindName::from(kind)));
    }
    if text.value == "choice" {
        return Ok(FieldType::Choice(Vec::new()));
    }
    let simple = SIMPLE_TYPES.iter().find(|field_type| format_field_type(field_type) == text.value);
    simple.cloned().ok_or_else(|| {
        let names: Vec<String> = SIMPLE_TYPES.iter().map(format_field_type).collect();
        let next = format!("use {}, choice or link:TYPE", names.join(", "));
        invalid_value(text, "a valid field type", &next)
    })
}

fn parse_choices(texts: Vec<Located<String>>) -> Result<Vec<String>, OperatorError> {
    let mut choices: Vec<String> = Vec::with_capacity(texts.len());
    for text in texts {
        check_limit(choices.len(), limits::FIELD_CHOICES_MAX, "choices", &text.location)?;
        let location = text.location.clone();
        let choice = parse_title(text)?;
        if choices.contains(&choice) {
            return Err(duplicate("choice", &Located { value: choice, location }));
        }
        choices.push(choice);
    }
    Ok(choices)
}

fn choices_of(field_type: &FieldType) -> &[String] {
    if let FieldType::Choice(choices) = field_type { choices } else { &[] }
}

/// Formats a field type in site file syntax.
fn format_field_type(field_type: &FieldType) -> String {
    match field_type {
        FieldType::Link(kind) => format!("link:{kind}"),
        field_type => standard_value("type", field_type.as_str()).to_owned(),
    }
}

/// Formats a record or case field for diffs, with all its non-default keys.
pub(super) fn format_field(field: &FieldSpec) -> String {
    let mut spec = field.clone();
    if spec.title == spec.name {
        spec.title.clear();
    }
    match non_default_values(FIELD, &spec).as_slice() {
        [] => spec.name,
        settings => format!("{} ({})", spec.name, settings.join(", ")),
    }
}

fn field_summary(field: &FieldSpec) -> String {
    match &field.field_type {
        FieldType::Text => field.name.clone(),
        field_type => format!("{} ({})", field.name, format_field_type(field_type)),
    }
}

/// Reads `name`, which must be a valid formula identifier.
pub(super) fn read_identifier(section: &mut Section<'_, '_>) -> Result<Located<String>, OperatorError> {
    let name = read_name(section, "name")?;
    let is_identifier_char = |c: char| c.is_alphanumeric() || c == '_';
    let starts_with_letter = name.value.starts_with(char::is_alphabetic);
    if !starts_with_letter || !name.value.chars().all(is_identifier_char) {
        let next = "use letters, digits and _, starting with a letter, such as warranty_months";
        return Err(invalid_value(&name, "a valid identifier", next));
    }
    if is_reserved_word(&name.value) {
        return Err(invalid_value(&name, "allowed: it is a reserved word in formulas", "use another name"));
    }
    Ok(name)
}

impl SiteReader<'_> {
    /// Resolves the names in `required_fields`. They must be key fields, since agents cannot edit any others.
    pub(super) fn key_fields_named(&self, names: Vec<Located<String>>) -> Result<Vec<String>, OperatorError> {
        let fields = &self.parsed.site.records.customer_fields;
        let mut resolved = Vec::new();
        for name in names {
            let known = fields.iter().map(|field| field.name.as_str());
            check_reference("field", &name.value, &name.location, known)?;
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
        fields: Vec<Section<'_, '_>>,
        kinds: Vec<Section<'_, '_>>,
        cases: Vec<Section<'_, '_>>,
    ) {
        self.read_sections("record_type", kinds, SiteReader::kind);
        self.read_sections("field", fields, SiteReader::field);
        self.read_sections("case", cases, SiteReader::case);
        let known: Vec<&str> = self.parsed.site.kinds().into_keys().map(KindName::as_str).collect();
        for link in &self.refs.links {
            let known = known.iter().copied();
            if let Err(error) = check_reference("record_type", &link.value, &link.location, known) {
                self.errors.add(error);
            }
        }
    }

    fn field(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let (name, field) = self.field_spec(&mut section, &customer::BUILT_IN_FIELDS)?;
        let canonical = customer_column(&name.value);
        if canonical != name.value {
            // Imports treat this name as an alias of another column, so they would never populate the field.
            let expected = format!("allowed as a field name: imports treat it as `{canonical}`");
            let next = format!("use name = \"{canonical}\", or another name");
            return Err(invalid_value(&name, &expected, &next));
        }
        let fields = &mut self.parsed.site.records.customer_fields;
        if fields.iter().any(|existing| existing.name == name.value) {
            return Err(duplicate("field", &name));
        }
        fields.push(field);
        check_field_count(fields, &name)
    }

    fn kind(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let declared = self.read_keys(&[KIND], &mut section)?;
        let name = read_identifier(&mut section)?;
        if RESERVED_KIND_NAMES.contains(&name.value.as_str()) || name.value.len() > limits::KIND_BYTES_MAX {
            let next = "use another name, such as repair";
            return Err(invalid_value(&name, "allowed as a record type name", next));
        }
        let kind = KindName::from(name.value.as_str());
        let mut spec = built_in_kinds().get(&kind).cloned().unwrap_or_default();
        for field in declared.fields {
            match spec.fields.iter_mut().find(|existing| existing.name == field.name) {
                Some(existing) => *existing = field,
                None => spec.fields.push(field),
            }
        }
        check_field_count(&spec.fields, &name)?;
        if !declared.title.is_empty() {
            spec.title = declared.title;
        } else if spec.title.is_empty() {
            spec.title.clone_from(&name.value);
        }
        let kinds = &mut self.parsed.site.records.kinds;
        check_limit(kinds.len(), limits::KINDS_MAX, "record types", &name.location)?;
        insert_unique(kinds, "record type", &name, spec)
    }

    fn kind_fields(&mut self, section: &mut Section<'_, '_>) -> Result<Vec<FieldSpec>, OperatorError> {
        let mut fields: Vec<FieldSpec> = Vec::new();
        for mut section in section.sections("fields")? {
            let (name, field) = self.field_spec(&mut section, &record::BUILT_IN_FIELDS)?;
            if fields.iter().any(|existing| existing.name == name.value) {
                return Err(duplicate("field", &name));
            }
            fields.push(field);
        }
        Ok(fields)
    }

    /// Reads a field, and its name with source location. `built_in` lists the predefined fields, whose types are fixed.
    pub(super) fn field_spec(
        &mut self,
        section: &mut Section<'_, '_>,
        built_in: &[&str],
    ) -> Result<(Located<String>, FieldSpec), OperatorError> {
        let mut field = self.read_keys(&[FIELD], section)?;
        let name = read_identifier(section)?;
        let fail = |what: String, next: &str| {
            let location = section.location_of("type");
            Err(value_error(what, next, location))
        };
        if built_in.contains(&name.value.as_str()) && field.field_type != FieldType::Text {
            let what = format!("`{}` is a built-in field with a fixed type", name.value);
            return fail(what, "remove `type`, or rename the field");
        }
        if field.keeps_history && (built_in != customer::BUILT_IN_FIELDS || built_in.contains(&name.value.as_str())) {
            let what = "`keep_history` applies only to custom fields of customers";
            return Err(value_error(what, "remove it", section.location_of("keep_history")));
        }
        if field.field_type == FieldType::Choice(Vec::new()) {
            let what = format!("field {} has no choices", name.value);
            return fail(what, "add choices = [\"…\", \"…\"]");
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
    Err(too_many("fields", limits::FIELDS_MAX, &name.location))
}

/// Human-readable summary lines for the declared customer fields, record kinds and case types.
pub(super) fn describe(site: &Site) -> Vec<String> {
    let join = |fields: &[FieldSpec]| -> String {
        let fields: Vec<String> = fields.iter().map(field_summary).collect();
        fields.join(", ")
    };
    let customer = Some(&site.records.customer_fields).filter(|fields| !fields.is_empty());
    let customer = customer.map(|fields| format!("customer fields: {}", join(fields)));
    let kinds = site.records.kinds.iter();
    let kinds = kinds.map(|(name, kind)| format!("{name} fields: {}", join(&kind.fields)));
    let cases = super::cases::describe(site);
    customer.into_iter().chain(kinds).chain(cases).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::{read, read_collecting_errors};
    use super::*;

    const SITE: &str = "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n\
        [tenant]\nname = \"t\"\ndomain = \"t.example\"\n";

    #[test]
    fn site_extends_built_in_fields_and_kinds() {
        let regions: Vec<String> = (1..=limits::FIELD_CHOICES_MAX).map(|n| format!("region {n}")).collect();
        let text = format!(
            "{SITE}[[field]]\nname = \"name\"\ntitle = \"Full name\"\nkey = true\n\
             [[field]]\nname = \"region\"\nform = \"choice\"\nchoices = [\"{}\"]\n\
             [[kind]]\nname = \"purchase\"\nfields = [{{name = \"dealer\", form = \"link:dealer\"}}, \
             {{name = \"colour\"}}]\n[[kind]]\nname = \"dealer\"\n",
            regions.join("\", \"")
        );
        let site = read("site.toml", &text, &BTreeMap::new()).expect("valid").site;
        let titles: Vec<&str> = site.records.customer_fields.iter().map(|field| field.title.as_str()).collect();
        assert_eq!(titles, ["Full name", "region"]);
        let purchase = site.kind(&"purchase".into()).expect("built-in kind");
        let dealer = purchase.field("dealer").expect("built-in field");
        assert_eq!(dealer.field_type, FieldType::Link("dealer".into()));
        assert!(purchase.field("colour").is_some() && purchase.field("price").is_some());
        assert_eq!(purchase.title, "Purchase");
        let lines = describe(&site);
        assert_eq!(lines[0], "customer fields: name, region (choice)");
    }

    #[test]
    fn field_errors_do_not_cascade() {
        for (lines, location, expected) in [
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
            let result = read_collecting_errors("site.toml", &text, &BTreeMap::new(), &BTreeMap::new());
            let errors = result.map(drop).expect_err(lines);
            let message = errors.first.to_string();
            let location = format!("site.toml:{location}:");
            assert!(message.contains(&location) && message.contains(expected), "{lines}: {message}");
            assert!(errors.others.len() <= 1, "{errors:?}");
        }
    }

    #[test]
    fn appliance_template_is_valid() {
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

//! Normalises user-entered field values for storage: decimal commas or points, locale-specific dates, and yes/no in
//! several languages.
//!
//! This happens before a command is proposed, so the state machine sees only the result. [`FieldType::parse`] validates
//! the canonical form. These are pure functions of the site.

use std::collections::BTreeMap;

use strowger_dialplan::{numbering, phone};
use strowger_formats::table::{CellFormat, Locale, cell};
use strowger_model::crm::field::{self, Decimal};
use strowger_model::crm::{FieldSpec, FieldType};
use strowger_model::site::Site;
use strowger_platform::masking::Mask;

/// Maximum characters of an invalid value quoted in an error.
const EXCERPT_CHARS: usize = 40;

/// Normalises the fields of a customer or record. Values equal to `before` are preserved, even if the field's type has
/// changed since. Empty declared fields are dropped.
pub fn normalise_fields(
    site: &Site,
    fields: &[FieldSpec],
    before: &BTreeMap<String, String>,
    input: BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, String> {
    let mut normalised = BTreeMap::new();
    for (name, text) in input {
        let declared = field::find_spec(fields, &name);
        let declared = declared.filter(|_| before.get(&name) != Some(&text));
        match declared {
            None => {
                normalised.insert(name, text);
            }
            Some(_) if text.trim().is_empty() => {}
            Some(field) => {
                let text = normalise_value(site, &field.field_type, &text);
                let text = text.map_err(|reason| format!("{}: {reason}", field.title))?;
                normalised.insert(name, text);
            }
        }
    }
    Ok(normalised)
}

/// Converts a value to its canonical form.
pub fn normalise_value(site: &Site, field_type: &FieldType, text: &str) -> Result<String, String> {
    let text = text.trim();
    let normalised = match field_type {
        FieldType::Text => Some(text.to_owned()),
        FieldType::Number => decimal(site, CellFormat::Number, text),
        FieldType::Money => decimal(site, CellFormat::Money, text),
        FieldType::Date => locale(site)
            .normalize(CellFormat::Date, text)
            .map(|date| date.chars().take_while(|char| *char != ' ').collect()),
        FieldType::Bool => cell::parse_bool(text).map(|is_set| if is_set { "yes" } else { "no" }.to_owned()),
        FieldType::Choice(choices) => {
            let expected = text.to_lowercase();
            let exact = choices.iter().find(|choice| choice.as_str() == text);
            let case_insensitive = || choices.iter().find(|choice| choice.to_lowercase() == expected);
            exact.or_else(case_insensitive).cloned()
        }
        FieldType::Phone => phone::parse(&site.numbering, text).ok().map(|number| number.to_string()),
        FieldType::Email => text.rsplit_once('@').map(|(user, domain)| {
            let domain = domain.to_ascii_lowercase();
            format!("{user}@{domain}")
        }),
        FieldType::Link(_) => {
            let fits = text.len() <= strowger_model::limits::CUSTOMER_ID_BYTES;
            (fits && !text.contains(char::is_control)).then_some(text.to_owned())
        }
    };
    let normalised = normalised.filter(|normalised| field_type.parse(normalised).is_some());
    normalised.ok_or_else(|| {
        let expected = match field_type {
            FieldType::Phone => {
                let example = numbering::example(&site.numbering);
                format!("a phone number such as {example}")
            }
            field_type => field_type.expected_format(),
        };
        format!("\"{text:.EXCERPT_CHARS$}\" is not {expected}")
    })
}

/// Restores the original values in fields that an API client read masked and is now writing back.
pub fn restore_masked(mask: &Mask, before: &BTreeMap<String, String>, input: &mut BTreeMap<String, String>) {
    for (name, text) in input {
        *text = mask.restore_masked(text, before.get(name).map_or("", String::as_str));
    }
}

/// Applies a merge patch, in which `None` removes a field.
pub fn patched(before: &BTreeMap<String, String>, patch: BTreeMap<String, Option<String>>) -> BTreeMap<String, String> {
    let mut fields = before.clone();
    fields.retain(|name, _| !patch.contains_key(name));
    fields.extend(patch.into_iter().filter_map(|(name, text)| Some((name, text?))));
    fields
}

pub fn locale(site: &Site) -> Locale {
    Locale { country: site.numbering.country.clone(), timezone: site.timezone.clone() }
}

fn decimal(site: &Site, format: CellFormat, text: &str) -> Option<String> {
    let number = locale(site).normalize(format, text)?;
    let digits = number.trim_start_matches('-');
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    Some(Decimal::from_digits(number.starts_with('-'), whole, fraction)?.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site(country: &str, zone: &str) -> Site {
        let mut site = Site { timezone: zone.to_owned(), ..Site::default() };
        site.numbering.country = country.to_owned();
        site.numbering.trunk_prefix = "0".to_owned();
        site.numbering.international_prefix = "00".to_owned();
        site
    }

    #[test]
    fn numbers_are_parsed_by_locale() {
        let (german, chinese) = (site("49", "Europe/Berlin"), site("86", "Asia/Shanghai"));
        for (text, in_germany, in_china) in [
            ("12", Some("12"), Some("12")),
            ("1.299,90", Some("1299.9"), Some("1299.9")),
            ("1,299.90", Some("1299.9"), Some("1299.9")),
            ("1 299,9", Some("1299.9"), Some("1299.9")),
            ("1'299.90", Some("1299.9"), Some("1299.9")),
            ("1.234", Some("1234"), Some("1.2340")),
            ("1,234", Some("1.2340"), Some("1234")),
            ("1.2340", Some("1.2340"), Some("1.2340")),
            ("0.125", Some("0.125"), Some("0.125")),
            ("1.234.567", Some("1234567"), Some("1234567")),
            ("-0,5", Some("-0.5"), Some("-0.5")),
            (",5", Some("0.5"), Some("0.5")),
            ("1.2.3", None, None),
            ("12 pieces", None, None),
            (".", None, None),
        ] {
            for (site, expected) in [(&german, in_germany), (&chinese, in_china)] {
                let normalised = normalise_value(site, &FieldType::Number, text).ok();
                assert_eq!(normalised.as_deref(), expected, "{text} at {}", site.timezone);
            }
        }
    }

    #[test]
    fn api_numbers_are_locale_independent() {
        for site in [site("49", "Europe/Berlin"), site("86", "Asia/Shanghai")] {
            for (number, expected) in [("1.234", "1.2340"), ("12.5", "12.5"), ("1234", "1234")] {
                let normalised =
                    normalise_value(&site, &FieldType::Number, &strowger_formats::table::number::canonical(number));
                assert_eq!(normalised.as_deref(), Ok(expected), "at {}", site.timezone);
            }
        }
    }

    #[test]
    fn values_are_normalised_to_canonical_form() {
        let german = site("49", "Europe/Berlin");
        let choice = FieldType::Choice(vec!["North".to_owned(), "south".to_owned()]);
        for (field_type, text, expected) in [
            (&FieldType::Money, "1.299,00 €", Some("1299")),
            (&FieldType::Money, "EUR -12,50", Some("-12.5")),
            (&FieldType::Money, "Fr. 12.50", Some("12.5")),
            (&FieldType::Money, "12,-", Some("12")),
            (&FieldType::Money, "(12,50 €)", Some("-12.5")),
            (&FieldType::Money, "12,50-", Some("-12.5")),
            (&FieldType::Money, "Dez 50", None),
            (&FieldType::Money, ",50 €", Some("0.5")),
            (&FieldType::Money, "12 per month", None),
            (&FieldType::Date, "22.11.2026", Some("2026-11-22")),
            (&FieldType::Date, "2. 1. 2026", Some("2026-01-02")),
            (&FieldType::Date, "2026年11月22日", Some("2026-11-22")),
            (&FieldType::Date, "2026/1/2 10:30", Some("2026-01-02")),
            (&FieldType::Date, "1/2/2026", Some("2026-02-01")),
            (&FieldType::Date, "22.11.26", Some("2026-11-22")),
            (&FieldType::Date, "31.02.2026", None),
            (&FieldType::Bool, "Ja", Some("yes")),
            (&FieldType::Bool, "否", Some("no")),
            (&FieldType::Bool, "perhaps", None),
            (&choice, "NORTH", Some("North")),
            (&choice, "east", None),
            (&FieldType::Phone, "030 123456", Some("+4930123456")),
            (&FieldType::Phone, "soon", None),
            (&FieldType::Email, " li@Example.COM ", Some("li@example.com")),
            (&FieldType::Email, "li", None),
        ] {
            let normalised = normalise_value(&german, field_type, text);
            assert_eq!(normalised.as_deref().ok(), expected, "{text}: {normalised:?}");
        }
        let american = site("1", "America/New_York");
        let date = normalise_value(&american, &FieldType::Date, "1/2/2026");
        assert_eq!(date.as_deref(), Ok("2026-01-02"));
    }

    #[test]
    fn unchanged_values_are_preserved_and_empty_ones_dropped() {
        let fields =
            [FieldSpec::new("age", "Age", FieldType::Number), FieldSpec::new("price", "Price", FieldType::Money)];
        let to_map = |pairs: &[(&str, &str)]| -> BTreeMap<String, String> {
            let pairs = pairs.iter();
            pairs.map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect()
        };
        let site = site("86", "Asia/Shanghai");
        let before = to_map(&[("age", "old")]);
        let input = to_map(&[("age", "old"), ("price", " "), ("note", "any")]);
        let result = normalise_fields(&site, &fields, &before, input);
        assert_eq!(result, Ok(to_map(&[("age", "old"), ("note", "any")])));
        let reason = normalise_fields(&site, &fields, &before, to_map(&[("age", "young")]));
        assert_eq!(reason, Err("Age: \"young\" is not a number such as 12.5".to_owned()));
    }
}

//! Turns the values of fields, as people write them, into the form in which they are kept: numbers with a comma or a
//! point, dates in the order of the country, yes and no in several languages.
//!
//! This happens before a command is proposed, so that the state machine sees only the result. The form itself is
//! checked by [`FieldForm::read`]. Pure functions of the site.

use std::collections::BTreeMap;

use strowger_core::crm::field::{self, Decimal};
use strowger_core::crm::{FieldForm, FieldSpec};
use strowger_core::site::Site;
use strowger_dialplan::{numbering, phone};
use strowger_table::{Form, Locale, cell};

/// Letters of a wrong value that are told.
const TOLD: usize = 40;

/// The texts of a customer or record as they are kept. Those that are as `before` stay, even if the site has given
/// their field another form since. Declared fields that are empty are left out.
///
/// # Errors
/// The first value that does not fit, in words.
pub fn kept(
    site: &Site,
    fields: &[FieldSpec],
    before: &BTreeMap<String, String>,
    written: BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, String> {
    let mut kept = BTreeMap::new();
    for (name, text) in written {
        let declared = field::named(fields, &name);
        let declared = declared.filter(|_| before.get(&name) != Some(&text));
        match declared {
            None => {
                kept.insert(name, text);
            }
            Some(_) if text.trim().is_empty() => {}
            Some(field) => {
                let text = normal(site, &field.form, &text);
                let text = text.map_err(|why| format!("{}: {why}", field.title))?;
                kept.insert(name, text);
            }
        }
    }
    Ok(kept)
}

/// A value in the form in which it is kept.
///
/// # Errors
/// Why it is none, in words.
pub fn normal(site: &Site, form: &FieldForm, text: &str) -> Result<String, String> {
    let text = text.trim();
    let kept = match form {
        FieldForm::Text => Some(text.to_owned()),
        FieldForm::Number => decimal(site, Form::Number, text),
        FieldForm::Money => decimal(site, Form::Money, text),
        FieldForm::Date => locale(site)
            .normalize(Form::Date, text)
            .map(|date| date.chars().take_while(|char| *char != ' ').collect()),
        FieldForm::Yes => {
            cell::boolean(text).map(|is_set| if is_set { "yes" } else { "no" }.to_owned())
        }
        FieldForm::Choice(words) => {
            let wanted = text.to_lowercase();
            let same = words.iter().find(|word| word.as_str() == text);
            let like = || words.iter().find(|word| word.to_lowercase() == wanted);
            same.or_else(like).cloned()
        }
        FieldForm::Phone => phone::parse(&site.numbering, text)
            .ok()
            .map(|number| number.to_string()),
        FieldForm::Email => text.rsplit_once('@').map(|(user, domain)| {
            let domain = domain.to_ascii_lowercase();
            format!("{user}@{domain}")
        }),
        FieldForm::Link(_) => {
            let fits = text.len() <= strowger_core::limits::CUSTOMER_ID_BYTES;
            Some(text.to_owned()).filter(|_| fits && !text.contains(char::is_control))
        }
    };
    let kept = kept.filter(|kept| form.read(kept).is_some());
    kept.ok_or_else(|| {
        let told: String = text.chars().take(TOLD).collect();
        let wanted = match form {
            FieldForm::Phone => {
                let example = numbering::example(&site.numbering);
                format!("a phone number such as {example}")
            }
            form => form.wanted(),
        };
        format!("\"{told}\" is not {wanted}")
    })
}

/// The site's conventions for dates and numbers.
pub fn locale(site: &Site) -> Locale {
    Locale {
        country: site.numbering.country.clone(),
        timezone: site.timezone.clone(),
    }
}

fn decimal(site: &Site, form: Form, text: &str) -> Option<String> {
    let number = locale(site).normalize(form, text)?;
    let digits = number.trim_start_matches('-');
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    Some(Decimal::of_digits(number.starts_with('-'), whole, fraction)?.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site(country: &str, zone: &str) -> Site {
        let mut site = Site {
            timezone: zone.to_owned(),
            ..Site::default()
        };
        site.numbering.country = country.to_owned();
        site.numbering.trunk_prefix = "0".to_owned();
        site.numbering.international_prefix = "00".to_owned();
        site
    }

    #[test]
    fn numbers_are_read_as_the_country_writes_them() {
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
            for (site, wanted) in [(&german, in_germany), (&chinese, in_china)] {
                let kept = normal(site, &FieldForm::Number, text).ok();
                assert_eq!(kept.as_deref(), wanted, "{text} at {}", site.timezone);
            }
        }
    }

    #[test]
    fn numbers_of_programs_mean_the_same_everywhere() {
        for site in [site("49", "Europe/Berlin"), site("86", "Asia/Shanghai")] {
            for (number, wanted) in [("1.234", "1.2340"), ("12.5", "12.5"), ("1234", "1234")] {
                let kept = normal(
                    &site,
                    &FieldForm::Number,
                    &strowger_table::number::canonical(number),
                );
                assert_eq!(kept.as_deref(), Ok(wanted), "at {}", site.timezone);
            }
        }
    }

    #[test]
    fn values_are_kept_in_one_form() {
        let here = site("49", "Europe/Berlin");
        let words = FieldForm::Choice(vec!["North".to_owned(), "south".to_owned()]);
        for (form, text, wanted) in [
            (&FieldForm::Money, "1.299,00 €", Some("1299")),
            (&FieldForm::Money, "EUR -12,50", Some("-12.5")),
            (&FieldForm::Money, "Fr. 12.50", Some("12.5")),
            (&FieldForm::Money, "12,-", Some("12")),
            (&FieldForm::Money, "(12,50 €)", Some("-12.5")),
            (&FieldForm::Money, "12,50-", Some("-12.5")),
            (&FieldForm::Money, "Dez 50", None),
            (&FieldForm::Money, ",50 €", Some("0.5")),
            (&FieldForm::Money, "12 per month", None),
            (&FieldForm::Date, "22.11.2026", Some("2026-11-22")),
            (&FieldForm::Date, "2. 1. 2026", Some("2026-01-02")),
            (&FieldForm::Date, "2026年11月22日", Some("2026-11-22")),
            (&FieldForm::Date, "2026/1/2 10:30", Some("2026-01-02")),
            (&FieldForm::Date, "1/2/2026", Some("2026-02-01")),
            (&FieldForm::Date, "22.11.26", Some("2026-11-22")),
            (&FieldForm::Date, "31.02.2026", None),
            (&FieldForm::Yes, "Ja", Some("yes")),
            (&FieldForm::Yes, "否", Some("no")),
            (&FieldForm::Yes, "perhaps", None),
            (&words, "NORTH", Some("North")),
            (&words, "east", None),
            (&FieldForm::Phone, "030 123456", Some("+4930123456")),
            (&FieldForm::Phone, "soon", None),
            (
                &FieldForm::Email,
                " li@Example.COM ",
                Some("li@example.com"),
            ),
            (&FieldForm::Email, "li", None),
        ] {
            let kept = normal(&here, form, text);
            assert_eq!(kept.as_deref().ok(), wanted, "{text}: {kept:?}");
        }
        let american = site("1", "America/New_York");
        let date = normal(&american, &FieldForm::Date, "1/2/2026");
        assert_eq!(date.as_deref(), Ok("2026-01-02"));
    }

    #[test]
    fn old_values_stay_and_empty_ones_go() {
        let fields = [
            FieldSpec::new("age", "Age", FieldForm::Number),
            FieldSpec::new("price", "Price", FieldForm::Money),
        ];
        let texts = |all: &[(&str, &str)]| -> BTreeMap<String, String> {
            let all = all.iter();
            all.map(|(name, text)| ((*name).to_owned(), (*text).to_owned()))
                .collect()
        };
        let site = site("86", "Asia/Shanghai");
        let before = texts(&[("age", "old")]);
        let written = texts(&[("age", "old"), ("price", " "), ("note", "any")]);
        let kept_now = kept(&site, &fields, &before, written);
        assert_eq!(kept_now, Ok(texts(&[("age", "old"), ("note", "any")])));
        let why = kept(&site, &fields, &before, texts(&[("age", "young")]));
        assert_eq!(
            why,
            Err("Age: \"young\" is not a number such as 12.5".to_owned())
        );
    }
}

//! Turns the values of fields, as people write them, into the form in which they are kept: numbers with a comma or a
//! point, dates in the order of the country, yes and no in several languages.
//!
//! This happens before a command is proposed, so that the state machine sees only the result. The form itself is
//! checked by [`FieldForm::read`]. Pure functions of the site.

use std::collections::BTreeMap;

use jiff::civil::Date;
use strowger_core::crm::field::{self, Decimal};
use strowger_core::crm::{FieldForm, FieldSpec};
use strowger_core::site::Site;
use strowger_dialplan::numbering;

/// Letters of a wrong value that are told.
const TOLD: usize = 40;

/// Time zones in Europe where a point stands before the fraction of a number.
const POINTS: [&str; 4] = [
    "Europe/London",
    "Europe/Dublin",
    "Europe/Malta",
    "Europe/Zurich",
];

/// Words for yes, and for no.
const YES: [&str; 11] = [
    "yes", "y", "true", "1", "x", "ja", "oui", "是", "有", "对", "✓",
];
const NO: [&str; 9] = ["no", "n", "false", "0", "nein", "non", "否", "无", "没有"];

/// Months as spreadsheets shorten them: where they take `12.50` for December 1950, they save `Dez 50`.
const MONTHS: [&str; 17] = [
    "jan", "feb", "mar", "mrz", "mär", "apr", "may", "mai", "jun", "jul", "aug", "sep", "oct",
    "okt", "nov", "dec", "dez",
];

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
        FieldForm::Number => number(text, has_comma(site)).map(|number| number.to_string()),
        FieldForm::Money => amount(text, has_comma(site)).map(|number| number.to_string()),
        FieldForm::Date => date(text, site.numbering.country == "1").map(|date| date.to_string()),
        FieldForm::Yes => {
            let word = text.to_lowercase();
            let is_one = |words: &[&str]| words.contains(&word.as_str());
            let no = is_one(&NO).then(|| "no".to_owned());
            no.or_else(|| is_one(&YES).then(|| "yes".to_owned()))
        }
        FieldForm::Choice(words) => {
            let wanted = text.to_lowercase();
            let same = words.iter().find(|word| word.as_str() == text);
            let like = || words.iter().find(|word| word.to_lowercase() == wanted);
            same.or_else(like).cloned()
        }
        FieldForm::Phone => numbering::e164(&site.numbering, text).map(|number| number.to_string()),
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

/// A number from a program, which has a point before its fraction, in a form that [`normal`] reads alike everywhere.
pub fn with_point(number: &str) -> String {
    match number.split_once('.') {
        // Where people write a comma there, `1.234` is 1234.
        Some((_, rest)) if rest.len() == 3 => format!("{number}0"),
        _ => number.to_owned(),
    }
}

/// True where people write a comma before the fraction of a number: on the continent of Europe.
fn has_comma(site: &Site) -> bool {
    let zone = site.timezone.as_str();
    zone.starts_with("Europe/") && !POINTS.contains(&zone)
}

/// A number as people write it, such as `1,299.90`, `1.299,90`, `1 299,9` or `1'299.90`.
fn number(text: &str, has_comma: bool) -> Option<Decimal> {
    let (is_negative, text) = match text.strip_prefix(['-', '\u{2212}']) {
        Some(text) => (true, text),
        None => (false, text.strip_prefix('+').unwrap_or(text)),
    };
    let is_gap = |one: char| one.is_whitespace() || matches!(one, '\'' | '\u{2019}');
    let text: String = text.chars().filter(|one| !is_gap(*one)).collect();
    let (whole, rest) = parts(&text, has_comma)?;
    let has_digits = !whole.is_empty() || !rest.is_empty();
    let number = Decimal::of_digits(is_negative, &whole, &rest);
    number.filter(|_| has_digits)
}

/// The digits of a number before and behind the sign that separates its fraction. `None` if the signs between its
/// digits make no sense.
fn parts(text: &str, has_comma: bool) -> Option<(String, String)> {
    let last = text.rfind(['.', ',']);
    let Some((at, sign)) = last.and_then(|at| Some((at, text[at..].chars().next()?))) else {
        return Some((text.to_owned(), String::new()));
    };
    let (whole, rest) = (&text[..at], &text[at + 1..]);
    let other = if sign == '.' { ',' } else { '.' };
    let is_usual = has_comma == (sign == ',');
    // One sign before three digits: `1.234` is 1234 where a comma stands before the fraction.
    let may_group = rest.len() == 3 && (1..=3).contains(&whole.len()) && !whole.starts_with('0');
    let groups = if whole.contains(sign) {
        text.split(sign)
    } else if whole.contains(other) {
        return grouped(whole.split(other)).map(|whole| (whole, rest.to_owned()));
    } else if may_group && !is_usual {
        text.split(sign)
    } else {
        return Some((whole.to_owned(), rest.to_owned()));
    };
    grouped(groups).map(|whole| (whole, String::new()))
}

/// The digits of groups of three. Only the first one may have fewer.
fn grouped<'g>(groups: impl Iterator<Item = &'g str>) -> Option<String> {
    let mut digits = String::new();
    for (place, group) in groups.enumerate() {
        let fits = match place {
            0 => (1..=3).contains(&group.len()),
            _ => group.len() == 3,
        };
        if !fits {
            return None;
        }
        digits.push_str(group);
    }
    Some(digits)
}

/// An amount of money, with or without the name or the sign of its currency, such as `€ 12,-`.
fn amount(text: &str, has_comma: bool) -> Option<Decimal> {
    let is_digit = |one: char| one.is_ascii_digit();
    let (first, last) = (text.find(is_digit)?, text.rfind(is_digit)?);
    let (before, after) = (&text[..first], &text[last + 1..]);
    let is_currency = |text: &str| {
        let letters = text.chars().filter(|one| one.is_alphabetic());
        let word = letters.collect::<String>().to_lowercase();
        word.chars().count() <= 4 && !MONTHS.contains(&word.as_str())
    };
    if !is_currency(before) || !is_currency(after) {
        return None;
    }
    // Accounts have `(12)` or `12-` for what is owed. In `12,-` the line stands for the cents.
    let is_negative =
        before.contains(['-', '\u{2212}', '(']) || after.starts_with(['-', '\u{2212}']);
    let sign = if is_negative { "-" } else { "" };
    // `.50 €` begins with its fraction, and `Fr. 50` does not.
    let is_fraction = before.ends_with(['.', ',']) && !before.contains(char::is_alphabetic);
    let first = if is_fraction { first - 1 } else { first };
    number(&format!("{sign}{}", &text[first..=last]), has_comma)
}

/// A day as people write it, with or without a time behind it. The year has four digits.
fn date(text: &str, is_month_first: bool) -> Option<Date> {
    // Some write `22. 11. 2026`.
    let text = text.replace(". ", ".");
    let day = text.split([' ', 'T']).next()?;
    let parts: Vec<&str> = day
        .split(|one: char| !one.is_ascii_digit())
        .filter(|part| !part.is_empty())
        .collect();
    let whole = |text: &str| text.parse::<i16>().ok();
    let (year, month, day) = match parts.as_slice() {
        [all] if all.len() == 8 => (whole(&all[..4])?, whole(&all[4..6])?, whole(&all[6..])?),
        [year, month, day] if year.len() == 4 => (whole(year)?, whole(month)?, whole(day)?),
        [first, second, year] if year.len() == 4 => {
            let (first, second) = (whole(first)?, whole(second)?);
            let is_month = match (first > 12, second > 12) {
                (true, _) => false,
                (false, true) => true,
                (false, false) => is_month_first && !day.contains('.'),
            };
            let (month, day) = if is_month {
                (first, second)
            } else {
                (second, first)
            };
            (whole(year)?, month, day)
        }
        _ => return None,
    };
    Date::new(year, i8::try_from(month).ok()?, i8::try_from(day).ok()?).ok()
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
                let kept = normal(&site, &FieldForm::Number, &with_point(number));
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
            (&FieldForm::Date, "22.11.26", None),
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

//! Normalises dialled and configured numbers to ITU-T E.164, by the dialling rules of the tenant's country.
//!
//! This happens before a command is proposed, so the state machine sees only the result. Four site settings define the
//! rules, and [`countries`] supplies the lengths of local numbers.

use strowger_model::countries::{self, Country, LocalNumberLength};
use strowger_model::number::E164;
use strowger_model::pbx::dial_pattern::DialPattern;
use strowger_model::site::{DialFormat, Numbering, RouteSpec, Site, TrunkSpec};
use strowger_sip::message::Uri;

/// Maximum length of a local number, that is, one dialled without its area code. It applies if [`countries`] has no
/// local length for the country. Mobile numbers are longer, and must not get an area code.
const LOCAL_DIGITS_MAX: usize = 8;

/// Anything shorter is an extension or a service number such as 110.
const LOCAL_DIGITS_MIN: usize = 5;

/// Minimum length of a national number, unless [`countries`] specifies it. In countries without a trunk prefix, this
/// distinguishes a national number from one that starts with a bare country code.
const NATIONAL_DIGITS_MIN: usize = 10;

/// The user part of a URI as a telephone subscriber (RFC 3966, RFC 3261 §19.1.6).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subscriber {
    /// The number as written, without parameters.
    pub text: String,
    /// The number expanded with the country or area code from its `phone-context`.
    pub in_context: Option<E164>,
}

impl Subscriber {
    pub fn without_context(text: String) -> Self {
        Self { text, in_context: None }
    }

    /// Parses the user part of a URI; `None` if there is none.
    pub fn from_uri(uri: &Uri) -> Option<Self> {
        let user = uri.user.as_deref().filter(|user| !user.is_empty())?;
        let (head, params) = user.split_once(';').unwrap_or((user, ""));
        let unescape = |user: &str| {
            let user = Some(user.to_owned());
            Uri { user, ..uri.clone() }.user_text()
        };
        let text = unescape(head)?;
        let is_phone = uri.param("user").flatten();
        let is_phone = is_phone.is_some_and(|kind| kind.eq_ignore_ascii_case("phone"));
        if !params.is_empty() && !is_phone && !is_number(&text) {
            // A non-numeric user name may contain a semicolon.
            return unescape(user).map(Self::without_context);
        }
        // In a tel: URI the parameters are stored with the URI, not with the user part.
        let context = params.split(';').chain(uri.params.split(';'));
        let context = context.filter_map(|param| param.split_once('=')).find_map(|(name, value)| {
            let is_context = name.trim().eq_ignore_ascii_case("phone-context");
            is_context.then(|| unescape(value)).flatten()
        });
        let in_context = context.and_then(|context| apply_context(&context, &text));
        Some(Self { text, in_context })
    }

    /// The number, in E.164 format if known.
    pub fn number(self) -> String {
        let e164 = self.in_context.map(|number| number.to_string());
        e164.unwrap_or(self.text)
    }
}

/// Expands a local number with the prefix in its `phone-context`; `None` if the context is a domain.
fn apply_context(context: &str, text: &str) -> Option<E164> {
    let code = strip_separators(context).filter(|code| code.starts_with('+'))?;
    let digits = strip_separators(text).filter(|digits| !digits.starts_with('+'))?;
    // The trunk prefix is dialled only within the country.
    let digits = digits.strip_prefix('0').unwrap_or(&digits);
    format!("{code}{digits}").parse().ok()
}

/// True for digits, with or without visual separators.
pub fn is_number(text: &str) -> bool {
    strip_separators(text).is_some_and(|digits| digits.len() > usize::from(digits.starts_with('+')))
}

/// True if the number is unambiguously external: it starts with `+`, a trunk or international prefix, or the country
/// code.
pub fn is_fully_qualified(numbering: &Numbering, text: &str) -> bool {
    let Some(digits) = strip_separators(text) else {
        return false;
    };
    let has_prefix = |prefix: &String| !prefix.is_empty() && digits.starts_with(prefix.as_str());
    digits.starts_with('+')
        || has_prefix(&numbering.international_prefix)
        || has_prefix(&numbering.trunk_prefix)
        || starts_with_country_code(numbering, &digits)
}

/// The formats in which a number can be dialled from the tenant's country, most common first.
pub fn dial_formats(numbering: &Numbering, number: E164) -> Vec<String> {
    let e164 = number.to_string();
    let digits = e164.trim_start_matches('+').to_owned();
    let country = Some(&numbering.country).filter(|country| !country.is_empty());
    let national = country.and_then(|country| digits.strip_prefix(country.as_str()));
    let international = Some(&numbering.international_prefix).filter(|prefix| !prefix.is_empty());
    let formats = [
        national.map(|national| format!("{}{national}", numbering.trunk_prefix)),
        international.map(|prefix| format!("{prefix}{digits}")),
        national.map(str::to_owned),
        Some(digits.clone()),
    ];
    std::iter::once(e164).chain(formats.into_iter().flatten()).collect()
}

/// Formats a called number for a trunk. Emergency numbers and the extensions of a remote PBX are not reformatted.
pub fn format_for_trunk(site: &Site, trunk: &TrunkSpec, number: &str) -> String {
    if site.emergency.contains(number) {
        return number.to_owned();
    }
    let number = if is_remote_extension(site, trunk, number) {
        number.to_owned()
    } else {
        format_number(&site.numbering, trunk.dial_as, number)
    };
    format!("{}{number}", trunk.dial_prefix)
}

/// Formats a caller ID like the trunk's called numbers, however it is configured. Extensions and short numbers with an
/// unknown area are left unchanged.
pub fn format_caller_id(site: &Site, trunk: &TrunkSpec, number: &str) -> String {
    let is_short = number.len() < strowger_model::number::DIGITS_MIN;
    if is_short && !is_fully_qualified(&site.numbering, number) {
        return number.to_owned();
    }
    format_number(&site.numbering, trunk.dial_as, number)
}

/// True for a short number dialled without an access code: an extension of the PBX behind the trunk.
fn is_remote_extension(site: &Site, trunk: &TrunkSpec, number: &str) -> bool {
    let uses_trunk = |route: &RouteSpec| {
        let mut entries = route.trunks.iter();
        entries.any(|entry| site.trunks.get(&entry.value) == Some(trunk))
    };
    // An open-ended pattern also matches local numbers.
    let mut unmodified_routes = site.routes.iter().filter(|route| {
        route.strip == 0 && route.prepend.is_empty() && route.pattern.as_ref().is_none_or(DialPattern::has_fixed_length)
    });
    number.len() < strowger_model::number::DIGITS_MIN
        && !is_fully_qualified(&site.numbering, number)
        && unmodified_routes.any(|route| route.matches(number) && uses_trunk(route))
}

/// Converts a dialled number to `format`. Service numbers are left unchanged.
fn format_number(numbering: &Numbering, format: DialFormat, text: &str) -> String {
    let number = strip_separators(text).and_then(|digits| external_e164(numbering, &digits));
    let formatted = match (format, number) {
        (DialFormat::AsDialled, _) | (_, None) => None,
        (DialFormat::E164, Some(number)) => Some(number.to_string()),
        (DialFormat::E164NoPlus, Some(number)) => Some(number.to_string().replace('+', "")),
        // The second format is the national one, or the international prefix for a foreign number.
        (DialFormat::National, Some(number)) => dial_formats(numbering, number).into_iter().nth(1),
    };
    formatted.unwrap_or_else(|| text.to_owned())
}

/// The tenant's country, if its dialling rules are known.
fn country_of(numbering: &Numbering) -> Option<&'static Country> {
    countries::by_code(&numbering.country)
}

/// False if the country allows local dialling without the area code, and the site does not configure its area.
pub fn is_area_known(numbering: &Numbering) -> bool {
    let local_length = country_of(numbering).map(|country| country.local_length);
    !numbering.area.is_empty() || !matches!(local_length, Some(LocalNumberLength::Local { .. }))
}

/// The E.164 form of a dialled external number. `None` for a service number such as 116117, and for a local number if
/// the site has no area code.
fn external_e164(numbering: &Numbering, digits: &str) -> Option<E164> {
    if is_fully_qualified(numbering, digits) {
        return e164(numbering, digits);
    }
    let country = country_of(numbering);
    let (shortest, is_local) = match country.map(|country| country.local_length) {
        Some(LocalNumberLength::Local { min, max }) => (min, digits.len() <= max),
        Some(LocalNumberLength::National { min, .. }) => (min, false),
        None => (strowger_model::number::DIGITS_MIN, false),
    };
    let lacks_area = is_local && numbering.area.is_empty();
    let services = country.map(|country| country.services);
    let mut services = services.unwrap_or_default().iter();
    // An area code may start with the same digits, but then the number is longer.
    let is_service = digits.len() <= LOCAL_DIGITS_MAX && services.any(|prefix| digits.starts_with(prefix));
    let is_external = digits.len() >= shortest && !is_service && !lacks_area;
    is_external.then(|| own_number(numbering, digits)).flatten()
}

/// True if the digits start with the country code, without `+` or an international prefix. In a country with a trunk
/// prefix, unprefixed digits that are too long for a local number must be such a number. That rule does not hold for
/// one-digit country codes, since area codes may start with the same digit. In all other cases, the digits must be too
/// long for a national number.
fn starts_with_country_code(numbering: &Numbering, digits: &str) -> bool {
    let Numbering { country, trunk_prefix, .. } = numbering;
    let is_unambiguous = !trunk_prefix.is_empty() && country.len() > 1 && digits.len() > LOCAL_DIGITS_MAX;
    let is_too_long = match country_of(numbering).map(|rules| rules.local_length) {
        Some(LocalNumberLength::National { max, .. }) => digits.len() > max,
        Some(LocalNumberLength::Local { .. }) | None => digits.len() >= country.len() + NATIONAL_DIGITS_MIN,
    };
    !country.is_empty() && digits.starts_with(country.as_str()) && (is_unambiguous || is_too_long)
}

/// A well-formed example number for the tenant's country, for error messages.
pub fn example(numbering: &Numbering) -> String {
    match numbering.country.as_str() {
        "" | "86" => "+861062345678".to_owned(),
        country => format!("+{country}{}1234567", numbering.area),
    }
}

/// Normalises `text` to E.164; `None` if it is not a number.
pub fn e164(numbering: &Numbering, text: &str) -> Option<E164> {
    let digits = strip_separators(text)?;
    if let Some(international) = digits.strip_prefix('+') {
        return E164::from_digits(international);
    }
    let Numbering { country, area, trunk_prefix, international_prefix } = numbering;
    let international_prefix = Some(international_prefix).filter(|prefix| !prefix.is_empty());
    if let Some(international) = international_prefix.and_then(|prefix| digits.strip_prefix(prefix.as_str())) {
        return E164::from_digits(international);
    }
    if country.is_empty() || digits.len() < LOCAL_DIGITS_MIN {
        return None;
    }
    let trunk = Some(trunk_prefix).filter(|prefix| !prefix.is_empty());
    if let Some(national) = trunk.and_then(|prefix| digits.strip_prefix(prefix.as_str())) {
        return E164::from_digits(&format!("{country}{national}"));
    }
    let longest = match country_of(numbering).map(|country| country.local_length) {
        Some(LocalNumberLength::Local { max, .. }) => max,
        Some(LocalNumberLength::National { .. }) | None => LOCAL_DIGITS_MAX,
    };
    if digits.len() <= longest && !area.is_empty() {
        return E164::from_digits(&format!("{country}{area}{digits}"));
    }
    if starts_with_country_code(numbering, &digits) {
        return E164::from_digits(&digits);
    }
    E164::from_digits(&format!("{country}{digits}"))
}

/// Like [`e164`], for one of the company's own numbers in the site file. Even a very short one is treated as a local
/// number, because the site declares it.
pub fn own_number(numbering: &Numbering, text: &str) -> Option<E164> {
    let Numbering { country, area, .. } = numbering;
    let local = || {
        let digits = strip_separators(text).filter(|digits| digits.len() < LOCAL_DIGITS_MIN)?;
        let is_local = !country.is_empty() && !area.is_empty() && !is_fully_qualified(numbering, &digits);
        E164::from_digits(&format!("{country}{area}{digits}")).filter(|_| is_local)
    };
    e164(numbering, text).or_else(local)
}

/// Strips the `#` that many phones append to a number or feature code. Carrier service codes, such as `0*21*555001#`
/// after the access code, need it and are left unchanged.
pub fn strip_terminator(dialled: &str) -> &str {
    let is_strippable = |rest: &&str| {
        let number = rest.strip_prefix('*').unwrap_or(rest);
        number.ends_with(|last: char| last.is_ascii_digit()) && !number.contains(['*', '#'])
    };
    dialled.strip_suffix('#').filter(is_strippable).unwrap_or(dialled)
}

/// The digits, with a leading `+` if there was one. `None` if the text contains anything that
/// is not part of a number.
pub fn strip_separators(text: &str) -> Option<String> {
    let text = text.trim();
    let text = text.strip_prefix("tel:").unwrap_or(text);
    // `+44 (0)20 …`: the trunk prefix in brackets is dialled only within the country.
    let text = text.replace("(0)", "");
    let mut plain = String::with_capacity(text.len());
    for c in text.chars().map(to_half_width) {
        match c {
            '0'..='9' => plain.push(c),
            '+' if plain.is_empty() => plain.push(c),
            '-' | '.' | '/' | '(' | ')' | '[' | ']' | ' ' => {}
            '\u{a0}' | '\u{2010}'..='\u{2015}' | '\u{202f}' | '\u{3000}' => {}
            _ => return None,
        }
    }
    Some(plain).filter(|plain| plain.len() <= 32)
}

/// Maps full-width digits and punctuation, common in Chinese documents, to ASCII.
pub(crate) fn to_half_width(c: char) -> char {
    match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(c) - 0xfee0).unwrap_or(c),
        _ => c,
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::site::WeightedEntry;

    use super::*;

    fn rules(country: &str, area: &str, trunk: &str, international: &str) -> Numbering {
        Numbering {
            country: country.to_owned(),
            area: area.to_owned(),
            trunk_prefix: trunk.to_owned(),
            international_prefix: international.to_owned(),
        }
    }

    #[test]
    fn all_formats_normalize_to_the_same_e164() {
        let beijing = rules("86", "10", "0", "00");
        let table: &[(&Numbering, &str, &[&str])] = &[
            (
                &beijing,
                "+861062345678",
                &[
                    "62345678",
                    "6234-5678",
                    "01062345678",
                    "(010) 6234 5678",
                    "861062345678",
                    "00861062345678",
                    "+861062345678",
                    "+86 (0)10 6234-5678",
                    "tel:+86-10-6234-5678",
                    "０１０－６２３４５６７８",
                ],
            ),
            (&beijing, "+8613800138000", &["13800138000", "013800138000", "8613800138000", "+86 138 0013 8000"]),
            (&beijing, "+4930123456", &["004930123456", "+49 30 123456"]),
            (
                &rules("1", "212", "1", "011"),
                "+12125550100",
                &["5550100", "2125550100", "12125550100", "01112125550100", "(212) 555-0100"],
            ),
            (&rules("39", "", "", "00"), "+390612345678", &["0612345678", "00390612345678"]),
            (&Numbering::default(), "+4930123456", &["+4930123456"]),
        ];
        for (numbering, number, inputs) in table {
            for input in *inputs {
                let parsed = e164(numbering, input).map(|parsed| parsed.to_string());
                assert_eq!(parsed.as_deref(), Some(*number), "{input}");
            }
        }
    }

    #[test]
    fn called_number_uses_the_trunk_format() {
        let berlin = rules("49", "30", "0", "00");
        for (dialled, e164, national) in [
            ("030123450", "+4930123450", "030123450"),
            ("+4930123450", "+4930123450", "030123450"),
            ("5551234", "+49305551234", "0305551234"),
            ("0033123456789", "+33123456789", "0033123456789"),
            ("+33123456789", "+33123456789", "0033123456789"),
            ("116117", "116117", "116117"),
            ("110", "110", "110"),
            ("*31#", "*31#", "*31#"),
        ] {
            let formatted = |format| format_number(&berlin, format, dialled);
            assert_eq!(formatted(DialFormat::E164), e164, "{dialled}");
            assert_eq!(formatted(DialFormat::National), national, "{dialled}");
            assert_eq!(formatted(DialFormat::AsDialled), dialled);
        }
    }

    #[test]
    fn local_numbers_get_the_area_code_in_each_country() {
        // Country, area code, dialled digits, and the number sent to the carrier.
        for (country, area, dialled, sent) in [
            ("49", "30", "123450", "+4930123450"),
            ("49", "30", "12345", "+493012345"),
            ("49", "9876", "1234", "+4998761234"),
            ("49", "30", "11833", "11833"),
            ("49", "30", "115", "115"),
            ("49", "", "123450", "123450"),
            ("44", "1768", "862345", "+441768862345"),
            ("44", "20", "118118", "118118"),
            ("31", "118", "612345", "+31118612345"),
            ("43", "1", "5885800", "+4315885800"),
            ("46", "8", "123456", "+468123456"),
            ("46", "8", "11414", "11414"),
            ("81", "3", "31234567", "+81331234567"),
            ("82", "2", "15881234", "15881234"),
            ("86", "10", "10086", "10086"),
            ("86", "10", "95588", "95588"),
            ("86", "10", "62345678", "+861062345678"),
            ("55", "11", "991234567", "+5511991234567"),
            ("352", "", "491122", "+352491122"),
            ("45", "", "32123456", "+4532123456"),
            ("999", "1", "123456", "123456"),
        ] {
            let known = countries::by_code(country);
            let trunk = known.map_or("0", |known| known.trunk);
            let rules = rules(country, area, trunk, "00");
            let formatted = format_number(&rules, DialFormat::E164, dialled);
            assert_eq!(formatted, sent, "{dialled} in {country} {area}");
        }
    }

    #[test]
    fn country_code_is_recognized_without_a_plus() {
        // These countries have no trunk prefix, and some national numbers start like the country code.
        for (country, input, number) in [
            ("45", "32123456", "+4532123456"),
            ("45", "4532123456", "+4532123456"),
            ("34", "34912345678", "+34912345678"),
            ("48", "483631234", "+48483631234"),
            ("48", "48221234567", "+48221234567"),
            ("39", "3912345678", "+393912345678"),
            ("39", "393912345678", "+393912345678"),
            ("352", "352491122", "+352491122"),
        ] {
            let parsed = e164(&rules(country, "", "", "00"), input);
            assert_eq!(parsed.map(|parsed| parsed.to_string()).as_deref(), Some(number));
        }
    }

    #[test]
    fn remote_pbx_extensions_are_not_reformatted() {
        let trunk = TrunkSpec { dial_as: DialFormat::E164, ..TrunkSpec::default() };
        let route = |prefix: &str, strip| RouteSpec {
            prefix: prefix.to_owned(),
            strip,
            trunks: vec![WeightedEntry::unweighted("branch".into())],
            ..RouteSpec::default()
        };
        let site = Site {
            numbering: rules("49", "30", "0", "00"),
            trunks: [("branch".into(), trunk.clone())].into(),
            routes: vec![route("2", 0), route("9", 1)],
            ..Site::default()
        };
        assert_eq!(format_for_trunk(&site, &trunk, "20015"), "20015");
        assert_eq!(format_for_trunk(&site, &trunk, "55501"), "+493055501");
    }

    #[test]
    fn caller_id_uses_the_trunk_format() {
        let site = Site { numbering: rules("49", "30", "0", "00"), ..Site::default() };
        let caller_id = |dial_as, number| {
            let trunk = TrunkSpec { dial_as, ..TrunkSpec::default() };
            format_caller_id(&site, &trunk, number)
        };
        for (number, e164, national) in [
            ("030123450", "+4930123450", "030123450"),
            ("+4930123450", "+4930123450", "030123450"),
            ("004930123450", "+4930123450", "030123450"),
            ("1001", "1001", "1001"),
            ("anonymous", "anonymous", "anonymous"),
        ] {
            assert_eq!(caller_id(DialFormat::AsDialled, number), number);
            assert_eq!(caller_id(DialFormat::E164, number), e164);
            assert_eq!(caller_id(DialFormat::E164NoPlus, number), e164.trim_start_matches('+'));
            assert_eq!(caller_id(DialFormat::National, number), national);
        }
    }

    #[test]
    fn dial_prefix_is_not_added_to_emergency_numbers() {
        let mut site = Site::default();
        site.emergency.insert("112".to_owned());
        let trunk = TrunkSpec { dial_prefix: "0".to_owned(), ..TrunkSpec::default() };
        assert_eq!(format_for_trunk(&site, &trunk, "030123450"), "0030123450");
        assert_eq!(format_for_trunk(&site, &trunk, "112"), "112");
    }

    #[test]
    fn carrier_may_omit_all_prefixes() {
        let berlin = rules("49", "30", "0", "00");
        for input in ["4930123450", "+4930123450", "004930123450", "030123450", "123450"] {
            let parsed = e164(&berlin, input).map(|parsed| parsed.to_string());
            assert_eq!(parsed.as_deref(), Some("+4930123450"), "{input}");
        }
        // Italy has no trunk prefix: this is a ten-digit mobile number.
        let rome = rules("39", "", "", "00");
        let mobile = e164(&rome, "3912345678").map(|parsed| parsed.to_string());
        assert_eq!(mobile.as_deref(), Some("+393912345678"));
    }

    #[test]
    fn subscriber_parsing_handles_separators_escapes_and_parameters() {
        for (uri, text, in_context) in [
            ("sip:1002@a", "1002", None),
            ("sip:1002;phone-context=a.example@a", "1002", None),
            ("sip:+49%20(30)%20123-45;isub=7@a;user=phone", "+49 (30) 123-45", None),
            ("sip:%2B4930123450@a", "+4930123450", None),
            ("sip:030123450;phone-context=+49@a", "030123450", Some("+4930123450")),
            ("tel:123450;phone-context=+4930", "123450", Some("+4930123450")),
            ("tel:+49-30-123450", "+49-30-123450", None),
            ("sip:1002:secret@a", "1002", None),
            ("sip:a;b=c@a", "a;b=c", None),
            ("sip:*11@a", "*11", None),
        ] {
            let parsed = Subscriber::from_uri(&Uri::parse(uri).expect(uri)).expect(uri);
            let context = parsed.in_context.map(|number| number.to_string());
            assert_eq!((&*parsed.text, context.as_deref()), (text, in_context), "{uri}");
        }
        assert_eq!(Subscriber::from_uri(&Uri::parse("sip:a").expect("a URI")), None);
    }

    #[test]
    fn invalid_numbers_have_no_e164_form() {
        let beijing = rules("86", "10", "0", "00");
        for text in ["", "110", "1001", "anonymous", "+", "0", "00", "+86", "s001", "1+2345678"] {
            assert_eq!(e164(&beijing, text), None, "{text}");
        }
        let long = "1".repeat(400);
        assert_eq!(e164(&beijing, &long), None);
        assert_eq!(e164(&Numbering::default(), "01062345678"), None);
    }
}

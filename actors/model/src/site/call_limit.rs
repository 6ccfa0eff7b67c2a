//! Outbound call limits, rates and call barring.
//!
//! Numbers are compared in normalized form: E.164 where the country is known, otherwise as dialled (service numbers,
//! for example). Everything country-specific is resolved when the site is compiled, so that nodes with different
//! country tables make the same decisions.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Numbering, Site};
use crate::ids::{HoursName, TrunkName};
use crate::time::TimeMs;

const DAY_MS: i64 = 24 * 3_600_000;

/// The outbound call limits of an extension, client or trunk. `None` is unlimited.
///
/// Costs are in millionths of the tenant's currency.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LimitSpec {
    /// Concurrent calls. An extension uses its own `calls_out` field instead.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub calls: Option<u32>,
    /// Call attempts in any hour.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub calls_per_hour: Option<u32>,
    /// Started minutes of talk time per day, in the tenant's time zone.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub minutes_per_day: Option<u64>,
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub minutes_per_month: Option<u64>,
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub cost_per_day: Option<u64>,
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub cost_per_month: Option<u64>,
    /// Allow and deny rules that override the site-wide ones.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub numbers: Vec<NumberRule>,
    /// Exempts an extension, such as a fixed device, from the site-wide number rules.
    #[serde(rename = "is_free", skip_serializing_if = "crate::encoding::is_default")]
    pub is_exempt: bool,
    /// The opening hours during which calls may start.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub hours: Option<HoursName>,
}

impl LimitSpec {
    /// True if calls, minutes or cost must be tracked.
    pub fn needs_accounting(&self) -> bool {
        self.calls.is_some() || self.calls_per_hour.is_some() || self.limits_duration()
    }

    /// True if it can cut off a connected call.
    pub fn limits_duration(&self) -> bool {
        self.minutes_per_day.is_some() || self.minutes_per_month.is_some() || self.limits_cost()
    }

    /// True if it limits cost, which requires a rate for every call.
    pub fn limits_cost(&self) -> bool {
        self.cost_per_day.is_some() || self.cost_per_month.is_some()
    }

    /// True if calls to this number are allowed. The site-wide rules also apply if `inherits` is set and the limit is
    /// not exempt, or if this limit has an allow rule.
    pub fn allows_number(&self, site_rules: &[NumberRule], number: &str, inherits: bool) -> bool {
        let applies = inherits && !self.is_exempt || self.numbers.iter().any(|rule| rule.is_allowed);
        let site_rules = site_rules.iter().filter(|_| applies);
        is_allowed(site_rules.chain(&self.numbers), number)
    }
}

/// Allows or denies numbers by prefix.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NumberRule {
    /// For example `+49900` or `118`; an empty prefix matches all numbers.
    pub prefix: String,
    #[serde(rename = "is_open")]
    pub is_allowed: bool,
    /// Matches only numbers of at most this many digits; 0 is unlimited. Some full numbers share a prefix with service
    /// short codes.
    #[serde(rename = "longest", default, skip_serializing_if = "crate::encoding::is_default")]
    pub max_digits: u8,
}

impl NumberRule {
    pub fn allow(prefix: impl Into<String>) -> Self {
        Self { prefix: prefix.into(), is_allowed: true, max_digits: 0 }
    }

    pub fn deny(prefix: impl Into<String>) -> Self {
        Self { prefix: prefix.into(), is_allowed: false, max_digits: 0 }
    }

    pub fn matches(&self, number: &str) -> bool {
        let digits = number.trim_start_matches('+').len();
        let is_short = self.max_digits == 0 || digits <= usize::from(self.max_digits);
        is_short && number.starts_with(&self.prefix)
    }
}

/// True if the rules allow a number. The longest prefix wins, and the last rule breaks a tie.
pub fn is_allowed<'r>(rules: impl Iterator<Item = &'r NumberRule>, number: &str) -> bool {
    let matching = rules.filter(|rule| rule.matches(number));
    let best = matching.max_by_key(|rule| rule.prefix.len());
    best.is_none_or(|rule| rule.is_allowed)
}

/// The call rate for a number prefix.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RateSpec {
    /// An empty prefix matches all numbers.
    pub prefix: String,
    /// The price per started minute, in millionths of the tenant's currency.
    pub per_minute: u64,
}

/// The tenant's outbound rates and site-wide call barring.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tariff {
    /// The currency of all prices and limits, such as `EUR`.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub currency: String,
    /// The longest matching prefix wins.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub rates: Vec<RateSpec>,
    /// Site-wide allow and deny rules, which a limit's own rules override.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub numbers: Vec<NumberRule>,
    /// The maximum length of a local number dialled without a prefix; 0 if unknown.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub local_digits: u8,
    /// The maximum length of a national number dialled without a prefix; 0 if unknown. Longer numbers start with a
    /// country code.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub national_digits: u8,
    /// The tenant's UTC offsets in seconds, each with the time it takes effect.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub offsets: Vec<(TimeMs, i32)>,
    /// The price per started inbound minute, by toll-free number.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub inbound: BTreeMap<String, u64>,
    /// The monthly rental of each trunk.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub rentals: BTreeMap<TrunkName, u64>,
}

/// Day and month ordinals in the tenant's time zone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Periods {
    /// Days since 1970.
    pub day: u32,
    /// Months since the year 0.
    pub month: u32,
}

/// Converts a time to local ms since 1970, given UTC offsets in seconds and the times they take effect.
pub fn local_ms(offsets: &[(TimeMs, i32)], at: TimeMs) -> i64 {
    let started = offsets.iter().rev().find(|(from, _)| *from <= at);
    let offset_s = started.map_or(0, |(_, offset_s)| i64::from(*offset_s));
    let utc = i64::try_from(at.0).unwrap_or(i64::MAX);
    utc.saturating_add(offset_s * 1_000)
}

impl Tariff {
    /// The per-minute price for this number; `None` if no rate matches.
    pub fn price(&self, number: &str) -> Option<u64> {
        let matching = self.rates.iter().filter(|rate| number.starts_with(&rate.prefix));
        let best = matching.max_by_key(|rate| rate.prefix.len());
        best.map(|rate| rate.per_minute)
    }

    /// The local day and month that contain `at`.
    pub fn periods(&self, at: TimeMs) -> Periods {
        let local = local_ms(&self.offsets, at).max(0);
        let date = jiff::Timestamp::from_millisecond(local)
            .map(|at| jiff::tz::Offset::UTC.to_datetime(at).date())
            .unwrap_or_default();
        let months = i64::from(date.year()) * 12 + i64::from(date.month());
        Periods { day: u32::try_from(local / DAY_MS).unwrap_or(u32::MAX), month: u32::try_from(months).unwrap_or(0) }
    }
}

impl Site {
    /// Normalizes an external number to the form used by rules and rates, so that service codes and punctuation cannot
    /// hide the destination.
    pub fn normalize_number(&self, dialled: &str) -> String {
        // In `+49 (0)30 …` the bracketed trunk prefix is only dialled nationally.
        let cleaned = dialled_digits(&dialled.replace("(0)", ""));
        let number =
            if cleaned.starts_with('+') || cleaned.starts_with("00") { cleaned } else { dialled_digits(dialled) };
        let Numbering { country, trunk_prefix, international_prefix, .. } = &self.numbering;
        let strip = |prefix: &str| {
            let rest = number.strip_prefix(prefix);
            rest.filter(|_| !prefix.is_empty())
        };
        // No national number starts with 00, whatever the country's international prefix.
        let international = strip(international_prefix).or_else(|| strip("00"));
        if let Some(international) = international.or_else(|| strip("+")) {
            // Carriers ignore a trunk prefix 0 after the country code.
            let domestic = international.strip_prefix(country.as_str());
            let domestic = domestic.filter(|_| !country.is_empty() && trunk_prefix.starts_with('0'));
            let national = domestic.map(|domestic| domestic.trim_start_matches(trunk_prefix.as_str()));
            return national.map_or_else(|| format!("+{international}"), |national| format!("+{country}{national}"));
        }
        if country.is_empty() {
            return number;
        }
        if let Some(national) = strip(trunk_prefix) {
            return format!("+{country}{national}");
        }
        let digits = number.len();
        let is_longer = |max_digits: u8| max_digits > 0 && digits > usize::from(max_digits);
        if is_longer(self.tariff.national_digits) && !number.starts_with('0') {
            format!("+{number}")
        } else if is_longer(self.tariff.local_digits) {
            format!("+{country}{number}")
        } else {
            number
        }
    }
}

/// The digits that a carrier would dial: those after service codes such as `*31#` and before the next `*` or `#`.
/// Carriers ignore all other characters.
fn dialled_digits(text: &str) -> String {
    let rest = strip_service_codes(text);
    let digits = rest.split(['*', '#']).next().unwrap_or_default();
    let start = digits.rfind('+').unwrap_or(0);
    digits.get(start..).unwrap_or_default().to_owned()
}

/// False if a carrier might parse the number differently from [`Site::normalize_number`]. Such a number could reach a
/// barred destination at another one's rate: `0088213456789;x=+49800`, `0%30442071234567`, `09*00123456`.
pub(crate) fn is_unambiguous(number: &str) -> bool {
    let has_uri_syntax = number.chars().filter_map(to_half_width).any(|c| "%;".contains(c));
    let rest = strip_service_codes(number);
    let digits = rest.strip_prefix('+').unwrap_or(&rest);
    let digits = digits.trim_end_matches(['*', '#']);
    !has_uri_syntax && !digits.contains(['+', '*', '#'])
}

/// Converts the full-width digits and symbols of Chinese input methods to ASCII.
fn to_half_width(ch: char) -> Option<char> {
    match ch {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(ch) - 0xfee0),
        _ => Some(ch),
    }
}

/// The digits, `+`, `*` and `#` that follow any leading service codes.
fn strip_service_codes(text: &str) -> String {
    let chars = text.chars().filter_map(to_half_width);
    let chars = chars.filter(|ch| ch.is_ascii_digit() || "+*#".contains(*ch));
    let chars: String = chars.collect();
    let mut rest = chars.as_str();
    while let Some(code) = rest.strip_prefix(['*', '#']) {
        let tail = match code.find(['*', '#']) {
            Some(0) => Some(code),
            Some(end @ 1..=4) => code.get(end + 1..),
            // A two-digit code such as `*67` has no terminator.
            _ => code.get(2..),
        };
        rest = tail.unwrap_or_default();
    }
    rest.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site(country: &str, trunk: &str, international: &str, (local, national): (u8, u8)) -> Site {
        let mut site = Site::default();
        site.numbering.country = country.to_owned();
        site.numbering.trunk_prefix = trunk.to_owned();
        site.numbering.international_prefix = international.to_owned();
        site.tariff.local_digits = local;
        site.tariff.national_digits = national;
        site
    }

    #[test]
    fn normalizes_every_dialling_format() {
        let berlin = site("49", "0", "00", (8, 8));
        for (dialled, expected) in [
            ("030123450", "+4930123450"),
            ("+4930123450", "+4930123450"),
            ("004930123450", "+4930123450"),
            ("4930123450", "+4930123450"),
            ("123450", "123450"),
            ("11833", "11833"),
            ("09001234567", "+499001234567"),
            ("00442071234567", "+442071234567"),
            ("442071234567", "+442071234567"),
            ("*31#00442071234567", "+442071234567"),
            ("#31#+442071234567#", "+442071234567"),
            ("*6700442071234567", "+442071234567"),
            ("*31#00-44 2071234567", "+442071234567"),
            ("*31*00442071234567", "+442071234567"),
            ("00442071234567#1", "+442071234567"),
            ("0+442071234567", "+442071234567"),
            ("００４４２０７１２３４５６７", "+442071234567"),
            ("0(0)442071234567", "+442071234567"),
            ("+49 (0)900 1234567", "+499001234567"),
            ("+49 0900 1234567", "+499001234567"),
            ("0049011880", "+4911880"),
            ("+49 00 11880", "+4911880"),
            ("*", ""),
        ] {
            assert_eq!(berlin.normalize_number(dialled), expected, "{dialled}");
        }
        let boston = site("1", "1", "011", (7, 10));
        for (dialled, expected) in [
            ("5550100", "5550100"),
            ("9005550100", "+19005550100"),
            ("19005550100", "+19005550100"),
            ("011442071234567", "+442071234567"),
            ("00442071234567", "+442071234567"),
        ] {
            assert_eq!(boston.normalize_number(dialled), expected, "{dialled}");
        }
        let madrid = site("34", "", "00", (6, 9));
        assert_eq!(madrid.normalize_number("803123456"), "+34803123456");
        assert_eq!(madrid.normalize_number("34803123456"), "+34803123456");
        let no_country = site("", "", "", (0, 0));
        assert_eq!(no_country.normalize_number("0044207123"), "+44207123");
        assert_eq!(no_country.normalize_number("5550"), "5550");
    }

    #[test]
    fn longest_prefix_rule_wins() {
        let site_rules =
            [NumberRule::deny("+"), NumberRule::allow("+49"), NumberRule::deny("+49900"), NumberRule::deny("118")];
        let plain = LimitSpec::default();
        let with_allow_rules = LimitSpec {
            numbers: vec![NumberRule::allow("+43"), NumberRule::allow("+49900123")],
            ..LimitSpec::default()
        };
        let device = LimitSpec { is_exempt: true, ..LimitSpec::default() };
        for (number, expected) in [
            ("+4930123450", [true, true, true]),
            ("+43123456", [false, true, true]),
            ("+44123456", [false, false, true]),
            ("+499001234", [false, true, true]),
            ("+499009999", [false, false, true]),
            ("11833", [false, false, true]),
            ("5550", [true, true, true]),
        ] {
            let found =
                [&plain, &with_allow_rules, &device].map(|limit| limit.allows_number(&site_rules, number, true));
            assert_eq!(found, expected, "{number}");
        }
        // A trunk or client inherits the site-wide rules only if it has an allow rule.
        assert!(plain.allows_number(&site_rules, "+44123456", false));
        assert!(!with_allow_rules.allows_number(&site_rules, "+44123456", false));
    }

    #[test]
    fn periods_use_the_tenant_time_zone() {
        let mut tariff = Tariff::default();
        // 2026-12-31T23:30:00Z
        let late = TimeMs(1_798_759_800_000);
        let utc = tariff.periods(late);
        assert_eq!(utc.month, 2026 * 12 + 12);
        tariff.offsets = vec![(TimeMs(0), 3_600), (late.plus(1), -3_600)];
        let berlin = tariff.periods(late);
        assert_eq!((berlin.day, berlin.month), (utc.day + 1, utc.month + 1));
        assert_eq!(tariff.periods(late.plus(1)), utc);
    }

    #[test]
    fn longest_prefix_rate_sets_the_price() {
        let rate = |prefix: &str, per_minute| RateSpec { prefix: prefix.to_owned(), per_minute };
        let mut tariff = Tariff { rates: vec![rate("+", 90), rate("+49", 10), rate("+4917", 20)], ..Tariff::default() };
        let prices = ["+4930", "+49170", "+44", "5550"].map(|to| tariff.price(to));
        assert_eq!(prices, [Some(10), Some(20), Some(90), None]);
        tariff.rates.push(rate("", 5));
        assert_eq!(tariff.price("5550"), Some(5));
    }
}

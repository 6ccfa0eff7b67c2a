//! Limits for calls outside, what such calls cost, and which numbers are closed.
//!
//! Numbers are compared in one form: with `+` and country code as far as that is known, otherwise as they
//! are dialled, as numbers of services are. Everything that depends on the country is worked out when the
//! site is read, so that nodes with another table of countries decide alike.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Numbering, Site};
use crate::ids::{HoursName, TrunkName};
use crate::time::TimeMs;

const DAY_MS: i64 = 24 * 3_600_000;

/// The limits of an extension, a client company or a trunk for calls outside. `None` means no limit.
///
/// Money is counted in millionths of the tenant's currency.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LimitSpec {
    /// Calls at once. That of an extension stands in its own field, `calls_out`.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub calls: Option<u32>,
    /// Calls that may begin within any hour.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub calls_per_hour: Option<u32>,
    /// Begun minutes of talk in a day of the tenant's clock.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub minutes_per_day: Option<u64>,
    /// The same in a month.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub minutes_per_month: Option<u64>,
    /// Their price in a day, in millionths.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub cost_per_day: Option<u64>,
    /// The same in a month.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub cost_per_month: Option<u64>,
    /// Numbers that are open or closed in another way than for the whole house.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub numbers: Vec<NumberRule>,
    /// An extension for which the rules of the house about numbers do not hold: a fixed device.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub is_free: bool,
    /// Opening hours outside which no call begins.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub hours: Option<HoursName>,
}

impl LimitSpec {
    /// True if calls, minutes or money have to be counted for it.
    pub fn needs_accounting(&self) -> bool {
        self.calls.is_some() || self.calls_per_hour.is_some() || self.limits_duration()
    }

    /// True if a talk may have to end because of it.
    pub fn limits_duration(&self) -> bool {
        self.minutes_per_day.is_some() || self.minutes_per_month.is_some() || self.limits_cost()
    }

    /// True if it limits money: then the price of each call has to be known.
    pub fn limits_cost(&self) -> bool {
        self.cost_per_day.is_some() || self.cost_per_month.is_some()
    }

    /// True if calls to this number are open. `is_house` says that the rules of the house hold too; they
    /// also do wherever some numbers are opened.
    pub fn allows_number(&self, house: &[NumberRule], number: &str, is_house: bool) -> bool {
        let holds = is_house && !self.is_free || self.numbers.iter().any(|rule| rule.is_open);
        let house = house.iter().filter(|_| holds);
        is_allowed(house.chain(&self.numbers), number)
    }
}

/// Opens or closes the numbers that begin with some digits.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NumberRule {
    /// The beginning, such as `+49900` or `118`; an empty one fits all.
    pub prefix: String,
    pub is_open: bool,
    /// It fits only numbers that have so many digits at most; 0 = all. Some whole numbers begin like the short ones of
    /// services.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub longest: u8,
}

impl NumberRule {
    pub fn allow(prefix: impl Into<String>) -> Self {
        Self { prefix: prefix.into(), is_open: true, longest: 0 }
    }

    pub fn deny(prefix: impl Into<String>) -> Self {
        Self { prefix: prefix.into(), is_open: false, longest: 0 }
    }

    pub fn matches(&self, number: &str) -> bool {
        let digits = number.trim_start_matches('+').len();
        let is_short = self.longest == 0 || digits <= usize::from(self.longest);
        is_short && number.starts_with(&self.prefix)
    }
}

/// True if a number is open by these rules. The longest beginning counts, and the last of equal ones.
pub fn is_allowed<'r>(rules: impl Iterator<Item = &'r NumberRule>, number: &str) -> bool {
    let fits = rules.filter(|rule| rule.matches(number));
    let best = fits.max_by_key(|rule| rule.prefix.len());
    best.is_none_or(|rule| rule.is_open)
}

/// The price of calls to some numbers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RateSpec {
    /// The beginning of the numbers; an empty one fits all.
    pub prefix: String,
    /// A begun minute costs this, in millionths of the tenant's currency.
    pub per_minute: u64,
}

/// Prices of calls outside for the tenant, and the numbers that are closed in the house.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tariff {
    /// The currency of all prices and limits, such as `EUR`.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub currency: String,
    /// Prices; the longest beginning counts.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub rates: Vec<RateSpec>,
    /// Numbers that are open or closed for everybody who has no rule of their own.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub numbers: Vec<NumberRule>,
    /// Digits of the longest number that is dialled within a town without any prefix; 0 = not known.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub local_digits: u8,
    /// Digits of the longest number inside the country that is dialled without any prefix. Longer ones
    /// begin with a country code. 0 = not known.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub national_digits: u8,
    /// How far the tenant's clock is ahead of UTC, s, from each of these times on.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub offsets: Vec<(TimeMs, i32)>,
    /// The price per started inbound minute, by toll-free number.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub inbound: BTreeMap<String, u64>,
    /// The monthly rental of each trunk.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub rentals: BTreeMap<TrunkName, u64>,
}

/// A day and a month of the tenant's clock, as numbers that rise.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Periods {
    /// Days since 1970.
    pub day: u32,
    /// Months since the year 0.
    pub month: u32,
}

/// A time as a clock shows it that is so many seconds ahead of UTC from each of these times on: ms since the
/// beginning of 1970 there.
pub fn local_ms(offsets: &[(TimeMs, i32)], at: TimeMs) -> i64 {
    let begun = offsets.iter().rev().find(|(from, _)| *from <= at);
    let offset_s = begun.map_or(0, |(_, offset_s)| i64::from(*offset_s));
    let utc = i64::try_from(at.0).unwrap_or(i64::MAX);
    utc.saturating_add(offset_s * 1_000)
}

impl Tariff {
    /// The price of a minute to this number; `None` if no rate says it.
    pub fn price(&self, number: &str) -> Option<u64> {
        let fits = self.rates.iter().filter(|rate| number.starts_with(&rate.prefix));
        let best = fits.max_by_key(|rate| rate.prefix.len());
        best.map(|rate| rate.per_minute)
    }

    /// The day and the month in which a time lies.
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
    /// A number beyond the exchange in the form in which rules and prices are written. Neither codes before it
    /// nor signs in it hide where a call goes.
    pub fn normalize_number(&self, dialled: &str) -> String {
        // In `+49 (0)30 …` the prefix in brackets is dialled inside the country only.
        let whole = dialled_digits(&dialled.replace("(0)", ""));
        let number = if whole.starts_with('+') || whole.starts_with("00") { whole } else { dialled_digits(dialled) };
        let Numbering { country, trunk_prefix, international_prefix, .. } = &self.numbering;
        let behind = |prefix: &str| {
            let rest = number.strip_prefix(prefix);
            rest.filter(|_| !prefix.is_empty())
        };
        // No number inside a country begins with 00, whatever is dialled there before a country code.
        let abroad = behind(international_prefix).or_else(|| behind("00"));
        if let Some(abroad) = abroad.or_else(|| behind("+")) {
            // Carriers read over a 0 behind the calling code that is dialled inside the country.
            let own = abroad.strip_prefix(country.as_str());
            let own = own.filter(|_| !country.is_empty() && trunk_prefix.starts_with('0'));
            let national = own.map(|own| own.trim_start_matches(trunk_prefix.as_str()));
            return national.map_or_else(|| format!("+{abroad}"), |national| format!("+{country}{national}"));
        }
        if country.is_empty() {
            return number;
        }
        if let Some(national) = behind(trunk_prefix) {
            return format!("+{country}{national}");
        }
        let digits = number.len();
        let is_longer = |than: u8| than > 0 && digits > usize::from(than);
        if is_longer(self.tariff.national_digits) && !number.starts_with('0') {
            format!("+{number}")
        } else if is_longer(self.tariff.local_digits) {
            format!("+{country}{number}")
        } else {
            number
        }
    }
}

/// The digits that a carrier dials, which reads over all other signs: those behind codes such as `*31#`, and
/// before any other `#`.
fn dialled_digits(text: &str) -> String {
    let rest = behind_codes(text);
    let digits = rest.split(['*', '#']).next().unwrap_or_default();
    let begin = digits.rfind('+').unwrap_or(0);
    digits.get(begin..).unwrap_or_default().to_owned()
}

/// False for a number that a carrier might read in another way than [`Site::normalize_number`] does. It could reach a
/// number that is closed, at the price of another: `0088213456789;x=+49800`, `0%30442071234567`, `09*00123456`.
pub(crate) fn is_unambiguous(number: &str) -> bool {
    let is_of_uri = number.chars().filter_map(narrow).any(|sign| "%;".contains(sign));
    let rest = behind_codes(number);
    let digits = rest.strip_prefix('+').unwrap_or(&rest);
    let digits = digits.trim_end_matches(['*', '#']);
    !is_of_uri && !digits.contains(['+', '*', '#'])
}

/// The usual form of the full-width digits and signs that Chinese keyboards write.
fn narrow(sign: char) -> Option<char> {
    match sign {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(sign) - 0xfee0),
        _ => Some(sign),
    }
}

/// The digits, `+`, `*` and `#` that follow the codes at the beginning.
fn behind_codes(text: &str) -> String {
    let signs = text.chars().filter_map(narrow);
    let signs = signs.filter(|sign| sign.is_ascii_digit() || "+*#".contains(*sign));
    let signs: String = signs.collect();
    let mut rest = signs.as_str();
    while let Some(code) = rest.strip_prefix(['*', '#']) {
        let behind = match code.find(['*', '#']) {
            Some(0) => Some(code),
            Some(end @ 1..=4) => code.get(end + 1..),
            // The two digits of `*67` are followed by the number at once.
            _ => code.get(2..),
        };
        rest = behind.unwrap_or_default();
    }
    rest.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site(country: &str, trunk: &str, abroad: &str, (local, national): (u8, u8)) -> Site {
        let mut site = Site::default();
        site.numbering.country = country.to_owned();
        site.numbering.trunk_prefix = trunk.to_owned();
        site.numbering.international_prefix = abroad.to_owned();
        site.tariff.local_digits = local;
        site.tariff.national_digits = national;
        site
    }

    #[test]
    fn every_way_to_dial_abroad_is_seen_through() {
        let berlin = site("49", "0", "00", (8, 8));
        for (dialled, whole) in [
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
            assert_eq!(berlin.normalize_number(dialled), whole, "{dialled}");
        }
        let boston = site("1", "1", "011", (7, 10));
        for (dialled, whole) in [
            ("5550100", "5550100"),
            ("9005550100", "+19005550100"),
            ("19005550100", "+19005550100"),
            ("011442071234567", "+442071234567"),
            ("00442071234567", "+442071234567"),
        ] {
            assert_eq!(boston.normalize_number(dialled), whole, "{dialled}");
        }
        let madrid = site("34", "", "00", (6, 9));
        assert_eq!(madrid.normalize_number("803123456"), "+34803123456");
        assert_eq!(madrid.normalize_number("34803123456"), "+34803123456");
        let nowhere = site("", "", "", (0, 0));
        assert_eq!(nowhere.normalize_number("0044207123"), "+44207123");
        assert_eq!(nowhere.normalize_number("5550"), "5550");
    }

    #[test]
    fn the_longest_beginning_decides() {
        let house =
            [NumberRule::deny("+"), NumberRule::allow("+49"), NumberRule::deny("+49900"), NumberRule::deny("118")];
        let plain = LimitSpec::default();
        let opened = LimitSpec {
            numbers: vec![NumberRule::allow("+43"), NumberRule::allow("+49900123")],
            ..LimitSpec::default()
        };
        let device = LimitSpec { is_free: true, ..LimitSpec::default() };
        for (number, own) in [
            ("+4930123450", [true, true, true]),
            ("+43123456", [false, true, true]),
            ("+44123456", [false, false, true]),
            ("+499001234", [false, true, true]),
            ("+499009999", [false, false, true]),
            ("11833", [false, false, true]),
            ("5550", [true, true, true]),
        ] {
            let found = [&plain, &opened, &device].map(|one| one.allows_number(&house, number, true));
            assert_eq!(found, own, "{number}");
        }
        // A trunk or client company has no rules of the house unless it opens something.
        assert!(plain.allows_number(&house, "+44123456", false));
        assert!(!opened.allows_number(&house, "+44123456", false));
    }

    #[test]
    fn days_and_months_follow_the_clock_of_the_tenant() {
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
    fn the_longest_rate_is_the_price() {
        let rate = |prefix: &str, per_minute| RateSpec { prefix: prefix.to_owned(), per_minute };
        let mut tariff = Tariff { rates: vec![rate("+", 90), rate("+49", 10), rate("+4917", 20)], ..Tariff::default() };
        let prices = ["+4930", "+49170", "+44", "5550"].map(|to| tariff.price(to));
        assert_eq!(prices, [Some(10), Some(20), Some(90), None]);
        tariff.rates.push(rate("", 5));
        assert_eq!(tariff.price("5550"), Some(5));
    }
}

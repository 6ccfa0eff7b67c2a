//! Per-extension call and trunk usage, for early detection of toll fraud.
//!
//! Counts calls, limit rejections and newly called countries in hourly windows. An anomaly stays active until an hour
//! has passed without it recurring.

use serde::{Deserialize, Serialize};

use crate::ids::{Extension, TenantId};
use crate::limits;
use crate::number::E164;
use crate::time::TimeMs;

/// An anomaly in an extension's calling pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "Unusual")]
pub enum UsageAnomaly {
    /// Repeatedly exceeded its limit of concurrent trunk calls.
    AtBound,
    /// Started many calls within the hour.
    ManyCalls,
    /// Called many new countries within the hour.
    NewCountries,
    /// Exceeded the limit of live calls per extension.
    Crowded,
    /// Had implausibly many concurrent emergency calls.
    Emergencies,
    /// Exceeded the limit of queued calls per extension.
    Queued,
}

impl UsageAnomaly {
    pub fn description(self) -> &'static str {
        match self {
            Self::AtBound => "wants more calls over trunks at once than it may have",
            Self::ManyCalls => "begins unusually many calls over trunks",
            Self::NewCountries => "calls many countries for the first time",
            Self::Crowded => "has as many live calls as an extension may have, and wants more",
            Self::Emergencies => "calls emergency services more often at once than people do",
            Self::Queued => "waits in queues as often at once as an extension may, and wants more",
        }
    }
}

/// An extension's recent usage counters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageRow {
    pub tenant: TenantId,
    pub extension: Extension,
    /// Start of the current window.
    pub since: TimeMs,
    /// Calls started in the window.
    pub calls: u32,
    /// Calls rejected at the trunk call limit in the window.
    pub refused: u32,
    /// Countries called for the first time in the window.
    pub new_countries: u32,
    /// Every foreign country code that it has called; at most [`limits::COUNTRIES_TRACKED`].
    pub countries: Vec<u16>,
    /// The latest anomaly and its expiry.
    pub unusual: Option<(UsageAnomaly, TimeMs)>,
    /// Calls rejected at the live or queued call limit in the window.
    pub crowded: u32,
    /// Pre-emptions by its emergency calls in the window.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub cleared: u32,
    /// Wrong voicemail PINs in the window: from its phones for other mailboxes, and from elsewhere for its own.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub wrong_pins: u32,
    /// When its last emergency call started or ended.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub emergency_at: Option<TimeMs>,
    /// Its emergency calls, counted while the callback window of the last one is open.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub emergencies: u32,
}

impl UsageRow {
    pub fn new(tenant: TenantId, extension: Extension, now: TimeMs) -> Self {
        Self { tenant, extension, since: now, ..Self::default() }
    }

    /// End of the current window.
    pub fn window_end(&self) -> TimeMs {
        self.since.plus(limits::USAGE_WINDOW_MS)
    }

    /// Records a call, with its number if it is international. Returns any anomaly that it newly triggers.
    pub fn record_call(&mut self, refused: bool, abroad: Option<E164>, now: TimeMs) -> Option<UsageAnomaly> {
        self.begin_hour(now);
        if refused {
            self.refused = self.refused.saturating_add(1);
        } else {
            self.calls = self.calls.saturating_add(1);
        }
        let country = abroad.map(country);
        if let Some(country) = country.filter(|country| !self.countries.contains(country))
            && self.countries.len() < limits::COUNTRIES_KNOWN
        {
            self.countries.push(country);
            self.new_countries += 1;
        }
        let found = if self.new_countries >= limits::UNUSUAL_COUNTRIES {
            UsageAnomaly::NewCountries
        } else if self.refused >= limits::UNUSUAL_REFUSED {
            UsageAnomaly::AtBound
        } else if self.calls >= limits::UNUSUAL_CALLS {
            UsageAnomaly::ManyCalls
        } else {
            return None;
        };
        self.stands(found, now)
    }

    /// Records a call rejected at the live or queued call limit, as given by `anomaly`. Returns the anomaly if it is
    /// new.
    pub fn record_limit_rejection(&mut self, found: UsageAnomaly, now: TimeMs) -> Option<UsageAnomaly> {
        self.begin_hour(now);
        self.crowded = self.crowded.saturating_add(1);
        self.stands(found, now)
    }

    pub fn begin_emergency(&mut self, now: TimeMs) {
        let last = self.emergency_at.take();
        let goes_on = last.is_some_and(|at| now.since(at) < limits::EMERGENCY_CALLED_BACK_MS);
        let before = if goes_on { self.emergencies } else { 0 };
        (self.emergency_at, self.emergencies) = (Some(now), before.saturating_add(1));
    }

    /// Records an implausible number of concurrent emergency calls. Returns the anomaly if it is new.
    pub fn record_excess_emergencies(&mut self, now: TimeMs) -> Option<UsageAnomaly> {
        self.begin_hour(now);
        self.stands(UsageAnomaly::Emergencies, now)
    }

    /// True once so many calls were rejected at the limit that further ones get no CDR.
    pub fn is_cdr_suppressed(&self, now: TimeMs) -> bool {
        self.window_end() > now && self.crowded >= limits::CROWDED_RECORDED
    }

    /// Pre-emptions by its emergency calls in the current window.
    pub fn recent_preemptions(&self, now: TimeMs) -> u32 {
        if self.window_end() <= now { 0 } else { self.cleared }
    }

    pub fn record_preemption(&mut self, now: TimeMs) {
        self.begin_hour(now);
        self.cleared = self.cleared.saturating_add(1);
    }

    /// Wrong PINs in the current window.
    pub fn recent_wrong_pins(&self, now: TimeMs) -> u32 {
        if self.window_end() <= now { 0 } else { self.wrong_pins }
    }

    pub fn record_wrong_pin(&mut self, now: TimeMs) {
        self.begin_hour(now);
        self.wrong_pins = self.wrong_pins.saturating_add(1);
    }

    fn begin_hour(&mut self, now: TimeMs) {
        if self.window_end() <= now {
            (self.since, self.calls, self.refused) = (now, 0, 0);
            (self.new_countries, self.crowded, self.cleared) = (0, 0, 0);
            self.wrong_pins = 0;
        }
    }

    /// Flags an anomaly for the next hour. Returns it if it is new.
    fn stands(&mut self, found: UsageAnomaly, now: TimeMs) -> Option<UsageAnomaly> {
        let before = self.unusual.map(|(before, _)| before);
        self.unusual = Some((found, now.plus(limits::USAGE_WINDOW_MS)));
        (before != Some(found)).then_some(found)
    }
}

/// NANP (+1) area codes outside Canada and the US states: Caribbean, Atlantic and Pacific islands. Some are expensive,
/// and are common toll fraud destinations.
pub const ISLANDS: [u16; 27] = [
    242, 246, 264, 268, 284, 340, 345, 441, 473, 649, 658, 664, 670, 671, 684, 721, 758, 767, 784, 787, 809, 829, 849,
    868, 869, 876, 939,
];

/// True for a number outside the country with code `home`; false if `home` is empty. The [`NANP_ISLANDS`] are always
/// international, although they share +1 with the USA.
pub fn is_international(number: E164, home: &str) -> bool {
    let text = number.to_string();
    let shares_code = text.trim_start_matches('+').starts_with(home);
    !home.is_empty() && (!shares_code || is_on_island(number))
}

/// True for a number in the [`NANP_ISLANDS`].
fn is_on_island(number: E164) -> bool {
    // Country codes have at most three digits; only the islands have an area code appended.
    country(number) > 999
}

/// A number's country code (ITU-T E.164), followed by the area code for the [`NANP_ISLANDS`].
fn country(number: E164) -> u16 {
    let digits = number.to_string();
    let digits = digits.trim_start_matches('+');
    let first = |count: usize| -> u16 {
        let first = digits.get(..count).and_then(|digits| digits.parse().ok());
        first.unwrap_or(0)
    };
    match first(2) {
        10..=19 => match first(4) {
            // Some islands have several area codes.
            1_829 | 1_849 => 1_809,
            1_658 => 1_876,
            1_939 => 1_787,
            area if ISLANDS.contains(&(area % 1_000)) => area,
            _ => 1,
        },
        70..=79 => 7,
        two @ (20 | 27 | 30..=34 | 36 | 39..=41 | 43..=49 | 51..=58 | 60..=66 | 81 | 82 | 84 | 86 | 90..=95 | 98) => {
            two
        }
        _ => first(3),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The anomalies raised when an extension calls these numbers at the same instant. A string that is not a number
    /// stands for a domestic call.
    fn found(numbers: &[&str]) -> Vec<UsageAnomaly> {
        let mut row = UsageRow::new(TenantId::from("t"), Extension::from("1001"), TimeMs(0));
        let found = numbers.iter().filter_map(|number| {
            let abroad = number.parse::<E164>().ok();
            row.record_call(false, abroad, TimeMs(1_000))
        });
        found.collect()
    }

    #[test]
    fn many_calls_and_new_countries_are_found_once() {
        let countries =
            ["+33123456789", "+39061234567", "+34912345678", "+31201234567", "+32212345678", "+45321234567"];
        assert_eq!(found(&countries[..4]), []);
        assert_eq!(found(&countries), [UsageAnomaly::NewCountries]);
        let calls = usize::try_from(limits::UNUSUAL_CALLS).expect("fits usize");
        assert_eq!(found(&vec!["at home"; calls - 1]), []);
        assert_eq!(found(&vec!["at home"; calls + 1]), [UsageAnomaly::ManyCalls]);
    }

    #[test]
    fn towns_of_one_country_are_not_new_countries() {
        let france = ["+33123456789", "+33223456789", "+33323456789", "+33423456789", "+33623456789"];
        assert_eq!(found(&france), []);
    }

    #[test]
    fn islands_are_abroad_for_those_who_share_their_code() {
        let is_abroad = |number: &str, home: &str| super::is_international(number.parse().expect(number), home);
        assert!(is_abroad("+18095550100", "1"));
        assert!(!is_abroad("+12125550100", "1"));
        assert!(is_abroad("+12125550100", "49"));
        assert!(!is_abroad("+4930555003", "49"));
        assert!(!is_abroad("+4930555003", ""), "no home country");
    }

    #[test]
    fn countries_have_codes_of_different_lengths() {
        let country = |number: &str| super::country(number.parse().expect(number));
        assert_eq!(country("+12125550100"), 1, "New York");
        assert_eq!(country("+18095550100"), 1_809, "Santo Domingo");
        assert_eq!(country("+18295550100"), 1_809, "Santo Domingo too");
        assert_eq!(country("+74951234567"), 7);
        assert_eq!(country("+8613800138000"), 86);
        assert_eq!(country("+35312345678"), 353);
        assert_eq!(country("+88213300001"), 882, "a satellite telephone");
    }
}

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
    #[serde(rename = "AtBound")]
    TrunkCallLimit,
    /// Started many calls within the hour.
    ManyCalls,
    /// Called many new countries within the hour.
    NewCountries,
    /// Exceeded the limit of live calls per extension.
    #[serde(rename = "Crowded")]
    LiveCallLimit,
    /// Had implausibly many concurrent emergency calls.
    Emergencies,
    /// Exceeded the limit of queued calls per extension.
    #[serde(rename = "Queued")]
    QueuedCallLimit,
}

impl UsageAnomaly {
    pub fn description(self) -> &'static str {
        match self {
            Self::TrunkCallLimit => "wants more calls over trunks at once than it may have",
            Self::ManyCalls => "begins unusually many calls over trunks",
            Self::NewCountries => "calls many countries for the first time",
            Self::LiveCallLimit => "has as many live calls as an extension may have, and wants more",
            Self::Emergencies => "calls emergency services more often at once than people do",
            Self::QueuedCallLimit => "waits in queues as often at once as an extension may, and wants more",
        }
    }
}

/// An extension's recent usage counters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageRow {
    pub tenant: TenantId,
    pub extension: Extension,
    /// Start of the current window.
    #[serde(rename = "since")]
    pub window_start: TimeMs,
    /// Calls started in the window.
    pub calls: u32,
    /// Calls rejected at the trunk call limit in the window.
    pub refused: u32,
    /// Countries called for the first time in the window.
    pub new_countries: u32,
    /// Every foreign country code that it has called; at most [`limits::COUNTRIES_TRACKED`].
    pub countries: Vec<u16>,
    /// The latest anomaly and its expiry.
    #[serde(rename = "unusual")]
    pub anomaly: Option<(UsageAnomaly, TimeMs)>,
    /// Calls rejected at the live or queued call limit in the window.
    #[serde(rename = "crowded")]
    pub limit_rejections: u32,
    /// Pre-emptions by its emergency calls in the window.
    #[serde(rename = "cleared", default, skip_serializing_if = "crate::encoding::is_default")]
    pub preemptions: u32,
    /// Wrong voicemail PINs in the window: from its phones for other mailboxes, and from elsewhere for its own.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub wrong_pins: u32,
    /// When its last emergency call started or ended.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub emergency_at: Option<TimeMs>,
    /// The number of its recent emergency calls. The count restarts once the callback window of the last one has
    /// closed.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub emergencies: u32,
}

impl UsageRow {
    pub fn new(tenant: TenantId, extension: Extension, now: TimeMs) -> Self {
        Self { tenant, extension, window_start: now, ..Self::default() }
    }

    /// End of the current window.
    pub fn window_end(&self) -> TimeMs {
        self.window_start.plus(limits::USAGE_WINDOW_MS)
    }

    /// Records a call, with its number if it is international. Returns any anomaly that it newly triggers.
    pub fn record_call(&mut self, refused: bool, international: Option<E164>, now: TimeMs) -> Option<UsageAnomaly> {
        self.roll_window(now);
        if refused {
            self.refused = self.refused.saturating_add(1);
        } else {
            self.calls = self.calls.saturating_add(1);
        }
        let country = international.map(country_key);
        if let Some(country) = country.filter(|country| !self.countries.contains(country))
            && self.countries.len() < limits::COUNTRIES_TRACKED
        {
            self.countries.push(country);
            self.new_countries += 1;
        }
        let anomaly = if self.new_countries >= limits::ANOMALY_COUNTRIES {
            UsageAnomaly::NewCountries
        } else if self.refused >= limits::ANOMALY_REJECTIONS {
            UsageAnomaly::TrunkCallLimit
        } else if self.calls >= limits::ANOMALY_CALLS {
            UsageAnomaly::ManyCalls
        } else {
            return None;
        };
        self.flag_anomaly(anomaly, now)
    }

    /// Records a call rejected at the live or queued call limit, as given by `anomaly`. Returns the anomaly if it is
    /// new.
    pub fn record_limit_rejection(&mut self, anomaly: UsageAnomaly, now: TimeMs) -> Option<UsageAnomaly> {
        self.roll_window(now);
        self.limit_rejections = self.limit_rejections.saturating_add(1);
        self.flag_anomaly(anomaly, now)
    }

    pub fn begin_emergency(&mut self, now: TimeMs) {
        let last = self.emergency_at.take();
        let is_within_window = last.is_some_and(|at| now.since(at) < limits::EMERGENCY_CALLBACK_WINDOW_MS);
        let previous = if is_within_window { self.emergencies } else { 0 };
        (self.emergency_at, self.emergencies) = (Some(now), previous.saturating_add(1));
    }

    /// Records an implausible number of concurrent emergency calls. Returns the anomaly if it is new.
    pub fn record_excess_emergencies(&mut self, now: TimeMs) -> Option<UsageAnomaly> {
        self.roll_window(now);
        self.flag_anomaly(UsageAnomaly::Emergencies, now)
    }

    /// True once so many calls were rejected at the limit that further ones get no CDR.
    pub fn is_cdr_suppressed(&self, now: TimeMs) -> bool {
        self.window_end() > now && self.limit_rejections >= limits::OVER_LIMIT_CDRS
    }

    /// Pre-emptions by its emergency calls in the current window.
    pub fn recent_preemptions(&self, now: TimeMs) -> u32 {
        if self.window_end() <= now { 0 } else { self.preemptions }
    }

    pub fn record_preemption(&mut self, now: TimeMs) {
        self.roll_window(now);
        self.preemptions = self.preemptions.saturating_add(1);
    }

    /// Wrong PINs in the current window.
    pub fn recent_wrong_pins(&self, now: TimeMs) -> u32 {
        if self.window_end() <= now { 0 } else { self.wrong_pins }
    }

    pub fn record_wrong_pin(&mut self, now: TimeMs) {
        self.roll_window(now);
        self.wrong_pins = self.wrong_pins.saturating_add(1);
    }

    fn roll_window(&mut self, now: TimeMs) {
        if self.window_end() <= now {
            (self.window_start, self.calls, self.refused) = (now, 0, 0);
            (self.new_countries, self.limit_rejections, self.preemptions) = (0, 0, 0);
            self.wrong_pins = 0;
        }
    }

    /// Flags an anomaly for the next hour. Returns it if it is new.
    fn flag_anomaly(&mut self, anomaly: UsageAnomaly, now: TimeMs) -> Option<UsageAnomaly> {
        let previous = self.anomaly.map(|(anomaly, _)| anomaly);
        self.anomaly = Some((anomaly, now.plus(limits::USAGE_WINDOW_MS)));
        (previous != Some(anomaly)).then_some(anomaly)
    }
}

/// NANP (+1) area codes outside Canada and the US states: Caribbean, Atlantic and Pacific islands. Some are expensive,
/// and are common toll fraud destinations.
pub const NANP_ISLANDS: [u16; 27] = [
    242, 246, 264, 268, 284, 340, 345, 441, 473, 649, 658, 664, 670, 671, 684, 721, 758, 767, 784, 787, 809, 829, 849,
    868, 869, 876, 939,
];

/// True for a number outside the country with code `home`; false if `home` is empty. The [`NANP_ISLANDS`] are always
/// international, although they share +1 with the USA.
pub fn is_international(number: E164, home: &str) -> bool {
    let text = number.to_string();
    let shares_code = text.trim_start_matches('+').starts_with(home);
    !home.is_empty() && (!shares_code || is_nanp_island(number))
}

/// True for a number in the [`NANP_ISLANDS`].
fn is_nanp_island(number: E164) -> bool {
    // Country codes have at most three digits; only the islands have an area code appended.
    country_key(number) > 999
}

/// A number's country code (ITU-T E.164), followed by the area code for the [`NANP_ISLANDS`].
fn country_key(number: E164) -> u16 {
    let digits = number.to_string();
    let digits = digits.trim_start_matches('+');
    let prefix = |count: usize| -> u16 {
        let prefix = digits.get(..count).and_then(|digits| digits.parse().ok());
        prefix.unwrap_or(0)
    };
    match prefix(2) {
        10..=19 => match prefix(4) {
            // Some islands have several area codes.
            1_829 | 1_849 => 1_809,
            1_658 => 1_876,
            1_939 => 1_787,
            area if NANP_ISLANDS.contains(&(area % 1_000)) => area,
            _ => 1,
        },
        70..=79 => 7,
        code @ (20 | 27 | 30..=34 | 36 | 39..=41 | 43..=49 | 51..=58 | 60..=66 | 81 | 82 | 84 | 86 | 90..=95 | 98) => {
            code
        }
        _ => prefix(3),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The anomalies raised when an extension calls these numbers at the same instant. A string that is not a number
    /// stands for a domestic call.
    fn anomalies(numbers: &[&str]) -> Vec<UsageAnomaly> {
        let mut row = UsageRow::new(TenantId::from("t"), Extension::from("1001"), TimeMs(0));
        let raised = numbers.iter().filter_map(|number| {
            let international = number.parse::<E164>().ok();
            row.record_call(false, international, TimeMs(1_000))
        });
        raised.collect()
    }

    #[test]
    fn call_volume_and_new_countries_are_flagged_once() {
        let countries =
            ["+33123456789", "+39061234567", "+34912345678", "+31201234567", "+32212345678", "+45321234567"];
        assert_eq!(anomalies(&countries[..4]), []);
        assert_eq!(anomalies(&countries), [UsageAnomaly::NewCountries]);
        let calls = usize::try_from(limits::ANOMALY_CALLS).expect("fits usize");
        assert_eq!(anomalies(&vec!["at home"; calls - 1]), []);
        assert_eq!(anomalies(&vec!["at home"; calls + 1]), [UsageAnomaly::ManyCalls]);
    }

    #[test]
    fn area_codes_do_not_count_as_new_countries() {
        let france = ["+33123456789", "+33223456789", "+33323456789", "+33423456789", "+33623456789"];
        assert_eq!(anomalies(&france), []);
    }

    #[test]
    fn nanp_islands_are_international_from_the_usa() {
        let is_foreign = |number: &str, home: &str| super::is_international(number.parse().expect(number), home);
        assert!(is_foreign("+18095550100", "1"));
        assert!(!is_foreign("+12125550100", "1"));
        assert!(is_foreign("+12125550100", "49"));
        assert!(!is_foreign("+4930555003", "49"));
        assert!(!is_foreign("+4930555003", ""), "no home country");
    }

    #[test]
    fn parses_country_codes_of_all_lengths() {
        let country = |number: &str| super::country_key(number.parse().expect(number));
        assert_eq!(country("+12125550100"), 1, "New York");
        assert_eq!(country("+18095550100"), 1_809, "Santo Domingo");
        assert_eq!(country("+18295550100"), 1_809, "Santo Domingo too");
        assert_eq!(country("+74951234567"), 7);
        assert_eq!(country("+8613800138000"), 86);
        assert_eq!(country("+35312345678"), 353);
        assert_eq!(country("+88213300001"), 882, "a satellite telephone");
    }
}

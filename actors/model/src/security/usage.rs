//! How many calls an extension begins, and how it uses the trunks, so that a stolen password is
//! noticed early.
//!
//! Counted by the hour: calls that began, calls refused because the extension had as many as it
//! may, and countries it had never called before. An unusual use is shown until an hour has passed
//! without it.

use serde::{Deserialize, Serialize};

use crate::ids::{Extension, TenantId};
use crate::limits;
use crate::number::E164;
use crate::time::TimeMs;

/// The ways in which an extension's calls can be unusual.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "Unusual")]
pub enum UsageAnomaly {
    /// It asked again and again for more calls at once than it may have.
    AtBound,
    /// Many calls began within the hour.
    ManyCalls,
    /// Within the hour it called many countries for the first time.
    NewCountries,
    /// It asked for more live calls than an extension may have.
    Crowded,
    /// It has had more live emergency calls than people make at once.
    Emergencies,
    /// It asked for more places in queues than an extension may have.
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

/// How an extension used the trunks lately.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageRow {
    pub tenant: TenantId,
    pub extension: Extension,
    /// When the hour began that is counted.
    pub since: TimeMs,
    /// Calls begun since.
    pub calls: u32,
    /// Calls refused at the limit since.
    pub refused: u32,
    /// Countries called for the first time since.
    pub new_countries: u32,
    /// The country codes of all numbers abroad that it ever called, at most
    /// [`limits::COUNTRIES_KNOWN`].
    pub countries: Vec<u16>,
    /// The unusual use found last, and until when it is shown.
    pub unusual: Option<(UsageAnomaly, TimeMs)>,
    /// Calls refused since because the extension had as many live calls as it may, in all or in queues.
    pub crowded: u32,
    /// How often its emergency calls have ended other calls since.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub cleared: u32,
    /// Wrong PINs typed since: at its phones for other mailboxes, and elsewhere for its own.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub wrong_pins: u32,
    /// When its last call to an emergency service began or ended.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub emergency_at: Option<TimeMs>,
    /// How many such calls it has made, as long as the service of the last one may call back.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub emergencies: u32,
}

impl UsageRow {
    pub fn new(tenant: TenantId, extension: Extension, now: TimeMs) -> Self {
        Self { tenant, extension, since: now, ..Self::default() }
    }

    /// When the hour that is counted is over.
    pub fn window_end(&self) -> TimeMs {
        self.since.plus(limits::USAGE_WINDOW_MS)
    }

    /// Notes a call, with its number if that is abroad. Returns a use that has become unusual by
    /// it.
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

    /// Notes a call that was refused because the extension has as many live calls as it may, in all or in queues, which
    /// is what was `found`. Returns that use if it is new.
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

    /// Notes that the extension has more live emergency calls than people make. Returns that use if it is new.
    pub fn record_excess_emergencies(&mut self, now: TimeMs) -> Option<UsageAnomaly> {
        self.begin_hour(now);
        self.stands(UsageAnomaly::Emergencies, now)
    }

    /// True when so many calls were refused at the limit that a further one leaves no record.
    pub fn is_cdr_suppressed(&self, now: TimeMs) -> bool {
        self.window_end() > now && self.crowded >= limits::CROWDED_RECORDED
    }

    /// How often emergency calls of the extension have ended other calls within the hour.
    pub fn recent_preemptions(&self, now: TimeMs) -> u32 {
        if self.window_end() <= now { 0 } else { self.cleared }
    }

    pub fn record_preemption(&mut self, now: TimeMs) {
        self.begin_hour(now);
        self.cleared = self.cleared.saturating_add(1);
    }

    /// How many wrong PINs there were within the hour.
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

    /// Shows an unusual use for an hour from now on. Returns it when it is new.
    fn stands(&mut self, found: UsageAnomaly, now: TimeMs) -> Option<UsageAnomaly> {
        let before = self.unusual.map(|(before, _)| before);
        self.unusual = Some((found, now.plus(limits::USAGE_WINDOW_MS)));
        (before != Some(found)).then_some(found)
    }
}

/// Area codes of the North American plan (+1) that are neither in Canada nor in a state of the USA:
/// islands of the Caribbean, and some in the Atlantic and Pacific. Calls to some of them cost much,
/// and fraud begins there.
pub const ISLANDS: [u16; 27] = [
    242, 246, 264, 268, 284, 340, 345, 441, 473, 649, 658, 664, 670, 671, 684, 721, 758, 767, 784, 787, 809, 829, 849,
    868, 869, 876, 939,
];

/// True for a number outside the country with the code `home`; false if that is empty. The
/// [`ISLANDS`] are abroad for everybody, although they share their code with the USA.
pub fn is_international(number: E164, home: &str) -> bool {
    let text = number.to_string();
    let shares_code = text.trim_start_matches('+').starts_with(home);
    !home.is_empty() && (!shares_code || is_on_island(number))
}

/// True for a number of the [`ISLANDS`].
fn is_on_island(number: E164) -> bool {
    // Country codes have three digits at most; those of the islands have their area code behind.
    country(number) > 999
}

/// The digits that stand for a number's country: its country code (ITU-T E.164), and for the
/// [`ISLANDS`] their area code behind it.
fn country(number: E164) -> u16 {
    let digits = number.to_string();
    let digits = digits.trim_start_matches('+');
    let first = |count: usize| -> u16 {
        let first = digits.get(..count).and_then(|digits| digits.parse().ok());
        first.unwrap_or(0)
    };
    match first(2) {
        10..=19 => match first(4) {
            // Some of them have several.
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

    /// The unusual uses that are found while an extension calls these numbers, all at one time. A
    /// text that is no number stands for a call at home.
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
        let calls = usize::try_from(limits::UNUSUAL_CALLS).expect("small");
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
        assert!(!is_abroad("+4930555003", ""), "no country is known");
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

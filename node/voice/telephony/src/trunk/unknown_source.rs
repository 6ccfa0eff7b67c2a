//! Raises an alarm for calls to DIDs that match no trunk's address and never answer the challenge. These usually come
//! from a carrier address that is missing from the site: the calls fail, and leave no CDR.
//!
//! The state that guests can create here is bounded, and their calls are not logged.

use std::collections::BTreeMap;
use std::net::IpAddr;

use parking_lot::Mutex;
use strowger_model::ids::Extension;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::fault::{code, printable};
use strowger_state::State;

use super::carrier;
use crate::limits;

const SOURCES_MAX: usize = 64;
/// Scanners try short numbers; real DIDs have more digits.
const DIGITS_MIN: usize = 6;

/// The sources whose calls to this node were challenged and never authenticated.
#[derive(Default)]
pub struct UnknownSources(Mutex<BTreeMap<IpAddr, ChallengedSource>>);

struct ChallengedSource {
    calls: u32,
    at: TimeMs,
    /// The number that was called last.
    number: String,
}

/// Whether a number is one of the site's DIDs.
fn is_direct(site: &Site, to: &str) -> bool {
    let digits = to.chars().filter(char::is_ascii_digit).count();
    digits >= DIGITS_MIN && site.numbers.contains_key(to) && !site.extensions.contains_key(&Extension::from(to))
}

impl UnknownSources {
    /// Records a challenged call from this address.
    pub(crate) fn on_challenged(&self, site: &Site, (source, now): (IpAddr, TimeMs), to: &str) {
        if !is_direct(site, to) {
            return;
        }
        let source = source.to_canonical();
        let mut sources = self.0.lock();
        if sources.len() >= SOURCES_MAX && !sources.contains_key(&source) {
            let least = sources.iter().min_by_key(|(_, one)| (one.calls, one.at));
            let least = least.map(|(source, _)| *source);
            if let Some(least) = least {
                sources.remove(&least);
            }
        }
        let calls = sources.get(&source).map_or(0, |one| one.calls);
        let asked = ChallengedSource { calls: calls.saturating_add(1), at: now, number: to.to_owned() };
        sources.insert(source, asked);
    }

    /// Drops a source after a successful login: it is a phone, whose calls always start without credentials.
    pub(crate) fn on_authenticated(&self, source: IpAddr) {
        self.0.lock().remove(&source.to_canonical());
    }

    /// Raises the alarm, or clears it once the addresses belong to trunks or the calls have stopped.
    pub(crate) fn update_alarms(&self, conditions: &NodeAlarms, state: &State, now: TimeMs) {
        let mut sources = self.0.lock();
        sources.retain(|source, asked| {
            let sites = state.sites.values();
            let mut trunks = sites.flat_map(|row| row.site.trunks.values());
            let is_named = trunks.any(|trunk| carrier::is_source(trunk, *source));
            !is_named && now.distance(asked.at) < limits::REFUSALS_STAND_MS
        });
        let often = sources.iter();
        let often = often.filter(|(_, asked)| asked.calls >= limits::REFUSALS_TOLD);
        let often: Vec<(&IpAddr, &ChallengedSource)> = often.collect();
        let Some((source, last)) = often.iter().max_by_key(|(_, asked)| asked.at) else {
            return conditions.clear(code::CALLER_NO_ACCOUNT, "");
        };
        let calls: u64 = often.iter().map(|(_, asked)| u64::from(asked.calls)).sum();
        let number = printable(&last.number);
        let what = format!(
            "{calls} calls to your DIDs were rejected with 401, most recently to {number} from \
             {source}, which matches no trunk"
        );
        let next = "if it belongs to a carrier, add it to the trunk's `sources` and apply the site file";
        conditions.warning(code::CALLER_NO_ACCOUNT, "", what, next);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use strowger_model::site::row::SiteRow;

    use super::*;

    const NUMBER: &str = "+4930555010";

    fn site(sources: &str) -> Site {
        let text = format!(
            "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\ndomain = \"t.example\"\n\
             [[extension]]\nrange = \"1001\"\n[[number]]\nnumber = \"{NUMBER}\"\ntarget = \"extension:1001\"\n\
             [[number]]\nnumber = \"4008\"\ntarget = \"extension:1001\"\n\
             [[trunk]]\nname = \"telco\"\nsources = [\"{sources}\"]\n"
        );
        let read = strowger_site::read("site.toml", &text, &BTreeMap::new());
        read.expect("valid").site
    }

    /// The alarm at this time while the trunk has these sources.
    fn told(callers: &UnknownSources, sources: &str, now: u64) -> Option<String> {
        let (conditions, mut state) = (NodeAlarms::default(), State::default());
        state.sites.insert(Arc::new(SiteRow {
            tenures: Arc::default(),
            delegated_routes: [].into(),
            version: 1,
            applied_at: TimeMs(0),
            site: Arc::new(site(sources)),
            text: String::new(),
        }));
        callers.update_alarms(&conditions, &state, TimeMs(now));
        conditions.list().pop().map(|one| one.what)
    }

    #[test]
    fn carrier_at_an_unnamed_address_is_told_until_it_is_named() {
        let (callers, site) = (UnknownSources::default(), site("192.0.2.50"));
        let carrier = IpAddr::from([192, 0, 2, 51]);
        for call in 1..=15 {
            assert_eq!(told(&callers, "192.0.2.50", call).is_some(), call > 3);
            callers.on_challenged(&site, (carrier, TimeMs(call)), NUMBER);
        }
        let what = told(&callers, "192.0.2.50", 20).expect("the alarm is raised");
        let begin = "15 calls to your DIDs were rejected with 401, most recently to +4930555010 from 192.0.2.51";
        assert!(what.starts_with(begin) && what.len() < 256, "{what}");
        assert_eq!(told(&callers, "192.0.2.51", 21), None);
        assert_eq!(told(&callers, "192.0.2.50", 22), None, "the source was dropped");
    }

    #[test]
    fn phones_and_scanners_are_not_taken_for_carriers() {
        let (callers, site) = (UnknownSources::default(), site("192.0.2.50"));
        let phone = IpAddr::from([192, 0, 2, 60]);
        for call in 1..=9 {
            callers.on_challenged(&site, (phone, TimeMs(call)), NUMBER);
            callers.on_authenticated(phone);
            for number in ["4008", "1001", "0011972555019"] {
                callers.on_challenged(&site, (phone, TimeMs(call)), number);
            }
        }
        assert_eq!(told(&callers, "192.0.2.50", 10), None);
        let carrier = IpAddr::from([192, 0, 2, 51]);
        for call in 1..=3 {
            callers.on_challenged(&site, (carrier, TimeMs(call)), NUMBER);
        }
        for forged in 0..=255 {
            let source = IpAddr::from([203, 0, 113, forged]);
            callers.on_challenged(&site, (source, TimeMs(9)), NUMBER);
        }
        assert_eq!(callers.0.lock().len(), SOURCES_MAX);
        let what = told(&callers, "192.0.2.50", 10).expect("the carrier is not evicted");
        assert!(what.starts_with("3 calls ") && what.contains("192.0.2.51"), "{what}");
    }
}

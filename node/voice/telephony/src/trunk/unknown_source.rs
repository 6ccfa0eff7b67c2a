//! Raises an alarm for calls to DIDs from a source that matches no trunk and never answers the digest challenge. These
//! usually come from a carrier address that is missing from the site: the calls fail, and leave no CDR.
//!
//! The state that guests can create here is bounded, and their calls are not logged.

use std::collections::BTreeMap;
use std::net::IpAddr;

use parking_lot::Mutex;
use strowger_model::ids::Extension;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::operator_error::{code, printable};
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
fn is_did(site: &Site, to: &str) -> bool {
    let digits = to.chars().filter(char::is_ascii_digit).count();
    digits >= DIGITS_MIN && site.numbers.contains_key(to) && !site.extensions.contains_key(&Extension::from(to))
}

impl UnknownSources {
    /// Records a challenged call from this address.
    pub(crate) fn on_challenged(&self, site: &Site, (source, now): (IpAddr, TimeMs), to: &str) {
        if !is_did(site, to) {
            return;
        }
        let source = source.to_canonical();
        let mut sources = self.0.lock();
        if sources.len() >= SOURCES_MAX && !sources.contains_key(&source) {
            let evicted = sources.iter().min_by_key(|(_, source)| (source.calls, source.at));
            let evicted = evicted.map(|(source, _)| *source);
            if let Some(evicted) = evicted {
                sources.remove(&evicted);
            }
        }
        let calls = sources.get(&source).map_or(0, |source| source.calls);
        let challenged = ChallengedSource { calls: calls.saturating_add(1), at: now, number: to.to_owned() };
        sources.insert(source, challenged);
    }

    /// Drops a source after a successful login: it is a phone, whose calls always start without credentials.
    pub(crate) fn on_authenticated(&self, source: IpAddr) {
        self.0.lock().remove(&source.to_canonical());
    }

    /// Raises the alarm, or clears it once the addresses belong to trunks or the calls have stopped.
    pub(crate) fn update_alarms(&self, alarms: &NodeAlarms, state: &State, now: TimeMs) {
        let mut sources = self.0.lock();
        sources.retain(|source, challenged| {
            let sites = state.sites.values();
            let mut trunks = sites.flat_map(|row| row.site.trunks.values());
            let is_listed = trunks.any(|trunk| carrier::is_source(trunk, *source));
            !is_listed && now.distance(challenged.at) < limits::REJECTION_ALARM_TTL_MS
        });
        let frequent = sources.iter();
        let frequent = frequent.filter(|(_, challenged)| challenged.calls >= limits::REJECTION_ALARM_THRESHOLD);
        let frequent: Vec<(&IpAddr, &ChallengedSource)> = frequent.collect();
        let Some((source, last)) = frequent.iter().max_by_key(|(_, challenged)| challenged.at) else {
            return alarms.clear(code::INBOUND_UNAUTHENTICATED, "");
        };
        let calls: u64 = frequent.iter().map(|(_, challenged)| u64::from(challenged.calls)).sum();
        let number = printable(&last.number);
        let what = format!(
            "{calls} calls to your DIDs were rejected with 401, most recently to {number} from \
             {source}, which matches no trunk"
        );
        let next = "if it belongs to a carrier, add it to the trunk's `sources` and apply the site file";
        alarms.warning(code::INBOUND_UNAUTHENTICATED, "", what, next);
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
    fn alarm_text(callers: &UnknownSources, sources: &str, now: u64) -> Option<String> {
        let (alarms, mut state) = (NodeAlarms::default(), State::default());
        state.sites.insert(Arc::new(SiteRow {
            ownership_history: Arc::default(),
            delegated_routes: [].into(),
            preview: None,
            version: 1,
            applied_at: TimeMs(0),
            site: Arc::new(site(sources)),
            text: String::new(),
        }));
        callers.update_alarms(&alarms, &state, TimeMs(now));
        alarms.list().pop().map(|alarm| alarm.what)
    }

    #[test]
    fn unlisted_carrier_address_raises_an_alarm_until_listed() {
        let (callers, site) = (UnknownSources::default(), site("192.0.2.50"));
        let carrier = IpAddr::from([192, 0, 2, 51]);
        for call in 1..=15 {
            assert_eq!(alarm_text(&callers, "192.0.2.50", call).is_some(), call > 3);
            callers.on_challenged(&site, (carrier, TimeMs(call)), NUMBER);
        }
        let what = alarm_text(&callers, "192.0.2.50", 20).expect("the alarm is raised");
        let prefix = "15 calls to your DIDs were rejected with 401, most recently to +4930555010 from 192.0.2.51";
        assert!(what.starts_with(prefix) && what.len() < 256, "{what}");
        assert_eq!(alarm_text(&callers, "192.0.2.51", 21), None);
        assert_eq!(alarm_text(&callers, "192.0.2.50", 22), None, "the source was dropped");
    }

    #[test]
    fn phones_and_scanners_raise_no_alarm() {
        let (callers, site) = (UnknownSources::default(), site("192.0.2.50"));
        let phone = IpAddr::from([192, 0, 2, 60]);
        for call in 1..=9 {
            callers.on_challenged(&site, (phone, TimeMs(call)), NUMBER);
            callers.on_authenticated(phone);
            for number in ["4008", "1001", "0011972555019"] {
                callers.on_challenged(&site, (phone, TimeMs(call)), number);
            }
        }
        assert_eq!(alarm_text(&callers, "192.0.2.50", 10), None);
        let carrier = IpAddr::from([192, 0, 2, 51]);
        for call in 1..=3 {
            callers.on_challenged(&site, (carrier, TimeMs(call)), NUMBER);
        }
        for octet in 0..=255 {
            let source = IpAddr::from([203, 0, 113, octet]);
            callers.on_challenged(&site, (source, TimeMs(9)), NUMBER);
        }
        assert_eq!(callers.0.lock().len(), SOURCES_MAX);
        let what = alarm_text(&callers, "192.0.2.50", 10).expect("the carrier is not evicted");
        assert!(what.starts_with("3 calls ") && what.contains("192.0.2.51"), "{what}");
    }
}

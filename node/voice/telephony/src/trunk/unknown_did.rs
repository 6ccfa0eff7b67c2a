//! Raises an alarm for inbound calls to DIDs that the site does not define.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use strowger_model::ids::{TenantKey, TrunkName};
use strowger_model::time::TimeMs;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::operator_error::{code, printable};
use strowger_state::State;

use crate::limits;

/// The calls to unknown DIDs seen by this node.
#[derive(Default)]
pub struct UnknownDids {
    dids: Mutex<BTreeMap<TrunkNumber, UnknownDid>>,
}

/// A number as received on a trunk.
type TrunkNumber = (TenantKey<TrunkName>, String);

struct UnknownDid {
    calls: u32,
    at: TimeMs,
    /// The site version at the last call.
    version: u64,
}

fn alarm_key((trunk, number): &TrunkNumber) -> String {
    format!("{} over {}", printable(number), trunk.1)
}

fn site_version(state: &State, number: &TrunkNumber) -> u64 {
    let row = state.sites.get(&number.0.0);
    row.map_or(0, |row| row.version)
}

impl UnknownDids {
    /// Records a trunk call that was rejected because the site does not define its number.
    pub fn record_call(&self, alarms: &NodeAlarms, state: &State, number: TrunkNumber) {
        let mut dids = self.dids.lock();
        if dids.len() >= limits::UNKNOWN_NUMBERS_MAX && !dids.contains_key(&number) {
            return;
        }
        let version = site_version(state, &number);
        let entry = dids.entry(number.clone()).or_insert(UnknownDid { calls: 0, at: state.meta.now, version });
        entry.calls = entry.calls.saturating_add(1);
        (entry.at, entry.version) = (state.meta.now, version);
        if entry.calls < limits::REJECTION_ALARM_THRESHOLD {
            return;
        }
        let (trunk, dialled) = (&number.0.1, printable(&number.1));
        let what = format!("trunk {trunk} sent a call to unknown DID {dialled}: rejected with 404");
        let next =
            format!("if the DID is yours, add a [[number]] with number = \"{dialled}\" and a target to the site file");
        alarms.warning(code::UNKNOWN_DID, alarm_key(&number), what, next);
    }

    pub fn update_alarms(&self, alarms: &NodeAlarms, state: &State) {
        let now = state.meta.now;
        self.dids.lock().retain(|number, entry| {
            let is_expired = now.distance(entry.at) >= limits::REJECTION_ALARM_TTL_MS;
            let is_current = !is_expired && site_version(state, number) == entry.version;
            if !is_current {
                alarms.clear(code::UNKNOWN_DID, &alarm_key(number));
            }
            is_current
        });
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use strowger_model::ids::TenantId;
    use strowger_model::operations::node_alarm::NodeAlarm;
    use strowger_model::site::row::SiteRow;

    use super::*;

    const SITE: &str = "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\n\
        domain = \"t.example\"\n[[extension]]\nrange = \"1001\"\n\
        [[queue]]\nname = \"main\"\nno_agents = \"extension:1001\"\n";

    fn apply_site(state: &mut State, version: u64) {
        let read = strowger_site::read("site.toml", SITE, &BTreeMap::new());
        state.sites.insert(Arc::new(SiteRow {
            ownership_history: Arc::default(),
            delegated_routes: [].into(),
            preview: None,
            version,
            applied_at: TimeMs(0),
            site: Arc::new(read.expect("valid").site),
            text: String::new(),
        }));
    }

    fn alarm_texts(alarms: &NodeAlarms) -> Vec<String> {
        let describe = |alarm: &NodeAlarm| format!("{} {}; {}", alarm.code, alarm.what, alarm.next);
        alarms.list().iter().map(describe).collect()
    }

    #[test]
    fn unknown_did_alarm_lasts_until_the_site_changes() {
        let (dids, alarms) = (UnknownDids::default(), NodeAlarms::default());
        let mut state = State::default();
        apply_site(&mut state, 1);
        let trunk = (TenantId::from("t"), TrunkName::from("telco"));
        for calls in 1..=3 {
            assert!(alarm_texts(&alarms).is_empty(), "{calls}");
            let number = (trunk.clone(), "+4930555019".to_owned());
            dids.record_call(&alarms, &state, number);
        }
        let text = alarm_texts(&alarms).join("\n");
        assert!(text.starts_with("SW0623 trunk telco sent a call to unknown DID +4930555019"), "{text}");
        assert!(text.contains("number = \"+4930555019\""), "{text}");
        dids.update_alarms(&alarms, &state);
        assert_eq!(alarm_texts(&alarms).len(), 1);
        apply_site(&mut state, 2);
        dids.update_alarms(&alarms, &state);
        assert!(alarm_texts(&alarms).is_empty());
    }
}

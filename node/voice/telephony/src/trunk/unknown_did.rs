//! Raises an alarm for inbound calls to DIDs that the site does not define.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use strowger_model::ids::{TenantKey, TrunkName};
use strowger_model::time::TimeMs;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::fault::{code, printable};
use strowger_state::State;

use crate::limits;

/// The calls to unknown DIDs seen by this node.
#[derive(Default)]
pub struct UnknownDids {
    lacking: Mutex<BTreeMap<Number, Lacking>>,
}

/// A number as received on a trunk.
type Number = (TenantKey<TrunkName>, String);

struct Lacking {
    calls: u32,
    at: TimeMs,
    /// The site version at the last call.
    version: u64,
}

fn key_of((trunk, number): &Number) -> String {
    format!("{} over {}", printable(number), trunk.1)
}

fn version(state: &State, number: &Number) -> u64 {
    let row = state.sites.get(&number.0.0);
    row.map_or(0, |row| row.version)
}

impl UnknownDids {
    /// Records a trunk call that was rejected because the site does not define its number.
    pub fn record_call(&self, conditions: &NodeAlarms, state: &State, number: Number) {
        let mut lacking = self.lacking.lock();
        if lacking.len() >= limits::LACKING_MAX && !lacking.contains_key(&number) {
            return;
        }
        let version = version(state, &number);
        let known = lacking.entry(number.clone()).or_insert(Lacking { calls: 0, at: state.meta.now, version });
        known.calls = known.calls.saturating_add(1);
        (known.at, known.version) = (state.meta.now, version);
        if known.calls < limits::REFUSALS_TOLD {
            return;
        }
        let (trunk, dialled) = (&number.0.1, printable(&number.1));
        let what = format!("trunk {trunk} sent a call to unknown DID {dialled}: rejected with 404");
        let next =
            format!("if the DID is yours, add a [[number]] with number = \"{dialled}\" and a target to the site file");
        conditions.warning(code::NUMBER_LACKING, key_of(&number), what, next);
    }

    pub fn update_alarms(&self, conditions: &NodeAlarms, state: &State) {
        let now = state.meta.now;
        self.lacking.lock().retain(|number, known| {
            let is_old = now.distance(known.at) >= limits::REFUSALS_STAND_MS;
            let stays = !is_old && version(state, number) == known.version;
            if !stays {
                conditions.clear(code::NUMBER_LACKING, &key_of(number));
            }
            stays
        });
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use strowger_model::ids::TenantId;
    use strowger_model::operations::condition::NodeAlarm;
    use strowger_model::site::row::SiteRow;

    use super::*;

    const SITE: &str = "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\n\
        domain = \"t.example\"\n[[extension]]\nrange = \"1001\"\n\
        [[queue]]\nname = \"main\"\nno_agents = \"extension:1001\"\n";

    fn in_force(state: &mut State, version: u64) {
        let read = strowger_site::read("site.toml", SITE, &BTreeMap::new());
        state.sites.insert(Arc::new(SiteRow {
            tenures: Arc::default(),
            delegated_routes: [].into(),
            version,
            applied_at: TimeMs(0),
            site: Arc::new(read.expect("valid").site),
            text: String::new(),
        }));
    }

    fn told(conditions: &NodeAlarms) -> Vec<String> {
        let words = |one: &NodeAlarm| format!("{} {}; {}", one.code, one.what, one.next);
        conditions.list().iter().map(words).collect()
    }

    #[test]
    fn number_that_the_site_lacks_is_named_until_the_site_changes() {
        let (lost, conditions) = (UnknownDids::default(), NodeAlarms::default());
        let mut state = State::default();
        in_force(&mut state, 1);
        let trunk = (TenantId::from("t"), TrunkName::from("telco"));
        for calls in 1..=3 {
            assert!(told(&conditions).is_empty(), "{calls}");
            let number = (trunk.clone(), "+4930555019".to_owned());
            lost.record_call(&conditions, &state, number);
        }
        let all = told(&conditions).join("\n");
        assert!(all.starts_with("SW0623 trunk telco sent a call to unknown DID +4930555019"), "{all}");
        assert!(all.contains("number = \"+4930555019\""), "{all}");
        lost.update_alarms(&conditions, &state);
        assert_eq!(told(&conditions).len(), 1);
        in_force(&mut state, 2);
        lost.update_alarms(&conditions, &state);
        assert!(told(&conditions).is_empty());
    }
}

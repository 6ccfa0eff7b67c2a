//! The demo's synthetic history.

use std::num::NonZeroU16;

use strowger_model::command::{Command, Reply};
use strowger_model::demo::{DOMAIN, SyntheticCall, SyntheticDay};
use strowger_model::site::Site;
use strowger_model::time::TimeMs;

use crate::harness::{START_MS, World, site};

#[test]
fn synthetic_history_loads_once_and_only_into_the_demo() {
    let at = TimeMs(START_MS - 3_600_000);
    let call = SyntheticCall {
        number: NonZeroU16::MIN,
        from: "+4930555001".to_owned(),
        to: "4008".to_owned(),
        at,
        wait_ms: 5_000,
        agent: Some("amy".into()),
        talk_ms: 60_000,
        is_satisfied: Some(true),
        is_repeat: false,
        canary: None,
        training: None,
        transcript: Vec::new(),
        review: None,
        details: None,
    };
    let load = Command::SyntheticDay(Box::new(SyntheticDay {
        queue: "support".into(),
        calls: vec![call],
        staffing: vec![("amy".into(), at, Some(60_000))],
        is_last: true,
        cases: Vec::new(),
        leads: Vec::new(),
        states: Vec::new(),
        interval_counters: Vec::new(),
    }));
    for (domain, cdrs) in [("example.org", 0), (DOMAIN, 1)] {
        let mut world = World::with_site(Site { domain: domain.to_owned(), ..site() });
        assert_eq!(world.propose(load.clone()) == Reply::Done, cdrs == 1);
        assert!(matches!(world.propose(load.clone()), Reply::Refused(_)));
        assert_eq!(world.cdrs().len(), cdrs);
    }
}

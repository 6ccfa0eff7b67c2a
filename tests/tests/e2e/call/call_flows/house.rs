//! The PBX that all flows share, with its internal and external phones.

use std::net::{IpAddr, SocketAddr};

use serde_json::Value;
use strowger_tests::api::Events;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::lamp::Lamp;
use strowger_tests::phone::{Call, Login, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use super::site;
use crate::failover::reinvite::hears;

/// The tones of the caller, the first callee and the final callee.
pub(super) const CALLER_HZ: u32 = 440;
pub(super) const FIRST_HZ: u32 = 620;
pub(super) const LAST_HZ: u32 = 880;

/// The trunk's far end, and the host of external callers.
const TOWN: [u8; 4] = [127, 0, 0, 50];
const OUTSIDE: [u8; 4] = [127, 0, 0, 51];

pub(super) struct House {
    cluster: Cluster,
    /// Receives every outbound call.
    town: Phone,
}

impl House {
    pub fn open() -> Self {
        let cluster = Cluster::start_with("flows.toml", |folder| {
            std::fs::write(folder.join("flows.toml"), site::text()).expect("writable directory");
        });
        let town = Phone::at((TOWN, 5_070).into(), "town", "", LAST_HZ);
        Self { cluster, town }
    }

    /// The service address at `index`, wrapping around. Adjacent indices may be on different nodes.
    pub fn at(&self, place: usize) -> SocketAddr {
        self.cluster.service(place % self.cluster.sip().len())
    }

    /// Whether one node holds both service addresses.
    pub fn is_one_node(&self, one: usize, other: usize) -> bool {
        self.cluster.holder(self.at(one)) == self.cluster.holder(self.at(other))
    }

    /// Registers a phone. Most extensions get their own host.
    pub fn phone(&self, extension: &str, tone_hz: u32) -> Phone {
        let number: usize = extension.parse().expect("extensions are numbers");
        let host = u8::try_from(number % 200 + 1).expect("below 256");
        let host = IpAddr::from([127, 0, 1, host]);
        let phone = Phone::new(host, extension, &self.cluster.password(extension), tone_hz);
        let status = phone.register(self.at(number), 600);
        assert_eq!(status, Some(200), "{extension}");
        phone
    }

    /// Registers the phones of a caller, a callee and a third party.
    pub fn three(&self, extensions: [&str; 3]) -> [Phone; 3] {
        let [caller, called, third] = extensions;
        [self.phone(caller, CALLER_HZ), self.phone(called, FIRST_HZ), self.phone(third, LAST_HZ)]
    }

    /// A phone of this extension that can subscribe to BLF.
    pub fn lamp(&self, extension: &str) -> Lamp {
        let login = Login::new(extension, &self.cluster.password(extension));
        Lamp::new(IpAddr::from([127, 0, 1, 251]), login, self.at(0))
    }

    /// Waits for an outbound call to `number` to reach the carrier, skipping the first `skip` such calls.
    pub fn rings_outside(&self, number: &str, after: usize) -> Call {
        let uri = format!(" sip:{number}@");
        eventually(DEADLINE, &format!("{number} rings at the carrier"), || {
            let calls = self.town.calls().into_iter();
            let mut own = calls.filter(|call| call.peer_message().start.contains(&uri));
            own.nth(after)
        })
    }

    /// Runs a CLI command and asserts that it succeeds.
    pub fn command(&self, words: &[&str]) {
        let (code, _, error) = self.cluster.command(words);
        assert_eq!(code, 0, "{words:?}: {error}");
    }

    /// The latest audit log entries, as action and target.
    pub fn audit(&self) -> Vec<[String; 2]> {
        let entries = self.cluster.command_list(&["audit", "--last", "20"]);
        let word = |entry: &Value, name: &str| entry[name].as_str().unwrap_or("-").to_owned();
        let entries = entries.iter();
        let entries = entries.map(|entry| ["what", "on"].map(|name| word(entry, name)));
        entries.collect()
    }

    /// The id of the live call from this number.
    pub fn call_of(&self, from: &str) -> String {
        eventually(DEADLINE, &format!("{from} is in a call"), || {
            let calls = self.cluster.api(1).list("/v1/calls")?;
            let own = calls.iter().find(|row| row["from"] == from)?;
            own["id"].as_str().map(str::to_owned)
        })
    }

    /// Subscribes to the event stream.
    pub fn events(&self) -> Events {
        self.cluster.api(1).events("").expect("the stream opens")
    }

    /// Waits for an event of this type for the given call.
    pub fn tells(&self, events: &mut Events, kind: &str, call: &str) {
        eventually(DEADLINE, &format!("{kind} of {call}"), || {
            // Other flows cause many events.
            loop {
                let event = events.poll().ok()??;
                if event["type"] == kind && event["entity"] == call {
                    return Some(());
                }
            }
        });
    }

    /// Waits until the live call from this number has the given recording state.
    pub fn recording_is(&self, from: &str, state: &str) {
        let what = format!("the recording of the call from {from} is {state}");
        eventually(DEADLINE, &what, || {
            let calls = self.cluster.api(1).list("/v1/calls")?;
            let is_so = |row: &Value| row["from"] == from && row["recording"] == state;
            calls.iter().any(is_so).then_some(())
        });
    }

    /// The CDR of the only call from `from` to `to`. CDRs omit the outside-line prefix.
    pub fn record(&self, from: &str, to: &str) -> Value {
        let outside = to.strip_prefix('9').filter(|number| number.len() > 4);
        let to = outside.unwrap_or(to);
        let path = format!("/v1/cdrs?limit=500&number={from}");
        let what = format!("the call from {from} to {to} has a CDR");
        eventually(DEADLINE, &what, || {
            let records = self.cluster.api(1).list(&path)?.into_iter();
            let mut own = records.filter(|row| row["from"] == from && row["to"] == to);
            let first = own.next()?;
            assert!(own.next().is_none(), "one CDR per call: {first:#}");
            Some(first)
        })
    }

    /// An agent's total talk time. Waits until the agent's first call has ended.
    pub fn talk_ms(&self, agent: &str) -> u64 {
        eventually(DEADLINE, &format!("{agent} has talk time"), || {
            let agents = self.cluster.api(1).list("/v1/agents")?;
            let own = agents.iter().find(|row| row["id"] == agent)?;
            own["talk_ms"].as_u64().filter(|talk_ms| *talk_ms > 0)
        })
    }

    /// Asserts that no call remains, no call has two CDRs, and no node panicked.
    pub fn is_in_order(&self) {
        let api = self.cluster.api(1);
        eventually(DEADLINE, "no call is left", || api.list("/v1/calls")?.is_empty().then_some(()));
        let records = api.cdrs().expect("a node responds");
        let mut calls: Vec<&str> = records.iter().filter_map(|row| row["call"].as_str()).collect();
        let all = calls.len();
        calls.sort_unstable();
        calls.dedup();
        assert_eq!(calls.len(), all, "one CDR per call");
        let panics = self.cluster.panics();
        assert!(panics.is_empty(), "{panics:#?}");
    }
}

/// An external caller, whose calls arrive over the trunk.
pub(super) fn outsider(number: &str) -> Phone {
    Phone::new(IpAddr::from(OUTSIDE), number, "", CALLER_HZ)
}

/// Establishes a call with two-way audio, and returns the caller's and the callee's ends.
pub(super) fn talk(from: &Phone, to: &Phone, server: SocketAddr) -> [Call; 2] {
    let before = to.calls().len();
    let call = from.call(server, to.user());
    let other = to.incoming(before, DEADLINE).expect("the callee rings");
    other.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    hear_each_other([(&call, from.tone_hz()), (&other, to.tone_hz())]);
    [call, other]
}

/// Asserts two-way audio from now on. Each end is paired with the tone that it sends.
pub(super) fn hear_each_other([one, two]: [(&Call, u32); 2]) {
    for (call, _) in [one, two] {
        call.audio().forget();
    }
    for ((call, _), (_, hz)) in [(one, two), (two, one)] {
        hears(call, hz, &format!("{hz} Hz is heard"));
    }
}

/// Hangs up one end and asserts that the other is released.
pub(super) fn ends(call: &Call, other: &Call) {
    call.hang_up();
    let told = other.ended(DEADLINE).expect("the far end is released");
    assert!(told.ended_by_peer, "{told:?}");
}

/// The segments of a CDR, each as kind, party, and peer or queue.
pub(super) fn story(record: &Value) -> Vec<String> {
    let parts = record["segments"].as_array().into_iter().flatten();
    let line = |part: &Value| {
        let word = |name: &str| part[name].as_str().unwrap_or("-").to_owned();
        [word("kind"), word("party"), word("with")].join(" ")
    };
    parts.map(line).collect()
}

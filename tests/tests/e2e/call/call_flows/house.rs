//! The exchange that all flows share, and the phones inside and outside.

use std::net::{IpAddr, SocketAddr};

use serde_json::Value;
use strowger_tests::api::Events;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::lamp::Lamp;
use strowger_tests::phone::{Call, Login, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use super::site;
use crate::failover::reinvite::hears;

/// The tones of callers, of the parties they reach first, and of those they reach in the end.
pub(super) const CALLER_HZ: u32 = 440;
pub(super) const FIRST_HZ: u32 = 620;
pub(super) const LAST_HZ: u32 = 880;

/// The far end of the trunk, and the host of callers outside.
const TOWN: [u8; 4] = [127, 0, 0, 50];
const OUTSIDE: [u8; 4] = [127, 0, 0, 51];

/// The exchange.
pub(super) struct House {
    cluster: Cluster,
    /// Rings for every number outside.
    town: Phone,
}

impl House {
    /// Starts the exchange.
    pub fn open() -> Self {
        let cluster = Cluster::start_with("flows.toml", |folder| {
            std::fs::write(folder.join("flows.toml"), site::text()).expect("the folder is ours");
        });
        let town = Phone::at((TOWN, 5_070).into(), "town", "", LAST_HZ);
        Self { cluster, town }
    }

    /// A service address. Neighbours may be at different nodes.
    pub fn at(&self, place: usize) -> SocketAddr {
        self.cluster.service(place % self.cluster.sip().len())
    }

    /// True if one node holds both service addresses.
    pub fn is_one_node(&self, one: usize, other: usize) -> bool {
        self.cluster.holder(self.at(one)) == self.cluster.holder(self.at(other))
    }

    /// A registered phone. Most extensions have a host of their own.
    pub fn phone(&self, extension: &str, tone_hz: u32) -> Phone {
        let number: usize = extension.parse().expect("extensions are numbers");
        let host = u8::try_from(number % 200 + 1).expect("below 256");
        let host = IpAddr::from([127, 0, 1, host]);
        let phone = Phone::new(host, extension, &self.cluster.password(extension), tone_hz);
        let status = phone.register(self.at(number), 600);
        assert_eq!(status, Some(200), "{extension}");
        phone
    }

    /// Registered phones of a caller, of the party called, and of a third one.
    pub fn three(&self, extensions: [&str; 3]) -> [Phone; 3] {
        let [caller, called, third] = extensions;
        [self.phone(caller, CALLER_HZ), self.phone(called, FIRST_HZ), self.phone(third, LAST_HZ)]
    }

    /// The phone of an extension that is told what colleagues do.
    pub fn lamp(&self, extension: &str) -> Lamp {
        let login = Login::new(extension, &self.cluster.password(extension));
        Lamp::new(IpAddr::from([127, 0, 1, 251]), login, self.at(0))
    }

    /// The call that rings outside at this number, after so many others there.
    pub fn rings_outside(&self, number: &str, after: usize) -> Call {
        let uri = format!(" sip:{number}@");
        eventually(DEADLINE, &format!("{number} rings outside"), || {
            let calls = self.town.calls().into_iter();
            let mut own = calls.filter(|call| call.peer_message().start.contains(&uri));
            own.nth(after)
        })
    }

    /// Carries out an operators' command.
    pub fn command(&self, words: &[&str]) {
        let (code, _, error) = self.cluster.command(words);
        assert_eq!(code, 0, "{words:?}: {error}");
    }

    /// The newest entries of the audit trail: what was done, and to what.
    pub fn audit(&self) -> Vec<[String; 2]> {
        let entries = self.cluster.command_list(&["audit", "--last", "20"]);
        let word = |entry: &Value, name: &str| entry[name].as_str().unwrap_or("-").to_owned();
        let entries = entries.iter();
        let entries = entries.map(|entry| ["what", "on"].map(|name| word(entry, name)));
        entries.collect()
    }

    /// The live call of a caller with this number.
    pub fn call_of(&self, from: &str) -> String {
        eventually(DEADLINE, &format!("{from} is in a call"), || {
            let calls = self.cluster.api(1).list("/v1/calls")?;
            let own = calls.iter().find(|row| row["from"] == from)?;
            own["id"].as_str().map(str::to_owned)
        })
    }

    /// The events of the exchange from now on.
    pub fn events(&self) -> Events {
        self.cluster.api(1).events("").expect("the stream opens")
    }

    /// Waits for an event of this type about a call.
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

    /// Waits until the recording of the live call of a caller with this number is in this state.
    pub fn recording_is(&self, from: &str, state: &str) {
        let what = format!("the recording of the call from {from} is {state}");
        eventually(DEADLINE, &what, || {
            let calls = self.cluster.api(1).list("/v1/calls")?;
            let is_so = |row: &Value| row["from"] == from && row["recording"] == state;
            calls.iter().any(is_so).then_some(())
        });
    }

    /// The record of the only call from one number to another. The digit for a line outside is no part of
    /// the number called.
    pub fn record(&self, from: &str, to: &str) -> Value {
        let outside = to.strip_prefix('9').filter(|number| number.len() > 4);
        let to = outside.unwrap_or(to);
        let path = format!("/v1/cdrs?limit=500&number={from}");
        let what = format!("the call from {from} to {to} has a record");
        eventually(DEADLINE, &what, || {
            let records = self.cluster.api(1).list(&path)?.into_iter();
            let mut own = records.filter(|row| row["from"] == from && row["to"] == to);
            let first = own.next()?;
            assert!(own.next().is_none(), "one call, one record: {first:#}");
            Some(first)
        })
    }

    /// How long an agent has talked with customers, as soon as the first of these talks is over.
    pub fn talk_ms(&self, agent: &str) -> u64 {
        eventually(DEADLINE, &format!("{agent} has talked"), || {
            let agents = self.cluster.api(1).list("/v1/agents")?;
            let own = agents.iter().find(|row| row["id"] == agent)?;
            own["talk_ms"].as_u64().filter(|talk_ms| *talk_ms > 0)
        })
    }

    /// Checks that no call is left, that none has two records, and that no node had a panic.
    pub fn is_in_order(&self) {
        let api = self.cluster.api(1);
        eventually(DEADLINE, "no call is left", || api.list("/v1/calls")?.is_empty().then_some(()));
        let records = api.cdrs().expect("a node answers");
        let mut calls: Vec<&str> = records.iter().filter_map(|row| row["call"].as_str()).collect();
        let all = calls.len();
        calls.sort_unstable();
        calls.dedup();
        assert_eq!(calls.len(), all, "each call has one record");
        let panics = self.cluster.panics();
        assert!(panics.is_empty(), "{panics:#?}");
    }
}

/// The phone of a caller outside, whose calls come over the trunk.
pub(super) fn outsider(number: &str) -> Phone {
    Phone::new(IpAddr::from(OUTSIDE), number, "", CALLER_HZ)
}

/// A phone calls another one, which answers: both ends.
pub(super) fn talk(from: &Phone, to: &Phone, server: SocketAddr) -> [Call; 2] {
    let before = to.calls().len();
    let call = from.call(server, to.user());
    let other = to.incoming(before, DEADLINE).expect("it rings there");
    other.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    hear_each_other([(&call, from.tone_hz()), (&other, to.tone_hz())]);
    [call, other]
}

/// Checks that two ends hear each other from now on. Each comes with the tone of its phone.
pub(super) fn hear_each_other([one, two]: [(&Call, u32); 2]) {
    for (call, _) in [one, two] {
        call.audio().forget();
    }
    for ((call, _), (_, hz)) in [(one, two), (two, one)] {
        hears(call, hz, &format!("{hz} Hz is heard"));
    }
}

/// Hangs up at one end, and checks that the other one is told.
pub(super) fn ends(call: &Call, other: &Call) {
    call.hang_up();
    let told = other.ended(DEADLINE).expect("the other side is told");
    assert!(told.ended_by_peer, "{told:?}");
}

/// The parts of a call in its record: kind, party, and the other party or the queue.
pub(super) fn story(record: &Value) -> Vec<String> {
    let parts = record["segments"].as_array().into_iter().flatten();
    let line = |part: &Value| {
        let word = |name: &str| part[name].as_str().unwrap_or("-").to_owned();
        [word("kind"), word("party"), word("with")].join(" ")
    };
    parts.map(line).collect()
}

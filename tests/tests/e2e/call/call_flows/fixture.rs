//! The PBX that all flows share, with its internal and external phones.

use std::net::{IpAddr, SocketAddr};

use serde_json::Value;
use strowger_tests::api::Events;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::blf::BlfPhone;
use strowger_tests::phone::{Call, Login, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use super::site;
use crate::failover::reinvite::assert_tone;

/// The tones of the caller, the first callee and the final callee.
pub(super) const CALLER_HZ: u32 = 440;
pub(super) const FIRST_HZ: u32 = 620;
pub(super) const LAST_HZ: u32 = 880;

/// The trunk's far end, and the host of external callers.
const CARRIER_HOST: [u8; 4] = [127, 0, 0, 50];
const EXTERNAL_HOST: [u8; 4] = [127, 0, 0, 51];

pub(super) struct Pbx {
    cluster: Cluster,
    /// Receives every outbound call.
    carrier: Phone,
}

impl Pbx {
    pub fn start() -> Self {
        let cluster = Cluster::start_with("flows.toml", |dir| {
            std::fs::write(dir.join("flows.toml"), site::text()).expect("writable directory");
        });
        let carrier = Phone::at((CARRIER_HOST, 5_070).into(), "carrier", "", LAST_HZ);
        Self { cluster, carrier }
    }

    /// The service address at `index`, wrapping around. Adjacent indices may be on different nodes.
    pub fn service(&self, index: usize) -> SocketAddr {
        self.cluster.service(index % self.cluster.sip().len())
    }

    /// Whether one node holds both service addresses.
    pub fn is_same_node(&self, index: usize, other: usize) -> bool {
        self.cluster.holder(self.service(index)) == self.cluster.holder(self.service(other))
    }

    /// Registers a phone. Most extensions get their own host.
    pub fn phone(&self, extension: &str, tone_hz: u32) -> Phone {
        let number: usize = extension.parse().expect("extensions are numbers");
        let host = u8::try_from(number % 200 + 1).expect("below 256");
        let host = IpAddr::from([127, 0, 1, host]);
        let phone = Phone::new(host, extension, &self.cluster.password(extension), tone_hz);
        let status = phone.register(self.service(number), 600);
        assert_eq!(status, Some(200), "{extension}");
        phone
    }

    /// Registers the phones of a caller, a callee and a third party.
    pub fn three_phones(&self, extensions: [&str; 3]) -> [Phone; 3] {
        let [caller, callee, third] = extensions;
        [self.phone(caller, CALLER_HZ), self.phone(callee, FIRST_HZ), self.phone(third, LAST_HZ)]
    }

    /// A phone of this extension that can subscribe to BLF.
    pub fn blf_phone(&self, extension: &str) -> BlfPhone {
        let login = Login::new(extension, &self.cluster.password(extension));
        BlfPhone::new(IpAddr::from([127, 0, 1, 251]), login, self.service(0))
    }

    /// Waits for an outbound call to `number` to reach the carrier, skipping the first `skip` such calls.
    pub fn outbound_call(&self, number: &str, skip: usize) -> Call {
        let uri = format!(" sip:{number}@");
        eventually(DEADLINE, &format!("{number} rings at the carrier"), || {
            let calls = self.carrier.calls().into_iter();
            let mut matching = calls.filter(|call| call.peer_message().start_line.contains(&uri));
            matching.nth(skip)
        })
    }

    /// Runs a CLI command and asserts that it succeeds.
    pub fn command(&self, args: &[&str]) {
        let (code, _, error) = self.cluster.command(args);
        assert_eq!(code, 0, "{args:?}: {error}");
    }

    /// The latest audit log entries, as action and target.
    pub fn audit(&self) -> Vec<[String; 2]> {
        let entries = self.cluster.command_list(&["audit", "--last", "20"]);
        let field = |entry: &Value, name: &str| entry[name].as_str().unwrap_or("-").to_owned();
        let entries = entries.iter();
        let entries = entries.map(|entry| ["what", "on"].map(|name| field(entry, name)));
        entries.collect()
    }

    /// The id of the live call from this number.
    pub fn call_id(&self, from: &str) -> String {
        eventually(DEADLINE, &format!("{from} is in a call"), || {
            let calls = self.cluster.api(1).list("/v1/calls")?;
            let call = calls.iter().find(|row| row["from"] == from)?;
            call["id"].as_str().map(str::to_owned)
        })
    }

    /// Subscribes to the event stream.
    pub fn events(&self) -> Events {
        self.cluster.api(1).events("").expect("the stream opens")
    }

    /// Waits for an event of this type for the given call.
    pub fn wait_for_event(&self, events: &mut Events, kind: &str, call: &str) {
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
    pub fn wait_recording_state(&self, from: &str, state: &str) {
        let what = format!("the recording of the call from {from} is {state}");
        eventually(DEADLINE, &what, || {
            let calls = self.cluster.api(1).list("/v1/calls")?;
            let is_match = |row: &Value| row["from"] == from && row["recording"] == state;
            calls.iter().any(is_match).then_some(())
        });
    }

    /// The CDR of the only call from `from` to `to`. CDRs omit the outside-line prefix.
    pub fn cdr(&self, from: &str, to: &str) -> Value {
        let external = to.strip_prefix('9').filter(|number| number.len() > 4);
        let to = external.unwrap_or(to);
        let path = format!("/v1/cdrs?limit=500&number={from}");
        let what = format!("the call from {from} to {to} has a CDR");
        eventually(DEADLINE, &what, || {
            let cdrs = self.cluster.api(1).list(&path)?.into_iter();
            let mut matching = cdrs.filter(|row| row["from"] == from && row["to"] == to);
            let first = matching.next()?;
            assert!(matching.next().is_none(), "one CDR per call: {first:#}");
            Some(first)
        })
    }

    /// An agent's total talk time. Waits until the agent's first call has ended.
    pub fn talk_ms(&self, agent: &str) -> u64 {
        eventually(DEADLINE, &format!("{agent} has talk time"), || {
            let agents = self.cluster.api(1).list("/v1/agents")?;
            let stats = agents.iter().find(|row| row["id"] == agent)?;
            stats["talk_ms"].as_u64().filter(|talk_ms| *talk_ms > 0)
        })
    }

    /// Asserts that no call remains, no call has two CDRs, and no node panicked.
    pub fn assert_clean(&self) {
        let api = self.cluster.api(1);
        eventually(DEADLINE, "no call is left", || api.list("/v1/calls")?.is_empty().then_some(()));
        let cdrs = api.cdrs().expect("a node responds");
        let mut calls: Vec<&str> = cdrs.iter().filter_map(|row| row["call"].as_str()).collect();
        let total = calls.len();
        calls.sort_unstable();
        calls.dedup();
        assert_eq!(calls.len(), total, "one CDR per call");
        let panics = self.cluster.panics();
        assert!(panics.is_empty(), "{panics:#?}");
    }
}

/// An external caller, whose calls arrive over the trunk.
pub(super) fn external_phone(number: &str) -> Phone {
    Phone::new(IpAddr::from(EXTERNAL_HOST), number, "", CALLER_HZ)
}

/// Establishes a call with two-way audio, and returns the caller's and the callee's ends.
pub(super) fn connect(from: &Phone, to: &Phone, server: SocketAddr) -> [Call; 2] {
    let before = to.calls().len();
    let call = from.call(server, to.user());
    let other = to.incoming(before, DEADLINE).expect("the callee rings");
    other.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    assert_two_way_audio([(&call, from.tone_hz()), (&other, to.tone_hz())]);
    [call, other]
}

/// Asserts two-way audio from now on. Each end is paired with the tone that it sends.
pub(super) fn assert_two_way_audio([a, b]: [(&Call, u32); 2]) {
    for (call, _) in [a, b] {
        call.audio().clear_samples();
    }
    for ((call, _), (_, hz)) in [(a, b), (b, a)] {
        assert_tone(call, hz, &format!("{hz} Hz is heard"));
    }
}

/// Hangs up one end and asserts that the other is released.
pub(super) fn hang_up(call: &Call, other: &Call) {
    call.hang_up();
    let view = other.ended(DEADLINE).expect("the far end is released");
    assert!(view.ended_by_peer, "{view:?}");
}

/// The segments of a CDR, each as kind, party, and peer or queue.
pub(super) fn segments(cdr: &Value) -> Vec<String> {
    let entries = cdr["segments"].as_array().into_iter().flatten();
    let line = |segment: &Value| {
        let field = |name: &str| segment[name].as_str().unwrap_or("-").to_owned();
        [field("kind"), field("party"), field("with")].join(" ")
    };
    entries.map(line).collect()
}

//! The failover matrix: every state a call can be in when its node dies, and the expected outcome, with floating
//! addresses and with re-INVITEs. The test fails if the API has a call state that no case covers.

mod holding;
mod menu;
mod passing;
mod several;
mod site;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::apart::site::{Takeover, passwords, secret};
use strowger_tests::apart::{Apart, moving, phones, service};
use strowger_tests::cluster::{GREETING_HZ, MUSIC_HZ, node_number};
use strowger_tests::phone::{Call, Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::hears;

/// Timeout for states that wait for a callback's retry delay or for an unreachable phone.
const LATE: Duration = Duration::from_secs(45);
/// Timeout for the victim node to be the one that places a callback, which is a matter of chance.
const TURNS: Duration = Duration::from_mins(3);
/// How far a CDR's talk time may differ from the phones', since it is measured from commit to commit.
const TRUE_MS: u64 = 2_000;
/// The tones of callers and of their peers.
const CALLER_HZ: u32 = 440;
const OTHER_HZ: u32 = 620;
const AT_ONCE: Policy = Policy::Answer { after: Duration::ZERO, talk: None };

/// A cluster with one node that is about to be killed.
struct Scene {
    cluster: Apart,
    takeover: Takeover,
    victim: u64,
    /// A service address of the victim.
    dying: SocketAddr,
    living: SocketAddr,
}

/// A call that has been set up in a given state, with its phones.
struct Begun {
    phones: Vec<Phone>,
    /// The caller's leg comes first.
    calls: Vec<Call>,
    /// A request that is in flight to the victim.
    asked: Option<JoinHandle<Option<u16>>>,
    /// The callback's ID, if this call is a callback attempt.
    callback: Option<Value>,
    /// When the two parties were connected, if they were previously connected to a third.
    connected: Option<Instant>,
}

/// A test case for one call state.
struct Row {
    name: &'static str,
    /// The call state as the API reports it.
    word: &'static str,
    /// For a transient state that the API hardly ever shows: triggers it just before the kill.
    passes: Option<fn(&Begun)>,
    /// The extension or number of the caller.
    from: &'static str,
    /// Sets up a call in this state.
    begin: fn(&Scene) -> Begun,
    /// Runs immediately after the node is killed.
    meanwhile: fn(&mut Begun),
    /// Checks the outcome. Returns the legs of the caller and the peer, if they end up connected.
    after: fn(&Scene, &mut Begun) -> Option<[Call; 2]>,
    /// The expected CDR dispositions.
    records: &'static [&'static str],
}

fn nothing(_: &mut Begun) {}

/// The number of leading [`CASES`] that are set up first, because their setup is slow.
const SLOW: usize = 2;
/// The number of trailing cases that are set up last, because their states are short-lived.
const SHORT_LIVED: usize = 3;

/// All cases. Those between the slow and the short-lived ones are set up concurrently.
fn rows() -> impl Iterator<Item = &'static Row> {
    let all: &'static [Row] = &ROWS;
    let (slow, others) = all.split_at(SLOW);
    let slow = slow.iter().chain(&passing::ROWS);
    slow.chain(&several::ROWS).chain(&menu::ROWS).chain(others)
}

const ROWS: [Row; 18] = [
    Row {
        name: "dialling a callback customer",
        word: "dialling",
        passes: None,
        from: "1018",
        begin: |scene| scene.is_called_back("1018", "4005", ("a5", "1019"), |[caller, _]| caller),
        meanwhile: nothing,
        after: |_, begun| {
            begun.calls[0].ended(DEADLINE).expect("the attempt ends");
            let again = rings_now(&begun.phones[0]);
            again.answer();
            let offer = rings_now(&begun.phones[1]);
            offer.answer();
            Some([again, offer])
        },
        records: &["node_lost", "answered"],
    },
    Row {
        name: "offering a callback to an agent",
        word: "offered",
        passes: None,
        from: "1020",
        begin: |scene| scene.is_called_back("1020", "4006", ("a6", "1021"), |[_, agent]| agent),
        meanwhile: nothing,
        after: |_, begun| {
            begun.calls[0].ended(DEADLINE).expect("the offer is cancelled");
            let again = rings_now(&begun.phones[1]);
            again.answer();
            let dialled = rings_now(&begun.phones[0]);
            dialled.answer();
            Some([dialled, again])
        },
        // The customer was not called, so this is not an attempt.
        records: &["answered"],
    },
    Row {
        name: "ringing an extension",
        word: "ringing",
        passes: None,
        from: "1001",
        begin: |scene| {
            let begun = scene.dials("1001", "1002");
            let rings = |view: &strowger_tests::phone::View| view.phase == Phase::Ringing;
            begun.calls[0].wait(DEADLINE, rings).expect("the caller gets ringback");
            begun
        },
        meanwhile: nothing,
        after: |_, begun| Some(answered_anew(begun)),
        records: &["answered"],
    },
    Row {
        name: "ringing with early media",
        word: "ringing",
        passes: None,
        from: "1026",
        begin: |scene| {
            let caller = scene.phone("1026", CALLER_HZ);
            let begun = scene.rings(caller, "1027", Policy::EarlyMedia);
            hears(&begun.calls[0], OTHER_HZ, "early media before");
            begun
        },
        meanwhile: nothing,
        after: |_, begun| {
            begun.calls[0].audio().forget();
            let again = rings_again(&begun.phones[1]);
            hears(&begun.calls[0], OTHER_HZ, "early media after");
            again.answer();
            assert!(begun.calls[0].answered(DEADLINE), "{:?}", begun.calls[0].view());
            Some([begun.calls[0].clone(), again])
        },
        records: &["answered"],
    },
    Row {
        name: "offered to an agent",
        word: "offered",
        passes: None,
        from: "5550001",
        begin: |scene| {
            scene.signs_in("a1");
            scene.joins("5550001", "4001", "1003")
        },
        meanwhile: nothing,
        after: |_, begun| Some(answered_anew(begun)),
        records: &["answered"],
    },
    Row {
        name: "waiting in a queue",
        word: "queued",
        passes: None,
        from: "5550002",
        begin: |scene| {
            let begun = scene.joins("5550002", "4002", "1004");
            hears(&begun.calls[0], MUSIC_HZ, "music before");
            begun
        },
        meanwhile: nothing,
        after: |scene, begun| {
            hears(&begun.calls[0], MUSIC_HZ, "music after");
            scene.signs_in("a2");
            let offer = begun.phones[1].incoming(0, DEADLINE).expect("the call is offered");
            offer.answer();
            Some([begun.calls[0].clone(), offer])
        },
        records: &["answered"],
    },
    Row {
        name: "talks",
        word: "bridged",
        passes: None,
        from: "1005",
        begin: |scene| scene.talks("1005", "1006"),
        meanwhile: nothing,
        after: |_, begun| Some(begun.pair()),
        records: &["answered"],
    },
    Row {
        name: "connected to an agent",
        word: "bridged",
        passes: None,
        from: "5550003",
        begin: |scene| {
            scene.signs_in("a3");
            let mut begun = scene.joins("5550003", "4003", "1007");
            let offer = begun.phones[1].incoming(0, DEADLINE).expect("the call is offered");
            offer.answer();
            begun.calls.push(offer);
            begun.hear_each_other();
            begun
        },
        meanwhile: nothing,
        after: |_, begun| Some(begun.pair()),
        records: &["answered"],
    },
    Row {
        name: "held by the caller",
        word: "held",
        passes: None,
        from: "1008",
        begin: |scene| {
            let begun = scene.talks("1008", "1009");
            assert_eq!(begun.calls[0].hold(), Some(200));
            hears(&begun.calls[1], MUSIC_HZ, "music before");
            begun
        },
        meanwhile: nothing,
        after: |scene, begun| {
            hears(&begun.calls[1], MUSIC_HZ, "music after");
            scene.resume(&begun.calls[0]);
            Some(begun.pair())
        },
        records: &["answered"],
    },
    Row {
        name: "held by the callee",
        word: "held",
        passes: None,
        from: "1010",
        begin: |scene| {
            let begun = scene.talks("1010", "1011");
            assert_eq!(begun.calls[1].hold(), Some(200));
            hears(&begun.calls[0], MUSIC_HZ, "music before");
            begun
        },
        meanwhile: nothing,
        after: |scene, begun| {
            hears(&begun.calls[0], MUSIC_HZ, "music after");
            scene.resume(&begun.calls[1]);
            Some(begun.pair())
        },
        records: &["answered"],
    },
    Row {
        name: "hung up as the node dies",
        word: "bridged",
        passes: None,
        from: "1014",
        begin: |scene| scene.talks("1014", "1015"),
        meanwhile: |begun| begun.calls[0].hang_up(),
        after: |_, begun| {
            begun.calls[1].ended(DEADLINE).expect("the callee receives a BYE");
            None
        },
        records: &["answered"],
    },
    Row {
        name: "put on hold as the node dies",
        word: "bridged",
        passes: None,
        from: "1016",
        begin: |scene| scene.talks("1016", "1017"),
        meanwhile: |begun| {
            let holder = begun.calls[0].clone();
            begun.asked = Some(thread::spawn(move || holder.hold()));
        },
        after: |scene, begun| {
            let asked = begun.asked.take().expect("a pending hold request");
            let status = asked.join().expect("phone thread does not panic");
            // The request to the dead holder is lost, and the phone retransmits it.
            if matches!(scene.takeover, Takeover::Address) {
                assert_eq!(status, Some(200), "the new holder responds");
            }
            if status == Some(200) {
                hears(&begun.calls[1], MUSIC_HZ, "music");
                assert_eq!(begun.calls[0].resume(), Some(200));
            }
            Some(begun.pair())
        },
        records: &["answered"],
    },
    Row {
        name: "being cleared",
        word: "clearing",
        passes: Some(|begun| begun.calls[0].hang_up()),
        from: "1022",
        begin: |scene| scene.talks("1022", "1023"),
        meanwhile: nothing,
        after: |_, begun| {
            begun.calls[1].ended(DEADLINE).expect("the callee receives a BYE");
            None
        },
        records: &["answered"],
    },
    Row {
        name: "blind transfer ringing",
        word: "transferring",
        passes: None,
        from: "1028",
        begin: |scene| {
            let mut begun = scene.talks("1028", "1029");
            begun.phones.push(scene.phone("1030", OTHER_HZ));
            assert_eq!(begun.calls[1].refer("1030"), Some(202));
            begun.phones[2].incoming(0, DEADLINE).expect("the transfer target rings");
            hears(&begun.calls[0], MUSIC_HZ, "music before");
            begun
        },
        meanwhile: nothing,
        after: |_, begun| {
            let again = rings_again(&begun.phones[2]);
            again.answer();
            begun.calls[1].ended(DEADLINE).expect("the transferor is released");
            Some([begun.calls[0].clone(), again])
        },
        records: &["answered"],
    },
    Row {
        name: "forwarded and ringing",
        word: "ringing",
        passes: None,
        from: "1091",
        begin: |scene| {
            scene.command(&["extension", "forward", "1092", "--always", "1093"]);
            let caller = scene.phone("1091", CALLER_HZ);
            let called = scene.phone("1093", OTHER_HZ);
            let call = caller.call(scene.dying, "1092");
            called.incoming(0, DEADLINE).expect("the forwarding target rings");
            Begun { phones: vec![caller, called], calls: vec![call], asked: None, callback: None, connected: None }
        },
        meanwhile: nothing,
        after: |_, begun| Some(answered_anew(begun)),
        records: &["answered"],
    },
    Row {
        name: "answered, with the ACK lost",
        word: "bridged",
        passes: None,
        from: "1012",
        begin: |scene| {
            let caller = scene.phone("1012", CALLER_HZ);
            caller.withhold_acks(true);
            scene.rings(caller, "1013", AT_ONCE)
        },
        meanwhile: |begun| begun.phones[0].withhold_acks(false),
        after: |_, begun| Some(begun.pair()),
        records: &["answered"],
    },
    Row {
        name: "playing an announcement",
        word: "announcing",
        passes: None,
        from: "5550004",
        begin: |scene| scene.joins("5550004", "4004", "1024"),
        meanwhile: nothing,
        after: |_, begun| {
            let told = begun.calls[0].ended(DEADLINE).expect("the call ends after the announcement");
            assert!(told.ended_by_peer, "{told:?}");
            None
        },
        records: &["rejected"],
    },
    Row {
        name: "playing the queue greeting",
        word: "queued",
        passes: None,
        from: "5550005",
        begin: |scene| {
            let begun = scene.joins("5550005", "4007", "1025");
            hears(&begun.calls[0], GREETING_HZ, "the greeting before");
            begun
        },
        meanwhile: nothing,
        after: |scene, begun| {
            hears(&begun.calls[0], MUSIC_HZ, "music after the greeting");
            scene.signs_in("a7");
            let offer = begun.phones[1].incoming(0, DEADLINE).expect("the call is offered");
            offer.answer();
            Some([begun.calls[0].clone(), offer])
        },
        records: &["answered"],
    },
];

/// Waits for a ringing call on the phone.
fn rings_now(phone: &Phone) -> Call {
    eventually(LATE, "a phone rings", || {
        let mut calls = phone.calls().into_iter();
        calls.find(|call| call.view().phase == Phase::Ringing)
    })
}

/// Waits until the phone's first call ends and the phone rings again.
fn rings_again(phone: &Phone) -> Call {
    let first = phone.incoming(0, DEADLINE).expect("the first call");
    first.ended(DEADLINE).expect("the first call ends");
    rings_now(phone)
}

/// Waits until the callee rings again, and answers.
fn answered_anew(begun: &Begun) -> [Call; 2] {
    let again = rings_again(&begun.phones[1]);
    again.answer();
    assert!(begun.calls[0].answered(DEADLINE), "{:?}", begun.calls[0].view());
    [begun.calls[0].clone(), again]
}

impl Begun {
    fn pair(&self) -> [Call; 2] {
        [self.calls[0].clone(), self.calls[1].clone()]
    }

    fn hear_each_other(&self) {
        hears(&self.calls[0], OTHER_HZ, "audio to the caller");
        hears(&self.calls[1], CALLER_HZ, "audio from the caller");
    }
}

impl Scene {
    fn phone(&self, user: &str, hz: u32) -> Phone {
        let phone = Phone::new(phones(), user, &secret(user), hz);
        assert_eq!(phone.register(self.living, 600), Some(200), "{user}");
        phone
    }

    fn command(&self, words: &[&str]) {
        let (code, _, err) = self.cluster.command(words);
        assert_eq!(code, 0, "{words:?}: {err}");
    }

    fn signs_in(&self, agent: &str) {
        self.command(&["agent", "sign-in", agent]);
    }

    /// One phone calls another through the victim.
    fn dials(&self, from: &str, to: &str) -> Begun {
        let caller = self.phone(from, CALLER_HZ);
        self.rings(caller, to, Policy::Ring)
    }

    fn rings(&self, caller: Phone, to: &str, policy: Policy) -> Begun {
        let called = self.phone(to, OTHER_HZ);
        called.set_policy(policy);
        let call = caller.call(self.dying, to);
        let mut calls = vec![call];
        let other = called.incoming(0, DEADLINE).expect("the callee rings");
        if matches!(policy, Policy::Answer { .. }) {
            assert!(calls[0].answered(DEADLINE), "{:?}", calls[0].view());
            calls.push(other);
        }
        Begun { phones: vec![caller, called], calls, asked: None, callback: None, connected: None }
    }

    /// Connects two phones through the victim.
    fn talks(&self, from: &str, to: &str) -> Begun {
        let begun = self.rings(self.phone(from, CALLER_HZ), to, AT_ONCE);
        begun.hear_each_other();
        begun
    }

    /// Calls a queue or IVR number through the victim. The result also holds the agent's phone.
    fn joins(&self, from: &str, to: &str, agent: &str) -> Begun {
        let caller = Phone::new(phones(), from, "", CALLER_HZ);
        let agent = self.phone(agent, OTHER_HZ);
        let call = caller.call(self.dying, to);
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        Begun { phones: vec![caller, agent], calls: vec![call], asked: None, callback: None, connected: None }
    }

    /// A caller requests a callback by DTMF, and the victim starts placing it. Any node may place a callback, so it is
    /// cancelled and requested again until the victim does.
    fn is_called_back(
        &self,
        from: &str,
        to: &str,
        (agent, extension): (&str, &str),
        rung: fn([&Phone; 2]) -> &Phone,
    ) -> Begun {
        let caller = self.phone(from, CALLER_HZ);
        let own = self.phone(extension, OTHER_HZ);
        let api = self.cluster.any_api();
        let (ring, callback) = eventually(TURNS, "the victim places the callback", || {
            let call = caller.call(self.dying, to);
            assert!(call.answered(DEADLINE), "{:?}", call.view());
            hears(&call, MUSIC_HZ, "music");
            call.audio().dial("1");
            call.ended(DEADLINE).expect("the PBX hangs up");
            let callback = eventually(DEADLINE, "the callback is listed", || {
                let rows = api.list("/v1/callbacks")?;
                let row = rows.into_iter().find(|row| row["number"] == from)?;
                row["id"].as_str().map(str::to_owned)
            });
            let phone = rung([&caller, &own]);
            let before = phone.calls().len();
            self.signs_in(agent);
            let ring = phone.incoming(before, DEADLINE).expect("the phone rings");
            let calls = api.list("/v1/calls").unwrap_or_default();
            let mut calls = calls.iter();
            let here = |row: &Value| node_number(&row["node"]) == Some(self.victim);
            if calls.any(|row| row["to"] == from && here(row)) {
                return Some((ring, callback));
            }
            self.command(&["callback", "cancel", &callback]);
            ring.ended(DEADLINE).expect("the callback is cancelled");
            self.command(&["agent", "sign-out", agent]);
            None
        });
        Begun {
            phones: vec![caller, own],
            calls: vec![ring],
            asked: None,
            callback: Some(callback.into()),
            connected: None,
        }
    }

    /// Sets up a call for each case, concurrently.
    fn begin(&self, rows: &[&'static Row]) -> Vec<Begun> {
        thread::scope(|scope| {
            let begun = rows.iter().map(|row| {
                scope.spawn(|| {
                    let begun = (row.begin)(self);
                    if row.passes.is_none() {
                        eventually(DEADLINE, &format!("{}: the state is {}", row.name, row.word), || {
                            (self.word(row)? == row.word).then_some(())
                        });
                    }
                    begun
                })
            });
            results(begun.collect())
        })
    }

    /// Both sides hold and resume, and one of them hangs up.
    fn use_and_end(&self, row: &Row, pair: &[Call; 2], caller_ends: bool) {
        let [caller, other] = pair;
        for (call, hz) in [(caller, OTHER_HZ), (other, CALLER_HZ)] {
            call.audio().forget();
            hears(call, hz, row.name);
        }
        for (holder, held, hz) in [(caller, other, CALLER_HZ), (other, caller, OTHER_HZ)] {
            assert_eq!(holder.hold(), Some(200), "{}", row.name);
            hears(held, MUSIC_HZ, "music on hold");
            assert_eq!(holder.resume(), Some(200), "{}", row.name);
            hears(held, hz, "audio after resume");
        }
        let (ends, told) = if caller_ends { (caller, other) } else { (other, caller) };
        ends.hang_up();
        told.ended(DEADLINE).expect("the other side receives a BYE");
    }

    /// Checks the CDR dispositions, and that the last CDR's talk time matches the phones'.
    fn check_records(&self, row: &Row, begun: &Begun, pair: Option<&[Call; 2]>) {
        let own = |record: &Value| match &begun.callback {
            Some(id) => record["callback"] == *id,
            None => record["from"] == row.from,
        };
        let what = format!("{}: {} CDRs", row.name, row.records.len());
        let records = eventually(LATE, &what, || {
            let all = self.cluster.any_api().cdrs()?;
            let own: Vec<Value> = all.into_iter().filter(own).collect();
            (own.len() >= row.records.len()).then_some(own)
        });
        let endings: Vec<&str> = records.iter().filter_map(|record| record["disposition"].as_str()).collect();
        assert_eq!(endings, row.records, "{}: {records:#?}", row.name);
        let Some([caller, other]) = pair else { return };
        let began = [caller, other].map(|call| call.view().answered);
        let ended = [caller, other].map(|call| call.view().ended);
        let (began, ended) =
            (began.into_iter().chain([begun.connected]).flatten().max(), ended.into_iter().flatten().max());
        let talked = ended.zip(began).map(|(ended, began)| ended - began);
        let talked = u64::try_from(talked.expect("the parties were connected").as_millis()).expect("fits in u64");
        let record = records.last().expect("at least one CDR");
        let recorded = record["talk_ms"].as_u64().expect("the CDR has a talk time");
        // Exclude the talk time before each transfer.
        let before = record["transfers"].as_array().into_iter().flatten();
        let before = before.filter_map(|one| one["talk_ms"].as_u64());
        let recorded = recorded - before.sum::<u64>();
        assert!(
            recorded.abs_diff(talked) < TRUE_MS,
            "{}: talk time {talked} ms, but {recorded} ms in the CDR: {record:#}",
            row.name
        );
    }

    /// The state of a case's call, as the API reports it.
    fn word(&self, row: &Row) -> Option<String> {
        state_of(row, &self.cluster.any_api().list("/v1/calls")?)
    }

    /// Checks that each queue counted each caller once, and no caller was lost or missed.
    fn check_figures(&self) {
        let figures = self.cluster.any_api().list("/v1/figures");
        for row in figures.expect("the queue stats") {
            let count = |name: &str| row[name].as_u64().unwrap_or(0);
            let served = count("answered") + count("callback_taken");
            assert_eq!(count("offered"), served, "{row:#}");
            let lost = count("missed") + count("abandoned") + count("node_lost");
            assert_eq!(lost, 0, "{row:#}");
        }
    }
}

fn state_of(row: &Row, calls: &[Value]) -> Option<String> {
    // In a callback, the customer is the called party.
    let own = |end: &str| calls.iter().find(|call| call[end] == row.from);
    let call = own("from").or_else(|| own("to"))?;
    call["state"].as_str().map(str::to_owned)
}

/// Joins all threads, so that every failure is printed, and returns their results in order.
fn results<T>(threads: Vec<thread::ScopedJoinHandle<'_, T>>) -> Vec<T> {
    let results: Vec<_> = threads.into_iter().map(|one| one.join()).collect();
    let is_well = results.iter().all(Result::is_ok);
    assert!(is_well, "a case failed; see above");
    results.into_iter().flatten().collect()
}

/// Checks that the cases cover exactly the call states of the API.
fn check_rows(cluster: &Apart) {
    let described = cluster.any_api().get("/v1/openapi.json");
    let described = described.expect("the OpenAPI document").json;
    let words = described["components"]["schemas"]["CallState"]["enum"].as_array();
    let words: BTreeSet<&str> =
        words.expect("the schema lists the call states").iter().filter_map(Value::as_str).collect();
    let rows: BTreeSet<&str> = rows().map(|row| row.word).collect();
    assert_eq!(words, rows, "the cases cover exactly the API's call states");
}

fn every_state_outlives_its_node(takeover: Takeover) {
    let more = (1_070..=1_099).map(|n: u32| format!("{n},{}\n", secret(&n.to_string())));
    let passwords: String = std::iter::once(passwords()).chain(more).collect();
    let Some(cluster) = Apart::start(site::site(takeover).text(), &passwords) else {
        return;
    };
    check_rows(&cluster);
    let victim = cluster.leader();
    let holder = |at: SocketAddr| {
        let nodes = cluster.any_api().list("/v1/nodes").unwrap_or_default();
        let holds = |row: &&Value| {
            let held = row["service_addresses"].as_array();
            held.is_some_and(|held| held.iter().any(|one| *one == at.ip().to_string()))
        };
        nodes.iter().find(holds).and_then(|row| node_number(&row["id"]))
    };
    let services: Vec<SocketAddr> = match takeover {
        Takeover::Address => (1..=3).map(moving).collect(),
        Takeover::Reinvite => (1..=3).map(service).collect(),
    };
    let held = |by_victim: bool| {
        let at = services.iter().find(|at| (holder(**at) == Some(victim.into())) == by_victim);
        *at.expect("each node holds an address")
    };
    let (dying, living) = (held(true), held(false));
    let mut scene = Scene { cluster, takeover, victim: victim.into(), dying, living };
    scene.command(&["hours", "close", "office", "--for", "1h"]);
    let all: Vec<&Row> = rows().collect();
    let (slow, others) = all.split_at(SLOW);
    let (others, last) = others.split_at(others.len() - SHORT_LIVED);
    let begun = [slow, others, last].map(|rows| scene.begin(rows));
    let mut begun: Vec<Begun> = begun.into_iter().flatten().collect();
    for call in begun.iter().flat_map(|begun| &begun.calls) {
        call.audio().reset();
    }
    // A single request, because the short-lived states end within seconds.
    let calls = scene.cluster.any_api().list("/v1/calls");
    let calls = calls.expect("the call list");
    for row in rows().filter(|row| row.passes.is_none()) {
        let word = state_of(row, &calls);
        assert_eq!(word.as_deref(), Some(row.word), "{}: the state is unchanged before the kill", row.name);
    }
    for (row, begun) in rows().zip(&begun) {
        row.passes.inspect(|passes| passes(begun));
    }
    let killed_at = scene.cluster.kill(victim);
    // Audio from before the kill must not count as audio after it.
    for call in begun.iter().flat_map(|begun| &begun.calls) {
        call.audio().forget();
    }
    for (row, begun) in rows().zip(&mut begun) {
        (row.meanwhile)(begun);
    }
    println!("{takeover:?}: node {victim}, the leader, is killed with {} active calls", rows().count());
    let scene = &scene;
    let pairs = thread::scope(|scope| {
        let rows = rows().zip(&mut begun).enumerate();
        let goes_on = rows.map(|(number, (row, begun))| {
            scope.spawn(move || {
                let pair = (row.after)(scene, begun);
                if let Some(pair) = &pair {
                    scene.use_and_end(row, pair, number % 2 == 0);
                }
                let took = killed_at.elapsed().as_millis();
                println!("  {:<38} {took:>6} ms", row.name);
                pair
            })
        });
        results(goes_on.collect())
    });
    for ((row, begun), pair) in rows().zip(&begun).zip(&pairs) {
        scene.check_records(row, begun, pair.as_ref());
    }
    eventually(LATE, "no calls remain", || scene.cluster.any_api().list("/v1/calls")?.is_empty().then_some(()));
    scene.check_figures();
    assert!(scene.cluster.panics().is_empty(), "{:#?}", scene.cluster.panics());
}

#[test]
fn every_state_outlives_its_node_where_addresses_move() {
    every_state_outlives_its_node(Takeover::Address);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn every_state_outlives_its_node_where_phones_are_told() {
    every_state_outlives_its_node(Takeover::Reinvite);
}

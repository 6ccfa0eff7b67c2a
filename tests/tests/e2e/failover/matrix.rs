//! The failover matrix: every state a call can be in when its node dies, and the expected outcome, with floating
//! addresses and with re-INVITEs. The test fails if the API has a call state that no case covers.

mod hold;
mod menu;
mod multi_party;
mod site;
mod transfer;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::cluster::{GREETING_HZ, MUSIC_HZ, node_number};
use strowger_tests::netns_cluster::site::{FailoverMode, passwords, secret};
use strowger_tests::netns_cluster::{NetnsCluster, floating, phone_ip, service};
use strowger_tests::phone::{Call, Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::assert_tone;

/// Timeout for states that wait for a callback's retry delay or for an unreachable phone.
const LONG_TIMEOUT: Duration = Duration::from_secs(45);
/// How long to keep retrying until the victim node happens to be the one that places a callback.
const CALLBACK_NODE_TIMEOUT: Duration = Duration::from_mins(3);
/// How far a CDR's talk time may differ from that measured by the phones. The CDR measures the time between two
/// commits.
const TALK_TIME_TOLERANCE_MS: u64 = 2_000;
/// The tones of callers and of their peers.
const CALLER_HZ: u32 = 440;
const OTHER_HZ: u32 = 620;
const AUTO_ANSWER: Policy = Policy::Answer { after: Duration::ZERO, talk_time: None };

/// A cluster with one node that is about to be killed.
struct Fixture {
    cluster: NetnsCluster,
    mode: FailoverMode,
    victim: u64,
    /// A service address of the victim.
    victim_address: SocketAddr,
    survivor_address: SocketAddr,
}

/// A call that has been set up in a given state, with its phones.
struct CallSetup {
    phones: Vec<Phone>,
    /// The caller's leg comes first.
    calls: Vec<Call>,
    /// A request that is in flight to the victim.
    pending_request: Option<JoinHandle<Option<u16>>>,
    /// The callback's ID, if this call is a callback attempt.
    callback: Option<Value>,
    /// The time at which a transfer connected the two parties, if there was one.
    connected_at: Option<Instant>,
}

/// A test case for one call state.
struct Case {
    name: &'static str,
    /// The call state as the API reports it.
    api_state: &'static str,
    /// For a state that is too brief to observe through the API: a function that triggers it just before the kill.
    trigger: Option<fn(&CallSetup)>,
    /// The extension or number of the caller.
    from: &'static str,
    /// Sets up a call in this state.
    setup: fn(&Fixture) -> CallSetup,
    /// Runs immediately after the node is killed.
    after_kill: fn(&mut CallSetup),
    /// Checks the outcome. Returns the legs of the caller and the peer, if they end up connected.
    verify: fn(&Fixture, &mut CallSetup) -> Option<[Call; 2]>,
    /// The expected CDR dispositions.
    dispositions: &'static [&'static str],
}

fn noop(_: &mut CallSetup) {}

/// The number of leading [`CASES`] that are set up first, because their setup is slow.
const SLOW_CASES: usize = 2;
/// The number of trailing cases that are set up last, because their states are short-lived.
const SHORT_LIVED_CASES: usize = 3;

/// All cases. Those between the slow and the short-lived ones are set up concurrently.
fn cases() -> impl Iterator<Item = &'static Case> {
    let all: &'static [Case] = &CASES;
    let (slow, others) = all.split_at(SLOW_CASES);
    let slow = slow.iter().chain(&transfer::CASES);
    slow.chain(&multi_party::CASES).chain(&menu::CASES).chain(others)
}

const CASES: [Case; 18] = [
    Case {
        name: "dialling a callback customer",
        api_state: "dialling",
        trigger: None,
        from: "1018",
        setup: |fixture| fixture.start_callback("1018", "4005", ("a5", "1019"), |[caller, _]| caller),
        after_kill: noop,
        verify: |_, setup| {
            setup.calls[0].ended(DEADLINE).expect("the attempt ends");
            let retry = wait_for_ringing(&setup.phones[0]);
            retry.answer();
            let offer = wait_for_ringing(&setup.phones[1]);
            offer.answer();
            Some([retry, offer])
        },
        dispositions: &["node_lost", "answered"],
    },
    Case {
        name: "offering a callback to an agent",
        api_state: "offered",
        trigger: None,
        from: "1020",
        setup: |fixture| fixture.start_callback("1020", "4006", ("a6", "1021"), |[_, agent]| agent),
        after_kill: noop,
        verify: |_, setup| {
            setup.calls[0].ended(DEADLINE).expect("the offer is cancelled");
            let retry = wait_for_ringing(&setup.phones[1]);
            retry.answer();
            let dialled = wait_for_ringing(&setup.phones[0]);
            dialled.answer();
            Some([dialled, retry])
        },
        // The customer was never dialled, so the interrupted offer does not count as an attempt.
        dispositions: &["answered"],
    },
    Case {
        name: "ringing an extension",
        api_state: "ringing",
        trigger: None,
        from: "1001",
        setup: |fixture| {
            let setup = fixture.dial("1001", "1002");
            let is_ringing = |view: &strowger_tests::phone::CallView| view.phase == Phase::Ringing;
            setup.calls[0].wait(DEADLINE, is_ringing).expect("the caller gets ringback");
            setup
        },
        after_kill: noop,
        verify: |_, setup| Some(answer_second_ring(setup)),
        dispositions: &["answered"],
    },
    Case {
        name: "ringing with early media",
        api_state: "ringing",
        trigger: None,
        from: "1026",
        setup: |fixture| {
            let caller = fixture.phone("1026", CALLER_HZ);
            let setup = fixture.dial_with_policy(caller, "1027", Policy::EarlyMedia);
            assert_tone(&setup.calls[0], OTHER_HZ, "early media before");
            setup
        },
        after_kill: noop,
        verify: |_, setup| {
            setup.calls[0].audio().clear_samples();
            let retry = wait_for_second_ring(&setup.phones[1]);
            assert_tone(&setup.calls[0], OTHER_HZ, "early media after");
            retry.answer();
            assert!(setup.calls[0].answered(DEADLINE), "{:?}", setup.calls[0].view());
            Some([setup.calls[0].clone(), retry])
        },
        dispositions: &["answered"],
    },
    Case {
        name: "offered to an agent",
        api_state: "offered",
        trigger: None,
        from: "5550001",
        setup: |fixture| {
            fixture.sign_in("a1");
            fixture.call_inbound("5550001", "4001", "1003")
        },
        after_kill: noop,
        verify: |_, setup| Some(answer_second_ring(setup)),
        dispositions: &["answered"],
    },
    Case {
        name: "waiting in a queue",
        api_state: "queued",
        trigger: None,
        from: "5550002",
        setup: |fixture| {
            let setup = fixture.call_inbound("5550002", "4002", "1004");
            assert_tone(&setup.calls[0], MUSIC_HZ, "music before");
            setup
        },
        after_kill: noop,
        verify: |fixture, setup| {
            assert_tone(&setup.calls[0], MUSIC_HZ, "music after");
            fixture.sign_in("a2");
            let offer = setup.phones[1].incoming(0, DEADLINE).expect("the call is offered");
            offer.answer();
            Some([setup.calls[0].clone(), offer])
        },
        dispositions: &["answered"],
    },
    Case {
        name: "connected to an extension",
        api_state: "bridged",
        trigger: None,
        from: "1005",
        setup: |fixture| fixture.connect("1005", "1006"),
        after_kill: noop,
        verify: |_, setup| Some(setup.pair()),
        dispositions: &["answered"],
    },
    Case {
        name: "connected to an agent",
        api_state: "bridged",
        trigger: None,
        from: "5550003",
        setup: |fixture| {
            fixture.sign_in("a3");
            let mut setup = fixture.call_inbound("5550003", "4003", "1007");
            let offer = setup.phones[1].incoming(0, DEADLINE).expect("the call is offered");
            offer.answer();
            setup.calls.push(offer);
            setup.assert_two_way_audio();
            setup
        },
        after_kill: noop,
        verify: |_, setup| Some(setup.pair()),
        dispositions: &["answered"],
    },
    Case {
        name: "held by the caller",
        api_state: "held",
        trigger: None,
        from: "1008",
        setup: |fixture| {
            let setup = fixture.connect("1008", "1009");
            assert_eq!(setup.calls[0].hold(), Some(200));
            assert_tone(&setup.calls[1], MUSIC_HZ, "music before");
            setup
        },
        after_kill: noop,
        verify: |fixture, setup| {
            assert_tone(&setup.calls[1], MUSIC_HZ, "music after");
            fixture.resume(&setup.calls[0]);
            Some(setup.pair())
        },
        dispositions: &["answered"],
    },
    Case {
        name: "held by the callee",
        api_state: "held",
        trigger: None,
        from: "1010",
        setup: |fixture| {
            let setup = fixture.connect("1010", "1011");
            assert_eq!(setup.calls[1].hold(), Some(200));
            assert_tone(&setup.calls[0], MUSIC_HZ, "music before");
            setup
        },
        after_kill: noop,
        verify: |fixture, setup| {
            assert_tone(&setup.calls[0], MUSIC_HZ, "music after");
            fixture.resume(&setup.calls[1]);
            Some(setup.pair())
        },
        dispositions: &["answered"],
    },
    Case {
        name: "hung up as the node dies",
        api_state: "bridged",
        trigger: None,
        from: "1014",
        setup: |fixture| fixture.connect("1014", "1015"),
        after_kill: |setup| setup.calls[0].hang_up(),
        verify: |_, setup| {
            setup.calls[1].ended(DEADLINE).expect("the callee receives a BYE");
            None
        },
        dispositions: &["answered"],
    },
    Case {
        name: "put on hold as the node dies",
        api_state: "bridged",
        trigger: None,
        from: "1016",
        setup: |fixture| fixture.connect("1016", "1017"),
        after_kill: |setup| {
            let holder = setup.calls[0].clone();
            setup.pending_request = Some(thread::spawn(move || holder.hold()));
        },
        verify: |fixture, setup| {
            let request = setup.pending_request.take().expect("a pending hold request");
            let status = request.join().expect("phone thread does not panic");
            // The first request goes to the dead node and is lost, so the phone retransmits it.
            if matches!(fixture.mode, FailoverMode::Address) {
                assert_eq!(status, Some(200), "the new holder responds");
            }
            if status == Some(200) {
                assert_tone(&setup.calls[1], MUSIC_HZ, "music");
                assert_eq!(setup.calls[0].resume(), Some(200));
            }
            Some(setup.pair())
        },
        dispositions: &["answered"],
    },
    Case {
        name: "being cleared",
        api_state: "clearing",
        trigger: Some(|setup| setup.calls[0].hang_up()),
        from: "1022",
        setup: |fixture| fixture.connect("1022", "1023"),
        after_kill: noop,
        verify: |_, setup| {
            setup.calls[1].ended(DEADLINE).expect("the callee receives a BYE");
            None
        },
        dispositions: &["answered"],
    },
    Case {
        name: "blind transfer ringing",
        api_state: "transferring",
        trigger: None,
        from: "1028",
        setup: |fixture| {
            let mut setup = fixture.connect("1028", "1029");
            setup.phones.push(fixture.phone("1030", OTHER_HZ));
            assert_eq!(setup.calls[1].refer("1030"), Some(202));
            setup.phones[2].incoming(0, DEADLINE).expect("the transfer target rings");
            assert_tone(&setup.calls[0], MUSIC_HZ, "music before");
            setup
        },
        after_kill: noop,
        verify: |_, setup| {
            let retry = wait_for_second_ring(&setup.phones[2]);
            retry.answer();
            setup.calls[1].ended(DEADLINE).expect("the transferor is released");
            Some([setup.calls[0].clone(), retry])
        },
        dispositions: &["answered"],
    },
    Case {
        name: "forwarded and ringing",
        api_state: "ringing",
        trigger: None,
        from: "1091",
        setup: |fixture| {
            fixture.command(&["extension", "forward", "1092", "--always", "1093"]);
            let caller = fixture.phone("1091", CALLER_HZ);
            let callee = fixture.phone("1093", OTHER_HZ);
            let call = caller.call(fixture.victim_address, "1092");
            callee.incoming(0, DEADLINE).expect("the forwarding target rings");
            CallSetup {
                phones: vec![caller, callee],
                calls: vec![call],
                pending_request: None,
                callback: None,
                connected_at: None,
            }
        },
        after_kill: noop,
        verify: |_, setup| Some(answer_second_ring(setup)),
        dispositions: &["answered"],
    },
    Case {
        name: "answered, with the ACK lost",
        api_state: "bridged",
        trigger: None,
        from: "1012",
        setup: |fixture| {
            let caller = fixture.phone("1012", CALLER_HZ);
            caller.withhold_acks(true);
            fixture.dial_with_policy(caller, "1013", AUTO_ANSWER)
        },
        after_kill: |setup| setup.phones[0].withhold_acks(false),
        verify: |_, setup| Some(setup.pair()),
        dispositions: &["answered"],
    },
    Case {
        name: "playing an announcement",
        api_state: "announcing",
        trigger: None,
        from: "5550004",
        setup: |fixture| fixture.call_inbound("5550004", "4004", "1024"),
        after_kill: noop,
        verify: |_, setup| {
            let view = setup.calls[0].ended(DEADLINE).expect("the call ends after the announcement");
            assert!(view.ended_by_peer, "{view:?}");
            None
        },
        dispositions: &["rejected"],
    },
    Case {
        name: "playing the queue greeting",
        api_state: "queued",
        trigger: None,
        from: "5550005",
        setup: |fixture| {
            let setup = fixture.call_inbound("5550005", "4007", "1025");
            assert_tone(&setup.calls[0], GREETING_HZ, "the greeting before");
            setup
        },
        after_kill: noop,
        verify: |fixture, setup| {
            assert_tone(&setup.calls[0], MUSIC_HZ, "music after the greeting");
            fixture.sign_in("a7");
            let offer = setup.phones[1].incoming(0, DEADLINE).expect("the call is offered");
            offer.answer();
            Some([setup.calls[0].clone(), offer])
        },
        dispositions: &["answered"],
    },
];

/// Waits for a ringing call on the phone.
fn wait_for_ringing(phone: &Phone) -> Call {
    eventually(LONG_TIMEOUT, "a phone rings", || {
        let mut calls = phone.calls().into_iter();
        calls.find(|call| call.view().phase == Phase::Ringing)
    })
}

/// Waits until the phone's first call ends and the phone rings again.
fn wait_for_second_ring(phone: &Phone) -> Call {
    let first = phone.incoming(0, DEADLINE).expect("the first call");
    first.ended(DEADLINE).expect("the first call ends");
    wait_for_ringing(phone)
}

/// Waits until the callee rings again, and answers.
fn answer_second_ring(setup: &CallSetup) -> [Call; 2] {
    let retry = wait_for_second_ring(&setup.phones[1]);
    retry.answer();
    assert!(setup.calls[0].answered(DEADLINE), "{:?}", setup.calls[0].view());
    [setup.calls[0].clone(), retry]
}

impl CallSetup {
    fn pair(&self) -> [Call; 2] {
        [self.calls[0].clone(), self.calls[1].clone()]
    }

    fn assert_two_way_audio(&self) {
        assert_tone(&self.calls[0], OTHER_HZ, "audio to the caller");
        assert_tone(&self.calls[1], CALLER_HZ, "audio from the caller");
    }
}

impl Fixture {
    fn phone(&self, user: &str, hz: u32) -> Phone {
        let phone = Phone::new(phone_ip(), user, &secret(user), hz);
        assert_eq!(phone.register(self.survivor_address, 600), Some(200), "{user}");
        phone
    }

    fn command(&self, args: &[&str]) {
        let (code, _, err) = self.cluster.command(args);
        assert_eq!(code, 0, "{args:?}: {err}");
    }

    fn sign_in(&self, agent: &str) {
        self.command(&["agent", "sign-in", agent]);
    }

    /// One phone calls another through the victim.
    fn dial(&self, from: &str, to: &str) -> CallSetup {
        let caller = self.phone(from, CALLER_HZ);
        self.dial_with_policy(caller, to, Policy::Ring)
    }

    fn dial_with_policy(&self, caller: Phone, to: &str, policy: Policy) -> CallSetup {
        let callee = self.phone(to, OTHER_HZ);
        callee.set_policy(policy);
        let call = caller.call(self.victim_address, to);
        let mut calls = vec![call];
        let callee_leg = callee.incoming(0, DEADLINE).expect("the callee rings");
        if matches!(policy, Policy::Answer { .. }) {
            assert!(calls[0].answered(DEADLINE), "{:?}", calls[0].view());
            calls.push(callee_leg);
        }
        CallSetup { phones: vec![caller, callee], calls, pending_request: None, callback: None, connected_at: None }
    }

    /// Connects two phones through the victim.
    fn connect(&self, from: &str, to: &str) -> CallSetup {
        let setup = self.dial_with_policy(self.phone(from, CALLER_HZ), to, AUTO_ANSWER);
        setup.assert_two_way_audio();
        setup
    }

    /// Calls a queue or IVR number through the victim. The result also holds the agent's phone.
    fn call_inbound(&self, from: &str, to: &str, agent: &str) -> CallSetup {
        let caller = Phone::new(phone_ip(), from, "", CALLER_HZ);
        let agent = self.phone(agent, OTHER_HZ);
        let call = caller.call(self.victim_address, to);
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        CallSetup {
            phones: vec![caller, agent],
            calls: vec![call],
            pending_request: None,
            callback: None,
            connected_at: None,
        }
    }

    /// A caller requests a callback by DTMF, and the victim node starts placing it. Any node may place a callback, so
    /// it is cancelled and requested again until the victim is the one that places it.
    fn start_callback(
        &self,
        from: &str,
        to: &str,
        (agent, extension): (&str, &str),
        ringing_phone: fn([&Phone; 2]) -> &Phone,
    ) -> CallSetup {
        let caller = self.phone(from, CALLER_HZ);
        let agent_phone = self.phone(extension, OTHER_HZ);
        let api = self.cluster.any_api();
        let (ring, callback) = eventually(CALLBACK_NODE_TIMEOUT, "the victim places the callback", || {
            let call = caller.call(self.victim_address, to);
            assert!(call.answered(DEADLINE), "{:?}", call.view());
            assert_tone(&call, MUSIC_HZ, "music");
            call.audio().send_dtmf("1");
            call.ended(DEADLINE).expect("the PBX hangs up");
            let callback = eventually(DEADLINE, "the callback is listed", || {
                let rows = api.list("/v1/callbacks")?;
                let row = rows.into_iter().find(|row| row["number"] == from)?;
                row["id"].as_str().map(str::to_owned)
            });
            let phone = ringing_phone([&caller, &agent_phone]);
            let before = phone.calls().len();
            self.sign_in(agent);
            let ring = phone.incoming(before, DEADLINE).expect("the phone rings");
            let calls = api.list("/v1/calls").unwrap_or_default();
            let mut calls = calls.iter();
            let is_on_victim = |row: &Value| node_number(&row["node"]) == Some(self.victim);
            if calls.any(|row| row["to"] == from && is_on_victim(row)) {
                return Some((ring, callback));
            }
            self.command(&["callback", "cancel", &callback]);
            ring.ended(DEADLINE).expect("the callback is cancelled");
            self.command(&["agent", "sign-out", agent]);
            None
        });
        CallSetup {
            phones: vec![caller, agent_phone],
            calls: vec![ring],
            pending_request: None,
            callback: Some(callback.into()),
            connected_at: None,
        }
    }

    /// Sets up a call for each case, concurrently.
    fn set_up(&self, cases: &[&'static Case]) -> Vec<CallSetup> {
        thread::scope(|scope| {
            let threads = cases.iter().map(|case| {
                scope.spawn(|| {
                    let setup = (case.setup)(self);
                    if case.trigger.is_none() {
                        eventually(DEADLINE, &format!("{}: the state is {}", case.name, case.api_state), || {
                            (self.api_state(case)? == case.api_state).then_some(())
                        });
                    }
                    setup
                })
            });
            join_all(threads.collect())
        })
    }

    /// Both sides hold and resume, and one of them hangs up.
    fn exercise_and_hang_up(&self, case: &Case, pair: &[Call; 2], caller_hangs_up: bool) {
        let [caller, other] = pair;
        for (call, hz) in [(caller, OTHER_HZ), (other, CALLER_HZ)] {
            call.audio().clear_samples();
            assert_tone(call, hz, case.name);
        }
        for (holder, held, hz) in [(caller, other, CALLER_HZ), (other, caller, OTHER_HZ)] {
            assert_eq!(holder.hold(), Some(200), "{}", case.name);
            assert_tone(held, MUSIC_HZ, "music on hold");
            assert_eq!(holder.resume(), Some(200), "{}", case.name);
            assert_tone(held, hz, "audio after resume");
        }
        let (local, remote) = if caller_hangs_up { (caller, other) } else { (other, caller) };
        local.hang_up();
        remote.ended(DEADLINE).expect("the other side receives a BYE");
    }

    /// Checks the CDR dispositions, and that the last CDR's talk time matches the phones'.
    fn check_cdrs(&self, case: &Case, setup: &CallSetup, pair: Option<&[Call; 2]>) {
        let is_match = |cdr: &Value| match &setup.callback {
            Some(id) => cdr["callback"] == *id,
            None => cdr["from"] == case.from,
        };
        let label = format!("{}: {} CDRs", case.name, case.dispositions.len());
        let cdrs = eventually(LONG_TIMEOUT, &label, || {
            let all = self.cluster.any_api().cdrs()?;
            let matching: Vec<Value> = all.into_iter().filter(is_match).collect();
            (matching.len() >= case.dispositions.len()).then_some(matching)
        });
        let dispositions: Vec<&str> = cdrs.iter().filter_map(|cdr| cdr["disposition"].as_str()).collect();
        assert_eq!(dispositions, case.dispositions, "{}: {cdrs:#?}", case.name);
        let Some([caller, other]) = pair else { return };
        let answered_at = [caller, other].map(|call| call.view().answered);
        let ended = [caller, other].map(|call| call.view().ended);
        let (start, ended) =
            (answered_at.into_iter().chain([setup.connected_at]).flatten().max(), ended.into_iter().flatten().max());
        let talk_ms = ended.zip(start).map(|(ended, start)| ended - start);
        let talk_ms = u64::try_from(talk_ms.expect("the parties were connected").as_millis()).expect("fits in u64");
        let cdr = cdrs.last().expect("at least one CDR");
        let recorded = cdr["talk_ms"].as_u64().expect("the CDR has a talk time");
        // Exclude the talk time before each transfer.
        let before = cdr["transfers"].as_array().into_iter().flatten();
        let before = before.filter_map(|transfer| transfer["talk_ms"].as_u64());
        let recorded = recorded - before.sum::<u64>();
        assert!(
            recorded.abs_diff(talk_ms) < TALK_TIME_TOLERANCE_MS,
            "{}: talk time {talk_ms} ms, but {recorded} ms in the CDR: {cdr:#}",
            case.name
        );
    }

    /// The state of a case's call, as the API reports it.
    fn api_state(&self, case: &Case) -> Option<String> {
        state_of(case, &self.cluster.any_api().list("/v1/calls")?)
    }

    /// Checks that each queue counted each caller once, and no caller was lost or missed.
    fn check_stats(&self) {
        let stats = self.cluster.any_api().list("/v1/figures");
        for row in stats.expect("the queue stats") {
            let count = |name: &str| row[name].as_u64().unwrap_or(0);
            let served = count("answered") + count("callback_taken");
            assert_eq!(count("offered"), served, "{row:#}");
            let lost = count("missed") + count("abandoned") + count("node_lost");
            assert_eq!(lost, 0, "{row:#}");
        }
    }
}

fn state_of(case: &Case, calls: &[Value]) -> Option<String> {
    // In a callback, the customer is the called party.
    let find_by = |field: &str| calls.iter().find(|call| call[field] == case.from);
    let call_row = find_by("from").or_else(|| find_by("to"))?;
    call_row["state"].as_str().map(str::to_owned)
}

/// Joins all threads, so that every failure is printed, and returns their results in order.
fn join_all<T>(threads: Vec<thread::ScopedJoinHandle<'_, T>>) -> Vec<T> {
    let results: Vec<_> = threads.into_iter().map(|handle| handle.join()).collect();
    let all_passed = results.iter().all(Result::is_ok);
    assert!(all_passed, "a case failed; see above");
    results.into_iter().flatten().collect()
}

/// Checks that the cases cover exactly the call states of the API.
fn check_coverage(cluster: &NetnsCluster) {
    let openapi = cluster.any_api().get("/v1/openapi.json");
    let openapi = openapi.expect("the OpenAPI document").json;
    let api_states = openapi["components"]["schemas"]["CallState"]["enum"].as_array();
    let api_states: BTreeSet<&str> =
        api_states.expect("the schema lists the call states").iter().filter_map(Value::as_str).collect();
    let covered: BTreeSet<&str> = cases().map(|case| case.api_state).collect();
    assert_eq!(api_states, covered, "the cases cover exactly the API's call states");
}

fn run_matrix(mode: FailoverMode) {
    let extra_passwords = (1_070..=1_099).map(|n: u32| format!("{n},{}\n", secret(&n.to_string())));
    let passwords: String = std::iter::once(passwords()).chain(extra_passwords).collect();
    let Some(cluster) = NetnsCluster::start(site::site(mode).text(), &passwords) else {
        return;
    };
    check_coverage(&cluster);
    let victim = cluster.leader();
    let holder = |address: SocketAddr| {
        let nodes = cluster.any_api().list("/v1/nodes").unwrap_or_default();
        let holds_address = |node: &&Value| {
            let held = node["service_addresses"].as_array();
            held.is_some_and(|held| held.iter().any(|held_ip| *held_ip == address.ip().to_string()))
        };
        nodes.iter().find(holds_address).and_then(|node| node_number(&node["id"]))
    };
    let services: Vec<SocketAddr> = match mode {
        FailoverMode::Address => (1..=3).map(floating).collect(),
        FailoverMode::Reinvite => (1..=3).map(service).collect(),
    };
    let find_address = |by_victim: bool| {
        let address = services.iter().find(|addr| (holder(**addr) == Some(victim.into())) == by_victim);
        *address.expect("each node holds an address")
    };
    let (victim_address, survivor_address) = (find_address(true), find_address(false));
    let mut fixture = Fixture { cluster, mode, victim: victim.into(), victim_address, survivor_address };
    fixture.command(&["hours", "close", "office", "--for", "1h"]);
    let all: Vec<&Case> = cases().collect();
    let (slow, others) = all.split_at(SLOW_CASES);
    let (others, last) = others.split_at(others.len() - SHORT_LIVED_CASES);
    let batches = [slow, others, last].map(|cases| fixture.set_up(cases));
    let mut setups: Vec<CallSetup> = batches.into_iter().flatten().collect();
    for call in setups.iter().flat_map(|setup| &setup.calls) {
        call.audio().reset();
    }
    // A single request, because the short-lived states end within seconds.
    let calls = fixture.cluster.any_api().list("/v1/calls");
    let calls = calls.expect("the call list");
    for case in cases().filter(|case| case.trigger.is_none()) {
        let state = state_of(case, &calls);
        assert_eq!(state.as_deref(), Some(case.api_state), "{}: the state is unchanged before the kill", case.name);
    }
    for (case, setup) in cases().zip(&setups) {
        case.trigger.inspect(|trigger| trigger(setup));
    }
    let killed_at = fixture.cluster.kill(victim);
    // Audio from before the kill must not count as audio after it.
    for call in setups.iter().flat_map(|setup| &setup.calls) {
        call.audio().clear_samples();
    }
    for (case, setup) in cases().zip(&mut setups) {
        (case.after_kill)(setup);
    }
    println!("{mode:?}: node {victim}, the leader, is killed with {} active calls", cases().count());
    let fixture = &fixture;
    let pairs = thread::scope(|scope| {
        let cases = cases().zip(&mut setups).enumerate();
        let threads = cases.map(|(number, (case, setup))| {
            scope.spawn(move || {
                let pair = (case.verify)(fixture, setup);
                if let Some(pair) = &pair {
                    fixture.exercise_and_hang_up(case, pair, number % 2 == 0);
                }
                let elapsed_ms = killed_at.elapsed().as_millis();
                println!("  {:<38} {elapsed_ms:>6} ms", case.name);
                pair
            })
        });
        join_all(threads.collect())
    });
    for ((case, setup), pair) in cases().zip(&setups).zip(&pairs) {
        fixture.check_cdrs(case, setup, pair.as_ref());
    }
    eventually(LONG_TIMEOUT, "no calls remain", || {
        fixture.cluster.any_api().list("/v1/calls")?.is_empty().then_some(())
    });
    fixture.check_stats();
    assert!(fixture.cluster.panics().is_empty(), "{:#?}", fixture.cluster.panics());
}

#[test]
fn every_call_state_survives_address_failover() {
    run_matrix(FailoverMode::Address);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn every_call_state_survives_reinvite_failover() {
    run_matrix(FailoverMode::Reinvite);
}

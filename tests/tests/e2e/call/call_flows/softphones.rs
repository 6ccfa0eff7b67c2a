//! Transfer interop with third-party phones: baresip, linphone and a PJSIP phone each make a blind transfer, and the
//! last two also an attended transfer. SIPp makes a semi-attended transfer, which completes before the target answers.
//!
//! After each transfer the remaining parties have two-way audio, each call has one CDR with its segments, and no call,
//! RTP port or phone stays busy.
//!
//! The same phones also call over TLS with SRTP while their node is killed.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use serde_json::Value;
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::{Cluster, MUSIC_HZ, node_number};
use strowger_tests::phone::Phase;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::sipp::{Sipp, authentication};
use strowger_tests::softphone::{Softphone, SoftphoneConfig, Softphones};

use super::fixture::segments;

/// The extensions of the phones and of SIPp.
const BARESIP: &str = "1011";
const LINPHONE: &str = "1012";
const PJSIP: &str = "1013";
const SIPP: &str = "1014";

/// A softphone registered at an extension.
struct Endpoint {
    extension: &'static str,
    server: IpAddr,
    hz: u32,
    phone: UserAgent,
    /// Uses TLS and SRTP.
    is_secure: bool,
}

enum UserAgent {
    Baresip(Baresip),
    Other(Softphone),
}

impl Endpoint {
    fn uri(&self, number: &str) -> String {
        let transport = if self.is_secure { ";transport=tls" } else { "" };
        format!("sip:{number}@{}{transport}", self.server)
    }

    fn dial(&mut self, number: &str) {
        let uri = self.uri(number);
        match &mut self.phone {
            UserAgent::Baresip(phone) => phone.dial(&uri),
            UserAgent::Other(phone) => phone.dial(&uri),
        }
    }

    /// Answers as soon as it rings.
    fn answer(&mut self) {
        let what = format!("{} rings", self.extension);
        eventually(DEADLINE, &what, || self.is_ringing().then_some(()));
        match &mut self.phone {
            UserAgent::Baresip(phone) => drop(phone.command("accept", "")),
            UserAgent::Other(phone) => phone.answer(),
        }
    }

    fn is_ringing(&mut self) -> bool {
        match &mut self.phone {
            UserAgent::Baresip(phone) => phone.command("listcalls", "").contains("INCOMING"),
            UserAgent::Other(phone) => phone.phases().contains(&Phase::Ringing),
        }
    }

    fn blind_transfer(&mut self, number: &str) {
        let uri = self.uri(number);
        match &mut self.phone {
            UserAgent::Baresip(phone) => drop(phone.command("transfer", &uri)),
            UserAgent::Other(phone) => phone.blind_transfer(&uri),
        }
    }

    fn hang_up(&mut self) {
        match &mut self.phone {
            UserAgent::Baresip(phone) => phone.hang_up(),
            UserAgent::Other(phone) => phone.hang_up(),
        }
    }

    /// Waits until the phone has no calls.
    fn wait_idle(&mut self) {
        let what = format!("{} is idle", self.extension);
        eventually(DEADLINE, &what, || {
            let is_idle = match &mut self.phone {
                UserAgent::Baresip(phone) => phone.command("listcalls", "").contains("calls (0)"),
                UserAgent::Other(phone) => phone.phases().iter().all(|phase| *phase == Phase::Ended),
            };
            is_idle.then_some(())
        });
    }

    fn tone_windows(&self, hz: u32) -> usize {
        match &self.phone {
            UserAgent::Baresip(phone) => phone.tone_windows(hz),
            UserAgent::Other(phone) => phone.tone_windows(hz),
        }
    }

    /// The underlying softphone, for attended transfers, which this baresip cannot make.
    fn softphone(&mut self) -> &mut Softphone {
        match &mut self.phone {
            UserAgent::Baresip(_) => panic!("baresip cannot make attended transfers"),
            UserAgent::Other(phone) => phone,
        }
    }
}

/// Asserts one second of two-way audio from now on.
fn assert_two_way_audio(endpoint: &Endpoint, other: &Endpoint) {
    let windows = || (endpoint.tone_windows(other.hz), other.tone_windows(endpoint.hz));
    let before = windows();
    let what = format!("{} and {} have two-way audio", endpoint.extension, other.extension);
    eventually(DEADLINE, &what, || {
        let now = windows();
        (now.0 >= before.0 + 10 && now.1 >= before.1 + 10).then_some(())
    });
    println!("  {what}");
}

/// Establishes a call with two-way audio.
fn connect(caller: &mut Endpoint, callee: &mut Endpoint) {
    caller.dial(callee.extension);
    callee.answer();
    assert_two_way_audio(caller, callee);
}

/// The cluster, and the calls whose CDRs have already been checked.
struct Fixture {
    cluster: Cluster,
    seen: BTreeSet<String>,
}

impl Fixture {
    fn endpoints(&self, softphones: &Softphones, is_secure: bool) -> [Endpoint; 3] {
        let server = self.cluster.service(0);
        let secrets = [BARESIP, LINPHONE, PJSIP].map(|extension| self.cluster.password(extension));
        let address = |last_octet: u8| IpAddr::from([127, 0, 0, last_octet]);
        let ca_file = self.cluster.dir().join("n1/data/ca.pem");
        let config = SoftphoneConfig {
            address: address(82),
            server: server.ip(),
            user: LINPHONE,
            password: &secrets[1],
            tone_hz: 620,
            ca_file: is_secure.then_some(&*ca_file),
        };
        let account = Account {
            address: address(81),
            port: 0,
            server: Some(server),
            user: BARESIP,
            password: &secrets[0],
            transport: if is_secure { "tls" } else { "udp" },
            tone_hz: 440,
            auto_answer: false,
        };
        let baresip = match is_secure {
            true => Baresip::start_encrypted(&account),
            false => Baresip::start(&account),
        };
        let linphone = softphones.linphone(&config);
        let pjsip = softphones.pjsip(&SoftphoneConfig {
            address: address(83),
            user: PJSIP,
            password: &secrets[2],
            tone_hz: 880,
            ..config
        });
        eventually(DEADLINE, "all three are registered", || {
            let rows = self.cluster.any_api().list("/v1/registrations")?;
            (rows.len() == 3).then_some(())
        });
        let endpoint = |extension, hz, phone| Endpoint { extension, server: server.ip(), hz, phone, is_secure };
        [
            endpoint(BARESIP, 440, UserAgent::Baresip(baresip)),
            endpoint(LINPHONE, 620, UserAgent::Other(linphone)),
            endpoint(PJSIP, 880, UserAgent::Other(pjsip)),
        ]
    }

    /// Hangs up the first endpoint. Asserts that no phone, call or RTP port stays busy, and that the calls that ended
    /// since the last check have one CDR each, matching `expected`.
    fn hang_up_and_check(&mut self, endpoints: [&mut Endpoint; 3], expected: &[String]) {
        endpoints[0].hang_up();
        for endpoint in endpoints {
            endpoint.wait_idle();
        }
        let api = self.cluster.any_api();
        eventually(DEADLINE, "no calls or RTP ports remain", || {
            let nodes = self.cluster.apis().into_iter();
            let ports = nodes.map(|api| api.metric("strowger_rtp_ports_in_use", &[]));
            let ports: f64 = ports.sum::<Option<f64>>()?;
            (ports < 0.5 && api.list("/v1/calls")?.is_empty()).then_some(())
        });
        let mut new = eventually(DEADLINE, "each call has a CDR", || {
            let mut cdrs = api.cdrs()?;
            cdrs.retain(|row| !self.seen.contains(&row["call"].to_string()));
            (cdrs.len() >= expected.len()).then_some(cdrs)
        });
        new.sort_by_key(|row| row["started_at"].to_string());
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let actual = new.iter().map(|row| {
            let (from, to) = (text(&row["from"]), text(&row["to"]));
            format!("{from} to {to}: {}", segments(row).join(", "))
        });
        let actual: Vec<String> = actual.collect();
        assert_eq!(actual, expected, "{new:#?}");
        actual.iter().for_each(|line| println!("  CDR: {line}"));
        self.seen.extend(new.iter().map(|row| row["call"].to_string()));
    }
}

/// The callee blind-transfers the caller.
fn blind_transfer(fixture: &mut Fixture, caller: &mut Endpoint, callee: &mut Endpoint, third: &mut Endpoint) {
    let (a, b, c) = (caller.extension, callee.extension, third.extension);
    println!("{b} blind-transfers {a} to {c}:");
    connect(caller, callee);
    callee.blind_transfer(c);
    third.answer();
    assert_two_way_audio(caller, third);
    let expected = format!("{a} to {b}: ring {b} {a}, talk {a} {b}, ring {c} {a}, talk {a} {c}");
    fixture.hang_up_and_check([caller, third, callee], &[expected]);
}

/// The callee holds the caller, consults the target, and completes the transfer.
fn attended_transfer(fixture: &mut Fixture, caller: &mut Endpoint, callee: &mut Endpoint, third: &mut Endpoint) {
    let (a, b, c) = (caller.extension, callee.extension, third.extension);
    println!("{b} transfers {a} to {c} after a consultation:");
    connect(caller, callee);
    let before = caller.tone_windows(MUSIC_HZ);
    callee.softphone().hold();
    eventually(DEADLINE, "the caller hears music", || (caller.tone_windows(MUSIC_HZ) >= before + 5).then_some(()));
    connect(callee, third);
    callee.softphone().attended_transfer();
    assert_two_way_audio(caller, third);
    let expected = [
        format!("{a} to {b}: ring {b} {a}, talk {a} {b}, hold {b} {a}, talk {a} {c}"),
        format!("{b} to {c}: ring {c} {b}, talk {b} {c}"),
    ];
    fixture.hang_up_and_check([third, caller, callee], &expected);
}

/// SIPp connects to `first`, calls `second`, and completes the transfer while `second` is still ringing. That phone
/// keeps ringing, and is connected to `first` when it answers.
fn semi_attended_transfer(fixture: &mut Fixture, first: &mut Endpoint, second: &mut Endpoint, idle: &mut Endpoint) {
    let (a, b) = (first.extension, second.extension);
    println!("{SIPP} transfers {a} to {b}, which is still ringing:");
    let secret = fixture.cluster.password(SIPP);
    let login = authentication(SIPP, &secret);
    let local = SocketAddr::from(([127, 0, 0, 84], 5_060));
    let calls_before = second.softphone().phases().len();
    let sipp = Sipp::new("transfer_ringing", local)
        .to(fixture.cluster.service(0), a)
        .rows([format!("{SIPP};{login};{a};{b}")])
        .timeout(DEADLINE)
        .start();
    first.answer();
    eventually(DEADLINE, "the transfer is in progress", || {
        let calls = fixture.cluster.any_api().list("/v1/calls")?;
        calls.iter().any(|call| call["state"] == "transferring").then_some(())
    });
    second.answer();
    assert_two_way_audio(first, second);
    assert_eq!(second.softphone().phases().len(), calls_before + 1, "it rang once");
    let counts = sipp.wait();
    assert_eq!((counts.code, counts.successful), (0, 1), "{counts:?}");
    let expected = [
        format!("{SIPP} to {a}: ring {a} {SIPP}, talk {SIPP} {a}, ring {b} {a}, talk {a} {b}"),
        format!("{SIPP} to {b}: ring {b} {SIPP}"),
    ];
    fixture.hang_up_and_check([first, second, idle], &expected);
}

#[test]
#[ignore = "make test-long PART=interop"]
fn three_softphones_transfer_calls() {
    // Install first: the cluster's network has no external connectivity.
    let Some(softphones) = Softphones::install() else {
        return;
    };
    let mut fixture = Fixture { cluster: Cluster::start("office.toml"), seen: BTreeSet::new() };
    let [baresip, linphone, pjsip] = &mut fixture.endpoints(&softphones, false);
    println!("{BARESIP} is baresip, {LINPHONE} linphone, {PJSIP} a phone on PJSIP, {SIPP} SIPp.");
    blind_transfer(&mut fixture, linphone, baresip, pjsip);
    blind_transfer(&mut fixture, pjsip, linphone, baresip);
    blind_transfer(&mut fixture, baresip, pjsip, linphone);
    attended_transfer(&mut fixture, baresip, linphone, pjsip);
    attended_transfer(&mut fixture, linphone, pjsip, baresip);
    semi_attended_transfer(&mut fixture, baresip, linphone, pjsip);
    let panics = fixture.cluster.panics();
    assert!(panics.is_empty(), "{panics:#?}");
}

/// Establishes a call, asserts that both legs use TLS and SRTP, and returns it.
fn connect_encrypted(fixture: &Fixture, caller: &mut Endpoint, callee: &mut Endpoint) -> Value {
    connect(caller, callee);
    let call = eventually(DEADLINE, "this is the only call", || {
        let mut calls = fixture.cluster.any_api().list("/v1/calls")?;
        calls.pop().filter(|_| calls.is_empty())
    });
    let legs = call["legs"].as_array().expect("a list");
    assert_eq!(legs.len(), 2, "{legs:#?}");
    for leg in legs {
        assert_eq!(leg["media"], "srtp", "{leg:#}");
        assert_eq!(leg["secure_signalling"], true, "{leg:#}");
    }
    call
}

#[test]
#[ignore = "make test-long PART=interop"]
fn encrypted_softphone_calls_survive_node_failure() {
    let Some(softphones) = Softphones::install() else {
        return;
    };
    let mut fixture = Fixture {
        cluster: Cluster::start_with("office.toml", |dir| {
            let file = dir.join("office.toml");
            let site = std::fs::read_to_string(&file).expect("readable site file");
            let range = "range = \"1011-1020\"\n";
            assert!(site.contains(range));
            let site = site.replace(range, &format!("{range}secure = \"wanted\"\n"));
            std::fs::write(file, site).expect("writable directory");
        }),
        seen: BTreeSet::new(),
    };
    let [baresip, linphone, pjsip] = &mut fixture.endpoints(&softphones, true);
    println!("{BARESIP} is baresip, {LINPHONE} linphone, {PJSIP} a phone on PJSIP: over TLS, with SRTP");
    connect_encrypted(&fixture, baresip, linphone);
    baresip.hang_up();
    linphone.wait_idle();
    connect_encrypted(&fixture, pjsip, baresip);
    pjsip.hang_up();
    baresip.wait_idle();
    let call = connect_encrypted(&fixture, linphone, pjsip);
    let node = node_number(&call["node"]).expect("the call has an owner");
    fixture.cluster.kill(node);
    println!("node {node}, which owns the call, is killed");
    assert_two_way_audio(linphone, pjsip);
    let panics = fixture.cluster.panics();
    assert!(panics.is_empty(), "{panics:#?}");
}

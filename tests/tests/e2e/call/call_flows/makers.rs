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
use strowger_tests::softphone::{Line, Softphone, Softphones};

use super::house::story;

/// The extensions of the phones and of SIPp.
const BARESIP: &str = "1011";
const LINPHONE: &str = "1012";
const PJSIP: &str = "1013";
const SIPP: &str = "1014";

/// A softphone registered at an extension.
struct Desk {
    extension: &'static str,
    server: IpAddr,
    hz: u32,
    phone: Maker,
    /// Uses TLS and SRTP.
    is_secure: bool,
}

enum Maker {
    Baresip(Baresip),
    Other(Softphone),
}

impl Desk {
    fn uri(&self, number: &str) -> String {
        let transport = if self.is_secure { ";transport=tls" } else { "" };
        format!("sip:{number}@{}{transport}", self.server)
    }

    fn dial(&mut self, number: &str) {
        let uri = self.uri(number);
        match &mut self.phone {
            Maker::Baresip(phone) => phone.dial(&uri),
            Maker::Other(phone) => phone.dial(&uri),
        }
    }

    /// Answers as soon as it rings.
    fn answer(&mut self) {
        let what = format!("{} rings", self.extension);
        eventually(DEADLINE, &what, || self.rings().then_some(()));
        match &mut self.phone {
            Maker::Baresip(phone) => drop(phone.command("accept", "")),
            Maker::Other(phone) => phone.answer(),
        }
    }

    fn rings(&mut self) -> bool {
        match &mut self.phone {
            Maker::Baresip(phone) => phone.command("listcalls", "").contains("INCOMING"),
            Maker::Other(phone) => phone.phases().contains(&Phase::Ringing),
        }
    }

    fn pass_on(&mut self, number: &str) {
        let uri = self.uri(number);
        match &mut self.phone {
            Maker::Baresip(phone) => drop(phone.command("transfer", &uri)),
            Maker::Other(phone) => phone.pass_on(&uri),
        }
    }

    fn hang_up(&mut self) {
        match &mut self.phone {
            Maker::Baresip(phone) => phone.hang_up(),
            Maker::Other(phone) => phone.hang_up(),
        }
    }

    /// Waits until the phone has no calls.
    fn is_let_go(&mut self) {
        let what = format!("{} is idle", self.extension);
        eventually(DEADLINE, &what, || {
            let is_free = match &mut self.phone {
                Maker::Baresip(phone) => phone.command("listcalls", "").contains("calls (0)"),
                Maker::Other(phone) => phone.phases().iter().all(|phase| *phase == Phase::Ended),
            };
            is_free.then_some(())
        });
    }

    fn tenths_of(&self, hz: u32) -> usize {
        match &self.phone {
            Maker::Baresip(phone) => phone.tenths_of(hz),
            Maker::Other(phone) => phone.tenths_of(hz),
        }
    }

    /// The underlying softphone, for attended transfers, which this baresip cannot make.
    fn asking(&mut self) -> &mut Softphone {
        match &mut self.phone {
            Maker::Baresip(_) => panic!("baresip cannot make attended transfers"),
            Maker::Other(phone) => phone,
        }
    }
}

/// Asserts one second of two-way audio from now on.
fn hear_each_other(one: &Desk, other: &Desk) {
    let heard = || (one.tenths_of(other.hz), other.tenths_of(one.hz));
    let before = heard();
    let what = format!("{} and {} have two-way audio", one.extension, other.extension);
    eventually(DEADLINE, &what, || {
        let now = heard();
        (now.0 >= before.0 + 10 && now.1 >= before.1 + 10).then_some(())
    });
    println!("  {what}");
}

/// Establishes a call with two-way audio.
fn talk(caller: &mut Desk, called: &mut Desk) {
    caller.dial(called.extension);
    called.answer();
    hear_each_other(caller, called);
}

/// The cluster, and the calls whose CDRs have already been checked.
struct Exchange {
    cluster: Cluster,
    seen: BTreeSet<String>,
}

impl Exchange {
    fn desks(&self, softphones: &Softphones, is_secure: bool) -> [Desk; 3] {
        let server = self.cluster.service(0);
        let secrets = [BARESIP, LINPHONE, PJSIP].map(|own| self.cluster.password(own));
        let address = |last: u8| IpAddr::from([127, 0, 0, last]);
        let authority = self.cluster.dir().join("n1/data/ca.pem");
        let line = Line {
            address: address(82),
            server: server.ip(),
            user: LINPHONE,
            password: &secrets[1],
            tone_hz: 620,
            authority: is_secure.then_some(&*authority),
        };
        let account = Account {
            address: address(81),
            port: 0,
            server: Some(server),
            user: BARESIP,
            password: &secrets[0],
            transport: if is_secure { "tls" } else { "udp" },
            tone_hz: 440,
            answers: false,
        };
        let baresip = match is_secure {
            true => Baresip::start_encrypted(&account),
            false => Baresip::start(&account),
        };
        let linphone = softphones.linphone(&line);
        let pjsip =
            softphones.pjsip(&Line { address: address(83), user: PJSIP, password: &secrets[2], tone_hz: 880, ..line });
        eventually(DEADLINE, "all three are registered", || {
            let rows = self.cluster.any_api().list("/v1/registrations")?;
            (rows.len() == 3).then_some(())
        });
        let desk = |extension, hz, phone| Desk { extension, server: server.ip(), hz, phone, is_secure };
        [
            desk(BARESIP, 440, Maker::Baresip(baresip)),
            desk(LINPHONE, 620, Maker::Other(linphone)),
            desk(PJSIP, 880, Maker::Other(pjsip)),
        ]
    }

    /// Hangs up the first endpoint. Asserts that no phone, call or RTP port stays busy, and that the calls that ended
    /// since the last check have one CDR each, matching `expected`.
    fn ends(&mut self, desks: [&mut Desk; 3], stories: &[String]) {
        desks[0].hang_up();
        for desk in desks {
            desk.is_let_go();
        }
        let api = self.cluster.any_api();
        eventually(DEADLINE, "no calls or RTP ports remain", || {
            let nodes = self.cluster.apis().into_iter();
            let ports = nodes.map(|api| api.metric("strowger_rtp_ports_in_use", &[]));
            let ports: f64 = ports.sum::<Option<f64>>()?;
            (ports < 0.5 && api.list("/v1/calls")?.is_empty()).then_some(())
        });
        let mut new = eventually(DEADLINE, "each call has a CDR", || {
            let mut records = api.cdrs()?;
            records.retain(|row| !self.seen.contains(&row["call"].to_string()));
            (records.len() >= stories.len()).then_some(records)
        });
        new.sort_by_key(|row| row["started_at"].to_string());
        let word = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let told = new.iter().map(|row| {
            let (from, to) = (word(&row["from"]), word(&row["to"]));
            format!("{from} to {to}: {}", story(row).join(", "))
        });
        let told: Vec<String> = told.collect();
        assert_eq!(told, stories, "{new:#?}");
        told.iter().for_each(|line| println!("  CDR: {line}"));
        self.seen.extend(new.iter().map(|row| row["call"].to_string()));
    }
}

/// The callee blind-transfers the caller.
fn passes_on(exchange: &mut Exchange, caller: &mut Desk, called: &mut Desk, third: &mut Desk) {
    let (a, b, c) = (caller.extension, called.extension, third.extension);
    println!("{b} blind-transfers {a} to {c}:");
    talk(caller, called);
    called.pass_on(c);
    third.answer();
    hear_each_other(caller, third);
    let story = format!("{a} to {b}: ring {b} {a}, talk {a} {b}, ring {c} {a}, talk {a} {c}");
    exchange.ends([caller, third, called], &[story]);
}

/// The callee holds the caller, consults the target, and completes the transfer.
fn asks_first(exchange: &mut Exchange, caller: &mut Desk, called: &mut Desk, third: &mut Desk) {
    let (a, b, c) = (caller.extension, called.extension, third.extension);
    println!("{b} transfers {a} to {c} after a consultation:");
    talk(caller, called);
    let before = caller.tenths_of(MUSIC_HZ);
    called.asking().hold();
    eventually(DEADLINE, "the caller hears music", || (caller.tenths_of(MUSIC_HZ) >= before + 5).then_some(()));
    talk(called, third);
    called.asking().connect();
    hear_each_other(caller, third);
    let stories = [
        format!("{a} to {b}: ring {b} {a}, talk {a} {b}, hold {b} {a}, talk {a} {c}"),
        format!("{b} to {c}: ring {c} {b}, talk {b} {c}"),
    ];
    exchange.ends([third, caller, called], &stories);
}

/// SIPp connects to one phone, calls another, and completes the transfer while that one is still ringing. The second
/// phone then keeps ringing for the first.
fn connects_too_early(exchange: &mut Exchange, first: &mut Desk, second: &mut Desk, idle: &mut Desk) {
    let (a, b) = (first.extension, second.extension);
    println!("{SIPP} transfers {a} to {b}, which is still ringing:");
    let secret = exchange.cluster.password(SIPP);
    let login = authentication(SIPP, &secret);
    let place = SocketAddr::from(([127, 0, 0, 84], 5_060));
    let rung = second.asking().phases().len();
    let sipp = Sipp::new("transfer_ringing", place)
        .to(exchange.cluster.service(0), a)
        .rows([format!("{SIPP};{login};{a};{b}")])
        .timeout(DEADLINE)
        .start();
    first.answer();
    eventually(DEADLINE, "the transfer is in progress", || {
        let calls = exchange.cluster.any_api().list("/v1/calls")?;
        calls.iter().any(|call| call["state"] == "transferring").then_some(())
    });
    second.answer();
    hear_each_other(first, second);
    assert_eq!(second.asking().phases().len(), rung + 1, "it rang once");
    let counts = sipp.wait();
    assert_eq!((counts.code, counts.successful), (0, 1), "{counts:?}");
    let stories = [
        format!("{SIPP} to {a}: ring {a} {SIPP}, talk {SIPP} {a}, ring {b} {a}, talk {a} {b}"),
        format!("{SIPP} to {b}: ring {b} {SIPP}"),
    ];
    exchange.ends([first, second, idle], &stories);
}

#[test]
#[ignore = "make test-long PART=interop"]
fn phones_of_three_makers_pass_calls_on() {
    // Install first: the cluster's network has no external connectivity.
    let Some(softphones) = Softphones::install() else {
        return;
    };
    let mut exchange = Exchange { cluster: Cluster::start("office.toml"), seen: BTreeSet::new() };
    let [baresip, linphone, pjsip] = &mut exchange.desks(&softphones, false);
    println!("{BARESIP} is baresip, {LINPHONE} linphone, {PJSIP} a phone on PJSIP, {SIPP} SIPp.");
    passes_on(&mut exchange, linphone, baresip, pjsip);
    passes_on(&mut exchange, pjsip, linphone, baresip);
    passes_on(&mut exchange, baresip, pjsip, linphone);
    asks_first(&mut exchange, baresip, linphone, pjsip);
    asks_first(&mut exchange, linphone, pjsip, baresip);
    connects_too_early(&mut exchange, baresip, linphone, pjsip);
    let panics = exchange.cluster.panics();
    assert!(panics.is_empty(), "{panics:#?}");
}

/// Establishes a call, asserts that both legs use TLS and SRTP, and returns it.
fn talk_in_secret(exchange: &Exchange, caller: &mut Desk, called: &mut Desk) -> Value {
    talk(caller, called);
    let call = eventually(DEADLINE, "this is the only call", || {
        let mut calls = exchange.cluster.any_api().list("/v1/calls")?;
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
fn encrypted_phones_of_three_makers_talk_while_a_node_dies() {
    let Some(softphones) = Softphones::install() else {
        return;
    };
    let mut exchange = Exchange {
        cluster: Cluster::start_with("office.toml", |folder| {
            let file = folder.join("office.toml");
            let site = std::fs::read_to_string(&file).expect("readable site file");
            let range = "range = \"1011-1020\"\n";
            assert!(site.contains(range));
            let site = site.replace(range, &format!("{range}secure = \"wanted\"\n"));
            std::fs::write(file, site).expect("writable directory");
        }),
        seen: BTreeSet::new(),
    };
    let [baresip, linphone, pjsip] = &mut exchange.desks(&softphones, true);
    println!("{BARESIP} is baresip, {LINPHONE} linphone, {PJSIP} a phone on PJSIP: over TLS, with SRTP");
    talk_in_secret(&exchange, baresip, linphone);
    baresip.hang_up();
    linphone.is_let_go();
    talk_in_secret(&exchange, pjsip, baresip);
    pjsip.hang_up();
    baresip.is_let_go();
    let call = talk_in_secret(&exchange, linphone, pjsip);
    let node = node_number(&call["node"]).expect("the call has an owner");
    exchange.cluster.kill(node);
    println!("node {node}, which owns the call, is killed");
    hear_each_other(linphone, pjsip);
    let panics = exchange.cluster.panics();
    assert!(panics.is_empty(), "{panics:#?}");
}

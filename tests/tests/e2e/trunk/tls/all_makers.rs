//! Six third-party endpoints on one cluster, all encrypted: three phones over TLS, the agent desktop in a browser, and
//! the phones behind two trunks. Every pair calls in both directions, and a node is killed during the last round.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::{Duration, Instant};

use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::browser::{self, Browser};
use strowger_tests::cluster::{Cluster, node_number};
use strowger_tests::phone::{Call, Phase, Phone};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::softphone::{Line, Softphone, Softphones};

use super::{ASTERISK, KAMAILIO, Phones, with_trunks};
use crate::desktop::shift::page;

/// The extensions. Trunks reach each through a DID that starts with 5 instead of 1.
const SITE: &str = r#"
[[extension]]
range = "1001-1004"
secure = "required"

[[queue]]
name = "main"

[[agent]]
id = "a1"
extension = "1001"
queues = ["main"]
"#;
/// Some phones wait a minute before reconnecting after their node fails.
const BACK_MAX: Duration = Duration::from_secs(70);
/// The extension of the agent desktop.
const PAGE: &str = "1001";
/// Replaces the browser's microphone with a tone, so that other parties can identify it.
const MICROPHONE: &str = "navigator.mediaDevices.getUserMedia = async () => {
    const context = new AudioContext();
    const out = new MediaStreamAudioDestinationNode(context);
    const tone = new OscillatorNode(context, { frequency: HZ });
    tone.connect(new GainNode(context, { gain: 0.3 })).connect(out);
    tone.start();
    return out.stream;
}";
/// On loopback the page would signal unencrypted. This makes it connect as it would from a remote host.
const SECURE_SOCKET: &str = "window.WebSocket = class extends WebSocket {
    constructor(url, protocols) {
        super(String(url).replace(/^ws:(.*):5080/, 'wss:$1:5443'), protocols);
    }
}; true";
/// A round-robin schedule: five rounds of three concurrent calls cover every pair.
const ROUNDS: [[[usize; 2]; 3]; 5] = [
    [[0, 5], [1, 4], [2, 3]],
    [[5, 1], [2, 0], [3, 4]],
    [[2, 5], [3, 1], [4, 0]],
    [[5, 3], [4, 2], [0, 1]],
    [[4, 5], [0, 3], [1, 2]],
];

enum Maker {
    Baresip(Baresip),
    Softphone(Softphone),
    Page(Box<Browser>),
    /// Our test phone, behind Asterisk.
    Desk(Phone),
}

struct Party {
    name: &'static str,
    /// The number that other parties dial to reach it.
    number: &'static str,
    /// The server that it sends its calls to.
    server: String,
    hz: u32,
    maker: Maker,
}

/// The phone's current call.
fn present(phone: &Phone) -> Option<Call> {
    let mut calls = phone.calls().into_iter();
    calls.find(|call| call.view().ended.is_none())
}

fn phone_state(page: &mut Browser) -> String {
    let state = page.run("document.getElementById('phone-state').textContent");
    state.as_str().unwrap_or_default().to_owned()
}

impl Party {
    fn dial(&mut self, cluster: &Cluster, number: &str) {
        let uri = format!("sip:{number}@{}", self.server);
        match &mut self.maker {
            Maker::Baresip(phone) => phone.dial(&uri),
            Maker::Softphone(phone) => phone.dial(&uri),
            Maker::Desk(phone) => drop(phone.call(SocketAddr::new(ASTERISK, 5_060), number)),
            Maker::Page(_) => {
                let words = ["call", "dial", PAGE, number, "--auto-answer"];
                let (code, _, err) = cluster.command(&words);
                assert_eq!(code, 0, "{err}");
            }
        }
    }

    /// Answers once it rings, unless the endpoint auto-answers.
    fn answer(&mut self) {
        let what = format!("{} rings", self.name);
        match &mut self.maker {
            Maker::Baresip(_) | Maker::Desk(_) => {}
            Maker::Softphone(phone) => {
                let rings = || phone.phases().contains(&Phase::Ringing).then_some(());
                eventually(DEADLINE, &what, rings);
                phone.answer();
            }
            Maker::Page(page) => {
                eventually(DEADLINE, &what, || (phone_state(page) == "ringing").then_some(()));
                page.shows(DEADLINE, "Ringing");
                page.shortcut("Enter");
            }
        }
    }

    fn hang_up(&mut self) {
        match &mut self.maker {
            Maker::Baresip(phone) => phone.hang_up(),
            Maker::Softphone(phone) => phone.hang_up(),
            Maker::Page(page) => page.shortcut("x"),
            Maker::Desk(phone) => present(phone).expect("an active call").hang_up(),
        }
    }

    fn is_free(&mut self) -> bool {
        match &mut self.maker {
            Maker::Baresip(phone) => phone.command("listcalls", "").contains("calls (0)"),
            Maker::Softphone(phone) => phone.phases().iter().all(|one| *one == Phase::Ended),
            Maker::Page(page) => phone_state(page) == "ready",
            Maker::Desk(phone) => present(phone).is_none(),
        }
    }

    /// Waits for fresh audio with this tone. The browser exposes only the received level.
    fn hears(&mut self, hz: u32, what: &str) {
        let grows = |tenths: &dyn Fn() -> usize| {
            let mut least = usize::MAX;
            eventually(DEADLINE, what, || {
                // linphone restarts its recording with each call.
                let now = tenths();
                least = least.min(now);
                (now >= least + 5).then_some(())
            });
        };
        match &mut self.maker {
            Maker::Baresip(phone) => grows(&|| phone.tenths_of(hz)),
            Maker::Softphone(phone) => grows(&|| phone.tenths_of(hz)),
            Maker::Page(page) => eventually(DEADLINE, what, || {
                let level = page.run("document.getElementById('heard').value");
                level.as_f64().filter(|level| *level > 0.02).map(drop)
            }),
            Maker::Desk(phone) => {
                let audio = eventually(DEADLINE, what, || present(phone)).audio();
                audio.forget();
                eventually(DEADLINE, what, || audio.hears(hz).then_some(()));
            }
        }
    }
}

/// Opens the agent desktop and enables its softphone.
fn page_as_phone(cluster: &Cluster, program: &Path, hz: u32) -> Maker {
    let mut page = page(cluster, program);
    page.open_without_policy(&format!("{}/agent", cluster.api(1).base()));
    page.shows(DEADLINE, "Signed out");
    page.run(SECURE_SOCKET);
    page.run(&MICROPHONE.replace("HZ", &hz.to_string()));
    page.run("document.getElementById('phone-on').click()");
    eventually(DEADLINE, "the softphone is ready", || (phone_state(&mut page) == "ready").then_some(()));
    page.shortcut("i");
    page.shows(DEADLINE, "Ready");
    Maker::Page(Box::new(page))
}

fn parties(cluster: &Cluster, behind: Phones, softphones: &Softphones, browser: &Path) -> [Party; 6] {
    let server = cluster.service(0);
    let secrets = ["1002", "1003", "1004"].map(|own| cluster.password(own));
    let authority = cluster.dir().join("n1/data/ca.pem");
    let baresip = Baresip::start_encrypted(&Account {
        address: IpAddr::from([127, 0, 0, 81]),
        port: 0,
        server: Some(server),
        user: "1002",
        password: &secrets[0],
        transport: "tls",
        tone_hz: 520,
        answers: true,
    });
    let line = Line {
        address: IpAddr::from([127, 0, 0, 82]),
        server: server.ip(),
        user: "1003",
        password: &secrets[1],
        tone_hz: 740,
        authority: Some(&authority),
    };
    let linphone = softphones.linphone(&line);
    let pjsip = softphones.pjsip(&Line {
        address: IpAddr::from([127, 0, 0, 83]),
        user: "1004",
        password: &secrets[2],
        tone_hz: 880,
        ..line
    });
    let page = page_as_phone(cluster, browser, 1_000);
    eventually(DEADLINE, "all four are registered", || {
        let rows = cluster.any_api().list("/v1/registrations")?;
        (rows.len() == 4).then_some(())
    });
    let party =
        |name, number, hz, maker| Party { name, number, server: format!("{};transport=tls", server.ip()), hz, maker };
    [
        party("Chromium", "5001", 1_000, page),
        party("baresip", "5002", 520, Maker::Baresip(baresip)),
        party("linphone", "5003", 740, Maker::Softphone(linphone)),
        party("PJSIP", "5004", 880, Maker::Softphone(pjsip)),
        party("Asterisk", "2001", 440, Maker::Desk(behind.desk)),
        Party { server: KAMAILIO.to_string(), ..party("Kamailio", "3001", 620, Maker::Baresip(behind.baresip)) },
    ]
}

fn hear_each_other(parties: &mut [Party], calls: &[[usize; 2]]) {
    for &[caller, called] in calls {
        for (one, other) in [(caller, called), (called, caller)] {
            let what = format!("{} receives audio from {}", parties[one].name, parties[other].name);
            let hz = parties[other].hz;
            parties[one].hears(hz, &what);
        }
        let (caller, called) = (parties[caller].name, parties[called].name);
        println!("  {caller} called {called}: two-way audio");
    }
}

/// Checks that three calls are encrypted, and returns their nodes.
fn owners(cluster: &Cluster) -> Vec<u64> {
    let calls = eventually(DEADLINE, "there are three calls", || {
        let calls = cluster.any_api().list("/v1/calls");
        calls.filter(|calls| calls.len() == 3)
    });
    let legs = calls.iter().filter_map(|call| call["legs"].as_array());
    let legs = legs.flatten().filter(|leg| leg["ended_at"].is_null());
    let legs: Vec<_> = legs.collect();
    assert!(legs.iter().all(|leg| leg["media"] == "srtp"), "{legs:#?}");
    let secure = legs.iter().filter(|leg| leg["secure_signalling"] == true);
    assert_eq!((legs.len(), secure.count()), (6, 6), "{legs:#?}");
    let nodes = calls.iter().filter_map(|call| node_number(&call["node"]));
    nodes.collect()
}

fn all_call(cluster: &mut Cluster, parties: &mut [Party]) {
    let back = ROUNDS.map(|round| round.map(|[caller, called]| [called, caller]));
    for (number, round) in (1..).zip(ROUNDS.iter().chain(&back)) {
        println!("round {number}:");
        for &[caller, called] in round {
            let to = parties[called].number;
            parties[caller].dial(cluster, to);
            parties[called].answer();
        }
        hear_each_other(parties, round);
        let nodes = owners(cluster);
        let is_last = number == 2 * ROUNDS.len();
        if is_last {
            let node = cluster.holder(cluster.service(0));
            let count = nodes.iter().filter(|one| **one == node).count();
            assert!(count > 0, "{nodes:?}");
            cluster.kill(node);
            println!("killed node {node}, which owned the connections and {count} of these calls:");
            eventually(DEADLINE, "the calls fail over", || (!owners(cluster).contains(&node)).then_some(()));
            hear_each_other(parties, round);
        }
        for &[caller, _] in round {
            parties[caller].hang_up();
        }
        let hung_up = Instant::now();
        for party in &mut *parties {
            let what = format!("{} is idle", party.name);
            let patience = if is_last { BACK_MAX } else { DEADLINE };
            eventually(patience, &what, || party.is_free().then_some(()));
            if is_last {
                println!("  {what}, after {} ms", hung_up.elapsed().as_millis());
            }
        }
    }
}

#[test]
#[ignore = "make test-long PART=interop"]
fn each_of_six_makers_calls_each_other_one() {
    // Fetch packages before the cluster starts, because its network is isolated.
    let Some((softphones, browser)) = Softphones::install().zip(browser::install()) else {
        return;
    };
    let numbers = (1..=4).map(|n| format!("\n[[number]]\nnumber = \"500{n}\"\ntarget = \"extension:100{n}\"\n"));
    let site = SITE.to_owned() + &numbers.collect::<String>();
    with_trunks(&site, |cluster, behind| {
        let mut parties = parties(cluster, behind, &softphones, &browser);
        all_call(cluster, &mut parties);
    });
}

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
use strowger_tests::softphone::{Softphone, SoftphoneConfig, Softphones};

use super::{ASTERISK, KAMAILIO, Phones, with_trunks};
use crate::desktop::shift::open_desktop;

/// Site config for the extensions. Trunks reach each extension through a DID that replaces its leading 1 with 5.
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
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(70);
/// The extension of the agent desktop.
const BROWSER_EXTENSION: &str = "1001";
/// Replaces the browser's microphone with a tone, so that other parties can identify it.
const MICROPHONE: &str = "navigator.mediaDevices.getUserMedia = async () => {
    const context = new AudioContext();
    const out = new MediaStreamAudioDestinationNode(context);
    const tone = new OscillatorNode(context, { frequency: HZ });
    tone.connect(new GainNode(context, { gain: 0.3 })).connect(out);
    tone.start();
    return out.stream;
}";
/// On loopback, the page would use unencrypted signalling. This script makes it connect securely, as it would from a
/// remote host.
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

enum Endpoint {
    Baresip(Baresip),
    Softphone(Softphone),
    Browser(Box<Browser>),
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
    endpoint: Endpoint,
}

/// The phone's current call.
fn active_call(phone: &Phone) -> Option<Call> {
    let mut calls = phone.calls().into_iter();
    calls.find(|call| call.view().ended.is_none())
}

fn phone_state(page: &mut Browser) -> String {
    let state = page.eval("document.getElementById('phone-state').textContent");
    state.as_str().unwrap_or_default().to_owned()
}

impl Party {
    fn dial(&mut self, cluster: &Cluster, number: &str) {
        let uri = format!("sip:{number}@{}", self.server);
        match &mut self.endpoint {
            Endpoint::Baresip(phone) => phone.dial(&uri),
            Endpoint::Softphone(phone) => phone.dial(&uri),
            Endpoint::Desk(phone) => drop(phone.call(SocketAddr::new(ASTERISK, 5_060), number)),
            Endpoint::Browser(_) => {
                let args = ["call", "dial", BROWSER_EXTENSION, number, "--auto-answer"];
                let (code, _, err) = cluster.command(&args);
                assert_eq!(code, 0, "{err}");
            }
        }
    }

    /// Answers once it rings, unless the endpoint auto-answers.
    fn answer(&mut self) {
        let what = format!("{} rings", self.name);
        match &mut self.endpoint {
            Endpoint::Baresip(_) | Endpoint::Desk(_) => {}
            Endpoint::Softphone(phone) => {
                let is_ringing = || phone.phases().contains(&Phase::Ringing).then_some(());
                eventually(DEADLINE, &what, is_ringing);
                phone.answer();
            }
            Endpoint::Browser(page) => {
                eventually(DEADLINE, &what, || (phone_state(page) == "ringing").then_some(()));
                page.wait_for_text(DEADLINE, "Ringing");
                page.shortcut("Enter");
            }
        }
    }

    fn hang_up(&mut self) {
        match &mut self.endpoint {
            Endpoint::Baresip(phone) => phone.hang_up(),
            Endpoint::Softphone(phone) => phone.hang_up(),
            Endpoint::Browser(page) => page.shortcut("x"),
            Endpoint::Desk(phone) => active_call(phone).expect("an active call").hang_up(),
        }
    }

    fn is_idle(&mut self) -> bool {
        match &mut self.endpoint {
            Endpoint::Baresip(phone) => phone.command("listcalls", "").contains("calls (0)"),
            Endpoint::Softphone(phone) => phone.phases().iter().all(|phase| *phase == Phase::Ended),
            Endpoint::Browser(page) => phone_state(page) == "ready",
            Endpoint::Desk(phone) => active_call(phone).is_none(),
        }
    }

    /// Waits for fresh audio with this tone. For the browser, which exposes only the received audio level, any audio is
    /// accepted.
    fn expect_tone(&mut self, hz: u32, what: &str) {
        let wait_for_increase = |count_windows: &dyn Fn() -> usize| {
            let mut min = usize::MAX;
            eventually(DEADLINE, what, || {
                // linphone restarts its recording with each call.
                let count = count_windows();
                min = min.min(count);
                (count >= min + 5).then_some(())
            });
        };
        match &mut self.endpoint {
            Endpoint::Baresip(phone) => wait_for_increase(&|| phone.tone_windows(hz)),
            Endpoint::Softphone(phone) => wait_for_increase(&|| phone.tone_windows(hz)),
            Endpoint::Browser(page) => eventually(DEADLINE, what, || {
                let level = page.eval("document.getElementById('heard').value");
                level.as_f64().filter(|level| *level > 0.02).map(drop)
            }),
            Endpoint::Desk(phone) => {
                let audio = eventually(DEADLINE, what, || active_call(phone)).audio();
                audio.clear_samples();
                eventually(DEADLINE, what, || audio.detects_tone(hz).then_some(()));
            }
        }
    }
}

/// Opens the agent desktop and enables its softphone.
fn browser_softphone(cluster: &Cluster, chromium: &Path, hz: u32) -> Endpoint {
    let mut page = open_desktop(cluster, chromium);
    page.open_without_csp(&format!("{}/agent", cluster.api(1).base()));
    page.wait_for_text(DEADLINE, "Signed out");
    page.eval(SECURE_SOCKET);
    page.eval(&MICROPHONE.replace("HZ", &hz.to_string()));
    page.eval("document.getElementById('phone-on').click()");
    eventually(DEADLINE, "the softphone is ready", || (phone_state(&mut page) == "ready").then_some(()));
    page.shortcut("i");
    page.wait_for_text(DEADLINE, "Ready");
    Endpoint::Browser(Box::new(page))
}

fn parties(cluster: &Cluster, trunk_phones: Phones, softphones: &Softphones, browser: &Path) -> [Party; 6] {
    let server = cluster.service(0);
    let secrets = ["1002", "1003", "1004"].map(|extension| cluster.password(extension));
    let ca_file = cluster.dir().join("n1/data/ca.pem");
    let baresip = Baresip::start_encrypted(&Account {
        address: IpAddr::from([127, 0, 0, 81]),
        port: 0,
        server: Some(server),
        user: "1002",
        password: &secrets[0],
        transport: "tls",
        tone_hz: 520,
        auto_answer: true,
    });
    let config = SoftphoneConfig {
        address: IpAddr::from([127, 0, 0, 82]),
        server: server.ip(),
        user: "1003",
        password: &secrets[1],
        tone_hz: 740,
        ca_file: Some(&ca_file),
    };
    let linphone = softphones.linphone(&config);
    let pjsip = softphones.pjsip(&SoftphoneConfig {
        address: IpAddr::from([127, 0, 0, 83]),
        user: "1004",
        password: &secrets[2],
        tone_hz: 880,
        ..config
    });
    let page = browser_softphone(cluster, browser, 1_000);
    eventually(DEADLINE, "all four are registered", || {
        let rows = cluster.any_api().list("/v1/registrations")?;
        (rows.len() == 4).then_some(())
    });
    let party = |name, number, hz, endpoint| Party {
        name,
        number,
        server: format!("{};transport=tls", server.ip()),
        hz,
        endpoint,
    };
    [
        party("Chromium", "5001", 1_000, page),
        party("baresip", "5002", 520, Endpoint::Baresip(baresip)),
        party("linphone", "5003", 740, Endpoint::Softphone(linphone)),
        party("PJSIP", "5004", 880, Endpoint::Softphone(pjsip)),
        party("Asterisk", "2001", 440, Endpoint::Desk(trunk_phones.desk)),
        Party {
            server: KAMAILIO.to_string(),
            ..party("Kamailio", "3001", 620, Endpoint::Baresip(trunk_phones.baresip))
        },
    ]
}

fn assert_two_way_audio(parties: &mut [Party], calls: &[[usize; 2]]) {
    for &[caller, callee] in calls {
        for (receiver, sender) in [(caller, callee), (callee, caller)] {
            let what = format!("{} receives audio from {}", parties[receiver].name, parties[sender].name);
            let hz = parties[sender].hz;
            parties[receiver].expect_tone(hz, &what);
        }
        let (caller, callee) = (parties[caller].name, parties[callee].name);
        println!("  {caller} called {callee}: two-way audio");
    }
}

/// Checks that there are three calls, all encrypted, and returns the nodes that own them.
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

fn run_rounds(cluster: &mut Cluster, parties: &mut [Party]) {
    let reversed = ROUNDS.map(|round| round.map(|[caller, callee]| [callee, caller]));
    for (number, round) in (1..).zip(ROUNDS.iter().chain(&reversed)) {
        println!("round {number}:");
        for &[caller, callee] in round {
            let to = parties[callee].number;
            parties[caller].dial(cluster, to);
            parties[callee].answer();
        }
        assert_two_way_audio(parties, round);
        let nodes = owners(cluster);
        let is_last = number == 2 * ROUNDS.len();
        if is_last {
            let node = cluster.holder(cluster.service(0));
            let count = nodes.iter().filter(|owner| **owner == node).count();
            assert!(count > 0, "{nodes:?}");
            cluster.kill(node);
            println!("killed node {node}, which owned the connections and {count} of these calls:");
            eventually(DEADLINE, "the calls fail over", || (!owners(cluster).contains(&node)).then_some(()));
            assert_two_way_audio(parties, round);
        }
        for &[caller, _] in round {
            parties[caller].hang_up();
        }
        let hung_up = Instant::now();
        for party in &mut *parties {
            let what = format!("{} is idle", party.name);
            let timeout = if is_last { RECONNECT_TIMEOUT } else { DEADLINE };
            eventually(timeout, &what, || party.is_idle().then_some(()));
            if is_last {
                println!("  {what}, after {} ms", hung_up.elapsed().as_millis());
            }
        }
    }
}

#[test]
#[ignore = "make test-long PART=interop"]
fn six_third_party_endpoints_call_each_other_encrypted() {
    // Fetch packages before the cluster starts, because its network is isolated.
    let Some((softphones, browser)) = Softphones::install().zip(browser::install()) else {
        return;
    };
    let numbers = (1..=4).map(|n| format!("\n[[number]]\nnumber = \"500{n}\"\ntarget = \"extension:100{n}\"\n"));
    let site = SITE.to_owned() + &numbers.collect::<String>();
    with_trunks(&site, |cluster, trunk_phones| {
        let mut parties = parties(cluster, trunk_phones, &softphones, &browser);
        run_rounds(cluster, &mut parties);
    });
}

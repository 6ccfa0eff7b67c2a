//! Browser and TLS agents in re-INVITE mode, when a node fails without closing their connections.

use std::time::Duration;

use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::binaries::ip;
use strowger_tests::browser::{self, Browser};
use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::netns_cluster::site::{passwords, secret};
use strowger_tests::netns_cluster::{NetnsCluster, phone_ip, service};
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::desktop::shift::{await_state, start_softphone, wait_for_two_way_audio};
use crate::failover::reinvite::{assert_tone, auto_answer, phone, site};
use crate::failover::unresponsive_phones::assert_one_cdr;

const DETECTION_MAX: Duration = Duration::from_secs(5);
const AGENT_HZ: u32 = 620;
/// A browser script that aligns timers to whole seconds, as in a hidden tab, and records the page's WebSockets. Until
/// `mayMove` is set, every WebSocket connects to the node that served the page; otherwise another node could win the
/// race to connect.
const INSTRUMENTATION: &str = "{
    const start = setTimeout;
    window.setTimeout = (run, ms = 0, ...rest) => start(run, ms + 1000 - (Date.now() + ms) % 1000, ...rest);
    window.sockets = [];
    window.WebSocket = class extends WebSocket {
        constructor(url, protocols) {
            super(window.mayMove ? url : Object.assign(new URL(url), { hostname: location.hostname }), protocols);
            sockets.push(this);
        }
    };
}";

fn run(cluster: &NetnsCluster, arguments: &[&str]) -> String {
    let (code, out, err) = cluster.command(arguments);
    assert_eq!(code, 0, "{err}");
    out
}

/// Sets up a queue call owned by node `owner`, answered by agent a1, whose desktop and softphone are connected to
/// node 1.
fn browser_call(owner: u8) -> Option<(NetnsCluster, Browser, Baresip)> {
    let chromium = browser::install()?;
    let cluster = NetnsCluster::start(site().text(), &passwords())?;
    let token = run(&cluster, &["token", "create", "--role", "agent", "--agent", "a1"]);
    // The DevTools connection needs the loopback address.
    ip("address add 127.0.0.1/32 dev lo").expect("the test's own namespace");
    let mut page = Browser::start(&chromium, (1024, 700));
    page.eval_in_every_document(INSTRUMENTATION);
    page.open(&format!("{}/agent#token={}", cluster.api(1).base(), token.trim()));
    page.wait_for_text(DEADLINE, "Signed out");
    start_softphone(&mut page);
    page.wait_for_text_in(DEADLINE, "#phone-state", "ready");
    page.eval("window.mayMove = true");
    page.shortcut("i");
    await_state(&mut page, "Ready");
    let mut caller = Baresip::start(&Account {
        address: phone_ip(),
        port: 0,
        server: None,
        user: "5550100",
        password: "",
        transport: "udp",
        tone_hz: 440,
        auto_answer: false,
    });
    caller.dial(&format!("sip:4008@{}", service(owner).ip()));
    page.wait_for_text_in(DEADLINE, "#phone-state", "ringing");
    page.click("#do-answer");
    wait_for_two_way_audio(&mut page, &caller);
    Some((cluster, page, caller))
}

/// False once the page has a WebSocket of this subprotocol to another node.
fn is_still_on_node_1(page: &mut Browser, protocol: &str) -> bool {
    let first = service(1).ip();
    page.eval(&format!(
        "sockets.some((one) => one.readyState == 1 && one.protocol == '{protocol}' && !one.url.includes('{first}:'))"
    )) == false
}

/// Asserts that the call has audio again, that the caller's BYE reaches the softphone, and that the next call rings
/// there.
fn assert_call_continues(cluster: &NetnsCluster, page: &mut Browser, caller: &mut Baresip) {
    eventually(DEADLINE, "the event stream fails over", || (!is_still_on_node_1(page, "strowger")).then_some(()));
    page.wait_for_text_in(DEADLINE, "#phone-state", "on call");
    wait_for_two_way_audio(page, caller);
    await_state(page, "On call");
    wait_for_two_way_audio(page, caller);
    caller.hang_up();
    page.wait_for_text_in(DEADLINE, "#phone-state", "ready");
    eventually(DEADLINE, "one CDR", || cluster.api(2).cdrs().filter(|rows| rows.len() == 1));
    caller.dial(&format!("sip:4008@{}", service(2).ip()));
    page.wait_for_text_in(DEADLINE, "#phone-state", "ringing");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

fn assert_softphone_survives_node_loss(owner: u8) {
    let Some((mut cluster, mut page, mut caller)) = browser_call(owner) else {
        return;
    };
    let failed_at = cluster.power_off(1);
    eventually(DETECTION_MAX, "the softphone fails over", || (!is_still_on_node_1(&mut page, "sip")).then_some(()));
    println!("reconnected to another node after {:?}", failed_at.elapsed());
    assert_call_continues(&cluster, &mut page, &mut caller);
}

#[test]
#[ignore = "make test-long PART=browser"]
fn softphone_recovers_call_owned_by_dead_node() {
    assert_softphone_survives_node_loss(1);
}

#[test]
#[ignore = "make test-long PART=browser"]
fn softphone_keeps_call_owned_by_surviving_node() {
    assert_softphone_survives_node_loss(2);
}

#[test]
#[ignore = "make test-long PART=browser"]
fn softphone_ignores_a_stall_but_leaves_an_isolated_node() {
    let Some((cluster, mut page, mut caller)) = browser_call(1) else {
        return;
    };
    page.eval("for (const end = Date.now() + 6000; Date.now() < end;); true");
    wait_for_two_way_audio(&mut page, &caller);
    assert!(is_still_on_node_1(&mut page, "sip"));
    cluster.isolate(1);
    eventually(DEADLINE, "the softphone fails over", || (!is_still_on_node_1(&mut page, "sip")).then_some(()));
    assert_call_continues(&cluster, &mut page, &mut caller);
}

/// Sets up a queue call owned by node `owner`, answered by agent a1, whose TLS phone is registered on node 1.
fn tls_call(owner: u8) -> Option<(NetnsCluster, Baresip, Phone, Call)> {
    let cluster = NetnsCluster::start(site().agent("a2", "1002", "main").text(), &passwords())?;
    let mut agent = Baresip::start_encrypted(&Account {
        address: phone_ip(),
        port: 0,
        server: Some(service(1)),
        user: "1001",
        password: &secret("1001"),
        transport: "tls",
        tone_hz: AGENT_HZ,
        auto_answer: true,
    });
    assert!(agent.wait_registered(DEADLINE), "{}", agent.log());
    run(&cluster, &["agent", "sign-in", "a1"]);
    let caller = Phone::new(phone_ip(), "5550100", "", 440);
    let call = caller.call(service(owner), "4008");
    assert_tone(&call, AGENT_HZ, "before the failure");
    call.audio().clear_samples();
    Some((cluster, agent, caller, call))
}

/// The phone registers with its backup server and is reconnected to the caller.
fn assert_reconnects(cluster: &NetnsCluster, agent: &mut Baresip, call: &Call) {
    call.audio().clear_samples();
    let account = format!(
        "<sip:1001@{};transport=tls>;auth_pass={};regint=60;answermode=auto;mediaenc=srtp",
        service(2).ip(),
        secret("1001")
    );
    agent.command("uanew", &account);
    assert_tone(call, AGENT_HZ, "reconnected");
    call.hang_up();
    assert_one_cdr(cluster, "4008");
}

#[test]
#[ignore = "make test-long PART=failover"]
fn tls_agent_is_reconnected_after_registering_elsewhere() {
    let Some((mut cluster, mut agent, _caller, call)) = tls_call(1) else {
        return;
    };
    let failed_at = cluster.power_off(1);
    assert_tone(&call, MUSIC_HZ, "on hold");
    println!("music after {:?}", failed_at.elapsed());
    assert_reconnects(&cluster, &mut agent, &call);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn tls_agent_is_reconnected_after_node_drain() {
    let Some((cluster, mut agent, _caller, call)) = tls_call(1) else {
        return;
    };
    let (code, _, err) = cluster.command(&["node", "drain", "1", "--within-s", "0"]);
    assert!(code == 0 || err.contains("SW0913"), "{err}");
    assert_tone(&call, MUSIC_HZ, "on hold");
    cluster.wait_for_addresses();
    assert_reconnects(&cluster, &mut agent, &call);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn caller_is_requeued_when_agent_never_reconnects() {
    let Some((mut cluster, agent, _caller, call)) = tls_call(2) else {
        return;
    };
    let colleague = phone(service(2), "1002", AGENT_HZ);
    auto_answer(&colleague);
    run(&cluster, &["agent", "sign-in", "a2"]);
    cluster.power_off(1);
    drop(agent);
    assert_tone(&call, MUSIC_HZ, "on hold");
    let offer = colleague.incoming(0, DEADLINE).expect("the caller is requeued");
    assert_tone(&offer, 440, "audio from the caller to the colleague");
    offer.hang_up();
    assert_one_cdr(&cluster, "4008");
}

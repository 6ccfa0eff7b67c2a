//! The agent desktop in a real browser. One test runs a shift with a call, a note and a case, and kills the node that
//! serves the page. The other covers the softphone.

use std::path::Path;
use std::time::Duration;

use serde_json::json;
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::browser::{self, Browser};
use strowger_tests::cluster::{Cluster, node_number};
use strowger_tests::latency;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

/// The desktop must fail over to another node within a second; the rest is margin for a loaded machine.
const MAX_FAILOVER_TIME: Duration = Duration::from_millis(1_500);
/// How long test calls stay connected. A call that ends immediately has no talk time, and so no wrap-up.
const TALK_TIME: Duration = Duration::from_secs(2);

/// Opens agent a1's desktop on node 1, logging in with a token link.
pub(crate) fn open_desktop(cluster: &Cluster, chromium: &Path) -> Browser {
    open_desktop_in_state(cluster, chromium, "Signed out")
}

pub(crate) fn open_desktop_in_state(cluster: &Cluster, chromium: &Path, state: &str) -> Browser {
    let args = ["token", "create", "--role", "agent", "--agent", "a1"];
    let (code, token, err) = cluster.command(&args);
    assert_eq!(code, 0, "{err}");
    let mut page = Browser::start(chromium, (1024, 700));
    let node = cluster.api(1).base().to_owned();
    page.open(&format!("{node}/agent#token={}", token.trim()));
    page.wait_for_text(DEADLINE, state);
    assert_eq!(page.eval("location.hash"), "", "the token is removed from the URL");
    page
}

/// Waits for the agent's own state. Scoped to `#state` because the directory shows the same labels for colleagues.
pub(crate) fn await_state(page: &mut Browser, state: &str) {
    page.wait_for_text_in(DEADLINE, "#state", state);
}

/// A click-to-dial link from another page dials only after confirmation.
fn click_to_dial_requires_confirmation(cluster: &Cluster, page: &mut Browser) {
    page.eval("location.assign('/agent?dial=tel:%2B861020000010')");
    page.wait_for_text(DEADLINE, "Call +861020000010?");
    page.press("Escape");
    eventually(DEADLINE, "the confirmation dialog closes", || {
        (page.eval("document.querySelector('dialog') === null") == true).then_some(())
    });
    await_state(page, "Ready");
    let calls = cluster.any_api().list("/v1/calls");
    assert_eq!(calls, Some(Vec::new()), "no call is placed");
    println!("click-to-dial asks for confirmation, and Escape cancels");
}

#[test]
#[ignore = "make test-long PART=browser"]
fn agent_desktop_survives_node_failure() {
    let Some(chromium) = browser::install() else {
        return;
    };
    let mut cluster = Cluster::start("customers.toml");
    let customer = json!({"name": "王伟", "tier": "vip", "numbers": ["01020000010"]});
    let created = cluster.api(1).post("/v1/customers", &customer);
    assert_eq!(created.expect("a response").status, 200);
    let address = "127.0.0.67".parse().expect("an address");
    let phone = Phone::new(address, "1001", &cluster.password("1001"), 440);
    phone.set_policy(Policy::Ring);
    assert_eq!(phone.register(cluster.service(1), 600), Some(200));

    let mut page = open_desktop(&cluster, &chromium);
    page.shortcut("i");
    await_state(&mut page, "Ready");
    click_to_dial_requires_confirmation(&cluster, &mut page);

    let trunk_ip = "127.0.0.71".parse().expect("an address");
    let caller = Phone::new(trunk_ip, "01020000010", "", 620);
    let call = caller.call(cluster.service(1), "4008");
    println!("{}\n", page.wait_for_text(DEADLINE, "王伟"));
    let agent_leg = phone.incoming(0, DEADLINE).expect("the phone rings");
    agent_leg.answer();
    await_state(&mut page, "On call");
    page.shortcut("n");
    page.type_text("wants tea");
    page.wait_for_text_in(DEADLINE, "#noting", "Saved");
    page.press("Escape");
    page.shortcut("k");
    page.wait_for_text(DEADLINE, "New: Complaint");
    page.press("2");
    page.type_text("It leaks");
    page.wait_for_text_in(DEADLINE, "#case-draft", "Saved");
    page.press("Escape");

    let killed_at = cluster.kill(1);
    page.wait_for_text(DEADLINE, "Reconnected");
    let elapsed = killed_at.elapsed();
    latency::record("another node serves the page", elapsed, MAX_FAILOVER_TIME);
    println!("{}\n", page.wait_for_text(DEADLINE, "On call"));
    assert!(call.view().ended.is_none(), "the call is unaffected");

    page.resize((400, 700));
    let root = "document.documentElement";
    let overflow = page.eval(&format!("{root}.scrollWidth - {root}.clientWidth"));
    assert_eq!(overflow, 0, "no horizontal overflow in a narrow window");
    page.shortcut("x");
    println!("{}\n", page.wait_for_text(DEADLINE, "Wrap-up"));
    assert!(call.ended(DEADLINE).is_some());
    page.shortcut("r");
    await_state(&mut page, "Ready");
    // The case is not due yet.
    page.shortcut("v");
    page.wait_for_text(DEADLINE, "Complaint: It leaks");
    println!("the case drafted before the kill is created when wrap-up ends");
    page.shortcut("p");
    await_state(&mut page, "Not ready");
    eventually(DEADLINE, "the cluster reports the agent as paused", || {
        let agents = cluster.any_api().list("/v1/agents")?;
        let mut agents = agents.iter().filter(|agent| agent["id"] == "a1");
        agents.any(|agent| agent["state"] == "paused").then_some(())
    });
    drafts_stay_with_their_call(&cluster, &mut page, (&phone, &caller));
    cluster.kill(2);
    page.wait_for_text(DEADLINE, "No new calls");
}

/// The next call rings while the agent is typing a note, and again while typing a case subject.
fn drafts_stay_with_their_call(cluster: &Cluster, page: &mut Browser, (phone, caller): (&Phone, &Phone)) {
    page.shortcut("r");
    await_state(page, "Ready");
    let ring_next_call = |page: &mut Browser, index: usize| {
        let call = caller.call(cluster.service(2), "4008");
        let agent_leg = phone.incoming(index, DEADLINE).expect("the phone rings");
        await_state(page, "Ringing");
        (call, agent_leg)
    };
    let finish_wrap_up = |page: &mut Browser| {
        await_state(page, "Wrap-up");
        let done = json!({"id": page.eval("`done_${Date.now()}`"), "type": "wrap_up_done", "agent": "a1"});
        let response = cluster.api(2).post("/v1/commands", &done);
        assert_eq!(response.expect("a response").status, 200);
    };

    let (first, agent_leg) = ring_next_call(page, 1);
    agent_leg.answer();
    await_state(page, "On call");
    page.shortcut("n");
    page.type_text("wants a");
    std::thread::sleep(TALK_TIME);
    first.hang_up();
    finish_wrap_up(page);
    let (second, agent_leg) = ring_next_call(page, 2);
    page.press_each(" dryer and more");
    page.wait_for_text(DEADLINE, "for the previous call");
    page.press("Escape");
    assert_eq!(page.eval("document.getElementById('note').value"), "");
    eventually(DEADLINE, "the CDR has the complete note", || {
        let cdrs = json!(cluster.api(2).list("/v1/cdrs")?).to_string();
        cdrs.contains("wants a dryer and more").then_some(())
    });
    println!("a note stays with its call while the next one rings");

    agent_leg.answer();
    await_state(page, "On call");
    page.shortcut("k");
    page.wait_for_text(DEADLINE, "New: Complaint");
    page.press("2");
    page.type_text("It is a");
    std::thread::sleep(TALK_TIME);
    second.hang_up();
    finish_wrap_up(page);
    let (_third, agent_leg) = ring_next_call(page, 3);
    page.press_each("dryer");
    page.wait_for_text(DEADLINE, "Your text field has closed");
    assert!(agent_leg.view().ended.is_none(), "no keystroke declined the call");
    println!("typing into a closed field triggers no shortcut");
}

/// Waits for another second of audio at the phone, and for audio at the softphone.
pub(crate) fn wait_for_two_way_audio(page: &mut Browser, phone: &Baresip) {
    let before = phone.audible_windows();
    eventually(DEADLINE, "the phone receives audio", || (phone.audible_windows() >= before + 5).then_some(()));
    eventually(DEADLINE, "the softphone receives audio", || {
        let level = page.eval("document.getElementById('heard').value");
        level.as_f64().filter(|level| *level > 0.02)
    });
}

pub(crate) fn start_softphone(page: &mut Browser) {
    page.disable_audio_processing();
    page.click("#phone-on, #phone-here");
}

#[test]
fn softphone_call_survives_node_failure() {
    let Some(chromium) = browser::install() else {
        return;
    };
    let mut cluster = Cluster::start("customers.toml");
    let mut phone = Baresip::start(&Account {
        address: "127.0.0.67".parse().expect("an address"),
        port: 0,
        server: Some(cluster.service(0)),
        user: "1002",
        password: &cluster.password("1002"),
        transport: "udp",
        tone_hz: 440,
        auto_answer: false,
    });
    assert!(phone.wait_registered(DEADLINE), "{}", phone.log());
    let mut page = open_desktop(&cluster, &chromium);
    start_softphone(&mut page);
    let state = "document.getElementById('phone-state').textContent";
    eventually(DEADLINE, "the softphone is ready", || (page.eval(state) == "ready").then_some(()));

    // A direct call reaches the softphone of a signed-out agent.
    phone.dial(&format!("sip:1001@{}", cluster.service(0).ip()));
    println!("{}\n", page.wait_for_text(DEADLINE, "Ringing"));
    page.shortcut("Enter");
    await_state(&mut page, "On call");
    wait_for_two_way_audio(&mut page, &phone);
    println!("audio flows both ways");
    page.shortcut("m");
    page.wait_for_text(DEADLINE, "Unmute");
    // The fake microphone beeps at least once a second.
    eventually(DEADLINE, "the phone receives silence", || {
        let before = phone.audible_windows();
        std::thread::sleep(TALK_TIME);
        (phone.audible_windows() == before).then_some(())
    });
    page.shortcut("m");
    // The Answer shortcut must not hang up a connected call.
    page.shortcut("Enter");
    let (code, _, error) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{error}");
    page.wait_for_text(DEADLINE, "Transfer");
    wait_for_two_way_audio(&mut page, &phone);
    println!("the softphone is unmuted");

    let owner = |cluster: &Cluster| {
        let calls = cluster.any_api().list("/v1/calls")?;
        node_number(&calls.first()?["node"])
    };
    let node = owner(&cluster).expect("one call");
    cluster.kill(node);
    eventually(DEADLINE, "the call fails over", || owner(&cluster).filter(|current| *current != node));
    wait_for_two_way_audio(&mut page, &phone);
    println!("audio continues after the call's owner is killed");
    page.shortcut("x");
    assert!(phone.wait_for("CALL_CLOSED", DEADLINE), "{:?}", phone.events());
}

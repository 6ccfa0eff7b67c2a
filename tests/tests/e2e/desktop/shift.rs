//! The agent desktop in a real browser: a shift with a call, a note, a case and a failure of the node serving the page;
//! and the softphone.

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
const MOVED_MAX: Duration = Duration::from_millis(1_500);
/// A call that ends immediately has no talk time, and so no wrap-up.
const TALK: Duration = Duration::from_secs(2);

/// Opens agent a1's desktop on node 1, logging in with a token link.
pub(crate) fn page(cluster: &Cluster, program: &Path) -> Browser {
    let words = ["token", "create", "--role", "agent", "--agent", "a1"];
    let (code, token, err) = cluster.command(&words);
    assert_eq!(code, 0, "{err}");
    let mut page = Browser::start(program, (1024, 700));
    let node = cluster.api(1).base().to_owned();
    page.open(&format!("{node}/agent#token={}", token.trim()));
    page.shows(DEADLINE, "Signed out");
    assert_eq!(page.run("location.hash"), "", "the token is removed from the URL");
    page
}

/// Waits for the agent's own state. Scoped to `#state` because the directory shows the same labels for colleagues.
pub(crate) fn await_state(page: &mut Browser, state: &str) {
    page.shows_in(DEADLINE, "#state", state);
}

/// A click-to-dial link from another page dials only after confirmation.
fn clicked_number_is_a_question(cluster: &Cluster, page: &mut Browser) {
    page.run("location.assign('/agent?dial=tel:%2B861020000010')");
    page.shows(DEADLINE, "Call +861020000010?");
    page.press("Escape");
    eventually(DEADLINE, "the confirmation dialog closes", || {
        (page.run("document.querySelector('dialog') === null") == true).then_some(())
    });
    await_state(page, "Ready");
    let calls = cluster.any_api().list("/v1/calls");
    assert_eq!(calls, Some(Vec::new()), "no call is placed");
    println!("click-to-dial asks for confirmation, and Escape cancels");
}

#[test]
#[ignore = "make test-long PART=browser"]
fn an_agent_works_in_a_browser_while_its_node_dies() {
    let Some(program) = browser::install() else {
        return;
    };
    let mut cluster = Cluster::start("customers.toml");
    let customer = json!({"name": "王伟", "tier": "vip", "numbers": ["01020000010"]});
    let made = cluster.api(1).post("/v1/customers", &customer);
    assert_eq!(made.expect("a response").status, 200);
    let address = "127.0.0.67".parse().expect("an address");
    let phone = Phone::new(address, "1001", &cluster.password("1001"), 440);
    phone.set_policy(Policy::Ring);
    assert_eq!(phone.register(cluster.service(1), 600), Some(200));

    let mut page = page(&cluster, &program);
    page.shortcut("i");
    await_state(&mut page, "Ready");
    clicked_number_is_a_question(&cluster, &mut page);

    let town = "127.0.0.71".parse().expect("an address");
    let caller = Phone::new(town, "01020000010", "", 620);
    let call = caller.call(cluster.service(1), "4008");
    println!("{}\n", page.shows(DEADLINE, "王伟"));
    let rings = phone.incoming(0, DEADLINE).expect("the phone rings");
    rings.answer();
    await_state(&mut page, "On call");
    page.shortcut("n");
    page.type_text("wants tea");
    page.shows_in(DEADLINE, "#noting", "Saved");
    page.press("Escape");
    page.shortcut("k");
    page.shows(DEADLINE, "New: Complaint");
    page.press("2");
    page.type_text("It leaks");
    page.shows_in(DEADLINE, "#case-draft", "Saved");
    page.press("Escape");

    let killed = cluster.kill(1);
    page.shows(DEADLINE, "Reconnected");
    let took = killed.elapsed();
    latency::record("another node serves the page", took, MOVED_MAX);
    println!("{}\n", page.shows(DEADLINE, "On call"));
    assert!(call.view().ended.is_none(), "the call is unaffected");

    page.resize((400, 700));
    let root = "document.documentElement";
    let beyond = page.run(&format!("{root}.scrollWidth - {root}.clientWidth"));
    assert_eq!(beyond, 0, "no horizontal overflow in a narrow window");
    page.shortcut("x");
    println!("{}\n", page.shows(DEADLINE, "Wrap-up"));
    assert!(call.ended(DEADLINE).is_some());
    page.shortcut("r");
    await_state(&mut page, "Ready");
    // The case is not due yet.
    page.shortcut("v");
    page.shows(DEADLINE, "Complaint: It leaks");
    println!("the case drafted before the kill is created when wrap-up ends");
    page.shortcut("p");
    await_state(&mut page, "Not ready");
    eventually(DEADLINE, "the cluster reports the agent as paused", || {
        let agents = cluster.any_api().list("/v1/agents")?;
        let mut agents = agents.iter().filter(|one| one["id"] == "a1");
        agents.any(|one| one["state"] == "paused").then_some(())
    });
    texts_stay_with_their_call(&cluster, &mut page, (&phone, &caller));
    cluster.kill(2);
    page.shows(DEADLINE, "No new calls");
}

/// The next call rings while the agent is typing a note, and again while typing a case subject.
fn texts_stay_with_their_call(cluster: &Cluster, page: &mut Browser, (phone, caller): (&Phone, &Phone)) {
    page.shortcut("r");
    await_state(page, "Ready");
    let next_rings = |page: &mut Browser, place: usize| {
        let call = caller.call(cluster.service(2), "4008");
        let rings = phone.incoming(place, DEADLINE).expect("the phone rings");
        await_state(page, "Ringing");
        (call, rings)
    };
    let end_talk = |page: &mut Browser| {
        await_state(page, "Wrap-up");
        let done = json!({"id": page.run("`done_${Date.now()}`"), "type": "wrap_up_done", "agent": "a1"});
        let answer = cluster.api(2).post("/v1/commands", &done);
        assert_eq!(answer.expect("a response").status, 200);
    };

    let (first, rings) = next_rings(page, 1);
    rings.answer();
    await_state(page, "On call");
    page.shortcut("n");
    page.type_text("wants a");
    std::thread::sleep(TALK);
    first.hang_up();
    end_talk(page);
    let (second, rings) = next_rings(page, 2);
    page.press_each(" dryer and more");
    page.shows(DEADLINE, "for the previous call");
    page.press("Escape");
    assert_eq!(page.run("document.getElementById('note').value"), "");
    eventually(DEADLINE, "the CDR has the complete note", || {
        let records = json!(cluster.api(2).list("/v1/cdrs")?).to_string();
        records.contains("wants a dryer and more").then_some(())
    });
    println!("a note stays with its call while the next one rings");

    rings.answer();
    await_state(page, "On call");
    page.shortcut("k");
    page.shows(DEADLINE, "New: Complaint");
    page.press("2");
    page.type_text("It is a");
    std::thread::sleep(TALK);
    second.hang_up();
    end_talk(page);
    let (_third, rings) = next_rings(page, 3);
    page.press_each("dryer");
    page.shows(DEADLINE, "Your text field has closed");
    assert!(rings.view().ended.is_none(), "no keystroke declined the call");
    println!("typing into a closed field triggers no shortcut");
}

/// Waits for another second of audio at the phone, and for audio at the softphone.
pub(crate) fn hear_each_other(page: &mut Browser, phone: &Baresip) {
    let before = phone.loud_tenths();
    eventually(DEADLINE, "the phone receives audio", || (phone.loud_tenths() >= before + 5).then_some(()));
    eventually(DEADLINE, "the softphone receives audio", || {
        let level = page.run("document.getElementById('heard').value");
        level.as_f64().filter(|level| *level > 0.02)
    });
}

pub(crate) fn start_softphone(page: &mut Browser) {
    page.disable_audio_processing();
    page.click("#phone-on, #phone-here");
}

#[test]
fn page_is_a_phone_and_talks_on_while_a_node_dies() {
    let Some(program) = browser::install() else {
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
        answers: false,
    });
    assert!(phone.registers(DEADLINE), "{}", phone.log());
    let mut page = page(&cluster, &program);
    start_softphone(&mut page);
    let state = "document.getElementById('phone-state').textContent";
    eventually(DEADLINE, "the softphone is ready", || (page.run(state) == "ready").then_some(()));

    // A direct call reaches the softphone of a signed-out agent.
    phone.dial(&format!("sip:1001@{}", cluster.service(0).ip()));
    println!("{}\n", page.shows(DEADLINE, "Ringing"));
    page.shortcut("Enter");
    await_state(&mut page, "On call");
    hear_each_other(&mut page, &phone);
    println!("audio flows both ways");
    page.shortcut("m");
    page.shows(DEADLINE, "Unmute");
    // The fake microphone beeps at least once a second.
    eventually(DEADLINE, "the phone receives silence", || {
        let before = phone.loud_tenths();
        std::thread::sleep(TALK);
        (phone.loud_tenths() == before).then_some(())
    });
    page.shortcut("m");
    // The Answer shortcut must not hang up a connected call.
    page.shortcut("Enter");
    let (code, _, error) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{error}");
    page.shows(DEADLINE, "Transfer");
    hear_each_other(&mut page, &phone);
    println!("the softphone is unmuted");

    let owner = |cluster: &Cluster| {
        let calls = cluster.any_api().list("/v1/calls")?;
        node_number(&calls.first()?["node"])
    };
    let node = owner(&cluster).expect("one call");
    cluster.kill(node);
    eventually(DEADLINE, "the call fails over", || owner(&cluster).filter(|now| *now != node));
    hear_each_other(&mut page, &phone);
    println!("audio continues after the call's owner is killed");
    page.shortcut("x");
    assert!(phone.wait_for("CALL_CLOSED", DEADLINE), "{:?}", phone.events());
}

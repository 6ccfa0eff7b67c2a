//! The agent desktop in Chromium: stray typing, a slow link, past conversations and the softphone's tabs.

mod history;
mod softphone;

use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use serde_json::{Value, json};
use strowger_tests::browser::{self, Browser};
use strowger_tests::chat::Visitor;
use strowger_tests::cluster::Cluster;
use strowger_tests::latency;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::desktop::shift::{await_state, open_desktop};

const LATENCY: Duration = Duration::from_secs(1);
/// A browser script that records the commands that the page sends, how many desk state polls have completed, and
/// whether the page ever reported an outage or failover.
const OBSERVE: &str = "{ Object.assign(window, { commands: [], reads: 0, hadTrouble: false });
    const send = fetch;
    window.fetch = async (url, options) => {
        if (url.endsWith('/commands')) commands.push(JSON.parse(options.body).type);
        const response = await send(url, options);
        reads += url.endsWith('/v1/desk');
        return response;
    };
    new MutationObserver(() => (hadTrouble ||= /Reconnect/.test(document.body.textContent)))
        .observe(document.body, { subtree: true, childList: true, characterData: true }) }";

fn post(cluster: &Cluster, path: &str, body: &Value) -> Value {
    let response = cluster.api(1).post(path, body).expect("node 1 is up");
    assert!(response.status < 300, "{path}: {}", response.text);
    response.json
}

fn await_true(page: &mut Browser, condition: &str) {
    eventually(DEADLINE, condition, || (page.eval(condition) == true).then_some(()));
}

fn desk_phone(cluster: &Cluster) -> Phone {
    let phone = Phone::new([127, 0, 0, 67].into(), "1001", &cluster.password("1001"), 440);
    phone.set_policy(Policy::Ring);
    eventually(DEADLINE, "the phone registers", || {
        (phone.register(cluster.service(1), 600) == Some(200)).then_some(())
    });
    phone
}

fn caller() -> Phone {
    Phone::new([127, 0, 0, 71].into(), "01020000010", "", 620)
}

/// Asserts that stray typing sends no command and opens no dialog. Presses each key on its own first, then types whole
/// sentences.
fn assert_typing_triggers_nothing(page: &mut Browser) {
    page.eval("commands.length = 0");
    for key in " \nabcdefghijklmnopqrstuvwxyzAN123*+!#".chars() {
        page.press("Escape");
        page.press_each(&key.to_string());
    }
    page.press_each("ok, one moment\n");
    page.eval("document.querySelector('header [id^=do-]').focus()");
    page.press_each("hi again\n");
    assert_eq!(page.eval("[commands, document.querySelector('dialog')]"), json!([[], null]));
    page.eval("document.activeElement.blur()");
}

#[test]
#[ignore = "make test-long PART=browser"]
fn stray_typing_triggers_no_commands() {
    let Some(chromium) = browser::install() else {
        return;
    };
    let cluster = Cluster::start("desktop.toml");
    let (phone, caller) = (desk_phone(&cluster), caller());
    let mut page = open_desktop(&cluster, &chromium);
    page.eval(OBSERVE);
    assert_typing_triggers_nothing(&mut page);
    page.shortcut("i");
    await_state(&mut page, "Ready");
    assert_typing_triggers_nothing(&mut page);

    // The incoming call closes the dialog mid-typing, and focus returns to a button.
    page.eval("document.getElementById('do-help').focus()");
    page.shortcut("d");
    page.press_each("Tom");
    let _call = caller.call(cluster.service(1), "4008");
    await_state(&mut page, "Ringing");
    page.press_each(" Ford\n");
    assert_eq!(page.eval("document.activeElement.blur(); commands"), json!([]));
    assert_typing_triggers_nothing(&mut page);
    phone.incoming(0, DEADLINE).expect("the phone rings").answer();
    await_state(&mut page, "On call");
    assert_typing_triggers_nothing(&mut page);
    page.eval("localStorage.setItem('shortcuts', 'single')");
    page.press("Escape");
    page.press("x");
    await_state(&mut page, "Wrap-up");
    page.shortcut("r");
    await_state(&mut page, "Ready");

    // While a chat is open, single-key shortcuts are disabled even if the agent enabled them.
    let mut visitor = Visitor::new(cluster.api(1).base(), 1);
    visitor.send_message("Hello");
    page.click(".offered .go");
    page.click("#reply");
    assert_typing_triggers_nothing(&mut page);
    page.shortcut("o");
    page.wait_for_text_in(DEADLINE, "dialog", "an open conversation");
    page.press_each("ok, 1 moment\n");
    assert_eq!(page.eval("commands"), json!([]));
    page.click("#choice-1");
    await_state(&mut page, "Signed out");
}

#[test]
#[ignore = "make test-long PART=browser"]
fn slow_link_is_not_an_outage_and_still_fails_over() {
    let Some(chromium) = browser::install() else {
        return;
    };
    let cluster = Cluster::start("desktop.toml");
    let _phone = desk_phone(&cluster);
    let mut page = open_desktop(&cluster, &chromium);
    page.eval(OBSERVE);
    await_true(&mut page, "reads >= 2");
    page.set_latency(LATENCY);
    // An impatient agent clicks until the screen changes.
    await_true(&mut page, "{ const button = document.getElementById('do-sign_in'); button?.click(); !button }");
    await_true(&mut page, "reads >= 10");
    assert_eq!(page.eval("[commands, hadTrouble]"), json!([["agent_sign_in"], false]));

    // Freeze the node instead of killing it: its connections stay open, so the failure takes longer to detect.
    cluster.signal(1, Signal::SIGSTOP);
    let frozen_at = Instant::now();
    page.wait_for_text(DEADLINE, "Reconnected");
    latency::record("failover", frozen_at.elapsed(), 8 * LATENCY);
    page.shortcut("p");
    await_state(&mut page, "Not ready");
    assert_eq!(page.eval("commands"), json!(["agent_sign_in", "agent_pause"]));
    cluster.signal(1, Signal::SIGCONT);
}

//! A new agent's first call, in Chromium and real terminals. It covers onboarding, login, IVR data, a consultation, a
//! transfer and wrap-up across a node failure, and the supervisor's report. The admin token is used only for setup.

use std::path::Path;
use std::process::Command;

use serde_json::Value;
use strowger_tests::binaries;
use strowger_tests::browser::{self, Browser};
use strowger_tests::cluster::{Cluster, node_number};
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::terminal::Terminal;

use crate::desktop::shift::await_state;

const LAPTOP_VIEWPORT: (u32, u32) = (1366, 680);
const PASSWORD: &str = "violet tram ladder";

#[test]
#[ignore = "make test-long PART=browser"]
fn new_agent_handles_a_call_across_a_node_failure() {
    let Some(chromium) = browser::install() else {
        return;
    };
    browser::axe_source();
    let mut cluster = Cluster::start("working-day.toml");
    let mut supervisor = set_up(&cluster, &chromium);
    let toms_phone = Phone::new([127, 0, 0, 67].into(), "1001", &cluster.password("1001"), 440);
    toms_phone.set_policy(Policy::Ring);
    assert_eq!(toms_phone.register(cluster.service(1), 600), Some(200));
    // Route the call through node 1, which also serves the new agent's desktop.
    let mut addresses = cluster.sip().iter().copied();
    let address = addresses.find(|address| cluster.holder(*address) == 1).expect("node 1 has an address");

    let invitation = invite_agent(&cluster);
    let mut page = first_login(&cluster, &chromium, &invitation);
    let caller = Phone::at(([127, 0, 0, 71], 5070).into(), "+4940555777", "", 620);
    let call = caller.call(address, "4000");
    answer_with_ivr_data(&mut page, &call);

    let mut tom = Terminal::start(&cli(&cluster, "tom", "agent"), 24, 80);
    send_and_expect(&mut tom, "", "SIGNED OUT");
    send_and_expect(&mut tom, "i", "READY");
    page.shortcut("a");
    page.type_text("fuchs");
    page.wait_for_text_in(DEADLINE, "dialog", "Ready · 1001");
    page.assert_accessible("directory");
    page.press("Enter");
    send_and_expect(&mut tom, "", "Consult from Li Na");
    send_and_expect(&mut tom, "", "account: 4711");
    let consult = toms_phone.incoming(0, DEADLINE).expect("Tom's phone rings");
    consult.answer();
    page.wait_for_text(DEADLINE, "Consulting Tom Fuchs about Anna Meyer");

    assert_eq!(node_number(&list(&cluster, "call")[0]["node"]), Some(1));
    cluster.kill(1);
    eventually(DEADLINE, "the call has failed over", || {
        node_number(&list(&cluster, "call")[0]["node"]).filter(|node| *node != 1)
    });
    page.assert_accessible("consult");
    wait_for_softphone_audio(&mut page);
    page.click("#do-complete");
    send_and_expect(&mut tom, "", "Transferred by Li Na");
    send_and_expect(&mut tom, "", "Li Na: Wants a new dryer");
    wrap_up(&mut page);
    eventually(DEADLINE, "audio flows between the caller and Tom", || {
        (call.audio().detects_tone(440) && consult.audio().detects_tone(620)).then_some(())
    });
    call.hang_up();

    let cdr = eventually(DEADLINE, "the CDR", || list(&cluster, "cdr").get(0).cloned());
    assert_eq!(cdr["call_data"]["account"], "4711");
    assert_eq!(cdr["outcomes"][0]["agent"], "li");
    page.click("#tab-history");
    page.wait_for_text_in(DEADLINE, "#tool", "+4940555777 · main · order");
    page.assert_accessible("history");
    log_out(&mut page);
    let agents = list(&cluster, "agent");
    assert_eq!([&agents[0]["id"], &agents[0]["state"]], ["li", "signed_out"]);
    check_report(&cluster, &mut supervisor);
}

/// The administrator adds a customer and two users, who log in to the CLI. Returns the supervisor's browser.
fn set_up(cluster: &Cluster, chromium: &Path) -> Browser {
    let admin = |line: &str| {
        let (code, out, error) = cluster.command(&line.split(' ').collect::<Vec<_>>());
        assert_eq!(code, 0, "{line}: {error}");
        out
    };
    let customers = cluster.dir().join("customers.csv");
    std::fs::write(&customers, "id,name,number\n4711,Anna Meyer,+493023125100\n").expect("written");
    admin(&format!("customer import {}", customers.display()));
    let mut page = Browser::start(chromium, LAPTOP_VIEWPORT);
    let node = cluster.api(2).base().to_owned();
    for (user, role) in [("tom", "--agent tom"), ("sue", "--role supervisor")] {
        accept_invitation(&mut page, &node, &admin(&format!("user add {user} {role}")));
        let mut terminal = Terminal::start(&cli(cluster, user, &format!("login {node} --user {user}")), 24, 80);
        send_and_expect(&mut terminal, "", "Password");
        terminal.send(&format!("{PASSWORD}\r"));
        assert_eq!(terminal.wait_exit(DEADLINE), Some(0), "{}", terminal.text());
    }
    page
}

/// Adds the agent in the supervisor's console. Returns the screen text, which contains the invitation link.
fn invite_agent(cluster: &Cluster) -> String {
    let mut console = Terminal::start(&cli(cluster, "sue", "console"), 45, 160);
    send_and_expect(&mut console, "", "main");
    send_and_expect(&mut console, "3N", "Agent ID");
    send_and_expect(&mut console, "li\tLi Na\r", "Copied to the clipboard");
    console.text()
}

fn first_login(cluster: &Cluster, chromium: &Path, invitation: &str) -> Browser {
    let mut page = Browser::start(chromium, LAPTOP_VIEWPORT);
    page.resize(LAPTOP_VIEWPORT);
    accept_invitation(&mut page, cluster.api(1).base(), invitation);
    await_state(&mut page, "Signed out");
    log_out(&mut page);
    assert_eq!(page.eval("location.origin"), cluster.api(1).base());
    page.fill("#user", "li");
    page.assert_accessible("login");
    page.fill("#password", PASSWORD);
    page.press("Enter");
    page.click("#phone-on");
    page.wait_for_text_in(DEADLINE, "#phone-state", "ready");
    page.click("#do-sign_in");
    await_state(&mut page, "Ready");
    page.assert_accessible("ready");
    page
}

fn answer_with_ivr_data(page: &mut Browser, call: &Call) {
    assert!(call.answered(DEADLINE));
    for digit in "4711".chars() {
        let body = format!("Signal={digit}\r\nDuration=100\r\n");
        assert_eq!(call.info("application/dtmf-relay", &body), Some(200));
    }
    page.wait_for_text_in(DEADLINE, "h1", "Anna Meyer");
    page.wait_for_text_in(DEADLINE, "#call-data", "4711");
    page.assert_accessible("ringing");
    page.shortcut("Enter");
    await_state(page, "On call");
    wait_for_softphone_audio(page);
    page.fill("#note", "Wants a new dryer");
    page.wait_for_text_in(DEADLINE, "#noting", "Saved");
    page.press("Escape");

    page.shortcut("t");
    page.type_text("1999");
    page.press("Enter");
    // The command's response and the desktop's next state both report it, in either order.
    let is_reported = "/1999: no matching extension|unknown number/.test(notice.textContent)";
    eventually(DEADLINE, "the transfer fails", || (page.eval(is_reported) == true).then_some(()));
    page.assert_accessible("failed-transfer");
    assert_eq!(page.eval("document.documentElement.scrollHeight"), LAPTOP_VIEWPORT.1, "the bar cannot scroll away");
}

fn wrap_up(page: &mut Browser) {
    await_state(page, "Wrap-up");
    page.select_language("zh");
    await_state(page, "话后整理");
    page.assert_accessible("wrap-up-zh");
    page.select_language("en");
    page.shortcut("1");
    await_state(page, "Ready");
}

fn check_report(cluster: &Cluster, page: &mut Browser) {
    page.resize(LAPTOP_VIEWPORT);
    // Two days, because the test may run across midnight.
    page.open(&format!("{}/reports?period=2d", cluster.api(2).base()));
    for metric in ["answered", "transfers"] {
        page.wait_for_text_in(DEADLINE, &format!("a[href*='counted={metric}'][href*='agent=li']"), "1");
    }
    page.click(".contents [href='#section-4']");
    page.wait_for_text(DEADLINE, "Li Na");
    page.assert_accessible("report");
    page.click("a[href*='counted=answered'][href*='agent=li']");
    page.wait_for_text(DEADLINE, "Anna Meyer");
    page.assert_accessible("report-calls");
}

/// Opens the invitation link in `text` at a node, and sets the password.
fn accept_invitation(page: &mut Browser, node: &str, text: &str) {
    let (_, rest) = text.split_once("/invite#").expect("an invitation link");
    let secret: String = rest.chars().take_while(char::is_ascii_graphic).collect();
    page.open(&format!("{node}/invite#{secret}"));
    page.fill("#new-password", PASSWORD);
    page.fill("#repeat-password", PASSWORD);
    page.press("Enter");
    await_path(page, &["/agent", "/account"]);
}

fn log_out(page: &mut Browser) {
    page.click("#who");
    page.click("#log-out");
    await_path(page, &["/login"]);
}

fn await_path(page: &mut Browser, paths: &[&str]) {
    eventually(DEADLINE, &format!("the browser is at {paths:?}"), || {
        let path = page.eval("location.pathname");
        paths.iter().any(|expected| path == *expected).then_some(())
    });
}

fn wait_for_softphone_audio(page: &mut Browser) {
    eventually(DEADLINE, "the softphone receives audio", || {
        page.eval("document.getElementById('heard').value").as_f64().filter(|level| *level > 0.02)
    });
}

/// Builds a CLI command that authenticates only with this user's stored login.
fn cli(cluster: &Cluster, user: &str, line: &str) -> Command {
    let mut command = binaries::strowger();
    command.env("XDG_CONFIG_HOME", cluster.dir().join(user)).env("LC_ALL", "C.UTF-8").args(line.split(' '));
    command
}

/// The output of `NOUN list` as the supervisor; null if the command fails.
fn list(cluster: &Cluster, noun: &str) -> Value {
    let (_, out, _) = binaries::run(&mut cli(cluster, "sue", &format!("--json {noun} list")));
    serde_json::from_str(&out).unwrap_or_default()
}

fn send_and_expect(terminal: &mut Terminal, keys: &str, expected: &str) {
    terminal.send(keys);
    let found = terminal.wait(DEADLINE, |text| text.contains(expected));
    assert!(found.is_some(), "{expected}:\n{}", terminal.text());
}

//! The desktop in the shipped languages, in Chromium.

use std::time::Duration;

use serde_json::json;
use strowger_tests::browser::{self, Browser};
use strowger_tests::chat::Visitor;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use super::shift::{await_state, open_desktop};
use crate::conversation::email::provider::Provider;
use crate::conversation::email::{ACCOUNT, PASSWORD, configure};

const CHAT: &str = "[[chat]]\nname = 'web'\nqueue = 'main'\norigins = ['http://127.0.0.1:8099']\n";
/// The controls whose label is cut off, and the page if it scrolls sideways. List items abbreviate by design.
const CLIPPED: &str =
    "[document.documentElement, ...document.querySelectorAll('button:not(.item), [role=tab], label, h2, #state')]
    .filter((node) => node.clientWidth > 1 && node.scrollWidth > node.clientWidth + 1)
    .map((node) => node.id || node.textContent.slice(0, 40))";

/// Checks the current screen in every language, wide and narrow, and leaves it in German.
fn check_screen(page: &mut Browser, name: &str) {
    for language in ["en", "zh", "fr", "es", "pt", "de"] {
        page.select_language(language);
        for width in [400, 1366, 800] {
            page.resize((width, 700));
            assert_eq!(page.eval(CLIPPED), json!([]), "{name} in {language} at {width} px");
        }
    }
    for scheme in ["dark", "light"] {
        page.set_colour_scheme(scheme);
        page.assert_accessible(&format!("german-{name}-{scheme}"));
    }
}

fn await_focus(page: &mut Browser, id: &str) {
    eventually(DEADLINE, &format!("#{id} has the focus"), || {
        (page.eval("document.activeElement.id") == id).then_some(())
    });
}

fn accept_and_reply(page: &mut Browser, question: &str, answer: &str) {
    page.wait_for_text_in(DEADLINE, ".offered", "Annehmen");
    page.shortcut("A");
    await_focus(page, "reply");
    page.wait_for_text_in(DEADLINE, "#transcript", question);
    page.press_each(answer);
    assert_eq!(page.eval("reply.getBoundingClientRect().bottom <= innerHeight"), true);
}

#[test]
#[ignore = "make test-long PART=browser"]
fn german_agent_works_by_keyboard_over_a_slow_link() {
    let Some(chromium) = browser::install() else {
        return;
    };
    browser::axe_source();
    let (cluster, provider) = Provider::start_on(Cluster::single);
    configure(&cluster, &format!("{CHAT}{ACCOUNT}{PASSWORD}"));
    let mut page = open_desktop(&cluster, &chromium);
    page.select_language("de");
    page.set_latency(Duration::from_millis(600));
    page.shortcut("i");
    await_state(&mut page, "Bereit (nur Text)");

    let mut visitor = Visitor::new(cluster.api(1).base(), 1);
    visitor.send_message("Wo bleibt mein Paket?");
    accept_and_reply(&mut page, "mein Paket", "Es kommt morgen.\n");
    visitor.read_until(|frame| frame["text"] == "Es kommt morgen.").expect("the reply arrives whole");
    page.wait_for_text_in(DEADLINE, "#transcript", "Es kommt morgen.");
    check_screen(&mut page, "chat");
    page.shortcut("C");

    let mail =
        |subject| format!("From: anna@example.org\nSubject: {subject}\nReferences: <root@example.org>\n\nGuten Tag\n");
    provider.deliver(mail("Bestellung 4711"));
    accept_and_reply(&mut page, "Guten Tag", "Wir haben ");
    provider.deliver(mail("STORNO 4711"));
    page.wait_for_text_in(DEADLINE, "#transcript", "STORNO 4711");
    page.press_each("storniert.");
    page.press_with_control("Enter");
    provider.expect_sent("Wir haben storniert.");
    page.wait_for_text_in(DEADLINE, "#transcript", "Wir haben storniert.");
    check_screen(&mut page, "email");
    page.shortcut("C");
    eventually(DEADLINE, "both are closed", || {
        cluster.api(1).list("/v1/interactions?state=closed").filter(|rows| rows.len() == 2)
    });

    let phone = Phone::new([127, 0, 0, 67].into(), "1001", &cluster.password("1001"), 440);
    phone.set_policy(Policy::Ring);
    assert_eq!(phone.register(cluster.service(0), 600), Some(200));
    let caller = Phone::new([127, 0, 0, 71].into(), "01020000010", "", 620);
    let call = caller.call(cluster.service(0), "4008");
    phone.incoming(0, DEADLINE).expect("the phone rings").answer();
    await_state(&mut page, "Im Gespräch");
    check_screen(&mut page, "call");
    page.shortcut("h");
    await_state(&mut page, "Gehalten");
    page.shortcut("x");
    call.ended(DEADLINE).expect("the agent hangs up");
    await_state(&mut page, "Nachbearbeitung");
}

//! E-mail in the agent desktop's inbox, in Chromium.

use strowger_tests::browser;
use strowger_tests::poll::DEADLINE;

use super::{ACCOUNT, PASSWORD, Provider, configure, mail};
use crate::desktop::shift::{open_desktop, open_desktop_in_state};

#[test]
#[ignore = "make test-long PART=browser"]
fn agent_sees_the_delivery_status_of_replies_and_new_mail() {
    let Some(chromium) = browser::install() else {
        return;
    };
    browser::axe_source();
    let (cluster, provider) = Provider::start();
    configure(&cluster, &format!("{ACCOUNT}{PASSWORD}"));
    provider.deliver(mail("rejected", "", "Where is my order"));
    let mut page = open_desktop(&cluster, &chromium);
    page.click("#do-sign_in");
    page.click("#accept");
    page.wait_for_text_in(DEADLINE, "#thread", "订单");
    page.fill("#reply", "It ships today");
    page.click("#send");
    page.wait_for_text_in(DEADLINE, "#transcript .error", "No such user");

    page.click("#do-compose");
    assert_eq!(page.select_dialog_field(), "rejected@example.org");
    page.type_text("anna@example.org");
    page.fill("#compose-subject", "Your order");
    page.fill("#compose-text", "It has shipped");
    page.assert_accessible("compose");
    page.click("#submit");
    assert_eq!(provider.expect_sent("It has shipped")["to"], "anna@example.org");
    page.wait_for_text_in(DEADLINE, "#sent", "E-mail · Sent");
    page.assert_accessible("email");

    page.click("#do-compose");
    page.fill("#compose-text", "Confidential");
    page.wait_for_text_in(DEADLINE, "dialog", "Saved");
    assert_eq!(page.eval("JSON.stringify([localStorage, sessionStorage]).includes('Confidential')"), false);
    let mut elsewhere = open_desktop_in_state(&cluster, &chromium, "Ready");
    elsewhere.click("#do-compose");
    super::eventually(DEADLINE, "the draft appears in another browser", || {
        (elsewhere.eval("document.getElementById('compose-text')?.value") == "Confidential").then_some(())
    });
}

#[test]
#[ignore = "make test-long PART=browser"]
fn drafts_and_unread_messages_are_not_lost() {
    let Some(chromium) = browser::install() else {
        return;
    };
    let (cluster, provider) = Provider::start_on(super::Cluster::single);
    configure(&cluster, &format!("{ACCOUNT}{PASSWORD}"));
    let thread = "References: <root@example.org>\n";
    provider.deliver(format!("From: anna@example.org\n{thread}\n{}", "Broken\n".repeat(200)));
    let mut page = open_desktop(&cluster, &chromium);
    page.click("#do-sign_in");
    page.click("#accept");
    let save =
        "fetch(`/v1/interactions/${sessionStorage.thread}/draft`, {method: 'PUT', body: JSON.stringify({text: 'TEXT'}),
        headers: {Authorization: `Bearer ${sessionStorage.token}`, 'Content-Type': 'application/json'}})";
    page.click("#reply");
    page.eval(&save.replace("TEXT", "Dear Anna"));
    super::eventually(DEADLINE, "the other tab's draft appears", || {
        (page.eval("reply.value") == "Dear Anna").then_some(())
    });
    let keystroke = "reply.value = 'x'; reply.dispatchEvent(new Event('input'))";
    page.eval(&format!("{keystroke}; {}", save.replace("TEXT", "We refund")));
    page.wait_for_text_in(DEADLINE, ".recovered", "We refund");

    page.eval("transcript.dispatchEvent(new Event('wheel'))");
    provider.deliver(format!("From: anna@example.org\n{thread}\nOne more thing\n"));
    page.wait_for_text_in(DEADLINE, "#unread-below", "new message");
    page.click("#thread-pending");
    page.wait_for_text(DEADLINE, "has a new message");
    page.click("#unread-below");
    super::eventually(DEADLINE, "the message is marked as read", || {
        (!page.text().contains("Show the new message")).then_some(())
    });
    page.click("#thread-pending");
    page.wait_for_text(DEADLINE, "· Pending");
}

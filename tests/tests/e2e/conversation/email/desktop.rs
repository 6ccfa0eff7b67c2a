//! E-mail in the agent desktop's inbox, in Chromium.

use strowger_tests::browser;
use strowger_tests::poll::DEADLINE;

use super::{ACCOUNT, PASSWORD, Provider, configure, mail};
use crate::desktop::shift::open_desktop;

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
    assert_eq!(page.eval("document.activeElement.value"), "rejected@example.org");
    page.eval("document.activeElement.select()");
    page.type_text("anna@example.org");
    page.fill("#compose-subject", "Your order");
    page.fill("#compose-text", "It has shipped");
    page.assert_accessible("compose");
    page.click("#submit");
    assert_eq!(provider.expect_sent("It has shipped")["to"], "anna@example.org");
    page.wait_for_text_in(DEADLINE, "#sent", "E-mail · Sent");
    page.assert_accessible("email");

    write_draft(&mut page);
    let first = super::expect_received(&cluster, "Where is my order");
    let id = super::field(&first, "interaction");
    assert_eq!(cluster.command(&["interaction", "delete", id, "--yes"]).0, 0);
    expect_no_draft(&mut page);

    write_draft(&mut page);
    page.eval("sessionStorage.user = 'another agent'");
    page.reload();
    expect_no_draft(&mut page);

    write_draft(&mut page);
    page.click("#who");
    page.click("#log-out");
    page.wait_for_text_in(DEADLINE, "dialog", "has not been sent");
    page.click("#choice-1");
    expect_no_draft(&mut page);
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

const HAS_DRAFT: &str = "JSON.stringify([localStorage, sessionStorage]).includes('Confidential')";

fn write_draft(page: &mut browser::Browser) {
    page.click("#do-compose");
    page.fill("#compose-text", "Confidential");
    page.press("Escape");
    assert_eq!(page.eval(HAS_DRAFT), true);
}

fn expect_no_draft(page: &mut browser::Browser) {
    super::eventually(DEADLINE, "the draft is deleted", || (page.eval(HAS_DRAFT) == false).then_some(()));
}

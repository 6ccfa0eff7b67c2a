//! E-mail in the agent desktop's inbox, in Chromium.

use strowger_tests::browser;

use super::{ACCOUNT, PASSWORD, Provider, SOON, configure, mail};
use crate::agent_page::page;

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
    let mut page = page(&cluster, &chromium);
    page.click("#do-sign_in");
    page.click("#accept");
    page.shows_in(SOON, "#thread", "订单");
    page.fill("#reply", "It ships today");
    page.click("#send");
    page.shows_in(SOON, "#transcript .error", "No such user");

    page.click("#do-compose");
    assert_eq!(
        page.run("document.activeElement.value"),
        "rejected@example.org"
    );
    page.run("document.activeElement.select()");
    page.type_text("anna@example.org");
    page.fill("#compose-subject", "Your order");
    page.fill("#compose-text", "It has shipped");
    page.assert_accessible("compose");
    page.click("#submit");
    assert_eq!(
        provider.expect_sent("It has shipped")["to"],
        "anna@example.org"
    );
    page.shows_in(SOON, "#sent", "E-mail · Sent");
    page.assert_accessible("email");
}

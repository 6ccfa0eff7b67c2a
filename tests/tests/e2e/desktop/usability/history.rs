//! Colleagues' conversations on the timeline and in History, and a script in a chat.

use serde_json::{Value, json};
use strowger_tests::browser::{self, Browser};
use strowger_tests::chat::Visitor;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

use super::{caller, desk_phone, post};
use crate::desktop::shift::page;

const PROMISE: &str = "We will refund 80 euros";

/// Returns the id of a closed e-mail conversation that no agent has handled.
fn write_to(cluster: &Cluster, customer: &Value, account: &str, subject: &str) -> String {
    let mail = json!({"account": account, "customer": customer, "to": "anna@example.com", "subject": subject, "text": PROMISE});
    post(cluster, "/v1/interactions", &mail);
    let rows = cluster.api(1).list(&format!("/v1/interactions?state=all&account={account}"));
    rows.expect("a list")[0]["id"].as_str().expect("an id").to_owned()
}

fn read_promise(page: &mut Browser, list: &str, id: &str) {
    page.shows_in(DEADLINE, list, "Broken pump");
    assert!(!page.text().contains("Overdue invoice"));
    page.click(&format!("{list} [value={id}]"));
    page.shows_in(DEADLINE, "dialog", PROMISE);
    page.press("Escape");
}

#[test]
#[ignore = "make test-long PART=browser"]
fn agent_reads_the_history_of_their_queues() {
    let Some(chromium) = browser::install() else {
        return;
    };
    browser::axe_source();
    let cluster = Cluster::start("desktop.toml");
    let customer = json!({"name": "Anna Meyer", "numbers": ["01020000010"]});
    let customer = post(&cluster, "/v1/customers", &customer)["id"].clone();
    let own = write_to(&cluster, &customer, "email:support", "Broken pump");
    let foreign = write_to(&cluster, &customer, "email:billing", "Overdue invoice");
    let mut page = page(&cluster, &chromium);
    page.resize((1366, 680));
    page.shortcut("i");
    let mut visitor = Visitor::new(cluster.api(1).base(), 1);
    visitor.say("Where is my money?");
    post(&cluster, &format!("{}/commands", visitor.path()), &json!({"type": "link", "customer": customer}));
    page.click(".offered .go");
    read_promise(&mut page, "#contacts", &own);
    follow_script(&cluster, &mut page, &mut visitor);
    page.shows_in(DEADLINE, "#today dd", "1");

    let (phone, caller) = (desk_phone(&cluster), caller());
    let _call = caller.call(cluster.service(1), "4008");
    phone.incoming(0, DEADLINE).expect("the phone rings").answer();
    page.shows_in(DEADLINE, "#today dd", "2");
    page.shows_in(DEADLINE, "#contacts", "order: yes");
    read_promise(&mut page, "#contacts", &own);
    page.shortcut("H");
    page.shows_in(DEADLINE, "#tool", "Web chat");
    page.type_text("refund");
    page.click("#this-customer");
    read_promise(&mut page, "#tool", &own);
    page.assert_accessible("history");

    let token = page.run("sessionStorage.token");
    let agent = cluster.api(1).with_token(token.as_str().expect("a token"));
    for path in [format!("/{foreign}/messages"), format!("?related={foreign}"), format!("/{own}/draft")] {
        let response = agent.get(&format!("/v1/interactions{path}"));
        assert_eq!(response.expect("a response").status, 404, "{path}");
    }
    for (path, body) in [("messages", json!({"text": "x", "note": true})), ("commands", json!({"type": "resume"}))] {
        let response = agent.post(&format!("/v1/interactions/{own}/{path}"), &body);
        assert_eq!(response.expect("a response").status, 404, "{path}");
    }
    let audit = cluster.command_list(&["audit", "--last", "100"]);
    for operation in ["interaction list", "interaction show", "search"] {
        assert!(
            audit.iter().map(Value::to_string).any(|line| line.contains(operation) && line.contains(&own)),
            "{operation}: {audit:?}"
        );
    }
}

fn follow_script(cluster: &Cluster, page: &mut Browser, visitor: &mut Visitor) {
    page.shows_in(DEADLINE, "#script", "Have you ordered");
    page.shortcut("1");
    eventually(DEADLINE, "the answer is stored", || {
        (cluster.api(1).get(&visitor.path()).ok()?.json["script"] == "order: yes").then_some(())
    });
    page.reload();
    page.click("#script-insert");
    page.assert_accessible("chat-script");
    page.click("#send");
    visitor.read_until(|frame| frame.to_string().contains("order number")).expect("the step's text");
    page.shows_in(DEADLINE, "#transcript", "Sent");
    page.click("#thread-close");
}

//! Viewing past conversations on the customer timeline and in the History tab, and following an agent script during a
//! chat.

use serde_json::{Value, json};
use strowger_tests::browser::{self, Browser};
use strowger_tests::chat::Visitor;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

use super::{caller, desk_phone, post};
use crate::desktop::shift::open_desktop;

const REFUND_TEXT: &str = "We will refund 80 euros";

/// Sends an outbound e-mail, and returns the id of its conversation, which is closed without any agent handling it.
fn send_email(cluster: &Cluster, customer: &Value, account: &str, subject: &str) -> String {
    let mail = json!({"account": account, "customer": customer, "to": "anna@example.com", "subject": subject, "text": REFUND_TEXT});
    post(cluster, "/v1/interactions", &mail);
    let rows = cluster.api(1).list(&format!("/v1/interactions?state=all&account={account}"));
    rows.expect("a list")[0]["id"].as_str().expect("an id").to_owned()
}

fn open_refund_email(page: &mut Browser, list: &str, id: &str) {
    page.wait_for_text_in(DEADLINE, list, "Broken pump");
    assert!(!page.text().contains("Overdue invoice"));
    page.click(&format!("{list} [value={id}]"));
    page.wait_for_text_in(DEADLINE, "dialog", REFUND_TEXT);
    page.press("Escape");
}

#[test]
#[ignore = "make test-long PART=browser"]
fn agent_sees_history_of_own_queues_only() {
    let Some(chromium) = browser::install() else {
        return;
    };
    browser::axe_source();
    let cluster = Cluster::start("desktop.toml");
    let customer = json!({"name": "Anna Meyer", "numbers": ["01020000010"]});
    let customer = post(&cluster, "/v1/customers", &customer)["id"].clone();
    let in_scope = send_email(&cluster, &customer, "email:support", "Broken pump");
    let out_of_scope = send_email(&cluster, &customer, "email:billing", "Overdue invoice");
    let mut page = open_desktop(&cluster, &chromium);
    page.resize((1366, 680));
    page.shortcut("i");
    let mut visitor = Visitor::new(cluster.api(1).base(), 1);
    visitor.send_message("Where is my money?");
    post(&cluster, &format!("{}/commands", visitor.path()), &json!({"type": "link", "customer": customer}));
    page.click(".offered .go");
    open_refund_email(&mut page, "#contacts", &in_scope);
    follow_script(&cluster, &mut page, &mut visitor);
    page.wait_for_text_in(DEADLINE, "#today dd", "1");

    let (phone, caller) = (desk_phone(&cluster), caller());
    let _call = caller.call(cluster.service(1), "4008");
    phone.incoming(0, DEADLINE).expect("the phone rings").answer();
    page.wait_for_text_in(DEADLINE, "#today dd", "2");
    page.wait_for_text_in(DEADLINE, "#contacts", "order: yes");
    open_refund_email(&mut page, "#contacts", &in_scope);
    page.shortcut("H");
    page.wait_for_text_in(DEADLINE, "#tool", "Web chat");
    page.type_text("refund");
    page.click("#this-customer");
    open_refund_email(&mut page, "#tool", &in_scope);
    page.assert_accessible("history");

    let token = page.eval("sessionStorage.token");
    let agent = cluster.api(1).with_token(token.as_str().expect("a token"));
    for path in [format!("/{out_of_scope}/messages"), format!("?related={out_of_scope}"), format!("/{in_scope}/draft")]
    {
        let response = agent.get(&format!("/v1/interactions{path}"));
        assert_eq!(response.expect("a response").status, 404, "{path}");
    }
    for (path, body) in [("messages", json!({"text": "x", "note": true})), ("commands", json!({"type": "resume"}))] {
        let response = agent.post(&format!("/v1/interactions/{in_scope}/{path}"), &body);
        assert_eq!(response.expect("a response").status, 404, "{path}");
    }
    let audit = cluster.command_list(&["audit", "--last", "100"]);
    for operation in ["interaction list", "interaction show", "search"] {
        assert!(
            audit.iter().map(Value::to_string).any(|line| line.contains(operation) && line.contains(&in_scope)),
            "{operation}: {audit:?}"
        );
    }
}

fn follow_script(cluster: &Cluster, page: &mut Browser, visitor: &mut Visitor) {
    page.wait_for_text_in(DEADLINE, "#script", "Have you ordered");
    page.shortcut("1");
    eventually(DEADLINE, "the answer is stored", || {
        (cluster.api(1).get(&visitor.path()).ok()?.json["script"] == "order: yes").then_some(())
    });
    page.reload();
    page.click("#script-insert");
    page.assert_accessible("chat-script");
    page.click("#send");
    visitor.read_until(|frame| frame.to_string().contains("order number")).expect("the step's text");
    page.wait_for_text_in(DEADLINE, "#transcript", "Sent");
    page.click("#thread-close");
}

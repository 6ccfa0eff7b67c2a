//! The conversations of a fixture, on every channel.

use serde_json::{Value, json};
use strowger_tests::api::Api;
use strowger_tests::chat::Visitor;

use super::{run_all, servers, wait_for};
use crate::compat::releases::fixture::{Fixture, send};

pub fn store(fixture: &Fixture, api: &Api) {
    fixture.write("fax.pbm", &format!("P4\n1728 20\n{}", "\0\0\0p".repeat(54 * 20)));
    fixture.run("ppm2tiff", "-R 196 fax.pbm fax.tiff");
    fixture.run("tiffset", "-s 282 204 fax.tiff");
    run_all(
        fixture,
        "fax send 84900 fax.tiff --wait
         interaction send email:support 'Your part has arrived.' --customer C1 --subject Order
         agent sign-in a3",
    );
    store_closed_chat(fixture, api);
    store_draft(fixture, api);
    let callback = json!({"type": "callback", "id": "callback", "number": "+861062340003"});
    request(&mut Visitor::new(api.base(), 2), &callback);
    fixture.cli("n1", "agent pause a3 --reason lunch");
    servers::deliver_concatenated_sms();
    wait_for(api, "interactions?channel=sms", "/0/id");
}

fn store_closed_chat(fixture: &Fixture, api: &Api) {
    api.get("/v1/agents/a3/inbox").expect("the inbox connects");
    let mut visitor = Visitor::new(api.base(), 1);
    visitor.send_message("我的订单在哪里?");
    let chat = wait_for_assignment(api, "chat");
    run_all(
        fixture,
        &format!(
            "interaction link {chat} --customer C2
             interaction reply {chat} 'It ships today.'
             interaction reply {chat} 'Asked twice.' --note
             interaction label {chat} --add delivery
             interaction close {chat} --outcome order"
        ),
    );
    visitor.read_until(|frame| frame["survey"].is_string());
    request(&mut visitor, &json!({"type": "survey", "id": "survey", "score": 5}));
    wait_for(api, &format!("summaries/{chat}"), "/text");
}

/// An open conversation with an attachment, a sent reply and an unsent one; and the draft of a new message.
fn store_draft(fixture: &Fixture, api: &Api) {
    let attachment = json!({"name": "order.txt", "media_type": "text/plain", "data": "NDcxMQ=="});
    let message = json!({"id": "m-1", "from": "user-17", "text": "My order", "attachments": [attachment]});
    let secret = fixture.read("site/shared.secret");
    send("POST", "/connectors/messenger/messages", Some(&secret), &message);
    let id = wait_for_assignment(api, "connector");
    fixture.cli("n1", &format!("interaction reply {id} 'One moment.'"));
    let token = fixture.cli("n1", "token create --role agent --agent a3 --name desk");
    let draft = json!({"id": "draft", "text": "Order 4711 is"});
    send("PUT", &format!("/v1/interactions/{id}/draft"), Some(&token), &draft);
    let draft = json!({"account": "email:support", "customer": "C1", "text": "Dear Ms Meyer,"});
    send("PUT", "/v1/agents/a3/draft", Some(&token), &draft);
}

fn wait_for_assignment(api: &Api, channel: &str) -> String {
    wait_for(api, &format!("interactions?channel={channel}&agent=a3"), "/0/id")
}

fn request(visitor: &mut Visitor, frame: &Value) {
    assert_eq!(visitor.request(frame).as_deref(), Some("ack"), "{frame}");
}

//! Twilio: opt-out signals, MMS, the validity period and errors in delivery receipts. The test in `gateways` runs these
//! scenarios on its own cluster.

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

use super::gateways::ORIGIN;
use super::{Smsc, cli, expect_alarm, expect_messages, send};
use crate::outbound::agentless::start_text_campaign;

pub(super) fn opt_outs_and_opt_ins(cluster: &Cluster, smsc: &Smsc) {
    let expect_listed = |number: &str, is_listed: bool| {
        eventually(DEADLINE, "the DNC list is updated", || {
            (cli(cluster, &["dnc", "list"]).to_string().contains(number) == is_listed).then_some(())
        });
    };
    let number = "+14155550110";
    for (id, body, signal, is_listed) in [
        ("SM1", "BAJA", "STOP", true),
        ("SM2", "ALTA", "START", false),
        ("SM3", "BAJA", "STOP", true),
        ("SM2", "ALTA", "START", true),
    ] {
        post(smsc, "inbound", &json!({ "From": number, "Body": body, "MessageSid": id, "OptOutType": signal }));
        expect_listed(number, is_listed);
    }
    let (_, _, error) = cluster.command(&["interaction", "send", "sms:main", "Hi", "--to", number]);
    assert!(error.contains("do-not-call"), "{error}");

    smsc.script_responses("+14155550111", &json!([[400, { "code": 21_610 }]]));
    send(cluster, "main", "+14155550111", "Hello");
    expect_listed("+14155550111", true);
    fail_by_receipt(cluster, smsc, "+14155550112", "21610");
    expect_listed("+14155550112", true);
}

pub(super) fn cancel_reply_to_a_second_number_is_not_an_opt_out(cluster: &Cluster, smsc: &Smsc) {
    let (number, second) = ("+14155550119", "+14155550199");
    let id = send(cluster, "main", number, "Keep or cancel?");
    post(smsc, "inbound", &json!({ "From": number, "To": second, "Body": "Cancel.", "MessageSid": "SM19" }));
    expect_messages(cluster, number, "sender", &["agent", "customer"]);
    assert_ne!(cli(cluster, &["interaction", "show", &id])["state"], "closed");
    cli(cluster, &["interaction", "reply", &id, "Cancelled"]);
    let sent = eventually(DEADLINE, "the reply is submitted", || smsc.submitted("Body", "Cancelled").pop());
    assert_eq!(sent["From"], second);
}

pub(super) fn media_become_attachments(cluster: &Cluster, smsc: &Smsc) {
    let number = "+14155550120";
    let mut form = json!({ "From": number, "Body": "Look", "MessageSid": "MM1" });
    for (index, name) in ["gone", "photo", "foreign", "huge"].iter().enumerate() {
        form[format!("MediaUrl{index}")] = json!(format!("{}/media/{name}", smsc.control.base()));
    }
    post(smsc, "inbound", &form);
    let message = expect_messages(cluster, number, "status", &["received"]).remove(0);
    let text = |value: &Value| value.as_str().expect("a string").to_owned();
    for expected in ["Look", "HTTP 400", "loopback or private address", "too large"] {
        assert!(text(&message["text"]).contains(expected), "{message}");
    }
    let file = &message["attachments"][0];
    assert_eq!(file["name"], "mms-2.png");
    let path = format!("/v1/interactions/{}/attachments/{}", text(&message["interaction"]), text(&file["id"]));
    assert_eq!(cluster.api(2).download(&path), Ok(b"picture".to_vec()));
}

pub(super) fn campaign_sms_expires_at_end_of_campaign_hours(cluster: &Cluster, smsc: &Smsc) {
    start_text_campaign(cluster, &["sms=main", "client=acme"], "Mobile,Name\n+4915123456701,Li\n");
    assert_eq!(request_to(smsc, "+4915123456701")["ValidityPeriod"], "36000");
    let day = jiff::Timestamp::now() + jiff::SignedDuration::from_hours(72);
    let span = format!("{}=09:00-17:00", day.strftime("%a")).to_lowercase();
    cli(cluster, &["site", "add", "hours", "later", &span]);
    cli(cluster, &["site", "set", "campaign.news.hours=later", "campaign.news.local_hours=false"]);
    cli(cluster, &["hours", "open", "later", "--for", "1h"]);
    cli(cluster, &["task", "add", "news", "--number", "+4915123456702", "--set", "name=Wu"]);
    let request = request_to(smsc, "+4915123456702");
    let seconds = request["ValidityPeriod"].as_str().and_then(|text| text.parse::<u32>().ok());
    assert!(matches!(seconds, Some(3_400..=3_600)), "{request}");
}

pub(super) fn failure_receipt_pauses_the_account(cluster: &Cluster, smsc: &Smsc) {
    fail_by_receipt(cluster, smsc, "+14155550130", "30034");
    send(cluster, "main", "+14155550131", "Hello");
    expect_alarm(cluster, "carrier error 30034");
    expect_messages(cluster, "+14155550131", "status", &["queued"]);
    send(cluster, "main", "+14155550132", "Hello");
    cli(cluster, &["job", "retry", "--target", "sms:main", "--state", "pending"]);
    expect_messages(cluster, "+14155550131", "status", &["sent"]);
    expect_messages(cluster, "+14155550132", "status", &["queued"]);
    let probe = request_to(smsc, "+14155550131");
    post(smsc, "receipt", &json!({ "MessageSid": probe["sid"], "MessageStatus": "delivered" }));
    expect_messages(cluster, "+14155550132", "status", &["sent"]);
}

fn fail_by_receipt(cluster: &Cluster, smsc: &Smsc, to: &str, code: &str) {
    send(cluster, "main", to, "Hello");
    expect_messages(cluster, to, "status", &["sent"]);
    let sid = request_to(smsc, to)["sid"].clone();
    post(smsc, "receipt", &json!({ "MessageSid": sid, "MessageStatus": "failed", "ErrorCode": code, "To": to }));
    expect_messages(cluster, to, "status", &["failed"]);
}

fn request_to(smsc: &Smsc, to: &str) -> Value {
    eventually(DEADLINE, "the request arrives", || {
        smsc.submitted("user", "twilio").into_iter().find(|request| request["To"] == to)
    })
}

fn post(smsc: &Smsc, route: &str, form: &Value) {
    let request = json!({ "url": format!("{ORIGIN}/sms/main/{route}"), "form": form });
    assert_eq!(smsc.control.post("/signed", &request).expect("a response").json, 200);
}

//! SMS through HTTP gateways: Kannel, the Twilio preset, and a generic gateway configured with a JSON template.

use std::net::TcpStream;
use std::process::Command;

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::ports::free_port;
use strowger_tests::process::Process;

use super::{Smsc, expect_messages, install, send, start, texts};

pub(super) const ORIGIN: &str = "http://127.0.0.2:8080";
/// The SHA-256 of the password.
const TOKEN: &str = "3de9273e88d1153033fccc7574cc168a51022a55738bff6727ae581e8c19380f";
const SPECIAL_CHARS: &str = "a&b=c \"+\" %d {to}\n中文";
const TEMPLATE: &str = r#"request = '{"to": ["{digits}"], "text": "{text}", "notify": "{receipt_url}"}'
fields = {from = "sms.msisdn", text = "sms.body", sent_id = "messages.0.id"}"#;

#[test]
fn gateways_send_receive_and_report_delivery() {
    install("kannel");
    let mut port = 0;
    let (cluster, smsc) = start(|smsc| {
        // The port must be reserved here: only inside this closure is the test in the cluster's network namespace.
        port = free_port();
        let (common, mock) = (format!("user = 'pbx'\ninside = true\ncallback_url = '{ORIGIN}'"), smsc.control.base());
        vec![
            ("kannel", format!("{common}\nprotocol = 'kannel'\nurl = 'http://127.0.0.1:{port}/cgi-bin/sendsms'")),
            ("main", format!("{common}\nprotocol = 'twilio'\nurl = '{mock}/twilio'")),
            ("json", format!("{common}\nprotocol = 'http'\nurl = '{mock}/json'\n{TEMPLATE}")),
        ]
    });
    assert_eq!(cluster.api(2).base(), ORIGIN);
    check_kannel(&cluster, &smsc, port);
    check_twilio(&cluster, &smsc);
    super::twilio::opt_outs_and_opt_ins(&cluster, &smsc);
    super::twilio::cancel_reply_to_a_second_number_is_not_an_opt_out(&cluster, &smsc);
    super::twilio::media_become_attachments(&cluster, &smsc);
    check_json_template(&cluster, &smsc);
    errors_are_scoped_to_message_or_account(&cluster, &smsc);
    super::twilio::campaign_sms_expires_at_end_of_campaign_hours(&cluster, &smsc);
    super::twilio::failure_receipt_pauses_the_account(&cluster, &smsc);
}

fn check_kannel(cluster: &Cluster, smsc: &Smsc, port: u16) {
    let (number, long) = ("+8613800138000", SPECIAL_CHARS.repeat(5));
    let (path, box_port) = (cluster.site_dir().join("kannel.conf"), free_port());
    let config = include_str!("../../../../fixtures/kannel.conf")
        .replace("@ADMIN@", &free_port().to_string())
        .replace("@BOX@", &box_port.to_string())
        .replace("@SEND@", &port.to_string())
        .replace("@SMSC@", &smsc.port)
        .replace("@ORIGIN@", ORIGIN)
        .replace("@TOKEN@", TOKEN);
    std::fs::write(&path, config).expect("writable");
    let _boxes = [("/usr/sbin/bearerbox", box_port), ("/usr/sbin/smsbox", port)].map(|(binary, port)| {
        let mut command = Command::new(binary);
        command.args(["-v", "4"]).arg(&path);
        let process = Process::spawn(&command);
        eventually(DEADLINE, binary, || TcpStream::connect(("127.0.0.1", port)).ok());
        process
    });
    for (number, text, coding) in [("+8613800138001", "5€  @ ü+", 0), ("+8613800138002", "你好 😀", 8)] {
        smsc.deliver("kannel", number, json!({ "text": text, "data_coding": coding }));
        expect_messages(cluster, number, "text", &[text]);
    }
    send(cluster, "kannel", number, &long);
    expect_messages(cluster, number, "status", &["delivered"]);
    eventually(DEADLINE, "both parts arrive", || (texts(&smsc.submitted("to", number)).concat() == long).then_some(()));
}

fn check_twilio(cluster: &Cluster, smsc: &Smsc) {
    let number = "+14155550100";
    let post = |request: Value| smsc.control.post("/signed", &request).expect("a response").json;
    let url = format!("{ORIGIN}/sms/main/inbound");
    for (key, id, status) in [("guess", "SMa", 403), ("secret12", "SMb", 200), ("secret12", "SMb", 200)] {
        assert_eq!(
            post(
                json!({ "url": url, "key": key, "form": { "From": number, "Body": SPECIAL_CHARS, "MessageSid": id } })
            ),
            status
        );
    }
    expect_messages(cluster, number, "text", &[SPECIAL_CHARS]);
    send(cluster, "main", number, SPECIAL_CHARS);
    let request = eventually(DEADLINE, "the request arrives", || smsc.submitted("user", "twilio").pop());
    assert_eq!(
        ["To", "Body", "authorization"].map(|field| request[field].clone()),
        [number, SPECIAL_CHARS, "Basic cGJ4OnNlY3JldDEy"]
    );
    for status in ["delivered", "sent"] {
        assert_eq!(
            post(
                json!({ "url": request["StatusCallback"], "form": { "MessageSid": request["sid"], "MessageStatus": status } })
            ),
            200
        );
    }
    expect_messages(cluster, number, "status", &["received", "delivered"]);
}

fn check_json_template(cluster: &Cluster, smsc: &Smsc) {
    let (number, api) = ("+4915112345670", cluster.api(3).with_token("none"));
    let text = json!({ "id": 1, "sms": { "msisdn": 4_915_112_345_670_u64, "body": SPECIAL_CHARS } });
    for (token, body, status) in [("", &text, 403), (TOKEN, &json!({}), 400), (TOKEN, &text, 200)] {
        assert_eq!(api.post(&format!("/sms/json/inbound?token={token}"), body).expect("a response").status, status);
    }
    send(cluster, "json", number, SPECIAL_CHARS);
    let request = eventually(DEADLINE, "the request arrives", || smsc.submitted("user", "json").pop());
    assert_eq!((&request["to"], &request["text"]), (&json!(["4915112345670"]), &json!(SPECIAL_CHARS)));
    let path = request["notify"].as_str().and_then(|url| url.strip_prefix(ORIGIN)).expect("a receipt URL");
    api.post(path, &json!({ "id": request["sid"], "status": "EXPIRED" })).expect("a response");
    assert_eq!(expect_messages(cluster, number, "status", &["received", "failed"])[1]["error"], "expired");
}

fn errors_are_scoped_to_message_or_account(cluster: &Cluster, smsc: &Smsc) {
    let cases = [
        ("main", json!([400, { "code": 21_211, "message": "Invalid 'To' Phone Number" }]), "failed"),
        ("main", json!([201]), "unknown"),
        ("main", json!([400, { "code": 30_002, "message": "Suspended" }]), "sent"),
        ("main", json!([400, { "code": 21_408 }]), "sent"),
        ("json", json!([400, "<html>Bad Request</html>"]), "sent"),
        ("json", json!([400, { "error": "Invalid recipient" }]), "failed"),
        ("json", json!([500]), "unknown"),
        ("json", json!([200, { "error": "INSUFFICIENT_CREDIT" }]), "sent"),
    ];
    for (index, (account, response, status)) in cases.into_iter().enumerate() {
        let number = format!("+1415555020{index}");
        smsc.script_responses(&number, &json!([response, 0]));
        send(cluster, account, &number, "Hello");
        expect_messages(cluster, &number, "status", &[status]);
    }
}

//! The e-mail channel against Dovecot and aiosmtpd.

mod bulk;
mod complaint;
mod content;
mod delayed_mail;
mod desktop;
mod history_import;
pub mod provider;
mod recipients;
mod restore;
mod triage;

use serde_json::{Value, json};
use strowger_tests::channel_failover::{self, CUSTOMERS, Remote};
use strowger_tests::cluster::{Cluster, node_number};
use strowger_tests::poll::{DEADLINE, eventually};

use self::provider::Provider;
use crate::operations::http_proxy::apply;
use crate::outbound::agentless::{start_text_campaign, wait_for_task};

pub(crate) const ACCOUNT: &str = r#"
[[email]]
name = "support"
queue = "main"
address = "support@example.com"
display_name = "客服, Example"
imap = "imaps://127.0.0.1:1993"
smtp = "smtp://127.0.0.1:1587?tls=required"
ca_file = "mail.pem"
"#;
pub(crate) const PASSWORD: &str = "password_file = \"mail.secret\"\n";
const OAUTH: &str = r#"
[[credential]]
name = "mail"
applies_to = ["email:support"]
token_url = "http://127.0.0.1:1580/token"
client_id = "pbx"
secret_file = "mail.secret"
refresh_token_file = "mail.secret"
"#;

pub(crate) fn configure(cluster: &Cluster, sections: &str) {
    let (code, out, err) = apply(cluster, sections);
    assert_eq!(code, 0, "{out}{err}");
    if sections.contains("imap =") {
        // Mail that arrives before the first connection is imported in a different order.
        eventually(DEADLINE, "the mailbox is connected", || cluster.any_api().list("/v1/email-imports")?.pop());
    }
}

/// Builds a raw e-mail whose Message-ID is derived from the first line of `text`.
pub(crate) fn mail(from: &str, headers: &str, text: &str) -> String {
    let id = text.lines().next().unwrap_or_default().replace(' ', "-");
    format!(
        "From: {from}@example.org\nSubject: =?UTF-8?B?6K6i5Y2V?=\nMessage-ID: <{id}@example.org>\n{headers}\n{text}\n"
    )
}

pub(crate) fn field<'a>(value: &'a Value, name: &str) -> &'a str {
    value[name].as_str().unwrap_or_default()
}

fn messages(cluster: &Cluster) -> Vec<Value> {
    eventually(DEADLINE, "messages are listed", || channel_failover::messages(&cluster.any_api(), "email"))
}

/// Waits for the message that begins with `text` to reach a status.
pub(crate) fn expect_message(cluster: &Cluster, channel: &str, text: &str, status: &str) -> Value {
    eventually(DEADLINE, &format!("{text} is {status}"), || {
        let mut messages = channel_failover::messages(&cluster.any_api(), channel)?.into_iter();
        messages.find(|message| field(message, "text").starts_with(text) && message["status"] == status)
    })
}

fn expect_received(cluster: &Cluster, text: &str) -> Value {
    expect_message(cluster, "email", text, "received")
}

pub(crate) fn path(message: &Value, rest: &str) -> String {
    format!("/v1/interactions/{}{rest}", field(message, "interaction"))
}

pub(crate) fn post(cluster: &Cluster, path: &str, body: &Value) -> Value {
    let response = cluster.any_api().post(path, body).expect("a response");
    assert!(response.status < 300, "{path}: {}", response.text);
    response.json
}

fn send(cluster: &Cluster, to: &str, text: &str) -> Value {
    let body = json!({"account": "email:support", "to": format!("{to}@example.org"), "subject": "News", "text": text});
    post(cluster, "/v1/interactions", &body)
}

/// Waits until the `connectors` check of `strowger doctor` reports `result`, and returns the check's detail text.
pub(crate) fn await_connector_check(cluster: &Cluster, result: &str) -> String {
    eventually(DEADLINE, &format!("connectors are {result}"), || {
        let checks: Vec<Value> = serde_json::from_str(&cluster.command(&["doctor", "--output", "json"]).1).ok()?;
        let check = checks.iter().find(|check| check["check"] == "connectors" && check["result"] == result)?;
        Some(field(check, "detail").to_owned())
    })
}

/// The scenarios share one cluster, because starting it takes longer than they do.
#[test]
fn mail_is_threaded_answered_and_sanitised() {
    let (cluster, provider) = Provider::start_on(Cluster::single);
    unsafe_accounts_are_rejected(&cluster);
    configure(&cluster, &format!("{ACCOUNT}{PASSWORD}auto_reply = \"Thank you\"\n"));
    auto_replies_do_not_loop(&cluster, &provider);
    replies_stay_in_their_conversation(&cluster, &provider);
    newsletter_replies_are_not_threaded_together(&cluster, &provider);
    delivery_failures_are_visible(&cluster, &provider);
    content::malformed_mail_does_not_block_later_mail(&cluster, &provider);
    content::images_and_originals_are_served(&cluster, &provider);
    content::bodies_are_decoded_and_sanitised(&cluster, &provider);
    campaign_sends_mail_until_recipient_unsubscribes(&cluster, &provider);
    assert_eq!(cluster.panics(), Vec::<Value>::new());
}

fn campaign_sends_mail_until_recipient_unsubscribes(cluster: &Cluster, provider: &Provider) {
    start_text_campaign(cluster, &["email=support", "subject=For {name}"], "E-Mail,Name\nLead@example.org,王伟\n");
    wait_for_task(cluster, "lead@example.org", |task| task["reached"] == true);
    let sent = provider.sent().into_iter().find(|message| field(message, "to").contains("lead@example.org"));
    assert_eq!(sent.expect("it was sent")["subject"], "For 王伟");
    provider.deliver(mail("lead", "", "Unsubscribe"));
    expect_received(cluster, "Unsubscribe");
    let (code, _, error) =
        cluster.command(&["task", "add", "news", "--set", "email=lead@example.org", "--set", "name=Li"]);
    assert!(code == 1 && error.contains("unsubscribed"), "{error}");
}

fn unsafe_accounts_are_rejected(cluster: &Cluster) {
    let account = format!("{ACCOUNT}{PASSWORD}");
    for (site, error) in [
        (ACCOUNT.to_owned(), "has no login"),
        (account.clone() + OAUTH, "both a password and a credential"),
        (account.replace("imaps://127.0.0.1", "imap://mail.invalid"), "not encrypted"),
        (account.replace("127.0.0.1:1587?tls=required", "mail.invalid"), "unencrypted"),
        (account.replace("\"support\"", "\"sales\"") + &account, "already imports"),
    ] {
        let (code, _, err) = apply(cluster, &site);
        assert!(code != 0 && err.contains(error), "{error}: {err}");
    }
}

fn auto_replies_do_not_loop(cluster: &Cluster, provider: &Provider) {
    for (from, headers, text) in [
        ("away", "Auto-Submitted: auto-replied\n", "on holiday"),
        ("shop", "Auto-Submitted: auto-generated\n", "new order"),
        ("list", "Precedence: bulk\n", "digest"),
        ("no-reply", "", "invoice"),
        ("robot", "", "unmarked 1"),
        ("robot", "", "unmarked 2"),
        ("form", "Reply-To: Person@example.org\nAuto-Submitted: no\n", "contact form"),
    ] {
        provider.deliver(mail(from, headers, text));
    }
    let sent = eventually(DEADLINE, "the last sender is acknowledged", || {
        Some(provider.sent()).filter(|sent| sent.iter().any(|message| message["to"] == "person@example.org"))
    });
    let sent: Vec<_> = sent.iter().map(|message| (field(message, "to"), field(message, "auto-submitted"))).collect();
    assert_eq!(sent, [("robot@example.org", "auto-replied"), ("person@example.org", "auto-replied")]);
    for (text, state) in [("on holiday", "closed"), ("new order", "waiting")] {
        let conversation = cluster.any_api().get(&path(&expect_received(cluster, text), "")).expect("a response");
        assert_eq!(conversation.json["state"], state, "{text}");
    }
}

fn replies_stay_in_their_conversation(cluster: &Cluster, provider: &Provider) {
    provider.deliver(mail("anna", "References: <root@example.org>\n", "first"));
    let first = expect_received(cluster, "first");
    let file = post(cluster, &path(&first, "/attachments?name=%E5%8D%95.txt&type=text/plain"), &json!(42));
    post(cluster, &path(&first, "/messages"), &json!({"text": "您好\n.\nBye", "attachments": [file["id"]]}));
    let reply = provider.expect_sent("您好\r\n.\r\nBye");
    assert_eq!(reply["from"], "\"客服, Example\" <support@example.com>");
    assert_eq!(reply["subject"], "Re: 订单");
    assert_eq!(reply["in-reply-to"], "<first@example.org>");
    assert_eq!(reply["references"], "<root@example.org> <first@example.org>");
    assert_eq!(reply["files"], json!({"单.txt": "3432"}));
    assert!(reply["auto-submitted"].is_null());

    let (parent, quote) = (format!("In-Reply-To: {}\n", field(&reply, "message-id")), field(&reply, "text"));
    let guessed = format!("[ref:{}-aaaaaaaaaa]", field(&first, "interaction"));
    let cases = [
        ("ANNA", parent.as_str(), "by parent", "", true),
        ("anna", "In-Reply-To: <y@z>\nReferences: <x@z>\n <first@example.org> <y@z>\n", "by ancestor", "", true),
        ("anna", "", "by token", quote, true),
        ("anna", "", "wrong token", guessed.as_str(), false),
        ("stranger", parent.as_str(), "forwarded", quote, false),
    ];
    for (from, headers, text, quote, _) in cases {
        provider.deliver(mail(from, headers, &format!("{text}\n{quote}")));
    }
    for (_, _, text, _, is_threaded) in cases {
        assert_eq!(expect_received(cluster, text)["interaction"] == first["interaction"], is_threaded, "{text}");
    }
}

fn newsletter_replies_are_not_threaded_together(cluster: &Cluster, provider: &Provider) {
    for reader in ["bob", "carol"] {
        provider.deliver(mail(reader, "References: <newsletter@example.com>\n", reader));
    }
    assert_ne!(expect_received(cluster, "bob")["interaction"], expect_received(cluster, "carol")["interaction"]);
}

fn delivery_failures_are_visible(cluster: &Cluster, provider: &Provider) {
    let cases = [("greylisted", "sent"), ("rejected", "failed"), ("unconfirmed", "unknown"), ("bouncing", "sent")];
    for (name, _) in cases {
        send(cluster, name, name);
    }
    for (name, status) in cases {
        expect_message(cluster, "email", name, status);
    }
    let original = provider.expect_sent("bouncing");
    provider.deliver(format!(
        "From: MAILER-DAEMON\nContent-Type: multipart/report; report-type=delivery-status; boundary=b\n\n\
         --b\n\nSorry\n--b\nContent-Type: message/delivery-status\n\nReporting-MTA: dns; example.org\n\n\
         Action: failed\nDiagnostic-Code: smtp; 552 mailbox\n full\n\
         --b\nContent-Type: text/rfc822-headers\n\nMessage-ID: {}\n--b--\n",
        field(&original, "message-id")
    ));
    assert_eq!(expect_message(cluster, "email", "bouncing", "failed")["error"], "bounced: smtp; 552 mailbox full");
    assert_eq!(provider.sent().iter().filter(|sent| sent["to"] == "unconfirmed@example.org").count(), 1);
}

#[test]
fn fetching_survives_outages_revoked_tokens_and_failover() {
    let (mut cluster, mut provider) = Provider::start();
    provider.deliver(mail("anna", "Date: 1 Jan 2001 00:00 +0000\n", "old and unread"));
    provider.store("cur/NAME:2,S", mail("anna", "", "history"));
    let account =
        ACCOUNT.replace("imaps://127.0.0.1:1993", "imap://127.0.0.1:1143?tls=required") + "start_date = 2000-01-01\n";
    configure(&cluster, &format!("{account}{OAUTH}"));
    expect_received(&cluster, "old and unread");

    provider.stop_imap();
    provider.store("cur/NAME:2,S", mail("anna", "", "read elsewhere"));
    assert!(await_connector_check(&cluster, "wrong").contains("email:support IMAP is failing"));

    // The node that takes over the connector must use the rotated refresh token.
    let actors = cluster.command_list(&["actor", "list"]);
    let actor = actors.iter().find(|actor| actor["kind"] == "connector").expect("listed");
    assert_eq!(actor["id"], "email:support");
    cluster.kill(node_number(&actor["node"]).expect("the actor has a node"));
    provider.run("rm tokens/*");
    provider.start_imap();
    expect_received(&cluster, "read elsewhere");
    send(&cluster, "anna", "by XOAUTH2");
    provider.expect_sent("by XOAUTH2");

    // A rebuilt mailbox has a new UIDVALIDITY, and its UIDs start again.
    provider.stop_imap();
    provider.run("rm Maildir/cur/* Maildir/dovecot-uidlist Maildir/dovecot*index*");
    provider.deliver(mail("anna", "", "read elsewhere"));
    provider.deliver(mail("anna", "", "renumbered"));
    provider.start_imap();
    post(&cluster, "/v1/actors/connector/email:support/crash", &json!({}));
    expect_received(&cluster, "renumbered");

    provider.store(".&W6JnDQ-/new/NAME", mail("anna", "", "other folder"));
    configure(&cluster, &format!("{account}folder = \"客服\"\n{OAUTH}"));
    expect_received(&cluster, "other folder");
    let texts: Vec<Value> = messages(&cluster).iter().map(|message| message["text"].clone()).collect();
    assert_eq!(texts, ["old and unread", "read elsewhere", "by XOAUTH2", "renumbered", "other folder"]);
    await_connector_check(&cluster, "fine");
}

impl Remote for Provider {
    fn send(&mut self, n: usize, text: &str) -> Result<(), String> {
        self.deliver(mail(&format!("customer{}", n % CUSTOMERS), "References: <root@example.org>\n", text));
        Ok(())
    }

    fn received(&mut self) -> Vec<String> {
        self.sent().iter().map(|sent| field(sent, "text").lines().take(1).collect()).collect()
    }
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn thousand_emails_survive_node_kills() {
    let (mut cluster, provider) = Provider::start();
    configure(&cluster, &format!("{ACCOUNT}{PASSWORD}"));
    channel_failover::run(&mut cluster, "email", provider);
}

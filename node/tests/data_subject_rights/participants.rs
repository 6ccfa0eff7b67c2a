//! Tests of e-mail conversations with several participants: addresses are masked, and a data export contains only that
//! participant's own data.

use super::*;

const ACCOUNT: &str = "
[[email]]
name = 'help'
queue = 'main'
address = 'help@shop.example'
smtp = 'smtp://SERVER'

[privacy]
supervisor = 'last 4'
";

async fn request_ok(bench: &Bench, method: &str, path: &str, body: Value) -> Value {
    let (status, value, text) = bench.request(method, path, Some(&body)).await;
    assert_eq!(status, 200, "{text}");
    value
}

#[tokio::test(flavor = "multi_thread")]
async fn participants_are_masked_and_exported_separately() {
    let bench = bench().await;
    let site = format!("{SITE}{}", ACCOUNT.replace("SERVER", &bench.address.to_string()));
    request_ok(&bench, "POST", "/v1/site", upload(&site, &[], false)).await;
    let cc_list = json!(["ben@b.example", "cleo@b.example"]);
    let mail = json!({"account": "email:help", "to": "anna@a.example", "cc": cc_list, "text": "your debts"});
    let first = request_ok(&bench, "POST", "/v1/interactions", mail).await;
    let id = text_at(&first, "/interaction");
    let change = Box::new(ConversationChange::Receive(InboundMessage {
        account: "email:help".into(),
        from: ConversationParty { address: "ben@b.example".to_owned(), ..ConversationParty::default() },
        content: MessageContent::text("in confidence\n> To: anna@a.example\n> your debts"),
        conversation: id.parse().ok(),
        ..InboundMessage::default()
    }));
    let tenant = bench.context.tenant();
    crate::privacy::propose(&bench, Command::Conversation { tenant, change }).await;

    let token = bench.token(json!({"role": "supervisor", "name": "sue"})).await;
    let [messages, draft] = ["messages", "draft"].map(|rest| format!("/v1/interactions/{id}/{rest}"));
    let reply = |cc: &[&str]| Some(json!({"text": "Hello", "cc": cc}));
    for (method, path, body, expected) in [
        ("POST", &messages, reply(&["****@b.example"; 2]), 200),
        ("POST", &messages, reply(&["****@b.example"]), 400),
        ("POST", &messages, reply(&["x@c.example\r\nBcc: y@c.example"]), 400),
        ("GET", &messages, None, 200),
        ("GET", &draft, None, 200),
        ("GET", &"/v1/search?q=confidence".to_owned(), None, 200),
    ] {
        let (status, _, text) = bench.request_as(Some(&token), method, path, body.as_ref()).await;
        assert!(status == expected && !text.contains("ben@") && !text.contains("anna@a"), "{status} {text}");
    }
    assert_eq!(bench.get(&messages).await[2]["cc"], cc_list);
    request_ok(&bench, "PUT", &draft, json!({"to": ["par"], "forward": 1})).await;
    let saved = bench.get(&draft).await;
    assert_eq!(json!([saved["to"], saved["forward"]]), json!([["par"], 1]));

    for (address, own, foreign) in
        [("ben@b.example", "in confidence", "your debts"), ("anna@a.example", "your debts", "in confidence")]
    {
        request_ok(&bench, "PUT", "/v1/customers/C1", json!({"name": "Berg", "fields": {"email": address}})).await;
        let data =
            String::from_utf8(read_entry(&mut bench.export_data(&bench.token).await, "data.json")).expect("text");
        assert!(data.contains(own) && !data.contains(foreign), "{data}");
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_sees_conversation_owner_name() {
    let bench = bench().await;
    let account = ACCOUNT.replace("SERVER", &bench.address.to_string());
    let site = format!("{SITE}[[agent]]\nid = 'a2'\nname = 'Ada'\nextension = '1002'\nqueues = ['main']\n{account}");
    request_ok(&bench, "POST", "/v1/site", upload(&site, &[], false)).await;
    let mail = json!({"account": "email:help", "to": "anna@a.example", "text": "Hello"});
    let first = request_ok(&bench, "POST", "/v1/interactions", mail).await;
    let path = format!("/v1/interactions/{}", text_at(&first, "/interaction"));
    request_ok(&bench, "POST", &format!("{path}/commands"), json!({"type": "assign", "agent": "a2"})).await;
    let token = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    let (_, view, text) = bench.request_as(Some(&token), "GET", &path, None).await;
    assert_eq!(view["owner_name"], "Ada", "{text}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn merge_lowers_stats_but_not_metric_counters() {
    let bench = bench().await;
    let site = format!("{SITE}{}", ACCOUNT.replace("SERVER", &bench.address.to_string()));
    request_ok(&bench, "POST", "/v1/site", upload(&site, &[], false)).await;
    for text in ["one", "two"] {
        let change = Box::new(ConversationChange::Receive(InboundMessage {
            account: "email:help".into(),
            from: ConversationParty { address: "anna@a.example".to_owned(), ..ConversationParty::default() },
            content: MessageContent::text(text),
            ..InboundMessage::default()
        }));
        let tenant = bench.context.tenant();
        crate::privacy::propose(&bench, Command::Conversation { tenant, change }).await;
    }
    let list = bench.get("/v1/interactions").await;
    let (source, target) = (text_at(&list, "/0/id"), text_at(&list, "/1/id"));
    for (id, command) in [
        (&source, json!({"type": "merge", "into": target})),
        (&target, json!({"type": "pending"})),
        (&target, json!({"type": "resume"})),
    ] {
        request_ok(&bench, "POST", &format!("/v1/interactions/{id}/commands"), command).await;
        assert_eq!(bench.get("/v1/figures?of=channel").await[0]["offered"], 1);
        let metrics = bench.request("GET", "/metrics", None).await.2;
        let offered = metrics.lines().find(|line| line.starts_with("strowger_conversations_offered_total"));
        assert!(offered.is_some_and(|line| line.ends_with(" 2")), "{offered:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn masked_agent_handles_email_in_rule_routed_queue() {
    let bench = bench().await;
    let account = ACCOUNT
        .replace("smtp =", "imap = 'imap://SERVER'\npassword_file = 'mail.secret'\nsmtp =")
        .replace("SERVER", &bench.address.to_string())
        .replace("queue = 'main'", "queue = 'other'\nrules = [{subject = 'bill', queue = 'main'}]");
    let site = format!("{SITE}[[queue]]\nname = 'other'\n{account}agent = 'last 4'\n");
    request_ok(&bench, "POST", "/v1/site", upload(&site, &[("mail.secret", b"s3cret".as_slice())], false)).await;
    let customer = json!({"name": "Berg", "fields": {"email": "anna@a.example"}});
    request_ok(&bench, "PUT", "/v1/customers/C1", customer).await;
    let token = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    let agent = Some(token.as_str());
    let (status, _, text) = bench.request_as(agent, "POST", "/v1/desk/phone", None).await;
    assert!(status == 200 && !text.contains('*'), "{text}");

    let mail = json!({"account": "email:help", "to": "anna@a.example", "text": "Hello"});
    let (status, first, text) = bench.request_as(agent, "POST", "/v1/interactions", Some(&mail)).await;
    assert_eq!(status, 200, "{text}");
    let id = text_at(&first, "/interaction");
    let path = format!("/v1/interactions/{id}");
    assert_eq!(bench.get(&path).await["queue"], "main");
    let change = Box::new(ConversationChange::Receive(InboundMessage {
        account: "email:help".into(),
        from: ConversationParty { address: "anna@a.example".to_owned(), ..ConversationParty::default() },
        content: MessageContent::text("One more thing"),
        conversation: id.parse().ok(),
        ..InboundMessage::default()
    }));
    let tenant = bench.context.tenant();
    crate::privacy::propose(&bench, Command::Conversation { tenant, change }).await;
    let link = json!({"type": "link", "customer": "C1"});
    for command in [link, json!({"type": "assign", "agent": "a1"})] {
        request_ok(&bench, "POST", &format!("{path}/commands"), command).await;
    }
    let (_, desk, text) = bench.request_as(agent, "GET", &format!("{path}/desk"), None).await;
    assert_eq!(text_at(&desk, "/card/customer/fields/email"), "****@a.example", "{text}");

    for (seen, expected) in [(1, 409), (2, 200)] {
        let (path, close) = (format!("{path}/commands?seen={seen}"), json!({"type": "close"}));
        let (status, _, text) = bench.request_as(agent, "POST", &path, Some(&close)).await;
        assert_eq!(status, expected, "{text}");
    }
    bench.context.stop.cancel();
}

//! An e-mail campaign sent through an SMTP relay that has its own credentials, enforces a sending quota and rewrites
//! Message-IDs.

use strowger_tests::poll::DEADLINE;

use super::*;

const RELAY: &str = r#"smtp_user = "relay"
smtp_password_file = "relay.secret"
unsubscribe_url = "https://pbx.example"
"#;

#[test]
fn campaign_survives_a_quota_and_suppresses_bounces_and_unsubscribes() {
    let (cluster, provider) = Provider::start_on(Cluster::single);
    std::fs::write(cluster.site_dir().join("relay.secret"), "relay-key").expect("writable");
    configure(&cluster, &format!("{ACCOUNT}{PASSWORD}{RELAY}"));
    quota_pauses_the_campaign(&cluster, &provider);
    bounces_and_replies_match_rewritten_message_ids(&cluster, &provider);
    unsubscribe_tokens_suppress_their_recipient(&cluster, &provider);
}

fn is_suppressed(cluster: &Cluster, name: &str) -> bool {
    let address = format!("{name}@example.org");
    !cluster.command_list(&["dnc", "list", "--number", &address]).is_empty()
}

fn quota_pauses_the_campaign(cluster: &Cluster, provider: &Provider) {
    provider.run("echo 2 >quota");
    let rows: Vec<String> = ('a'..='h').map(|name| format!("{name}@example.org,{name}\n")).collect();
    let settings = ["email=support", "subject=News", "per_minute=1200"];
    start_text_campaign(cluster, &settings, &format!("E-Mail,Name\n{}", rows.concat()));
    let campaign = || cluster.any_api().list("/v1/campaigns")?.pop();
    let paused = eventually(DEADLINE, "the campaign shows the quota", || {
        campaign().filter(|campaign| field(campaign, "blocked_by").contains("550 5.4.5"))
    });
    assert_eq!([&paused["due"], &paused["done"]], [6, 2]);
    send(cluster, "deferred", "deferred");
    provider.run("rm quota");
    eventually(DEADLINE, "all recipients are reached", || campaign().filter(|campaign| campaign["reached"] == 8));
    assert_eq!(provider.sent().len(), 8);
    // The first rejection starts a new SMTP session.
    provider.run(r#"test "$(xargs <logins)" = 'relay relay'"#);
    await_connector_check(cluster, "fine");
    expect_message(cluster, "email", "deferred", "queued");
}

fn bounces_and_replies_match_rewritten_message_ids(cluster: &Cluster, provider: &Provider) {
    let sent = |name: &str, key: &str| field(&provider.expect_sent(&format!("Hello {name}")), key).to_owned();
    for (name, status, returned) in [
        ("a", "5.1.1", format!("Message-ID: <{}@relay.example>\n", sent("a", "queue_id"))),
        ("b", "5.2.2", format!("X-Microsoft-Original-Message-ID:\n {}\n", sent("b", "message-id"))),
        ("c", "5.7.1", format!("Message-ID: <other@relay.example>\n\n{}", sent("c", "text"))),
    ] {
        provider.deliver(format!(
            "From: MAILER-DAEMON\nContent-Type: multipart/report; report-type=delivery-status; boundary=b\n\n\
             --b\nContent-Type: message/delivery-status\n\n\
             Final-Recipient: rfc822; {name}@example.org\nAction: failed\nStatus: {status}\n\
             --b\nContent-Type: message/rfc822\n\n{returned}\n--b--\n"
        ));
        wait_for_task(cluster, &format!("{name}@example.org"), |task| task["reached"] != true);
        assert_eq!(is_suppressed(cluster, name), status == "5.1.1");
    }
    let parent = format!("In-Reply-To: <{}@relay.example>\n", sent("d", "queue_id"));
    provider.deliver(mail("d", &parent, "interested"));
    assert_eq!(expect_received(cluster, "interested")["seq"], 2);
}

fn unsubscribe_tokens_suppress_their_recipient(cluster: &Cluster, provider: &Provider) {
    let target = |text: &str, prefix: &str| {
        let sent = provider.expect_sent(text);
        assert_eq!(sent["list-unsubscribe-post"], "List-Unsubscribe=One-Click");
        let mut targets = field(&sent, "list-unsubscribe").split(['<', '>']);
        targets.find_map(|target| target.strip_prefix(prefix)).expect(prefix).to_owned()
    };
    let (link, anonymous) = (target("Hello e", "https://pbx.example"), cluster.any_api().with_token("none"));
    let click = |link: &str| anonymous.post(link, &json!({})).expect("a response").status;
    assert!(anonymous.get(&link).expect("a response").text.contains("<form"));
    assert_eq!(click(&format!("{link}x")), 404);
    assert!(!is_suppressed(cluster, "e"));
    assert_eq!([click(&link), click(&link)], [200, 200]);
    assert!(is_suppressed(cluster, "e"));

    let subject = target("Hello f", "mailto:support@example.com?subject=").replace("%20", " ");
    provider.deliver(format!("From: alias@example.org\nSubject: {subject}\n\nby mail\n"));
    expect_received(cluster, "by mail");
    assert!(is_suppressed(cluster, "f") && !is_suppressed(cluster, "alias"));
}

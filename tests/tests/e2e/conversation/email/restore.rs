//! A restored cluster resends no mail, and does not re-import the mail of erased people.

use serde_json::Value;
use strowger_tests::binaries;
use strowger_tests::channel_failover;
use strowger_tests::cluster::Cluster;
use strowger_tests::daemon::{Daemon, node_file, run_subcommand};
use strowger_tests::poll::{DEADLINE, eventually};

use super::provider::Provider;
use super::{ACCOUNT, PASSWORD, configure, expect_received, field, mail, start_text_campaign};

/// Waits until the SMTP server has accepted exactly one mail for each of these users.
fn expect_recipients(provider: &Provider, expected: &[&str]) {
    let sent =
        eventually(DEADLINE, "the mail is sent", || Some(provider.sent()).filter(|sent| sent.len() >= expected.len()));
    let users: Vec<&str> =
        sent.iter().filter_map(|message| field(message, "to").split(['<', '@']).rev().nth(1)).collect();
    assert_eq!(users, expected);
}

#[test]
fn restore_resends_no_mail_and_keeps_erasures() {
    let (mut cluster, provider) = Provider::start_on(Cluster::single);
    configure(&cluster, &format!("{ACCOUNT}{PASSWORD}auto_reply = \"Thank you\"\n"));
    start_text_campaign(&cluster, &["email=support", "subject=News"], "E-Mail,Name\nlead@example.org,Li\n");
    expect_recipients(&provider, &["lead"]);
    provider.deliver(mail("no-reply", "", "before the backup"));
    expect_received(&cluster, "before the backup");

    let dir = tempfile::tempdir().expect("a directory");
    let [first, second, key] = ["first", "second", "key"].map(|name| dir.path().join(name).display().to_string());
    let succeed = |(code, out, err): (i32, String, String)| {
        assert_eq!(code, 0, "{out}{err}");
        out
    };
    let old_cli = |command: &str| succeed(cluster.command(&Vec::from_iter(command.split(' '))));
    old_cli("campaign pause news");
    old_cli("task add news --set email=once@example.org --set name=Wu");
    succeed(run_subcommand("backup", &cluster.node_file(1), &["--to", &first, "--key-to", &key]));
    old_cli("campaign resume news");
    expect_recipients(&provider, &["lead", "once"]);
    provider.deliver(mail("anna", "", "forget me"));
    provider.deliver(mail("bob", "", "where is my order"));
    expect_recipients(&provider, &["lead", "once", "anna", "bob"]);
    succeed(cluster.command(&["customer", "erase", "--email", "anna@example.org", "--yes"]));
    succeed(run_subcommand("backup", &cluster.node_file(1), &["--to", &second]));
    cluster.terminate(1);

    let file = node_file(&dir.path().join("restored"), 1);
    succeed(run_subcommand("restore", &file, &["--from", &first, "--key", &key, "--erased", &second]));
    let node = Daemon::run(&file, 1);
    let api = node.api();
    let cli = |command: &str| {
        let token = file.with_file_name("data/admin.token");
        binaries::run(cluster.client().env("STROWGER_TOKEN_FILE", token).args(command.split(' ')))
    };
    let texts = || Value::from(channel_failover::messages(&api, "email").unwrap_or_default()).to_string();
    let status = succeed(cli("restore status"));
    assert!(status.contains("campaign:news") && status.contains("email:support"), "{status}");
    eventually(DEADLINE, "the alarm is raised", || cli("alarm list").1.contains("SW0480").then_some(()));
    succeed(cli("task add news --set email=late@example.org --set name=Lu"));
    assert_eq!(cli("restore resume email:sales").0, 3);
    assert!(!texts().contains("where is my order"));

    succeed(cli("restore resume email:support"));
    let imported = eventually(DEADLINE, "Bob's mail is re-imported", || {
        Some(texts()).filter(|all| all.contains("may have been answered"))
    });
    assert!(imported.contains("where is my order") && !imported.contains("forget me"), "{imported}");
    // The outbox is ordered, so a resent mail would precede this auto-reply.
    provider.deliver(mail("carl", "", "after the restore"));
    expect_recipients(&provider, &["lead", "once", "anna", "bob", "carl"]);
    succeed(cli("restore resume all"));
    succeed(cli("campaign resume news"));
    expect_recipients(&provider, &["lead", "once", "anna", "bob", "carl", "late"]);
    eventually(DEADLINE, "the alarm clears", || (!cli("alarm list").1.contains("SW0480")).then_some(()));
}

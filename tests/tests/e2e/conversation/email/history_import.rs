//! Connecting a mailbox that already contains old mail. The history import runs with mail rules enabled, and is
//! interrupted by a failover.

use strowger_tests::poll::DEADLINE;

use super::*;

const SETTINGS: &str = r#"auto_reply = "Thank you"
rules = [{from = "vip@*", priority = 50}]
"#;
const OLD_MAILS: usize = 100;

fn wait_for_import(cluster: &Cluster, predicate: impl Fn(&Value) -> bool) -> Value {
    eventually(3 * DEADLINE, "the import proceeds", || {
        cluster.any_api().list("/v1/email-imports")?.pop().filter(&predicate)
    })
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn old_mail_becomes_history_across_a_failover() {
    let (mut cluster, provider) = Provider::start();
    for n in 0..OLD_MAILS {
        let maildir_path = if n % 2 == 0 { "new/NAME" } else { "cur/NAME:2,S" };
        provider.store(
            maildir_path,
            mail(&format!("old{}", n % 10), "References: <root@example.org>\n", &format!("old {n}")),
        );
    }
    provider.run("touch -d '60 days ago' Maildir/new/* Maildir/cur/*");
    provider.store("new/NAME.recent", mail("anna", "Date: 1 Jan 2001 00:00 +0000\n", "recent"));
    provider.run("touch -d '2 days ago' Maildir/new/*.recent");
    provider.store("cur/NAME:2,T", mail("anna", "", "deleted"));
    provider.deliver(mail("anna", "Received: by mx.example.com; Mon, 1 Jan 2001 00:00:00 +0000\n", "migrated"));

    configure(&cluster, &format!("{ACCOUNT}{PASSWORD}{SETTINGS}"));
    assert_eq!(wait_for_import(&cluster, |progress| progress["state"] == "done")["skipped"], OLD_MAILS / 2 + 1);
    let notices = expect_received(&cluster, "recent")["notices"].to_string();
    assert!(notices.contains("arrived on"), "{notices}");
    assert_eq!(messages(&cluster).len(), 1);

    configure(&cluster, &format!("{ACCOUNT}{PASSWORD}{SETTINGS}import_history = true\n"));
    let actors = cluster.command_list(&["actor", "list"]);
    let actor = actors.iter().find(|actor| actor["kind"] == "connector").expect("listed");
    wait_for_import(&cluster, |progress| progress["imported"] != 0);
    cluster.kill(node_number(&actor["node"]).expect("the actor has a node"));
    provider.deliver(mail("pills", "X-Spam-Flag: YES\n", "cheap"));
    provider.deliver(mail("vip", "", "urgent"));
    // The message "recent" has no `Received` header, so the history import takes its age from its `Date` header.
    let done = wait_for_import(&cluster, |progress| progress["state"] == "done");
    assert_eq!(json!([done["imported"], done["expired"], done["failed"]]), json!([OLD_MAILS, 2, 0]));

    for (text, name, expected) in [
        ("urgent", "priority", json!(50)),
        ("cheap", "close_reason", json!("spam")),
        ("old 0", "close_reason", json!("imported")),
        ("old 0", "messages", json!(OLD_MAILS / 10)),
    ] {
        let conversation = cluster.any_api().get(&path(&expect_received(&cluster, text), ""));
        assert_eq!(conversation.expect("a response").json[name], expected, "{text}");
    }
    assert_eq!(provider.expect_sent("Thank you")["to"], "vip@example.org");
    assert_eq!(provider.sent().len(), 1);
}

//! Mail that the IMAP server temporarily fails to return is imported once it becomes available.

use strowger_tests::poll::DEADLINE;

use super::*;

#[test]
fn withheld_mail_arrives_late_and_deleted_mail_stays_deleted() {
    let (cluster, provider) = Provider::start_on(Cluster::single);
    let _proxy = provider.start_proxy();
    provider.store("cur/NAME:2,S", mail("anna", "", "history"));
    provider.deliver(mail("anna", "", "throttled"));
    provider.run("touch throttle empty-3 hidden-4");
    let account = ACCOUNT.replace("imaps://127.0.0.1:1993", "imap://127.0.0.1:1144");
    configure(&cluster, &format!("{account}{PASSWORD}"));
    expect_received(&cluster, "throttled");
    provider.run("test ! -e too-early -a ! -e throttle");

    for text in ["empty", "hidden", "deleted"] {
        provider.deliver(mail(text, "", text));
    }
    let deleted = path(&expect_received(&cluster, "deleted"), "");
    assert_eq!(cluster.any_api().delete(&deleted).expect("a response").status, 200);
    let has_alarm = || {
        let alarms = cluster.any_api().list("/v1/alarms")?;
        Some(alarms.iter().any(|alarm| alarm["code"] == "SW1020"))
    };
    eventually(DEADLINE, "SW1020 is raised", || has_alarm().filter(|is_raised| *is_raised));
    assert_eq!(messages(&cluster).len(), 1);

    // Crash the connector actor, so that it has to resume from its stored cursor alone.
    post(&cluster, "/v1/actors/connector/email:support/crash", &json!({}));
    provider.run("rm empty-3 hidden-4");
    provider.deliver(mail("anna", "", "last"));
    for text in ["empty", "hidden", "last"] {
        expect_received(&cluster, text);
    }
    assert_eq!(messages(&cluster).len(), 4);
    eventually(DEADLINE, "SW1020 clears", || has_alarm().filter(|is_raised| !is_raised));
}

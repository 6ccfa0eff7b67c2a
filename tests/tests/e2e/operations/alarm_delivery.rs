//! Alarms reach operators as events and e-mail, and can be acknowledged.

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

use crate::voicemail::mailboxes::mail_server;

const NODE_DOWN: &str = "SW0614";
const NO_QUORUM: &str = "SW0605";

fn acknowledged_by(cluster: &Cluster, node: u64) -> Option<Value> {
    let mut alarms = cluster.api(node).list("/v1/alarms")?.into_iter();
    Some(alarms.find(|alarm| alarm["code"] == NODE_DOWN)?["acknowledged_by"].take())
}

#[test]
fn alarms_are_emitted_mailed_and_acknowledged() {
    let mut mailbox = None;
    let mut cluster = Cluster::start_with_env("basic.toml", |_| {
        let (server, messages) = mail_server();
        mailbox = Some(messages);
        let settings = [("SERVER", server.as_str()), ("FROM", "pbx@example.com"), ("ALARMS_TO", "ops@example.com")];
        settings.map(|(key, value)| (format!("STROWGER__MAIL__{key}"), value.to_owned())).into()
    });
    let mailbox = mailbox.expect("mail server started");
    let await_event = |cluster: &Cluster, kind: &str, code: &str| {
        let mut events = eventually(DEADLINE, "the event stream", || cluster.api(1).events("0").ok());
        eventually(DEADLINE, kind, || {
            std::iter::from_fn(|| events.poll().ok()?).find(|event| event["type"] == kind && event["code"] == code)
        })
    };
    assert_ne!(cluster.command(&["alarm", "ack", NODE_DOWN]).0, 0, "the alarm is not active");
    cluster.kill(3);
    await_event(&cluster, "alarm.raised", NODE_DOWN);
    assert_eq!(cluster.command(&["alarm", "acknowledge", NODE_DOWN]).0, 0);
    await_event(&cluster, "alarm.acknowledged", NODE_DOWN);
    eventually(DEADLINE, "the acknowledgement is replicated", || {
        acknowledged_by(&cluster, 2).filter(|by| *by == json!("admin"))
    });

    cluster.kill(2);
    eventually(DEADLINE, "e-mail without quorum", || {
        mailbox.try_iter().find(|lines| lines.concat().contains(NO_QUORUM))
    });
    cluster.restart(2);
    cluster.restart(3);
    await_event(&cluster, "alarm.raised", NO_QUORUM);
    await_event(&cluster, "alarm.cleared", NODE_DOWN);
    cluster.kill(3);
    assert_eq!(eventually(DEADLINE, "the alarm recurs", || acknowledged_by(&cluster, 1)), Value::Null);
}

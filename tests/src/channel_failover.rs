//! The failover test of a text channel: 1,000 messages in each direction while the nodes are killed in turn.

use std::collections::BTreeMap;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::Duration;

use serde_json::{Value, json};

use crate::api::Api;
use crate::cluster::Cluster;
use crate::poll::{DEADLINE, eventually, poll_until};

/// Messages in each direction.
pub const MESSAGES: usize = 1_000;
/// The number of senders.
pub const CUSTOMERS: usize = 20;
/// The number of messages between killing a node and restarting it, and between the restart and the next kill. Each
/// node is killed twice.
const PHASE: usize = 80;
/// Paces the messages, so that connector failover happens while traffic is still flowing.
const SEND_INTERVAL: Duration = Duration::from_millis(40);

/// The far end of a channel.
pub trait Remote: Send {
    /// Sends message `n` from customer `n % CUSTOMERS`. After an error it is called again with the same `n`.
    fn send(&mut self, n: usize, text: &str) -> Result<(), String>;

    /// The texts of all replies that have arrived, including repeats.
    fn received(&mut self) -> Vec<String>;
}

/// Asserts that every inbound message is stored once, and that every reply arrives once or is marked unknown.
pub fn run(cluster: &mut Cluster, channel: &str, mut remote: impl Remote) {
    let nodes = cluster.apis();
    std::thread::scope(|scope| {
        let (phase_ended, phases) = sync_channel(0);
        scope.spawn(|| exchange_messages(&nodes, channel, &mut remote, phase_ended));
        for (phase, ()) in (0_u64..).zip(phases) {
            let node = phase / 2 % 3 + 1;
            if phase % 2 == 0 {
                cluster.kill(node);
            } else {
                cluster.restart(node);
            }
        }
    });
    let mut stored = Vec::new();
    poll_until(4 * DEADLINE, || {
        std::thread::sleep(Duration::from_secs(1));
        stored = messages(&nodes[0], channel)?;
        stored.retain(|message| message["sender"] != "automatic");
        let is_pending = |message: &Value| message["status"] == "queued" || message["status"] == "sending";
        (stored.len() >= 2 * MESSAGES && !stored.iter().any(is_pending)).then_some(())
    });
    let mut statuses: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for message in &stored {
        let [text, status] = ["text", "status"].map(|field| message[field].as_str().expect(field));
        statuses.entry(text).or_default().push(status);
    }
    let (received, mut unknown) = (remote.received(), 0);
    for n in 0..MESSAGES {
        let (inbound, reply) = (format!("question {n}"), format!("reply {n}"));
        assert_eq!(statuses.get(inbound.as_str()), Some(&vec!["received"]), "{inbound}");
        let copies = received.iter().filter(|text| **text == reply).count();
        match (statuses.get(reply.as_str()).map(Vec::as_slice), copies) {
            (Some(["sent" | "delivered"]), 1) => {}
            (Some(["unknown"]), 0 | 1) => unknown += 1,
            (status, _) => panic!("{reply} is {status:?} and arrived {copies} times"),
        }
    }
    println!("{channel}: {MESSAGES} received once, {} sent once, {unknown} unknown", MESSAGES - unknown);
    assert!(unknown <= MESSAGES / 10, "only replies in flight may be unknown");
    assert_eq!(cluster.panics(), Vec::<Value>::new());
}

/// All messages of a channel, oldest conversation first.
pub fn messages(api: &Api, channel: &str) -> Option<Vec<Value>> {
    let mut all = Vec::new();
    for id in conversations(api, channel)?.iter().rev() {
        all.extend(api.list(&format!("/v1/interactions/{id}/messages"))?);
    }
    Some(all)
}

fn conversations(api: &Api, channel: &str) -> Option<Vec<String>> {
    let rows = api.list(&format!("/v1/interactions?state=all&channel={channel}&limit=200"))?;
    rows.iter().map(|row| row["id"].as_str().map(str::to_owned)).collect()
}

fn exchange_messages(nodes: &[Api], channel: &str, remote: &mut impl Remote, phase_ended: SyncSender<()>) {
    let mut ids = Vec::new();
    for n in 0..MESSAGES {
        let inbound = format!("question {n}");
        eventually(4 * DEADLINE, &inbound, || remote.send(n, &inbound).ok());
        if n < CUSTOMERS {
            ids = eventually(4 * DEADLINE, "each customer has a conversation", || {
                conversations(&nodes[0], channel).filter(|ids| ids.len() > n)
            });
        }
        let path = format!("/v1/interactions/{}/messages", ids[n % ids.len()]);
        let reply = json!({"id": format!("reply-{n}"), "text": format!("reply {n}")});
        let mut rotation = nodes.iter().cycle().skip(n % nodes.len());
        eventually(4 * DEADLINE, &path, || {
            let response = rotation.next()?.post(&path, &reply).ok()?;
            assert!(!(400..500).contains(&response.status), "{}", response.text);
            (response.status < 300).then_some(())
        });
        // Skip the pause at the end of a phase, so that this reply is still in flight when the node is killed.
        match (n + 1) % PHASE {
            0 => phase_ended.send(()).expect("the test is running"),
            _ => std::thread::sleep(SEND_INTERVAL),
        }
    }
}

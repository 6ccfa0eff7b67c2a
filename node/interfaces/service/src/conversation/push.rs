//! Fans wake-ups out by topic, so that a commit wakes only the sockets and connectors that it concerns.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use strowger_actors::wake::WakeReader;
use strowger_model::conversation::WakeTopic;
use strowger_state::Wake;
use tokio::sync::watch;

/// The subscriptions of this node. Cheap to clone.
#[derive(Clone, Default)]
pub struct Subscriptions(Arc<Mutex<BTreeMap<WakeTopic, watch::Sender<()>>>>);

/// A subscription to one topic. Subscribe first and then read, so that no change is missed.
pub struct Subscription {
    subscriptions: Subscriptions,
    topic: WakeTopic,
    /// `None` only during `drop`.
    changes: Option<watch::Receiver<()>>,
}

impl Subscriptions {
    /// Subscribes to the changes from now on.
    pub fn subscribe(&self, topic: WakeTopic) -> Subscription {
        let changes = Some(self.0.lock().entry(topic.clone()).or_default().subscribe());
        Subscription { subscriptions: self.clone(), topic, changes }
    }

    /// Wakes a topic's subscribers for a change that is not in the log.
    pub(super) fn notify(&self, topic: &WakeTopic) {
        if let Some(sender) = self.0.lock().get(topic) {
            sender.send_replace(());
        }
    }

    /// Forwards wake-ups to subscribers. Never returns.
    pub async fn dispatch(self, mut reader: WakeReader) {
        loop {
            let wakes = reader.next().await;
            let topics = self.0.lock();
            for wake in wakes {
                let notify = |sender: &watch::Sender<()>| sender.send_replace(());
                match wake {
                    Wake::Conversation(topic) => topics.get(&topic).into_iter().for_each(notify),
                    _ => topics.values().for_each(notify),
                }
            }
        }
    }
}

impl Subscription {
    /// Waits until the topic may have changed. Cancel-safe.
    pub async fn changed(&mut self) {
        if let Some(changes) = &mut self.changes {
            // The sender outlives its receivers.
            let _ = changes.changed().await;
        }
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.changes = None;
        let mut topics = self.subscriptions.0.lock();
        if topics.get(&self.topic).is_some_and(watch::Sender::is_closed) {
            topics.remove(&self.topic);
        }
    }
}

//! Collects wake-ups from the thread that applies the log. Memory is bounded however slow the readers are, because
//! duplicate pending wake-ups are coalesced.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use strowger_state::{Wake, WakeSink};
use tokio::sync::{Notify, watch};

/// Maximum distinct pending wake-ups. Beyond that, they collapse into one `Wake::All`.
const PENDING_MAX: usize = 65_536;

/// Distributes wake-ups from `apply` to their consumers. Cheap to clone.
#[derive(Clone, Default)]
pub struct WakeHub {
    calls: Arc<WakeQueue>,
    watched: Arc<WakeQueue>,
    replicas: Arc<WakeQueue>,
    deletions: Arc<WakeQueue>,
    attachments: Arc<WakeQueue>,
    screen_pops: Arc<WakeQueue>,
    conversations: Arc<WakeQueue>,
    entities: Arc<WakeQueue>,
    phones: Arc<WakeQueue>,
    cluster: watch::Sender<u64>,
    site: watch::Sender<u64>,
    events: watch::Sender<u64>,
    deadline: watch::Sender<u64>,
}

#[derive(Default)]
struct WakeQueue {
    wakes: Mutex<BTreeSet<Wake>>,
    notify: Notify,
}

impl WakeQueue {
    fn reader(self: &Arc<Self>) -> WakeReader {
        WakeReader { queue: Arc::clone(self) }
    }

    fn add(&self, wake: Wake) {
        let mut pending = self.wakes.lock();
        let is_full = pending.len() >= PENDING_MAX;
        pending.insert(if is_full { Wake::All } else { wake });
    }
}

pub struct WakeReader {
    queue: Arc<WakeQueue>,
}

impl WakeHub {
    pub fn calls(&self) -> WakeReader {
        self.calls.reader()
    }

    pub fn watched_extensions(&self) -> WakeReader {
        self.watched.reader()
    }

    /// Wake-ups about recordings, for audio replication.
    pub fn replicas(&self) -> WakeReader {
        self.replicas.reader()
    }

    /// Wake-ups about recordings, for audio deletion.
    pub fn deletions(&self) -> WakeReader {
        self.deletions.reader()
    }

    pub fn attachments(&self) -> WakeReader {
        self.attachments.reader()
    }

    /// Wake-ups about calls that need a lookup in an external CRM.
    pub fn screen_pops(&self) -> WakeReader {
        self.screen_pops.reader()
    }

    /// Wake-ups about conversations, inboxes and outboxes.
    pub fn conversations(&self) -> WakeReader {
        self.conversations.reader()
    }

    /// Notified when nodes or service addresses may have changed.
    pub fn cluster(&self) -> watch::Receiver<u64> {
        self.cluster.subscribe()
    }

    /// Notified when a site was applied.
    pub fn site(&self) -> watch::Receiver<u64> {
        self.site.subscribe()
    }

    /// Notified when events were written.
    pub fn events(&self) -> watch::Receiver<u64> {
        self.events.subscribe()
    }

    /// Notified when the earliest deadline may have changed.
    pub fn deadline(&self) -> watch::Receiver<u64> {
        self.deadline.subscribe()
    }

    /// Wake-ups about agents, queues and trunks; `All` when their placement may have changed.
    pub(crate) fn entities(&self) -> WakeReader {
        self.entities.reader()
    }

    /// Wake-ups about probed extensions; `All` when their placement may have changed.
    pub(crate) fn phones(&self) -> WakeReader {
        self.phones.reader()
    }

    /// Sends a wake-up that does not come from `apply`.
    pub(crate) fn send(&self, wake: Wake) {
        self.dispatch([wake]);
    }

    fn dispatch(&self, wakes: impl IntoIterator<Item = Wake>) {
        let bump = |sender: &watch::Sender<u64>| sender.send_modify(|count| *count += 1);
        let queues = [
            &self.calls,
            &self.watched,
            &self.replicas,
            &self.deletions,
            &self.attachments,
            &self.screen_pops,
            &self.conversations,
            &self.entities,
            &self.phones,
        ];
        for wake in wakes {
            match wake {
                Wake::Cluster | Wake::Site(_) => {
                    bump(if wake == Wake::Cluster { &self.cluster } else { &self.site });
                    self.entities.add(Wake::All);
                    self.phones.add(Wake::All);
                }
                Wake::Events => bump(&self.events),
                Wake::Deadline => bump(&self.deadline),
                Wake::All => {
                    [&self.cluster, &self.site, &self.events, &self.deadline].into_iter().for_each(bump);
                    queues.iter().for_each(|queue| queue.add(Wake::All));
                }
                Wake::Call(_) => self.calls.add(wake),
                Wake::Presence(..) => self.watched.add(wake),
                Wake::Recording(_) => {
                    self.replicas.add(wake.clone());
                    self.deletions.add(wake);
                }
                Wake::Attachment(_) => self.attachments.add(wake),
                Wake::CrmLookup(_) => self.screen_pops.add(wake),
                Wake::Conversation(_) => self.conversations.add(wake),
                Wake::Agent(_) | Wake::Queue(_) | Wake::Trunk(_) => self.entities.add(wake),
                Wake::Phone(_) => self.phones.add(wake),
            }
        }
        // Notify last, so that a reader gets the calls of a failover in one batch.
        for queue in queues {
            if !queue.wakes.lock().is_empty() {
                queue.notify.notify_one();
            }
        }
    }
}

impl WakeReader {
    /// Waits until there are wake-ups, and takes all of them.
    pub async fn next(&mut self) -> BTreeSet<Wake> {
        loop {
            let notified = self.queue.notify.notified();
            let wakes = self.take();
            if !wakes.is_empty() {
                return wakes;
            }
            notified.await;
        }
    }

    /// Takes the pending wake-ups without waiting.
    pub fn take(&self) -> BTreeSet<Wake> {
        std::mem::take(&mut *self.queue.wakes.lock())
    }
}

impl WakeSink for WakeHub {
    fn wake(&mut self, wakes: Vec<Wake>) {
        self.dispatch(wakes);
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::ids::RecordingId;

    use super::*;

    #[test]
    fn recording_wakes_reach_all_readers_even_on_overflow() {
        let mut hub = WakeHub::default();
        let readers = [hub.replicas(), hub.deletions()];
        let wake = |id: u64| Wake::Recording(RecordingId(id));
        hub.wake(vec![wake(1)]);
        for reader in &readers {
            assert_eq!(reader.take(), BTreeSet::from([wake(1)]));
            assert!(reader.take().is_empty(), "the queue was drained");
        }
        hub.wake((0..).take(PENDING_MAX + 1).map(wake).collect());
        for reader in &readers {
            assert!(reader.take().contains(&Wake::All), "overflow becomes Wake::All");
        }
    }
}

//! Collects wake-ups from the thread that applies the log. Memory is bounded however slow the readers are, because
//! duplicate pending wake-ups are coalesced.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use strowger_state::{Wake, WakeSink};
use tokio::sync::{Notify, watch};

/// Maximum distinct pending wake-ups. Beyond that, they collapse into one `Wake::All`.
const WAITING_MAX: usize = 65_536;

/// Distributes wake-ups from `apply` to their consumers. Cheap to clone.
#[derive(Clone, Default)]
pub struct WakeHub {
    calls: Arc<Waiting>,
    watched: Arc<Waiting>,
    copies: Arc<Waiting>,
    deletions: Arc<Waiting>,
    attachments: Arc<Waiting>,
    cards: Arc<Waiting>,
    conversations: Arc<Waiting>,
    entities: Arc<Waiting>,
    phones: Arc<Waiting>,
    cluster: watch::Sender<u64>,
    site: watch::Sender<u64>,
    events: watch::Sender<u64>,
    deadline: watch::Sender<u64>,
}

#[derive(Default)]
struct Waiting {
    wakes: Mutex<BTreeSet<Wake>>,
    notify: Notify,
}

impl Waiting {
    fn reader(self: &Arc<Self>) -> WakeReader {
        WakeReader { waiting: Arc::clone(self) }
    }

    fn add(&self, wake: Wake) {
        let mut waiting = self.wakes.lock();
        let is_full = waiting.len() >= WAITING_MAX;
        waiting.insert(if is_full { Wake::All } else { wake });
    }
}

pub struct WakeReader {
    waiting: Arc<Waiting>,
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
        self.copies.reader()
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
        self.cards.reader()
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
            &self.copies,
            &self.deletions,
            &self.attachments,
            &self.cards,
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
                Wake::Watched(..) => self.watched.add(wake),
                Wake::Recording(_) => {
                    self.copies.add(wake.clone());
                    self.deletions.add(wake);
                }
                Wake::Attachment(_) => self.attachments.add(wake),
                Wake::Card(_) => self.cards.add(wake),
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
            let notified = self.waiting.notify.notified();
            let taken = self.take();
            if !taken.is_empty() {
                return taken;
            }
            notified.await;
        }
    }

    /// Takes the pending wake-ups without waiting.
    pub fn take(&self) -> BTreeSet<Wake> {
        std::mem::take(&mut *self.waiting.wakes.lock())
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
    fn no_reader_misses_a_recording_however_many_change() {
        let mut hub = WakeHub::default();
        let readers = [hub.replicas(), hub.deletions()];
        let wake = |id: u64| Wake::Recording(RecordingId(id));
        hub.wake(vec![wake(1)]);
        for reader in &readers {
            assert_eq!(reader.take(), BTreeSet::from([wake(1)]));
            assert!(reader.take().is_empty(), "the queue was drained");
        }
        hub.wake((0..).take(WAITING_MAX + 1).map(wake).collect());
        for reader in &readers {
            assert!(reader.take().contains(&Wake::All), "overflow becomes Wake::All");
        }
    }
}

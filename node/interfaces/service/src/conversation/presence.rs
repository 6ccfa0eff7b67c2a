//! Chat presence that is not written to the replicated log: heartbeats, typing indicators and the web page that each
//! visitor is on.
//!
//! Each node broadcasts what it observes to all others as hints. Hints expire unless they are repeated, so losing one
//! is harmless.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use strowger_cluster::ticker;
use strowger_model::conversation::{Participant, WakeTopic};
use strowger_model::encoding;
use strowger_model::ids::InteractionId;
use strowger_state::State;
use tokio::time::{Instant, sleep_until};

use crate::NodeContext;

/// The first byte of a presence message between nodes. Older versions drop messages with this tag.
const TAG: u8 = b'P';
/// Heartbeats and pages are batched for this long.
pub(super) const INTERVAL: Duration = Duration::from_secs(1);
/// How long a typing indicator lasts. Clients refresh it every 3 s.
const TYPING_TTL: Duration = Duration::from_secs(6);
/// An indicator is raised at most this often, which bounds the traffic between nodes.
const TYPING_INTERVAL_MIN: Duration = Duration::from_millis(250);
/// Keeps a message full of URLs below the transport's limit.
const HINTS_PER_MESSAGE: usize = 500;

/// Who is typing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Side {
    Visitor,
    Agent,
}

#[derive(Serialize, Deserialize)]
enum Hint {
    Heartbeat(Participant, Duration),
    Typing(InteractionId, Side, bool),
    Page(InteractionId, Page),
}

#[derive(Serialize, Deserialize)]
pub struct Page {
    pub url: String,
    /// True for a repeated report. It applies only on nodes that know no page yet, so that the page does not alternate
    /// between two open tabs.
    pub is_repeat: bool,
}

/// The presence hints received from all nodes. Never take the state lock while holding one of these locks.
#[derive(Default)]
pub struct Presence {
    /// When each heartbeat expires.
    heartbeats: Mutex<BTreeMap<Participant, Instant>>,
    /// Each indicator, and when it was last raised.
    typing: Mutex<BTreeMap<(InteractionId, Side), (bool, Instant)>>,
    pages: Mutex<BTreeMap<InteractionId, String>>,
    unsent_heartbeats: Mutex<BTreeMap<Participant, Duration>>,
    unsent_pages: Mutex<BTreeMap<InteractionId, Page>>,
}

impl Presence {
    /// Reports a participant as connected for the next `ttl`.
    pub fn heartbeat(&self, participant: Participant, ttl: Duration) {
        let mut unsent = self.unsent_heartbeats.lock();
        let longest = unsent.entry(participant).or_default();
        *longest = ttl.max(*longest);
    }

    pub fn report_page(&self, id: InteractionId, page: Page) {
        let mut unsent = self.unsent_pages.lock();
        if !page.is_repeat || !unsent.contains_key(&id) {
            unsent.insert(id, page);
        }
    }

    /// The visitor's last known page.
    pub fn page(&self, id: InteractionId) -> Option<String> {
        self.pages.lock().get(&id).cloned()
    }

    pub fn is_typing(&self, id: InteractionId, side: Side) -> bool {
        matches!(self.typing.lock().get(&(id, side)), Some((true, _)))
    }

    pub(super) fn is_alive(&self, participant: &Participant, now: Instant) -> bool {
        self.heartbeats.lock().get(participant).is_some_and(|expiry| now < *expiry)
    }

    pub(super) fn keep_alive(&self, participant: Participant, until: Instant) {
        let mut heartbeats = self.heartbeats.lock();
        let expiry = heartbeats.entry(participant).or_insert(until);
        *expiry = until.max(*expiry);
    }

    /// Stores a hint. If it changes a typing indicator or page, returns the chat and the side that changed.
    fn store(&self, hint: Hint, now: Instant) -> Option<(InteractionId, Side)> {
        match hint {
            Hint::Heartbeat(participant, ttl) => {
                self.keep_alive(participant, now + ttl);
                None
            }
            Hint::Typing(id, side, is_typing) => {
                let mut typing = self.typing.lock();
                let (is_shown, raised_at) = typing.entry((id, side)).or_insert((false, now));
                if is_typing {
                    *raised_at = now;
                }
                (std::mem::replace(is_shown, is_typing) != is_typing).then_some((id, side))
            }
            Hint::Page(id, Page { url, is_repeat }) => {
                let mut pages = self.pages.lock();
                if pages.get(&id).is_some_and(|current| is_repeat || *current == url) {
                    return None;
                }
                pages.insert(id, url);
                Some((id, Side::Visitor))
            }
        }
    }

    /// Drops expired hints and the pages of closed chats. Returns the indicators that have timed out.
    fn expire(&self, state: &State, now: Instant) -> Vec<(InteractionId, Side)> {
        self.heartbeats.lock().retain(|_, expiry| now < *expiry);
        self.pages.lock().retain(|id, _| state.conversations.contains_key(id));
        let mut ended = Vec::new();
        self.typing.lock().retain(|key, (is_shown, raised_at)| {
            let is_expired = *raised_at + TYPING_TTL <= now;
            ended.extend((is_expired && *is_shown).then_some(*key));
            !is_expired
        });
        ended
    }
}

/// Shows or hides a typing indicator on all nodes. Do not hold the state lock.
pub fn set_typing(context: &NodeContext, id: InteractionId, side: Side, is_typing: bool) {
    let last = context.presence.typing.lock().get(&(id, side)).copied();
    let is_due = match is_typing {
        true => last.is_none_or(|(_, raised_at)| raised_at.elapsed() >= TYPING_INTERVAL_MIN),
        false => matches!(last, Some((true, _))),
    };
    if is_due {
        publish(context, vec![Hint::Typing(id, side, is_typing)]);
    }
}

/// Handles a message from another node. Returns false if it is not a presence message.
pub fn receive(context: &NodeContext, body: &[u8]) -> bool {
    let hints: Option<Vec<Hint>> = body.strip_prefix(&[TAG]).and_then(|body| encoding::decode(body).ok());
    hints.map(|hints| accept(context, hints)).is_some()
}

/// Publishes this node's batches and expires hints. Never returns.
pub async fn run(context: Arc<NodeContext>) {
    let presence = &context.presence;
    loop {
        context.until(State::uses_chat).await;
        sleep_until(ticker::aligned_deadline(INTERVAL)).await;
        let ended = presence.expire(&context.state.read(), Instant::now());
        for (id, side) in ended {
            notify_other_side(&context, id, side);
        }
        let heartbeats = std::mem::take(&mut *presence.unsent_heartbeats.lock());
        let pages = std::mem::take(&mut *presence.unsent_pages.lock());
        let mut hints: Vec<Hint> =
            heartbeats.into_iter().map(|(participant, ttl)| Hint::Heartbeat(participant, ttl)).collect();
        hints.extend(pages.into_iter().map(|(id, page)| Hint::Page(id, page)));
        publish(&context, hints);
    }
}

/// The number and incarnation of each node that is up.
pub(super) fn live_nodes(context: &NodeContext) -> Vec<(u64, u64)> {
    let state = context.state.read();
    state.nodes.values().filter(|row| row.up).map(|row| (row.id.0, row.incarnation)).collect()
}

fn publish(context: &NodeContext, hints: Vec<Hint>) {
    for batch in hints.chunks(HINTS_PER_MESSAGE) {
        let mut body = vec![TAG];
        encoding::encode_into(batch, &mut body);
        for (node, _) in live_nodes(context) {
            if node != context.cluster.node()
                && let Err(error) = context.cluster.send(node, body.clone())
            {
                tracing::debug!(node, %error, "dropped chat presence hints");
            }
        }
    }
    accept(context, hints);
}

fn accept(context: &NodeContext, hints: Vec<Hint>) {
    let now = Instant::now();
    for hint in hints {
        if let Some((id, side)) = context.presence.store(hint, now) {
            notify_other_side(context, id, side);
        }
    }
}

fn notify_other_side(context: &NodeContext, id: InteractionId, changed: Side) {
    let topic = match changed {
        Side::Agent => Some(WakeTopic::Conversation(id)),
        Side::Visitor => {
            let state = context.state.read();
            state.conversations.get(&id).and_then(|row| row.assignee().cloned()).map(WakeTopic::Inbox)
        }
    };
    if let Some(topic) = topic {
        context.conversations.notify(&topic);
    }
}

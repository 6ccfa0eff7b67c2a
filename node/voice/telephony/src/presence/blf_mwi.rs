//! BLF and MWI notifier (NOTIFY, RFC 6665).
//!
//! Level-triggered: a NOTIFY is sent whenever the replicated state differs from what the subscriber was last sent. The
//! node that holds a subscription's service address is its notifier. After acquiring an address it notifies every
//! subscriber once, because it does not know what the previous holder sent.
//!
//! Notifications are not committed. Their CSeq is derived from the log index. It exceeds that of any previous notifier,
//! because an address is bound only after the log entry that assigned it to this node.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::Bound;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strowger_actors::wake::WakeHub;
use strowger_model::command::Command;
use strowger_model::ids::{Extension, LegId, NodeId, TenantKey};
use strowger_model::pbx::blf::BlfToggle;
use strowger_model::pbx::subscription::{Subscribe, SubscriptionKey, SubscriptionRow};
use strowger_model::time::TimeMs;
use strowger_model::voicemail::mailbox::VoicemailCounts;
use strowger_sip::dialog::Dialog;
use strowger_sip::endpoint::{Endpoint, RequestError};
use strowger_sip::message::{Response, Uri};
use strowger_sip::subscription::{
    EventPackage, Presence, SubscriptionState, WatchedDialog, dialog_info, message_summary, notify, presence_info,
};
use strowger_state::pbx::presence::{ExtensionActivity, ExtensionCall, ExtensionState};
use strowger_state::{State, Wake};
use strowger_supervisor::task;
use tracing::debug;

use super::subscriptions::dialog_of;
use crate::Shared;
use crate::legs::{self, NodeLegs};
use crate::registrar::bindings;

/// Reconciliation interval without a wake-up. It also paces retries to phones that lost their connection.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The interval while notifications are pending, or an address is still being bound.
const BACKLOG_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Notifications per batch. The rest follow after [`BACKLOG_POLL_INTERVAL`].
const NOTIFY_BATCH_SIZE: usize = 256;
/// Minimum interval between NOTIFYs of a subscription (RFC 4235 §3.10). Changes in between are coalesced.
const NOTIFY_INTERVAL_MIN: Duration = Duration::from_secs(1);
/// Timeout for committing the loss of a subscription. On failure, the NOTIFY is retried.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The state of an extension as shown to a subscriber.
#[derive(Clone, Debug, PartialEq, Eq)]
struct NotifyState {
    activity: ExtensionActivity,
    /// No phone of the extension is reachable.
    is_away: bool,
    /// DND is on; only presence shows it.
    is_dnd: bool,
    /// Set only for MWI subscriptions.
    messages: VoicemailCounts,
}

/// A subscription that this node serves.
struct ServedSubscription {
    /// The row at the time of the last NOTIFY.
    row: SubscriptionRow,
    /// The content of the last NOTIFY; `None` if the phone did not accept it.
    content: Option<NotifyState>,
    /// The CSeq of the last NOTIFY.
    cseq: u32,
    /// A NOTIFY is in flight, or was sent within the minimum interval.
    is_throttled: bool,
    /// The phone has dropped the subscription, or does not respond.
    is_lost: bool,
}

struct Notification {
    row: SubscriptionRow,
    /// The service address from which it is sent.
    address: IpAddr,
    /// `None` if the dialog's CSeq space is exhausted.
    cseq: Option<u32>,
    state: SubscriptionState,
    content: NotifyState,
    /// The phone may not have received the response to its SUBSCRIBE yet.
    is_first: bool,
}

/// The subscriptions to one extension.
type Watchers = BTreeMap<SubscriptionKey, ServedSubscription>;

/// The subscriptions that this node serves, by watched extension.
struct Notifier {
    shared: Arc<Shared>,
    served: Mutex<BTreeMap<TenantKey<Extension>, Watchers>>,
}

/// Sends the notifications that this node is responsible for. Never returns.
pub async fn run(shared: Arc<Shared>, wakes: WakeHub) {
    let served = Mutex::default();
    let notifier = Arc::new(Notifier { shared, served });
    let (mut watched, mut cluster) = (wakes.watched_extensions(), wakes.cluster());
    loop {
        let mut has_more = notifier.reconcile_all();
        let reconciled_at = Instant::now();
        loop {
            let interval = if has_more { BACKLOG_POLL_INTERVAL } else { POLL_INTERVAL };
            let has_any = !notifier.served.lock().is_empty() || !notifier.shared.state.read().subscriptions.is_empty();
            tokio::select! {
                woken = watched.next() => {
                    if woken.contains(&Wake::All) {
                        break;
                    }
                    let mut budget = NOTIFY_BATCH_SIZE;
                    for wake in woken {
                        if let Wake::Presence(tenant, extension) = wake {
                            has_more |= notifier.reconcile(&(tenant, extension), None, &mut budget);
                        }
                    }
                }
                _ = cluster.changed() => break,
                () = tokio::time::sleep_until((reconciled_at + interval).into()), if has_any => break,
            }
        }
    }
}

/// Sends the single NOTIFY of a state fetch (RFC 6665 §4.4.3).
pub async fn notify_once(shared: Arc<Shared>, request: Subscribe) {
    let Some(endpoint) = shared.endpoint() else {
        return;
    };
    let row = SubscriptionRow::new(request, 0, TimeMs::default());
    let watched = (row.tenant.clone(), row.watched.clone());
    let content = ExtensionView::new(&shared.state.read(), &watched, shared.node).content(&row);
    let notification = Notification {
        address: row.address,
        row,
        cseq: Some(1),
        state: SubscriptionState::Ended,
        content,
        is_first: true,
    };
    send(&shared, endpoint, &notification).await;
}

impl Notifier {
    /// Reconciles every watched extension. Returns true if notifications remain pending.
    fn reconcile_all(self: &Arc<Self>) -> bool {
        if !self.shared.cluster.lease_valid() {
            return true;
        }
        let mut watched: Vec<_> = self.served.lock().keys().cloned().collect();
        watched.extend(self.shared.state.read().watched_extensions().cloned());
        watched.sort_unstable();
        watched.dedup();
        let (mut budget, mut has_more) = (NOTIFY_BATCH_SIZE, false);
        for extension in &watched {
            has_more |= self.reconcile(extension, None, &mut budget);
        }
        has_more
    }

    /// Notifies an extension's subscribers, or `only` one, of any change, within `budget`. Returns true if
    /// notifications remain pending.
    fn reconcile(
        self: &Arc<Self>,
        watched: &TenantKey<Extension>,
        only: Option<&SubscriptionKey>,
        budget: &mut usize,
    ) -> bool {
        let Some(endpoint) = self.shared.endpoint() else {
            return true;
        };
        if !self.shared.cluster.lease_valid() {
            return true;
        }
        let bound = endpoint.bound_addresses();
        let mut notifications = Vec::new();
        let mut has_more = false;
        {
            let mut by_extension = self.served.lock();
            let state = self.shared.state.read();
            let view = ExtensionView::new(&state, watched, self.shared.node);
            let served = by_extension.entry(watched.clone()).or_default();
            let selected = only.and_then(|key| state.subscriptions.get(key));
            let others = state.watchers(watched).take_while(|_| only.is_none());
            for row in selected.into_iter().chain(others) {
                let Some(notification) = view.due_notification(row, served) else {
                    continue;
                };
                if *budget == 0 || !bound.contains(&notification.address) {
                    has_more = true;
                    continue;
                }
                *budget -= 1;
                served.insert(row.key(), ServedSubscription::after_sending(&notification));
                notifications.push(notification);
            }
            let is_terminated = |key: &SubscriptionKey, entry: &ServedSubscription| {
                !entry.is_throttled && !state.subscriptions.contains_key(key)
            };
            let range = match only {
                Some(only) => (Bound::Included(only.clone()), Bound::Included(only.clone())),
                None => (Bound::Unbounded, Bound::Unbounded),
            };
            for (_, entry) in served.extract_if(range, |key, entry| is_terminated(key, entry)) {
                notifications.extend(view.final_notification(entry));
            }
            if served.is_empty() {
                by_extension.remove(watched);
            }
        }
        for notification in notifications {
            task::spawn(Arc::clone(self).deliver(watched.clone(), notification));
        }
        has_more
    }

    /// Sends a NOTIFY, and reconciles the subscription again after the minimum interval.
    async fn deliver(self: Arc<Self>, watched: TenantKey<Extension>, notification: Notification) {
        let Some(endpoint) = self.shared.endpoint() else {
            return;
        };
        let started = Instant::now();
        let outcome = send(&self.shared, endpoint, &notification).await;
        if !matches!(notification.state, SubscriptionState::Active(_)) {
            return;
        }
        // A node sends nothing without its lease, and receives nothing without the address, so a timeout then proves
        // nothing. The first NOTIFY can overtake the response to the SUBSCRIBE, so it is retried if rejected.
        let is_lost = outcome == Outcome::Lost
            && !notification.is_first
            && self.shared.cluster.lease_valid()
            && endpoint.bound_addresses().contains(&notification.address);
        if is_lost {
            self.terminate(&notification.row).await;
        }
        let delay = match outcome {
            Outcome::Accepted => NOTIFY_INTERVAL_MIN,
            Outcome::Busy | Outcome::Lost => POLL_INTERVAL,
        };
        tokio::time::sleep_until((started + delay).into()).await;
        let key = notification.row.key();
        if let Some(entry) = self.served.lock().get_mut(&watched)
            && let Some(entry) = entry.get_mut(&key)
        {
            (entry.is_throttled, entry.is_lost) = (false, is_lost);
            // Forgetting the content makes the next reconciliation resend it.
            entry.content.take_if(|_| outcome != Outcome::Accepted);
        }
        self.reconcile(&watched, Some(&key), &mut 1);
    }

    /// Terminates a subscription that the phone has dropped.
    async fn terminate(&self, row: &SubscriptionRow) {
        let command = Command::SubscriptionLost {
            tenant: row.tenant.clone(),
            by: row.subscriber.clone(),
            tag: row.tag.clone(),
            // Identifies the refresh that was notified, so that a later one is not terminated by this command.
            renewed: row.refreshed_index,
        };
        if let Err(reason) = self.shared.commands.propose(&command, PROPOSE_TIMEOUT).await {
            debug!(extension = %row.subscriber, %reason, "cannot terminate orphaned subscription yet");
        }
    }
}

impl ServedSubscription {
    /// The state after sending a notification.
    fn after_sending(notification: &Notification) -> Self {
        Self {
            row: notification.row.clone(),
            content: Some(notification.content.clone()),
            cseq: notification.cseq.unwrap_or_default(),
            is_throttled: true,
            is_lost: false,
        }
    }
}

/// A watched extension in the current replicated state.
struct ExtensionView<'l> {
    state: &'l State,
    watched: &'l TenantKey<Extension>,
    activity: ExtensionActivity,
    node: NodeId,
}

impl<'l> ExtensionView<'l> {
    fn new(state: &'l State, watched: &'l TenantKey<Extension>, node: NodeId) -> Self {
        let mut activity = state.activity_of(watched);
        if state.is_feature_blf_on(watched) {
            // Phones light a BLF key for a confirmed dialog, and dial its number when it is pressed.
            activity.active = Some(ExtensionCall { leg: LegId::default(), is_initiator: false });
        }
        Self { activity, state, watched, node }
    }

    /// The state to send for this subscription.
    fn content(&self, row: &SubscriptionRow) -> NotifyState {
        let package = EventPackage::from_event(&row.event);
        if package == Some(EventPackage::MessageSummary) {
            return NotifyState {
                activity: ExtensionActivity::default(),
                is_away: false,
                is_dnd: false,
                messages: self.state.mwi_counts(self.watched),
            };
        }
        // Only the presence package reports reachability and DND.
        let is_presence = package == Some(EventPackage::Presence);
        let is_idle = self.activity.state() == ExtensionState::Idle;
        let is_extension =
            self.state.site(&self.watched.0).is_some_and(|site| site.extensions.contains_key(&self.watched.1));
        NotifyState {
            is_dnd: is_presence && self.state.is_toggled(BlfToggle::Dnd, self.watched),
            is_away: is_presence && is_extension && is_idle && !self.state.is_reachable(self.watched),
            activity: self.activity.clone(),
            messages: VoicemailCounts::default(),
        }
    }

    /// The NOTIFY that is due, if the state has changed or the subscription was refreshed. Drops a subscription that
    /// another node serves.
    fn due_notification(&self, row: &SubscriptionRow, served: &mut Watchers) -> Option<Notification> {
        let key = row.key();
        let notifier = self.state.notifier(row);
        let Some((_, address)) = notifier.filter(|(node, _)| *node == self.node) else {
            served.remove(&key);
            return None;
        };
        let content = self.content(row);
        let cseq = row.cseq_at(self.state.meta.index);
        // A phone may end its subscription and create a new one with the same IDs.
        let entry = served.get(&key);
        let entry = entry.filter(|entry| entry.row.created_index == row.created_index);
        let is_first = entry.is_none_or(|entry| entry.row.refreshed_index != row.refreshed_index);
        if let Some(entry) = entry {
            let is_same = entry.content.as_ref() == Some(&content);
            // Wait for the next log entry, which provides a new CSeq.
            let is_used = cseq.is_some_and(|cseq| cseq <= entry.cseq);
            if entry.is_throttled || is_used || is_same && entry.row.refreshed_index == row.refreshed_index {
                return None;
            }
        }
        let remaining_s = row.until.since(self.state.meta.now) / 1_000;
        Some(Notification {
            row: row.clone(),
            address,
            cseq,
            state: SubscriptionState::Active(u32::try_from(remaining_s).unwrap_or(u32::MAX)),
            content,
            is_first,
        })
    }

    /// The terminating NOTIFY; `None` if the phone has dropped the subscription, or another node holds its address.
    fn final_notification(&self, served: ServedSubscription) -> Option<Notification> {
        let (node, address) = self.state.notifier(&served.row)?;
        let site = self.state.site(&self.watched.0);
        let exists = site.is_some_and(|site| self.state.is_watchable(site, &self.watched.1));
        let notification = Notification {
            address,
            cseq: Some(served.row.cseq_at(self.state.meta.index)?),
            state: if exists { SubscriptionState::Ended } else { SubscriptionState::NoResource },
            is_first: false,
            content: self.content(&served.row),
            row: served.row,
        };
        (node == self.node && !served.is_lost).then_some(notification)
    }
}

/// The result of a NOTIFY.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Accepted,
    /// A transient failure, or the phone is not connected.
    Busy,
    /// The phone has dropped the subscription, or does not respond.
    Lost,
}

impl Outcome {
    fn from_response(result: &Result<Response, RequestError>) -> Self {
        match result {
            Ok(response) if response.is_success() => Self::Accepted,
            // These affect only the transaction (RFC 5057 §5.1).
            Ok(response) if matches!(response.status, 491 | 500 | 503) => Self::Busy,
            Err(RequestError::TooManyTransactions) => Self::Busy,
            Ok(_) | Err(_) => Self::Lost,
        }
    }
}

async fn send(shared: &Arc<Shared>, endpoint: &Endpoint, notification: &Notification) -> Outcome {
    let (Some(cseq), Some(mut dialog)) = (notification.cseq, dialog_of(&notification.row)) else {
        return Outcome::Lost;
    };
    select_flow(shared, &mut dialog, notification);
    if !endpoint.is_flow_alive(&dialog.flow) {
        return Outcome::Busy;
    }
    let document = notify_body(&dialog, notification);
    let event = &notification.row.event;
    let request = notify(&mut dialog, cseq, event, notification.state, document);
    Outcome::from_response(&endpoint.request(request, dialog.flow).await)
}

/// Selects the flow for a NOTIFY. A registered phone is reached over its registration's flow, which tracks NAT
/// rebinding and reconnects.
fn select_flow(shared: &Arc<Shared>, dialog: &mut Dialog, notification: &Notification) {
    let registered = {
        let state = shared.state.read();
        let key = (notification.row.tenant.clone(), notification.row.subscriber.clone());
        let bindings = bindings::of_extension(&state, &key).iter();
        let target = &dialog.remote_target;
        let is_reliable = dialog.flow.protocol.is_reliable();
        let matching = bindings.filter(|binding| {
            let contact = Uri::parse(&binding.contact);
            let is_same = |contact: Uri| {
                // Over TCP or TLS many phones put their ephemeral source port in the Contact.
                let is_same_host = contact.user == target.user && contact.host == target.host;
                contact.equivalent(target) || (is_reliable && is_same_host)
            };
            binding.flow.local.ip() == notification.address && contact.is_some_and(is_same)
        });
        let latest = matching.max_by_key(|binding| binding.seen_at);
        latest.map(|binding| binding.flow.clone())
    };
    if let Some(registered) = registered {
        dialog.flow = legs::to_sip_flow(&registered);
        if dialog.route_set.is_empty() {
            dialog.route_set = registered.path;
        }
    }
    let legs = NodeLegs::new(Arc::clone(shared));
    dialog.flow = legs.flow_after_move(dialog.flow, notification.row.address, notification.address);
}

fn notify_body(dialog: &Dialog, notification: &Notification) -> (EventPackage, String) {
    let package = EventPackage::from_event(&notification.row.event).unwrap_or(EventPackage::Dialog);
    let mut entity = dialog.local.uri.clone();
    entity.params.clear();
    entity.headers.clear();
    let activity = &notification.content.activity;
    let document = match package {
        EventPackage::Presence => {
            let presence = match activity.state() {
                ExtensionState::Idle if notification.content.is_away => Presence::Away,
                ExtensionState::Idle if notification.content.is_dnd => Presence::Dnd,
                ExtensionState::Idle => Presence::Available,
                ExtensionState::Ringing => Presence::Ringing,
                ExtensionState::InUse => Presence::OnThePhone,
            };
            presence_info(&entity, presence)
        }
        EventPackage::MessageSummary => {
            let VoicemailCounts { new, old } = notification.content.messages;
            message_summary(&entity, new, old)
        }
        EventPackage::Dialog => {
            let ringing = activity.ringing.map(|leg| WatchedDialog {
                id: leg.to_string(),
                is_initiator: false,
                is_ringing: true,
            });
            // An outgoing call that is still ringing is reported as confirmed. Otherwise many phones would flash the
            // BLF key and offer to pick it up.
            let active = activity.active.map(|call| WatchedDialog {
                id: call.leg.to_string(),
                is_initiator: call.is_initiator,
                is_ringing: false,
            });
            let dialogs: Vec<_> = ringing.into_iter().chain(active).collect();
            // The document version must keep increasing across a failover, so it is derived from the CSeq.
            let version = notification.cseq.unwrap_or_default().saturating_sub(1);
            dialog_info(&entity, version, &dialogs)
        }
    };
    (package, document)
}

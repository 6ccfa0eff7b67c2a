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
const LOOK: Duration = Duration::from_secs(2);
/// The interval while notifications are pending, or an address is still being bound.
const LOOK_SOON: Duration = Duration::from_millis(20);
/// Notifications per batch. The rest follow after [`BACKLOG_POLL_INTERVAL`].
const TOLD_AT_ONCE: usize = 256;
/// Minimum interval between NOTIFYs of a subscription (RFC 4235 §3.10). Changes in between are coalesced.
const PAUSE: Duration = Duration::from_secs(1);
/// Timeout for committing the loss of a subscription. On failure, the NOTIFY is retried.
const PROPOSE: Duration = Duration::from_secs(2);

/// The state of an extension as shown to a subscriber.
#[derive(Clone, Debug, PartialEq, Eq)]
struct LampState {
    activity: ExtensionActivity,
    /// No phone of the extension is reachable.
    is_away: bool,
    /// DND is on; only presence shows it.
    is_dnd: bool,
    /// Set only for MWI subscriptions.
    messages: VoicemailCounts,
}

/// A subscription that this node serves.
struct Told {
    /// The row at the time of the last NOTIFY.
    row: SubscriptionRow,
    /// The content of the last NOTIFY; `None` if the phone did not accept it.
    sight: Option<LampState>,
    /// The CSeq of the last NOTIFY.
    number: u32,
    /// A NOTIFY is in flight, or was sent within the minimum interval.
    rests: bool,
    /// The phone has dropped the subscription, or does not respond.
    is_lost: bool,
}

struct Report {
    row: SubscriptionRow,
    /// The service address from which it is sent.
    address: IpAddr,
    /// `None` if the dialog's CSeq space is exhausted.
    number: Option<u32>,
    state: SubscriptionState,
    sight: LampState,
    /// The phone may not have received the response to its SUBSCRIBE yet.
    is_first: bool,
}

/// The subscriptions to one extension.
type Watchers = BTreeMap<SubscriptionKey, Told>;

/// The subscriptions that this node serves, by watched extension.
struct Notifier {
    shared: Arc<Shared>,
    told: Mutex<BTreeMap<TenantKey<Extension>, Watchers>>,
}

/// Sends the notifications that this node is responsible for. Never returns.
pub async fn run(shared: Arc<Shared>, wakes: WakeHub) {
    let told = Mutex::default();
    let lamps = Arc::new(Notifier { shared, told });
    let (mut watched, mut cluster) = (wakes.watched_extensions(), wakes.cluster());
    loop {
        let mut more = lamps.look_at_all();
        let looked = Instant::now();
        loop {
            let pause = if more { LOOK_SOON } else { LOOK };
            let has_any = !lamps.told.lock().is_empty() || !lamps.shared.state.read().subscriptions.is_empty();
            tokio::select! {
                woken = watched.next() => {
                    if woken.contains(&Wake::All) {
                        break;
                    }
                    let mut room = TOLD_AT_ONCE;
                    for wake in woken {
                        if let Wake::Watched(tenant, extension) = wake {
                            more |= lamps.look(&(tenant, extension), None, &mut room);
                        }
                    }
                }
                _ = cluster.changed() => break,
                () = tokio::time::sleep_until((looked + pause).into()), if has_any => break,
            }
        }
    }
}

/// Sends the single NOTIFY of a state fetch (RFC 6665 §4.4.3).
pub async fn notify_once(shared: Arc<Shared>, wish: Subscribe) {
    let Some(endpoint) = shared.endpoint() else {
        return;
    };
    let row = SubscriptionRow::new(wish, 0, TimeMs::default());
    let watched = (row.tenant.clone(), row.watched.clone());
    let sight = Look::at(&shared.state.read(), &watched, shared.node).sight(&row);
    let report =
        Report { address: row.address, row, number: Some(1), state: SubscriptionState::Ended, sight, is_first: true };
    send(&shared, endpoint, &report).await;
}

impl Notifier {
    /// Reconciles every watched extension. Returns true if notifications remain pending.
    fn look_at_all(self: &Arc<Self>) -> bool {
        if !self.shared.cluster.lease_valid() {
            return true;
        }
        let mut watched: Vec<_> = self.told.lock().keys().cloned().collect();
        watched.extend(self.shared.state.read().watched_extensions().cloned());
        watched.sort_unstable();
        watched.dedup();
        let (mut room, mut more) = (TOLD_AT_ONCE, false);
        for extension in &watched {
            more |= self.look(extension, None, &mut room);
        }
        more
    }

    /// Notifies an extension's subscribers, or `only` one, of any change, within `budget`. Returns true if
    /// notifications remain pending.
    fn look(
        self: &Arc<Self>,
        watched: &TenantKey<Extension>,
        only: Option<&SubscriptionKey>,
        room: &mut usize,
    ) -> bool {
        let Some(endpoint) = self.shared.endpoint() else {
            return true;
        };
        if !self.shared.cluster.lease_valid() {
            return true;
        }
        let bound = endpoint.bound_addresses();
        let mut reports = Vec::new();
        let mut more = false;
        {
            let mut all = self.told.lock();
            let state = self.shared.state.read();
            let look = Look::at(&state, watched, self.shared.node);
            let told = all.entry(watched.clone()).or_default();
            let one = only.and_then(|key| state.subscriptions.get(key));
            let others = state.watchers(watched).take_while(|_| only.is_none());
            for row in one.into_iter().chain(others) {
                let Some(report) = look.due(row, told) else {
                    continue;
                };
                if *room == 0 || !bound.contains(&report.address) {
                    more = true;
                    continue;
                }
                *room -= 1;
                told.insert(row.key(), Told::with(&report));
                reports.push(report);
            }
            let is_over = |key: &SubscriptionKey, known: &Told| !known.rests && !state.subscriptions.contains_key(key);
            let meant = match only {
                Some(only) => (Bound::Included(only.clone()), Bound::Included(only.clone())),
                None => (Bound::Unbounded, Bound::Unbounded),
            };
            for (_, known) in told.extract_if(meant, |key, known| is_over(key, known)) {
                reports.extend(look.last(known));
            }
            if told.is_empty() {
                all.remove(watched);
            }
        }
        for report in reports {
            task::spawn(Arc::clone(self).tell(watched.clone(), report));
        }
        more
    }

    /// Sends a NOTIFY, and reconciles the subscription again after the minimum interval.
    async fn tell(self: Arc<Self>, watched: TenantKey<Extension>, report: Report) {
        let Some(endpoint) = self.shared.endpoint() else {
            return;
        };
        let begun = Instant::now();
        let outcome = send(&self.shared, endpoint, &report).await;
        if !matches!(report.state, SubscriptionState::Active(_)) {
            return;
        }
        // A node sends nothing without its lease, and receives nothing without the address, so a timeout then proves
        // nothing. The first NOTIFY can overtake the response to the SUBSCRIBE, so it is retried if rejected.
        let is_lost = outcome == Outcome::Lost
            && !report.is_first
            && self.shared.cluster.lease_valid()
            && endpoint.bound_addresses().contains(&report.address);
        if is_lost {
            self.give_up(&report.row).await;
        }
        let pause = match outcome {
            Outcome::Taken => PAUSE,
            Outcome::Busy | Outcome::Lost => LOOK,
        };
        tokio::time::sleep_until((begun + pause).into()).await;
        let key = report.row.key();
        if let Some(known) = self.told.lock().get_mut(&watched)
            && let Some(known) = known.get_mut(&key)
        {
            (known.rests, known.is_lost) = (false, is_lost);
            // Forgetting the content makes the next reconciliation resend it.
            known.sight.take_if(|_| outcome != Outcome::Taken);
        }
        self.look(&watched, Some(&key), &mut 1);
    }

    /// Terminates a subscription that the phone has dropped.
    async fn give_up(&self, row: &SubscriptionRow) {
        let command = Command::SubscriptionLost {
            tenant: row.tenant.clone(),
            by: row.by.clone(),
            tag: row.tag.clone(),
            // Identifies the refresh that was notified, so that a later one is not terminated by this command.
            renewed: row.renewed,
        };
        if let Err(why) = self.shared.commands.propose(&command, PROPOSE).await {
            debug!(extension = %row.by, %why, "cannot terminate orphaned subscription yet");
        }
    }
}

impl Told {
    /// The state after sending a notification.
    fn with(report: &Report) -> Self {
        Self {
            row: report.row.clone(),
            sight: Some(report.sight.clone()),
            number: report.number.unwrap_or_default(),
            rests: true,
            is_lost: false,
        }
    }
}

/// A watched extension in the current replicated state.
struct Look<'l> {
    state: &'l State,
    watched: &'l TenantKey<Extension>,
    activity: ExtensionActivity,
    node: NodeId,
}

impl<'l> Look<'l> {
    fn at(state: &'l State, watched: &'l TenantKey<Extension>, node: NodeId) -> Self {
        let mut activity = state.activity_of(watched);
        if state.is_feature_lit(watched) {
            // Phones light a BLF key for a confirmed dialog, and dial its number when it is pressed.
            activity.talks = Some(ExtensionCall { leg: LegId::default(), was_begun_there: false });
        }
        Self { activity, state, watched, node }
    }

    /// The state to send for this subscription.
    fn sight(&self, row: &SubscriptionRow) -> LampState {
        let package = EventPackage::from_event(&row.event);
        if package == Some(EventPackage::Messages) {
            return LampState {
                activity: ExtensionActivity::default(),
                is_away: false,
                is_dnd: false,
                messages: self.state.mwi_counts(self.watched),
            };
        }
        // Only the presence package reports reachability and DND.
        let shows_phones = package == Some(EventPackage::Presence);
        let is_free = self.activity.state() == ExtensionState::Free;
        let is_extension =
            self.state.site(&self.watched.0).is_some_and(|site| site.extensions.contains_key(&self.watched.1));
        LampState {
            is_dnd: shows_phones && self.state.is_toggled(BlfToggle::Dnd, self.watched),
            is_away: shows_phones && is_extension && is_free && !self.state.is_reachable(self.watched),
            activity: self.activity.clone(),
            messages: VoicemailCounts::default(),
        }
    }

    /// The NOTIFY that is due, if the state has changed or the subscription was refreshed. Drops a subscription that
    /// another node serves.
    fn due(&self, row: &SubscriptionRow, told: &mut Watchers) -> Option<Report> {
        let key = row.key();
        let notifier = self.state.notifier(row);
        let Some((_, address)) = notifier.filter(|(node, _)| *node == self.node) else {
            told.remove(&key);
            return None;
        };
        let sight = self.sight(row);
        let number = row.cseq_at(self.state.meta.index);
        // A phone may end its subscription and create a new one with the same IDs.
        let known = told.get(&key);
        let known = known.filter(|known| known.row.begun == row.begun);
        let is_first = known.is_none_or(|known| known.row.renewed != row.renewed);
        if let Some(known) = known {
            let is_same = known.sight.as_ref() == Some(&sight);
            // Wait for the next log entry, which provides a new CSeq.
            let is_used = number.is_some_and(|number| number <= known.number);
            if known.rests || is_used || is_same && known.row.renewed == row.renewed {
                return None;
            }
        }
        let left_s = row.until.since(self.state.meta.now) / 1_000;
        Some(Report {
            row: row.clone(),
            address,
            number,
            state: SubscriptionState::Active(u32::try_from(left_s).unwrap_or(u32::MAX)),
            sight,
            is_first,
        })
    }

    /// The terminating NOTIFY; `None` if the phone has dropped the subscription, or another node holds its address.
    fn last(&self, told: Told) -> Option<Report> {
        let (node, address) = self.state.notifier(&told.row)?;
        let site = self.state.site(&self.watched.0);
        let is_there = site.is_some_and(|site| self.state.is_watchable(site, &self.watched.1));
        let report = Report {
            address,
            number: Some(told.row.cseq_at(self.state.meta.index)?),
            state: if is_there { SubscriptionState::Ended } else { SubscriptionState::Gone },
            is_first: false,
            sight: self.sight(&told.row),
            row: told.row,
        };
        (node == self.node && !told.is_lost).then_some(report)
    }
}

/// The result of a NOTIFY.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Taken,
    /// A transient failure, or the phone is not connected.
    Busy,
    /// The phone has dropped the subscription, or does not respond.
    Lost,
}

impl Outcome {
    fn of(answer: &Result<Response, RequestError>) -> Self {
        match answer {
            Ok(response) if response.is_success() => Self::Taken,
            // These affect only the transaction (RFC 5057 §5.1).
            Ok(response) if matches!(response.status, 491 | 500 | 503) => Self::Busy,
            Err(RequestError::TooManyTransactions) => Self::Busy,
            Ok(_) | Err(_) => Self::Lost,
        }
    }
}

async fn send(shared: &Arc<Shared>, endpoint: &Endpoint, report: &Report) -> Outcome {
    let (Some(number), Some(mut dialog)) = (report.number, dialog_of(&report.row)) else {
        return Outcome::Lost;
    };
    take_way(shared, &mut dialog, report);
    if !endpoint.is_flow_alive(&dialog.flow) {
        return Outcome::Busy;
    }
    let document = document(&dialog, report);
    let event = &report.row.event;
    let request = notify(&mut dialog, number, event, report.state, document);
    Outcome::of(&endpoint.request(request, dialog.flow).await)
}

/// Selects the flow for a NOTIFY. A registered phone is reached over its registration's flow, which tracks NAT
/// rebinding and reconnects.
fn take_way(shared: &Arc<Shared>, dialog: &mut Dialog, report: &Report) {
    let registered = {
        let state = shared.state.read();
        let key = (report.row.tenant.clone(), report.row.by.clone());
        let bindings = bindings::of_extension(&state, &key).iter();
        let target = &dialog.remote_target;
        let is_tcp = dialog.flow.protocol.is_reliable();
        let own = bindings.filter(|binding| {
            let contact = Uri::parse(&binding.contact);
            let is_same = |contact: Uri| {
                // Over TCP or TLS many phones put their ephemeral source port in the Contact.
                let is_same_host = contact.user == target.user && contact.host == target.host;
                contact.equivalent(target) || (is_tcp && is_same_host)
            };
            binding.flow.local.ip() == report.address && contact.is_some_and(is_same)
        });
        let latest = own.max_by_key(|binding| binding.seen_at);
        latest.map(|binding| binding.flow.clone())
    };
    if let Some(registered) = registered {
        dialog.flow = legs::to_sip_flow(&registered);
        if dialog.route_set.is_empty() {
            dialog.route_set = registered.path;
        }
    }
    let legs = NodeLegs::new(Arc::clone(shared));
    dialog.flow = legs.flow_after_move(dialog.flow, report.row.address, report.address);
}

fn document(dialog: &Dialog, report: &Report) -> (EventPackage, String) {
    let package = EventPackage::from_event(&report.row.event).unwrap_or(EventPackage::Dialog);
    let mut entity = dialog.local.uri.clone();
    entity.params.clear();
    entity.headers.clear();
    let activity = &report.sight.activity;
    let document = match package {
        EventPackage::Presence => {
            let presence = match activity.state() {
                ExtensionState::Free if report.sight.is_away => Presence::Away,
                ExtensionState::Free if report.sight.is_dnd => Presence::Dnd,
                ExtensionState::Free => Presence::Free,
                ExtensionState::Rings => Presence::Rings,
                ExtensionState::Talks => Presence::Talks,
            };
            presence_info(&entity, presence)
        }
        EventPackage::Messages => {
            let VoicemailCounts { new, heard } = report.sight.messages;
            message_summary(&entity, new, heard)
        }
        EventPackage::Dialog => {
            let rings =
                activity.rings.map(|leg| WatchedDialog { id: leg.to_string(), is_initiator: false, is_ringing: true });
            // An outgoing call that is still ringing is reported as confirmed. Otherwise many phones would flash the
            // BLF key and offer to pick it up.
            let talks = activity.talks.map(|call| WatchedDialog {
                id: call.leg.to_string(),
                is_initiator: call.was_begun_there,
                is_ringing: false,
            });
            let dialogs: Vec<_> = rings.into_iter().chain(talks).collect();
            // The document version must keep increasing across a failover, so it is derived from the CSeq.
            let version = report.number.unwrap_or_default().saturating_sub(1);
            dialog_info(&entity, version, &dialogs)
        }
    };
    (package, document)
}

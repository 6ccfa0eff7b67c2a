//! RTP timeout.
//!
//! Probes far ends that send no RTP to check that they are still alive. A phone that loses power or network sends no
//! BYE, and without a session timer (RFC 4028) nothing else would end its call: the other party would be left on a dead
//! line, and the extension or agent would stay busy.
//!
//! Silence alone never ends a call: a phone may be muted, on hold, or using silence suppression. A far end is
//! considered dead only if it neither sends RTP nor responds to an in-dialog request.
//!
//! A phone that has crashed and restarted has lost its dialog, but still answers OPTIONS (RFC 5057). A silent far end
//! that responds is therefore also probed with a re-INVITE, which it accepts only if it knows the dialog and otherwise
//! rejects with 481. The re-INVITE is repeated every few minutes, and whenever the extension registers with a new
//! Call-ID, which suggests a restart.
//!
//! A far end that has never sent RTP is probed the same way if it has advertised its supported methods, as phones do.
//! Any response counts, even one that rejects OPTIONS. Other far ends may be scripted UAs that abort the call on an
//! unexpected request. If such a far end is the caller, we retransmit our 200 OK and probe it only if no ACK follows.
//! If it is the callee, no message is safe to send, so probing is delayed by a few minutes.
//!
//! A fax machine sends nothing while it receives a page. It is probed with OPTIONS only, because an offer could disrupt
//! the page.
//!
//! Hangups are not recorded while there is no quorum, so calls resumed right after such an outage are probed
//! immediately if they send no RTP.

use std::cell::Cell;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strowger_cluster::ticker;
use strowger_media::MediaError;
use strowger_model::ids::LegId;
use strowger_sip::endpoint::Endpoint;
use strowger_sip::leg::Leg;
use strowger_supervisor::task;
use tracing::info;

use super::playback::leg_key;
use crate::registrar::bindings;
use crate::{Shared, legs};

/// Delay before probing a far end that has never sent RTP or advertised its methods: it may be a scripted UA that does
/// not expect the request.
const SCRIPTED_PROBE_DELAY: Duration = Duration::from_secs(300);
/// How long our 200 OK is retransmitted to a possibly scripted caller before it is probed with OPTIONS.
const OK_RETRANSMIT_WINDOW: Duration = Duration::from_secs(5);
/// How often a silent far end is probed with OPTIONS.
const OPTIONS_INTERVAL: Duration = Duration::from_secs(10);
/// Retry delay if there is no connection to the far end, which may reconnect.
const OPTIONS_RETRY: Duration = Duration::from_secs(2);
/// How often a silent far end is probed with a re-INVITE, which a phone may show to its user.
const REINVITE_INTERVAL: Duration = crate::limits::DIALOG_PROBE_INTERVAL;
/// A far end that does not respond to a probe within this time is considered dead. This allows five SIP
/// retransmissions. Together with the 10 s that the engine takes to report silence, it releases the other party within
/// half a minute.
const PROBE_TIMEOUT: Duration = Duration::from_secs(12);
/// How often the silent legs are checked.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The shortest loss of quorum that counts as an outage. A failover is quicker, and phones retransmit their BYE for
/// much longer.
const OUTAGE_MIN: Duration = Duration::from_secs(5);
/// How long after an outage a resumed call is assumed to have been affected by it. The last such calls are resumed only
/// once the nodes that did not come back are declared dead.
const POST_OUTAGE_WINDOW: Duration = Duration::from_secs(20);

/// Tracks legs that have stopped sending RTP, or are not expected to send any.
#[derive(Default)]
pub struct RtpTimeouts {
    legs: Mutex<HashMap<LegId, ProbeState>>,
    quorum: Mutex<QuorumTracker>,
}

/// Tracks losses of quorum.
#[derive(Debug, Default)]
struct QuorumTracker {
    has_quorum: bool,
    /// When quorum was last lost; `None` until this process has had one.
    lost_at: Option<Instant>,
    /// When the last outage ended. The time before process start counts as an outage.
    outage_ended_at: Option<Instant>,
}

impl QuorumTracker {
    fn update(&mut self, has_quorum: bool, now: Instant) {
        if self.has_quorum && !has_quorum {
            self.lost_at = Some(now);
        } else if has_quorum && !self.has_quorum {
            let downtime = |lost| now.saturating_duration_since(lost);
            if self.lost_at.is_none_or(|lost| downtime(lost) >= OUTAGE_MIN) {
                self.outage_ended_at = Some(now);
            }
        }
        self.has_quorum = has_quorum;
    }

    fn is_after_outage(&self, now: Instant) -> bool {
        let ended_at = self.outage_ended_at;
        ended_at.is_some_and(|at| now.saturating_duration_since(at) < POST_OUTAGE_WINDOW)
    }
}

struct ProbeState {
    /// Packets received when the leg fell silent.
    packets: u64,
    /// When the next OPTIONS probe is due.
    options_at: Instant,
    /// When the outstanding probe was first sent; `None` once it is answered.
    probed_at: Option<Instant>,
    /// When the next re-INVITE probe is due.
    reinvite_at: Instant,
    /// Retransmit our 200 OK before resorting to OPTIONS.
    probe_with_ok: bool,
    /// When the unacknowledged retransmissions started.
    ok_resent_at: Option<Instant>,
    /// The Call-IDs of the extension's registrations; `None` until first read.
    call_ids: Option<Vec<String>>,
}

/// A leg's receive counter, as reported by the engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RtpCount {
    Packets(u64),
    /// The engine is too busy to respond.
    Unknown,
    Closed,
}

/// Determines how a far end can safely be probed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PeerKind {
    /// Has sent RTP, or advertised its supported methods.
    Phone,
    /// A possibly scripted caller, to which our 200 OK can be retransmitted.
    Caller,
    /// Possibly a scripted UA.
    Unknown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ProbeAction {
    /// Retransmit our 200 OK.
    ResendOk,
    /// Check that the far end is alive.
    Options,
    /// Check that it still knows the dialog.
    Reinvite,
    /// The probe timed out, so end the leg.
    GiveUp,
}

impl ProbeState {
    /// Schedules OPTIONS at `options_at`, and a re-INVITE at `reinvite_at` or as soon as the OPTIONS is answered.
    fn new(packets: u64, options_at: Instant, reinvite_at: Instant) -> Self {
        Self {
            packets,
            options_at,
            probed_at: None,
            reinvite_at,
            probe_with_ok: false,
            ok_resent_at: None,
            call_ids: None,
        }
    }

    /// The schedule for a far end of this kind that has just fallen silent.
    fn for_kind(packets: u64, kind: PeerKind, now: Instant) -> Self {
        let (options_at, reinvite_at) = match kind {
            PeerKind::Phone => (now, now),
            PeerKind::Caller => (now, now + SCRIPTED_PROBE_DELAY),
            PeerKind::Unknown => (now + SCRIPTED_PROBE_DELAY, now + SCRIPTED_PROBE_DELAY),
        };
        Self { probe_with_ok: kind == PeerKind::Caller, ..Self::new(packets, options_at, reinvite_at) }
    }

    fn due(&self, now: Instant) -> Option<ProbeAction> {
        match self.probed_at {
            Some(at) if now.saturating_duration_since(at) >= PROBE_TIMEOUT => Some(ProbeAction::GiveUp),
            None if self.options_at <= now && self.may_acknowledge(now) => Some(ProbeAction::ResendOk),
            _ if self.options_at <= now => Some(ProbeAction::Options),
            None if self.reinvite_at <= now => Some(ProbeAction::Reinvite),
            Some(_) | None => None,
        }
    }

    /// True if an ACK for our 200 OK may still arrive.
    fn may_acknowledge(&self, now: Instant) -> bool {
        let has_expired = |at| now.saturating_duration_since(at) >= OK_RETRANSMIT_WINDOW;
        self.probe_with_ok && !self.ok_resent_at.is_some_and(has_expired)
    }
}

impl PeerKind {
    /// Classifies a far end that has sent `packets` packets.
    fn classify(shared: &Shared, leg: LegId, packets: u64) -> Self {
        let sip = shared.legs.sip_leg(leg);
        let satisfies = |predicate: fn(&Leg) -> bool| sip.as_ref().is_some_and(predicate);
        if packets > 0 || satisfies(Leg::supports_options) {
            Self::Phone
        } else if satisfies(Leg::can_probe_with_ok) {
            Self::Caller
        } else {
            Self::Unknown
        }
    }
}

impl RtpTimeouts {
    pub fn set_quorum(&self, has_quorum: bool, now: Instant) {
        self.quorum.lock().update(has_quorum, now);
    }

    /// True if a call resumed now may have ended during an outage.
    pub fn is_after_outage(&self, now: Instant) -> bool {
        self.quorum.lock().is_after_outage(now)
    }

    /// Starts tracking a leg that has fallen silent.
    fn track_silent(&self, leg: LegId, (packets, kind): (u64, PeerKind), now: Instant) {
        self.track(leg, ProbeState::for_kind(packets, kind, now));
    }

    /// Starts tracking a leg that is on hold, receive-only or in a fax session. Negotiating that state showed that the
    /// far end still had the dialog, so the re-INVITE probe is deferred.
    fn track_exempt(&self, leg: LegId, (packets, kind): (u64, PeerKind), now: Instant) {
        let probe = ProbeState { reinvite_at: now + REINVITE_INTERVAL, ..ProbeState::for_kind(packets, kind, now) };
        self.track(leg, probe);
    }

    /// Schedules an immediate probe for a resumed leg that sends no RTP. A re-INVITE follows unless the leg is allowed
    /// to be silent.
    pub fn on_resumed(&self, leg: LegId, may_be_silent: bool, now: Instant) {
        let reinvite_at = if may_be_silent { now + REINVITE_INTERVAL } else { now };
        let probe = ProbeState::new(0, now, reinvite_at);
        self.legs.lock().insert(leg, probe);
    }

    /// Like `on_resumed`, for a far end that may not expect a probe.
    pub fn on_resumed_without_probe(&self, leg: LegId, now: Instant) {
        let options_at = now + SCRIPTED_PROBE_DELAY;
        let probe = ProbeState::new(0, options_at, options_at);
        self.legs.lock().insert(leg, probe);
    }

    fn track(&self, leg: LegId, probe: ProbeState) {
        let mut legs = self.legs.lock();
        // Restart the schedule only if the far end has sent RTP since it was last tracked.
        let tracked = legs.get(&leg).map(|tracked| tracked.packets);
        if tracked != Some(probe.packets) {
            legs.insert(leg, probe);
        }
    }

    pub fn on_probe_answered(&self, leg: LegId, now: Instant) {
        if let Some(probe) = self.legs.lock().get_mut(&leg)
            && probe.probed_at.take().is_some()
        {
            probe.options_at = now + OPTIONS_INTERVAL;
            // The far end tolerates OPTIONS, so the 200 OK workaround is no longer needed.
            probe.probe_with_ok = false;
        }
    }

    /// The far end acknowledged our retransmitted 200 OK, so it is alive and needs no OPTIONS.
    pub fn on_repeated_ack(&self, leg: LegId, now: Instant) {
        if let Some(probe) = self.legs.lock().get_mut(&leg) {
            (probe.probed_at, probe.ok_resent_at) = (None, None);
            probe.options_at = now + OPTIONS_INTERVAL;
        }
    }

    /// The far end responded as if it did not know the dialog. Some phones do that for every OPTIONS, so confirm with a
    /// re-INVITE immediately.
    pub fn on_probe_rejected(&self, leg: LegId, now: Instant) {
        self.on_probe_answered(leg, now);
        if let Some(probe) = self.legs.lock().get_mut(&leg) {
            probe.reinvite_at = now;
        }
    }

    /// The probe could not be delivered. If the far end `may_reconnect`, the probe timeout is cancelled to give it
    /// time.
    pub fn on_probe_failed(&self, leg: LegId, may_reconnect: bool, now: Instant) {
        if let Some(probe) = self.legs.lock().get_mut(&leg)
            && probe.probed_at.is_some()
        {
            probe.options_at = now + OPTIONS_RETRY;
            if may_reconnect {
                // The re-INVITE is deferred too, since it needs the connection and is due once no OPTIONS is
                // outstanding.
                probe.probed_at = None;
                probe.reinvite_at = probe.reinvite_at.max(now + REINVITE_INTERVAL);
            }
        }
    }

    /// Cancels the probe timeouts while this node has no lease and cannot send. The probes are repeated once it has
    /// one.
    fn suspend_probes(&self, now: Instant) {
        for probe in self.legs.lock().values_mut() {
            probe.ok_resent_at = None;
            if probe.probed_at.take().is_some() {
                probe.options_at = now;
            }
        }
    }

    /// Records the registration Call-IDs of a silent leg's extension. A new one means that a phone has restarted, which
    /// triggers an immediate re-INVITE.
    fn update_call_ids(&self, leg: LegId, call_ids: &[&str], now: Instant) {
        let mut legs = self.legs.lock();
        let Some(probe) = legs.get_mut(&leg) else {
            return;
        };
        let is_new = probe.call_ids.as_ref().map(|known| {
            let is_known = |call_id: &&str| known.iter().any(|known_id| known_id == call_id);
            // Only a new Call-ID counts: one that disappears is just another phone unregistering.
            !call_ids.iter().all(is_known)
        });
        if is_new == Some(true) {
            probe.reinvite_at = now;
        }
        if is_new != Some(false) {
            probe.call_ids = Some(call_ids.iter().map(|&call_id| call_id.to_owned()).collect());
        }
    }

    /// The actions that are due now. Legs that have since sent RTP or ended are removed.
    fn due(&self, now: Instant, count_of: impl Fn(LegId) -> RtpCount) -> Vec<(LegId, ProbeAction)> {
        let due_legs: Vec<LegId> = {
            let timeouts = self.legs.lock();
            let due_legs = timeouts.iter().filter(|(_, probe)| probe.due(now).is_some());
            due_legs.map(|(leg, _)| *leg).collect()
        };
        // The table is unlocked meanwhile, because each engine query blocks for a worker cycle.
        let counts: HashMap<LegId, RtpCount> = due_legs.into_iter().map(|leg| (leg, count_of(leg))).collect();
        let mut actions = Vec::new();
        self.legs.lock().retain(|leg, probe| {
            let Some(count) = counts.get(leg) else {
                return true;
            };
            if !matches!(count, RtpCount::Unknown) && *count != RtpCount::Packets(probe.packets) {
                return false;
            }
            // No action is due if it has just responded.
            let due = probe.due(now);
            // The far end may have sent RTP in the meantime, so never end the leg without a packet count from the
            // engine.
            let due = due.filter(|due| *due != ProbeAction::GiveUp || *count != RtpCount::Unknown);
            let Some(due) = due else {
                return true;
            };
            actions.push((*leg, due));
            match due {
                ProbeAction::ResendOk => {
                    probe.ok_resent_at.get_or_insert(now);
                }
                ProbeAction::Options => {
                    // The timeout runs from the first attempt, or retries over a broken connection would postpone it
                    // forever.
                    probe.probed_at.get_or_insert(now);
                    probe.options_at = now + PROBE_TIMEOUT;
                }
                ProbeAction::Reinvite => probe.reinvite_at = now + REINVITE_INTERVAL,
                ProbeAction::GiveUp => return false,
            }
            true
        });
        actions
    }
}

pub fn on_rtp_stopped(shared: &Shared, leg: LegId, packets: u64) {
    let now = Instant::now();
    let peer = (packets, PeerKind::classify(shared, leg, packets));
    let has_fax = shared.legs.with_entry(leg, |entry| entry.has_fax()).flatten();
    if has_fax == Some(true) || shared.legs.rtp_exempt_legs().contains(&leg) {
        shared.rtp_timeouts.track_exempt(leg, peer, now);
    } else {
        shared.rtp_timeouts.track_silent(leg, peer, now);
    }
}

/// Probes the far ends of silent legs. One that does not know the dialog, or does not respond at all, has left the call
/// (RFC 3261 §12.2.1.2).
pub async fn run(shared: Arc<Shared>) {
    let mut interval = ticker::aligned_interval(POLL_INTERVAL);
    loop {
        shared.legs.wait_non_empty().await;
        interval.tick().await;
        if shared.endpoint().is_none_or(Endpoint::is_fenced) {
            shared.rtp_timeouts.suspend_probes(Instant::now());
            continue;
        }
        let task_shared = Arc::clone(&shared);
        // Blocking: the engine is queried per leg, and each query takes one cycle of its workers.
        let Ok(due) = task::spawn_blocking(move || due_actions(&task_shared)).await else {
            continue;
        };
        for (leg, due) in due {
            let Some(sip) = shared.legs.sip_leg(leg) else {
                continue;
            };
            match due {
                ProbeAction::ResendOk => legs::log_leg_error(leg, sip.probe_with_ok()),
                ProbeAction::Options => legs::log_leg_error(leg, sip.send_options()),
                ProbeAction::Reinvite => legs::probe_dialog(&shared, leg),
                ProbeAction::GiveUp => {
                    info!(%leg, "RTP timeout and no SIP response; ending the leg");
                    legs::log_leg_error(leg, sip.end_as_lost());
                }
            }
        }
    }
}

fn due_actions(shared: &Shared) -> Vec<(LegId, ProbeAction)> {
    // Once the engine is overloaded, skip it for the rest of this round, since there may be many legs.
    let is_busy = Cell::new(false);
    let count_of = |leg| {
        if is_busy.get() {
            return RtpCount::Unknown;
        }
        match shared.engine.stats(leg_key(leg)) {
            Ok(stats) => RtpCount::Packets(stats.packets_received),
            Err(MediaError::Overloaded) => {
                is_busy.set(true);
                RtpCount::Unknown
            }
            Err(_) => RtpCount::Closed,
        }
    };
    for leg in shared.legs.rtp_exempt_legs() {
        // An exempt far end may send nothing, and the engine does not always report that as silence.
        let is_tracked = shared.rtp_timeouts.legs.lock().contains_key(&leg);
        if !is_tracked && let RtpCount::Packets(packets) = count_of(leg) {
            let peer = (packets, PeerKind::classify(shared, leg, packets));
            shared.rtp_timeouts.track_exempt(leg, peer, Instant::now());
        }
    }
    detect_restarts(shared);
    shared.rtp_timeouts.due(Instant::now(), count_of)
}

/// Detects phone restarts from the registration Call-IDs of silent legs.
fn detect_restarts(shared: &Shared) {
    let legs: Vec<LegId> = shared.rtp_timeouts.legs.lock().keys().copied().collect();
    for leg in legs {
        let Some(call) = shared.legs.call_of(leg) else {
            continue;
        };
        let state = shared.state.read();
        let call_ids = bindings::call_ids(&state, call, leg);
        shared.rtp_timeouts.update_call_ids(leg, &call_ids, Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A phone that has sent 100 packets.
    const ACTIVE_PHONE: (u64, PeerKind) = (100, PeerKind::Phone);

    #[test]
    fn only_legs_that_stay_silent_are_probed_again() {
        let timeouts = RtpTimeouts::default();
        let started = Instant::now();
        let [resumed, still_silent, closed] = [1, 2, 3].map(LegId);
        for leg in [resumed, still_silent, closed] {
            timeouts.track_silent(leg, ACTIVE_PHONE, started);
        }
        let count_of = |leg| match leg {
            LegId(1) => RtpCount::Packets(101),
            LegId(3) => RtpCount::Closed,
            _ => RtpCount::Packets(100),
        };
        assert_eq!(timeouts.due(started, count_of), [(still_silent, ProbeAction::Options)]);
        assert_eq!(timeouts.legs.lock().len(), 1, "the other legs are no longer tracked");
        timeouts.on_probe_answered(still_silent, started);
        assert_eq!(timeouts.due(started, count_of), [(still_silent, ProbeAction::Reinvite)]);
        assert_eq!(timeouts.due(started + OPTIONS_INTERVAL / 2, count_of), []);
        assert_eq!(timeouts.due(started + OPTIONS_INTERVAL, count_of), [(still_silent, ProbeAction::Options)]);
    }

    #[test]
    fn muted_phone_gets_a_reinvite_only_every_few_minutes() {
        let timeouts = RtpTimeouts::default();
        let (muted, started) = (LegId(1), Instant::now());
        timeouts.track_silent(muted, ACTIVE_PHONE, started);
        let mut reinvites = Vec::new();
        for second in 0..700 {
            let now = started + POLL_INTERVAL * second;
            for (leg, due) in timeouts.due(now, |_| RtpCount::Packets(100)) {
                match due {
                    ProbeAction::Options => timeouts.on_probe_answered(leg, now),
                    ProbeAction::Reinvite => reinvites.push(second),
                    ProbeAction::ResendOk | ProbeAction::GiveUp => panic!("the phone responds to probes"),
                }
            }
        }
        assert_eq!(reinvites.len(), 3, "{reinvites:?}");
        assert!(reinvites[0] <= 1, "{reinvites:?}");
    }

    #[test]
    fn phone_restart_during_hold_triggers_a_reinvite() {
        let timeouts = RtpTimeouts::default();
        let (held, started) = (LegId(1), Instant::now());
        timeouts.track_exempt(held, ACTIVE_PHONE, started);
        let at = |second: u32| started + POLL_INTERVAL * second;
        let poll = |second: u32, call_ids: &[&str]| {
            timeouts.update_call_ids(held, call_ids, at(second));
            let due = timeouts.due(at(second), |_| RtpCount::Packets(100));
            timeouts.on_probe_answered(held, at(second));
            due.into_iter().map(|(_, action)| action).collect::<Vec<_>>()
        };
        assert_eq!(poll(0, &["one", "other"]), [ProbeAction::Options]);
        assert_eq!(poll(1, &["one", "other"]), []);
        assert_eq!(poll(2, &["one"]), [], "the other phone has unregistered");
        assert_eq!(poll(3, &["one", "new"]), [ProbeAction::Reinvite]);
        assert_eq!(poll(4, &["one", "new"]), []);
    }

    #[test]
    fn unresponsive_far_end_times_out_within_half_a_minute() {
        // Over TCP the probe is retried; over UDP, SIP retransmits it.
        for has_connection in [true, false] {
            let timeouts = RtpTimeouts::default();
            let (dead, started) = (LegId(1), Instant::now());
            timeouts.track_silent(dead, ACTIVE_PHONE, started);
            let mut probes = 0;
            let timed_out_after = (1..).map(|second: u32| POLL_INTERVAL * second).find(|after| {
                let due = timeouts.due(started + *after, |_| RtpCount::Packets(100));
                if due == [(dead, ProbeAction::Options)] {
                    probes += 1;
                    if !has_connection {
                        timeouts.on_probe_failed(dead, false, started + *after);
                    }
                }
                due == [(dead, ProbeAction::GiveUp)]
            });
            let detection_delay = Duration::from_secs(10);
            let timed_out_after = timed_out_after.expect("the probe times out");
            assert!(detection_delay + timed_out_after < Duration::from_secs(30));
            assert_eq!(probes > 1, !has_connection, "{probes}");
            assert!(timeouts.legs.lock().is_empty());
        }
    }

    #[test]
    fn phone_that_crashes_before_its_first_packet_times_out() {
        let timeouts = RtpTimeouts::default();
        let (dead, started) = (LegId(1), Instant::now());
        timeouts.track_silent(dead, (0, PeerKind::Phone), started);
        let count_of = |_| RtpCount::Packets(0);
        assert_eq!(timeouts.due(started, count_of), [(dead, ProbeAction::Options)]);
        let deadline = started + PROBE_TIMEOUT;
        assert_eq!(timeouts.due(deadline, count_of), [(dead, ProbeAction::GiveUp)]);
    }

    #[test]
    fn silent_caller_gets_options_only_after_acks_stop() {
        let timeouts = RtpTimeouts::default();
        let (caller, started) = (LegId(1), Instant::now());
        timeouts.track_silent(caller, (0, PeerKind::Caller), started);
        let mut last_ack = started;
        let mut actions = Vec::new();
        let timed_out = (0..).map(|second: u32| POLL_INTERVAL * second).find(|after| {
            let due = timeouts.due(started + *after, |_| RtpCount::Packets(0));
            // The caller crashes after one minute.
            if due == [(caller, ProbeAction::ResendOk)] && *after < Duration::from_secs(60) {
                last_ack = started + *after;
                timeouts.on_repeated_ack(caller, last_ack);
                assert!(actions.is_empty(), "nothing else was sent: {actions:?}");
            } else {
                actions.extend(due.into_iter().map(|(_, due)| due));
            }
            actions.contains(&ProbeAction::GiveUp)
        });
        let timed_out = started + timed_out.expect("the probe times out");
        assert!(timed_out - last_ack < Duration::from_secs(30));
        assert!(actions.contains(&ProbeAction::Options) && !actions.contains(&ProbeAction::Reinvite));
    }

    #[test]
    fn rejected_options_triggers_an_immediate_reinvite() {
        let timeouts = RtpTimeouts::default();
        let (held, started) = (LegId(1), Instant::now());
        timeouts.track_exempt(held, ACTIVE_PHONE, started);
        let count_of = |_| RtpCount::Packets(100);
        assert_eq!(timeouts.due(started, count_of), [(held, ProbeAction::Options)]);
        timeouts.on_probe_rejected(held, started);
        assert_eq!(timeouts.due(started, count_of), [(held, ProbeAction::Reinvite)]);
    }

    #[test]
    fn timeout_is_deferred_while_the_engine_is_busy() {
        let timeouts = RtpTimeouts::default();
        let (dead, started) = (LegId(1), Instant::now());
        timeouts.track_silent(dead, ACTIVE_PHONE, started);
        let busy = |_| RtpCount::Unknown;
        assert_eq!(timeouts.due(started, busy), [(dead, ProbeAction::Options)]);
        let deadline = started + PROBE_TIMEOUT;
        assert_eq!(timeouts.due(deadline, busy), [], "it may have sent audio");
        let count_of = |_| RtpCount::Packets(100);
        assert_eq!(timeouts.due(deadline + POLL_INTERVAL, count_of), [(dead, ProbeAction::GiveUp)]);
    }

    #[test]
    fn probe_does_not_time_out_without_a_lease() {
        let timeouts = RtpTimeouts::default();
        let (alive, started) = (LegId(1), Instant::now());
        timeouts.track_silent(alive, ACTIVE_PHONE, started);
        let count_of = |_| RtpCount::Packets(100);
        assert_eq!(timeouts.due(started, count_of), [(alive, ProbeAction::Options)]);
        let later = started + PROBE_TIMEOUT * 2;
        timeouts.suspend_probes(later);
        assert_eq!(timeouts.due(later, count_of), [(alive, ProbeAction::Options)]);
    }

    #[test]
    fn silent_legs_are_probed_immediately_after_an_outage() {
        let timeouts = RtpTimeouts::default();
        let started = Instant::now();
        let at = |seconds| started + Duration::from_secs(seconds);
        timeouts.set_quorum(false, started);
        assert!(!timeouts.is_after_outage(at(1)), "the outage is ongoing");
        timeouts.set_quorum(true, at(2));
        assert!(timeouts.is_after_outage(at(3)));
        timeouts.on_resumed(LegId(1), false, at(6));
        assert_eq!(timeouts.due(at(6), |_| RtpCount::Packets(0)), [(LegId(1), ProbeAction::Options)]);
        assert_eq!(timeouts.due(at(18), |_| RtpCount::Packets(0)), [(LegId(1), ProbeAction::GiveUp)]);
        assert!(!timeouts.is_after_outage(at(30)));
        // A leader change is not an outage; ten seconds without a leader is.
        for (lost, regained, is_outage) in [(40, 41, false), (50, 60, true)] {
            timeouts.set_quorum(false, at(lost));
            timeouts.set_quorum(true, at(regained));
            assert_eq!(timeouts.is_after_outage(at(regained)), is_outage);
        }
    }

    #[test]
    fn scripted_leg_is_probed_late_and_rtp_cancels_the_timeout() {
        let timeouts = RtpTimeouts::default();
        let [scripted, recovered] = [1, 2].map(LegId);
        let started = Instant::now();
        timeouts.track_silent(scripted, (0, PeerKind::Unknown), started);
        timeouts.track_silent(recovered, ACTIVE_PHONE, started);
        let before = |leg| RtpCount::Packets(if leg == scripted { 0 } else { 100 });
        assert_eq!(timeouts.due(started, before), [(recovered, ProbeAction::Options)]);
        // It does not answer our request, but sends audio.
        let after = |leg| RtpCount::Packets(if leg == scripted { 0 } else { 500 });
        assert_eq!(timeouts.due(started + PROBE_TIMEOUT, after), []);
        assert_eq!(timeouts.due(started + SCRIPTED_PROBE_DELAY, after), [(scripted, ProbeAction::Options)]);
    }
}

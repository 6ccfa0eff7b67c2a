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
//! rejects with 481. That repeats every few minutes, or when a phone of the extension registers as if it had restarted.
//!
//! A far end that has never sent RTP is probed the same way if it has advertised its supported methods, as phones do.
//! Any response counts, even one that rejects OPTIONS. Other far ends may be scripted UAs that abort the call on an
//! unexpected request. If such a far end is the caller, we retransmit our 200 OK, which it acknowledges if it is alive,
//! and send a probe only if it does not. If it is the callee, there is nothing it expects that we could send, so it is
//! not probed for a few minutes.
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
use strowger_cluster::beat;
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
const NEVER_HEARD_MAX: Duration = Duration::from_secs(300);
/// If such a far end is the caller, our 200 OK is retransmitted for this long before it is probed.
const REMINDED_FOR: Duration = Duration::from_secs(5);
/// How often a silent far end is probed with OPTIONS.
const ASK_EVERY: Duration = Duration::from_secs(10);
/// Retry delay if there is no connection to the far end, which may reconnect.
const ASK_AGAIN: Duration = Duration::from_secs(2);
/// How often a silent far end is probed with a re-INVITE, which a phone may show to its user.
const OFFER_EVERY: Duration = crate::limits::QUESTION_EVERY;
/// A far end that does not respond within this time is dead. SIP retransmits the request five times in it. The engine
/// reports silence after 10 s, so the other party is released within half a minute.
const ANSWER_MAX: Duration = Duration::from_secs(12);
/// How often the silent legs are checked.
const LOOK: Duration = Duration::from_secs(1);

/// The shortest loss of quorum that counts as an outage. A failover is quicker, and phones retransmit their BYE for
/// much longer.
const OUTAGE_MIN: Duration = Duration::from_secs(5);
/// How long after an outage the affected calls may still be resumed. The last ones follow when the nodes that did not
/// return are declared dead.
const AFTER_OUTAGE: Duration = Duration::from_secs(20);

/// Tracks legs that have stopped sending RTP, or are not expected to send any.
#[derive(Default)]
pub struct RtpTimeouts {
    legs: Mutex<HashMap<LegId, Since>>,
    majority: Mutex<Majority>,
}

/// Tracks losses of quorum.
#[derive(Debug, Default)]
struct Majority {
    is_there: bool,
    /// When quorum was last lost; `None` until this process has had one.
    lost_at: Option<Instant>,
    /// When the last outage ended. The time before process start counts as an outage.
    outage_over_at: Option<Instant>,
}

impl Majority {
    fn note(&mut self, there: bool, now: Instant) {
        if self.is_there && !there {
            self.lost_at = Some(now);
        } else if there && !self.is_there {
            let break_of = |lost| now.saturating_duration_since(lost);
            if self.lost_at.is_none_or(|lost| break_of(lost) >= OUTAGE_MIN) {
                self.outage_over_at = Some(now);
            }
        }
        self.is_there = there;
    }

    fn is_after_outage(&self, now: Instant) -> bool {
        let over_at = self.outage_over_at;
        over_at.is_some_and(|at| now.saturating_duration_since(at) < AFTER_OUTAGE)
    }
}

struct Since {
    /// Packets received when the leg fell silent.
    packets: u64,
    /// When the next OPTIONS probe is due.
    ask_at: Instant,
    /// When the outstanding probe was first sent; `None` once it is answered.
    asked_at: Option<Instant>,
    /// When the next re-INVITE probe is due.
    offer_at: Instant,
    /// Retransmit our 200 OK before resorting to OPTIONS.
    acknowledges: bool,
    /// When the unacknowledged retransmissions started.
    reminded_at: Option<Instant>,
    /// The Call-IDs of the extension's registrations; `None` until first read.
    call_ids: Option<Vec<String>>,
}

/// A leg's receive counter, as reported by the engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Heard {
    Packets(u64),
    /// The engine is too busy to respond.
    Unknown,
    Over,
}

/// Determines how a far end can safely be probed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Manner {
    /// Has sent RTP, or advertised its supported methods.
    Phone,
    /// A possibly scripted caller, to which our 200 OK can be retransmitted.
    Caller,
    /// Possibly a scripted UA.
    Unknown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Due {
    /// Retransmit our 200 OK.
    Remind,
    /// Check that the far end is alive.
    Ask,
    /// Check that it still knows the dialog.
    Offer,
    /// The probe timed out, so end the leg.
    GiveUp,
}

impl Since {
    /// Schedules OPTIONS at `options_at`, and a re-INVITE at `reinvite_at` or as soon as the OPTIONS is answered.
    fn new(packets: u64, ask_at: Instant, offer_at: Instant) -> Self {
        Self { packets, ask_at, asked_at: None, offer_at, acknowledges: false, reminded_at: None, call_ids: None }
    }

    /// The schedule for a far end of this kind that has just fallen silent.
    fn of(packets: u64, manner: Manner, now: Instant) -> Self {
        let (ask_at, offer_at) = match manner {
            Manner::Phone => (now, now),
            Manner::Caller => (now, now + NEVER_HEARD_MAX),
            Manner::Unknown => (now + NEVER_HEARD_MAX, now + NEVER_HEARD_MAX),
        };
        Self { acknowledges: manner == Manner::Caller, ..Self::new(packets, ask_at, offer_at) }
    }

    fn due(&self, now: Instant) -> Option<Due> {
        match self.asked_at {
            Some(at) if now.saturating_duration_since(at) >= ANSWER_MAX => Some(Due::GiveUp),
            None if self.ask_at <= now && self.may_acknowledge(now) => Some(Due::Remind),
            _ if self.ask_at <= now => Some(Due::Ask),
            None if self.offer_at <= now => Some(Due::Offer),
            Some(_) | None => None,
        }
    }

    /// True if an ACK for our 200 OK may still arrive.
    fn may_acknowledge(&self, now: Instant) -> bool {
        let is_over = |at| now.saturating_duration_since(at) >= REMINDED_FOR;
        self.acknowledges && !self.reminded_at.is_some_and(is_over)
    }
}

impl Manner {
    /// Classifies a far end that has sent `packets` packets.
    fn of(shared: &Shared, leg: LegId, packets: u64) -> Self {
        let sip = shared.legs.sip_leg(leg);
        let is = |what: fn(&Leg) -> bool| sip.as_ref().is_some_and(what);
        if packets > 0 || is(Leg::supports_options) {
            Self::Phone
        } else if is(Leg::can_probe_with_ok) {
            Self::Caller
        } else {
            Self::Unknown
        }
    }
}

impl RtpTimeouts {
    pub fn set_quorum(&self, there: bool, now: Instant) {
        self.majority.lock().note(there, now);
    }

    /// True if a call resumed now may have ended during an outage.
    pub fn is_after_outage(&self, now: Instant) -> bool {
        self.majority.lock().is_after_outage(now)
    }

    /// Starts tracking a leg that has fallen silent.
    fn begins(&self, leg: LegId, (packets, manner): (u64, Manner), now: Instant) {
        self.note(leg, Since::of(packets, manner, now));
    }

    /// Starts tracking a leg that is on hold, receive-only or in a fax session. It knew the dialog when it negotiated
    /// that, so the re-INVITE is deferred.
    fn holds(&self, leg: LegId, (packets, manner): (u64, Manner), now: Instant) {
        let since = Since { offer_at: now + OFFER_EVERY, ..Since::of(packets, manner, now) };
        self.note(leg, since);
    }

    /// A resumed leg sends no RTP, so probe it immediately. A re-INVITE follows unless it is allowed to be silent.
    pub fn on_resumed(&self, leg: LegId, may_be_silent: bool, now: Instant) {
        let offer_at = if may_be_silent { now + OFFER_EVERY } else { now };
        let since = Since::new(0, now, offer_at);
        self.legs.lock().insert(leg, since);
    }

    /// Like `on_resumed`, for a far end that may not expect a probe.
    pub fn on_resumed_without_probe(&self, leg: LegId, now: Instant) {
        let ask_at = now + NEVER_HEARD_MAX;
        let since = Since::new(0, ask_at, ask_at);
        self.legs.lock().insert(leg, since);
    }

    fn note(&self, leg: LegId, since: Since) {
        let mut legs = self.legs.lock();
        // Restart the schedule only if the far end has sent RTP since it was last tracked.
        let known = legs.get(&leg).map(|known| known.packets);
        if known != Some(since.packets) {
            legs.insert(leg, since);
        }
    }

    pub fn on_probe_answered(&self, leg: LegId, now: Instant) {
        if let Some(since) = self.legs.lock().get_mut(&leg)
            && since.asked_at.take().is_some()
        {
            since.ask_at = now + ASK_EVERY;
            // It accepts OPTIONS.
            since.acknowledges = false;
        }
    }

    /// The far end acknowledged our retransmitted 200 OK, so it is alive and needs no OPTIONS.
    pub fn on_repeated_ack(&self, leg: LegId, now: Instant) {
        if let Some(since) = self.legs.lock().get_mut(&leg) {
            (since.asked_at, since.reminded_at) = (None, None);
            since.ask_at = now + ASK_EVERY;
        }
    }

    /// The far end responded as if it did not know the dialog. Some phones do that for every OPTIONS, so confirm with a
    /// re-INVITE immediately.
    pub fn on_probe_rejected(&self, leg: LegId, now: Instant) {
        self.on_probe_answered(leg, now);
        if let Some(since) = self.legs.lock().get_mut(&leg) {
            since.offer_at = now;
        }
    }

    /// The probe could not be delivered. If the far end `may_reconnect`, the probe timeout is cancelled to give it
    /// time.
    pub fn on_probe_failed(&self, leg: LegId, may_return: bool, now: Instant) {
        if let Some(since) = self.legs.lock().get_mut(&leg)
            && since.asked_at.is_some()
        {
            since.ask_at = now + ASK_AGAIN;
            if may_return {
                // The re-INVITE is deferred too, since it needs the connection and is due once no OPTIONS is
                // outstanding.
                since.asked_at = None;
                since.offer_at = since.offer_at.max(now + OFFER_EVERY);
            }
        }
    }

    /// This node may not send without a lease, so cancel the probe timeouts and probe again later.
    fn wait_for_lease(&self, now: Instant) {
        for since in self.legs.lock().values_mut() {
            since.reminded_at = None;
            if since.asked_at.take().is_some() {
                since.ask_at = now;
            }
        }
    }

    /// Records the registration Call-IDs of a silent leg's extension. A new one means that a phone has restarted, which
    /// triggers an immediate re-INVITE.
    fn note_call_ids(&self, leg: LegId, call_ids: &[&str], now: Instant) {
        let mut legs = self.legs.lock();
        let Some(since) = legs.get_mut(&leg) else {
            return;
        };
        let is_new = since.call_ids.as_ref().map(|known| {
            let is_known = |call_id: &&str| known.iter().any(|one| one == call_id);
            // Only a new Call-ID counts: one that disappears is just another phone unregistering.
            !call_ids.iter().all(is_known)
        });
        if is_new == Some(true) {
            since.offer_at = now;
        }
        if is_new != Some(false) {
            since.call_ids = Some(call_ids.iter().map(|&one| one.to_owned()).collect());
        }
    }

    /// The actions that are due now. Legs that have since sent RTP or ended are removed.
    fn due(&self, now: Instant, heard: impl Fn(LegId) -> Heard) -> Vec<(LegId, Due)> {
        let late: Vec<LegId> = {
            let silent = self.legs.lock();
            let late = silent.iter().filter(|(_, since)| since.due(now).is_some());
            late.map(|(leg, _)| *leg).collect()
        };
        // The table is unlocked meanwhile, because each engine query blocks for a worker cycle.
        let heard: HashMap<LegId, Heard> = late.into_iter().map(|leg| (leg, heard(leg))).collect();
        let mut steps = Vec::new();
        self.legs.lock().retain(|leg, since| {
            let Some(heard) = heard.get(leg) else {
                return true;
            };
            if !matches!(heard, Heard::Unknown) && *heard != Heard::Packets(since.packets) {
                return false;
            }
            // No action is due if it has just responded.
            let due = since.due(now);
            // It may have sent RTP, so never give up without the engine's confirmation.
            let due = due.filter(|due| *due != Due::GiveUp || *heard != Heard::Unknown);
            let Some(due) = due else {
                return true;
            };
            steps.push((*leg, due));
            match due {
                Due::Remind => {
                    since.reminded_at.get_or_insert(now);
                }
                Due::Ask => {
                    // The timeout runs from the first attempt, or retries over a broken connection would postpone it
                    // forever.
                    since.asked_at.get_or_insert(now);
                    since.ask_at = now + ANSWER_MAX;
                }
                Due::Offer => since.offer_at = now + OFFER_EVERY,
                Due::GiveUp => return false,
            }
            true
        });
        steps
    }
}

pub fn on_rtp_stopped(shared: &Shared, leg: LegId, packets: u64) {
    let now = Instant::now();
    let heard = (packets, Manner::of(shared, leg, packets));
    let has_fax = shared.legs.with_entry(leg, |entry| entry.has_fax()).flatten();
    if has_fax == Some(true) || shared.legs.rtp_exempt_legs().contains(&leg) {
        shared.silent.holds(leg, heard, now);
    } else {
        shared.silent.begins(leg, heard, now);
    }
}

/// Probes the far ends of silent legs. One that does not know the dialog, or does not respond at all, has left the call
/// (RFC 3261 §12.2.1.2).
pub async fn run(shared: Arc<Shared>) {
    let mut every = beat::aligned_interval(LOOK);
    loop {
        shared.legs.wait_non_empty().await;
        every.tick().await;
        if shared.endpoint().is_none_or(Endpoint::is_quiet) {
            shared.silent.wait_for_lease(Instant::now());
            continue;
        }
        let own = Arc::clone(&shared);
        // Blocking: the engine is queried per leg, and each query takes one cycle of its workers.
        let Ok(due) = task::spawn_blocking(move || look(&own)).await else {
            continue;
        };
        for (leg, due) in due {
            let Some(sip) = shared.legs.sip_leg(leg) else {
                continue;
            };
            match due {
                Due::Remind => legs::log_leg_error(leg, sip.probe_with_ok()),
                Due::Ask => legs::log_leg_error(leg, sip.send_options()),
                Due::Offer => legs::probe_dialog(&shared, leg),
                Due::GiveUp => {
                    info!(%leg, "RTP timeout and no SIP response; ending the leg");
                    legs::log_leg_error(leg, sip.end_as_lost());
                }
            }
        }
    }
}

fn look(shared: &Shared) -> Vec<(LegId, Due)> {
    // Once the engine is overloaded, skip it for the rest of this round, since there may be many legs.
    let is_busy = Cell::new(false);
    let heard = |leg| {
        if is_busy.get() {
            return Heard::Unknown;
        }
        match shared.engine.stats(leg_key(leg)) {
            Ok(stats) => Heard::Packets(stats.packets_received),
            Err(MediaError::Overloaded) => {
                is_busy.set(true);
                Heard::Unknown
            }
            Err(_) => Heard::Over,
        }
    };
    for leg in shared.legs.rtp_exempt_legs() {
        // An exempt far end may send nothing, and the engine does not always report that as silence.
        let is_noted = shared.silent.legs.lock().contains_key(&leg);
        if !is_noted && let Heard::Packets(packets) = heard(leg) {
            let known = (packets, Manner::of(shared, leg, packets));
            shared.silent.holds(leg, known, Instant::now());
        }
    }
    look_for_restarts(shared);
    shared.silent.due(Instant::now(), heard)
}

/// Detects phone restarts from the registration Call-IDs of silent legs.
fn look_for_restarts(shared: &Shared) {
    let legs: Vec<LegId> = shared.silent.legs.lock().keys().copied().collect();
    for leg in legs {
        let Some(call) = shared.legs.call_of(leg) else {
            continue;
        };
        let state = shared.state.read();
        let call_ids = bindings::call_ids(&state, call, leg);
        shared.silent.note_call_ids(leg, &call_ids, Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A phone that has sent 100 packets.
    const TALKED: (u64, Manner) = (100, Manner::Phone);

    #[test]
    fn only_legs_that_stay_silent_are_asked_again() {
        let silent = RtpTimeouts::default();
        let began = Instant::now();
        let [speaks, stays, leaves] = [1, 2, 3].map(LegId);
        for leg in [speaks, stays, leaves] {
            silent.begins(leg, TALKED, began);
        }
        let heard = |leg| match leg {
            LegId(1) => Heard::Packets(101),
            LegId(3) => Heard::Over,
            _ => Heard::Packets(100),
        };
        assert_eq!(silent.due(began, heard), [(stays, Due::Ask)]);
        assert_eq!(silent.legs.lock().len(), 1, "the other legs are no longer tracked");
        silent.on_probe_answered(stays, began);
        assert_eq!(silent.due(began, heard), [(stays, Due::Offer)]);
        assert_eq!(silent.due(began + ASK_EVERY / 2, heard), []);
        assert_eq!(silent.due(began + ASK_EVERY, heard), [(stays, Due::Ask)]);
    }

    #[test]
    fn phone_that_knows_the_call_is_left_alone_for_minutes() {
        let silent = RtpTimeouts::default();
        let (muted, began) = (LegId(1), Instant::now());
        silent.begins(muted, TALKED, began);
        let mut offers = Vec::new();
        for second in 0..700 {
            let now = began + LOOK * second;
            for (leg, due) in silent.due(now, |_| Heard::Packets(100)) {
                match due {
                    Due::Ask => silent.on_probe_answered(leg, now),
                    Due::Offer => offers.push(second),
                    Due::Remind | Due::GiveUp => panic!("the phone responds to probes"),
                }
            }
        }
        assert_eq!(offers.len(), 3, "{offers:?}");
        assert!(offers[0] <= 1, "{offers:?}");
    }

    #[test]
    fn holding_phone_is_asked_for_its_call_when_it_restarts() {
        let silent = RtpTimeouts::default();
        let (holds, began) = (LegId(1), Instant::now());
        silent.holds(holds, TALKED, began);
        let at = |second: u32| began + LOOK * second;
        let look = |second: u32, call_ids: &[&str]| {
            silent.note_call_ids(holds, call_ids, at(second));
            let due = silent.due(at(second), |_| Heard::Packets(100));
            silent.on_probe_answered(holds, at(second));
            due.into_iter().map(|(_, due)| due).collect::<Vec<_>>()
        };
        assert_eq!(look(0, &["one", "other"]), [Due::Ask]);
        assert_eq!(look(1, &["one", "other"]), []);
        assert_eq!(look(2, &["one"]), [], "the other phone has unregistered");
        assert_eq!(look(3, &["one", "new"]), [Due::Offer]);
        assert_eq!(look(4, &["one", "new"]), []);
    }

    #[test]
    fn far_end_without_answer_is_given_up_within_half_a_minute() {
        // Over TCP the probe is retried; over UDP, SIP retransmits it.
        for has_connection in [true, false] {
            let silent = RtpTimeouts::default();
            let (gone, began) = (LegId(1), Instant::now());
            silent.begins(gone, TALKED, began);
            let mut asked = 0;
            let over = (1..).map(|second: u32| LOOK * second).find(|after| {
                let due = silent.due(began + *after, |_| Heard::Packets(100));
                if due == [(gone, Due::Ask)] {
                    asked += 1;
                    if !has_connection {
                        silent.on_probe_failed(gone, false, began + *after);
                    }
                }
                due == [(gone, Due::GiveUp)]
            });
            let engine_tells_after = Duration::from_secs(10);
            let over = over.expect("the probe times out");
            assert!(engine_tells_after + over < Duration::from_secs(30));
            assert_eq!(asked > 1, !has_connection, "{asked}");
            assert!(silent.legs.lock().is_empty());
        }
    }

    #[test]
    fn phone_that_died_before_its_first_packet_is_given_up_too() {
        let silent = RtpTimeouts::default();
        let (gone, began) = (LegId(1), Instant::now());
        silent.begins(gone, (0, Manner::Phone), began);
        let heard = |_| Heard::Packets(0);
        assert_eq!(silent.due(began, heard), [(gone, Due::Ask)]);
        let over = began + ANSWER_MAX;
        assert_eq!(silent.due(over, heard), [(gone, Due::GiveUp)]);
    }

    #[test]
    fn caller_without_sound_is_asked_once_it_acknowledges_no_more() {
        let silent = RtpTimeouts::default();
        let (caller, began) = (LegId(1), Instant::now());
        silent.begins(caller, (0, Manner::Caller), began);
        let mut last = began;
        let mut steps = Vec::new();
        let over = (0..).map(|second: u32| LOOK * second).find(|after| {
            let due = silent.due(began + *after, |_| Heard::Packets(0));
            // The caller crashes after one minute.
            if due == [(caller, Due::Remind)] && *after < Duration::from_secs(60) {
                last = began + *after;
                silent.on_repeated_ack(caller, last);
                assert!(steps.is_empty(), "nothing else was sent: {steps:?}");
            } else {
                steps.extend(due.into_iter().map(|(_, due)| due));
            }
            steps.contains(&Due::GiveUp)
        });
        let over = began + over.expect("the probe times out");
        assert!(over - last < Duration::from_secs(30));
        assert!(steps.contains(&Due::Ask) && !steps.contains(&Due::Offer));
    }

    #[test]
    fn phone_that_denies_its_call_is_asked_for_it_at_once() {
        let silent = RtpTimeouts::default();
        let (holds, began) = (LegId(1), Instant::now());
        silent.holds(holds, TALKED, began);
        let heard = |_| Heard::Packets(100);
        assert_eq!(silent.due(began, heard), [(holds, Due::Ask)]);
        silent.on_probe_rejected(holds, began);
        assert_eq!(silent.due(began, heard), [(holds, Due::Offer)]);
    }

    #[test]
    fn silent_far_end_is_not_forgotten_while_the_engine_is_busy() {
        let silent = RtpTimeouts::default();
        let (gone, began) = (LegId(1), Instant::now());
        silent.begins(gone, TALKED, began);
        let busy = |_| Heard::Unknown;
        assert_eq!(silent.due(began, busy), [(gone, Due::Ask)]);
        let over = began + ANSWER_MAX;
        assert_eq!(silent.due(over, busy), [], "it may have sent audio");
        let heard = |_| Heard::Packets(100);
        assert_eq!(silent.due(over + LOOK, heard), [(gone, Due::GiveUp)]);
    }

    #[test]
    fn no_answer_is_missing_while_this_node_may_not_ask() {
        let silent = RtpTimeouts::default();
        let (alive, began) = (LegId(1), Instant::now());
        silent.begins(alive, TALKED, began);
        let sent = |_| Heard::Packets(100);
        assert_eq!(silent.due(began, sent), [(alive, Due::Ask)]);
        let later = began + ANSWER_MAX * 2;
        silent.wait_for_lease(later);
        assert_eq!(silent.due(later, sent), [(alive, Due::Ask)]);
    }

    #[test]
    fn after_an_outage_who_is_not_heard_is_asked_at_once() {
        let silent = RtpTimeouts::default();
        let started = Instant::now();
        let at = |seconds| started + Duration::from_secs(seconds);
        silent.set_quorum(false, started);
        assert!(!silent.is_after_outage(at(1)), "the outage is ongoing");
        silent.set_quorum(true, at(2));
        assert!(silent.is_after_outage(at(3)));
        silent.on_resumed(LegId(1), false, at(6));
        assert_eq!(silent.due(at(6), |_| Heard::Packets(0)), [(LegId(1), Due::Ask)]);
        assert_eq!(silent.due(at(18), |_| Heard::Packets(0)), [(LegId(1), Due::GiveUp)]);
        assert!(!silent.is_after_outage(at(30)));
        // A leader change is not an outage; ten seconds without a leader is.
        for (lost, back, felt) in [(40, 41, false), (50, 60, true)] {
            silent.set_quorum(false, at(lost));
            silent.set_quorum(true, at(back));
            assert_eq!(silent.is_after_outage(at(back)), felt);
        }
    }

    #[test]
    fn leg_never_heard_is_asked_late_and_heard_again_is_kept() {
        let silent = RtpTimeouts::default();
        let [mute, back] = [1, 2].map(LegId);
        let began = Instant::now();
        silent.begins(mute, (0, Manner::Unknown), began);
        silent.begins(back, TALKED, began);
        let before = |leg| Heard::Packets(if leg == mute { 0 } else { 100 });
        assert_eq!(silent.due(began, before), [(back, Due::Ask)]);
        // It does not answer our request, but sends audio.
        let after = |leg| Heard::Packets(if leg == mute { 0 } else { 500 });
        assert_eq!(silent.due(began + ANSWER_MAX, after), []);
        assert_eq!(silent.due(began + NEVER_HEARD_MAX, after), [(mute, Due::Ask)]);
    }
}

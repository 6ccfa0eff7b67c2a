//! RTP timeout.
//!
//! Asks far ends that send no audio whether they are still there. A phone that loses its power
//! or network sends no BYE, and without a session timer (RFC 4028) nothing else would end its
//! call: the other party would talk to nobody, and the extension or agent would stay busy.
//!
//! Silence alone ends nothing: a phone may be muted, on hold, or send nothing while nobody
//! speaks. A far end is gone only if it neither sends audio nor answers a request in its
//! dialog.
//!
//! A phone whose program has crashed and started again knows nothing of its call, but answers
//! OPTIONS all the same (RFC 5057). So a silent far end that answers is asked by a re-INVITE as
//! well: it can accept that only if it knows the call, and answers 481 otherwise. The next one
//! follows after some minutes, or when a phone of the extension registers as if it had restarted.
//!
//! A far end that has not been heard in a call is asked in the same way if it has said what it takes, as
//! phones do: any answer will do, also that it does not know OPTIONS. Others may be machines that follow a
//! script, and end their call when a question comes. If such a far end has called us, it gets our answer
//! once more, which it acknowledges if it is there; only if it does not, a question follows. If we have called it,
//! nothing can be sent that it expects, and it is left alone for some minutes.
//!
//! A fax machine sends nothing while it receives a page. It is asked whether it is there, but an offer
//! could disturb the page.
//!
//! While no majority of the nodes runs, nobody records who hangs up. So the far ends of calls that
//! are taken up right after such an outage are asked at once when no audio comes from them.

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

/// A far end that has never sent audio, and has not said what it takes, is asked only after this time: it
/// may be a machine that follows a script, and does not expect the request.
const NEVER_HEARD_MAX: Duration = Duration::from_secs(300);
/// If such a far end has called us, it gets our answer again and again for this long. Then it is asked.
const REMINDED_FOR: Duration = Duration::from_secs(5);
/// How often a far end that stays silent is asked whether it is there.
const ASK_EVERY: Duration = Duration::from_secs(10);
/// A far end to which no connection leads is asked again after this time: it may connect anew.
const ASK_AGAIN: Duration = Duration::from_secs(2);
/// How often a far end that stays silent is asked whether it knows the call. A phone may show its
/// user that a re-INVITE came.
const OFFER_EVERY: Duration = crate::limits::QUESTION_EVERY;
/// A far end that has not answered for this long is gone. SIP repeats the request five times
/// within it. The engine reports silence after 10 s, so the other party is told within half a
/// minute.
const ANSWER_MAX: Duration = Duration::from_secs(12);
/// How often the silent legs are checked.
const LOOK: Duration = Duration::from_secs(1);

/// The shortest time without a majority that counts as an outage. A node that dies is replaced
/// sooner, and phones repeat their BYE for much longer.
const OUTAGE_MIN: Duration = Duration::from_secs(5);
/// How long after an outage calls may still be taken up that it concerned: the last ones follow when
/// the nodes that did not come back are declared dead.
const AFTER_OUTAGE: Duration = Duration::from_secs(20);

/// Legs that were expected to send audio and did not, or that need not send any.
#[derive(Default)]
pub struct RtpTimeouts {
    legs: Mutex<HashMap<LegId, Since>>,
    majority: Mutex<Majority>,
}

/// Since when this node can take part in decisions.
#[derive(Debug, Default)]
struct Majority {
    is_there: bool,
    /// When it was lost; `None` until this process has had one.
    lost_at: Option<Instant>,
    /// When the last outage was over. The time before the process began counts as one.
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
    /// The number of packets received from it by then.
    packets: u64,
    /// When it is asked next whether it is there.
    ask_at: Instant,
    /// When it was asked; `None` once it has answered.
    asked_at: Option<Instant>,
    /// When it is asked next whether it knows the call.
    offer_at: Instant,
    /// Our answer is repeated to it before it is asked.
    acknowledges: bool,
    /// Since when that is done, and no ACK has come.
    reminded_at: Option<Instant>,
    /// The Call-IDs of the registrations of its extension; `None` before they were read.
    call_ids: Option<Vec<String>>,
}

/// The audio of a far end, as far as the engine says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Heard {
    /// So many packets.
    Packets(u64),
    /// The engine is too busy to say.
    Unknown,
    Over,
}

/// Whether a far end may be asked at any time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Manner {
    /// It has talked, or has said what it takes.
    Phone,
    /// It may follow a script. It has called us, and our answer can be repeated to it.
    Caller,
    /// It may follow a script.
    Unknown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Due {
    /// Repeat our answer.
    Remind,
    /// Ask whether it is there.
    Ask,
    /// Ask whether it knows the call.
    Offer,
    /// It has not answered: it is gone.
    GiveUp,
}

impl Since {
    /// A far end that is asked whether it is there at `ask_at`, and whether it knows the call at
    /// `offer_at` or as soon as it has answered.
    fn new(packets: u64, ask_at: Instant, offer_at: Instant) -> Self {
        Self { packets, ask_at, asked_at: None, offer_at, acknowledges: false, reminded_at: None, call_ids: None }
    }

    /// The same for a far end of this manner that is silent from now on.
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

    /// True if an ACK for our answer may still come.
    fn may_acknowledge(&self, now: Instant) -> bool {
        let is_over = |at| now.saturating_duration_since(at) >= REMINDED_FOR;
        self.acknowledges && !self.reminded_at.is_some_and(is_over)
    }
}

impl Manner {
    /// The manner of a far end that has sent so many packets.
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

    /// True when a call taken up now may have ended during an outage.
    pub fn is_after_outage(&self, now: Instant) -> bool {
        self.majority.lock().is_after_outage(now)
    }

    /// From now on a leg counts as silent.
    fn begins(&self, leg: LegId, (packets, manner): (u64, Manner), now: Instant) {
        self.note(leg, Since::of(packets, manner, now));
    }

    /// The far end of a leg has put us on hold, only listens, or has fax. It knew the call when it said
    /// so.
    fn holds(&self, leg: LegId, (packets, manner): (u64, Manner), now: Instant) {
        let since = Since { offer_at: now + OFFER_EVERY, ..Since::of(packets, manner, now) };
        self.note(leg, since);
    }

    /// A leg was taken up, and no audio comes from its far end: it is asked at once. Unless it need not
    /// send any, it is then asked whether it knows the call.
    pub fn on_resumed(&self, leg: LegId, may_be_silent: bool, now: Instant) {
        let offer_at = if may_be_silent { now + OFFER_EVERY } else { now };
        let since = Since::new(0, now, offer_at);
        self.legs.lock().insert(leg, since);
    }

    /// The same for a far end that may not expect a question.
    pub fn on_resumed_without_probe(&self, leg: LegId, now: Instant) {
        let ask_at = now + NEVER_HEARD_MAX;
        let since = Since::new(0, ask_at, ask_at);
        self.legs.lock().insert(leg, since);
    }

    fn note(&self, leg: LegId, since: Since) {
        let mut legs = self.legs.lock();
        // A far end that has spoken since it was noted last has to answer anew.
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
            // It expects questions.
            since.acknowledges = false;
        }
    }

    /// A far end has acknowledged our answer once more: it is there, and need not be asked.
    pub fn on_repeated_ack(&self, leg: LegId, now: Instant) {
        if let Some(since) = self.legs.lock().get_mut(&leg) {
            (since.asked_at, since.reminded_at) = (None, None);
            since.ask_at = now + ASK_EVERY;
        }
    }

    /// A far end has answered our question, but as if it did not know the call. Some phones do that with
    /// every OPTIONS, so it is asked by a re-INVITE at once.
    pub fn on_probe_rejected(&self, leg: LegId, now: Instant) {
        self.on_probe_answered(leg, now);
        if let Some(since) = self.legs.lock().get_mut(&leg) {
            since.offer_at = now;
        }
    }

    /// Our question did not reach the far end, which `may_return`: then it has all the time for that.
    pub fn on_probe_failed(&self, leg: LegId, may_return: bool, now: Instant) {
        if let Some(since) = self.legs.lock().get_mut(&leg)
            && since.asked_at.is_some()
        {
            since.ask_at = now + ASK_AGAIN;
            if may_return {
                since.asked_at = None;
                since.offer_at = since.offer_at.max(now + OFFER_EVERY);
            }
        }
    }

    /// This node may send nothing now. So no answer is missing, and all are asked later.
    fn wait_for_lease(&self, now: Instant) {
        for since in self.legs.lock().values_mut() {
            since.reminded_at = None;
            if since.asked_at.take().is_some() {
                since.ask_at = now;
            }
        }
    }

    /// The extension of a silent leg is registered under these Call-IDs. A new one says that a
    /// phone has started: the far end is asked at once whether it knows the call.
    fn note_call_ids(&self, leg: LegId, call_ids: &[&str], now: Instant) {
        let mut legs = self.legs.lock();
        let Some(since) = legs.get_mut(&leg) else {
            return;
        };
        let is_new = since.call_ids.as_ref().map(|known| {
            let is_known = |call_id: &&str| known.iter().any(|one| one == call_id);
            !call_ids.iter().all(is_known)
        });
        if is_new == Some(true) {
            since.offer_at = now;
        }
        if is_new != Some(false) {
            since.call_ids = Some(call_ids.iter().map(|&one| one.to_owned()).collect());
        }
    }

    /// The steps that are due now. Legs that have sent something meanwhile or have ended are removed.
    fn due(&self, now: Instant, heard: impl Fn(LegId) -> Heard) -> Vec<(LegId, Due)> {
        let late: Vec<LegId> = {
            let silent = self.legs.lock();
            let late = silent.iter().filter(|(_, since)| since.due(now).is_some());
            late.map(|(leg, _)| *leg).collect()
        };
        let heard: HashMap<LegId, Heard> = late.into_iter().map(|leg| (leg, heard(leg))).collect();
        let mut steps = Vec::new();
        self.legs.lock().retain(|leg, since| {
            let Some(heard) = heard.get(leg) else {
                return true;
            };
            if !matches!(heard, Heard::Unknown) && *heard != Heard::Packets(since.packets) {
                return false;
            }
            // Without a due step it has answered just now.
            let due = since.due(now);
            // It may have sent audio: nobody is given up before the engine has said so.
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

/// Asks the far ends of silent legs, for ever. A far end that does not know the call, or does
/// not answer at all, has left it (RFC 3261 §12.2.1.2).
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
        // The engine is asked about each leg, and each answer takes a round of its workers.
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
    // An engine that was too busy once is not waited for again in this round: there may be many legs.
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
        // Such a far end may send nothing, and the engine does not always report that as silence.
        let is_noted = shared.silent.legs.lock().contains_key(&leg);
        if !is_noted && let Heard::Packets(packets) = heard(leg) {
            let known = (packets, Manner::of(shared, leg, packets));
            shared.silent.holds(leg, known, Instant::now());
        }
    }
    look_for_restarts(shared);
    shared.silent.due(Instant::now(), heard)
}

/// Reads under which Call-IDs the phones of silent legs are registered.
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

    /// A far end that has sent a hundred packets.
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
        assert_eq!(silent.legs.lock().len(), 1, "nothing is kept of the others");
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
                    Due::Remind | Due::GiveUp => panic!("it answers questions"),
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
        assert_eq!(look(2, &["one"]), [], "the other one has left");
        assert_eq!(look(3, &["one", "new"]), [Due::Offer]);
        assert_eq!(look(4, &["one", "new"]), []);
    }

    #[test]
    fn far_end_without_answer_is_given_up_within_half_a_minute() {
        // Over TCP it is asked again and again; over UDP, SIP repeats the question.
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
            let over = over.expect("it is given up");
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
            // It dies in the second minute.
            if due == [(caller, Due::Remind)] && *after < Duration::from_secs(60) {
                last = began + *after;
                silent.on_repeated_ack(caller, last);
                assert!(steps.is_empty(), "nothing else was sent: {steps:?}");
            } else {
                steps.extend(due.into_iter().map(|(_, due)| due));
            }
            steps.contains(&Due::GiveUp)
        });
        let over = began + over.expect("it is given up");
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
        assert!(!silent.is_after_outage(at(1)), "it goes on");
        silent.set_quorum(true, at(2));
        assert!(silent.is_after_outage(at(3)));
        silent.on_resumed(LegId(1), false, at(6));
        assert_eq!(silent.due(at(6), |_| Heard::Packets(0)), [(LegId(1), Due::Ask)]);
        assert_eq!(silent.due(at(18), |_| Heard::Packets(0)), [(LegId(1), Due::GiveUp)]);
        assert!(!silent.is_after_outage(at(30)));
        // Another leader is no outage; ten seconds without any are one.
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

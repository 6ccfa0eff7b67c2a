//! Detects callers whose phone has failed before the call is connected. Such a phone cannot send a CANCEL, and the
//! answering party would hear only silence.
//!
//! While a call rings, the caller's phone is probed with OPTIONS. Only digest-authenticated phones that advertise their
//! supported methods are probed: a guest's INVITE may have a spoofed source, and a scripted UA does not expect the
//! request. A timeout counts only after an earlier response in the same call, because some phones and firewalls never
//! answer OPTIONS.
//!
//! A phone acknowledges the answer immediately. One that sends neither an ACK nor RTP is considered dead.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_actors::ports::Legs;
use strowger_actors::probe::is_reachable;
use strowger_cluster::beat;
use strowger_model::call::Cause;
use strowger_model::ids::LegId;
use strowger_sip::dialog::Dialog;
use strowger_sip::endpoint::Endpoint;
use strowger_sip::leg::Leg;
use strowger_supervisor::task;
use tracing::info;

use super::super::Shared;
use super::rerouting::packets_received;
use super::{LegEntry, LegTable, NodeLegs, log_leg_error};
use crate::audio::allowed_hosts::ReturnRoutability;
use crate::signalling::options;

/// How often the callers are checked.
const LOOK: Duration = Duration::from_secs(1);
/// Delay before the first probe. Many calls are answered or rejected by then.
const ASK_FIRST: Duration = Duration::from_secs(3);
/// Longer than the time spent waiting for an unresponsive phone, so that probes do not overlap.
const ASK_AGAIN: Duration = Duration::from_secs(13);
/// A phone that does not respond for this long is dead. It is retried meanwhile, so neither packet loss nor a brief
/// network outage ends a call.
const GONE_AFTER: Duration = Duration::from_secs(10);
/// Delay before an unanswered probe is retried.
const PAUSE: Duration = Duration::from_millis(500);
/// How long to wait for the ACK if no RTP arrives either. Our 200 OK has been sent four times by then.
const ACK_MAX: Duration = Duration::from_secs(5);

/// The next due time of each tracked leg.
#[derive(Default)]
pub(super) struct ProbeSchedule(HashMap<LegId, Instant>);

impl ProbeSchedule {
    /// Returns the legs that are due: `first` after they appear, then every `interval`. Legs not in `legs` are
    /// forgotten.
    pub(super) fn due(
        &mut self,
        legs: impl Iterator<Item = LegId>,
        now: Instant,
        (first, again): (Duration, Duration),
    ) -> Vec<LegId> {
        let before = std::mem::take(&mut self.0);
        let mut due = Vec::new();
        for leg in legs {
            let at = before.get(&leg).copied().unwrap_or(now + first);
            let is_due = at <= now;
            self.0.insert(leg, if is_due { now + again } else { at });
            due.extend(is_due.then_some(leg));
        }
        due
    }
}

impl LegTable {
    /// The legs of digest-authenticated callers that sent an SDP offer and are in this state.
    fn callers(&self, contact: ReturnRoutability) -> Vec<(LegId, Leg)> {
        let legs = self.legs.lock();
        let is_caller = |entry: &LegEntry| {
            let known = !entry.far.may_be_spoofed() && entry.far.contact == contact;
            // With a delayed offer, the SDP answer is in the ACK, so missing RTP is no second sign of failure.
            entry.incoming && !entry.ended && known && entry.offer.sdp.is_some()
        };
        let callers = legs.iter().filter(|(_, entry)| is_caller(entry));
        let callers = callers.filter_map(|(leg, entry)| Some((*leg, entry.sip.clone()?)));
        callers.collect()
    }
}

/// Continuously checks for callers whose phone is dead.
pub async fn watch_callers(shared: Arc<Shared>) {
    let (mut questions, mut acks) = (ProbeSchedule::default(), ProbeSchedule::default());
    let mut every = beat::aligned_interval(LOOK);
    loop {
        shared.legs.wait_non_empty().await;
        every.tick().await;
        if shared.endpoint().is_none_or(Endpoint::is_quiet) {
            // This node may not send, so a missing response proves nothing.
            questions = ProbeSchedule::default();
            acks = ProbeSchedule::default();
            continue;
        }
        let now = Instant::now();
        let mut ringing = shared.legs.callers(ReturnRoutability::Early);
        ringing.retain(|(_, sip)| sip.supports_options());
        let legs = ringing.iter().map(|(leg, _)| *leg);
        let due = questions.due(legs, now, (ASK_FIRST, ASK_AGAIN));
        ringing.retain(|(leg, _)| due.contains(leg));
        for (leg, sip) in ringing {
            if let Some(dialog) = sip.dialog() {
                task::spawn(ask(Arc::clone(&shared), leg, dialog));
            }
        }
        let answered = shared.legs.callers(ReturnRoutability::Answered);
        let legs = answered.iter().map(|(leg, _)| *leg);
        let due = acks.due(legs, now, (ACK_MAX, LOOK));
        for (leg, sip) in answered {
            // An overloaded engine reports nothing, and the next round retries.
            if due.contains(&leg) && packets_received(&shared, leg).await == Some(0) {
                info!(%leg, "no ACK or RTP from the caller; ending the leg");
                log_leg_error(leg, sip.end_as_lost());
            }
        }
    }
}

/// Probes a ringing caller's phone, and ends the call if it is dead.
async fn ask(shared: Arc<Shared>, leg: LegId, dialog: Dialog) {
    let began = Instant::now();
    while began.elapsed() < GONE_AFTER {
        if is_there(&shared, &dialog).await {
            shared.legs.with_entry(leg, |entry| entry.replies = true);
            return;
        }
        let may_be_gone = shared.legs.with_entry(leg, |entry| entry.replies && !entry.ended);
        if may_be_gone != Some(true) || !hears_answers(&shared, &dialog) {
            return;
        }
        tokio::time::sleep(PAUSE).await;
    }
    let still_rings = shared.legs.with_entry(leg, |entry| {
        let rings = !entry.answered && !entry.ended;
        entry.refused = entry.refused.or(rings.then_some(Cause::SILENCE));
        rings
    });
    if still_rings == Some(true) {
        info!(%leg, "caller became unreachable while ringing; ending the call");
        NodeLegs::new(shared).end(leg, Cause::SILENCE);
    }
}

/// Sends one OPTIONS, and returns whether the far end responded.
async fn is_there(shared: &Arc<Shared>, dialog: &Dialog) -> bool {
    let (target, flow) = (dialog.remote_target.clone(), dialog.flow);
    let status = options::probe_one(shared, target, &dialog.route_set, flow).await;
    // A busy phone may send 503 itself. We generate one locally only if there is no connection.
    let stands = || shared.endpoint().is_some_and(|one| one.is_flow_alive(&flow));
    status.is_some_and(|status| is_reachable(status) || (status == 503 && stands()))
}

/// True if a response to our probe would reach this node. Without a lease it sends nothing, and a response to another
/// node's address is lost, so a timeout would prove nothing.
fn hears_answers(shared: &Shared, dialog: &Dialog) -> bool {
    let ours = dialog.flow.local.ip();
    let hears = |one: &Endpoint| !one.is_quiet() && one.bound_for(ours).is_some();
    shared.endpoint().is_some_and(hears) && shared.cluster.lease_valid()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn caller_is_asked_soon_then_at_intervals_until_answered() {
        let (mut schedule, began) = (ProbeSchedule::default(), Instant::now());
        let [stays, leaves] = [1, 2].map(LegId);
        let mut asked = Vec::new();
        for second in 0..30 {
            let here = if second < 5 { vec![stays, leaves] } else { vec![stays] };
            let now = began + LOOK * second;
            for leg in schedule.due(here.into_iter(), now, (ASK_FIRST, ASK_AGAIN)) {
                asked.push((second, leg));
            }
        }
        assert_eq!(asked, [(3, stays), (3, leaves), (16, stays), (29, stays)]);
        assert_eq!(schedule.0.len(), 1, "the other leg is forgotten");
    }

    #[test]
    fn dead_phone_of_a_caller_is_noticed_within_half_a_minute() {
        // Worst case: the phone fails right after answering a probe.
        let last_question = Duration::from_millis(1_500) + PAUSE;
        let waited = GONE_AFTER + last_question;
        assert!(waited < ASK_AGAIN);
        assert!(ASK_AGAIN + LOOK + waited < Duration::from_secs(30));
    }
}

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
use strowger_cluster::ticker;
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
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Delay before the first probe. Many calls are answered or rejected by then.
const FIRST_PROBE_DELAY: Duration = Duration::from_secs(3);
/// The interval between probes. It exceeds the time spent waiting for an unresponsive phone, so that probes do not
/// overlap.
const PROBE_INTERVAL: Duration = Duration::from_secs(13);
/// A phone that does not respond for this long is dead. It is retried meanwhile, so neither packet loss nor a brief
/// network outage ends a call.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);
/// Delay before an unanswered probe is retried.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// How long to wait for the ACK if no RTP arrives either. Our 200 OK has been sent four times by then.
const ACK_TIMEOUT: Duration = Duration::from_secs(5);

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
        (first, interval): (Duration, Duration),
    ) -> Vec<LegId> {
        let previous = std::mem::take(&mut self.0);
        let mut due = Vec::new();
        for leg in legs {
            let at = previous.get(&leg).copied().unwrap_or(now + first);
            let is_due = at <= now;
            self.0.insert(leg, if is_due { now + interval } else { at });
            due.extend(is_due.then_some(leg));
        }
        due
    }
}

impl LegTable {
    /// The legs of digest-authenticated callers that sent an SDP offer and are in this state.
    fn callers(&self, routability: ReturnRoutability) -> Vec<(LegId, Leg)> {
        let legs = self.legs.lock();
        let is_caller = |entry: &LegEntry| {
            let is_eligible = !entry.far_end.may_be_spoofed() && entry.far_end.routability == routability;
            // With a delayed offer, the SDP answer is in the ACK, so missing RTP is no second sign of failure.
            entry.incoming && !entry.ended && is_eligible && entry.offer.sdp.is_some()
        };
        let callers = legs.iter().filter(|(_, entry)| is_caller(entry));
        let callers = callers.filter_map(|(leg, entry)| Some((*leg, entry.sip.clone()?)));
        callers.collect()
    }
}

/// Continuously checks for callers whose phone is dead.
pub async fn watch_callers(shared: Arc<Shared>) {
    let (mut probes, mut acks) = (ProbeSchedule::default(), ProbeSchedule::default());
    let mut interval = ticker::aligned_interval(POLL_INTERVAL);
    loop {
        shared.legs.wait_non_empty().await;
        interval.tick().await;
        if shared.endpoint().is_none_or(Endpoint::is_fenced) {
            // This node may not send, so a missing response proves nothing.
            probes = ProbeSchedule::default();
            acks = ProbeSchedule::default();
            continue;
        }
        let now = Instant::now();
        let mut ringing = shared.legs.callers(ReturnRoutability::Early);
        ringing.retain(|(_, sip)| sip.supports_options());
        let legs = ringing.iter().map(|(leg, _)| *leg);
        let due = probes.due(legs, now, (FIRST_PROBE_DELAY, PROBE_INTERVAL));
        ringing.retain(|(leg, _)| due.contains(leg));
        for (leg, sip) in ringing {
            if let Some(dialog) = sip.dialog() {
                task::spawn(probe_caller(Arc::clone(&shared), leg, dialog));
            }
        }
        let answered = shared.legs.callers(ReturnRoutability::Answered);
        let legs = answered.iter().map(|(leg, _)| *leg);
        let due = acks.due(legs, now, (ACK_TIMEOUT, POLL_INTERVAL));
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
async fn probe_caller(shared: Arc<Shared>, leg: LegId, dialog: Dialog) {
    let started = Instant::now();
    while started.elapsed() < PROBE_TIMEOUT {
        if is_alive(&shared, &dialog).await {
            shared.legs.with_entry(leg, |entry| entry.answers_probes = true);
            return;
        }
        let may_be_dead = shared.legs.with_entry(leg, |entry| entry.answers_probes && !entry.ended);
        if may_be_dead != Some(true) || !can_receive_responses(&shared, &dialog) {
            return;
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
    let is_still_ringing = shared.legs.with_entry(leg, |entry| {
        let is_ringing = !entry.answered && !entry.ended;
        entry.failure_cause = entry.failure_cause.or(is_ringing.then_some(Cause::NO_RESPONSE));
        is_ringing
    });
    if is_still_ringing == Some(true) {
        info!(%leg, "caller became unreachable while ringing; ending the call");
        NodeLegs::new(shared).end(leg, Cause::NO_RESPONSE);
    }
}

/// Sends one OPTIONS, and returns whether the far end responded.
async fn is_alive(shared: &Arc<Shared>, dialog: &Dialog) -> bool {
    let (target, flow) = (dialog.remote_target.clone(), dialog.flow);
    let status = options::probe_one(shared, target, &dialog.route_set, flow).await;
    // A busy phone may send 503 itself. We generate one locally only if there is no connection.
    let is_connected = || shared.endpoint().is_some_and(|endpoint| endpoint.is_flow_alive(&flow));
    status.is_some_and(|status| is_reachable(status) || (status == 503 && is_connected()))
}

/// True if a response to our probe would reach this node. Without a lease it sends nothing, and a response to another
/// node's address is lost, so a timeout would prove nothing.
fn can_receive_responses(shared: &Shared, dialog: &Dialog) -> bool {
    let local = dialog.flow.local.ip();
    let is_listening = |endpoint: &Endpoint| !endpoint.is_fenced() && endpoint.bound_for(local).is_some();
    shared.endpoint().is_some_and(is_listening) && shared.cluster.lease_valid()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn caller_is_probed_early_then_periodically_until_answered() {
        let (mut schedule, started) = (ProbeSchedule::default(), Instant::now());
        let [ringing, answered] = [1, 2].map(LegId);
        let mut probes = Vec::new();
        for second in 0..30 {
            let legs = if second < 5 { vec![ringing, answered] } else { vec![ringing] };
            let now = started + POLL_INTERVAL * second;
            for leg in schedule.due(legs.into_iter(), now, (FIRST_PROBE_DELAY, PROBE_INTERVAL)) {
                probes.push((second, leg));
            }
        }
        assert_eq!(probes, [(3, ringing), (3, answered), (16, ringing), (29, ringing)]);
        assert_eq!(schedule.0.len(), 1, "the other leg is forgotten");
    }

    #[test]
    fn dead_caller_is_detected_within_half_a_minute() {
        // Worst case: the phone fails right after answering a probe.
        let last_probe = Duration::from_millis(1_500) + RETRY_DELAY;
        let waited = PROBE_TIMEOUT + last_probe;
        assert!(waited < PROBE_INTERVAL);
        assert!(PROBE_INTERVAL + POLL_INTERVAL + waited < Duration::from_secs(30));
    }
}

//! Notices callers whose phone has died before the talk. It cannot cancel its call any more, and the
//! party that answers would hear nothing.
//!
//! While a call rings, the phone of its caller is asked by OPTIONS. That goes only to phones that have
//! proved their password and have said what they take: the INVITE of a stranger may have a forged
//! source, and a machine that follows a script expects no question. Silence counts only after an answer in
//! the same call: some phones, and firewalls before them, leave OPTIONS without an answer all the time.
//!
//! When the call is answered, a phone acknowledges that at once. One that does not, and sends no audio
//! either, is gone.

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
/// A caller who waits for an answer is asked after this time first. Many calls are answered or refused
/// by then.
const ASK_FIRST: Duration = Duration::from_secs(3);
/// Time from one question to the next. It is longer than a phone is waited for that does not answer.
const ASK_AGAIN: Duration = Duration::from_secs(13);
/// A phone that does not answer for this long is gone. It is asked again and again meanwhile, so neither
/// lost packets nor a short break of its network end a call.
const GONE_AFTER: Duration = Duration::from_secs(10);
/// Pause before a phone is asked again that has not answered.
const PAUSE: Duration = Duration::from_millis(500);
/// How long the ACK of an answer may be missing while no audio comes either. Our answer has been sent
/// four times by then.
const ACK_MAX: Duration = Duration::from_secs(5);

/// When something is due for each of some legs.
#[derive(Default)]
pub(super) struct ProbeSchedule(HashMap<LegId, Instant>);

impl ProbeSchedule {
    /// Those of these legs for which it is due: `first` after they came, and then every `again`. Others
    /// than these are forgotten.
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
    /// The legs of callers who have proved their password, have offered a session, and have come so far.
    fn callers(&self, contact: ReturnRoutability) -> Vec<(LegId, Leg)> {
        let legs = self.legs.lock();
        let is_caller = |entry: &LegEntry| {
            let known = !entry.far.may_be_spoofed() && entry.far.contact == contact;
            entry.incoming && !entry.ended && known && entry.offer.sdp.is_some()
        };
        let callers = legs.iter().filter(|(_, entry)| is_caller(entry));
        let callers = callers.filter_map(|(leg, entry)| Some((*leg, entry.sip.clone()?)));
        callers.collect()
    }
}

/// Looks for callers whose phone is gone, for ever.
pub async fn watch_callers(shared: Arc<Shared>) {
    let (mut questions, mut acks) = (ProbeSchedule::default(), ProbeSchedule::default());
    let mut every = beat::aligned_interval(LOOK);
    loop {
        shared.legs.wait_non_empty().await;
        every.tick().await;
        if shared.endpoint().is_none_or(Endpoint::is_quiet) {
            // This node may send nothing now, so no answer is missing.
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
            // An overloaded engine reports nothing, and the next round asks again.
            if due.contains(&leg) && packets_received(&shared, leg).await == Some(0) {
                info!(%leg, "no ACK or RTP from the caller; ending the leg");
                log_leg_error(leg, sip.end_as_lost());
            }
        }
    }
}

/// Asks the phone of a caller whose call rings, and ends the call if it is gone.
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

/// True if the far end of a dialog has answered a question.
async fn is_there(shared: &Arc<Shared>, dialog: &Dialog) -> bool {
    let (target, flow) = (dialog.remote_target.clone(), dialog.flow);
    let status = options::probe_one(shared, target, &dialog.route_set, flow).await;
    // A phone may say 503 because it is busy. Only without a connection do we say that in its place.
    let stands = || shared.endpoint().is_some_and(|one| one.is_flow_alive(&flow));
    status.is_some_and(|status| is_reachable(status) || (status == 503 && stands()))
}

/// True if an answer to our question would arrive here. Without its lease this node sends nothing, and at
/// an address of another node the answer is lost: then silence proves nothing.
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
        assert_eq!(schedule.0.len(), 1, "nothing is kept of the other one");
    }

    #[test]
    fn dead_phone_of_a_caller_is_noticed_within_half_a_minute() {
        // It dies right after it has answered a question.
        let last_question = Duration::from_millis(1_500) + PAUSE;
        let waited = GONE_AFTER + last_question;
        assert!(waited < ASK_AGAIN);
        assert!(ASK_AGAIN + LOOK + waited < Duration::from_secs(30));
    }
}

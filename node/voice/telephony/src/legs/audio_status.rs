//! Media status of this node's legs: which are bridged, and which send no audio.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use strowger_model::call::quality::LiveQuality;
use strowger_model::ids::LegId;
use strowger_state::Wake;

use super::super::Shared;
use super::{LegEntry, LegTable};
use crate::audio::allowed_hosts::{FarEndTrust, ReturnRoutability};
use crate::audio::quality::{OneWayAudio, PeerQualityReport};

/// The leg that `leg` is in conversation with. `None` unless both have answered and each receives only the other's
/// audio.
fn bridged_peer(legs: &HashMap<LegId, Box<LegEntry>>, leg: LegId) -> Option<LegId> {
    let entry = legs.get(&leg)?;
    let partner = entry.monitor.partner()?;
    let other = legs.get(&partner)?;
    let is_up = |leg_entry: &LegEntry| leg_entry.answered && !leg_entry.ended;
    let is_bridged = is_up(entry) && is_up(other) && other.monitor.partner() == Some(leg);
    is_bridged.then_some(partner)
}

/// Shorter than human reaction time. A caller who hangs up this soon after the answer cannot be reacting to it, so the
/// two messages crossed in transit.
const REACTION_TIME: Duration = Duration::from_millis(100);

/// Handles RTP, DTMF or an RTCP report from a leg's far end. A guest's call may be waiting for this.
pub(crate) fn on_media_received(shared: &Shared, leg: LegId) {
    let guest_call = shared.legs.with_entry(leg, |entry| {
        let is_first = !std::mem::replace(&mut entry.has_remote_activity, true);
        (is_first && entry.guest_permit.is_some()).then_some(entry.call)
    });
    if let Some((call, call_registry)) = guest_call.flatten().zip(shared.call_registry()) {
        call_registry.wake(&Wake::Call(call));
    }
}

/// Handles the caller's ACK. The call may be waiting for it if the caller is identified only by address.
pub(super) fn on_ack(shared: &Shared, leg: LegId) {
    let waiting_call = shared.with_call(leg, |_, call| (call.leg_awaiting_ack() == Some(leg)).then_some(call.id));
    if let Some((call, call_registry)) = waiting_call.zip(shared.call_registry()) {
        call_registry.wake(&Wake::Call(call));
    }
}

impl LegTable {
    /// True once the far end is confirmed: by any media from an unauthenticated caller, and by the ACK from any other.
    pub(super) fn is_confirmed(&self, leg: LegId) -> bool {
        let is_confirmed = self.with_entry(leg, |entry| match entry.far_end.trust {
            FarEndTrust::Unauthenticated => entry.has_remote_activity,
            FarEndTrust::Digest | FarEndTrust::Trunk | FarEndTrust::Device => {
                entry.far_end.routability == ReturnRoutability::Confirmed
            }
        });
        is_confirmed.unwrap_or_default()
    }

    /// True if the caller hung up just as the only other parties answered. If any of them answered earlier, there was a
    /// conversation.
    pub(super) fn hung_up_at_answer(&self, caller: LegId, others: &[LegId], now: Instant) -> bool {
        let legs = self.legs.lock();
        let is_caller = legs.get(&caller).is_some_and(|entry| entry.incoming);
        let others = others.iter().filter_map(|leg| legs.get(leg));
        let answered = others.filter(|entry| entry.answered && !entry.ended);
        let mut answered = answered.map(Box::as_ref);
        let just_answered = |entry: &LegEntry| {
            let answered_at = entry.answered_at;
            answered_at.is_some_and(|at| now.saturating_duration_since(at) < REACTION_TIME)
        };
        is_caller && answered.next().is_some_and(just_answered) && answered.all(just_answered)
    }

    /// The single leg that this one is relayed to, if neither is in a mix.
    pub(super) fn sole_peer(&self, leg: LegId) -> Option<LegId> {
        let legs = self.legs.lock();
        let other = bridged_peer(&legs, leg)?;
        let is_mixed = |leg: &LegId| legs.get(leg).is_some_and(|entry| entry.mixed);
        (!is_mixed(&leg) && !is_mixed(&other)).then_some(other)
    }

    /// Flags silent far ends, and returns the calls with one-way audio.
    pub fn detect_one_way_audio(&self, now: Instant) -> Vec<OneWayAudio> {
        let mut legs = self.legs.lock();
        let candidates = legs.iter().filter(|(_, entry)| entry.monitor.needs_check());
        let candidates: Vec<LegId> = candidates.map(|(leg, _)| *leg).collect();
        let mut bridges = Vec::new();
        for leg in candidates {
            let partner = bridged_peer(&legs, leg);
            if let Some(entry) = legs.get_mut(&leg) {
                entry.monitor.check_no_audio(partner.is_some(), now);
            }
            bridges.extend(partner.map(|partner| (leg, partner)));
        }
        let one_way = bridges.into_iter().filter_map(|(leg, partner)| {
            let (entry, other) = (legs.get(&leg)?, legs.get(&partner)?);
            // If neither side sends RTP, the audio is not one-way.
            if other.monitor.is_rtp_stopped() {
                return None;
            }
            let is_silent = entry.monitor.is_no_audio_confirmed(now);
            let (silent, affected) = if is_silent { (Some(leg), partner) } else { (None, leg) };
            let is_one_way = is_silent || entry.monitor.reports_no_audio();
            is_one_way.then_some(OneWayAudio { call: entry.call, silent, affected })
        });
        one_way.collect()
    }

    pub fn live_qualities(&self, now: Instant) -> HashMap<LegId, LiveQuality> {
        let legs = self.legs.lock();
        let qualities = legs.iter();
        let qualities = qualities.filter_map(|(leg, entry)| Some((*leg, entry.monitor.live_quality(now)?)));
        qualities.collect()
    }

    /// The legs whose statistics have changed since they were last taken.
    pub fn take_quality_updates(&self, now: Instant) -> Vec<PeerQualityReport> {
        let mut legs = self.legs.lock();
        let updates = legs.iter_mut().filter_map(|(leg, entry)| {
            let quality = entry.monitor.take_update(now)?;
            Some(PeerQualityReport { leg: *leg, quality })
        });
        updates.collect()
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};

    use strowger_model::ids::CallId;

    use super::*;

    #[test]
    fn bye_crossing_the_answer_is_not_a_short_call() {
        let (table, answered) = (LegTable::default(), Instant::now());
        let leg = |is_caller| {
            let address = IpAddr::V4(Ipv4Addr::LOCALHOST);
            LegEntry::new(CallId(1), address, is_caller)
        };
        let callee = |answered_at| {
            let mut callee = leg(false);
            (callee.answered, callee.answered_at) = (true, Some(answered_at));
            callee
        };
        let [caller, agent, supervisor] = [1, 2, 3].map(LegId);
        table.insert(caller, leg(true));
        table.insert(agent, callee(answered));
        let crosses_answer = |leg, other, ms| {
            let now = answered + Duration::from_millis(ms);
            table.hung_up_at_answer(leg, &[other], now)
        };
        assert!(crosses_answer(caller, agent, 30));
        assert!(!crosses_answer(caller, agent, 300));
        assert!(!crosses_answer(agent, caller, 30), "the agent hangs up");
        let later = answered + Duration::from_secs(60);
        table.insert(supervisor, callee(later));
        let was_connected = !table.hung_up_at_answer(caller, &[agent, supervisor], later);
        assert!(was_connected, "only the supervisor has just joined");
    }
}

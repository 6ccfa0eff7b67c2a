//! Handles inbound trunk calls whose 200 is never acknowledged. Over UDP a trunk's source address can be spoofed, but
//! the spoofer never receives our response, so no ACK follows.
//!
//! Spoofed calls cannot be identified in advance, so no call is rejected on suspicion. After a few missing ACKs,
//! unacknowledged calls may use only a small share of the trunk's channels ([`AckProof::Suspect`]), and an alarm is
//! raised, since the path to the carrier may also be broken.
//!
//! A node has a limited number of slots for unacknowledged calls. When they run low, the oldest is evicted, as a TCP
//! stack does with half-open connections (RFC 4987 §3.4): a real carrier needs its slot for only one round trip.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strowger_model::call::{AckProof, Caller};
use strowger_model::ids::{LegId, TenantKey, TrunkName};
use strowger_model::limits::ACK_LATE_MS;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::alarms::{NodeAlarms, wall};
use strowger_platform::operator_error::code;
use strowger_sip::limits::SHORT_ACK_TIMEOUT;
use strowger_sip::transport::{Flow, Protocol};

use super::carrier;
use crate::Shared;
use crate::audio::allowed_hosts::{FarEnd, ReturnRoutability};

/// This many missing ACKs within [`WINDOW_MS`] are not random packet loss.
const MISSING_ACKS_MIN: usize = 3;
const WINDOW_MS: u64 = 60_000;
/// The alarm clears this long after the last missing ACK.
const ALARM_TTL_MS: u64 = 600_000;

/// Minimum wait for an ACK before eviction on a suspect trunk: an intercontinental round trip.
const ROUND_TRIP: Duration = Duration::from_millis(200);

/// Tracks this node's answers and missing ACKs per trunk.
#[derive(Default)]
pub struct MissingAckMonitor {
    /// The times of the most recent ACK timeouts.
    timeouts: Mutex<BTreeMap<TenantKey<TrunkName>, Vec<TimeMs>>>,
    /// The answers that may still be awaiting their ACK, oldest first.
    answers: Mutex<BTreeMap<TenantKey<TrunkName>, VecDeque<Answer>>>,
}

/// Our answer to a call over a trunk.
struct Answer {
    leg: LegId,
    sent_at: Instant,
}

/// Removes the oldest answer if it has reached `age`, and returns its leg.
fn take_oldest(answers: &mut VecDeque<Answer>, age: Duration, now: Instant) -> Option<LegId> {
    let oldest = answers.pop_front_if(|answer| now.duration_since(answer.sent_at) >= age);
    oldest.map(|answer| answer.leg)
}

fn exceeds_threshold(times: &[TimeMs], now: TimeMs) -> bool {
    let recent = times.iter().filter(|at| now.distance(**at) < WINDOW_MS);
    recent.count() >= MISSING_ACKS_MIN
}

impl MissingAckMonitor {
    pub(crate) fn on_answered(&self, trunk: &TenantKey<TrunkName>, leg: LegId, now: Instant) {
        let mut by_trunk = self.answers.lock();
        let answers = by_trunk.entry(trunk.clone()).or_default();
        // These legs have either been acknowledged or timed out.
        while take_oldest(answers, SHORT_ACK_TIMEOUT, now).is_some() {}
        answers.push_back(Answer { leg, sent_at: now });
    }

    /// Records an ACK timeout on this trunk.
    fn record_timeout(&self, alarms: &NodeAlarms, trunk: TenantKey<TrunkName>, now: TimeMs) {
        let mut by_trunk = self.timeouts.lock();
        let name = trunk.1.clone();
        let times = by_trunk.entry(trunk).or_default();
        if times.len() >= MISSING_ACKS_MIN {
            times.remove(0);
        }
        times.push(now);
        if exceeds_threshold(times, now) {
            let what = format!("answered calls on trunk {name} receive no ACK: the INVITEs may be spoofed");
            let next = "if the carrier's calls drop after 5 s, check routing and NAT; otherwise filter \
             packets that spoof the carrier's address at the router";
            alarms.warning(code::TRUNK_UNACKNOWLEDGED, name.as_str(), what, next);
        }
    }

    /// Whether this trunk has had several ACK timeouts recently.
    fn is_suspect(&self, trunk: &TenantKey<TrunkName>, now: TimeMs) -> bool {
        let by_trunk = self.timeouts.lock();
        by_trunk.get(trunk).is_some_and(|times| exceeds_threshold(times, now))
    }

    pub(crate) fn update_alarms(&self, alarms: &NodeAlarms, now: TimeMs) {
        self.timeouts.lock().retain(|(_, name), times| {
            let is_current = times.last().is_some_and(|at| now.distance(*at) < ALARM_TTL_MS);
            if !is_current {
                alarms.clear(code::TRUNK_UNACKNOWLEDGED, name.as_str());
            }
            is_current
        });
    }
}

/// Whether a caller identified as `from` on this flow must confirm its address with an ACK.
pub fn required_ack_proof(shared: &Shared, site: &Site, from: &Caller, flow: &Flow) -> AckProof {
    let source = flow.remote.ip();
    let is_ip_authenticated = from.is_authenticated() && FarEnd::for_caller(site, from, source).may_be_spoofed();
    if flow.protocol != Protocol::Udp || !is_ip_authenticated || shared.trusts(source) {
        return AckProof::NotRequired;
    }
    let trunk = from.trunk.clone();
    let trunk = trunk.map(|trunk| (site.tenant.clone(), trunk));
    let is_suspect = |trunk: &TenantKey<TrunkName>| shared.missing_acks.is_suspect(trunk, wall());
    if trunk.as_ref().is_some_and(is_suspect) { AckProof::Suspect } else { AckProof::Required }
}

/// Evicts the call that has waited longest for its ACK, when a new call arrives and the trunk's slots are running low.
/// Only one is evicted, so that the others wait as long as the arrival rate allows.
pub(crate) fn evict_oldest(shared: &Shared, trunk: &TenantKey<TrunkName>) {
    let min_age =
        if shared.missing_acks.is_suspect(trunk, wall()) { ROUND_TRIP } else { Duration::from_millis(ACK_LATE_MS) };
    let next_late = || {
        let mut by_trunk = shared.missing_acks.answers.lock();
        take_oldest(by_trunk.get_mut(trunk)?, min_age, Instant::now())
    };
    if let Some(sip) = std::iter::from_fn(next_late).find_map(|leg| shared.legs.unacked_sip_leg(leg)) {
        sip.expire_ack_timeout();
    }
}

/// Handles an ACK timeout for the initial 200. One for a re-INVITE says nothing about the caller, and is ignored.
pub(crate) fn on_answer_ack_timeout(shared: &Shared, leg: LegId) {
    let routability = shared.legs.with_entry(leg, |entry| entry.far_end.routability);
    if routability == Some(ReturnRoutability::Answered)
        && let Some(trunk) = shared.trunk_of(leg)
    {
        shared.missing_acks.record_timeout(&shared.alarms, trunk, wall());
    }
}

pub(crate) fn on_rejection_ack_timeout(shared: &Shared, source: IpAddr) {
    let source = source.to_canonical();
    let trunk = {
        let state = shared.state.read();
        let mut sites = state.sites.values().map(|row| &row.site);
        sites.find_map(|site| {
            let mut trunks = site.trunks.iter();
            let matching = trunks.find(|(_, trunk)| carrier::is_source(trunk, source));
            matching.map(|(name, _)| (site.tenant.clone(), name.clone()))
        })
    };
    if let Some(trunk) = trunk {
        let alarms = &shared.alarms;
        shared.missing_acks.record_timeout(alarms, trunk, wall());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_ack_timeouts_raise_a_temporary_alarm() {
        let (monitor, alarms) = (MissingAckMonitor::default(), NodeAlarms::default());
        let trunk = |name: &str| ("t".into(), TrunkName::from(name));
        let start = TimeMs(1_000_000_000);
        let time_out = |after_ms: u64| {
            monitor.record_timeout(&alarms, trunk("carrier"), start.plus(after_ms));
            monitor.is_suspect(&trunk("carrier"), start.plus(after_ms))
        };
        // Occasional packet loss.
        assert_eq!([0, 50_000, 100_000].map(time_out), [false; 3]);
        assert!(alarms.list().is_empty());
        assert!(time_out(105_000));
        assert!(!monitor.is_suspect(&trunk("other"), start.plus(105_000)));
        let last = start.plus(105_000);
        assert!(!monitor.is_suspect(&trunk("carrier"), last.plus(WINDOW_MS)));
        let raised = |at: TimeMs| {
            monitor.update_alarms(&alarms, at);
            alarms.list().iter().map(|alarm| alarm.key.clone()).collect::<Vec<_>>()
        };
        assert_eq!(raised(last.plus(ALARM_TTL_MS - 1)), ["carrier"]);
        assert!(raised(last.plus(ALARM_TTL_MS)).is_empty());
    }
}

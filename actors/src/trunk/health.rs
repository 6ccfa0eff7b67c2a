//! Trunk health: consecutive call rejections and MOS, aggregated over all nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strowger_model::ids::{CallId, NodeId};
use tokio::time::Instant;

use crate::context::Alarm;
use crate::hint::Hint;

/// Consecutive rejected calls that raise the alarm.
const REJECTIONS_MAX: usize = 3;
/// Without further calls, the rejection alarm clears after this time.
pub(super) const REJECTION_TTL: Duration = Duration::from_secs(3_600);
/// How long a quality sample stays valid. Nodes send one for each minute in which they carried calls.
const QUALITY_TTL: Duration = Duration::from_secs(70);
/// Minimum number of legs for a quality alarm. With fewer, a single bad phone would raise it.
const LEGS_MIN: u32 = 3;

/// One minute of audio on several legs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QualitySample {
    /// Distinct legs.
    pub legs: u32,
    /// Measured intervals of five seconds.
    pub intervals: u32,
    /// Intervals with a poor MOS.
    pub poor: u32,
}

impl QualitySample {
    /// The percentage of poor intervals, or `None` if it warrants no alarm. The alarm is raised above 50 % and cleared
    /// at 25 %.
    pub fn alarm_percent(&self, is_raised: bool) -> Option<u32> {
        let is_poor = match is_raised {
            true => self.poor * 4 > self.intervals,
            false => self.legs >= LEGS_MIN && self.poor * 2 > self.intervals,
        };
        is_poor.then(|| self.poor * 100 / self.intervals.max(1))
    }
}

#[derive(Default)]
pub(super) struct Health {
    /// Rejected since the last accepted call. A call that tries several destinations counts once.
    rejected: Vec<CallId>,
    /// The last rejection, with its expiry.
    response: Option<(String, Instant)>,
    quality: BTreeMap<NodeId, (QualitySample, Instant)>,
}

impl Health {
    pub fn observe(&mut self, hint: Hint, now: Instant) {
        match hint {
            Hint::CallRejected(call, response) => {
                if self.rejected.len() < REJECTIONS_MAX && !self.rejected.contains(&call) {
                    self.rejected.push(call);
                }
                self.response = Some((response, now + REJECTION_TTL));
            }
            Hint::CallAccepted => self.rejected.clear(),
            Hint::Quality(node, sample) => {
                self.quality.insert(node, (sample, now + QUALITY_TTL));
            }
            Hint::DesktopSeen => {}
        }
    }

    /// Drops old observations, and returns when the next one expires.
    pub fn expire(&mut self, now: Instant) -> Option<Instant> {
        if self.response.take_if(|(_, expiry)| *expiry <= now).is_some() {
            self.rejected.clear();
        }
        self.quality.retain(|_, (_, expiry)| *expiry > now);
        let expiries = self.quality.values().map(|(_, expiry)| *expiry);
        expiries.chain(self.response.as_ref().map(|(_, expiry)| *expiry)).min()
    }

    pub fn rejection_alarm(&self) -> Option<Alarm> {
        let (response, _) = self.response.as_ref()?;
        (self.rejected.len() >= REJECTIONS_MAX).then(|| Alarm::TrunkRejects(response.clone()))
    }

    pub fn quality_alarm(&self, is_raised: bool) -> Option<Alarm> {
        let mut total = QualitySample::default();
        for (sample, _) in self.quality.values() {
            total.legs += sample.legs;
            total.intervals += sample.intervals;
            total.poor += sample.poor;
        }
        total.alarm_percent(is_raised).map(Alarm::TrunkQuality)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn three_consecutive_rejected_calls_raise_the_alarm() {
        let (mut health, now) = (Health::default(), Instant::now());
        let rejected = |call| Hint::CallRejected(CallId(call), "403 Account closed".to_owned());
        for hint in [rejected(1), rejected(2), rejected(1), Hint::CallAccepted, rejected(3), rejected(4)] {
            health.observe(hint, now);
            assert_eq!(health.rejection_alarm(), None);
        }
        health.observe(rejected(5), now);
        assert_eq!(health.rejection_alarm(), Some(Alarm::TrunkRejects("403 Account closed".to_owned())));
        let expiry = health.expire(now).expect("an expiry time");
        assert_eq!((health.expire(expiry), health.rejection_alarm()), (None, None));
    }

    #[test]
    fn quality_is_aggregated_over_nodes_with_hysteresis() {
        let (mut health, now) = (Health::default(), Instant::now());
        let mut is_raised = false;
        for (node, poor, percent) in [
            (1, 10, None),
            (2, 10, None),
            (3, 10, Some(100)),
            (1, 0, Some(66)),
            (2, 0, Some(33)),
            (3, 5, None),
            (3, 10, None),
        ] {
            health.observe(Hint::Quality(NodeId(node), QualitySample { legs: 1, intervals: 10, poor }), now);
            assert_eq!(health.quality_alarm(is_raised), percent.map(Alarm::TrunkQuality));
            is_raised = percent.is_some();
        }
        assert_eq!((health.expire(now + QUALITY_TTL), health.quality_alarm(true)), (None, None));
    }
}

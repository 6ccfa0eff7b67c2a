//! Detects a carrier outage whose failures look like ordinary callee results, such as an announcement followed by 480
//! on every call.
//!
//! A real call list yields mixed results, so the breaker opens only after a long streak of calls, in dial order, that
//! end with the same status. A streak of invalid numbers from a single lead list holds only that list.

use strowger_model::breaker::dial::{Refund, Refunds};
use strowger_model::breaker::{CallProvider, CalleeResult};
use strowger_model::ids::{CallId, LegId};
use strowger_model::limits;
use strowger_model::time::TimeMs;
use strowger_state::breaker::BreakerKey;

use crate::Engine;

/// Pseudo-status for a ring timeout, whichever side ends the call.
pub(super) const NO_ANSWER: u16 = 0;

const INVALID_NUMBER: [u16; 4] = [404, 410, 484, 604];

impl Engine {
    /// An answer clears the trunk's failures from all earlier-dialled legs.
    pub(super) fn record_trunk_answer(&mut self, key: &BreakerKey, dialled: (LegId, TimeMs)) -> Option<()> {
        self.record_leg_success(key, dialled);
        let (results, leg) = (&mut self.state.breakers.get_mut(key)?.results, dialled.0);
        if !is_answered_since(results, leg) {
            results.retain(|result| result.leg > leg);
            // The answer stays as a marker, so that late results of earlier-dialled legs cannot start a streak.
            results.insert(0, CalleeResult { leg, status: None, charged: None, list: None });
        }
        Some(())
    }

    /// Returns a refund if the result belongs to a streak that opens the breaker, or keeps it open.
    pub(super) fn evaluate_callee_result(
        &mut self,
        key: &BreakerKey,
        id: CallId,
        dialled: (LegId, TimeMs),
        (status, reason): (u16, &str),
    ) -> Option<Refund> {
        let (call, now, status) = (self.state.calls.get(&id)?, self.state.meta.now, Some(status));
        let dial = call.auto_dialling()?;
        let (refunds, probe) = (dial.refunds, dial.probe.clone().map(CallProvider::Trunk));
        let mut list = dial.list.filter(|_| status.is_some_and(|status| INVALID_NUMBER.contains(&status)));
        let charged = call.task.as_ref().map(|task| (task.id, id));
        let result = CalleeResult { leg: dialled.0, status, charged, list };
        if self.breaker_mut(key).run_status() != status {
            self.record_leg_success(key, dialled);
            // A second pass over a list may contain only unreachable numbers.
            if refunds.known_status == status {
                return None;
            }
            let streak = self.extend_status_streak(key, result)?;
            list = list.filter(|_| streak.iter().all(|result| result.list == list));
            let charged = streak.into_iter().filter_map(|result| result.charged);
            let earlier = charged.filter(|(_, call)| *call != id);
            self.state.batch.tasks.refunds.extend(earlier.map(|(task, call)| (key.clone(), task, call)));
        } else {
            list = list.filter(|_| self.breaker_mut(key).open.as_ref().is_some_and(|open| open.list == list));
        }
        let reason = format!("{reason} on every call");
        let open = self.open_breaker(key, &reason);
        (open.run_status, open.list) = (status, list);
        // Only a failed probe increases the backoff, not the calls that were in flight when the breaker opened.
        if probe.as_ref() == Some(&key.1) {
            open.back_off(now);
        }
        let refunds = Refunds { known_status: status, ..refunds };
        refunds.refund_after_ringing(format!("{}: {reason}", key.1))
    }

    /// Records a result. If its streak is long enough, clears the history and returns the streak.
    fn extend_status_streak(&mut self, key: &BreakerKey, result: CalleeResult) -> Option<Vec<CalleeResult>> {
        let (leg, status) = (result.leg, result.status);
        let results = &mut self.breaker_mut(key).results;
        if is_answered_since(results, leg) {
            return None;
        }
        if results.len() >= limits::BREAKER_RESULTS {
            results.remove(0);
        }
        // Results arrive out of order, but a streak is defined in dial order.
        results.insert(results.partition_point(|result| result.leg < leg), result);
        let threshold =
            if status == Some(NO_ANSWER) { limits::IDENTICAL_NO_ANSWERS } else { limits::IDENTICAL_RESULTS };
        let results = &self.state.breakers.get(key)?.results;
        let streak = results
            .chunk_by(|result, next| result.status == next.status)
            .find(|streak| streak.len() >= threshold && streak.iter().any(|result| result.leg == leg))?;
        // Invalid numbers fail quickly and can look like a streak. Require one that is not interrupted by calls that
        // are still ringing.
        let live: Vec<LegId> = self.auto_dialled_legs(key).collect();
        streak
            .chunk_by(|result, next| !live.iter().any(|leg| (result.leg..next.leg).contains(leg)))
            .find(|chunk| chunk.len() >= threshold)?;
        let streak = streak.to_vec();
        self.breaker_mut(key).results.clear();
        Some(streak)
    }
}

fn is_answered_since(results: &[CalleeResult], leg: LegId) -> bool {
    results.first().is_some_and(|first| first.status.is_none() && first.leg >= leg)
}

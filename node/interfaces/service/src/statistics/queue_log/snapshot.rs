//! Determines where a `queue_log` export ends. No line with an earlier timestamp may appear afterwards, or the next
//! export would miss it.

use std::ops::Range;
use std::time::Duration;

use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::Command;
use strowger_model::ids::CdrId;
use strowger_model::time::TimeMs;

use crate::error::ApiError;
use crate::{NodeContext, limits};

/// How long to wait for a tick to be applied here, and for the leader's clock to catch up with this node's.
const TICK_INTERVAL: Duration = Duration::from_millis(100);

/// The calls in progress at a time up to which this node's store is complete.
pub struct Snapshot {
    /// That time, within the period.
    pub until: TimeMs,
    /// Provisional CDRs, which end after it.
    pub calls: Vec<CdrRow>,
}

impl Snapshot {
    /// Without quorum, an open-ended period ends at the last commit.
    ///
    /// # Errors
    /// This node cannot tell whether it has the whole period.
    pub async fn take(context: &NodeContext, period: &Range<TimeMs>, is_open_ended: bool) -> Result<Self, ApiError> {
        let end = period.end.min(context.now());
        let caught_up = tokio::time::timeout(limits::COMMIT_DEADLINE, catch_up(context, end)).await;
        let (snapshot, index) = {
            let state = context.state.read();
            let (now, ending) = (state.meta.now, (Disposition::Answered, Cause::NORMAL));
            let calls = state
                .calls
                .values()
                .filter(|call| !call.is_cdr_written && call.training.is_none() && !call.counted.is_empty())
                .map(|call| CdrRow::from_call(CdrId(0), call, now.plus(1), ending))
                .collect();
            let until = now.min(period.end).max(period.start);
            (Self { until, calls }, state.meta.index)
        };
        crate::conversation::wait_readable(context, index).await;
        let is_stored = *context.cluster.applied().borrow() >= index;
        let is_usable = caught_up == Ok(true) || is_open_ended && snapshot.until > period.start;
        (is_stored && is_usable).then_some(snapshot).ok_or_else(ApiError::no_quorum)
    }
}

/// Commits ticks until this node's log time reaches `end`, since without a commit a lagging node looks like an idle
/// cluster. Returns false without quorum.
async fn catch_up(context: &NodeContext, end: TimeMs) -> bool {
    let is_reached = || context.state.read().meta.now >= end;
    while !is_reached() {
        let tick = context.commands.propose(&Command::Tick, limits::COMMIT_DEADLINE).await;
        if tick.is_err() {
            return false;
        }
        let _ = tokio::time::timeout(TICK_INTERVAL, context.cluster.wait_until(is_reached)).await;
    }
    true
}

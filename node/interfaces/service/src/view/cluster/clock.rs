//! Cluster time, and the alarm about an unconfirmed date.

use strowger_api as api;
use strowger_model::time::TimeMs;
use strowger_platform::clock_offset;
use strowger_platform::operator_error::code;
use strowger_state::State;

use crate::view::operations::alarms::Finding;

pub fn clock(state: &State, now: TimeMs) -> api::ClusterClock {
    api::ClusterClock {
        now_at: now.into(),
        retention_at: state.retention_now().plus(now.since(state.meta.now)).into(),
        unconfirmed_ms: state.meta.clock.unconfirmed_ms,
    }
}

pub(crate) fn finding(state: &State) -> Option<Finding> {
    let jump = Some(state.meta.clock.unconfirmed_ms).filter(|ms| *ms > 0)?;
    let what = format!(
        "cluster time is {} the last confirmed date; campaigns are on hold, and retention and scheduled reports ignore the jump",
        clock_offset::describe_offset(jump.cast_signed())
    );
    let next = "check `strowger clock show`; correct the clocks, or run `strowger clock confirm` with today's date";
    Some(Finding::new(code::DATE_UNCONFIRMED, "cluster", what, next))
}

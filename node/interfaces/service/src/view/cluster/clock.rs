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
    let clock = &state.meta.clock;
    let (offset_ms, consequence) = match (clock.unconfirmed_ms, clock.set_back_ms) {
        (0, 0) => return None,
        (0, back) => (-back.cast_signed(), "new records and business hours use the earlier date"),
        (ahead, _) => {
            (ahead.cast_signed(), "campaigns are on hold, and retention and scheduled reports ignore the jump")
        }
    };
    let what =
        format!("cluster time is {} the last confirmed date; {consequence}", clock_offset::describe_offset(offset_ms));
    let next = "check `strowger clock show`; correct the clocks, or run `strowger clock confirm` with today's date";
    Some(Finding::new(code::DATE_UNCONFIRMED, "cluster", what, next))
}

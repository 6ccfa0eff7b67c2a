//! Agents' time, by state and by interval.

use strowger_model::acd::agent_span::AgentSpanRow;
use strowger_model::statistics::counters::{STATS_INTERVAL_MS, StatsCounters, interval_start_from_key};
use strowger_model::time::TimeMs;

use super::Projector;
use super::value::seconds;
use crate::periods::period_key;

table! {
    /// The signed-in time of agents, from feature level 3. A row appears when its state ends, and a state may span
    /// consecutive rows.
    AGENT_STATES "agent_states" from [AgentSpan], AgentTime, [on ["started_at"], on ["_period"]];
    fn state_row(projector: &Projector, span: &AgentSpanRow) {
        /// The agent.
        agent: Text = span.agent,
        /// `ready`, `offered`, `talking`, `held`, `wrap_up`, `paused` (Not ready) or `no_phone`.
        state: Text = span.state.as_str(),
        /// The reason code of a pause.
        reason: Text = span.reason,
        /// Whether the pause counts as productive time.
        is_productive: Boolean = span.is_productive,
        /// The queue of an offer or wrap-up.
        queue: Text = span.queue,
        /// Its start.
        started_at: Time = span.from,
        /// Its end.
        ended_at: Time = span.to,
        /// The local day of `started_at`.
        local_date: Date = projector.local(span.from).date(),
        /// Its local hour.
        local_hour: Integer = projector.local(span.from).hour(),
        /// Its length.
        duration_s: Real = seconds(span.to.since(span.from)),
        _period: Integer = period_key(span.from, span.to),
    }
}

table! {
    /// Agents' voice statistics per 15 minutes, which never expire. An agent's current state is added when it ends.
    AGENT_INTERVALS "agent_intervals" from [Interval], AgentTime, [on ["started_at"]];
    fn interval_row(projector: &Projector, agent: &str, at: TimeMs, counters: &StatsCounters) {
        /// The agent.
        agent: Text = agent,
        /// The interval's start.
        started_at: Time = at,
        /// Its end.
        ended_at: Time = at.plus(STATS_INTERVAL_MS),
        /// The local day of `started_at`.
        local_date: Date = projector.local(at).date(),
        /// Its local hour.
        local_hour: Integer = projector.local(at).hour(),
        /// Time signed in.
        staffed_s: Real = seconds(counters.staffed_ms),
        /// Signed-in time in unproductive pauses.
        paused_s: Real = seconds(counters.paused_ms),
        /// Signed-in time spent ringing, talking, on hold or in wrap-up.
        busy_s: Real = seconds(counters.busy_ms),
        /// Calls offered.
        offers: Integer = counters.offers,
        /// Offers not answered (RONA).
        missed_offers: Integer = counters.missed,
        /// Calls answered.
        answered: Integer = counters.answered,
        /// Calls transferred.
        transfers: Integer = counters.transfers,
        /// The talk time of inbound calls that ended in the interval, without hold.
        talk_s: Real = seconds(counters.talk_ms),
        /// Their hold time.
        hold_s: Real = seconds(counters.hold_ms),
        /// Inbound wrap-up that ended in the interval.
        wrap_up_s: Real = seconds(counters.wrap_ms),
        /// Outbound calls that ended.
        outbound_calls: Integer = counters.outbound,
        /// Outbound calls that were answered.
        outbound_answered: Integer = counters.outbound_connected,
        /// Their talk and hold time.
        outbound_connected_s: Real = seconds(counters.outbound_talk_ms),
        /// Outbound wrap-up that ended in the interval.
        outbound_wrap_up_s: Real = seconds(counters.outbound_wrap_ms),
    }
}

/// Extracts the agent and start time from an interval key, which holds tenant, subject kind, name and time.
pub(super) fn parse_interval_key(key: &[u8]) -> Option<(&str, TimeMs)> {
    let mut parts = key.split(|byte| *byte == 0);
    parts.nth(1).filter(|kind| *kind == b"agent")?;
    Some((std::str::from_utf8(parts.next()?).ok()?, interval_start_from_key(key)?))
}

//! The state of a call or chat at a past instant. Waits come from the events that the statistics counted, so both
//! agree.

use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{Disposition, LegRole};
use strowger_model::conversation::ConversationRow;
use strowger_model::ids::{AgentId, QueueName};
use strowger_model::statistics::counters::{StatsEvent, Subject};
use strowger_model::time::TimeMs;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct QueueWait<'r> {
    pub queue: &'r QueueName,
    pub from: TimeMs,
    pub end: Option<(TimeMs, Disposition)>,
}

/// The waits of a call, in order.
pub(crate) fn call_waits(cdr: &CdrRow) -> Vec<QueueWait<'_>> {
    queue_waits(cdr.counted.iter().filter_map(|event| Some((event.at, event.queue.as_ref()?, event.event))))
}

/// The queue waits of a chat. A return to the same queue produces no statistics event, so that wait is known only while
/// it is in progress.
pub(crate) fn chat_waits(row: &ConversationRow) -> Vec<QueueWait<'_>> {
    let mut waits = queue_waits(row.counts.counted_events.iter().filter_map(|(at, subject, event)| match subject {
        Subject::ChannelQueue(_, queue) => Some((TimeMs(*at), queue, *event)),
        _ => None,
    }));
    waits.retain(|wait| wait.end.is_some());
    waits.extend(row.queue_entry().map(|entry| QueueWait { queue: &entry.queue, from: entry.entered_at, end: None }));
    waits
}

/// The agents who were ringing or connected in a call.
pub(crate) fn call_agents(cdr: &CdrRow, at: TimeMs) -> Vec<&AgentId> {
    let placed = cdr.counted.iter().find(|event| matches!(event.event, StatsEvent::Outbound { .. }));
    let dialler = cdr.task.as_ref().filter(|task| task.has_agent()).map(|task| &task.agent);
    let legs = cdr.legs.iter().filter(|leg| (leg.started_at..leg.ended_at.unwrap_or(cdr.ended_at)).contains(&at));
    let segments =
        cdr.segments.iter().filter(|segment| (segment.from..segment.to.unwrap_or(cdr.ended_at)).contains(&at));
    let roles =
        legs.map(|leg| &leg.role).chain(segments.flat_map(|segment| segment.with.iter().chain([&segment.party])));
    let agents = roles.filter_map(|role| match role {
        LegRole::Agent(agent) => Some(agent),
        LegRole::Caller => placed.and_then(|event| event.agent.as_ref()).or(dialler),
        LegRole::Extension(_) | LegRole::Trunk(..) | LegRole::Supervisor(_) => None,
    });
    agents.collect()
}

/// The agent who had last accepted a chat.
pub(crate) fn chat_agent(row: &ConversationRow, at: TimeMs) -> Option<&AgentId> {
    row.counts.counted_events.iter().rev().find_map(|counted| match counted {
        (time, Subject::ChannelAgent(_, agent), StatsEvent::Answered { .. }) if *time <= at.0 => Some(agent),
        _ => None,
    })
}

/// The last instant of a call's last wait, or of the call if it never waited.
pub(crate) fn last_waiting_instant(cdr: &CdrRow) -> TimeMs {
    let end = call_waits(cdr).last().and_then(|wait| wait.end);
    TimeMs(end.map_or(cdr.ended_at, |(at, _)| at).0.saturating_sub(1))
}

fn queue_waits<'r>(events: impl Iterator<Item = (TimeMs, &'r QueueName, StatsEvent)>) -> Vec<QueueWait<'r>> {
    let mut waits = Vec::new();
    for (at, queue, event) in events {
        let result = match event {
            StatsEvent::Entered => {
                waits.push(QueueWait { queue, from: at, end: None });
                continue;
            }
            StatsEvent::Answered { .. } => Disposition::Answered,
            StatsEvent::Abandoned { .. } => Disposition::Abandoned,
            StatsEvent::Overflowed => Disposition::Overflowed,
            StatsEvent::CallbackTaken => Disposition::CallbackTaken,
            StatsEvent::NodeLost => Disposition::NodeLost,
            _ => continue,
        };
        if let Some(wait) = waits.iter_mut().rfind(|wait| wait.queue == queue) {
            wait.end.get_or_insert((at, result));
        }
    }
    waits
}

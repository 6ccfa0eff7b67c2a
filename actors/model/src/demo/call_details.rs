//! The details of a synthetic call.

use crate::acd::survey::Survey;
use crate::call::cdr::CdrRow;
use crate::call::segment::{Segment, SegmentKind};
use crate::call::{Cause, DesiredLegState, Disposition, LegRole, LegRow, LegTarget, ObservedLegState};
use crate::crm::Direction;
use crate::demo::{SyntheticCall, SyntheticDetails};
use crate::desktop::notes::ChosenOutcome;
use crate::ids::{LegId, QueueName};
use crate::outbound::task::CallTask;
use crate::statistics::counted_event::CountedEvent;
use crate::statistics::counters::StatsEvent;
use crate::time::TimeMs;

fn whole_call_leg(cdr: &CdrRow, role: LegRole, answered_at: Option<TimeMs>) -> LegRow {
    // Like synthetic call ids, leg ids use log index 0. Bit 15 distinguishes a call's second leg from its first.
    let id = LegId(cdr.call.0 | (u64::from(!cdr.legs.is_empty()) << 15));
    LegRow {
        desired: DesiredLegState::End(cdr.cause),
        observed: ObservedLegState::Ended,
        answered_at,
        ended_at: Some(cdr.ended_at),
        ..LegRow::new(id, role, cdr.started_at)
    }
}

impl SyntheticCall {
    /// Converts this call's CDR into that of an outbound campaign call. The call counts as answered if it has talk
    /// time.
    pub fn make_outbound(&self, cdr: &mut CdrRow, queue: &QueueName, task: CallTask) {
        let (connected, talk_ms) = (self.talk_ms > 0, u64::from(self.talk_ms));
        (cdr.disposition, cdr.cause) = match connected {
            true => (Disposition::Answered, Cause::NORMAL),
            false => (Disposition::NoAnswer, Cause::NO_ANSWER),
        };
        (cdr.direction, cdr.talk_ms, cdr.agent) = (Direction::Out, talk_ms, self.agent.clone());
        cdr.answered_at = connected.then(|| self.left_at());
        cdr.campaign_queue = Some(queue.clone());
        cdr.task = Some(CallTask { queue: Some(queue.clone()), ..task });
        cdr.counted.push(CountedEvent {
            at: cdr.ended_at,
            queue: None,
            agent: self.agent.clone(),
            event: StatsEvent::Outbound { connected, talk_ms },
        });
        cdr.legs.push(whole_call_leg(cdr, LegRole::Caller, Some(self.at)));
        if let Some(trunk) = cdr.trunk.take() {
            let mut leg = whole_call_leg(cdr, LegRole::Trunk(trunk, self.to.clone()), cdr.answered_at);
            leg.target = Some(LegTarget { uri: format!("tel:{}", self.to), flow: None });
            cdr.legs.push(leg);
        }
    }
}

impl SyntheticDetails {
    /// Adds the applicable details and the call's segments to its CDR.
    pub fn add_to(self, cdr: &mut CdrRow) {
        cdr.customer = self.customer;
        cdr.data.extend(self.data);
        if let Some(session) = self.ivr {
            let contained = cdr.disposition == Disposition::SelfService;
            cdr.counted.push(CountedEvent {
                at: cdr.ended_at,
                queue: None,
                agent: None,
                event: StatsEvent::Ivr { contained },
            });
            cdr.started_at = session.from.min(cdr.started_at);
            cdr.menus.push(session);
        }
        if cdr.direction == Direction::In {
            cdr.legs.push(whole_call_leg(cdr, LegRole::Caller, Some(cdr.started_at)));
        }
        if let Some((name, agent)) = self.outcome.zip(cdr.agent.clone()) {
            cdr.summary.outcomes.push(ChosenOutcome {
                name,
                by: agent.to_string(),
                agent: Some(agent),
                at: cdr.ended_at,
                credited_to: None,
            });
        }
        let Some((queue, queued_at)) = cdr.queue.clone().zip(cdr.queued_at) else {
            return;
        };
        let left_at = cdr.answered_at.unwrap_or(cdr.ended_at);
        let wait = Segment {
            kind: SegmentKind::Queue,
            party: LegRole::Caller,
            with: None,
            queue: Some(queue.clone()),
            from: queued_at,
            to: Some(left_at),
            ended_by: None,
            forwarded_by: Vec::new(),
        };
        (cdr.wait_reason, cdr.hangup_prompt) = (self.wait_reason, self.hangup_prompt);
        cdr.segments.push(wait.clone());
        let Some(agent) = cdr.agent.clone() else {
            return;
        };
        cdr.legs
            .push(LegRow { started_at: left_at, ..whole_call_leg(cdr, LegRole::Agent(agent.clone()), Some(left_at)) });
        cdr.segments.push(Segment {
            kind: SegmentKind::Talk,
            with: Some(LegRole::Agent(agent.clone())),
            queue: None,
            from: left_at,
            to: Some(cdr.ended_at),
            ..wait
        });
        if self.was_missed {
            cdr.counted.extend([StatsEvent::Offered, StatsEvent::Missed].map(|event| CountedEvent {
                at: queued_at,
                queue: Some(queue.clone()),
                agent: Some(agent.clone()),
                event,
            }));
            cdr.counted.sort_by_key(|counted| counted.at);
        }
        cdr.survey =
            (!self.answers.is_empty()).then_some(Survey { queue, agent, answers: self.answers, is_over: true });
    }
}

//! QueueStatus, QueueSummary and QueueReset.

use std::sync::Arc;

use strowger_api as api;
use strowger_api::{Action, ops};
use strowger_model::ids::QueueName;
use strowger_model::statistics::counters::{QueueTotals, StatsRow};

use super::Manager;
use super::channel::{Channel, channels, or_unknown};
use super::members::{matches_interface, members};
use super::message::Request;
use super::response::{Outcome, Response};
use crate::view::Call;

pub(super) struct Queue {
    pub(super) name: QueueName,
    pub(super) live: api::Queue,
    pub(super) totals: QueueTotals,
    pub(super) max_length: Option<u64>,
    pub(super) target_s: u64,
    pub(super) weight: i64,
}

pub(super) struct Caller<'c> {
    pub(super) channel: Channel<'c>,
    pub(super) position: u64,
    pub(super) wait_s: u64,
    pub(super) priority: i64,
}

impl Manager {
    pub(super) fn queue_status(&self, request: &Request, response: &mut Response) -> Outcome {
        let queues = self.queues(request.get("Queue"))?;
        let (agents, calls) = (self.session.agents(), self.session.calls());
        response.start_list("Queue status will follow");
        for queue in queues {
            let [level, level2] = queue.service_levels();
            response
                .item("QueueParams")
                .put("Queue", &queue.name)
                .put("Max", queue.max_length.unwrap_or(0))
                .put("Strategy", queue.strategy())
                .put("Calls", queue.live.waiting)
                .put("Holdtime", queue.hold_s())
                .put("TalkTime", queue.talk_s())
                .put("Completed", queue.totals.answered)
                .put("Abandoned", queue.totals.abandoned)
                .put("ServiceLevel", queue.target_s)
                .put("ServicelevelPerf", level)
                .put("ServicelevelPerf2", level2)
                .put("Weight", queue.weight);
            for member in members(&agents, &queue.name) {
                if request.get("Member").is_none_or(|only| {
                    only == member.name || only == member.interface || matches_interface(member.agent, only)
                }) {
                    member.put(&mut response.item("QueueMember"), ["Name", "Location"]);
                }
            }
            for caller in self.callers(&calls, &queue.name) {
                let channel = caller.channel;
                response
                    .item("QueueEntry")
                    .put("Queue", &queue.name)
                    .put("Position", caller.position)
                    .put("Channel", channel.name())
                    .put("Uniqueid", channel.unique_id())
                    .put("CallerIDNum", or_unknown(&channel.leg.number))
                    .put("CallerIDName", or_unknown(&channel.leg.name))
                    .put("ConnectedLineNum", "unknown")
                    .put("ConnectedLineName", "unknown")
                    .put("Wait", caller.wait_s)
                    .put("Priority", caller.priority);
            }
        }
        response.end_list("QueueStatusComplete")
    }

    pub(super) fn queue_summary(&self, request: &Request, response: &mut Response) -> Outcome {
        let queues = self.queues(request.get("Queue"))?;
        response.start_list("Queue summary will follow");
        for queue in queues {
            response
                .item("QueueSummary")
                .put("Queue", &queue.name)
                .put("LoggedIn", queue.live.agents_signed_in)
                .put("Available", queue.live.agents_ready)
                .put("Callers", queue.live.waiting)
                .put("HoldTime", queue.hold_s())
                .put("TalkTime", queue.talk_s())
                .put("LongestHoldTime", queue.live.longest_wait_ms / 1_000);
        }
        response.end_list("QueueSummaryComplete")
    }

    pub(super) async fn queue_reset(&self, request: &Request, response: &mut Response) -> Outcome {
        for queue in self.queues(request.get("Queue"))? {
            self.session.command(Action::QueueReset { queue: queue.live.name }).await?;
        }
        response.done("Queue stats reset successfully")
    }

    pub(super) fn queues(&self, only: Option<&str>) -> Outcome<Vec<Queue>> {
        let reader = self.session.authorize(ops::queue_list::OPERATION)?;
        let site = reader.site()?;
        let queues = reader.queue_statuses().into_iter().filter_map(|(live, visible, row)| {
            let name = QueueName::from(live.name.as_str());
            let spec =
                site.queues.get(&name).filter(|_| only.is_none_or(|only| only.eq_ignore_ascii_case(&live.name)))?;
            Some(Queue {
                totals: totals(&visible, row.as_ref()),
                max_length: spec.treatment.max_length.as_ref().map(|(length, _)| u64::from(*length)),
                target_s: spec.sl_ms / 1_000,
                weight: spec.weight,
                name,
                live,
            })
        });
        Ok(queues.collect())
    }

    /// The callers waiting in a queue, sorted by position.
    pub(super) fn callers<'c>(&self, calls: &'c [Arc<Call>], queue: &QueueName) -> Vec<Caller<'c>> {
        let now = self.cti.context.now();
        let reader = self.session.reader().ok();
        let waiting = calls.iter().filter(|call| call.queue.as_ref() == Some(queue));
        let mut callers: Vec<Caller<'c>> = waiting
            .filter_map(|call| {
                let queue_entry = call.row.queue_entry.as_ref()?;
                Some(Caller {
                    channel: channels(call).next()?,
                    position: reader.as_ref()?.queue_position(&call.row).unwrap_or(call.position),
                    wait_s: now.since(queue_entry.entered_at) / 1_000,
                    priority: queue_entry.base_priority(),
                })
            })
            .collect();
        callers.sort_by_key(|caller| caller.position);
        callers
    }
}

impl Queue {
    pub(super) fn strategy(&self) -> String {
        match self.live.strategy.as_str() {
            "longest-idle" => "leastrecent".to_owned(),
            "round-robin" => "rrmemory".to_owned(),
            name => name.replace('-', ""),
        }
    }

    pub(super) fn hold_s(&self) -> u64 {
        self.totals.answered_wait_ms / self.totals.answered.max(1) / 1_000
    }

    pub(super) fn talk_s(&self) -> u64 {
        (self.totals.talk_ms + self.totals.hold_ms) / self.totals.answered.max(1) / 1_000
    }

    /// Asterisk's two service level percentages: over answered calls, and over answered plus abandoned calls.
    pub(super) fn service_levels(&self) -> [String; 2] {
        let totals = &self.totals;
        [
            (totals.answered_in_target, totals.answered),
            (totals.answered_in_target + totals.abandoned_in_target, totals.answered + totals.abandoned),
        ]
        .map(|(part, total)| {
            let permille = (part * 1_000 + total / 2) / total.max(1);
            format!("{}.{}", permille / 10, permille % 10)
        })
    }
}

/// The queue's totals since its last reset. Falls back to the totals visible to the token if there was no reset, or if
/// those are lower because the queue has since changed owner.
fn totals(visible: &api::CallStats, row: Option<&StatsRow>) -> QueueTotals {
    row.and_then(|row| Some(QueueTotals::between(row.at_reset.as_ref()?, &row.counters)))
        .filter(|recent| recent.answered <= visible.answered && recent.abandoned <= visible.abandoned)
        .unwrap_or(QueueTotals {
            answered: visible.answered,
            answered_in_target: visible.answered_in_target,
            abandoned: visible.abandoned,
            abandoned_in_target: visible.abandoned_in_target,
            answered_wait_ms: visible.answered_wait_ms,
            talk_ms: visible.talk_ms,
            hold_ms: visible.hold_ms,
        })
}

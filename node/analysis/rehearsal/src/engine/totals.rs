//! The results of one run: the state machine's statistics, and one outcome per input call.

use std::collections::BTreeMap;

use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{Cause, Disposition, LegRole};
use strowger_model::ids::{CampaignName, QueueName};
use strowger_model::site::preview::VariantResult;
use strowger_model::statistics::counters::{StatsCounters, Subject};
use strowger_model::time::TimeMs;
use strowger_state::State;
use strowger_state::statistics::intervals::uncounted_time;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Answered,
    AnsweredElsewhere,
    Abandoned,
    Callback,
    Voicemail,
    Ivr,
    Closed,
    Blocked,
    Rejected,
    Dropped,
    Unfinished,
}

impl Outcome {
    /// Every outcome, with its JSON key and its label.
    pub const ALL: [(Self, &'static str, &'static str); 11] = [
        (Self::Answered, "answered", "Answered in a queue"),
        (Self::AnsweredElsewhere, "answered_elsewhere", "Answered elsewhere"),
        (Self::Abandoned, "abandoned", "Abandoned"),
        (Self::Callback, "callback", "Callback accepted"),
        (Self::Voicemail, "voicemail", "Voicemail"),
        (Self::Ivr, "ivr", "Ended in the IVR"),
        (Self::Closed, "closed", "Outside business hours"),
        (Self::Blocked, "blocked", "Blocked: no channel"),
        (Self::Rejected, "rejected", "Rejected or not answered"),
        (Self::Dropped, "dropped", "Dropped by a failure"),
        (Self::Unfinished, "unfinished", "Unfinished"),
    ];

    /// Where a call ended that reached no queue, phone or voicemail box.
    pub(super) fn as_destination(self) -> &'static str {
        match self {
            Self::Ivr => "hang-up in the IVR",
            Self::Closed => "closed announcement",
            Self::Blocked => "no free channel",
            _ => "rejected",
        }
    }

    pub(super) fn from_cdr(cdr: &CdrRow) -> Self {
        let last_script = cdr.menus.last().filter(|visit| visit.to == Some(cdr.ended_at) && cdr.queue.is_none());
        match cdr.disposition {
            Disposition::NodeLost => Self::Dropped,
            Disposition::CallbackTaken => Self::Callback,
            _ if cdr.answered_at.is_some() && cdr.queue.is_some() => Self::Answered,
            _ if cdr.answered_at.is_some() => Self::AnsweredElsewhere,
            _ if last_script.is_some_and(|visit| visit.script.mailbox().is_some()) => Self::Voicemail,
            _ if cdr.cause == Cause::CLOSED => Self::Closed,
            Disposition::Busy
            | Disposition::NoAnswer
            | Disposition::Rejected
            | Disposition::Failed
            | Disposition::Overflowed => Self::Rejected,
            Disposition::SelfService => Self::Ivr,
            _ if last_script.is_some() => Self::Ivr,
            Disposition::Abandoned => Self::Abandoned,
            Disposition::Answered => Self::AnsweredElsewhere,
        }
    }
}

#[derive(Default)]
pub struct Run {
    /// Indexed by [`Outcome`].
    pub outcomes: [u64; 11],
    pub queues: BTreeMap<QueueName, StatsCounters>,
    /// The sum of all queues.
    pub total: StatsCounters,
    /// The sum of all queues, by report interval.
    pub intervals: Vec<StatsCounters>,
    /// Blocked and dropped calls by report interval.
    pub lost: Vec<u64>,
    /// The sum of all agents, up to the end of the arrivals.
    pub agents: StatsCounters,
    /// Calls that entered a queue, how many of them had to wait, and their total wait.
    pub queued: u64,
    pub delayed: u64,
    pub wait_ms: u64,
    /// Calls that survived a node failure.
    pub failed_over: u64,
    /// The canaries that rolled back.
    pub rolled_back: Vec<String>,
    pub redials: u64,
    /// Campaign calls: dialled, connected to an agent, and abandoned.
    pub dials: u64,
    pub connects: u64,
    pub campaign_abandons: u64,
    /// Campaigns that never dialled, with the reason.
    pub idle_campaigns: BTreeMap<CampaignName, String>,
    pub chats: u64,
    /// The sum of all queues' chats.
    pub chat_queues: StatsCounters,
    /// In a preview, where each call ended up, by its index.
    pub destinations: BTreeMap<usize, String>,
    pub variants: BTreeMap<(String, String), VariantResult>,
}

impl Run {
    pub(super) fn new(intervals: usize) -> Self {
        Self { intervals: vec![StatsCounters::default(); intervals], lost: vec![0; intervals], ..Self::default() }
    }

    pub(super) fn count(&mut self, outcome: Outcome) {
        self.outcomes[outcome as usize] += 1;
    }

    pub(super) fn count_cdr(&mut self, cdr: &CdrRow) {
        self.count(Outcome::from_cdr(cdr));
        if cdr.attribution().routed_queues().next().is_some() {
            self.queued += 1;
            self.delayed += u64::from(cdr.wait_reason.is_some() || !cdr.exits.is_empty());
            self.wait_ms += cdr.total_wait_ms();
        }
    }

    pub(super) fn trace(&mut self, index: usize, cdr: &CdrRow, has_failed_step: bool) {
        self.destinations.insert(index, destination(cdr, has_failed_step));
        for mark in &cdr.canaries {
            let variant = self.variants.entry((mark.name.clone(), mark.script.to_string())).or_insert_with_key(
                |(canary, script)| VariantResult {
                    canary: canary.clone(),
                    script: script.clone(),
                    ..VariantResult::default()
                },
            );
            variant.calls += 1;
            variant.answered += u64::from(cdr.first_answered_at().is_some());
            variant.abandoned += u64::from(cdr.disposition == Disposition::Abandoned);
        }
    }

    pub(super) fn count_interval(&mut self, interval: usize, subject: &Subject, counters: &StatsCounters) {
        if matches!(subject, Subject::Queue(_)) {
            self.intervals[interval].add(counters);
        }
    }

    pub(super) fn count_agents(&mut self, state: &State, now: TimeMs) {
        for row in state.stats.values().filter(|row| matches!(row.subject, Subject::Agent(_))) {
            self.agents.add(&row.counters);
        }
        for (_, counters) in state.agents.values().flat_map(|agent| uncounted_time(agent, now)) {
            self.agents.add(&counters);
        }
    }

    pub(super) fn count_queues(&mut self, state: &State) {
        for row in state.stats.values() {
            if let Subject::Queue(name) = &row.subject {
                self.total.add(&row.counters);
                self.queues.insert(name.clone(), row.counters.clone());
            } else if matches!(row.subject, Subject::ChannelQueue(..)) {
                self.chat_queues.add(&row.counters);
            }
        }
    }
}

/// Where routing took a call, before any transfer. A caller who abandons a queue has still reached it.
fn destination(cdr: &CdrRow, has_failed_step: bool) -> String {
    let is_final = |_: &&QueueName| {
        cdr.disposition != Disposition::Overflowed
            && cdr.exits.last().is_none_or(|exit| Some(exit.at.before(exit.waited_ms)) != cdr.queued_at)
    };
    let queue =
        cdr.transferred_periods().find_map(|period| period.queue.as_ref()).or(cdr.queue.as_ref().filter(is_final));
    let last = cdr.menus.last().filter(|session| session.to == Some(cdr.ended_at));
    let phone = cdr.legs.iter().find_map(|leg| match &leg.role {
        LegRole::Extension(extension) => Some(format!("extension:{extension}")),
        // The caller may have entered the number.
        LegRole::Trunk(..) => Some("external number".to_owned()),
        LegRole::Caller | LegRole::Agent(_) | LegRole::Supervisor(_) => None,
    });
    match (queue, last, phone) {
        (Some(queue), ..) => format!("queue:{queue}"),
        (_, Some(last), _) if !last.script.is_ivr() => last.script.to_string(),
        (_, _, Some(phone)) => phone,
        (_, Some(last), _) if cdr.cause != Cause::CLOSED => {
            format!("{} in {}", if has_failed_step { "failed input" } else { "hang-up" }, last.script)
        }
        _ if cdr.answered_at.is_some() => "conference or feature".to_owned(),
        _ => Outcome::from_cdr(cdr).as_destination().to_owned(),
    }
}

/// The index of the report interval that contains `at`. The last interval also covers the time after the final arrival.
pub(super) fn interval_index(starts: &[u64], at: u64) -> usize {
    starts.partition_point(|start| *start <= at).saturating_sub(1)
}

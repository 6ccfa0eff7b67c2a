//! Counts each event once in its subject's live counters, and once in the 15-minute interval in which it happened. Call
//! outcomes, which may still change, are counted in intervals only.
//!
//! Invariant: a subject's intervals sum to its live counters, apart from the demo's synthetic history.

use strowger_model::acd::agent::{AgentState, MISSED_REASON_PREFIX};
use strowger_model::acd::agent_span::AgentSpanRow;
use strowger_model::acd::estimator::WaitEstimator;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{CallRow, Disposition};
use strowger_model::ids::{AgentId, CallId, QueueName, TenantId, TenantKey, mint};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::pbx::transfer::HandlingPeriod;
use strowger_model::statistics::counted_event::{CountedEvent, CountedOutcome};
use strowger_model::statistics::counters::{StatsCounters, StatsEvent, StatsRow, Subject, interval_start};
use strowger_model::statistics::per_client::QueueOwners;
use strowger_model::time::TimeMs;
use strowger_state::statistics::intervals::{spans, staffed_time_event};

use crate::Engine;

impl Engine {
    pub(crate) fn count(&mut self, subject: TenantKey<Subject>, at: TimeMs, event: StatsEvent) {
        if let Some(client_subject) = self.stored_client_subject(&subject, QueueOwners::current_owner_index) {
            self.count(client_subject, at, event);
        }
        self.stats_row_mut(&subject).counters.record(event);
        self.count_in_interval(subject, at, event);
    }

    /// The history of clients that have owned a queue, if it was ever moved to another client or removed.
    pub(crate) fn owners_of_queue(&self, tenant: &TenantId, queue: &QueueName) -> Option<&QueueOwners> {
        self.state.sites.get(tenant)?.ownership_history.queue_owners.get(queue)
    }

    /// The per-client subject under which a queue's events are also counted. `None` if `select` picks the queue's first
    /// owner.
    fn stored_client_subject(
        &self,
        (tenant, subject): &TenantKey<Subject>,
        select: impl FnOnce(&QueueOwners) -> usize,
    ) -> Option<TenantKey<Subject>> {
        let owner_index = select(self.owners_of_queue(tenant, subject.counted_queue()?)?);
        (owner_index > 0).then(|| (tenant.clone(), subject.per_client_subject(owner_index)))
    }

    /// Counts an event in its interval only. The live counters are left alone, because the wallboard and metrics read
    /// any increase in them as current traffic.
    pub(crate) fn count_in_interval(&mut self, subject: TenantKey<Subject>, at: TimeMs, event: StatsEvent) {
        let interval = self.state.intervals.counters.entry((subject, interval_start(at)));
        interval.or_default().record(event);
    }

    /// Applies a change to the live counters and to the current interval.
    pub(crate) fn count_with(&mut self, subject: TenantKey<Subject>, change: impl Fn(&mut StatsCounters)) {
        let client_subject = self.stored_client_subject(&subject, QueueOwners::current_owner_index);
        for subject in client_subject.into_iter().chain([subject]) {
            change(&mut self.stats_row_mut(&subject).counters);
            change(self.state.intervals.counters.entry((subject, interval_start(self.state.meta.now))).or_default());
        }
    }

    /// Undoes a change in the live counters and in the interval of `at`.
    pub(crate) fn retract_count(
        &mut self,
        subject: TenantKey<Subject>,
        at: TimeMs,
        change: impl Fn(&mut StatsCounters),
    ) {
        let mut counted = StatsCounters::default();
        change(&mut counted);
        if let Some(row) = self.state.stats.get_mut(&subject) {
            row.counters.subtract(&counted);
            row.retracted.get_or_insert_default().add(&counted);
        }
        let interval = self.state.intervals.retracted.entry((subject, interval_start(at)));
        interval.or_default().add(&counted);
    }

    /// The current owner's per-client subject, if any, followed by the subject itself.
    pub(crate) fn with_current_client_subject(&self, subject: TenantKey<Subject>) -> Vec<Subject> {
        let client_subject = self.stored_client_subject(&subject, QueueOwners::current_owner_index);
        client_subject.into_iter().chain([subject]).map(|key| key.1).collect()
    }

    /// Adjusts an outcome's count in the interval of `at`.
    pub(crate) fn count_outcome_at(&mut self, subject: TenantKey<Subject>, at: TimeMs, name: &str, change: i64) {
        let changes = self.state.intervals.outcomes.entry((subject, interval_start(at))).or_default();
        *changes.entry(name.to_owned()).or_default() += change;
    }

    pub(crate) fn stats_row_mut(&mut self, subject: &TenantKey<Subject>) -> &mut StatsRow {
        let new = || StatsRow::new(subject.0.clone(), subject.1.clone());
        self.state.stats.get_or_insert_with(subject, new)
    }

    /// A queue's wait estimator, created if missing.
    fn wait_estimator_mut(&mut self, queue: &TenantKey<Subject>) -> &mut WaitEstimator {
        self.stats_row_mut(queue).wait_estimator.get_or_insert_default()
    }

    /// Counts an event for a queue at the current time.
    pub(crate) fn count_queue(&mut self, tenant: &TenantId, queue: &QueueName, event: StatsEvent) {
        let subject = (tenant.clone(), Subject::Queue(queue.clone()));
        self.wait_estimator_mut(&subject).record(event);
        self.count(subject, self.state.meta.now, event);
    }

    /// Counts an event for an agent at the current time.
    pub(crate) fn count_agent(&mut self, agent: &TenantKey<AgentId>, event: StatsEvent) {
        let subject = (agent.0.clone(), Subject::Agent(agent.1.clone()));
        self.count(subject, self.state.meta.now, event);
    }

    /// Counts an ended call's outcomes in the interval in which it ended, replacing those counted `before`.
    pub(crate) fn count_outcome(&mut self, cdr: &CdrRow, before: &[CountedOutcome]) {
        let current = cdr.counted_outcomes();
        if current == before {
            return;
        }
        let before = before.iter().map(|outcome| (outcome, -1));
        for (outcome, change) in before.chain(current.iter().map(|outcome| (outcome, 1))) {
            for subject in outcome.subjects() {
                let subject = (cdr.tenant.clone(), subject);
                if !self.state.stats.contains_key(&subject) {
                    // Create the statistics row, because listings find their subjects through these rows.
                    self.stats_row_mut(&subject);
                }
                let client_subject = self.stored_client_subject(&subject, |owners| {
                    owners.owner_index_during(cdr.call.0..=cdr.id.0, cdr.client.as_ref())
                });
                for subject in client_subject.into_iter().chain([subject]) {
                    self.count_outcome_at(subject, cdr.ended_at, &outcome.name, change);
                }
            }
        }
    }

    /// Counts how a caller left the queue after `wait_ms`. Returns the event, so that it can also be counted for the
    /// answering agent.
    pub(crate) fn count_departure(
        &mut self,
        key: &TenantKey<QueueName>,
        wait_ms: u64,
        disposition: Disposition,
    ) -> StatsEvent {
        let spec = self.queue_spec(key);
        let target_ms = spec.map_or(limits::SL_TARGET_MS, |spec| spec.sl_ms);
        let short_ms = spec.map_or(limits::SHORT_ABANDON_MS, |spec| spec.short_abandon_ms);
        let in_target = wait_ms <= target_ms;
        let event = match disposition {
            Disposition::Answered => StatsEvent::Answered { wait_ms, in_target },
            Disposition::Overflowed => StatsEvent::Overflowed,
            Disposition::CallbackTaken => StatsEvent::CallbackTaken,
            Disposition::NodeLost => StatsEvent::NodeLost,
            Disposition::Abandoned
            | Disposition::Busy
            | Disposition::NoAnswer
            | Disposition::Rejected
            | Disposition::SelfService
            | Disposition::Failed => StatsEvent::Abandoned { in_target, short: wait_ms < short_ms },
        };
        if matches!(event, StatsEvent::Abandoned { .. } | StatsEvent::Overflowed) {
            let subject = (key.0.clone(), Subject::Queue(key.1.clone()));
            self.wait_estimator_mut(&subject).record_abandon(wait_ms);
        }
        self.count_queue(&key.0, &key.1, event);
        event
    }

    /// Counts the talk time of an ended queue call, or of an agent who received it by transfer. Returns the event to
    /// attach to the call.
    #[must_use]
    pub(crate) fn count_talk_time(&mut self, call: &CallRow, talk_ms: u64) -> Option<CountedEvent> {
        let queue = call.queue_entry.as_ref().map(|queue_entry| queue_entry.queue.clone());
        if call.answered_at.is_none() || queue.is_none() && call.agent.is_none() {
            return None;
        }
        let hold_ms = call.held_ms.min(talk_ms);
        let event = StatsEvent::TalkTime { talk_ms: talk_ms - hold_ms, hold_ms };
        if let Some(queue) = &queue {
            self.count_queue(&call.tenant, queue, event);
        }
        if let Some(agent) = &call.agent {
            self.count_agent(&(call.tenant.clone(), agent.clone()), event);
        }
        Some(CountedEvent { at: self.state.meta.now, queue, agent: call.agent.clone(), event })
    }

    /// Counts a transfer by the segment's agent, and attaches the event to the call. A no-op if the segment has no
    /// agent.
    pub(crate) fn count_transfer(&mut self, id: CallId, tenant: &TenantId, segment: &HandlingPeriod) {
        let Some(agent) = &segment.agent else {
            return;
        };
        self.count_agent(&(tenant.clone(), agent.clone()), StatsEvent::Transferred);
        if let Some(queue) = &segment.queue {
            self.count_queue(tenant, queue, StatsEvent::Transferred);
        }
        self.attach_stats_event(id, segment.queue.as_ref(), Some(agent), StatsEvent::Transferred);
    }

    /// Counts an agent's time up to now under the last reported state. Must be called before that state or the served
    /// queue changes.
    pub(crate) fn count_agent_time(&mut self, key: &TenantKey<AgentId>) {
        let now = self.state.meta.now;
        if let Some(agent) = self.state.agents.get_mut(key) {
            let from = std::mem::replace(&mut agent.counted_to, now);
            self.count_span(key, from, now);
        }
    }

    /// Excludes cluster downtime from wrap-up time. `before` is the time of the previous log entry.
    ///
    /// A gap between entries does not prove downtime, since an idle cluster writes none either; only an overdue
    /// deadline does. A deadline is due at least every [`limits::EVENTS_PRUNE_INTERVAL_MS`], which bounds how much
    /// downtime is still counted.
    pub(crate) fn exclude_downtime(&mut self, before: TimeMs) {
        let now = self.state.meta.now;
        let stopped_at = self.state.deadlines.first().map(|(due, _)| before.max(*due));
        let Some(stopped_at) = stopped_at.filter(|at| now.since(*at) > limits::DOWNTIME_THRESHOLD_MS) else {
            return;
        };
        for key in self.state.agents.keys_if(|_, agent| agent.reported_state == AgentState::WrapUp) {
            if let Some(agent) = self.state.agents.get_mut_untracked(&key) {
                let from = agent.counted_to;
                agent.exclude_interval(stopped_at, now);
                self.count_span(&key, from, stopped_at);
            }
        }
    }

    /// Counts the time from `from` to `to` under the agent's reported state.
    fn count_span(&mut self, key: &TenantKey<AgentId>, from: TimeMs, to: TimeMs) {
        let Some(agent) = self.state.agents.get(key) else {
            return;
        };
        let (state, productive) = (agent.reported_state, agent.productive);
        let queue = agent.serving.clone();
        let pause = agent.counted_pause.clone();
        let ms = to.since(from);
        if ms == 0 || state == AgentState::SignedOut {
            return;
        }
        let handling_event = match state {
            AgentState::Offered => Some(StatsEvent::RingTime(ms)),
            // Manual wrap-up between calls is not handle time.
            AgentState::WrapUp if queue.is_none() && agent.desktop.last.is_none() && self.has_level(3) => None,
            // Only campaign calls have wrap-up without a queue.
            AgentState::WrapUp if queue.is_none() && self.has_level(2) => Some(StatsEvent::OutboundWrapUpTime(ms)),
            AgentState::WrapUp => Some(StatsEvent::WrapUpTime(ms)),
            _ => None,
        };
        if self.has_level(3) && !self.state.batch.is_dry_run {
            let position = u16::try_from(self.state.batch.agent_spans.len()).unwrap_or(u16::MAX);
            self.state.batch.agent_spans.push(AgentSpanRow {
                id: mint(self.state.meta.index, position),
                tenant: key.0.clone(),
                agent: key.1.clone(),
                state,
                from,
                to,
                reason: pause.clone(),
                is_productive: productive,
                queue: queue.clone().filter(|_| handling_event.is_some()),
            });
        }
        if let Some(event) = handling_event {
            self.attach_wrap_up(key, queue.as_ref(), event);
            self.count_agent(key, event);
            if let Some(queue) = queue {
                self.count_queue(&key.0, &queue, event);
            }
        }
        let subject = (key.0.clone(), Subject::Agent(key.1.clone()));
        for (at, ms) in spans(from, to) {
            self.count(subject.clone(), at, staffed_time_event(state, productive, ms));
            if let Some(reason) = &pause {
                self.stats_row_mut(&subject).counters.record_pause(reason, ms);
                let interval = self.state.intervals.counters.entry((subject.clone(), at));
                interval.or_default().record_pause(reason, ms);
            }
        }
    }

    /// The category under which a pause is counted. Reasons that the site does not list are free text, so the number of
    /// categories is limited.
    pub(crate) fn pause_category(&self, agent: &TenantKey<AgentId>, reason: &str) -> Option<String> {
        let site = self.site(&agent.0).filter(|_| self.has_level(2))?;
        let row = self.state.stats.get(&(agent.0.clone(), Subject::Agent(agent.1.clone())));
        let categories = row.map(|row| &row.counters.pauses);
        let fits = categories.is_none_or(|categories| {
            categories.contains_key(reason) || categories.len() < limits::PAUSE_REASONS_COUNTED
        });
        let name = match reason {
            _ if site.pause(reason).is_some() => reason,
            _ if reason.starts_with(MISSED_REASON_PREFIX) => MISSED_REASON_PREFIX.trim_end(),
            _ if fits => reason,
            _ => "other",
        };
        Some(name.to_owned())
    }

    /// Counts an event for the client of a call, unless a queue has counted it.
    pub(crate) fn count_for_client(&mut self, cdr: &CdrRow, counted: &CountedEvent) {
        let is_outside_queues = matches!(
            counted.event,
            StatsEvent::Outbound { .. } | StatsEvent::OutboundWrapUpTime(_) | StatsEvent::Ivr { .. }
        );
        if let Some(client) = cdr.client.clone().filter(|_| is_outside_queues) {
            self.count((cdr.tenant.clone(), Subject::Client(client)), counted.at, counted.event);
        }
    }

    /// Counts the error of the wait estimate when an agent answers.
    pub(crate) fn count_wait_estimate_error(&mut self, id: CallId) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let now = call.answered_at.unwrap_or(self.state.meta.now);
        let Some(queue_entry) = &call.queue_entry else { return };
        let Some(expected_ms) = queue_entry.expected_ms else {
            return;
        };
        let waited_ms = now.since(queue_entry.entered_at);
        let (tenant, queue) = (call.tenant.clone(), queue_entry.queue.clone());
        let error_ms = waited_ms.abs_diff(expected_ms);
        self.count_queue(&tenant, &queue, StatsEvent::WaitEstimate { waited_ms, error_ms });
    }

    pub(crate) fn attach_stats_event(
        &mut self,
        id: CallId,
        queue: Option<&QueueName>,
        agent: Option<&AgentId>,
        event: StatsEvent,
    ) {
        let at = self.state.meta.now;
        let Some(call) = self.state.calls.get_mut_untracked(&id) else {
            return;
        };
        if call.counted.len() < limits::STATS_EVENTS_PER_CALL {
            call.counted.push(CountedEvent { at, queue: queue.cloned(), agent: agent.cloned(), event });
        }
    }

    /// Attaches wrap-up time to the call being wrapped up. Ignores other events.
    fn attach_wrap_up(&mut self, key: &TenantKey<AgentId>, queue: Option<&QueueName>, event: StatsEvent) {
        let last = self.last_call_of(key);
        let last = last.filter(|_| matches!(event, StatsEvent::WrapUpTime(_) | StatsEvent::OutboundWrapUpTime(_)));
        let Some(call) = last.map(|last| last.call) else {
            return;
        };
        // The call may still be live after a transfer.
        let is_live = self.state.calls.get(&call).is_some_and(|row| !row.is_cdr_written);
        if is_live {
            return self.attach_stats_event(call, queue, Some(&key.1), event);
        }
        let wrap_up =
            CountedEvent { at: self.state.meta.now, queue: queue.cloned(), agent: Some(key.1.clone()), event };
        self.state.batch.finished_wrap_ups.push((call, wrap_up));
    }

    /// Counts the post-call survey result of an ended call. Returns the event to attach to the call.
    #[must_use]
    pub(crate) fn count_survey(&mut self, call: &CallRow) -> Option<CountedEvent> {
        let survey = call.survey.as_ref()?;
        let (score, satisfied) = survey.score().zip(survey.is_satisfied())?;
        let event = StatsEvent::Surveyed { satisfied };
        self.count_queue(&call.tenant, &survey.queue, event);
        self.count_agent(&(call.tenant.clone(), survey.agent.clone()), event);
        let fields = [
            ("queue", Value::from(survey.queue.as_str())),
            ("agent", survey.agent.as_str().into()),
            ("score", u64::from(score).into()),
        ];
        self.event("call.surveyed", call.id, fields);
        Some(CountedEvent {
            at: self.state.meta.now,
            queue: Some(survey.queue.clone()),
            agent: Some(survey.agent.clone()),
            event,
        })
    }
}

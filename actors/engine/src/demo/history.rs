//! Stores synthetic calls with their statistics, recordings and reviews. They are not written to timelines or an
//! external CRM.

use std::collections::BTreeMap;

use strowger_model::call::cdr::{CdrRow, read_cdr};
use strowger_model::call::hangup_prompt::HangupPrompt;
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::Direction;
use strowger_model::demo::{DOMAIN, SyntheticCall, SyntheticDay};
use strowger_model::desktop::notes::WrapUpSummary;
use strowger_model::ids::{CdrId, NodeId, QueueName};
use strowger_model::outbound::task::CallTask;
use strowger_model::ports::{Rows, Table};
use strowger_model::quality::ReviewChange;
use strowger_model::recording::RecordingRow;
use strowger_model::site::{QueueSpec, Site};
use strowger_model::statistics::counted_event::CountedEvent;
use strowger_model::statistics::counters::{STATS_INTERVAL_MS, StatsEvent, Subject, interval_start};
use strowger_model::targets::canary::CanaryMark;
use strowger_model::training::{Training, TrainingRow};
use strowger_model::transcript::TranscriptRow;

use crate::Engine;

impl Engine {
    pub(crate) fn load_synthetic_day(&mut self, rows: &mut dyn Rows, day: SyntheticDay) -> Reply {
        let reject = |reason: &str| Reply::Refused(Rejection::Conflict(reason.to_owned()));
        let site = self.state.sites.values().map(|row| row.site.clone()).find(|site| site.domain == DOMAIN);
        let Some((site, spec)) = site.as_deref().and_then(|site| Some((site, site.queues.get(&day.queue)?))) else {
            return reject("only a queue of the demo site accepts synthetic history");
        };
        if day
            .calls
            .iter()
            .any(|call| call.ended_at() > self.state.meta.now || read_cdr(&*rows, call.call_id()).is_some())
        {
            return reject("these calls are loaded already, or end in the future");
        }
        if let Some(lead) = day.leads.iter().find(|lead| site.campaign(&lead.campaign).is_none()) {
            return Reply::Refused(Rejection::NotFound(format!("campaign {}", lead.campaign)));
        }
        self.load_synthetic_statistics(site, &day);
        for case in day.cases {
            self.load_synthetic_case(rows, (&site.tenant, &day.queue), case, &day.calls);
        }
        let mut call_tasks = BTreeMap::new();
        for lead in day.leads {
            call_tasks.extend(self.load_synthetic_lead(rows, &site.tenant, lead, &day.calls));
        }
        for call in day.calls {
            if call.training.is_none() {
                self.load_synthetic_cdr(rows, site, (&day.queue, spec), &call, call_tasks.remove(&call.call_id()));
            }
            self.load_synthetic_recording(rows, site, &day.queue, &call);
            self.load_synthetic_review(rows, call);
        }
        for name in site.targets.keys().filter(|_| day.is_last) {
            self.state.targets.remove(&(site.tenant.clone(), name.clone()));
        }
        Reply::Done
    }

    fn load_synthetic_statistics(&mut self, site: &Site, day: &SyntheticDay) {
        for (agent, at, busy_ms) in &day.staffing {
            let busy = u64::from(busy_ms.unwrap_or(0)).min(STATS_INTERVAL_MS);
            for (ms, busy) in [(busy, true), (STATS_INTERVAL_MS - busy, false)] {
                let event = StatsEvent::StaffedTime { ms, paused: busy_ms.is_none(), busy };
                self.count_in_interval((site.tenant.clone(), Subject::Agent(agent.clone())), *at, event);
            }
        }
        for (subject, at, counters) in &day.interval_counters {
            let subject = (site.tenant.clone(), subject.clone());
            self.stats_row_mut(&subject);
            self.state.intervals.counters.entry((subject, interval_start(*at))).or_default().add(counters);
        }
        // Skip spans with large IDs, which could overwrite real ones.
        let states = day.states.iter().filter(|span| span.id <= u64::from(u16::MAX));
        self.state.batch.agent_spans.extend(states.cloned());
    }

    fn count_synthetic_events(&mut self, cdr: &CdrRow) {
        for event in &cdr.counted {
            let agent = event.agent.iter().cloned().map(Subject::Agent);
            for subject in agent.chain(event.queue.clone().map(Subject::Queue)) {
                self.count_in_interval((cdr.tenant.clone(), subject), event.at, event.event);
            }
            if let (StatsEvent::Ivr { .. }, Some(visit)) = (event.event, cdr.menus.first()) {
                let subject = (cdr.tenant.clone(), Subject::Ivr(visit.script.to_string()));
                // Create the statistics row, because listings find their subjects through these rows.
                self.stats_row_mut(&subject);
                self.count_in_interval(subject, event.at, event.event);
            }
        }
    }

    fn load_synthetic_cdr(
        &mut self,
        rows: &mut dyn Rows,
        site: &Site,
        (queue, spec): (&QueueName, &QueueSpec),
        call: &SyntheticCall,
        task: Option<CallTask>,
    ) {
        let ivr = call.details.as_ref().and_then(|details| details.ivr.as_ref());
        let mut cdr = abandoned_cdr(site, call);
        cdr.canaries.extend(self.synthetic_canary_mark(site, call));
        if matches!(call.canary, Some((_, true))) && cdr.canaries.iter().any(|mark| mark.is_candidate) {
            cdr.started_at = cdr.ended_at.before(8_000);
        } else if let Some(task) = task {
            call.make_outbound(&mut cdr, queue, task);
        } else if ivr.is_some_and(|visit| visit.to == Some(cdr.ended_at)) {
            (cdr.disposition, cdr.cause) = (Disposition::SelfService, Cause::NORMAL);
        } else {
            (cdr.queue, cdr.queued_at, cdr.counted) =
                (Some(queue.clone()), Some(call.at), stats_events(queue, spec, call));
            if call.agent.is_some() {
                (cdr.agent, cdr.answered_at, cdr.talk_ms) =
                    (call.agent.clone(), Some(call.left_at()), call.talk_ms.into());
                (cdr.disposition, cdr.cause) = (Disposition::Answered, Cause::NORMAL);
            }
        }
        if let Some(details) = call.details.clone() {
            let canary = call.canary.as_ref().and_then(|(name, _)| site.canaries.get(name));
            cdr.hangup_prompt =
                canary.filter(|_| cdr.queue.is_none()).map(|spec| HangupPrompt::Ivr(spec.candidate.clone(), 0));
            details.add_to(&mut cdr);
            self.count_outcome(&cdr, &[]);
        }
        self.count_synthetic_events(&cdr);
        self.count_for_canaries(&mut cdr);
        let (key, mut writer) = (cdr.id.0.to_be_bytes(), self.writer(rows));
        writer.put(Table::Cdr, &key, &cdr);
        writer.put_bytes(Table::CdrByCall, &key, key.to_vec());
    }

    fn synthetic_canary_mark(&mut self, site: &Site, call: &SyntheticCall) -> Option<CanaryMark> {
        let (name, spec) = site.canaries.get_key_value(&call.canary.as_ref()?.0)?;
        let row = self.state.canaries.get_mut(&(site.tenant.clone(), name.clone()))?;
        let mark = row.mark(spec, row.next_is_candidate(spec, Some(&call.from)));
        row.started_at = row.started_at.min(call.at);
        row.cohort_mut(mark.is_candidate).calls += u64::from(mark.run.is_some());
        Some(mark)
    }

    fn load_synthetic_recording(
        &mut self,
        rows: &mut dyn Rows,
        site: &Site,
        queue: &QueueName,
        call: &SyntheticCall,
    ) -> Option<()> {
        let (id, agent) = (call.recording_id()?, call.agent.as_ref()?);
        let training = call.training.clone().map(|scenario| Training {
            scenario,
            agent: agent.clone(),
            queues: [queue.clone()].into(),
        });
        self.state.batch.training.extend(training.clone().map(|training| TrainingRow {
            call: call.call_id(),
            training,
            started_at: call.at,
            duration_ms: call.talk_ms.into(),
            recording: Some(id),
            final_score: None,
        }));
        let queue = training.is_none().then(|| queue.clone());
        let recording = RecordingRow {
            from: call.from.clone(),
            to: call.to.clone(),
            queues: queue.iter().cloned().collect(),
            queue,
            agents: [agent.clone()].into(),
            ended_at: Some(call.ended_at()),
            training: training.map(Box::new),
            ..RecordingRow::empty(id, call.call_id(), site.tenant.clone(), call.left_at())
        };
        let transcript =
            TranscriptRow { recording: id, utterances: call.transcript.clone(), ..TranscriptRow::default() };
        let mut writer = self.writer(rows);
        writer.put(Table::Recording, &id.0.to_be_bytes(), &recording);
        writer.put(Table::Transcript, &id.0.to_be_bytes(), &transcript);
        Some(())
    }

    /// Loads a call's review with the clock set to the end of the call, because scores are reported by the time of
    /// scoring.
    fn load_synthetic_review(&mut self, rows: &mut dyn Rows, call: SyntheticCall) {
        let at = call.ended_at();
        let Some((request, actions)) = call.review else {
            return;
        };
        let (now, author, events) =
            (self.state.meta.now, self.state.batch.author.take(), self.state.batch.events.len());
        self.state.meta.now = at;
        if let Reply::Review(id) = self.change_review(rows, ReviewChange::Open(request)) {
            for (by, action) in actions {
                self.state.batch.author = Some(by);
                self.change_review(rows, ReviewChange::Act(id, action));
            }
        }
        (self.state.meta.now, self.state.batch.author) = (now, author);
        self.state.batch.events.truncate(events);
    }
}

fn stats_events(queue: &QueueName, spec: &QueueSpec, call: &SyntheticCall) -> Vec<CountedEvent> {
    let counted = |at, agent, event| CountedEvent { at, queue: Some(queue.clone()), agent, event };
    let wait_ms = u64::from(call.wait_ms);
    let in_target = wait_ms <= spec.sl_ms;
    let mut events = vec![counted(call.at, None, StatsEvent::Entered)];
    events.extend(call.is_repeat.then(|| counted(call.at, None, StatsEvent::RepeatCall)));
    if call.agent.is_none() {
        events.push(counted(
            call.left_at(),
            None,
            StatsEvent::Abandoned { in_target, short: wait_ms < spec.short_abandon_ms },
        ));
        return events;
    }
    let answer = [StatsEvent::Offered, StatsEvent::Answered { wait_ms, in_target }];
    events.extend(answer.map(|event| counted(call.left_at(), call.agent.clone(), event)));
    let end = [StatsEvent::TalkTime { talk_ms: call.talk_ms.into(), hold_ms: 0 }, StatsEvent::WrapUpTime(spec.wrap_ms)];
    let end = end.into_iter().chain(call.is_satisfied.map(|satisfied| StatsEvent::Surveyed { satisfied }));
    events.extend(end.map(|event| counted(call.ended_at(), call.agent.clone(), event)));
    events
}

/// The initial CDR of a synthetic call, as if it was abandoned before reaching a queue.
fn abandoned_cdr(site: &Site, call: &SyntheticCall) -> CdrRow {
    CdrRow {
        id: CdrId(call.call_id().0),
        call: call.call_id(),
        tenant: site.tenant.clone(),
        from: call.from.clone(),
        to: call.to.clone(),
        access_code_len: 0,
        direction: Direction::In,
        callback: None,
        customer: None,
        started_at: call.at,
        queued_at: None,
        answered_at: None,
        ended_at: call.ended_at(),
        talk_ms: 0,
        queue: None,
        agent: None,
        node: NodeId(1),
        disposition: Disposition::Abandoned,
        cause: Cause::CANCELLED,
        exits: Vec::new(),
        transfers: Vec::new(),
        segments: Vec::new(),
        failed_forwards: Vec::new(),
        legs: Vec::new(),
        joined: None,
        recording: call.recording_id(),
        recording_refused: false,
        menus: Vec::new(),
        survey: None,
        data: [("synthetic".to_owned(), "true".to_owned())].into(),
        summary: WrapUpSummary::default(),
        client: None,
        counted: Vec::new(),
        wait_reason: None,
        hangup_prompt: None,
        outage: None,
        canaries: Vec::new(),
        trunk: site.trunks.keys().next().cloned(),
        task: None,
        is_erased: false,
        has_outcome_per_agent: true,
        campaign_queue: None,
        unowned_queues: None,
        former_queues: [].into(),
        campaign_call: None,
        is_undialled_outbound: false,
        sales: None,
        is_withheld: false,
        committed_at: None,
    }
}

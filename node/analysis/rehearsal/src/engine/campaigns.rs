//! Simulates outbound campaigns: the callees, and the commands that the queue and agent actors would propose. The real
//! state machine does the pacing and enforces its limits.

use std::collections::VecDeque;

use strowger_model::call::{Cause, DesiredLegState, LegRole};
use strowger_model::command::{Command, CrmChange, Observation, Rejection, Reply, TaskBatch, TaskChange};
use strowger_model::ids::{CallId, CampaignName, LegId, TenantKey};
use strowger_model::limits::TASKS_PER_COMMAND;
use strowger_model::outbound::task::NewTask;
use strowger_model::site::{CampaignSpec, DiallingMode};
use strowger_model::statistics::counters::{StatsCounters, Subject};
use strowger_model::time::TimeMs;

use super::{Engine, Event};
use crate::time::MINUTE;
use crate::traffic::exponential;
use crate::workload::agent_campaign;

/// The range of ring times before a callee answers. An unanswered call times out at the upper bound.
const RING_MS: (u64, u64) = (5_000, 25_000);
/// A callee who is not connected to an agent hangs up after this long.
const CALLEE_PATIENCE_MS: u64 = 10_000;
const REFUSAL_BACKOFF_MS: u64 = 2_000;
/// Blending uses the service level of this period.
const BLEND_WINDOW_MS: u64 = 30 * MINUTE;

pub struct Dialer<'r> {
    key: TenantKey<CampaignName>,
    spec: &'r CampaignSpec,
    /// Leads that are not on the call list yet.
    leads_left: usize,
    resumes_at: u64,
    /// The totals of its queue at each recent minute.
    samples: VecDeque<(u64, StatsCounters)>,
}

/// Tracks the events already scheduled for a campaign call.
#[derive(Default)]
pub struct OutboundCall {
    scheduled_legs: Vec<LegId>,
    is_connected: bool,
}

impl<'r> Engine<'r> {
    pub(super) fn start_campaigns(&mut self) {
        for (name, leads) in &self.rehearsal.options.workload.leads {
            if let Some(spec) = agent_campaign(self.site, name).filter(|_| *leads > 0) {
                let key = (self.site.tenant.clone(), CampaignName::from(name.as_str()));
                self.run
                    .idle_campaigns
                    .insert(key.1.clone(), "check its hours, and that its agents have extensions".to_owned());
                self.dialers.push(Dialer { key, spec, leads_left: *leads, resumes_at: 0, samples: VecDeque::new() });
            }
        }
        self.dialers.sort_by_key(|dialer| dialer.spec.position);
    }

    pub(super) fn pace_campaigns(&mut self) {
        let mut dialers = std::mem::take(&mut self.dialers);
        for dialer in &mut dialers {
            self.add_leads(dialer);
            self.blend(dialer);
            if self.now >= dialer.resumes_at.max(self.state.campaign_held_until(&dialer.key).0) {
                self.dial(dialer);
            }
        }
        self.dialers = dialers;
    }

    fn dial(&mut self, dialer: &mut Dialer<'r>) {
        let (key, is_progressive) = (&dialer.key, dialer.spec.dialling_mode == DiallingMode::Progressive);
        let changes: Vec<TaskChange> = if dialer.spec.dialling_mode == DiallingMode::Predictive {
            Vec::from_iter(self.state.plan_pacing(key, TimeMs(self.now)).map(TaskChange::Pacing))
        } else {
            let ready = self.state.ready_for_campaign(key).into_iter();
            ready
                .map(|(_, agent)| TaskChange::Next {
                    agent,
                    campaign: (!is_progressive).then(|| key.1.clone()),
                    is_auto_dialled: is_progressive,
                })
                .collect()
        };
        for change in changes {
            if let Reply::Refused(cause) = self.change_tasks(change) {
                if !matches!(cause, Rejection::DialHeld(_)) {
                    dialer.resumes_at = self.now + REFUSAL_BACKOFF_MS;
                }
                if let Some(reason) = self.run.idle_campaigns.get_mut(&key.1) {
                    *reason = cause.to_string();
                }
                return;
            }
        }
    }

    /// Adds leads to the call list in batches as it runs low, so that leads that are never dialled are never created.
    fn add_leads(&mut self, dialer: &mut Dialer<'r>) {
        let due = self.state.campaigns.get(&dialer.key).map_or(0, |row| row.counts.due);
        if dialer.leads_left == 0 || due >= 100 {
            return;
        }
        let (count, campaign) = (dialer.leads_left.min(TASKS_PER_COMMAND), dialer.key.1.clone());
        let lead = |index: usize| NewTask {
            campaign: campaign.clone(),
            customer: None,
            number: format!("+{}202{}", self.site.numbering.country, 5_000_000 + index).parse().ok(),
            due: None,
            case: None,
            agent: None,
            reason: String::new(),
            data: Default::default(),
        };
        let tasks: Vec<NewTask> = (self.leads..self.leads + count).map(lead).collect();
        self.leads += count;
        dialer.leads_left -= count;
        self.change_tasks(TaskChange::List(TaskBatch { campaign, tasks, scan: None, skip_reached: false }));
    }

    fn blend(&mut self, dialer: &mut Dialer<'r>) -> Option<()> {
        let (spec, now) = (dialer.spec, self.now);
        let queue = spec.dialer.blend_below_percent.and(spec.queue.as_ref())?;
        let row = self.state.stats.get(&(dialer.key.0.clone(), Subject::Queue(queue.clone())));
        let mut recent = row.map(|row| row.counters.clone()).unwrap_or_default();
        if dialer.samples.back().is_none_or(|(at, _)| at + MINUTE <= now) {
            dialer.samples.retain(|(at, _)| at + BLEND_WINDOW_MS >= now);
            dialer.samples.push_back((now, recent.clone()));
        }
        recent.subtract(&dialer.samples.front()?.1);
        let sl_permille = recent.service_level(self.site.queues.get(queue)?.sl_formula, recent.departures());
        if self.state.crosses_blend_threshold(&dialer.key, sl_permille) {
            self.change_tasks(TaskChange::Blend { campaign: dialer.key.1.clone(), sl_permille });
        }
        Some(())
    }

    fn change_tasks(&mut self, change: TaskChange) -> Reply {
        self.apply(Command::crm(self.site.tenant.clone(), CrmChange::Task(change)))
    }

    /// Schedules the next actions of the callee and the agent's phone.
    pub(super) fn react_outbound(&mut self, id: CallId) {
        let Some(row) = self.state.calls.get(&id) else {
            return;
        };
        let (workload, now) = (&self.rehearsal.options.workload, self.now);
        let (mut call, mut ended) = (self.outbound.remove(&id).unwrap_or_default(), Vec::new());
        for leg in row.legs.iter().filter(|leg| leg.is_live()) {
            match (leg.desired, &leg.role) {
                (DesiredLegState::End(cause), _) => ended.push(Observation::leg_ended(leg.id, cause)),
                _ if call.scheduled_legs.contains(&leg.id) => continue,
                (_, LegRole::Trunk(trunk, _)) if !self.is_reachable(trunk) => {
                    ended.push(Observation::leg_ended(leg.id, Cause::FAILURE))
                }
                (_, LegRole::Trunk(..)) => {
                    self.run.dials += 1;
                    self.run
                        .idle_campaigns
                        .retain(|name, _| row.task.as_ref().is_none_or(|task| task.campaign != *name));
                    let [answer, ring] = self.rng.sample("dial", self.run.dials);
                    if answer * 100.0 < f64::from(workload.answer_percent) {
                        let at = now + RING_MS.0 + (ring * (RING_MS.1 - RING_MS.0) as f64) as u64;
                        self.events.add(at, Event::Answer(id, leg.id));
                        self.events.add(at + CALLEE_PATIENCE_MS, Event::CalleeTimeout(id, leg.id));
                    } else {
                        self.events.add(now + RING_MS.1, Event::CalleeTimeout(id, leg.id));
                    }
                }
                _ => {
                    let ring_ms = if row.requests_auto_answer() { 0 } else { self.rehearsal.options.ring };
                    self.events.add(now + ring_ms, Event::Answer(id, leg.id));
                }
            }
            call.scheduled_legs.push(leg.id);
        }
        if row.answered_at.is_some() && !std::mem::replace(&mut call.is_connected, true) {
            self.run.connects += 1;
            let [talk_time_draw] = self.rng.sample("connect", self.run.connects);
            self.events.add(now + exponential(workload.outbound_talk, talk_time_draw), Event::EndCall(id));
        }
        self.outbound.insert(id, call);
        if !ended.is_empty() {
            self.observe(id, ended);
        }
    }

    /// Ends a campaign call that has not connected.
    pub(super) fn end_unconnected(&mut self, id: CallId, leg: LegId) {
        let row = self.state.calls.get(&id).filter(|row| row.answered_at.is_none());
        if let Some(callee) = row.and_then(|row| row.leg(leg)).filter(|leg| leg.is_live()) {
            let cause = if callee.answered_at.is_some() { Cause::NORMAL } else { Cause::from_status(480) };
            self.observe(id, vec![Observation::leg_ended(leg, cause)]);
        }
    }
}

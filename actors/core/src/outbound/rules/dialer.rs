//! The next task of a campaign: an agent asks for it at a screen or phone, or is free and gets it.
//!
//! One commit finds the task, notes the attempt and begins the call. So nobody else has the same task, and no other
//! node dials it again. The agent's own phone rings first, while the screen shows the customer; then the customer is
//! dialled as if the agent had done so, with all limits for calls outside.
//!
//! Invariants: nobody is dialled outside the hours of the campaign, more often than it allows, or after having said
//! no; while callers wait whom the agent could serve, the agent gets no task.

use std::collections::BTreeMap;

use crate::acd::agent::{Activity, AgentRow, AgentState};
use crate::call::{CallRow, Caller};
use crate::crm::customer::read_customer;
use crate::crm::rules::customers::attach;
use crate::ids::{AgentId, CallId, CampaignName, Extension, TaskId, TrunkName};
use crate::limits;
use crate::number::E164;
use crate::operations::event::Value;
use crate::outbound::task::{
    Attempt, CallTask, Task, TaskState, is_do_not_call, keys, read_task, tasks_at,
};
use crate::pbx::dial_plan::{Destination, beyond};
use crate::pbx::rules::station::no_agent;
use crate::ports::{Rows, RowsRead, Table};
use crate::security::access::Role;
use crate::security::spending::Limit;
use crate::site::{CampaignSpec, DiallingMode, Site, local_ms};
use crate::state::command::{Dial, Refusal, Reply, TaskReply};
use crate::state::{Of, State};
use crate::time::TimeMs;

/// An agent who is to get a task.
struct Taker {
    key: Of<AgentId>,
    /// The station.
    station: Of<Extension>,
}

/// A task that can be called now, and the number as the agent's phone would dial it.
struct Found {
    task: Task,
    to: String,
}

/// The next step with a task that is due.
enum Verdict {
    /// Call this number, as the agent's phone would dial it.
    Call(String),
    /// Look at it again then, for this reason.
    Later(TimeMs, &'static str),
    /// It has ended, for this reason.
    Over(TaskState, &'static str),
    /// The agent can call nobody for the campaign now.
    Stop(Refusal),
}

impl State {
    /// An agent takes the next task.
    pub(crate) fn take_next(
        &mut self,
        rows: &mut dyn Rows,
        key: &Of<AgentId>,
        campaign: Option<&CampaignName>,
        (is_paced, is_preview): (bool, bool),
    ) -> Result<Reply, Refusal> {
        let taker = self.task_taker(key, None)?;
        let agent = self.agents.get(key).ok_or_else(|| no_agent(key))?;
        if is_paced && agent.activity != Activity::Idle {
            return Err(Refusal::Conflict(format!("agent {} is not free", key.1)));
        }
        let spec = self.site(&key.0).and_then(|site| site.agents.get(&key.1));
        // An agent who has asked for the call sits at the phone. Nobody may sit there when others give the call.
        let has_asked = !is_paced && self.batch.role == Some(Role::Agent);
        let answers = has_asked || spec.is_some_and(|spec| spec.auto_answer);
        let answers = answers && !agent.seated_by_other && !is_preview;
        let Found { task, to } = self.find_task(rows, &taker, campaign, is_paced)?;
        let wish = Dial {
            extension: taker.station.1.clone(),
            to,
            called: Some(task.number),
            auto_answer: answers,
            plays: None,
            says: None,
        };
        let (call, _) = self.begin_dial(rows, key.0.clone(), wish)?;
        self.end_wrap_up(key)?;
        let id = task.id;
        self.begin_task(rows, task, call, (&key.1, is_paced));
        Ok(Reply::Task(TaskReply::Begun { task: id, call }))
    }

    /// A phone has dialled the code for the next task: the call in which it waits goes on to the customer.
    fn take_next_by_phone(
        &mut self,
        rows: &mut dyn Rows,
        id: CallId,
        station: &Of<Extension>,
    ) -> Result<(), Refusal> {
        let agent = self.agent_at(station);
        let key = agent.ok_or_else(|| Refusal::NotFound("agent".to_owned()))?;
        let taker = self.task_taker(&key, Some(id))?;
        let Found { task, to } = self.find_task(rows, &taker, None, false)?;
        self.end_wrap_up(&key)?;
        let number = task.number;
        self.begin_task(rows, task, id, (&key.1, false));
        if let Some(call) = self.calls.get_mut(&id) {
            call.to.clone_from(&to);
        }
        let from = Caller::at_extension(station.1.clone());
        let destination = self.dial_leads(&station.0, &from, &to);
        if let Some(ending) = self.lead(id, destination, Some(number)) {
            self.clear_call(id, ending);
        }
        Ok(())
    }

    /// Serves the phones that have dialled the code for the next task with the last command, and the callers who
    /// have said in a flow that they want no more calls.
    pub(crate) fn give_tasks(&mut self, rows: &mut dyn Rows) {
        for (id, station) in std::mem::take(&mut self.batch.tasks.asks) {
            if let Err(refusal) = self.take_next_by_phone(rows, id, &station) {
                self.report_no_task(id, &station, &refusal);
            }
        }
        for (tenant, number, call) in std::mem::take(&mut self.batch.tasks.opt_outs) {
            let why = "said so in a menu".to_owned();
            self.opt_out(rows, &tenant, number, (why, Some(call)));
        }
    }

    /// Refuses an agent who can take no task now. `call` is the one in which the agent asks, if it is one.
    fn task_taker(&self, key: &Of<AgentId>, call: Option<CallId>) -> Result<Taker, Refusal> {
        self.check_signed_in(key)?;
        let agent = self.agents.get(key).ok_or_else(|| no_agent(key))?;
        let (tenant, id) = key;
        if let Some(reason) = &agent.paused {
            return Err(Refusal::Conflict(format!("agent {id} is paused: {reason}")));
        }
        let waiting = self.callers_for(key);
        if waiting > 0 {
            return Err(Refusal::CallersWait(waiting));
        }
        self.may_end_wrap_up(key)?;
        let station = agent.extension.clone();
        let station = station.map(|extension| (tenant.clone(), extension));
        let station = station.ok_or_else(|| {
            Refusal::Conflict(format!(
                "agent {id} works at no extension, which is needed to call"
            ))
        })?;
        let is_free = matches!(agent.activity, Activity::Idle | Activity::WrapUp(_));
        if !is_free || self.has_other_call(&station, call) {
            return Err(Refusal::Conflict(format!("agent {id} has a call")));
        }
        let key = key.clone();
        Ok(Taker { key, station })
    }

    /// Callers who wait in the queues of an agent, are offered to nobody, and could be served by this one.
    pub fn callers_for(&self, key: &Of<AgentId>) -> u64 {
        let site = self.site(&key.0);
        let spec = site.and_then(|site| site.agents.get(&key.1));
        let queues = self
            .agents
            .get(key)
            .into_iter()
            .flat_map(|agent| agent.queues(spec));
        let waiting = queues.map(|queue| {
            let queue = (key.0.clone(), queue.clone());
            let heard = self.waiting(&queue).filter(|call| call.unheard().is_none());
            let own = heard.filter(|call| {
                let pool = call.visit.as_ref().and_then(|visit| {
                    let is_open = visit.offers.is_empty() && visit.missed_by(&key.1).is_none();
                    let is_for =
                        visit.meant_until.is_none() || visit.preferred.as_ref() == Some(&key.1);
                    let pool = self.dispatch.pool_of(&queue, visit.step)?;
                    self.dispatch.pool(pool).filter(|_| is_open && is_for)
                });
                pool.is_some_and(|pool| pool.members.contains(&key.1))
            });
            own.count()
        });
        u64::try_from(waiting.sum::<usize>()).unwrap_or(u64::MAX)
    }

    /// The next task for an agent: first those that the agent has promised, then those of the campaigns in the order
    /// of the site. Tasks that cannot be called now are put off, or end. A limit that one campaign has reached does not
    /// keep the agent from the others.
    fn find_task(
        &mut self,
        rows: &mut dyn Rows,
        taker: &Taker,
        campaign: Option<&CampaignName>,
        is_paced: bool,
    ) -> Result<Found, Refusal> {
        let (tenant, agent) = &taker.key;
        let whole = self.site(tenant).cloned();
        let whole = whole.ok_or_else(|| Refusal::NotFound(format!("tenant {tenant}")))?;
        let site: &Site = &whole;
        let mut own = site.campaigns_of(agent);
        own.retain(|(name, spec)| {
            let is_meant = campaign.is_none_or(|campaign| campaign == *name);
            is_meant && (!is_paced || spec.pace == DiallingMode::Progressive)
        });
        if own.is_empty() {
            let of = campaign.map_or_else(
                || "any campaign".to_owned(),
                |one| format!("campaign {one}"),
            );
            let what = format!("agent {agent} does not call for {of}");
            return Err(Refusal::Conflict(what));
        }
        own.retain(|(name, spec)| self.is_calling(site, name, spec));
        let lists = own.iter().map(|(name, _)| keys::waiting(tenant, name));
        let lists = std::iter::once(keys::promised(tenant, agent)).chain(lists);
        let mut left = limits::TASKS_LOOKED_AT;
        let mut refused = None;
        for (place, list) in lists.enumerate() {
            let is_promised = place == 0;
            for (key, _) in rows.scan(Table::TaskIndex, &list, None, left) {
                if keys::time_of(&key).is_none_or(|due| due > self.meta.now) {
                    break;
                }
                let task = keys::id_of(&key).and_then(|id| read_task(rows, tenant, id));
                // A promised task may belong to a campaign that is closed now.
                let task = task.and_then(|task| {
                    let spec = own.iter().find(|(name, _)| **name == task.campaign)?;
                    Some((task, spec.1))
                });
                let Some((task, spec)) = task else { continue };
                left = left.saturating_sub(1);
                match self.judge_task(rows, (site, spec), task, taker) {
                    Ok(Some(found)) => return Ok(found),
                    Ok(None) => {}
                    Err(refusal) => {
                        refused = Some(refusal);
                        // Promised tasks belong to several campaigns, those of the other lists to one.
                        if !is_promised {
                            break;
                        }
                    }
                }
            }
        }
        let what = format!("nobody is to be called by agent {agent} now");
        Err(refused.unwrap_or(Refusal::NobodyDue(what)))
    }

    /// True while a campaign has calls left for today, and some of its hours are open.
    pub fn is_calling(&self, site: &Site, name: &CampaignName, spec: &CampaignSpec) -> bool {
        let now = self.meta.now;
        let row = self.campaigns.get(&(site.tenant.clone(), name.clone()));
        let today = site.tariff.periods(now).day;
        let calls = row.map_or(0, |row| row.calls_on(today));
        let mut hours = spec.all_hours();
        spec.is_valid_at(now)
            && !row.is_some_and(|row| row.is_paused)
            && spec.calls_per_day.is_none_or(|most| calls < most)
            && hours.any(|hours| self.is_open(&site.tenant, hours))
    }

    /// Returns a task if it can be called now. Otherwise it is put off, or ends.
    fn judge_task(
        &mut self,
        rows: &mut dyn Rows,
        (site, spec): (&Site, &CampaignSpec),
        before: Task,
        taker: &Taker,
    ) -> Result<Option<Found>, Refusal> {
        let mut task = before.clone();
        let customer = task.customer.as_ref().filter(|_| task.is_main_number);
        let customer = customer.and_then(|id| read_customer(rows, &site.tenant, id));
        let main = customer.and_then(|customer| customer.profile.numbers.first().copied());
        task.number = main.unwrap_or(task.number);
        match self.verdict(rows, (site, spec), &task, taker) {
            Verdict::Call(to) => {
                if task != before {
                    self.write_task(rows, Some(&before), task.clone());
                }
                return Ok(Some(Found { task, to }));
            }
            Verdict::Later(at, why) => {
                task.due = at;
                why.clone_into(&mut task.note);
            }
            Verdict::Over(state, why) => {
                let kind = format!("task.{}", state.as_str());
                task.state = state;
                why.clone_into(&mut task.note);
                self.task_event(&kind, &task, None);
            }
            Verdict::Stop(refusal) => return Err(refusal),
        }
        self.write_task(rows, Some(&before), task);
        Ok(None)
    }

    fn verdict(
        &self,
        rows: &dyn Rows,
        (site, spec): (&Site, &CampaignSpec),
        task: &Task,
        taker: &Taker,
    ) -> Verdict {
        let (now, tenant) = (self.meta.now, &site.tenant);
        if is_do_not_call(rows, site, &task.campaign, task.number) {
            return Verdict::Over(TaskState::Never, "the number is among the opt-outs");
        }
        if task.tries >= spec.attempts || task.attempts.len() >= limits::TASK_ATTEMPTS {
            return Verdict::Over(TaskState::Done, "called as often as the campaign allows");
        }
        let hours = spec.hours_of(task.number);
        if !self.is_open(tenant, hours) {
            let row = self.hours.get(&(tenant.clone(), hours.clone()));
            let opens = row.and_then(|row| row.next_change(now));
            let opens = opens.unwrap_or(now.plus(limits::TASK_REST_MS));
            return Verdict::Later(opens, "outside the hours of the campaign");
        }
        let others = calls_with(rows, site, task, now);
        if others.is_dialled {
            let at = now.plus(limits::TASK_REST_MS);
            return Verdict::Later(at, "the customer is being called for another task");
        }
        if others.today >= spec.calls_per_customer {
            let at = next_day(site, now);
            return Verdict::Later(at, "the customer has had enough calls for today");
        }
        self.way_to_customer((site, spec), task.number, taker)
    }

    /// How the agent's phone would dial the number of a task, unless a limit refuses that.
    fn way_to_customer(
        &self,
        (site, spec): (&Site, &CampaignSpec),
        number: E164,
        taker: &Taker,
    ) -> Verdict {
        let (tenant, extension) = &taker.station;
        let party = Caller {
            number: number.to_string(),
            display: String::new(),
            extension: None,
            trunk: None,
            e164: Some(number),
            hidden: false,
        };
        let from = Caller::at_extension(extension.clone());
        let way = self.dialled_back(tenant, &party).and_then(|to| {
            let leads_out = matches!(
                self.dial_leads(tenant, &from, &to),
                Destination::Trunk { .. }
            );
            let (rule, beyond) = beyond(site, &to).filter(|_| leads_out)?;
            let is_named = |trunk: &TrunkName| rule.trunks.iter().any(|one| one.what == *trunk);
            let is_way = spec.trunk.as_ref().is_none_or(is_named);
            is_way.then_some((to, beyond))
        });
        let later = self.meta.now.plus(limits::TASK_REST_MS);
        let Some((to, beyond)) = way else {
            return Verdict::Later(
                later,
                "no route of the site leads to the number, or it is closed",
            );
        };
        let client = site.client_of_campaign(spec);
        match self.foresee_limit_for(tenant, (Some(extension), client), &beyond) {
            Some((_, Limit::Numbers)) => Verdict::Later(later, "the number is closed in the site"),
            Some((_, Limit::Price)) => {
                Verdict::Later(later, "no [[rate]] of the site says what the call costs")
            }
            Some((payer, limit)) => {
                Verdict::Stop(Refusal::Conflict(format!("{payer} {}", limit.words())))
            }
            None if !self.may_call_out(&taker.station) => {
                let what = format!("extension {extension} has as many calls outside as it may");
                Verdict::Stop(Refusal::Conflict(what))
            }
            None => Verdict::Call(to),
        }
    }

    /// Notes that an agent calls for a task, with this call.
    fn begin_task(
        &mut self,
        rows: &mut dyn Rows,
        before: Task,
        id: CallId,
        (agent, is_paced): (&AgentId, bool),
    ) {
        let now = self.meta.now;
        let mut task = before.clone();
        task.state = TaskState::Dialling {
            call: id,
            agent: agent.clone(),
        };
        task.tries += 1;
        (task.agreed, task.is_last) = (None, false);
        task.note.clear();
        task.attempts.push(Attempt {
            call: id,
            at: now,
            number: task.number,
            agent: agent.clone(),
            disposition: None,
            outcome: None,
        });
        self.task_event("task.dialling", &task, Some(id));
        let Some(site) = self.site(&task.tenant).cloned() else {
            return;
        };
        let today = site.tariff.periods(now).day;
        let key = (task.tenant.clone(), task.campaign.clone());
        self.campaign_row(&key).begin_call(today);
        let customer = task.customer.as_ref();
        let customer = customer.and_then(|id| read_customer(rows, &task.tenant, id));
        let spec = site.campaign(&task.campaign);
        let client = spec.and_then(|spec| site.client_of_campaign(spec));
        let known = self.calls.get(&id).and_then(|call| call.customer.clone());
        if customer.is_some() && known != task.customer {
            let name = task.customer.as_ref().map(ToString::to_string);
            self.event("call.customer", id, [("customer", Value::from(name))]);
        }
        if let Some(call) = self.calls.get_mut(&id) {
            if let Some(customer) = &customer {
                attach(call, &site, customer);
            }
            call.client = client.cloned().or_else(|| call.client.take());
            call.task = Some(CallTask {
                id: task.id,
                campaign: task.campaign.clone(),
                number: task.number,
                agent: agent.clone(),
                is_paced,
            });
        }
        self.write_task(rows, Some(&before), task);
    }

    /// The progressive campaigns in which an agent takes part.
    pub fn progressive_campaigns(
        &self,
        (tenant, id): &Of<AgentId>,
    ) -> impl Iterator<Item = (&CampaignName, &CampaignSpec)> {
        self.site(tenant).into_iter().flat_map(move |site| {
            site.records.campaigns.iter().filter(move |(_, spec)| {
                spec.pace == DiallingMode::Progressive
                    && site
                        .agents
                        .get(id)
                        .is_some_and(|agent| spec.invites(id, agent))
            })
        })
    }

    /// Those of them from which the agent may be given a call now.
    pub fn dialable_campaigns(&self, agent: &Of<AgentId>) -> Vec<CampaignName> {
        let is_ready = |row: &AgentRow| self.agent_state(row) == AgentState::Ready;
        let is_free =
            self.agents.get(agent).is_some_and(is_ready) && self.task_taker(agent, None).is_ok();
        let Some(site) = self.site(&agent.0).filter(|_| is_free) else {
            return Vec::new();
        };
        let open = self
            .progressive_campaigns(agent)
            .filter(|(name, spec)| self.is_calling(site, name, spec));
        open.map(|(name, _)| name.clone()).collect()
    }
}

/// When the first task of these campaigns is due that this agent could take.
pub fn next_task_due(
    rows: &(impl RowsRead + ?Sized),
    (tenant, agent): &Of<AgentId>,
    campaigns: &[CampaignName],
) -> Option<TimeMs> {
    let promised = keys::promised(tenant, agent);
    let promised = tasks_at(rows, tenant, (&promised, None), limits::TASKS_OF_ONE);
    let promised = promised
        .iter()
        .filter(|task| campaigns.contains(&task.campaign));
    let listed = campaigns.iter().filter_map(|name| {
        let first = rows.scan(Table::TaskIndex, &keys::waiting(tenant, name), None, 1);
        keys::time_of(&first.first()?.0)
    });
    promised.map(|task| task.due).chain(listed).min()
}

impl CallRow {
    /// True while a customer is called for a campaign and has not answered.
    pub(crate) fn dials_for_task(&self) -> bool {
        self.task.is_some() && self.answered_at.is_none() && self.transfers.is_empty()
    }
}

/// The calls of campaigns with the customer of a task.
struct OtherCalls {
    /// Attempts today, for whichever task.
    today: u32,
    /// One is under way.
    is_dialled: bool,
}

fn calls_with(rows: &dyn Rows, site: &Site, task: &Task, now: TimeMs) -> OtherCalls {
    let tenant = &site.tenant;
    let of_customer = task.customer.as_ref();
    let of_customer = of_customer.map(|customer| keys::of_customer(tenant, customer));
    let prefixes = std::iter::once(keys::of_number(tenant, task.number)).chain(of_customer);
    let found =
        prefixes.flat_map(|prefix| tasks_at(rows, tenant, (&prefix, None), limits::TASKS_OF_ONE));
    let all: BTreeMap<TaskId, Task> = found.map(|task| (task.id, task)).collect();
    let today = site.tariff.periods(now).day;
    let is_today = |attempt: &&Attempt| site.tariff.periods(attempt.at).day == today;
    let attempts = all.values().flat_map(|task| &task.attempts);
    OtherCalls {
        today: u32::try_from(attempts.filter(is_today).count()).unwrap_or(u32::MAX),
        is_dialled: all.values().any(|task| task.call().is_some()),
    }
}

/// The beginning of the next day by the clock of the site.
fn next_day(site: &Site, now: TimeMs) -> TimeMs {
    let day_ms = i64::try_from(limits::DAY_MS).unwrap_or(i64::MAX);
    let gone = local_ms(&site.tariff.offsets, now).rem_euclid(day_ms);
    now.plus(u64::try_from(day_ms - gone).unwrap_or(limits::DAY_MS))
}

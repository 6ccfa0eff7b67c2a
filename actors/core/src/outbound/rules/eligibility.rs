//! The one check before any campaign contacts anybody: do-not-call, attempts, calling hours, routes and spending limits.

use std::collections::BTreeMap;

use crate::breaker::CallProvider;
use crate::breaker::dial::{DialHold, HoldCause};
use crate::breaker::rules::admission::DialTarget;
use crate::call::Caller;
use crate::crm::customer::read_customer;
use crate::ids::{CampaignName, Extension, TaskId, TrunkName};
use crate::limits;
use crate::number::E164;
use crate::outbound::rules::call_list::campaign_of;
use crate::outbound::rules::lanes::DialCursor;
use crate::outbound::task::{Attempt, Task, TaskState, is_do_not_call, read_task, tasks_of_person};
use crate::pbx::dial_plan::{Destination, outbound_route};
use crate::ports::Rows;
use crate::security::spending::Limit;
use crate::site::{CampaignSpec, DiallingMode, Site, local_ms};
use crate::state::command::Rejection;
use crate::state::{State, TenantKey};
use crate::time::TimeMs;

/// How a customer is to be contacted.
#[derive(Clone, Copy)]
pub(crate) enum Outreach<'a> {
    /// By the agent at this extension.
    Agent(&'a TenantKey<Extension>),
    /// The same on request. The call waits for `cps_out` instead of being refused.
    Requested(&'a TenantKey<Extension>),
    /// By a call without an agent.
    Call,
    /// By a message.
    Text,
}

/// A task that is eligible now.
pub(crate) struct EligibleTask {
    pub(crate) task: Task,
    /// Its number as a phone would dial it.
    pub(crate) to: String,
    /// An earlier call was abandoned, so a surplus call is not allowed.
    pub(crate) needs_agent: bool,
}

/// The next step with a task that is due.
enum Verdict {
    /// Call this number, as the agent's phone would dial it.
    Call(String),
    /// Look at it again then, for this reason.
    Later(TimeMs, &'static str),
    /// It has ended, for this reason.
    Over(TaskState, &'static str),
    /// Nobody can be called for the campaign now.
    Stop(Rejection),
    /// Its trunks or its bot are unavailable.
    Held(DialHold),
}

impl State {
    /// The first eligible task of a campaign. Those before it are deferred, or end.
    pub(crate) fn next_eligible_task(
        &mut self,
        rows: &mut dyn Rows,
        (tenant, name): &TenantKey<CampaignName>,
        how: Outreach<'_>,
    ) -> Result<EligibleTask, Rejection> {
        let site = self.site(tenant).cloned();
        let site = site.ok_or_else(|| Rejection::NotFound(format!("tenant {tenant}")))?;
        let spec = campaign_of(&site, name)?;
        let nobody = || Rejection::NobodyDue(format!("no task of campaign {name} is due"));
        if !self.is_campaign_active(&site, name, spec) {
            return Err(nobody());
        }
        let mut cursor = DialCursor::default();
        for _ in 0..limits::TASKS_LOOKED_AT {
            let next = self.next_due_task(rows, (&*site, spec), name, &mut cursor);
            if let Some(task) = read_task(rows, tenant, next.ok_or_else(nobody)?)
                && let Some(found) = self.check_eligibility(rows, (&*site, spec), task, how)?
            {
                return Ok(found);
            }
        }
        Err(nobody())
    }

    /// Returns a task if it can be called now. Otherwise it is put off, or ends.
    pub(crate) fn check_eligibility(
        &mut self,
        rows: &mut dyn Rows,
        (site, spec): (&Site, &CampaignSpec),
        before: Task,
        how: Outreach<'_>,
    ) -> Result<Option<EligibleTask>, Rejection> {
        if self.is_list_inactive(&before) {
            return Ok(None);
        }
        let mut task = before.clone();
        let customer = task.customer.as_ref().filter(|_| task.is_main_number);
        let customer = customer.and_then(|id| read_customer(rows, &site.tenant, id));
        let main = customer.and_then(|customer| customer.profile.numbers.first().copied());
        task.number = main.unwrap_or(task.number);
        match self.verdict(rows, (site, spec), &task, how) {
            Verdict::Call(to) => {
                if task != before {
                    self.write_task(rows, Some(&before), task.clone());
                }
                let needs_agent = spec.pace == DiallingMode::Predictive
                    && calls_with(rows, site, &task, self.meta.now).was_abandoned;
                return Ok(Some(EligibleTask {
                    task,
                    to,
                    needs_agent,
                }));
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
            Verdict::Held(hold) => {
                let key = (site.tenant.clone(), task.campaign.clone());
                self.campaign_row_mut(&key).hold = Some(hold.clone());
                let is_route_down = matches!(
                    (&hold.provider, &hold.cause),
                    (
                        CallProvider::Trunk(_),
                        HoldCause::Open(_) | HoldCause::Disabled
                    )
                );
                if !(is_route_down && spec.trunk.is_none() && self.has_healthy_route(site)) {
                    let breaker = self.breakers.get(&(key.0, hold.provider.clone()));
                    if task.agent.is_none() && breaker.is_some_and(|row| row.run_status().is_some())
                    {
                        // The run may be a block of dead numbers, so the next probe skips ahead.
                        task.due = self.meta.now;
                        self.write_task(rows, Some(&before), task);
                    }
                    return Err(Rejection::DialHeld(hold));
                }
                // It stays due, behind the tasks that another route may serve.
                if task.agent.is_none() {
                    task.due = self.meta.now;
                }
            }
        }
        self.write_task(rows, Some(&before), task);
        Ok(None)
    }

    fn verdict(
        &self,
        rows: &dyn Rows,
        (site, spec): (&Site, &CampaignSpec),
        task: &Task,
        how: Outreach<'_>,
    ) -> Verdict {
        let now = self.meta.now;
        if is_do_not_call(rows, site, &task.campaign, task.number) {
            return Verdict::Over(TaskState::Never, "the number is among the opt-outs");
        }
        if task.tries >= spec.attempts || task.attempts.len() >= limits::TASK_ATTEMPTS {
            return Verdict::Over(TaskState::Done, "called as often as the campaign allows");
        }
        if let Some((state, why)) = self.agentless_exclusion(rows, (site, spec), task) {
            return Verdict::Over(state, why);
        }
        if let Some(opens) = self.calling_hours_open_at(site, spec, task.number) {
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
        let verdict = self.way_to_customer((site, spec), task.number, how);
        let (Verdict::Call(to), false) = (&verdict, matches!(how, Outreach::Text)) else {
            return verdict;
        };
        let target = DialTarget {
            to,
            trunk: spec.trunk.as_ref(),
            refunds: task.refunds,
        };
        self.bot_hold(site, &spec.content)
            .or_else(|| self.dial_hold(site, target))
            .filter(|hold| hold.cause != HoldCause::Paced || !matches!(how, Outreach::Requested(_)))
            .map_or(verdict, Verdict::Held)
    }

    /// How the agent's phone would dial the number of a task, unless a limit refuses that.
    fn way_to_customer(
        &self,
        (site, spec): (&Site, &CampaignSpec),
        number: E164,
        how: Outreach<'_>,
    ) -> Verdict {
        let station = match how {
            Outreach::Agent(station) | Outreach::Requested(station) => Some(station),
            Outreach::Call => None,
            Outreach::Text => return self.message_verdict((site, spec), number),
        };
        if let Err(refusal) = self.admit_campaign_call() {
            return Verdict::Stop(refusal);
        }
        let (tenant, extension) = (&site.tenant, station.map(|station| &station.1));
        let party = Caller {
            number: number.to_string(),
            e164: Some(number),
            ..Caller::default()
        };
        let from = extension.cloned().map(Caller::from_extension);
        let way = self.callback_dial_string(tenant, &party).and_then(|to| {
            let leads_out = from.as_ref().is_none_or(|from| {
                matches!(
                    self.route_dialled(tenant, from, &to),
                    Destination::Trunk { .. }
                )
            });
            let (rule, beyond) = outbound_route(site, &to).filter(|_| leads_out)?;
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
        match self.predict_limit_for(tenant, (extension, client), &beyond) {
            Some((_, Limit::Numbers)) => Verdict::Later(later, "the number is closed in the site"),
            Some((_, Limit::Price)) => {
                Verdict::Later(later, "no [[rate]] of the site says what the call costs")
            }
            Some((payer, limit)) => Verdict::Stop(Rejection::Conflict(format!(
                "{payer} {}",
                limit.description()
            ))),
            None => match station {
                Some(station) if !self.is_below_outbound_limit(station) => {
                    let extension = &station.1;
                    let what = format!("extension {extension} has as many calls outside as it may");
                    Verdict::Stop(Rejection::Conflict(what))
                }
                Some(_) if spec.pace != DiallingMode::Predictive => Verdict::Call(to),
                Some(_) | None => self.trunk_verdict((site, spec), to),
            },
        }
    }

    fn message_verdict(&self, campaign: (&Site, &CampaignSpec), number: E164) -> Verdict {
        match self.message_limit(campaign, number) {
            None => Verdict::Call(number.to_string()),
            Some(Limit::Numbers) => {
                Verdict::Over(TaskState::Done, "not sent: the destination is barred")
            }
            Some(limit) => Verdict::Stop(Rejection::Conflict(format!(
                "the client's `{}` allows no further message",
                limit.as_str()
            ))),
        }
    }

    /// Holds a call back unless a trunk would take it now, so that congestion does not use up the call list.
    fn trunk_verdict(&self, (site, spec): (&Site, &CampaignSpec), to: String) -> Verdict {
        let mut is_temporary = false;
        let (trunks, number) = outbound_route(site, &to)
            .map(|(rule, number)| (rule.trunks.clone(), number))
            .unwrap_or_default();
        for choice in trunks {
            if spec.trunk.as_ref().is_some_and(|only| *only != choice.what) {
                continue;
            }
            let trunk = (site.tenant.clone(), choice.what);
            let is_off = self.trunks.get(&trunk).is_some_and(|row| row.is_off);
            match self.trunk_limit(&trunk, &number) {
                None if !is_off && self.has_trunk_capacity(site, &trunk) => {
                    return Verdict::Call(to);
                }
                Some(Limit::Numbers | Limit::Price) => {}
                None | Some(_) => is_temporary = true,
            }
        }
        if is_temporary {
            let what = "the campaign's trunks are full, disabled or at a spending limit";
            return Verdict::Stop(Rejection::Conflict(what.to_owned()));
        }
        Verdict::Later(
            self.meta.now.plus(limits::TASK_REST_MS),
            "the trunk's limits bar the number",
        )
    }
}

/// The calls of campaigns with the customer of a task.
struct OtherCalls {
    /// Attempts today, for whichever task.
    today: u32,
    /// One is under way.
    is_dialled: bool,
    /// One was abandoned: for this task, or recently for another.
    was_abandoned: bool,
}

fn calls_with(rows: &dyn Rows, site: &Site, task: &Task, now: TimeMs) -> OtherCalls {
    let found =
        tasks_of_person(rows, &site.tenant, task.number, task.customer.as_ref()).into_iter();
    let all: BTreeMap<TaskId, Task> = found.map(|task| (task.id, task)).collect();
    let today = site.tariff.periods(now).day;
    let is_today = |attempt: &&Attempt| site.tariff.periods(attempt.at).day == today;
    let attempts = all.values().flat_map(|task| &task.attempts);
    let recent = attempts
        .clone()
        .filter(|one| now.since(one.at) < limits::RESERVED_REDIAL_MS);
    let messages = all
        .values()
        .filter_map(|task| task.response.message.as_ref());
    let messages = messages.filter(|message| site.tariff.periods(message.at).day == today);
    OtherCalls {
        was_abandoned: recent.chain(&task.attempts).any(|one| one.is_abandoned),
        today: u32::try_from(attempts.filter(is_today).count() + messages.count())
            .unwrap_or(u32::MAX),
        is_dialled: all.values().any(|task| task.call().is_some()),
    }
}

/// The beginning of the next day by the clock of the site.
fn next_day(site: &Site, now: TimeMs) -> TimeMs {
    let day_ms = i64::try_from(limits::DAY_MS).unwrap_or(i64::MAX);
    let gone = local_ms(&site.tariff.offsets, now).rem_euclid(day_ms);
    now.plus(u64::try_from(day_ms - gone).unwrap_or(limits::DAY_MS))
}

//! The contact gate: the single check before any campaign call or message. It covers do-not-call, attempts, other
//! contacts with the person, calling hours, routes and spending limits.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::breaker::CallProvider;
use strowger_model::breaker::dial::{DialHold, HoldCause};
use strowger_model::call::Caller;
use strowger_model::command::Rejection;
use strowger_model::crm::customer::read_customer;
use strowger_model::ids::{CampaignName, CustomerId, Extension, TenantKey, TrunkName};
use strowger_model::limits;
use strowger_model::number::{DIGITS_MIN, E164};
use strowger_model::outbound::person::Person;
use strowger_model::outbound::task::{Task, TaskState, is_do_not_call, read_task};
use strowger_model::pbx::dial_plan::{Destination, outbound_route};
use strowger_model::ports::{Rows, RowsRead};
use strowger_model::security::spending::Limit;
use strowger_model::site::{CampaignSpec, DiallingMode, Site};
use strowger_model::time::TimeMs;
use strowger_state::outbound::CALLER_IDS_CAPPED;

use crate::Engine;
use crate::breaker::admission::DialTarget;
use crate::outbound::attempt_caps::PersonHistory;
use crate::outbound::call_list::campaign_of;
use crate::outbound::lead_partitions::DialCursor;

#[derive(Clone, Copy)]
pub(crate) enum ContactMethod<'a> {
    /// A call that the dialer assigns to the agent at this extension.
    Agent(&'a TenantKey<Extension>),
    /// A call that the agent at this extension requested. It waits for `cps_out` instead of being rejected.
    Requested(&'a TenantKey<Extension>),
    /// A call without an agent.
    Call,
    /// An SMS or e-mail.
    Text,
}

pub(crate) struct EligibleTask {
    pub(crate) task: Task,
    /// The number selected from the task's numbers.
    pub(crate) number: E164,
    /// The dial string for `number`.
    pub(crate) to: String,
    /// An earlier call was abandoned, so an overdial call is not allowed.
    pub(crate) needs_agent: bool,
}

pub(super) enum Verdict {
    /// Dial this string.
    Call(String),
    /// Defer the task until this time, with a reason.
    Defer(TimeMs, &'static str),
    /// Close the task in this state, with a reason.
    Close(TaskState, &'static str),
    /// The campaign cannot place any call now.
    Stop(Rejection),
    /// The campaign's trunks or its bot are unavailable.
    Held(DialHold),
}

impl Engine {
    /// The first eligible task of a campaign. Ineligible tasks ahead of it are deferred or closed.
    pub(crate) fn next_eligible_task(
        &mut self,
        rows: &mut dyn Rows,
        (tenant, name): &TenantKey<CampaignName>,
        method: ContactMethod<'_>,
    ) -> Result<EligibleTask, Rejection> {
        let site = self.known_site(tenant)?.clone();
        let spec = campaign_of(&site, name)?;
        let no_task_due = || Rejection::NoTaskDue(format!("no task of campaign {name} is due"));
        // Checked per call, since the plan may predate a pause or the end of the campaign.
        if !self.is_campaign_active(&site, name, spec) {
            return Err(no_task_due());
        }
        let mut cursor = DialCursor::default();
        // The scan is bounded because `apply` blocks call handling. Deferrals and closures are stored, so the next
        // request gets further down the list.
        for _ in 0..limits::TASKS_SCANNED {
            let next = self.next_due_task(rows, (&*site, spec), name, &mut cursor);
            if let Some(task) = read_task(rows, tenant, next.ok_or_else(no_task_due)?)
                && let Some(eligible) = self.check_eligibility(rows, (&*site, spec), task, method)?
            {
                return Ok(eligible);
            }
        }
        Err(no_task_due())
    }

    pub(crate) fn check_eligibility(
        &mut self,
        rows: &mut dyn Rows,
        (site, spec): (&Site, &CampaignSpec),
        before: Task,
        method: ContactMethod<'_>,
    ) -> Result<Option<EligibleTask>, Rejection> {
        if self.is_list_inactive(&before) {
            return Ok(None);
        }
        let mut task = before.clone();
        // Checked at dial time, because an opt-out or a site change may have come after the task was created.
        let (number, verdict, history) = self.decide(rows, (site, spec), &mut task, method);
        match verdict {
            Verdict::Call(to) => {
                if task != before {
                    self.write_task(rows, Some(&before), task.clone());
                }
                let needs_agent = spec.dialling_mode == DiallingMode::Predictive && history.was_abandoned;
                return Ok(Some(EligibleTask { task, number, to, needs_agent }));
            }
            Verdict::Defer(at, reason) => {
                task.due = at;
                reason.clone_into(&mut task.note);
            }
            Verdict::Close(state, reason) => {
                let kind = format!("task.{}", state.as_str());
                task.state = state;
                reason.clone_into(&mut task.note);
                self.task_event(&kind, &task, None);
            }
            Verdict::Stop(rejection) => return Err(rejection),
            Verdict::Held(hold) => {
                let key = (site.tenant.clone(), task.campaign.clone());
                self.campaign_row_mut(&key).hold = Some(hold.clone());
                let is_route_down = matches!(
                    (&hold.provider, &hold.cause),
                    (CallProvider::Trunk(_), HoldCause::Open(_) | HoldCause::Disabled)
                );
                if !(is_route_down && spec.trunk.is_none() && self.has_healthy_route(site)) {
                    let breaker = self.state.breakers.get(&(key.0, hold.provider.clone()));
                    if task.agent.is_none() && breaker.is_some_and(|row| row.run_status().is_some()) {
                        // The run of failures may be a block of invalid numbers, so the next probe skips ahead.
                        task.due = self.state.meta.now;
                        self.write_task(rows, Some(&before), task);
                    }
                    return Err(Rejection::DialHeld(hold));
                }
                // Keep the task due, but move it behind the tasks that another route may be able to dial.
                if task.agent.is_none() {
                    task.due = self.state.meta.now;
                }
            }
        }
        self.write_task(rows, Some(&before), task);
        Ok(None)
    }

    /// Decides whether and at which number to contact a task's person. Updates a number that follows the customer's.
    pub(super) fn decide(
        &self,
        rows: &dyn RowsRead,
        (site, spec): (&Site, &CampaignSpec),
        task: &mut Task,
        method: ContactMethod<'_>,
    ) -> (E164, Verdict, PersonHistory) {
        let customer = task.customer.as_ref().filter(|_| task.is_main_number);
        let customer = customer.and_then(|id| read_customer(rows, &site.tenant, id));
        let main_number = customer.and_then(|customer| customer.profile.numbers.first().copied());
        task.number = main_number.unwrap_or(task.number);
        let person = self.has_level(4).then(|| Person::of_task(rows, site, task));
        let history = self.person_history(rows, task, person.as_ref());
        let exclusion = self.exclusion(rows, (site, spec), task, person.as_ref());
        let pause = || self.short_deferral(site, task, person.as_ref()?, method);
        let (number, verdict) = match exclusion.map(|(state, reason)| Verdict::Close(state, reason)).or_else(pause) {
            Some(verdict) => (task.number, verdict),
            None => self.choose_number((site, spec), (task, &history), method),
        };
        (number, verdict, history)
    }

    /// Defers a task for a short while, because something that may close it is under way.
    fn short_deferral(&self, site: &Site, task: &Task, person: &Person, method: ContactMethod<'_>) -> Option<Verdict> {
        let (now, row) =
            (self.state.meta.now, self.state.campaigns.get(&(task.tenant.clone(), task.campaign.clone()))?);
        let soon = now.plus(limits::CAMPAIGN_RECHECK_MS);
        if row.undoing().is_some_and(|import| task.import == Some(import.id)) {
            return Some(Verdict::Defer(soon, "its import is being undone"));
        }
        if self.is_being_erased(site, task, person) {
            return Some(Verdict::Defer(soon, "the person's data is being erased"));
        }
        if matches!(method, ContactMethod::Text) {
            return None;
        }
        if self.is_in_contact(site, task, person, method) {
            return Some(Verdict::Defer(soon, "the person is in another call, or its outcome is pending"));
        }
        let accounts =
            person.tasks.iter().filter(|other| other.campaign == task.campaign && task.is_other_account(other, 4));
        let last_call = accounts.filter_map(|other| other.attempts.last()).map(|attempt| attempt.at).max()?;
        (last_call <= now && now.since(last_call) < limits::TASK_RETRY_MS).then(|| {
            Verdict::Defer(last_call.plus(limits::TASK_RETRY_MS), "the number was just called for another account")
        })
    }

    /// An erasure may reach a task only after minutes, and would miss the CDR of a call that outlasts it.
    fn is_being_erased(&self, site: &Site, task: &Task, person: &Person) -> bool {
        let client = || site.client_of_campaign(site.campaign(&task.campaign)?).cloned();
        let erasures = self.state.erasures.values().filter(|row| row.tenant == task.tenant);
        erasures.filter_map(|row| row.subject.as_ref()).any(|subject| {
            let has_number = person.numbers.iter().any(|number| subject.numbers.contains(number));
            (has_number || subject.is_customer(person.customer.as_ref())) && subject.covers_client(client)
        })
    }

    /// True while the person is in a call that no campaign placed, or an agent has yet to choose a call's outcome.
    fn is_in_contact(&self, site: &Site, task: &Task, person: &Person, method: ContactMethod<'_>) -> bool {
        // Comparing the last digits spares normalising the number of every live call. A false match only delays the task.
        let numbers: Vec<String> = person.numbers.iter().map(|number| number.to_string()).collect();
        let is_person = |text: &str, customer: Option<&CustomerId>| {
            customer.is_some() && customer == person.customer.as_ref()
                || numbers.iter().any(|number| text.ends_with(&number[number.len() - DIGITS_MIN..]))
        };
        let mut calls = self.state.calls.values().filter(|call| call.task.is_none() && !call.is_cdr_written);
        let is_talking = calls.any(|call| {
            let remote = if call.from.extension.is_some() { &call.to } else { &call.from.number };
            call.from.is_authenticated() && is_person(remote, call.customer.as_ref())
        });
        let requester = match method {
            ContactMethod::Requested(station) => Some(&station.1),
            ContactMethod::Agent(_) | ContactMethod::Call | ContactMethod::Text => None,
        };
        let wrapping_up = self.state.agents.values().filter(|agent| {
            matches!(agent.activity, AgentActivity::WrapUp(_))
                && (requester.is_none() || agent.extension.as_ref() != requester)
        });
        is_talking
            || !site.desktop.outcomes.is_empty()
                && wrapping_up.filter_map(|agent| agent.desktop.last.as_ref()).any(|last| {
                    last.outcome.is_none()
                        && last.task.as_ref().is_none_or(|own| own.id != task.id)
                        && is_person(&last.number, last.customer.as_ref())
                })
    }

    /// The reason to close a task instead of dialling it, if any.
    fn exclusion(
        &self,
        rows: &dyn RowsRead,
        (site, spec): (&Site, &CampaignSpec),
        task: &Task,
        person: Option<&Person>,
    ) -> Option<(TaskState, &'static str)> {
        let numbers = person.map_or_else(|| task.known_numbers(), |person| person.numbers.iter().copied().collect());
        if numbers.into_iter().any(|number| is_do_not_call(rows, site, &task.campaign, number)) {
            return Some((TaskState::DoNotCall, "the number is among the opt-outs"));
        }
        if task.tries >= spec.attempts || task.attempts.len() >= limits::TASK_ATTEMPTS {
            return Some((TaskState::Done, "called as often as the campaign allows"));
        }
        self.agentless_exclusion(rows, (site, spec), task)
    }

    /// The first number in the rotation that can be dialled now, or else the one with the shortest deferral. Messages
    /// go to the primary number.
    fn choose_number(
        &self,
        campaign: (&Site, &CampaignSpec),
        (task, history): (&Task, &PersonHistory),
        method: ContactMethod<'_>,
    ) -> (E164, Verdict) {
        let evaluate = |number| (number, self.verdict(campaign, (task, history), number, method));
        let rotation = task.dial_order(campaign.1).into_iter().filter(|_| !matches!(method, ContactMethod::Text));
        // `None` sorts first, so any verdict beats a deferral, and a tie keeps the rotation order.
        let best = rotation.map(evaluate).min_by_key(|(_, verdict)| match verdict {
            Verdict::Defer(at, _) => Some(*at),
            Verdict::Call(_) | Verdict::Close(..) | Verdict::Stop(_) | Verdict::Held(_) => None,
        });
        best.unwrap_or_else(|| evaluate(task.number))
    }

    fn verdict(
        &self,
        (site, spec): (&Site, &CampaignSpec),
        (task, history): (&Task, &PersonHistory),
        number: E164,
        method: ContactMethod<'_>,
    ) -> Verdict {
        if let Some(opens_at) = self.calling_hours_open_at(site, spec, number, &task.lead.time_zones) {
            return Verdict::Defer(opens_at, "outside the hours of the campaign");
        }
        if let Some((at, reason)) = history.deferral((site, spec), self.state.meta.now) {
            return Verdict::Defer(at, reason);
        }
        let verdict = self.route_verdict((site, spec), number, method);
        let (Verdict::Call(to), false) = (&verdict, matches!(method, ContactMethod::Text)) else {
            return verdict;
        };
        if !spec.caller_ids.numbers.is_empty() && self.select_caller_id((site, spec), number).is_none() {
            return Verdict::Stop(Rejection::Conflict(CALLER_IDS_CAPPED.to_owned()));
        }
        let target = self.dial_target(to, Some(spec), task);
        self.bot_hold(site, &spec.content)
            .or_else(|| self.dial_hold(site, target))
            .filter(|hold| hold.cause != HoldCause::Paced || !matches!(method, ContactMethod::Requested(_)))
            .map_or(verdict, Verdict::Held)
    }

    pub(super) fn dial_target<'a>(&self, to: &'a str, spec: Option<&'a CampaignSpec>, task: &Task) -> DialTarget<'a> {
        let list = task.lead.list.filter(|_| self.has_level(4));
        DialTarget { to, trunk: spec.and_then(|spec| spec.trunk.as_ref()), refunds: task.refunds, list }
    }

    /// Resolves the dial string for a task's number, and checks routes and limits.
    fn route_verdict(&self, (site, spec): (&Site, &CampaignSpec), number: E164, method: ContactMethod<'_>) -> Verdict {
        let station = match method {
            ContactMethod::Agent(station) | ContactMethod::Requested(station) => Some(station),
            ContactMethod::Call => None,
            ContactMethod::Text => return self.message_verdict((site, spec), number),
        };
        if let Err(rejection) = self.admit_campaign_call() {
            return Verdict::Stop(rejection);
        }
        let (tenant, extension) = (&site.tenant, station.map(|station| &station.1));
        let party = Caller { number: number.to_string(), e164: Some(number), ..Caller::default() };
        let from = extension.cloned().map(Caller::from_extension);
        let route = self.callback_dial_string(tenant, &party).and_then(|to| {
            let is_outbound = from
                .as_ref()
                .is_none_or(|from| matches!(self.route_dialled(tenant, from, &to), Destination::Trunk { .. }));
            let (rule, dialled_number) = outbound_route(site, &to).filter(|_| is_outbound)?;
            let is_in_route = |trunk: &TrunkName| rule.trunks.iter().any(|entry| entry.value == *trunk);
            let has_trunk = spec.trunk.as_ref().is_none_or(is_in_route);
            has_trunk.then_some((to, dialled_number))
        });
        let retry_at = self.state.meta.now.plus(limits::TASK_RETRY_MS);
        let Some((to, dialled_number)) = route else {
            return Verdict::Defer(retry_at, "no route of the site leads to the number, or it is closed");
        };
        let client = site.client_of_campaign(spec);
        match self.predict_limit_for(tenant, (extension, client), &dialled_number) {
            Some((_, Limit::Numbers)) => Verdict::Defer(retry_at, "the number is closed in the site"),
            Some((_, Limit::Price)) => Verdict::Defer(retry_at, "no [[rate]] of the site says what the call costs"),
            Some((payer, limit)) => Verdict::Stop(Rejection::Conflict(format!("{payer} {}", limit.description()))),
            None => match station {
                Some(station) if !self.is_below_outbound_limit(station) => {
                    let extension = &station.1;
                    let reason = format!("extension {extension} has as many calls outside as it may");
                    Verdict::Stop(Rejection::Conflict(reason))
                }
                Some(_) if spec.dialling_mode != DiallingMode::Predictive => Verdict::Call(to),
                Some(_) | None => self.trunk_verdict((site, spec), to),
            },
        }
    }

    fn message_verdict(&self, campaign: (&Site, &CampaignSpec), number: E164) -> Verdict {
        match self.message_limit(campaign, number) {
            None => Verdict::Call(number.to_string()),
            Some(Limit::Numbers) => Verdict::Close(TaskState::Done, "not sent: the destination is barred"),
            Some(limit) => Verdict::Stop(Rejection::Conflict(format!(
                "the client's `{}` allows no further message",
                limit.as_str()
            ))),
        }
    }

    /// Holds a call back unless a trunk would take it now, so that congestion does not use up the call list.
    fn trunk_verdict(&self, (site, spec): (&Site, &CampaignSpec), to: String) -> Verdict {
        let mut is_temporary = false;
        let (trunks, number) =
            outbound_route(site, &to).map(|(rule, number)| (rule.trunks.clone(), number)).unwrap_or_default();
        for entry in trunks {
            if spec.trunk.as_ref().is_some_and(|only| *only != entry.value) {
                continue;
            }
            let trunk = (site.tenant.clone(), entry.value);
            let is_disabled = self.state.trunks.get(&trunk).is_some_and(|row| row.is_disabled);
            match self.trunk_limit(&trunk, &number) {
                None if !is_disabled && self.has_trunk_capacity(site, &trunk) => {
                    return Verdict::Call(to);
                }
                Some(Limit::Numbers | Limit::Price) => {}
                None | Some(_) => is_temporary = true,
            }
        }
        if is_temporary {
            let reason = "the campaign's trunks are full, disabled or at a spending limit";
            return Verdict::Stop(Rejection::Conflict(reason.to_owned()));
        }
        Verdict::Defer(self.state.meta.now.plus(limits::TASK_RETRY_MS), "the trunk's limits bar the number")
    }
}

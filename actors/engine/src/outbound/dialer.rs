//! Task assignment: an agent requests the next task from the desktop or by phone, or is assigned one when idle.
//!
//! A single commit selects the task, records the attempt and starts the call, so no other agent gets the task and no
//! other node dials it again. The agent's phone rings first, while the screen pop shows the customer; the customer is
//! then dialled on the agent's behalf, subject to all outbound limits.
//!
//! Invariants: no customer is dialled outside the campaign's calling hours, beyond its attempt limits, or after opting
//! out; an agent gets no task while callers whom that agent could serve are waiting.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::call::Caller;
use strowger_model::command::{Dial, Rejection, Reply, TaskReply};
use strowger_model::crm::customer::read_customer;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, CampaignName, ClientName, Extension, TenantKey};
use strowger_model::limits;
use strowger_model::number::E164;
use strowger_model::operations::event::Value;
use strowger_model::outbound::dial_result::DialResult;
use strowger_model::outbound::task::{Attempt, CallTask, Task, TaskState, keys, read_task};
use strowger_model::ports::{Rows, Table};
use strowger_model::security::access::Role;
use strowger_model::site::{DiallingMode, Site};
use strowger_state::outbound::dialer::TaskAssignee;

use crate::Engine;
use crate::crm::customers::set_call_customer;
use crate::outbound::eligibility::{ContactMethod, EligibleTask};
use crate::pbx::click_to_dial::DialPurpose;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum TaskRequest {
    /// Assigned by the dialer.
    AutoDial,
    /// Explicitly requested.
    Manual,
    /// The agent reads the screen pop while the phone rings.
    RingingPreview,
    /// The agent reads the screen pop, then dials or skips.
    Preview,
}

impl Engine {
    /// Assigns the next task to an agent and starts its call.
    pub(crate) fn take_next_task(
        &mut self,
        rows: &mut dyn Rows,
        key: &TenantKey<AgentId>,
        campaign: Option<&CampaignName>,
        request: TaskRequest,
    ) -> Result<Reply, Rejection> {
        let is_auto_dialled = request == TaskRequest::AutoDial;
        let assignee = self.task_assignee(key, None)?;
        let agent = self.state.known_agent(key)?;
        // The agent's actor may have proposed this from a stale view of the state.
        if is_auto_dialled && agent.activity != AgentActivity::Idle {
            return Err(Rejection::Conflict(format!("agent {} is not free", key.1)));
        }
        let spec = self.agent_spec(key);
        // Auto-answer is safe when agents request the call themselves. Otherwise the phone may be unattended.
        let is_self_requested = !is_auto_dialled && self.state.batch.role == Some(Role::Agent);
        let auto_answer = is_self_requested || spec.is_some_and(|spec| spec.auto_answer);
        let auto_answer = auto_answer && !agent.signed_in_by_supervisor && request != TaskRequest::RingingPreview;
        let EligibleTask { task, number, to, .. } = self.find_task(rows, &assignee, campaign, is_auto_dialled)?;
        let params = Dial { called: Some(number), auto_answer, ..Dial::new(assignee.station.1.clone(), to) };
        let purpose = if self.has_level(4) { DialPurpose::Campaign } else { DialPurpose::Manual };
        let (call, _) = self.begin_dial(rows, key.0.clone(), params, self.campaign_source_address(), purpose)?;
        self.end_wrap_up(key)?;
        // From here on nothing can fail, so a rejected request never spends an attempt.
        let id = task.id;
        self.begin_task_attempt(rows, (task, number), call, (&key.1, is_auto_dialled));
        if !is_auto_dialled {
            self.mark_preview(call, request == TaskRequest::Preview);
        }
        Ok(Reply::Task(TaskReply::Started { task: id, call }))
    }

    /// Handles the next-task feature code: the call that dialled it is routed on to the customer.
    fn take_next_by_phone(
        &mut self,
        rows: &mut dyn Rows,
        id: CallId,
        station: &TenantKey<Extension>,
    ) -> Result<(), Rejection> {
        let agent = self.agent_at(station);
        let key = agent.ok_or_else(|| Rejection::NotFound("agent".to_owned()))?;
        let assignee = self.task_assignee(&key, Some(id))?;
        let EligibleTask { task, number, to, .. } = self.find_task(rows, &assignee, None, false)?;
        self.end_wrap_up(&key)?;
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.to.clone_from(&to);
        }
        self.begin_task_attempt(rows, (task, number), id, (&key.1, false));
        self.mark_preview(id, false);
        if self.begin_preview(id) {
            return Ok(());
        }
        let from = Caller::from_extension(station.1.clone());
        let destination = self.route_dialled(&station.0, &from, &to);
        if let Some(ending) = self.route_call(id, destination, Some(number)) {
            self.clear_call(id, ending);
        }
        Ok(())
    }

    /// Processes the last command's next-task feature codes and IVR opt-outs.
    pub(crate) fn process_task_requests(&mut self, rows: &mut dyn Rows) {
        for (id, station) in std::mem::take(&mut self.state.batch.tasks.task_requests) {
            if let Err(rejection) = self.take_next_by_phone(rows, id, &station) {
                self.report_no_task(id, &station, &rejection);
            }
        }
        for (tenant, number, call) in std::mem::take(&mut self.state.batch.tasks.opt_outs) {
            let reason = "said so in a menu".to_owned();
            self.opt_out(rows, &tenant, number, (reason, Some(call)));
        }
    }

    /// Finds an agent's next task: first the agent's promised callbacks, then the campaigns in [weighted round-robin
    /// order](super::agent_sharing). Tasks that cannot be dialled now are deferred or closed. One campaign reaching a
    /// limit does not block the others.
    fn find_task(
        &mut self,
        rows: &mut dyn Rows,
        assignee: &TaskAssignee,
        campaign: Option<&CampaignName>,
        is_auto_dialled: bool,
    ) -> Result<EligibleTask, Rejection> {
        let (tenant, agent) = &assignee.key;
        let shared_site = self.known_site(tenant)?.clone();
        let site: &Site = &shared_site;
        let mut campaigns = site.campaigns_of(agent);
        campaigns.retain(|(name, spec)| {
            let matches = campaign.is_none_or(|campaign| campaign == *name);
            let is_automatic = spec.dialling_mode == DiallingMode::Progressive
                || spec.dialling_mode == DiallingMode::Predictive && (campaign.is_some() || self.has_level(3));
            matches && (!is_auto_dialled || is_automatic)
        });
        if campaigns.is_empty() {
            let scope = campaign.map_or_else(|| "any campaign".to_owned(), |name| format!("campaign {name}"));
            let reason = format!("agent {agent} does not call for {scope}");
            return Err(Rejection::Conflict(reason));
        }
        self.exclude_blended_campaigns(&assignee.key, &mut campaigns)?;
        campaigns.retain(|(name, spec)| self.is_campaign_active(site, name, spec));
        // Below feature level 3, campaigns are tried in site order and share one scan budget.
        let uses_rotation = self.has_level(3);
        let lists = campaigns.iter().filter(|_| !uses_rotation).map(|(name, _)| keys::waiting(tenant, name));
        let lists = std::iter::once(keys::reserved_for(tenant, agent)).chain(lists);
        let mut budget = limits::TASKS_SCANNED;
        let mut last_rejection = None;
        let method = if is_auto_dialled {
            ContactMethod::Agent(&assignee.station)
        } else {
            ContactMethod::Requested(&assignee.station)
        };
        for (index, list) in lists.enumerate() {
            let is_agent_callback = index == 0;
            for (key, _) in rows.scan(Table::TaskIndex, &list, None, budget) {
                if keys::time_of(&key).is_none_or(|due| due > self.state.meta.now) {
                    break;
                }
                let task = keys::id_of(&key).and_then(|id| read_task(rows, tenant, id));
                // A promised callback may belong to a campaign that is currently inactive.
                let task = task.and_then(|task| {
                    let spec = campaigns.iter().find(|(name, _)| **name == task.campaign)?;
                    Some((task, spec.1))
                });
                let Some((task, spec)) = task else { continue };
                budget = budget.saturating_sub(1);
                match self.check_eligibility(rows, (site, spec), task, method) {
                    Ok(Some(eligible)) => return Ok(eligible),
                    Ok(None) => {}
                    Err(rejection) => {
                        last_rejection = Some(rejection);
                        // The agent's callback list spans several campaigns, so keep scanning it. Any other list
                        // belongs to the campaign that was just rejected.
                        if !is_agent_callback {
                            break;
                        }
                    }
                }
            }
        }
        if uses_rotation {
            let mut rotation = self.campaign_rotation(rows, tenant, &campaigns);
            while let Some(key) = rotation.front() {
                match self.next_eligible_task(rows, &key, method) {
                    Ok(eligible) => {
                        self.debit_front_campaign(&rotation);
                        return Ok(eligible);
                    }
                    Err(Rejection::NoTaskDue(_)) => {}
                    Err(rejection) => last_rejection = Some(rejection),
                }
                rotation.skip();
            }
        }
        let reason = format!("nobody is to be called by agent {agent} now");
        Err(last_rejection.unwrap_or(Rejection::NoTaskDue(reason)))
    }

    /// Records the attempt that this call makes. The agent is empty for a call without one.
    pub(crate) fn begin_task_attempt(
        &mut self,
        rows: &mut dyn Rows,
        (before, number): (Task, E164),
        id: CallId,
        (agent, is_auto_dialled): (&AgentId, bool),
    ) {
        let now = self.state.meta.now;
        let mut task = before.clone();
        task.state = TaskState::Dialling { call: id, agent: agent.clone() };
        task.tries += 1;
        (task.agreed_callback, task.is_last) = (None, false);
        task.note.clear();
        if before.dial_result() == Some(DialResult::InvalidNumber) && before.has_valid_number() {
            // Forget the known status: if the next number gets the same response, that may indicate a trunk fault.
            task.refunds.known_status = None;
        }
        self.log_attempt(rows, &task, id.0);
        task.attempts.push(Attempt {
            call: id,
            at: now,
            number,
            agent: agent.clone(),
            is_abandoned: false,
            disposition: None,
            result: None,
            outcome: None,
        });
        self.task_event("task.dialling", &task, Some(id));
        let Some(site) = self.site(&task.tenant).cloned() else {
            return;
        };
        let today = site.tariff.periods(now).day;
        let key = (task.tenant.clone(), task.campaign.clone());
        self.campaign_row_mut(&key).count_call(today);
        let customer = task.customer.as_ref();
        let customer = customer.and_then(|id| read_customer(rows, &task.tenant, id));
        let spec = site.campaign(&task.campaign);
        let client = spec.and_then(|spec| site.client_of_campaign(spec));
        let customer = customer.filter(|customer| !self.has_level(4) || customer.is_visible_to(client));
        if customer.is_none() && self.has_level(4) {
            self.match_callee(rows, &site, (id, number), client);
        }
        let caller_id = self.take_caller_id(&site, &key, number);
        let queue = site.queue_of_campaign(&task.campaign).filter(|_| self.has_level(3));
        let current_customer = self.state.calls.get(&id).and_then(|call| call.customer.clone());
        if customer.is_some() && current_customer != task.customer {
            let name = task.customer.as_ref().map(ToString::to_string);
            self.event("call.customer", id, [("customer", Value::from(name))]);
        }
        if let Some(call) = self.state.calls.get_mut(&id) {
            if let Some(customer) = &customer {
                set_call_customer(call, &site, customer);
            }
            call.client = client.cloned().or_else(|| call.client.take());
            call.task = Some(CallTask {
                time_zones: task.lead.time_zones.clone(),
                id: task.id,
                campaign: task.campaign.clone(),
                number,
                agent: agent.clone(),
                is_auto_dialled,
                is_preview: false,
                predictive_status: None,
                day: 0,
                queue: queue.cloned(),
                caller_id,
            });
        }
        let to = self.state.calls.get(&id).map(|call| call.to.clone()).unwrap_or_default();
        self.begin_auto_dial(id, task.id.0, self.dial_target(&to, spec, &task));
        self.campaign_row_mut(&key).hold = None;
        if spec.is_some_and(|spec| spec.dialling_mode == DiallingMode::Predictive) {
            self.count_dial(&key, id, today);
        }
        self.write_task(rows, Some(&before), task);
    }

    /// Links a campaign call to the customer at the dialled number, among those of the campaign's client.
    fn match_callee(
        &mut self,
        rows: &dyn Rows,
        site: &Site,
        (id, number): (CallId, E164),
        client: Option<&ClientName>,
    ) -> Option<()> {
        let call = self.state.calls.get(&id)?;
        let client = client.or_else(|| site.extensions.get(call.from.extension.as_ref()?)?.client.as_ref());
        let Some(matched) = self.match_numbers(rows, &site.tenant, client, [number].into_iter()) else {
            // The next-task feature code is matched by the agent's own numbers.
            self.state.calls.get_mut(&id)?.customer = None;
            return None;
        };
        let mut call = call.clone();
        self.attach_matched_customer(&mut call, site, matched);
        *self.state.calls.get_mut(&id)? = call;
        Some(())
    }

    /// Starts the campaign's ring timeout on a call with a reserved agent. Other campaign calls keep that timeout in
    /// their stage.
    ///
    /// It is restarted for each trunk leg, so that neither waiting for `cps_out` nor a trunk failover shortens the time
    /// for which the callee rings.
    pub(crate) fn start_campaign_ring_timeout(&mut self, id: CallId) -> Option<()> {
        let call = self.state.calls.get(&id).filter(|call| self.has_level(3) && call.is_dialling_task())?;
        let ring_ms = self.site(&call.tenant)?.campaign(&call.task.as_ref()?.campaign)?.dialer.ring_ms;
        let until = self.state.meta.now.plus(ring_ms);
        self.state.calls.get_mut(&id)?.ringing_mut()?.until = until;
        self.state.set_deadline(until, Deadline::Call(id));
        Some(())
    }
}

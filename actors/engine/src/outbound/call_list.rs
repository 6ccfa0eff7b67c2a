//! Campaign tasks: creation (manually, from files, by rules and for cases), deferral and completion.
//!
//! Like customers, tasks are read and written immediately, not at the end of the entry. Invariants: a task has exactly
//! the index rows for its state; a campaign's counters count each task once; a person with an open task in a campaign
//! gets no second one there, except for another case.

use strowger_model::command::{Rejection, Reply, TaskBatch, TaskReply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::merge::canonical_id;
use strowger_model::ids::{AgentId, CallId, CampaignName, CaseId, CustomerId, TaskId, TenantId, TenantKey};
use strowger_model::limits;
use strowger_model::number::E164;
use strowger_model::operations::event::Value;
use strowger_model::operations::restore_hold::HeldWork;
use strowger_model::outbound::campaign::{CampaignRow, ListScan};
use strowger_model::outbound::lead::Lead;
use strowger_model::outbound::task::{
    NewTask, Task, TaskState, is_do_not_call, keys, read_task, tasks_by_index, tasks_of_person,
};
use strowger_model::ports::{Rows, Table};
use strowger_model::site::{CampaignSpec, Site};
use strowger_model::time::TimeMs;
use strowger_state::outbound::was_recently_added;

use crate::Engine;
use crate::desktop::outcomes::check_text;

pub(crate) struct PlannedTask {
    pub(super) request: NewTask,
    pub(super) number: E164,
    pub(super) due: TimeMs,
    pub(super) consent: String,
}

impl PlannedTask {
    /// Its time and agent, as a follow-up call.
    pub(crate) fn agreed_callback(&self) -> (TimeMs, Option<AgentId>) {
        (self.due, self.request.agent.clone())
    }
}

pub(crate) struct AddedTask {
    pub(crate) id: TaskId,
    pub(crate) is_new: bool,
}

impl Engine {
    /// Creates a task. If the customer already has an open task in the campaign that belongs to no other case, that
    /// task is reused and takes the case, the due time and the assigned agent.
    pub(crate) fn add_task(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        request: NewTask,
    ) -> Result<AddedTask, Rejection> {
        let planned = self.plan_task(rows, tenant, request)?;
        Ok(self.add_planned_task(rows, tenant, planned))
    }

    /// Like [`Self::add_task`], but does not contact a person again whose lead is finished.
    pub(crate) fn add_task_unless_finished(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        request: NewTask,
    ) -> Result<AddedTask, Rejection> {
        let planned = self.plan_task(rows, tenant, request)?;
        if let Some(lead) = finished_lead(rows, tenant, &planned) {
            return Err(Rejection::Conflict(format!(
                "this person's lead {lead} is finished; set `recycle` to call them again"
            )));
        }
        Ok(self.add_planned_task(rows, tenant, planned))
    }

    pub(crate) fn add_planned_task(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        planned: PlannedTask,
    ) -> AddedTask {
        let added = self.upsert_task(rows, tenant, planned);
        if added.is_new
            && let Some(task) = read_task(rows, tenant, added.id)
        {
            self.task_event("task.added", &task, None);
        }
        added
    }

    pub(crate) fn plan_task(
        &self,
        rows: &dyn Rows,
        tenant: &TenantId,
        mut request: NewTask,
    ) -> Result<PlannedTask, Rejection> {
        // The customer may have been merged since the request was made.
        request.customer = request.customer.map(|id| canonical_id(rows, tenant, id));
        let site = self.known_site(tenant)?;
        let spec = campaign_of(site, &request.campaign)?;
        check_task_request(site, &request)?;
        let address = spec
            .content
            .check_recipient(rows, tenant, &request, self.state.meta.now, self.state.meta.feature_level)
            .map_err(Rejection::Conflict)?;
        if address.is_some_and(|key| is_do_not_call(rows, site, &request.campaign, key)) {
            return Err(Rejection::Conflict("the recipient has unsubscribed".to_owned()));
        }
        let number = resolve_task_number(rows, tenant, &request, address)?;
        let client = site.client_of_campaign(spec);
        let customer =
            request.customer.as_ref().filter(|_| self.has_level(4)).and_then(|id| read_customer(rows, tenant, id));
        if let Some(customer) = customer.as_ref().filter(|customer| !customer.is_visible_to(client)) {
            return Err(Rejection::Conflict(format!("customer {} belongs to another client", customer.profile.id)));
        }
        let mut numbers = customer.into_iter().flat_map(|customer| customer.profile.numbers).chain([number]);
        if numbers.any(|number| is_do_not_call(rows, site, &request.campaign, number)) {
            let reason = format!("{number} does not want to be called for campaigns");
            return Err(Rejection::Conflict(reason));
        }
        let now = self.state.meta.now;
        let reminder = request.data.appointment.zip(spec.content.remind_ms).map(|(at, remind_ms)| at.before(remind_ms));
        let due = request.due.or(reminder).unwrap_or(now).max(now);
        if due > now.plus(limits::TASK_HORIZON_MS) {
            let reason = "a task can be due in two years at most";
            return Err(Rejection::Conflict(reason.to_owned()));
        }
        let key = (tenant.clone(), request.campaign.clone());
        let open = self.state.campaigns.get(&key).map_or(0, |row| row.counts.remaining());
        let limit = if self.has_level(3) { limits::LEADS_PER_CAMPAIGN } else { limits::TASKS_PER_CAMPAIGN };
        let is_full = open >= limit;
        // A request that reuses an open task adds none, so the limit does not apply to it.
        if is_full && find_open_task(rows, tenant, &request, number).is_none() {
            let reason = format!("campaign {} has {open} open tasks, and takes no more", key.1);
            return Err(Rejection::Conflict(reason));
        }
        Ok(PlannedTask { consent: spec.consent.clone(), request, number, due })
    }

    fn upsert_task(&mut self, rows: &mut dyn Rows, tenant: &TenantId, planned: PlannedTask) -> AddedTask {
        if let Some(open) = find_open_task(rows, tenant, &planned.request, planned.number) {
            let id = open.id;
            self.merge_into_task(rows, open, planned.request);
            return AddedTask { id, is_new: false };
        }
        let task = self.build_task(tenant, planned);
        let id = self.insert_task(rows, task);
        AddedTask { id, is_new: true }
    }

    pub(super) fn insert_task(&mut self, rows: &mut dyn Rows, task: Task) -> TaskId {
        let id = TaskId(self.mint_id());
        self.write_task(rows, None, Task { id, ..task });
        id
    }

    /// A planned task, still without an id.
    pub(super) fn build_task(&self, tenant: &TenantId, planned: PlannedTask) -> Task {
        let PlannedTask { request, number, due, consent } = planned;
        let now = self.state.meta.now;
        Task {
            id: TaskId::default(),
            tenant: tenant.clone(),
            campaign: request.campaign,
            customer: request.customer,
            number,
            is_main_number: request.number.is_none(),
            state: TaskState::Due,
            due,
            agent: request.agent,
            case: request.case,
            reason: request.reason,
            consent,
            created_at: now,
            created_by: self.written_by(),
            changed_at: now,
            tries: 0,
            attempts: Vec::new(),
            agreed_callback: None,
            is_last: false,
            is_reached: false,
            note: String::new(),
            data: request.data,
            response: Default::default(),
            refunds: Default::default(),
            disputed: None,
            lead: Default::default(),
            contact_outcome: None,
            import: None,
            agreed_at: None,
        }
    }

    /// Merges a case's request into an open task. A task without a case is assigned to the case, with its agent and due
    /// time; for the same case, the request may change the time or the agent.
    fn merge_into_task(&mut self, rows: &mut dyn Rows, open: Task, request: NewTask) {
        if request.case.is_none() {
            return;
        }
        let now = self.state.meta.now;
        let is_same_case = open.case == request.case;
        let mut task = open.clone();
        task.is_last = false;
        // Repeating the same due time is not a reschedule.
        let due = request.due.filter(|due| !is_same_case || *due != open.due);
        // A call in progress controls the task's state, so store the time and apply it when that call ends.
        if open.call().is_some() {
            task.agreed_callback = due.or(task.agreed_callback);
        } else if due.is_some() || !is_same_case {
            task.reschedule(due.unwrap_or(now).max(now));
        }
        task.agent = request.agent.or(task.agent.filter(|_| !is_same_case));
        (task.case, task.reason) = (request.case, request.reason);
        if task != open {
            self.write_task(rows, Some(&open), task);
        }
    }

    /// Ends a case's tasks. A call in progress continues, but is not retried.
    pub(crate) fn end_tasks_of_case(&mut self, rows: &mut dyn Rows, tenant: &TenantId, (case, reason): (CaseId, &str)) {
        let prefix = keys::by_case(tenant, case);
        let tasks = tasks_by_index(rows, tenant, (&prefix, None), limits::TASKS_SCANNED_PER_CONTACT);
        for task in tasks {
            self.end_task(rows, task, reason.to_owned());
        }
    }

    /// Ends a task with no further attempts, regardless of the outcome that the last call's agent may still choose.
    pub(crate) fn end_task(&mut self, rows: &mut dyn Rows, before: Task, note: String) {
        if before.is_last || before.state == TaskState::DoNotCall {
            return;
        }
        let mut task = before.clone();
        task.is_last = true;
        if task.state.is_open() {
            task.note = note;
            if task.call().is_none() {
                task.state = TaskState::Done;
                self.task_event("task.done", &task, None);
            }
        }
        self.write_task(rows, Some(&before), task);
    }

    pub(crate) fn add_task_batch(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        batch: TaskBatch,
    ) -> Result<Reply, Rejection> {
        let site = self.known_site(tenant)?.clone();
        let spec = campaign_of(&site, &batch.campaign)?;
        if batch.tasks.len() > limits::TASKS_PER_COMMAND {
            return Err(Rejection::Conflict("the batch is too large".to_owned()));
        }
        let by_rule = batch.scan.is_some();
        let (mut created, mut existing, mut reached, mut refused) = (0u64, 0u64, 0u64, Vec::new());
        for (index, request) in (0u64..).zip(batch.tasks) {
            let request = NewTask {
                campaign: batch.campaign.clone(),
                // The last-listed index row is keyed by the canonical customer.
                customer: request.customer.map(|id| canonical_id(rows, tenant, id)),
                ..request
            };
            let customer = request.customer.clone().filter(|_| by_rule);
            let last_listed_key = customer.map(|id| keys::last_listed(tenant, &id, &batch.campaign));
            if let Some(key) = &last_listed_key
                && self.is_too_soon_to_relist(rows, spec, key)
            {
                existing += 1;
                continue;
            }
            let planned = match self.plan_task(rows, tenant, request) {
                Ok(planned) => planned,
                Err(rejection) => {
                    refused.push((index, rejection.to_string()));
                    continue;
                }
            };
            let is_listed_once = by_rule && spec.repeat_ms.is_none() && self.has_level(4);
            if batch.skip_reached && is_already_reached(rows, tenant, &planned)
                || is_listed_once && finished_lead(rows, tenant, &planned).is_some()
            {
                reached += 1;
            } else if self.upsert_task(rows, tenant, planned).is_new {
                created += 1;
            } else {
                existing += 1;
            }
            if let Some(key) = last_listed_key {
                let now = self.state.meta.now.0.to_be_bytes().to_vec();
                self.writer(rows).put_bytes(Table::TaskIndex, &key, now);
            }
        }
        if let Some(scan) = batch.scan {
            self.record_scan_progress(tenant, &batch.campaign, scan, created);
        }
        if created > 0 {
            let fields = [
                ("made", Value::from(created)),
                ("known", existing.into()),
                ("by_rule", Value::from(by_rule.then_some("yes"))),
            ];
            self.campaign_event("campaign.listed", tenant, &batch.campaign, fields);
        }
        Ok(Reply::Task(TaskReply::Listed { created, known: existing, refused, reached }))
    }

    /// Whether a rule listed the customer too recently to list them again.
    fn is_too_soon_to_relist(&self, rows: &dyn Rows, spec: &CampaignSpec, key: &[u8]) -> bool {
        let at = rows.get(Table::TaskIndex, key);
        let at = at.and_then(|at| <[u8; 8]>::try_from(at.as_slice()).ok());
        at.is_some_and(|at| was_recently_added(spec, TimeMs(u64::from_be_bytes(at)), self.state.meta.now))
    }

    /// Records the progress of a customer scan. Stale progress from a former leader is ignored.
    fn record_scan_progress(&mut self, tenant: &TenantId, campaign: &CampaignName, scan: ListScan, added: u64) {
        let row = self.campaign_row_mut(&(tenant.clone(), campaign.clone()));
        let progress = |scan: &ListScan| (scan.started_at, scan.ended_at.is_some(), scan.scanned);
        let stored = row.scan.as_ref();
        if stored.is_some_and(|stored| progress(stored) >= progress(&scan)) {
            return;
        }
        let before = stored.filter(|stored| stored.started_at == scan.started_at);
        let created = before.map_or(0, |stored| stored.created) + added;
        row.scan = Some(ListScan { created, ..scan });
    }

    pub(crate) fn drop_task(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        id: TaskId,
        reason: String,
    ) -> Result<(), Rejection> {
        check_text("the reason", &reason, limits::TASK_TEXT_BYTES)?;
        let task = read_task(rows, tenant, id);
        let task = task.ok_or_else(|| Rejection::NotFound(id.to_string()))?;
        let note = if reason.is_empty() { "taken off the list".to_owned() } else { reason };
        self.end_task(rows, task, note);
        Ok(())
    }

    /// Validates a callback time agreed with the customer. Returns the task unchanged.
    pub(crate) fn validate_reschedule(
        &self,
        rows: &dyn Rows,
        tenant: &TenantId,
        id: TaskId,
        (at, agent): (TimeMs, Option<&AgentId>),
    ) -> Result<Task, Rejection> {
        let now = self.state.meta.now;
        let site = self.site(tenant);
        let is_known = |agent: &AgentId| site.is_some_and(|site| site.agents.contains_key(agent));
        if let Some(agent) = agent.filter(|agent| !is_known(agent)) {
            return Err(Rejection::NotFound(format!("agent {agent}")));
        }
        if at <= now || at > now.plus(limits::TASK_HORIZON_MS) {
            let reason = "the time must lie ahead, by two years at most";
            return Err(Rejection::Conflict(reason.to_owned()));
        }
        let before = read_task(rows, tenant, id);
        let before = before.ok_or_else(|| Rejection::NotFound(id.to_string()))?;
        if before.state == TaskState::DoNotCall
            || self.site(tenant).is_some_and(|site| is_do_not_call(rows, site, &before.campaign, before.number))
            || self.site(tenant).is_some_and(|site| self.dnc_entry_of(rows, site, &before).is_some())
        {
            let reason = format!("{} does not want to be called again", before.number);
            return Err(Rejection::Conflict(reason));
        }
        if before.attempts.len() >= limits::TASK_ATTEMPTS {
            let reason = format!("{id} has had as many calls as a task may have");
            return Err(Rejection::Conflict(reason));
        }
        Ok(before)
    }

    pub(crate) fn pause_campaign(
        &mut self,
        tenant: &TenantId,
        campaign: CampaignName,
        is_paused: bool,
    ) -> Result<(), Rejection> {
        campaign_of(self.known_site(tenant)?, &campaign)?;
        // The user's choice overrides a restore hold.
        let held = HeldWork::Campaign(tenant.clone(), campaign.clone());
        self.state.meta.restore_hold.release(&held);
        let key = (tenant.clone(), campaign);
        if self.state.campaigns.get(&key).is_some_and(|row| row.is_paused) == is_paused {
            return Ok(());
        }
        self.campaign_row_mut(&key).is_paused = is_paused;
        let kind = if is_paused { "campaign.paused" } else { "campaign.resumed" };
        self.campaign_event(kind, tenant, &key.1, []);
        Ok(())
    }

    /// Gets or creates a campaign's row.
    pub(crate) fn campaign_row_mut(&mut self, key: &TenantKey<CampaignName>) -> &mut CampaignRow {
        let new = || CampaignRow::new(key.0.clone(), key.1.clone());
        self.state.campaigns.get_or_insert_with(key, new)
    }

    /// Writes a task and its index rows, and updates the counters.
    pub(crate) fn write_task(&mut self, rows: &mut dyn Rows, before: Option<&Task>, mut task: Task) {
        // Retention counts from a task's end, so keep `changed_at` when a closed task is only moved by a customer merge
        // or a list deletion.
        let is_reassigned = |before: &Task| {
            !before.state.is_open()
                && (before.customer != task.customer
                    || before.lead.list != task.lead.list
                    || before.lead.memberships.len() != task.lead.memberships.len())
                && (before.lead.memberships.is_empty() || !task.state.is_open())
        };
        if !before.is_some_and(is_reassigned) {
            task.changed_at = self.state.meta.now;
        }
        let spec = self.site(&task.tenant).and_then(|site| site.campaign(&task.campaign));
        if let Some((spec, before)) = spec.zip(before) {
            spec.content.score_task(before, &mut task);
        }
        self.assign_partition(before, &mut task);
        self.journal_task(rows, before, &mut task);
        self.store_task(rows, before, &task);
        // Must follow `store_task`, because a lead partition finds its next head through the index.
        self.recount_lead(rows, before, Some(&task));
        // Segmentation formulas do not depend on the due time, so rescheduling alone needs no re-segmentation.
        let is_unchanged = |before: &Task| {
            let has_same_state = before.customer == task.customer && before.state == task.state;
            has_same_state && before.outcome() == task.outcome()
        };
        if let Some(customer) = task.customer.as_ref().filter(|_| !before.is_some_and(is_unchanged)) {
            self.mark_customer_dirty(&task.tenant, customer);
        }
        let row = self.campaign_row_mut(&(task.tenant.clone(), task.campaign.clone()));
        if let Some(before) = before {
            row.counts.remove(before);
        }
        row.counts.add(&task);
        row.responses.recount(before, &task);
    }

    /// Writes a task and its index rows, without touching its timestamp or any counter.
    pub(super) fn store_task(&mut self, rows: &mut dyn Rows, before: Option<&Task>, task: &Task) {
        let old = before.map_or_else(Vec::new, keys::index_rows);
        let new = keys::index_rows(task);
        let mut writer = self.writer(rows);
        writer.update_index(Table::TaskIndex, &old, &new);
        writer.put(Table::Task, &keys::task(&task.tenant, task.id), task);
    }

    /// Reduces an expired lead to a suppression entry if an import renewed it within `retention_ms`. Returns whether it
    /// did.
    pub(crate) fn retain_suppression(&mut self, rows: &mut dyn Rows, task: &Task, retention_ms: u64) -> bool {
        let renewed =
            task.lead.renewed_at.filter(|at| *at > task.changed_at && self.retention_age(None, *at) <= retention_ms);
        if let Some(at) = renewed {
            self.store_task(rows, Some(task), &task.to_suppression(at));
        }
        renewed.is_some()
    }

    /// Removes a batch of a deleted customer's tasks. Campaign statistics are retained. Returns true if more may
    /// remain.
    pub(crate) fn remove_tasks_of(&mut self, rows: &mut dyn Rows, tenant: &TenantId, customer: &CustomerId) -> bool {
        let max = limits::RECORD_DELETE_BATCH;
        let prefix = keys::by_customer(tenant, customer);
        let tasks = tasks_by_index(rows, tenant, (&prefix, None), max);
        let is_full = tasks.len() == max;
        for task in tasks {
            self.remove_task(rows, task);
        }
        let listed = rows.scan(Table::TaskIndex, &keys::listings_by_customer(tenant, customer), None, max);
        let mut writer = self.writer(rows);
        for (key, _) in &listed {
            writer.delete(Table::TaskIndex, key);
        }
        is_full || listed.len() == max
    }

    /// Removes a task. Its campaign's statistics keep counting it as done.
    pub(crate) fn remove_task(&mut self, rows: &mut dyn Rows, mut task: Task) {
        // Close the task first, to take it out of the open counters and its lead partition.
        if task.state.is_open() {
            let before = task.clone();
            task.state = TaskState::Done;
            self.write_task(rows, Some(&before), task.clone());
        }
        self.writer(rows).delete(Table::Task, &keys::task(&task.tenant, task.id));
    }

    /// Emits a task event, linked to the `call` that caused it.
    pub(crate) fn task_event(&mut self, kind: &str, task: &Task, call: Option<CallId>) {
        let agent = task.attempts.last().map(|last| &last.agent);
        let agent = agent.filter(|agent| !agent.as_str().is_empty());
        let agent = agent.filter(|_| call.is_some()).or(task.agent.as_ref());
        let fields = [
            ("agent", agent.map(ToString::to_string).into()),
            ("call", Value::from(call.map(|call| call.to_string()))),
            ("customer", task.customer.as_ref().map(ToString::to_string).into()),
            ("case", task.case.map(|case| case.to_string()).into()),
            ("outcome", task.final_outcome().map(str::to_owned).into()),
        ];
        let mut fields = self.with_campaign(&task.tenant, &task.campaign, fields);
        if self.has_level(3) {
            let attempt = task.attempts.iter().find(|attempt| Some(attempt.call) == call);
            let result = attempt.and_then(|attempt| attempt.result);
            fields.push(("result", result.map(|result| result.as_str().to_owned()).into()));
        }
        self.event(kind, task.id, fields);
    }

    pub(crate) fn campaign_event<const N: usize>(
        &mut self,
        kind: &str,
        tenant: &TenantId,
        campaign: &CampaignName,
        fields: [(&'static str, Value); N],
    ) {
        let fields = self.with_campaign(tenant, campaign, fields);
        self.event(kind, campaign, fields);
    }

    /// Prepends the campaign, queue and client to an event's fields. They determine who may see the event.
    fn with_campaign<const N: usize>(
        &self,
        tenant: &TenantId,
        campaign: &CampaignName,
        fields: [(&'static str, Value); N],
    ) -> Vec<(&'static str, Value)> {
        let site = self.site(tenant);
        let spec = site.and_then(|site| Some((site, site.campaign(campaign)?)));
        let queue = spec.and_then(|(_, spec)| spec.queue.as_ref());
        let client = spec.and_then(|(site, spec)| site.client_of_campaign(spec));
        let scope_fields = [
            ("campaign", Value::from(campaign.as_str())),
            ("queue", queue.map(ToString::to_string).into()),
            ("client", client.map(ToString::to_string).into()),
        ];
        scope_fields.into_iter().chain(fields).collect()
    }
}

pub(crate) fn campaign_of<'s>(site: &'s Site, name: &CampaignName) -> Result<&'s CampaignSpec, Rejection> {
    let spec = site.campaign(name);
    spec.ok_or_else(|| Rejection::NotFound(format!("campaign {name}")))
}

/// Rejects a request with an overlong reason or an unknown agent.
fn check_task_request(site: &Site, request: &NewTask) -> Result<(), Rejection> {
    check_text("the reason", &request.reason, limits::TASK_TEXT_BYTES)?;
    match &request.agent {
        Some(agent) if !site.agents.contains_key(agent) => Err(Rejection::NotFound(format!("agent {agent}"))),
        _ => Ok(()),
    }
}

/// The number to dial for a new task, or else the key of its e-mail address.
pub(super) fn resolve_task_number(
    rows: &dyn Rows,
    tenant: &TenantId,
    request: &NewTask,
    address: Option<E164>,
) -> Result<E164, Rejection> {
    let Some(id) = &request.customer else {
        let reason = "a task needs a customer or a number";
        return request.number.or(address).ok_or_else(|| Rejection::Conflict(reason.to_owned()));
    };
    let customer = read_customer(rows, tenant, id);
    let customer = customer.ok_or_else(|| Rejection::NotFound(format!("customer {id}")))?;
    let number = request.number.or_else(|| customer.profile.numbers.first().copied());
    number.or(address).ok_or_else(|| Rejection::Conflict(format!("customer {id} has no number")))
}

/// Whether a new task would contact a person whom its campaign has already reached.
fn is_already_reached(rows: &dyn Rows, tenant: &TenantId, planned: &PlannedTask) -> bool {
    let PlannedTask { request, number, .. } = planned;
    let tasks = tasks_of_person(rows, tenant, *number, request.customer.as_ref());
    let has_contact = tasks.iter().any(|task| {
        task.campaign == request.campaign && task.data.has_same_purpose(&request.data) && task.has_made_contact()
    });
    has_contact && find_open_task(rows, tenant, request, *number).is_none()
}

/// The person's finished lead or converted task in the campaign, unless they also have an open one.
fn finished_lead(rows: &dyn Rows, tenant: &TenantId, planned: &PlannedTask) -> Option<TaskId> {
    let PlannedTask { request, number, .. } = planned;
    let finished = tasks_of_person(rows, tenant, *number, request.customer.as_ref()).into_iter().find(|task| {
        task.campaign == request.campaign
            && task.data.has_same_purpose(&request.data)
            && task.state == TaskState::Done
            && task.is_finished()
            && (task.is_converted() || task.lead != Lead::default())
    });
    finished.filter(|_| find_open_task(rows, tenant, request, *number).is_none()).map(|task| task.id)
}

/// The open task of a customer or number in the request's campaign. Each case has its own task, so that its promised
/// callback is not closed by another case or by a call already in progress.
fn find_open_task(rows: &dyn Rows, tenant: &TenantId, request: &NewTask, number: E164) -> Option<Task> {
    let tasks = tasks_of_person(rows, tenant, number, request.customer.as_ref()).into_iter();
    let matches_case = |task: &Task| request.case.is_none() || task.case == request.case;
    let is_unclaimed = |task: &Task| task.case.is_none() && task.call().is_none();
    let open = tasks.filter(|task| {
        // An appointment gets one reminder, however often it is imported.
        let is_open = task.state.is_open() || (task.data.appointment.is_some() && !task.is_last);
        is_open
            && task.campaign == request.campaign
            && task.data.has_same_purpose(&request.data)
            && (matches_case(task) || is_unclaimed(task))
    });
    open.min_by_key(|task| !matches_case(task))
}

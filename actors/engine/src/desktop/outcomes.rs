//! Wrap-up: agents choose an outcome, write a note and end their wrap-up.
//!
//! If a queue requires an outcome, wrap-up lasts until the agent has chosen one, on the desktop or by phone. The agent
//! cannot end it earlier; a supervisor can, and it times out after [`limits::OUTCOME_WAIT_MS`]. The CDR then records
//! that none was given.
//!
//! Invariants: agents annotate only their own calls; an annotation of an ended call reaches its CDR and the customer's
//! timeline in the same commit.

use strowger_model::acd::agent::{AgentActivity, AgentRow};
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{CallRow, LegRole, LegRow};
use strowger_model::command::{Action, Rejection};
use strowger_model::crm::{Interaction, OfferResult, keys};
use strowger_model::deadline::Deadline;
use strowger_model::desktop::notes::{AgentScriptPath, CallNote, ChosenOutcome, NONE_GIVEN, OfferAnswer, SummaryEntry};
use strowger_model::desktop::session::LastCall;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, CallId, ClientName, QueueName, TenantId, TenantKey};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::outbound::dial_result::MACHINE_OUTCOME;
use strowger_model::ports::{Rows, Table};
use strowger_model::site::{ClientSpec, OutcomeRule};
use strowger_state::State;

use crate::Engine;

/// Maximum interactions scanned to find a call among those of its customer that began in the same millisecond.
const INTERACTION_SCAN_LIMIT: usize = 16;

impl Engine {
    /// Builds the agent's `LastCall` for a call that is ending. Wrap-up lasts `wrap_ms`, or longer while a required
    /// outcome is missing.
    pub(crate) fn build_last_call(
        &self,
        key: &TenantKey<AgentId>,
        call: &CallRow,
        (queue, wrap_ms): (Option<&QueueName>, u64),
    ) -> LastCall {
        let now = self.state.meta.now;
        let outcome = if self.has_level(3) {
            call.summary.outcome_for(&key.1, call.attribution())
        } else {
            call.summary.outcome_of(&key.1)
        };
        let outcome = outcome.map(str::to_owned);
        let site = self.site(&key.0);
        let spec = queue.and_then(|queue| site?.queues.get(queue));
        let client = self.client_in_queue(call, queue).filter(|client| {
            site.and_then(|site| site.clients.get(client)).is_some_and(ClientSpec::has_desktop_content)
        });
        let has_outcomes = site.is_some_and(|site| site.outcomes_for(client.as_ref()).next().is_some());
        let task = self.task_handled_by(call, &key.1, queue);
        let campaign = task.and_then(|task| site?.campaign(&task.campaign));
        let rule = campaign.map(|spec| spec.outcome).or(spec.map(|spec| spec.outcome));
        let is_required = rule == Some(OutcomeRule::Required);
        // The customer is an on-disk row, so `settle_required_fields` later removes the fields that are already set.
        let required = campaign.map(|spec| &spec.required_fields).or(spec.map(|spec| &spec.required_fields));
        // Respects caller ID privacy.
        let remote = Some(self.served_party(call)).filter(|remote| !remote.hidden);
        let number = remote.as_ref().map(|remote| match remote.e164 {
            Some(number) => number.to_string(),
            None => remote.number.clone(),
        });
        LastCall {
            call: call.id,
            number: number.unwrap_or_default(),
            name: remote.map(|remote| remote.display).unwrap_or_default(),
            queue: queue.cloned(),
            customer: call.customer.clone(),
            ended_at: now,
            awaits_outcome: is_required && has_outcomes && outcome.is_none(),
            outcome,
            missing_fields: required.cloned().unwrap_or_default(),
            wrap_up_until: now.plus(wrap_ms),
            has_note: call.summary.note_of(&key.1).is_some(),
            task: task.cloned(),
            is_number_verified: call.from.is_authenticated(),
            client,
        }
    }

    /// Handles the end of a leg on which an agent may have talked outside a queue. Only campaign calls get a wrap-up,
    /// but the last call is still recorded: the agent can redial it, and a final note update may be in flight.
    pub(crate) fn direct_call_ended(&mut self, id: CallId, leg: &LegRow) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let is_connected = |row: &LegRow| row.answered_at.is_some() && !row.is_monitor();
        let mut others = call.legs.iter().filter(|other| other.id != leg.id);
        let is_page = self.site(&call.tenant).is_some_and(|site| site.pages.contains_key(&call.to));
        let was_connected = is_connected(leg) && others.any(is_connected) && !is_page
            // An agent who answers an overdialled call too late was never connected to the callee.
 && !(call.is_unattended() && call.answered_at.is_none() && call.transfers.is_empty());
        let station = State::station_of(call, &leg.role).filter(|_| was_connected);
        let Some(key) = station.and_then(|station| self.agent_at(&station)) else {
            return;
        };
        let called = call.case.map(|case| (key.0.clone(), case, call.started_at));
        self.state.batch.cases.called.extend(called);
        let agent = self.state.agents.get(&key);
        // Do not replace the last call of an agent who is still wrapping it up.
        let is_idle = |agent: &&AgentRow| agent.activity == AgentActivity::Idle;
        let agent = agent.filter(is_idle);
        // A campaign call counts even if the agent signed out during it.
        let is_own_task = call.task.as_ref().is_some_and(|task| task.agent == key.1);
        if agent.is_none_or(|agent| !is_own_task && !self.is_agent_leg(call, leg, agent)) {
            return;
        }
        let task = self.task_handled_by(call, &key.1, None);
        // An agent who handled the task earlier, and was only consulted on this leg, gets no second wrap-up.
        if task.is_some() && !is_own_task {
            return;
        }
        let wrap_ms = task.map_or(0, |_| self.wrap_up_ms(&key, call, None));
        let mut last = self.build_last_call(&key, call, (None, wrap_ms));
        if leg.role == LegRole::Caller {
            let number = last.task.as_ref().map(|task| task.number.to_string());
            let number = number.unwrap_or_else(|| call.to.clone());
            (last.number, last.name) = (number, String::new());
        }
        if last.task.is_some() {
            return self.begin_wrap_up(&key, last);
        }
        if let Some(agent) = self.state.agents.get_mut_untracked(&key) {
            agent.desktop.last = Some(last);
        }
        self.mark_draft_pending(&key);
    }

    /// The wrap-up time: the agent's own, else that of the queue or campaign.
    pub(crate) fn wrap_up_ms(&self, key: &TenantKey<AgentId>, call: &CallRow, queue: Option<&QueueName>) -> u64 {
        if self.state.agents.get(key).is_some_and(|agent| agent.manual_wrap_up.is_some()) {
            return limits::WRAP_MAX_MS;
        }
        let site = self.site(&key.0);
        let agent_wrap_ms = site.and_then(|site| site.agents.get(&key.1)?.wrap_ms);
        let inherited = || match queue {
            Some(queue) => Some(site?.queues.get(queue)?.wrap_ms),
            None => Some(site?.campaign(&self.task_handled_by(call, &key.1, None)?.campaign)?.wrap_ms),
        };
        agent_wrap_ms.or_else(inherited).unwrap_or(0)
    }

    /// Starts wrap-up for an idle agent after a call that did not come from a queue.
    pub(crate) fn begin_wrap_up(&mut self, key: &TenantKey<AgentId>, last: LastCall) {
        let until = last.wrap_up_ends_at();
        // Account for the elapsed time first, so that it is not attributed to the last call's queue.
        self.count_agent_time(key);
        let Some(agent) = self.state.agents.get_mut(key) else {
            return;
        };
        agent.serving.clone_from(&last.queue);
        agent.desktop.last = Some(last);
        if until > self.state.meta.now && agent.signed_in {
            agent.activity = AgentActivity::WrapUp(until);
            self.state.set_deadline(until, Deadline::Agent(key.0.clone(), key.1.clone()));
            self.mark_fields_pending(key);
        } else {
            self.record_missing_outcome(key);
        }
    }

    /// Schedules a check of the agent's required fields for later in this command. Clones the last call, since another
    /// may replace it before then.
    pub(crate) fn mark_fields_pending(&mut self, key: &TenantKey<AgentId>) {
        let last = self.last_call_of(key);
        if let Some(last) = last.filter(|last| !last.missing_fields.is_empty()) {
            self.state.batch.required_fields.insert((key.clone(), last.call), last.clone());
        }
    }

    /// Ends an agent's wrap-up, which starts any pending pause. A no-op outside wrap-up, since it may just have timed
    /// out.
    pub(crate) fn end_wrap_up(&mut self, key: &TenantKey<AgentId>) -> Result<(), Rejection> {
        self.check_can_end_wrap_up(key)?;
        let now = self.state.meta.now;
        let agent = self.state.known_agent(key)?;
        if !matches!(agent.activity, AgentActivity::WrapUp(_)) {
            return Ok(());
        }
        if let Some(agent) = self.state.agents.get_mut(key) {
            agent.activity = AgentActivity::Idle;
            agent.idle_since = now;
        }
        self.record_missing_outcome(key);
        Ok(())
    }

    /// Records `NONE_GIVEN` if wrap-up ended without a required outcome.
    pub(crate) fn record_missing_outcome(&mut self, key: &TenantKey<AgentId>) {
        self.mark_fields_pending(key);
        self.mark_draft_pending(key);
        let agent = self.state.agents.get(key);
        let agent = agent.filter(|agent| !matches!(agent.activity, AgentActivity::WrapUp(_)));
        let last = agent.and_then(|agent| agent.desktop.last.as_ref());
        let Some(last) = last.filter(|last| last.awaits_outcome).cloned() else {
            return;
        };
        let fields =
            [("call", Value::from(last.call.to_string())), ("queue", last.queue.map(|queue| queue.to_string()).into())];
        self.event("agent.outcome_missing", &key.1, fields);
        self.set_last_call_outcome(key, last.call, NONE_GIVEN);
        let outcome = ChosenOutcome {
            name: NONE_GIVEN.to_owned(),
            agent: Some(key.1.clone()),
            by: self.annotation_author(Some(&key.1)),
            at: self.state.meta.now,
            credited_to: None,
        };
        let entry =
            if self.has_level(3) { SummaryEntry::MissingOutcome(outcome) } else { SummaryEntry::Outcome(outcome) };
        self.write_summary_entry(last.call, entry);
    }

    /// Sets the outcome of the agent's last call. A wrap-up that was waiting for it reverts to its normal timer.
    fn set_last_call_outcome(&mut self, key: &TenantKey<AgentId>, call: CallId, name: &str) {
        let Some(agent) = self.state.agents.get_mut(key) else {
            return;
        };
        let last = agent.desktop.last.as_mut();
        let Some(last) = last.filter(|last| last.call == call) else {
            return;
        };
        last.outcome = Some(name.to_owned());
        let was_awaited = std::mem::take(&mut last.awaits_outcome);
        // Required fields cannot be collected from an answering machine.
        if name == MACHINE_OUTCOME && !last.missing_fields.is_empty() {
            last.missing_fields.clear();
        } else if !was_awaited {
            return;
        }
        self.resume_wrap_up_timer(key);
    }

    /// Returns to the normal wrap-up time once nothing required is missing.
    pub(super) fn resume_wrap_up_timer(&mut self, key: &TenantKey<AgentId>) {
        let now = self.state.meta.now;
        let until = self
            .state
            .agents
            .get(key)
            .filter(|agent| matches!(agent.activity, AgentActivity::WrapUp(_)))
            .and_then(|agent| agent.desktop.last.as_ref())
            .filter(|last| !last.is_incomplete())
            .map(|last| last.wrap_up_until);
        let Some(until) = until else {
            return;
        };
        let Some(agent) = self.state.agents.get_mut(key) else {
            return;
        };
        if until > now {
            agent.activity = AgentActivity::WrapUp(until);
            self.state.set_deadline(until, Deadline::Agent(key.0.clone(), key.1.clone()));
        } else {
            agent.activity = AgentActivity::Idle;
            agent.idle_since = now;
            self.mark_draft_pending(key);
        }
    }

    /// The author to record: the token's name, or the agent who dialled a feature code.
    pub(crate) fn annotation_author(&self, agent: Option<&AgentId>) -> String {
        let author = self.state.batch.author.clone();
        author.unwrap_or_else(|| agent.map(ToString::to_string).unwrap_or_default())
    }

    /// Rejects a non-agent's annotation of a call that does not belong to the tenant or whose CDR was deleted. Both
    /// cases get the same rejection.
    pub(crate) fn check_annotated_call(
        &self,
        rows: &dyn Rows,
        tenant: &TenantId,
        action: &Action,
    ) -> Result<(), Rejection> {
        let (Action::Outcome { call, agent, .. }
        | Action::Note { call, agent, .. }
        | Action::Offer { call, agent, .. }
        | Action::AgentScript { call, agent, .. }) = action
        else {
            return Ok(());
        };
        if let Action::Outcome { outcome, .. } = action
            && self.is_machine_outcome(outcome)
        {
            self.check_call_outcome(rows, tenant, (*call, agent.as_ref()), outcome)?;
        }
        // An agent's own calls always belong to the agent's tenant; see `check_can_annotate`.
        if agent.is_some() {
            return Ok(());
        }
        self.check_call_exists(rows, tenant, *call)
    }

    /// Rejects a call that does not belong to the tenant or whose CDR was deleted.
    pub(crate) fn check_call_exists(&self, rows: &dyn Rows, tenant: &TenantId, call: CallId) -> Result<(), Rejection> {
        let live = self.state.calls.get(&call).map(|row| row.tenant == *tenant);
        let exists = live.unwrap_or_else(|| self.ended_call_cdr(rows, call).is_some_and(|cdr| cdr.tenant == *tenant));
        if exists { Ok(()) } else { Err(Rejection::NotFound(call.to_string())) }
    }

    /// Rejects an agent's annotation of another agent's call. Non-agents are checked in `Self::check_annotated_call`.
    pub(crate) fn check_can_annotate(
        &self,
        tenant: &TenantId,
        (call, agent): (CallId, Option<&AgentId>),
    ) -> Result<(), Rejection> {
        let key = agent.map(|agent| (tenant.clone(), agent.clone()));
        if key.is_none_or(|key| self.is_agents_call(&key, call)) {
            return Ok(());
        }
        Err(Rejection::NotFound(format!("talk of yours in {call}")))
    }

    /// Refuses an outcome unless it is shared by all clients or defined for this client.
    pub(crate) fn check_outcome_exists(
        &self,
        tenant: &TenantId,
        client: Option<&ClientName>,
        name: &str,
    ) -> Result<(), Rejection> {
        let site = self.site(tenant);
        if site.is_some_and(|site| site.outcomes_for(client).any(|outcome| outcome == name)) {
            return Ok(());
        }
        Err(Rejection::NotFound(format!("outcome \"{name}\" in the site")))
    }

    /// Validates an outcome for a call. Campaign calls also accept the built-in answering machine outcome.
    pub(crate) fn check_call_outcome(
        &self,
        rows: &dyn Rows,
        tenant: &TenantId,
        (id, agent): (CallId, Option<&AgentId>),
        name: &str,
    ) -> Result<(), Rejection> {
        let is_campaign_call = || match self.state.calls.get(&id) {
            Some(call) => call.task.is_some(),
            None => self.ended_call_cdr(rows, id).is_some_and(|cdr| cdr.task.is_some()),
        };
        if self.is_machine_outcome(name) && is_campaign_call() {
            return Ok(());
        }
        let client = self.client_of_call(rows, tenant, (id, agent));
        self.check_outcome_exists(tenant, client.as_ref(), name)
    }

    pub(crate) fn choose_outcome(
        &mut self,
        tenant: &TenantId,
        (id, agent): (CallId, Option<AgentId>),
        client: Option<&ClientName>,
        (name, note): (String, Option<String>),
    ) -> Result<(), Rejection> {
        self.check_can_annotate(tenant, (id, agent.as_ref()))?;
        // Whether the built-in answering machine outcome is allowed depends on the CDR, so this function's callers
        // check it.
        if !self.is_machine_outcome(&name) {
            self.check_outcome_exists(tenant, client, &name)?;
        }
        if let Some(note) = &note {
            check_text("the note", note, limits::NOTE_BYTES)?;
        }
        let agent_key = agent.as_ref().map(|agent| (tenant.clone(), agent.clone()));
        let key_if_handled = |(key, row): (&TenantKey<AgentId>, &AgentRow)| {
            let last = row.desktop.last.as_ref();
            let has_handled = key.0 == *tenant && last.is_some_and(|last| last.call == id);
            has_handled.then(|| key.clone())
        };
        // A call-level outcome applies to every agent who handled the call.
        let handlers: Vec<TenantKey<AgentId>> = match agent_key {
            Some(agent_key) => vec![agent_key],
            None => self.state.agents.iter().filter_map(key_if_handled).collect(),
        };
        let live = self.state.calls.queue_entry(id);
        let last = handlers.first().and_then(|key| self.state.agents.get(key));
        let last = last.and_then(|agent| agent.desktop.last.as_ref());
        let queue = live.map(|queue_entry| &queue_entry.queue);
        let queue = queue.or_else(|| last.filter(|last| last.call == id)?.queue.as_ref());
        let call = self.state.calls.get(&id).filter(|_| self.has_level(3));
        let queue = queue
            .or_else(|| last.filter(|last| last.call == id)?.task.as_ref()?.queue.as_ref())
            .or_else(|| call?.attribution().queue());
        let credited_to = call
            .filter(|_| agent.is_none())
            .and_then(|call| call.agent.as_ref().or(call.attribution().agents().last()))
            .cloned();
        let fields = [
            ("outcome", Value::from(name.as_str())),
            ("agent", agent.as_ref().map(ToString::to_string).into()),
            ("queue", queue.map(ToString::to_string).into()),
        ];
        self.event("call.outcome", id, fields);
        self.open_case_for_outcome(tenant, (id, agent.as_ref()), client, &name);
        for key in &handlers {
            self.set_last_call_outcome(key, id, &name);
        }
        let note = note.map(|text| self.note_entry(agent.clone(), text));
        let outcome = ChosenOutcome {
            name,
            by: self.annotation_author(agent.as_ref()),
            agent,
            at: self.state.meta.now,
            credited_to,
        };
        self.write_summary_entry(id, SummaryEntry::Outcome(outcome));
        if let Some(note) = note {
            self.write_summary_entry(id, note);
        }
        Ok(())
    }

    /// Records an outcome dialled by feature code, for the agent's current call or else the last one.
    pub(crate) fn dial_outcome(&mut self, key: &TenantKey<AgentId>, position: usize) -> Result<(), Rejection> {
        let (client, outcome) =
            self.outcome_at(key, position).ok_or_else(|| Rejection::NotFound(format!("outcome {position}")))?;
        let agent = self.state.known_agent(key)?;
        let call = match &agent.activity {
            AgentActivity::Talking(call) => Some(*call),
            AgentActivity::Idle | AgentActivity::Offered(_) | AgentActivity::WrapUp(_) => {
                agent.desktop.last.as_ref().map(|last| last.call)
            }
        };
        let call = call.ok_or_else(|| Rejection::NotFound(String::from("talk yet")))?;
        self.choose_outcome(&key.0, (call, Some(key.1.clone())), client.as_ref(), (outcome, None))
    }

    /// The outcome at a 1-based position in the list for an agent's current or last call, with that call's client.
    pub(crate) fn outcome_at(&self, key: &TenantKey<AgentId>, position: usize) -> Option<(Option<ClientName>, String)> {
        let client = self.state.agents.get(key).and_then(|agent| match &agent.activity {
            AgentActivity::Talking(call) => self.served_client(self.state.calls.get(call)?),
            AgentActivity::Idle | AgentActivity::Offered(_) | AgentActivity::WrapUp(_) => {
                self.last_call_client(&key.0, agent.desktop.last.as_ref()?)
            }
        });
        let is_after_campaign_call = self.state.agents.get(key).is_some_and(|agent| {
            !matches!(agent.activity, AgentActivity::Talking(_))
                && agent.desktop.last.as_ref().is_some_and(|last| last.task.is_some())
        });
        let outcome = self
            .site(&key.0)?
            .outcomes_for(client.as_ref())
            .map(String::as_str)
            .chain((self.has_level(3) && is_after_campaign_call).then_some(MACHINE_OUTCOME))
            .nth(position.checked_sub(1)?)?
            .to_owned();
        Some((client, outcome))
    }

    fn note_entry(&self, agent: Option<AgentId>, text: String) -> SummaryEntry {
        SummaryEntry::Note(CallNote {
            by: self.annotation_author(agent.as_ref()),
            agent,
            at: self.state.meta.now,
            text,
        })
    }

    /// Writes an author's note on a call. Other authors' notes are unaffected.
    pub(crate) fn write_note(
        &mut self,
        tenant: &TenantId,
        (id, agent): (CallId, Option<AgentId>),
        text: String,
    ) -> Result<(), Rejection> {
        self.check_can_annotate(tenant, (id, agent.as_ref()))?;
        check_text("the note", &text, limits::NOTE_BYTES)?;
        let live = self.state.calls.get(&id);
        let (agent_id, author) = (agent.as_ref(), self.annotation_author(agent.as_ref()));
        let mut is_continued = live.is_some_and(|call| call.summary.note_by(agent_id, &author).is_some());
        let note = self.note_entry(agent.clone(), text);
        let key = agent.map(|agent| (tenant.clone(), agent));
        let row = key.and_then(|key| self.state.agents.get_mut_untracked(&key));
        let last = row.and_then(|row| row.desktop.last.as_mut());
        if let Some(last) = last.filter(|last| last.call == id) {
            is_continued |= std::mem::replace(&mut last.has_note, true);
        }
        // The audit log records only the first save of a note.
        self.state.batch.is_continued = is_continued;
        self.write_summary_entry(id, note);
        Ok(())
    }

    pub(crate) fn record_offer_result(
        &mut self,
        tenant: &TenantId,
        (id, agent): (CallId, Option<AgentId>),
        result: OfferResult,
    ) -> Result<(), Rejection> {
        self.check_can_annotate(tenant, (id, agent.as_ref()))?;
        let fields =
            [("result", Value::from(result.as_str())), ("agent", agent.as_ref().map(ToString::to_string).into())];
        self.event("call.offer", id, fields);
        let answer = OfferAnswer { result, by: self.annotation_author(agent.as_ref()), agent, at: self.state.meta.now };
        self.write_summary_entry(id, SummaryEntry::Answer(answer));
        Ok(())
    }

    /// Records the path that a call took through an agent script.
    pub(crate) fn record_script_path(
        &mut self,
        tenant: &TenantId,
        (id, agent): (CallId, Option<AgentId>),
        client: Option<&ClientName>,
        (script, answers): (String, Vec<String>),
    ) -> Result<(), Rejection> {
        self.check_can_annotate(tenant, (id, agent.as_ref()))?;
        self.check_script_path(tenant, client, &script, &answers)?;
        let live = self.state.calls.get(&id);
        // The audit log records only the first answer.
        self.state.batch.is_continued = live.is_some_and(|call| call.summary.has_script_path(agent.as_ref(), &script));
        let path = AgentScriptPath {
            script,
            answers,
            by: self.annotation_author(agent.as_ref()),
            agent,
            at: self.state.meta.now,
        };
        self.write_summary_entry(id, SummaryEntry::ScriptPath(path));
        Ok(())
    }

    /// Checks that a client may use the script, and that the answers are a path through it.
    pub(crate) fn check_script_path(
        &self,
        tenant: &TenantId,
        client: Option<&ClientName>,
        script: &str,
        answers: &[String],
    ) -> Result<(), Rejection> {
        if answers.len() > limits::AGENT_SCRIPT_ANSWERS {
            let (count, max) = (answers.len(), limits::AGENT_SCRIPT_ANSWERS);
            let reason = format!("{count} answers in a script, and {max} are kept: leave out the last");
            return Err(Rejection::Conflict(reason));
        }
        let spec = self.site(tenant).filter(|site| site.can_use_script(client, script));
        let spec = spec.and_then(|site| site.desktop.agent_scripts.get(script));
        let spec = spec.ok_or_else(|| Rejection::NotFound(format!("script \"{script}\" in the site")))?;
        if !spec.is_valid_path(answers) {
            let reason = format!("the script \"{script}\" has no way with these answers");
            return Err(Rejection::Conflict(reason));
        }
        Ok(())
    }

    /// Adds a summary entry to the call's row, or to its CDR if that has already been written.
    pub(super) fn write_summary_entry(&mut self, id: CallId, entry: SummaryEntry) {
        let is_live = self.state.calls.get(&id).is_some_and(|call| !call.is_cdr_written);
        if !is_live {
            self.state.batch.late_summaries.push((id, entry));
            return;
        }
        let Some(call) = self.state.calls.get_mut_untracked(&id) else {
            return;
        };
        call.summary.write(entry);
    }

    pub(crate) fn update_interaction(&mut self, rows: &mut dyn Rows, cdr: &CdrRow) {
        let Some(customer) = &cdr.customer else {
            return;
        };
        let prefix = keys::contacts_at(&cdr.tenant, customer, cdr.started_at);
        let page = rows.scan(Table::Interaction, &prefix, None, INTERACTION_SCAN_LIMIT);
        let decode = |(key, row): (Vec<u8>, Vec<u8>)| Some((key, decode_row::<Interaction>(&row)?));
        let mut interactions = page.into_iter().filter_map(decode);
        let found = interactions.find(|(_, interaction)| interaction.call == Some(cdr.call));
        if let Some((key, mut interaction)) = found {
            interaction.apply_summary(&cdr.summary);
            self.writer(rows).put(Table::Interaction, &key, &interaction);
        }
    }

    /// Schedules a case to be opened if the chosen outcome calls for one.
    fn open_case_for_outcome(
        &mut self,
        tenant: &TenantId,
        (call, agent): (CallId, Option<&AgentId>),
        client: Option<&ClientName>,
        outcome: &str,
    ) {
        let site = self.site(tenant);
        let kind = site.and_then(|site| site.outcome_case(client, outcome));
        if let Some(kind) = kind.cloned() {
            let request = (tenant.clone(), call, agent.cloned(), kind);
            self.state.batch.cases.to_open.push(request);
        }
    }

    /// Flags that the agent may have left a call. If so, the draft is committed at the end of the command.
    pub(crate) fn mark_draft_pending(&mut self, key: &TenantKey<AgentId>) {
        let agent = self.state.agents.get(key);
        if agent.is_some_and(|agent| agent.desktop.draft.is_some()) {
            self.state.batch.cases.drafts.insert(key.clone());
        }
    }
}

/// Rejects text that is too long or contains control characters other than newline and tab.
pub(crate) fn check_text(what: &str, text: &str, max: usize) -> Result<(), Rejection> {
    if text.len() > max {
        let bytes = text.len();
        let reason = format!("{what} has {bytes} bytes, and {max} are kept: write it shorter");
        return Err(Rejection::Conflict(reason));
    }
    let is_forbidden = |c: char| c.is_control() && !matches!(c, '\n' | '\t');
    if text.chars().any(is_forbidden) {
        return Err(Rejection::Conflict(format!("{what} has control characters")));
    }
    Ok(())
}

//! The DNC lists. An opt-out covers all of the person's numbers, closes their tasks and cancels their ringing calls.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::call::{CallRow, Cause, Disposition};
use strowger_model::command::{NewOptOut, Rejection};
use strowger_model::crm::customer::read_customer;
use strowger_model::ids::{CallId, ClientName, TenantId};
use strowger_model::ivr::flow::ScriptRun;
use strowger_model::limits;
use strowger_model::number::E164;
use strowger_model::operations::event::Value;
use strowger_model::outbound::person::Person;
use strowger_model::outbound::personalisation::is_address_key;
use strowger_model::outbound::task::{OptOut, Task, TaskState, keys, read_task, tasks_by_index};
use strowger_model::ports::{Rows, RowsRead, Table};
use strowger_model::site::Site;
use strowger_state::store::read_row;

use crate::Engine;
use crate::desktop::outcomes::check_text;

/// The flow variable that opts the caller out of campaign calls when set to `yes`.
const OPT_OUT: &str = "opt_out";

impl Engine {
    /// The DNC entry on any of the person's numbers that blocks a task. Below feature level 4, only the task's own
    /// numbers count, and each caller checks those itself.
    pub(crate) fn dnc_entry_of(&self, rows: &(impl RowsRead + ?Sized), site: &Site, task: &Task) -> Option<OptOut> {
        self.has_level(4).then(|| Person::of_task(rows, site, task).dnc_entry(rows, site, task.client(site)))?
    }

    pub(crate) fn opt_out_by_command(
        &mut self,
        rows: &mut dyn Rows,
        list: (&TenantId, Option<&ClientName>),
        requests: Vec<NewOptOut>,
    ) -> Result<(), Rejection> {
        if requests.len() > limits::OPT_OUTS_PER_COMMAND {
            return Err(Rejection::Conflict("these are too many at once".to_owned()));
        }
        // All requests are validated first, so that a rejected command changes nothing.
        for request in &requests {
            check_text("the reason", &request.reason, limits::TASK_TEXT_BYTES)?;
        }
        for request in requests {
            self.add_to_dnc(rows, list, request.number, (request.reason, request.call));
        }
        Ok(())
    }

    /// Adds a number to the DNC list that applies to the call, or to the global one.
    pub(crate) fn opt_out(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        number: E164,
        (reason, call): (String, Option<CallId>),
    ) {
        let list = call.and_then(|call| self.dnc_list_of_call(rows, tenant, call));
        self.add_to_dnc(rows, (tenant, list.as_ref()), number, (reason, call));
    }

    /// Adds a number to a client's DNC list or the global one. An opt-out in a call covers all of the person's numbers.
    pub(crate) fn add_to_dnc(
        &mut self,
        rows: &mut dyn Rows,
        list: (&TenantId, Option<&ClientName>),
        number: E164,
        (reason, call): (String, Option<CallId>),
    ) {
        if let Some(person) = call.and_then(|call| self.person_of_call(rows, list.0, call, number)) {
            return self.list_person(rows, list, (person, Some(number)), (reason, call));
        }
        let mut numbers = BTreeSet::from([number]);
        let lead = call.filter(|_| self.has_level(3)).and_then(|call| {
            let tasks = tasks_by_index(
                rows,
                list.0,
                (&keys::by_number(list.0, number), None),
                limits::TASKS_SCANNED_PER_CONTACT,
            );
            tasks.into_iter().find(|task| task.attempts.iter().any(|attempt| attempt.call == call))
        });
        if let Some(lead) = lead {
            let customer = lead.customer.as_ref().and_then(|id| read_customer(rows, list.0, id));
            numbers.extend(lead.known_numbers());
            numbers.extend(customer.into_iter().flat_map(|customer| customer.profile.numbers));
        }
        for number in numbers {
            self.add_dnc_entry(rows, list, number, (reason.clone(), call));
        }
    }

    /// The person at `number` in a live or ended call. `None` below feature level 4.
    fn person_of_call(&self, rows: &dyn Rows, tenant: &TenantId, call: CallId, number: E164) -> Option<Person> {
        let site = self.site(tenant).filter(|_| self.has_level(4))?;
        let (task, customer) = match self.state.calls.get(&call) {
            Some(live) => (live.task.clone(), live.customer.clone()),
            None => self.ended_call_cdr(rows, call).map(|cdr| (cdr.task, cdr.customer))?,
        };
        if let Some(lead) = task.and_then(|task| read_task(rows, tenant, task.id)) {
            let mut person = Person::of_task(rows, site, &lead);
            // The agent may have identified a customer that the lead does not name.
            if customer.is_some() {
                person.numbers.extend(Person::of_task(rows, site, &Task { customer, ..lead }).numbers);
            }
            return Some(person);
        }
        let client = self.client_of_call(rows, tenant, (call, None));
        Some(Person::of_number(rows, site, client.as_ref(), (Some(number), customer.as_ref())))
    }

    /// Lists a person's phone numbers, and the number or e-mail address of the contact in which they opted out.
    pub(super) fn list_person(
        &mut self,
        rows: &mut dyn Rows,
        list: (&TenantId, Option<&ClientName>),
        (mut person, contacted_at): (Person, Option<E164>),
        (reason, call): (String, Option<CallId>),
    ) {
        person.numbers.retain(|number| !is_address_key(*number));
        person.numbers.extend(contacted_at);
        for number in person.numbers {
            self.add_dnc_entry(rows, list, number, (reason.clone(), call));
        }
    }

    /// Writes one DNC entry, closes the tasks that it blocks, and cancels their unanswered calls.
    pub(crate) fn add_dnc_entry(
        &mut self,
        rows: &mut dyn Rows,
        (tenant, client): (&TenantId, Option<&ClientName>),
        number: E164,
        (reason, call): (String, Option<CallId>),
    ) {
        let key = keys::dnc_entry(tenant, client, number);
        let existing = read_row::<OptOut>(rows, Table::OptOut, &key);
        // An import's entry is replaced, so that undoing the import leaves this request in force.
        if existing.as_ref().is_none_or(OptOut::is_from_import)
            && let Some(by) = self.journal_dnc_entry(rows, tenant, number, existing.as_ref())
        {
            let row = OptOut {
                client: client.cloned(),
                tenant: tenant.clone(),
                number,
                at: self.state.meta.now,
                by,
                reason,
                call,
                sms_stops: BTreeSet::new(),
            };
            self.writer(rows).put(Table::OptOut, &key, &row);
            let fields =
                [("number", Value::from(number.to_string())), ("call", call.map(|call| call.to_string()).into())];
            let owner = client.map(|client| ("client", Value::from(client.as_str())));
            self.event("optout.added", "", fields.into_iter().chain(owner));
        } else if let Some(mut entry) = existing.filter(OptOut::is_from_sms) {
            // An SMS START must not undo this opt-out.
            entry.sms_stops.clear();
            self.writer(rows).put(Table::OptOut, &key, &entry);
        }
        for before in self.tasks_blocked_by(rows, tenant, client, number) {
            let owner = self.site(tenant).and_then(|site| site.client_of_campaign(site.campaign(&before.campaign)?));
            if client.is_some() && owner != client {
                continue;
            }
            let mut task = before.clone();
            task.state = TaskState::DoNotCall;
            self.task_event("task.never", &task, before.call());
            self.write_task(rows, Some(&before), task);
            self.cancel_unanswered_call(&before);
        }
    }

    /// The open tasks that have a listed number, then those of the same person at other numbers.
    fn tasks_blocked_by(
        &self,
        rows: &dyn Rows,
        tenant: &TenantId,
        client: Option<&ClientName>,
        number: E164,
    ) -> Vec<Task> {
        let open_at = |number| {
            let prefix = keys::by_number(tenant, number);
            let tasks = tasks_by_index(rows, tenant, (&prefix, None), limits::TASKS_SCANNED_PER_CONTACT);
            tasks.into_iter().filter(|task| task.state.is_open())
        };
        let mut blocked = Vec::from_iter(open_at(number));
        if let Some(site) = self.site(tenant).filter(|_| self.has_level(4)) {
            let others = Person::of_number(rows, site, client, (Some(number), None)).numbers;
            let tasks = others.into_iter().filter(|other| *other != number).flat_map(open_at);
            let mut tasks: BTreeMap<_, _> = tasks.map(|task| (task.id, task)).collect();
            tasks.retain(|_, task| {
                !task.known_numbers().contains(&number) && self.dnc_entry_of(rows, site, task).is_some()
            });
            blocked.extend(tasks.into_values());
        }
        blocked
    }

    /// Cancels a task's call while it is in preview or ringing.
    pub(super) fn cancel_unanswered_call(&mut self, task: &Task) {
        let row = task.call().and_then(|call| self.state.calls.get(&call));
        if let Some(call) = row.filter(|row| row.is_dialling_task()).map(|row| row.id) {
            self.clear_call(call, (Disposition::Rejected, Cause::CLOSED));
        }
    }

    /// Removes a number from a DNC list. Closed tasks stay closed.
    pub(crate) fn opt_in(
        &mut self,
        rows: &mut dyn Rows,
        (tenant, client): (&TenantId, Option<&ClientName>),
        number: E164,
    ) -> Result<(), Rejection> {
        let key = keys::dnc_entry(tenant, client, number);
        if rows.get(Table::OptOut, &key).is_none() {
            return Err(Rejection::NotFound(format!("opt-out {number}")));
        }
        self.writer(rows).delete(Table::OptOut, &key);
        let fields = [("number", Value::from(number.to_string()))];
        let owner = client.map(|client| ("client", Value::from(client.as_str())));
        self.event("optout.removed", "", fields.into_iter().chain(owner));
        Ok(())
    }

    /// Queues an opt-out if a flow has just set the opt-out variable.
    pub(crate) fn detect_flow_opt_out(&mut self, id: CallId, run: &ScriptRun) {
        let is_opted_out = |run: &ScriptRun| run.values.get(OPT_OUT).is_some_and(|value| value == "yes");
        let call = self.state.calls.get(&id).filter(|_| is_opted_out(run));
        let was_opted_out = |call: &CallRow| call.ivr().is_some_and(|before| is_opted_out(&before.run));
        let Some(call) = call.filter(|call| !was_opted_out(call)) else {
            return;
        };
        let party = self.served_party(call);
        if let Some(number) = party.e164.filter(|_| party.is_authenticated()) {
            let entry = (call.tenant.clone(), number, id);
            self.state.batch.tasks.opt_outs.push(entry);
        }
    }
}

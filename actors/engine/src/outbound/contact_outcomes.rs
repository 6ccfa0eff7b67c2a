//! Applies the outcomes of returned calls, manual calls and conversations to the person: an opt-out lists all their
//! numbers, and a sale or a retry rule acts on their lead as it would in a campaign call.
//!
//! Invariant: a contact acts on at most one lead, and a corrected outcome first reverts the earlier one.

use strowger_model::call::cdr::CdrRow;
use strowger_model::call::data::Variables;
use strowger_model::conversation::{ConversationRow, read};
use strowger_model::ids::{CallId, ClientName};
use strowger_model::outbound::contact::{Contact, ContactOutcome, LeadProgress};
use strowger_model::outbound::dnc_outcome::means_dnc;
use strowger_model::outbound::lead::LeadClosure;
use strowger_model::outbound::person::Person;
use strowger_model::outbound::personalisation::address_key;
use strowger_model::outbound::task::{Task, TaskState, read_task};
use strowger_model::ports::Rows;
use strowger_model::site::{Retry, Site};

use crate::Engine;

/// What an outcome does to a lead.
#[derive(Clone, Copy)]
enum Effect {
    Convert,
    Close,
    /// Postpones the next attempt by this many ms.
    Postpone(u64),
}

impl Engine {
    /// Applies the current outcomes of an ended call that no campaign placed.
    pub(crate) fn apply_call_outcomes(&mut self, rows: &mut dyn Rows, cdr: &CdrRow) -> Option<()> {
        let site = self.site(&cdr.tenant).filter(|_| self.has_level(4) && cdr.task.is_none())?.clone();
        let contact = Contact::from_cdr(&site, cdr);
        // After a transfer to another client's queue, each agent's outcome is for their own client.
        let mut by_client: Vec<(Contact<'_>, Vec<&str>)> = Vec::new();
        for outcome in cdr.final_outcomes() {
            let queue = outcome.owner().and_then(|agent| cdr.attribution().queue_of(agent)).or(contact.queue);
            let client = queue.and_then(|queue| site.client_of_queue(queue)).or(contact.client);
            match by_client.iter_mut().find(|(other, _)| other.client == client) {
                Some((_, names)) => names.push(&outcome.name),
                None => by_client.push((Contact { client, queue, ..contact.clone() }, vec![&outcome.name])),
            }
        }
        let dnc_list = self.dnc_list_of_call(rows, &cdr.tenant, cdr.call);
        for (contact, names) in by_client {
            self.apply_outcomes(rows, &site, &contact, &names, (dnc_list.as_ref(), Some(cdr.call)));
        }
        Some(())
    }

    pub(crate) fn apply_conversation_outcome(
        &mut self,
        rows: &mut dyn Rows,
        site: &Site,
        row: &ConversationRow,
        name: &str,
    ) {
        let (address, client) = (&row.party.address, site.client_of_queue(&row.queue));
        let contact = Contact {
            id: row.id.0,
            started_at: row.started_at,
            client,
            queue: Some(&row.queue),
            agent: row.assignee(),
            number: read::phone_number(address).or_else(|| address_key(address)),
            customer: row.customer.as_ref(),
            dialled: None,
            chosen: None,
        };
        if self.has_level(4) {
            self.apply_outcomes(rows, site, &contact, &[name], (site.dnc_list(client), None));
        }
    }

    fn apply_outcomes(
        &mut self,
        rows: &mut dyn Rows,
        site: &Site,
        contact: &Contact<'_>,
        names: &[&str],
        (dnc_list, call): (Option<&ClientName>, Option<CallId>),
    ) {
        let leads = contact.leads(rows, site, &self.ownership_history(&site.tenant));
        let opt_out = names.iter().find(|name| {
            let mut rules =
                leads.iter().filter_map(|lead| site.campaign(&lead.campaign)?.retry_or_dnc(name)).peekable();
            if rules.peek().is_none() { means_dnc(name) } else { rules.any(|rule| rule == Retry::Never) }
        });
        let chosen = leads.iter().find_map(|lead| Some((lead.id, effect_on(site, lead, names)?)));
        for before in &leads {
            let mut task = before.clone();
            let earlier = task.contact_outcome.as_ref().filter(|earlier| earlier.contact == contact.id);
            let effect = chosen.filter(|(id, _)| *id == task.id).map(|(_, effect)| effect);
            if earlier.map(|earlier| earlier.name.as_str()) == effect.map(|(name, _)| name) {
                continue;
            }
            if earlier.is_some() {
                revert(&mut task);
            }
            if let Some(effect) = effect {
                self.apply_effect(&mut task, contact, effect);
            }
            let kind = if before.is_waiting() && !task.state.is_open() { "task.done" } else { "task.updated" };
            self.task_event(kind, &task, call);
            self.write_task(rows, Some(before), task);
            if read_task(rows, &site.tenant, before.id).is_some_and(|task| task.is_last) {
                self.cancel_unanswered_call(before);
            }
        }
        if let Some(name) = opt_out {
            let person = Person::of_number(rows, site, contact.client, (contact.number, contact.customer));
            self.list_person(rows, (&site.tenant, dnc_list), (person, contact.number), ((*name).to_owned(), call));
        }
    }

    fn apply_effect(&self, task: &mut Task, contact: &Contact<'_>, (name, effect): (&str, Effect)) {
        let before = LeadProgress {
            is_open: task.state.is_open(),
            is_last: task.is_last,
            is_reached: task.is_reached,
            is_converted: task.contact_outcome.as_ref().is_some_and(|earlier| earlier.is_conversion),
            closed: task.lead.closed,
            due: task.due,
        };
        let is_conversion = before.is_converted || matches!(effect, Effect::Convert);
        task.contact_outcome =
            Some(Box::new(ContactOutcome { contact: contact.id, name: name.to_owned(), is_conversion, before }));
        task.is_reached = true;
        // As in a campaign call, a time that was agreed in this contact overrides the outcome's rule.
        if task.agreed_callback.is_some() && task.agreed_at >= Some(contact.started_at) {
            return;
        }
        match effect {
            Effect::Postpone(ms) if task.is_waiting() => task.reschedule(self.state.meta.now.plus(ms)),
            Effect::Postpone(_) => {}
            Effect::Convert | Effect::Close => {
                (task.is_last, task.lead.closed) = (true, Some(LeadClosure::OtherContact));
                task.note = format!("closed by the outcome \"{name}\" of another contact");
                if task.is_waiting() {
                    task.state = TaskState::Done;
                }
            }
        }
    }
}

/// The outcome that acts on a lead: a conversion, or else the latest one with a retry rule.
fn effect_on<'n>(site: &Site, lead: &Task, names: &[&'n str]) -> Option<(&'n str, Effect)> {
    let spec = site.campaign(&lead.campaign)?;
    let sale = names.iter().rfind(|name| spec.content.meets_goal([**name].into_iter(), &Variables::new()));
    sale.map(|name| (*name, Effect::Convert)).or_else(|| {
        names.iter().rev().find_map(|name| match spec.retry_after(name)? {
            Retry::Done => Some((*name, Effect::Close)),
            Retry::After(ms) => Some((*name, Effect::Postpone(ms))),
            Retry::Never => None,
        })
    })
}

/// Reverts a lead's contact outcome. A file status or an opt-out that has closed the lead since then stays in force.
fn revert(task: &mut Task) {
    let Some(mut outcome) = task.contact_outcome.take() else {
        return;
    };
    let before = outcome.before;
    task.is_reached = before.is_reached || task.attempts.last().is_some_and(|attempt| attempt.call.0 > outcome.contact);
    if task.lead.closed == Some(LeadClosure::OtherContact) {
        (task.is_last, task.lead.closed) = (before.is_last, before.closed);
        task.note.clear();
        if before.is_open && !before.is_last && task.state == TaskState::Done {
            task.state = if task.attempts.is_empty() { TaskState::Due } else { TaskState::Retry };
        }
    }
    if task.is_waiting() && task.agreed_callback.is_none() {
        task.due = before.due;
    }
    if before.is_converted {
        (outcome.contact, outcome.is_conversion) = (0, true);
        task.contact_outcome = Some(outcome);
    }
}

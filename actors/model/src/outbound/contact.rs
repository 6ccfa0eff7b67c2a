//! Contacts that no campaign initiated (returned calls, manual calls and conversations), and the leads they concern.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

use crate::call::LegRow;
use crate::call::cdr::CdrRow;
use crate::crm::Direction;
use crate::ids::{AgentId, ClientName, CustomerId, QueueName};
use crate::number::E164;
use crate::outbound::lead::LeadClosure;
use crate::outbound::person::Person;
use crate::outbound::task::Task;
use crate::ports::RowsRead;
use crate::security::ownership::OwnershipHistory;
use crate::site::Site;
use crate::time::TimeMs;

/// The call variable that says which of a household's leads a call is about: its task ID or external ID.
pub const LEAD_VARIABLE: &str = "lead";

#[derive(Clone, Debug)]
pub struct Contact<'a> {
    /// The id of the call or conversation.
    pub id: u64,
    pub started_at: TimeMs,
    pub client: Option<&'a ClientName>,
    pub queue: Option<&'a QueueName>,
    pub agent: Option<&'a AgentId>,
    /// The other party's number, or the key of their e-mail address.
    pub number: Option<E164>,
    pub customer: Option<&'a CustomerId>,
    /// The number that an inbound caller dialled.
    pub dialled: Option<E164>,
    /// The value of [`LEAD_VARIABLE`].
    pub chosen: Option<&'a str>,
}

/// The outcome of such a contact, stored on the lead that it acted on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContactOutcome {
    /// The id of the call or conversation.
    pub contact: u64,
    pub name: String,
    /// This contact or an earlier one was a conversion.
    pub is_conversion: bool,
    /// What a corrected outcome restores.
    pub before: LeadProgress,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeadProgress {
    pub is_open: bool,
    pub is_last: bool,
    pub is_reached: bool,
    pub is_converted: bool,
    pub closed: Option<LeadClosure>,
    pub due: TimeMs,
}

impl<'a> Contact<'a> {
    pub fn from_cdr(site: &Site, cdr: &'a CdrRow) -> Self {
        let is_inbound = cdr.direction == Direction::In;
        let callee = cdr.legs.iter().find(|leg| leg.is_external_party()).and_then(dialled_number);
        let number = if is_inbound || cdr.callback.is_some() { Some(cdr.from.as_str()) } else { callee };
        Self {
            id: cdr.call.0,
            started_at: cdr.started_at,
            client: cdr.client.as_ref(),
            queue: cdr.queue.as_ref(),
            agent: cdr.agent.as_ref(),
            number: number.filter(|_| !cdr.is_erased).and_then(|number| site.external_number(number)),
            customer: cdr.customer.as_ref(),
            dialled: site.external_number(&cdr.to).filter(|_| is_inbound),
            chosen: cdr.data.get(LEAD_VARIABLE).map(String::as_str),
        }
    }

    /// The person's leads that this contact may concern, the likeliest first.
    pub fn leads(&self, rows: &(impl RowsRead + ?Sized), site: &Site, history: &OwnershipHistory) -> Vec<Task> {
        let mut leads = Person::of_number(rows, site, self.client, (self.number, self.customer)).tasks;
        // A case's callback ends with its case, and a follow-up that was agreed in this contact must survive it.
        leads.retain(|task| {
            task.case.is_none()
                && task.id.0 < self.id
                && history.is_current_campaign(&task.campaign, task.id.0)
                && self.is_served_by(site, task)
        });
        // Without a client, the contact cannot tell whose lead is meant if several clients have one.
        if leads.windows(2).any(|pair| pair[0].client(site) != pair[1].client(site)) {
            leads.retain(|task| task.client(site).is_none());
        }
        leads.sort_by_cached_key(|task| {
            let spec = site.campaign(&task.campaign);
            Reverse((
                self.chosen.is_some_and(|id| id == task.id.to_string() || id == task.lead.external_id),
                task.contact_outcome.as_ref().is_some_and(|outcome| outcome.contact == self.id),
                task.state.is_open(),
                self.customer.is_some() && task.customer.as_ref() == self.customer,
                spec.zip(self.dialled).is_some_and(|(spec, dialled)| spec.presents(site, dialled)),
                self.queue.is_some() && spec.and_then(|spec| spec.queue.as_ref()) == self.queue,
                task.attempts.last().map(|attempt| attempt.call),
                Reverse(task.id),
            ))
        });
        leads
    }

    /// True if the lead is the client's, or else if the contact's agent works its campaign.
    fn is_served_by(&self, site: &Site, task: &Task) -> bool {
        let agent = self.agent.and_then(|id| site.agents.get_key_value(id));
        site.campaign(&task.campaign).is_some_and(|spec| {
            task.client(site) == self.client || agent.is_some_and(|(id, agent)| spec.admits_agent(id, agent))
        })
    }
}

fn dialled_number(leg: &LegRow) -> Option<&str> {
    leg.role.trunk().map(|(_, number)| number)
}

impl Site {
    /// A number as a carrier sends or receives it, in E.164. `None` for an extension or a name.
    pub fn external_number(&self, number: &str) -> Option<E164> {
        E164::from_digits(self.normalize_number(number).strip_prefix('+')?)
    }
}

impl Task {
    /// The outcome that decided its state: that of the contact that closed it, or else of its last attempt.
    pub fn final_outcome(&self) -> Option<&str> {
        let contact = self.contact_outcome.as_ref().filter(|_| self.lead.closed == Some(LeadClosure::OtherContact));
        contact.map(|outcome| outcome.name.as_str()).or(self.outcome())
    }
}

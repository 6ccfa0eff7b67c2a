//! Resolves numbers, e-mail addresses, leads and customers to a person, within one client.
//!
//! The contact gate, opt-outs and outcomes all use [`Person`], so they agree on whose numbers belong together.

use std::collections::{BTreeMap, BTreeSet};

use crate::crm::Customer;
use crate::crm::customer::{customers_by_number, read_customer};
use crate::ids::{ClientName, CustomerId};
use crate::limits;
use crate::number::E164;
use crate::outbound::task::{OptOut, Task, dnc_entry, keys, tasks_by_index};
use crate::ports::RowsRead;
use crate::site::Site;

/// What is known about the other party of a contact.
#[derive(Clone, Debug, Default)]
pub struct Identifiers<'a> {
    /// Only this client's data is considered; `None` considers all.
    pub client: Option<&'a ClientName>,
    /// Phone numbers and e-mail address keys, the primary first.
    pub numbers: Vec<E164>,
    pub customer: Option<&'a CustomerId>,
    /// The hash of their full name, which tells the members of a household apart.
    pub name_hash: Option<u64>,
    /// The hash of the client's own ID for them. Files reuse IDs, so it counts only together with the name.
    pub id_hash: Option<u64>,
}

#[derive(Debug)]
pub struct Person {
    pub customer: Option<CustomerId>,
    /// The given numbers, and those of the customer and of the person's leads.
    pub numbers: BTreeSet<E164>,
    /// The client's tasks that share a number, the account or the customer, oldest first. They include the rest of the household.
    pub tasks: Vec<Task>,
}

impl Person {
    /// Follows links for one step only, so that a shared switchboard number cannot chain unrelated people together.
    pub fn resolve(rows: &(impl RowsRead + ?Sized), site: &Site, known: Identifiers<'_>) -> Self {
        let tenant = &site.tenant;
        let named = known.customer.and_then(|id| read_customer(rows, tenant, id));
        let mut customers = Vec::from_iter(named.filter(|customer| customer.is_visible_to(known.client)));
        if customers.is_empty() {
            customers
                .extend(known.numbers.iter().filter_map(|number| sole_customer(rows, site, known.client, *number)));
        }
        let mut numbers = BTreeSet::from_iter(known.numbers);
        numbers.extend(customers.iter().flat_map(|customer| &customer.profile.numbers));
        let customer = customers.into_iter().next().map(|customer| customer.profile.id);
        let by_number = numbers.iter().map(|number| keys::by_number(tenant, *number));
        let read = |prefix: Vec<u8>| tasks_by_index(rows, tenant, (&prefix, None), limits::TASKS_SCANNED_PER_CONTACT);
        let by_account = known.id_hash.filter(|_| known.name_hash.is_some()).into_iter().flat_map(|hash| {
            let own = site.records.campaigns.iter().filter(|(_, spec)| site.client_of_campaign(spec) == known.client);
            own.map(move |(campaign, _)| keys::by_external_id(tenant, campaign, hash))
        });
        let tasks: BTreeMap<_, _> = by_number
            .chain(customer.iter().map(|id| keys::by_customer(tenant, id)))
            .flat_map(read)
            .chain(by_account.flat_map(read).filter(|task| task.lead.full_name_hash() == known.name_hash))
            .filter(|task| known.client.is_none() || task.client(site) == known.client)
            .map(|task| (task.id, task))
            .collect();
        let is_somebody_else = |task: &Task| match task.customer.as_ref().zip(customer.as_ref()) {
            Some((theirs, ours)) if theirs != ours => true,
            _ => known.name_hash.zip(task.lead.full_name_hash()).is_some_and(|(ours, theirs)| ours != theirs),
        };
        numbers.extend(tasks.values().filter(|task| !is_somebody_else(task)).flat_map(Task::known_numbers));
        Self { customer, numbers, tasks: tasks.into_values().collect() }
    }

    pub fn of_task(rows: &(impl RowsRead + ?Sized), site: &Site, task: &Task) -> Self {
        let known = Identifiers {
            client: task.client(site),
            numbers: task.known_numbers(),
            customer: task.customer.as_ref(),
            name_hash: task.lead.full_name_hash(),
            id_hash: task.lead.id_hash,
        };
        Self::resolve(rows, site, known)
    }

    pub fn of_number(
        rows: &(impl RowsRead + ?Sized),
        site: &Site,
        client: Option<&ClientName>,
        (number, customer): (Option<E164>, Option<&CustomerId>),
    ) -> Self {
        Self::resolve(
            rows,
            site,
            Identifiers { client, numbers: Vec::from_iter(number), customer, ..Default::default() },
        )
    }

    /// The entry in the global or the client's DNC list that forbids contacting this person.
    pub fn dnc_entry(
        &self,
        rows: &(impl RowsRead + ?Sized),
        site: &Site,
        client: Option<&ClientName>,
    ) -> Option<OptOut> {
        self.numbers.iter().find_map(|number| dnc_entry(rows, &site.tenant, client, *number))
    }
}

/// The customer at a number, unless several share it. The client's own customers take precedence over shared ones.
fn sole_customer(
    rows: &(impl RowsRead + ?Sized),
    site: &Site,
    client: Option<&ClientName>,
    number: E164,
) -> Option<Customer> {
    let mut found = customers_by_number(rows, &site.tenant, number);
    found.retain(|customer| customer.is_visible_to(client));
    if client.is_some() && found.iter().any(|customer| customer.profile.client.is_some()) {
        found.retain(|customer| customer.profile.client.is_some());
    }
    found.pop().filter(|_| found.is_empty())
}

impl Task {
    /// The client of its campaign.
    pub fn client<'s>(&self, site: &'s Site) -> Option<&'s ClientName> {
        site.client_of_campaign(site.campaign(&self.campaign)?)
    }
}

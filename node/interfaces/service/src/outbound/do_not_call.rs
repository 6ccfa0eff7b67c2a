//! Puts the numbers of customers with a do-not-call field on the DNC list. Clearing the field removes nothing.

use strowger_formats::table::crm::forbids_calls;
use strowger_model::command::{CrmChange, NewOptOut, TaskChange};
use strowger_model::crm::Profile;
use strowger_model::crm::customer::read_customer;
use strowger_model::ids::{ClientName, TenantId};
use strowger_model::limits::OPT_OUTS_PER_COMMAND;
use strowger_model::number::E164;
use strowger_model::outbound::person::Person;
use strowger_model::outbound::task::read_opt_out;
use strowger_model::ports::RowsRead;
pub use strowger_state::crm::CUSTOMER_DNC_REASON;

/// The numbers to add to the DNC list before this profile is written, including those already stored for the customer.
/// Numbers listed only by an import or an SMS opt-out are added again, so that they stay listed if the import is undone
/// or the customer texts START.
pub fn unlisted_numbers(rows: &dyn RowsRead, tenant: &TenantId, profile: &Profile) -> Vec<E164> {
    if !forbids_calls(&profile.fields) {
        return Vec::new();
    }
    let stored = read_customer(rows, tenant, &profile.id).map(|customer| customer.profile.numbers);
    let numbers = profile.numbers.iter().copied().chain(stored.unwrap_or_default());
    numbers
        .filter(|number| {
            read_opt_out(rows, tenant, *number).is_none_or(|entry| entry.is_from_import() || entry.is_from_sms())
        })
        .collect()
}

/// The command that adds entries to a client's list, or to the global one.
pub fn add_command(client: Option<ClientName>, entries: Vec<NewOptOut>) -> TaskChange {
    match client {
        Some(client) => TaskChange::ClientOptOut { client, entries },
        None => TaskChange::OptOut(entries),
    }
}

/// The commands that add these numbers to the global list.
pub fn global_list_changes(numbers: &[E164], reason: &str) -> Vec<CrmChange> {
    list_changes(None, numbers, reason)
}

/// The commands that add these numbers to a client's list, or to the global one.
pub fn list_changes(client: Option<&ClientName>, numbers: &[E164], reason: &str) -> Vec<CrmChange> {
    let entry = |number: &E164| NewOptOut { number: *number, reason: reason.to_owned(), call: None };
    let parts = numbers.chunks(OPT_OUTS_PER_COMMAND);
    parts.map(|part| CrmChange::Task(add_command(client.cloned(), part.iter().map(entry).collect()))).collect()
}

/// True if a manual call reaches a person on the global DNC list, or on that of the call's client. A call without a
/// client is checked against the lists of all clients that its agent serves.
pub(crate) fn is_listed_for_agent(
    rows: &dyn strowger_model::ports::RowsRead,
    site: &strowger_model::site::Site,
    (client, agent): (Option<&ClientName>, Option<&strowger_model::ids::AgentId>),
    number: E164,
) -> bool {
    let agent = agent.filter(|_| client.is_none());
    let queues = agent.and_then(|agent| site.agents.get(agent)).into_iter().flat_map(|spec| &spec.queues);
    let campaigns = agent.into_iter().flat_map(|agent| site.campaigns_of(agent));
    let served =
        queues.map(|queue| site.client_of_queue(queue)).chain(campaigns.map(|(_, spec)| site.client_of_campaign(spec)));
    let clients: std::collections::BTreeSet<_> = served.chain([client]).collect();
    clients.into_iter().any(|client| {
        Person::of_number(rows, site, client, (Some(number), None)).dnc_entry(rows, site, client).is_some()
    })
}

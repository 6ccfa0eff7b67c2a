//! The lead of a call: its columns on the desktop, in the agent script and in the screen pop URL.
//!
//! Values are masked here, because the response filter recognises neither names nor URL-escaped numbers.

use strowger_api as api;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, CallId, ClientName, CustomerId, QueueName};
use strowger_model::number::{DIGITS_MIN, E164};
use strowger_model::outbound::contact::{Contact, LEAD_VARIABLE};
use strowger_model::outbound::lead::{Lead, is_heading};
use strowger_model::outbound::list::LeadList;
use strowger_model::outbound::task::{CallTask, Task, keys, read_task};
use strowger_model::ports::{FEATURE_LEVEL, RowsRead, Table};
use strowger_model::security::ownership::OwnershipHistory;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::masking::{HIDDEN, Mask};
use strowger_site::screen_pop_url::LEAD_NAMES;

use crate::outbound::do_not_call::is_listed_for_agent;
use crate::security::access_scope::AccessScope;

/// Adds the campaign lead to a desk, whose script must already be set. Returns the masked lead, for use in the screen
/// pop URL.
pub(super) fn add_to_desk(
    rows: &dyn RowsRead,
    desk: &mut api::Desk,
    site: &Site,
    (scope, mask): (&AccessScope, &Mask),
    call: &CallTask,
) -> Option<Lead> {
    let spec = site.campaign(&call.campaign)?;
    let client = site.client_of_campaign(spec);
    let matches_client =
        scope.login_client().is_none_or(|login_client| client.is_none_or(|client| client == login_client));
    if !matches_client || call.agent.as_str() != desk.agent && !serves_client(desk, site, client) {
        return None;
    }
    let mut task = read_task(rows, &site.tenant, call.id)?;
    if matches!(scope, AccessScope::Queues(..) | AccessScope::Client(_)) && !scope.can_view_task(site, &task) {
        return None;
    }
    let fields = &spec.content.fields;
    for (name, value) in spec.content.task_variables(rows, &task, FEATURE_LEVEL) {
        if fields.contains(&name) && task.lead.variable(&name).is_none() {
            task.lead.columns.push((name, value));
        }
    }
    let has_details = !task.lead.name.is_empty() || !task.lead.columns.is_empty() || !task.lead.external_id.is_empty();
    if let Some(customer) =
        desk.screen_pop.as_ref().and_then(|pop| pop.customer.as_ref()).filter(|_| task.lead.name.is_empty())
    {
        task.lead.name.clone_from(&customer.name);
    }
    let mut lead = masked(&task, mask);
    lead.columns.sort_by_cached_key(|(heading, _)| {
        fields.iter().position(|name| is_heading(heading, name)).unwrap_or(usize::MAX)
    });
    if let Some(script) = &mut desk.script {
        let list = lead.list.and_then(|id| rows.get(Table::LeadList, &keys::list(&site.tenant, &task.campaign, id)));
        let list = list.and_then(|row| decode_row::<LeadList>(&row));
        let mut headings = list.map(|list| list.columns).unwrap_or_default();
        headings.extend(fields.iter().cloned().chain(LEAD_NAMES.map(str::to_owned)));
        for step in &mut script.steps {
            step.say = personalise(&step.say, &lead, &headings);
        }
    }
    if desk.tasks.task.is_some() {
        let queue_url = || site.queues.get(site.queue_of_campaign(&call.campaign)?)?.pop.clone();
        desk.pop_url = spec
            .pop
            .clone()
            .or(desk.pop_url.take())
            .or_else(queue_url)
            .or_else(|| site.clients.get(client?)?.pop.clone());
    }
    desk.tasks.lead = has_details.then(|| render(&lead));
    if has_details && !lead.name.is_empty() {
        identify_callee(desk, call);
    }
    Some(lead)
}

/// In a returned or manual call, shows the lead that a sale would close, and warns if a callee is on the DNC list.
pub(super) fn add_open_lead(
    rows: &dyn RowsRead,
    desk: &mut api::Desk,
    (site, history): (&Site, &OwnershipHistory),
    (scope, mask): (&AccessScope, &Mask),
    (number, customer): (Option<E164>, Option<&CustomerId>),
) -> Option<()> {
    let (call, agent) = (desk.call.as_ref()?, AgentId::from(desk.agent.as_str()));
    let queue = call.queue.as_deref().map(QueueName::from);
    let billed = call.client.as_ref().map(|client| ClientName::from(client.name.as_str()));
    let client =
        queue.as_ref().and_then(|queue| site.client_of_queue(queue)).or(billed.as_ref()).or(scope.login_client());
    let is_manual = call.direction == "out" && queue.is_none();
    desk.tasks.dnc =
        is_manual && number.is_some_and(|number| is_listed_for_agent(rows, site, (client, Some(&agent)), number));
    let contact = Contact {
        id: call.id.as_str().parse::<CallId>().ok()?.0,
        started_at: TimeMs::default(),
        client,
        queue: queue.as_ref(),
        agent: Some(&agent),
        number,
        customer,
        dialled: site.external_number(&call.to).filter(|_| !is_manual),
        chosen: call.call_data.get(LEAD_VARIABLE).map(String::as_str),
    };
    let is_current = |task: &Task| {
        task.state.is_open() || task.contact_outcome.as_ref().is_some_and(|last| last.contact == contact.id)
    };
    let is_foreign = |task: &Task| {
        scope.login_client().is_some_and(|own| task.client(site).is_some_and(|client| client != own))
            || matches!(scope, AccessScope::Queues(..) | AccessScope::Client(_)) && !scope.can_view_task(site, task)
    };
    let mut leads = contact.leads(rows, site, history);
    let task = leads.first().filter(|task| is_current(task) && !is_foreign(task))?.clone();
    let title = &site.campaign(&task.campaign)?.title;
    leads.retain(|task| is_current(task) && !is_foreign(task));
    leads.sort_by_key(|task| task.id);
    let choices = leads.iter().filter(|_| leads.len() > 1).map(|other| {
        let lead = masked(other, mask);
        let (name, external_id) = (lead.variable("name"), lead.variable("external_id"));
        api::DeskLeadChoice { task: other.id.to_string(), name, external_id, selected: other.id == task.id }
    });
    desk.tasks.choices = choices.collect();
    desk.tasks.open_in = Some(if title.is_empty() { task.campaign.to_string() } else { title.clone() });
    desk.tasks.lead = Some(render(&masked(&task, mask)));
    Some(())
}

fn render(lead: &Lead) -> api::DeskCampaignLead {
    let columns = lead.columns.iter().cloned().map(|(title, value)| api::DeskField { title, value, link: None });
    api::DeskCampaignLead {
        name: lead.variable("name"),
        external_id: lead.variable("external_id"),
        columns: columns.collect(),
    }
}

/// For a lead with a name, drops the name prompt, and after a transfer shows the lead's number instead of the
/// colleague's.
fn identify_callee(desk: &mut api::Desk, task: &CallTask) {
    if let Some(call) = desk.call.as_mut().filter(|call| call.direction == "in") {
        call.from = task.number.to_string();
    }
    if let Some(pop) = desk.screen_pop.as_mut().filter(|pop| pop.customer.is_none()) {
        pop.segmentation.missing.clear();
        desk.available_commands.retain(|command| command != "key_field");
    }
}

/// False if a transfer has taken the call to another client's queue, or to an agent who serves only other clients.
fn serves_client(desk: &api::Desk, site: &Site, client: Option<&ClientName>) -> bool {
    let is_allowed = |queue: &QueueName| site.client_of_queue(queue).is_none_or(|owner| Some(owner) == client);
    if let Some(queue) = desk.call.as_ref().and_then(|call| call.queue.as_deref()) {
        return is_allowed(&queue.into());
    }
    let agent = site.agents.get(&AgentId::from(desk.agent.as_str()));
    agent.is_some_and(|agent| agent.queues.is_empty() || agent.queues.iter().any(is_allowed))
}

fn masked(task: &Task, mask: &Mask) -> Lead {
    let numbers: Vec<String> = task.known_numbers().iter().map(ToString::to_string).collect();
    let mut lead = task.lead.clone();
    let values = lead.columns.iter_mut().map(|(_, value)| value);
    for value in values.chain([&mut lead.name, &mut lead.external_id]).filter(|value| !value.is_empty()) {
        if mask.redacts_names() || mask.redacts_content() {
            HIDDEN.clone_into(value);
        } else if !mask.shows_numbers() {
            *value = mask.redact_text(value).into_owned();
            // The imported file may contain the lead's numbers in a format that the mask does not recognise, such as
            // 212.555.0101.
            let digits: String = value.chars().filter(char::is_ascii_digit).collect();
            let occurs = |number: &&String| digits.contains(&number[number.len().saturating_sub(DIGITS_MIN)..]);
            if let Some(number) = numbers.iter().find(occurs) {
                *value = mask.redact_text(number).into_owned();
            }
        }
    }
    lead
}

/// Replaces each `{column}` placeholder with the lead's value, in a single pass. An empty cell becomes an empty string;
/// a placeholder that names no column is left unchanged.
fn personalise(text: &str, lead: &Lead, headings: &[String]) -> String {
    let mut pieces = text.split('{');
    let mut result = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let replaced = piece.split_once('}').and_then(|(name, rest)| {
            let blank = || headings.iter().any(|heading| is_heading(heading, name)).then(String::new);
            Some(lead.variable(name).or_else(blank)? + rest)
        });
        result.push_str(&replaced.unwrap_or_else(|| format!("{{{piece}")));
    }
    result
}

//! The screen pop of a digital conversation, with the agent's choices of outcome, case type and transfer target.

use strowger_api as api;
use strowger_model::conversation::ConversationRow;
use strowger_model::crm::case::{CaseList, read_case};
use strowger_model::crm::merge::canonical_id;
use strowger_model::ids::CustomerId;
use strowger_model::ports::RowsRead;
use strowger_model::site::{OutcomeRule, Site};
use strowger_platform::masking::Mask;
use strowger_site::record_kind::to_api_kind;
use strowger_site::screen_pop_url;
use strowger_state::State;

use super::agent_scripts::conversation_script;
use super::customer_card::customer_screen_pop;
use super::records_of_customer;
use crate::desktop::colleagues;
use crate::view::acd::agent_name;
use crate::view::count;
use crate::view::crm::cases::{listed_case, open_cases};

/// The transfer targets of a conversation: the queues that may serve its client, and their agents who handle its
/// channel. For a live chat, only signed-in agents are listed.
pub fn targets(state: &State, site: &Site, row: &ConversationRow) -> Vec<api::DeskDestination> {
    let queues = site
        .queues
        .keys()
        .filter(|queue| site.client_of_queue(queue).is_none_or(|owner| Some(owner) == row.client.as_ref()));
    let queues: Vec<_> = queues.collect();
    let agents = state.agents.values().filter(|agent| {
        let spec = site.agents.get(&agent.id);
        (agent.signed_in || state.has_level(3) && !row.is_live_chat())
            && row.assignee() != Some(&agent.id)
            && (row.offline || state.has_inbox_for(agent, row.medium()))
            && spec.is_some_and(|spec| spec.capacity_for(row.medium()) > 0)
            && agent.queues(spec).any(|queue| queues.contains(&queue))
    });
    let agents = agents.map(|agent| api::DeskDestination {
        kind: "agent".to_owned(),
        name: agent_name(site, &agent.id).unwrap_or_else(|| agent.id.to_string()),
        to: agent.id.to_string(),
        presence: Some(
            match site.agents.get(&agent.id) {
                _ if !agent.signed_in => "signed_out",
                _ if agent.paused.is_some() || agent.inbox.away => "paused",
                Some(spec) if agent.inbox.load(row.medium()) >= spec.capacity_for(row.medium()) => "full",
                _ if state.current_call_of(agent).is_some() => "talking",
                _ => "ready",
            }
            .to_owned(),
        ),
        ..api::DeskDestination::default()
    });
    let entries = queues.iter().map(|&name| api::DeskDestination {
        kind: "queue".to_owned(),
        name: name.to_string(),
        to: name.to_string(),
        waiting: Some(count(state.conversations_waiting(&(site.tenant.clone(), name.clone()), row.medium()))),
        ..api::DeskDestination::default()
    });
    entries.chain(agents).collect()
}

/// Builds the screen pop of a conversation, without its transfer targets.
pub fn screen_pop(rows: &dyn RowsRead, site: &Site, row: &ConversationRow, mask: &Mask) -> api::DeskInteraction {
    let (tenant, client) = (&site.tenant, row.client.as_ref());
    let customer = row.customer.clone().map(|id| canonical_id(rows, tenant, id));
    let case = row.case.and_then(|id| read_case(rows, tenant, id));
    // Build a temporary desk without a call, so that `mask_desk` can be reused.
    let mut desk = api::Desk {
        screen_pop: customer_screen_pop(rows, site, customer.as_ref(), &[]),
        cases: case.iter().map(|case| listed_case(rows, site, case)).collect(),
        ..api::Desk::default()
    };
    if let Some((pop, customer)) = desk.screen_pop.as_mut().zip(customer.as_ref()) {
        pop.cases = open_cases(rows, site, CaseList::Customer(customer.clone()), client);
        pop.records = records_of_customer(rows, site, customer, client);
    }
    super::mask_desk(&mut desk, site, mask);
    let mut agent_names = colleagues::names(site, &desk);
    agent_names.extend(row.agents.iter().filter_map(|id| Some((id.to_string(), agent_name(site, id)?))));
    let kinds = site.case_kinds().into_iter();
    let (script, script_answers) = conversation_script(site, row).unzip();
    api::DeskInteraction {
        script,
        script_answers: script_answers.unwrap_or_default(),
        screen_pop: desk.screen_pop,
        case: desk.cases.pop(),
        client: super::client(site, client),
        pop_url: pop_url(site, row, customer.as_ref(), mask),
        case_kinds: kinds.map(|(name, spec)| to_api_kind(name.as_str(), &spec.title, &spec.fields)).collect(),
        outcomes: site.outcomes_for(site.client_of_queue(&row.queue)).cloned().collect(),
        outcome_required: site.queues.get(&row.queue).is_some_and(|queue| queue.outcome == OutcomeRule::Required),
        targets: Vec::new(),
        agent_names,
    }
}

fn pop_url(site: &Site, row: &ConversationRow, customer: Option<&CustomerId>, mask: &Mask) -> Option<String> {
    let template = site.queues.get(&row.queue)?.pop.as_ref()?;
    let crm = site.crm_of(Some(&row.queue), row.client.as_ref()).map(|(name, _)| name);
    let address = &row.party.address;
    Some(screen_pop_url::expand(template, |name| match name {
        "number" if address.starts_with('+') => Some(mask.redact_text(address).into_owned()),
        "call" => Some(row.id.to_string()),
        "queue" => Some(row.queue.to_string()),
        "agent" => row.assignee().or(row.owner_id()).map(ToString::to_string),
        "customer" => site.external_id(crm, customer?).map(str::to_owned),
        _ => None,
    }))
}

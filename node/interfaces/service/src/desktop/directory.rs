//! The directory of transfer and dial targets, with presence.

use std::collections::BTreeMap;

use strowger_api::{DeskDestination, DeskDirectory};
use strowger_model::acd::agent::{AgentActivity, AgentRow, AgentState};
use strowger_model::ids::{AgentId, ClientName, Extension, QueueName};
use strowger_model::site::{NumberSpec, Script, Site, Target};
use strowger_state::State;
use strowger_state::pbx::presence::ExtensionState;
use unicode_normalization::char::is_combining_mark;

use crate::crm::name_search::fold;
use crate::limits;
use crate::security::access_scope::{AccessScope, ScopedResource};
use crate::view::acd::agent_name;

/// The targets whose name or number contains every word of `query`, without the agent's own phone. A login that
/// belongs to a client gets only that client's targets.
pub fn search(
    state: &State,
    site: &Site,
    (agent, client): (&AgentId, Option<&ClientName>),
    query: &str,
) -> DeskDirectory {
    let words: Vec<String> = query.split_whitespace().map(folded).collect();
    let exact = folded(query.trim());
    let ready = ready_agents(state, site);
    let mut entries = extension_entries(state, site, agent);
    entries.extend(site.queues.keys().filter_map(|name| queue_entry(state, site, name, &ready)));
    entries.extend(service_entries(state, site));
    if let Some(client) = client {
        let scope = AccessScope::for_client(state, client);
        entries.retain(|entry| match entry.kind.as_str() {
            "queue" => scope.can_view(state, ScopedResource::Queue(&entry.name)),
            "agent" | "extension" => scope.can_view(state, ScopedResource::Extension(&entry.to)),
            _ => site.client_of_number(&entry.to) == Some(client),
        });
    }
    if !words.is_empty() {
        entries.retain(|entry| {
            let text = folded(&format!("{} {}", entry.name, entry.to));
            words.iter().all(|word| text.contains(word.as_str()))
        });
    }
    entries.sort_by_cached_key(|entry| {
        let name = folded(&entry.name);
        (entry.to != exact && name != exact, rank(entry), name)
    });
    let total = u64::try_from(entries.len()).unwrap_or(u64::MAX);
    entries.truncate(limits::DIRECTORY_ENTRIES);
    DeskDirectory { entries, total }
}

/// Folds case and strips accents.
fn folded(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let chars = text.chars().flat_map(fold);
    chars.filter(|c| !is_combining_mark(*c)).collect()
}

/// Targets that are likely to answer come first.
fn rank(entry: &DeskDestination) -> u8 {
    match entry.presence.as_deref() {
        None if entry.kind == "queue" => 0,
        Some("ready") => 1,
        Some("available") => 2,
        None => 4,
        Some("offline" | "no_phone" | "closed") => 5,
        Some(_) => 3,
    }
}

/// Every extension, listed under the name of the agent who is signed in there.
fn extension_entries(state: &State, site: &Site, requester: &AgentId) -> Vec<DeskDestination> {
    let signed_in = state.agents.values().filter(|row| row.signed_in);
    let seats: BTreeMap<&Extension, &AgentRow> =
        signed_in.filter_map(|row| Some((row.extension.as_ref()?, row))).collect();
    let mut entries = Vec::with_capacity(site.extensions.len() + site.queues.len());
    for (number, spec) in &site.extensions {
        let agent = seats.get(number).copied();
        if agent.is_some_and(|agent| agent.id == *requester) {
            continue;
        }
        let name = match agent {
            Some(agent) => agent_name(site, &agent.id).unwrap_or_else(|| agent.id.to_string()),
            None => spec.name.clone().unwrap_or_else(|| number.to_string()),
        };
        entries.push(DeskDestination {
            kind: agent.map_or("extension", |_| "agent").to_owned(),
            name,
            to: number.to_string(),
            presence: Some(presence(state, site, number, agent).to_owned()),
            ..DeskDestination::default()
        });
    }
    entries
}

fn presence(state: &State, site: &Site, number: &Extension, agent: Option<&AgentRow>) -> &'static str {
    let key = (site.tenant.clone(), number.clone());
    if state.forwarding.get(&key).is_some_and(|row| row.do_not_disturb) {
        return "dnd";
    }
    match (state.activity_of(&key).state(), agent) {
        (ExtensionState::InUse, _) => "talking",
        (ExtensionState::Ringing, _) => "offered",
        (ExtensionState::Idle, Some(agent)) => state.agent_state(agent).as_str(),
        (ExtensionState::Idle, None) if state.is_reachable(&key) => "available",
        (ExtensionState::Idle, None) => "offline",
    }
}

/// The number of Ready agents in each queue, including temporarily assigned ones.
fn ready_agents<'s>(state: &'s State, site: &'s Site) -> BTreeMap<&'s QueueName, u64> {
    let ready = state
        .agents
        .values()
        .filter(|agent| matches!(agent.activity, AgentActivity::Idle))
        .filter(|agent| state.agent_state(agent) == AgentState::Ready);
    let mut counts = BTreeMap::new();
    for queue in ready.flat_map(|agent| agent.staffed_queues(site.agents.get(&agent.id))) {
        *counts.entry(queue).or_default() += 1;
    }
    counts
}

/// The directory entry of a queue. It dials the queue's shortest number, so that the number's business hours apply.
fn queue_entry(
    state: &State,
    site: &Site,
    name: &QueueName,
    ready: &BTreeMap<&QueueName, u64>,
) -> Option<DeskDestination> {
    let target = Target::Queue(name.clone());
    let numbers = site.numbers.iter().filter(|(_, spec)| spec.target == target);
    let (to, presence) = match numbers.min_by_key(|(number, _)| number.len()) {
        Some((number, spec)) => (number.clone(), closed_presence(state, site, spec)),
        None if state.has_level(2) => (format!("queue:{name}"), None),
        None => return None,
    };
    Some(DeskDestination {
        kind: "queue".to_owned(),
        name: name.to_string(),
        to,
        presence,
        waiting: Some(state.waiting_count(&(site.tenant.clone(), name.clone()))),
        ready: Some(ready.get(name).copied().unwrap_or(0)),
    })
}

/// Ring groups, IVRs and conference rooms.
fn service_entries(state: &State, site: &Site) -> Vec<DeskDestination> {
    let entry = |kind: &str, name: &str, to: &str, presence: Option<String>| DeskDestination {
        kind: kind.to_owned(),
        name: name.to_owned(),
        to: to.to_owned(),
        presence,
        ..DeskDestination::default()
    };
    let numbers = site.numbers.iter().filter_map(|(number, spec)| {
        let (kind, name) = match &spec.target {
            Target::Group(name) => ("group", name.as_str()),
            Target::Script(Script::Menu(name)) => ("ivr", name.as_str()),
            Target::Script(Script::Flow(name)) => ("ivr", name.as_str()),
            _ => return None,
        };
        Some(entry(kind, name, number, closed_presence(state, site, spec)))
    });
    let rooms = site.rooms.keys().map(|number| entry("room", number, number, None));
    numbers.chain(rooms).collect()
}

fn closed_presence(state: &State, site: &Site, number: &NumberSpec) -> Option<String> {
    let (hours, _) = number.hours.as_ref()?;
    (!state.is_open(&site.tenant, hours)).then(|| "closed".to_owned())
}

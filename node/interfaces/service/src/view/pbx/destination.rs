//! Describes a caller's treatment at a destination, such as the wait in a queue or the phones of a ring group.

use strowger_model::acd::agent::AgentRow;
use strowger_model::ids::{GroupName, QueueName};
use strowger_model::pbx::dial_plan::{Destination, FeatureCode};
use strowger_model::site::{RingOrder, Site, Target, Treatment};
use strowger_site::range;
use strowger_state::State;

/// What would happen to a caller who arrived now; `None` if the destination is self-explanatory.
pub(crate) fn describe_treatment(state: &State, site: &Site, to: &Destination) -> Option<String> {
    match to {
        Destination::Queue { queue, music, .. } => Some(describe_queue(state, site, queue, music.is_some())),
        Destination::Group(group) => describe_ring_group(state, site, group),
        Destination::Code(FeatureCode::Page(number), by) => {
            let members = state.page_members(&(site.tenant.clone(), by.clone()), number).ok()?;
            Some(format!("pages {}", range::summarize(members.iter().map(strowger_model::ids::Extension::as_str))?))
        }
        Destination::Closed(_) => Some("the caller hears the closed announcement and the call ends".to_owned()),
        Destination::Extension(_)
        | Destination::Trunk { .. }
        | Destination::Emergency { .. }
        | Destination::Code(..)
        | Destination::Script(_)
        | Destination::Parking(_)
        | Destination::Room(_)
        | Destination::Refused(_) => None,
    }
}

/// Describes routing to a target, and notes an unavailable extension.
fn describe_routing(state: &State, site: &Site, target: &Target) -> String {
    let is_unavailable = match target {
        Target::Extension(extension) => {
            let key = (site.tenant.clone(), extension.clone());
            state.extension_rejection(&key).is_some()
        }
        Target::Queue(_) | Target::Group(_) | Target::External(_) | Target::Script(_) => false,
    };
    let caveat = if is_unavailable { ", which is currently unavailable" } else { "" };
    format!("the call is routed to {target}{caveat}")
}

fn describe_queue(state: &State, site: &Site, queue: &QueueName, has_music: bool) -> String {
    let key = (site.tenant.clone(), queue.clone());
    let default = Treatment::default();
    let treatment = site.queues.get(queue).map_or(&default, |spec| &spec.treatment);
    let waiting = state.waiting_count(&key);
    if let Some((max_length, target)) = &treatment.max_length
        && waiting >= u64::from(*max_length)
    {
        let routing = describe_routing(state, site, target);
        return format!("queue full ({waiting} waiting): {routing}");
    }
    let serves = |agent: &&AgentRow| {
        let spec = site.agents.get(&agent.id);
        agent.tenant == site.tenant && agent.joined_queues(spec).any(|joined| joined == queue)
    };
    let mut agents = state.agents.values().filter(serves);
    let unstaffed = if state.staffed_agents(&key).unwrap_or(0) > 0 {
        None
    } else if agents.any(|agent| agent.signed_in) {
        Some("all agents are Not ready")
    } else {
        Some("no agents signed in")
    };
    if let (Some(unstaffed), Some(target)) = (unstaffed, &treatment.unstaffed) {
        return format!("{unstaffed}: {}", describe_routing(state, site, target));
    }
    let waiting_audio = if has_music { "waits with music on hold" } else { "waits in silence" };
    let mut text = unstaffed.map_or_else(String::new, |unstaffed| format!("{unstaffed}: "));
    text.push_str(&format!("the caller {waiting_audio}"));
    let exits = describe_exits(state, site, treatment);
    if exits.is_empty() && unstaffed.is_some() {
        text.push_str(" until an agent is available or the caller hangs up");
    }
    exits.iter().for_each(|exit| text.push_str(&format!("; {exit}")));
    text
}

/// The ways in which a caller can leave a queue before an agent answers.
fn describe_exits(state: &State, site: &Site, treatment: &Treatment) -> Vec<String> {
    let mut exits = Vec::new();
    if let Some((ms, target)) = &treatment.max_wait {
        let routing = describe_routing(state, site, target);
        exits.push(format!("after {} s {routing}", ms / 1_000));
    }
    if let Some((key, target)) = &treatment.exit {
        exits.push(format!("on DTMF {} {}", key.as_char(), describe_routing(state, site, target)));
    }
    if let Some(callback) = &treatment.callback {
        exits.push(format!("DTMF {} requests a callback", callback.key.as_char()));
    }
    exits
}

fn describe_ring_group(state: &State, site: &Site, group: &GroupName) -> Option<String> {
    let spec = site.ring_groups.get(group)?;
    let members = spec.members.iter().filter(|member| {
        let key = (site.tenant.clone(), (*member).clone());
        state.is_member_available(&key, None)
    });
    let mut members = range::collapse(members.map(|member| member.as_str()));
    members.extend(spec.external.iter().map(|(_, number)| format!("outside:{number}")));
    let members = members.join(", ");
    let fallback = spec.otherwise.as_ref();
    let fallback = fallback.map_or("the call ends".to_owned(), |to| describe_routing(state, site, to));
    if members.is_empty() {
        return Some(format!("no member is reachable: {fallback}"));
    }
    let seconds = spec.ring_ms / 1_000;
    Some(match spec.ring {
        RingOrder::All => format!("{members} ring for {seconds} s; then {fallback}"),
        RingOrder::Sequential => format!("{members} ring sequentially for {seconds} s each; then {fallback}"),
    })
}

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
        Destination::Queue { queue, music, .. } => Some(waits(state, site, queue, music.is_some())),
        Destination::Group(group) => rings(state, site, group),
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
fn goes_on(state: &State, site: &Site, target: &Target) -> String {
    let nobody = match target {
        Target::Extension(extension) => {
            let key = (site.tenant.clone(), extension.clone());
            state.extension_rejection(&key).is_some()
        }
        Target::Queue(_) | Target::Group(_) | Target::Outside(_) | Target::Script(_) => false,
    };
    let but = if nobody { ", which is currently unavailable" } else { "" };
    format!("the call is routed to {target}{but}")
}

fn waits(state: &State, site: &Site, queue: &QueueName, has_music: bool) -> String {
    let key = (site.tenant.clone(), queue.clone());
    let usual = Treatment::default();
    let treatment = site.queues.get(queue).map_or(&usual, |spec| &spec.treatment);
    let waiting = state.waiting_count(&key);
    if let Some((most, target)) = &treatment.max_length
        && waiting >= u64::from(*most)
    {
        let goes_on = goes_on(state, site, target);
        return format!("queue full ({waiting} waiting): {goes_on}");
    }
    let serves = |agent: &&AgentRow| {
        let spec = site.agents.get(&agent.id);
        agent.tenant == site.tenant && agent.joined_queues(spec).any(|own| own == queue)
    };
    let mut agents = state.agents.values().filter(serves);
    let nobody = if state.staffed_agents(&key).unwrap_or(0) > 0 {
        None
    } else if agents.any(|agent| agent.signed_in) {
        Some("all agents are Not ready")
    } else {
        Some("no agents signed in")
    };
    if let (Some(nobody), Some(target)) = (nobody, &treatment.unstaffed) {
        return format!("{nobody}: {}", goes_on(state, site, target));
    }
    let hears = if has_music { "waits with music on hold" } else { "waits in silence" };
    let mut words = nobody.map_or_else(String::new, |nobody| format!("{nobody}: "));
    words.push_str(&format!("the caller {hears}"));
    let ways = ways_out(state, site, treatment);
    if ways.is_empty() && nobody.is_some() {
        words.push_str(" until an agent is available or the caller hangs up");
    }
    ways.iter().for_each(|way| words.push_str(&format!("; {way}")));
    words
}

/// The ways in which a caller can leave a queue before an agent answers.
fn ways_out(state: &State, site: &Site, treatment: &Treatment) -> Vec<String> {
    let mut ways = Vec::new();
    if let Some((ms, target)) = &treatment.max_wait {
        let goes_on = goes_on(state, site, target);
        ways.push(format!("after {} s {goes_on}", ms / 1_000));
    }
    if let Some((key, target)) = &treatment.exit {
        ways.push(format!("on DTMF {} {}", key.as_char(), goes_on(state, site, target)));
    }
    if let Some(callback) = &treatment.callback {
        ways.push(format!("DTMF {} requests a callback", callback.key.as_char()));
    }
    ways
}

fn rings(state: &State, site: &Site, group: &GroupName) -> Option<String> {
    let spec = site.ring_groups.get(group)?;
    let there = spec.members.iter().filter(|member| {
        let key = (site.tenant.clone(), (*member).clone());
        state.is_member_available(&key, None)
    });
    let mut there = range::collapse(there.map(|member| member.as_str()));
    there.extend(spec.outside.iter().map(|(_, number)| format!("outside:{number}")));
    let there = there.join(", ");
    let then = spec.otherwise.as_ref();
    let then = then.map_or("the call ends".to_owned(), |to| goes_on(state, site, to));
    if there.is_empty() {
        return Some(format!("no member is reachable: {then}"));
    }
    let seconds = spec.ring_ms / 1_000;
    Some(match spec.ring {
        RingOrder::All => format!("{there} ring for {seconds} s; then {then}"),
        RingOrder::InTurn => format!("{there} ring sequentially for {seconds} s each; then {then}"),
    })
}

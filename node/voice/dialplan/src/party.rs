//! Display labels for the far ends of legs.

use strowger_model::call::LegRole;

/// The party at the far end of a leg: an extension, an agent or a number.
pub fn party(caller: &str, role: &LegRole) -> String {
    match role {
        LegRole::Caller => caller.to_owned(),
        LegRole::Extension(extension) | LegRole::Supervisor(extension) => extension.to_string(),
        LegRole::Agent(agent) => agent.to_string(),
        LegRole::Trunk(_, number) => number.clone(),
    }
}

//! Extension state (idle, ringing or in use), for BLF and the desktop.

use std::collections::BTreeSet;

use strowger_model::acd::agent::AgentActivity;
use strowger_model::call::{CallRow, DesiredLegState, LegRole, LegRow, ObservedLegState};
use strowger_model::ids::{Extension, LegId, TenantKey};

use crate::State;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExtensionState {
    /// No call at any of its phones.
    Idle,
    Ringing,
    /// Connected, on hold, waiting or dialling.
    InUse,
}

/// The activity of all phones of an extension, including those of agents signed in at it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExtensionActivity {
    /// The first ringing leg of the oldest ringing call.
    pub ringing: Option<LegId>,
    /// The oldest call that was answered or placed there.
    pub active: Option<ExtensionCall>,
}

/// A call that was answered or placed at an extension.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExtensionCall {
    pub leg: LegId,
    pub is_initiator: bool,
}

impl ExtensionActivity {
    /// The extension state. A second call that rings during an active one does not change it.
    pub fn state(&self) -> ExtensionState {
        match (&self.active, &self.ringing) {
            (Some(_), _) => ExtensionState::InUse,
            (None, Some(_)) => ExtensionState::Ringing,
            (None, None) => ExtensionState::Idle,
        }
    }
}

impl State {
    /// An extension's current activity. An agent's phone counts for the extension at which the agent is signed in.
    pub fn activity_of(&self, extension: &TenantKey<Extension>) -> ExtensionActivity {
        let mut activity = ExtensionActivity::default();
        for call in self.calls_at(extension).filter(|call| !call.is_over()) {
            let is_at_extension = |leg: &&LegRow| {
                let is_ending = matches!(leg.desired, DesiredLegState::End(_));
                leg.is_live() && !is_ending && self.is_leg_at(call, leg, extension)
            };
            let mut legs = call.legs.iter().filter(is_at_extension);
            // After a forked call is answered, the other phones may still be ringing.
            if let Some(leg) = legs.clone().find(|leg| !is_ringing(leg)) {
                activity.active.get_or_insert(ExtensionCall { leg: leg.id, is_initiator: leg.role == LegRole::Caller });
            } else if let Some(leg) = legs.next() {
                activity.ringing.get_or_insert(leg.id);
            }
        }
        activity
    }

    /// The calls that have or had a leg to an extension's phones, oldest first.
    pub fn calls_at(&self, extension: &TenantKey<Extension>) -> impl Iterator<Item = &CallRow> {
        let direct = self.extension_calls.get(extension).into_iter().flatten().copied();
        let agents = self.stations.get(extension).into_iter().flatten();
        let via_agents = agents.filter_map(|agent| {
            let agent = self.agents.get(&(extension.0.clone(), agent.clone()))?;
            match agent.activity {
                AgentActivity::Offered(call) | AgentActivity::Talking(call) => Some(call),
                AgentActivity::Idle | AgentActivity::WrapUp(_) => None,
            }
        });
        let calls: BTreeSet<_> = direct.chain(via_agents).collect();
        calls.into_iter().filter_map(|call| self.calls.get(&call))
    }

    pub fn is_leg_at(&self, call: &CallRow, leg: &LegRow, extension: &TenantKey<Extension>) -> bool {
        match &leg.role {
            LegRole::Agent(agent) => {
                let agents = self.stations.get(extension);
                agents.is_some_and(|agents| agents.contains(agent))
            }
            role => Self::station_of(call, role).as_ref() == Some(extension),
        }
    }
}

/// True while an outbound leg is ringing or awaiting answer confirmation.
fn is_ringing(leg: &LegRow) -> bool {
    leg.target.is_some() && leg.observed == ObservedLegState::Fresh && leg.desired == DesiredLegState::Alert
        || leg.is_confirming()
}

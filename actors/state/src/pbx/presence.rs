//! Extension state (idle, ringing or in use), for BLF and the desktop.

use std::collections::BTreeSet;

use strowger_model::acd::agent::AgentActivity;
use strowger_model::call::{CallRow, DesiredLegState, LegRole, LegRow, ObservedLegState};
use strowger_model::ids::{Extension, LegId, TenantKey};

use crate::State;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExtensionState {
    /// No call at any of its phones.
    Free,
    Rings,
    /// Connected, on hold, waiting or dialling.
    Talks,
}

/// The activity of all phones of an extension, including those of agents signed in at it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExtensionActivity {
    /// The first ringing leg of the oldest ringing call.
    pub rings: Option<LegId>,
    /// The oldest call that was answered or placed there.
    pub talks: Option<ExtensionCall>,
}

/// A call that was answered or placed at an extension.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExtensionCall {
    pub leg: LegId,
    pub was_begun_there: bool,
}

impl ExtensionActivity {
    /// The extension state. A second call that rings during an active one does not change it.
    pub fn state(&self) -> ExtensionState {
        match (&self.talks, &self.rings) {
            (Some(_), _) => ExtensionState::Talks,
            (None, Some(_)) => ExtensionState::Rings,
            (None, None) => ExtensionState::Free,
        }
    }
}

impl State {
    /// An extension's current activity. An agent's phone counts for the extension at which the agent is signed in.
    pub fn activity_of(&self, extension: &TenantKey<Extension>) -> ExtensionActivity {
        let mut activity = ExtensionActivity::default();
        for call in self.calls_at(extension).filter(|call| !call.is_over()) {
            let is_there = |leg: &&LegRow| {
                let is_ending = matches!(leg.want, DesiredLegState::End(_));
                leg.is_live() && !is_ending && self.is_leg_at(call, leg, extension)
            };
            let mut legs = call.legs.iter().filter(is_there);
            // After a forked call is answered, the other phones may still be ringing.
            if let Some(leg) = legs.clone().find(|leg| !rings(leg)) {
                activity
                    .talks
                    .get_or_insert(ExtensionCall { leg: leg.id, was_begun_there: leg.role == LegRole::Caller });
            } else if let Some(leg) = legs.next() {
                activity.rings.get_or_insert(leg.id);
            }
        }
        activity
    }

    /// The calls that have or had a leg to an extension's phones, oldest first.
    pub fn calls_at(&self, extension: &TenantKey<Extension>) -> impl Iterator<Item = &CallRow> {
        let own = self.occupied.get(extension).into_iter().flatten().copied();
        let agents = self.stations.get(extension).into_iter().flatten();
        let served = agents.filter_map(|agent| {
            let agent = self.agents.get(&(extension.0.clone(), agent.clone()))?;
            match agent.activity {
                AgentActivity::Offered(call) | AgentActivity::Talking(call) => Some(call),
                AgentActivity::Idle | AgentActivity::WrapUp(_) => None,
            }
        });
        let calls: BTreeSet<_> = own.chain(served).collect();
        calls.into_iter().filter_map(|call| self.calls.get(&call))
    }

    pub fn is_leg_at(&self, call: &CallRow, leg: &LegRow, extension: &TenantKey<Extension>) -> bool {
        match &leg.role {
            LegRole::Agent(agent) => {
                let there = self.stations.get(extension);
                there.is_some_and(|there| there.contains(agent))
            }
            role => Self::station_of(call, role).as_ref() == Some(extension),
        }
    }
}

/// True while an outbound leg is ringing or awaiting answer confirmation.
fn rings(leg: &LegRow) -> bool {
    leg.target.is_some() && leg.seen == ObservedLegState::Fresh && leg.want == DesiredLegState::Alert
        || leg.is_confirming()
}

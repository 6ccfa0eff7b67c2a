//! A request to dial out, and the trunks and addresses that a call has tried.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use crate::call::external_leg::ExternalLeg;
use crate::call::{CallRow, LegRole, LegRow};
use crate::ids::{AgentId, LegId, TrunkName};
use crate::limits;

/// An attempt to reach the external number of a Follow Me entry, ring group member or agent.
pub struct ExternalDial {
    pub leg: ExternalLeg,
    pub agent: Option<AgentId>,
}

impl ExternalDial {
    /// Another attempt for an external leg, which skips the destinations tried since `first`.
    pub fn retry(row: &LegRow, first: Option<LegId>) -> Option<Self> {
        let leg = ExternalLeg { first, ..row.external.as_deref()?.clone() };
        let agent = if let LegRole::Agent(agent) = &row.role { Some(agent.clone()) } else { None };
        Some(Self { leg, agent })
    }

    pub fn mark(mut self, row: &mut LegRow) {
        self.leg.trunk_role = self.agent.map(|agent| std::mem::replace(&mut row.role, LegRole::Agent(agent)));
        row.external = Some(Box::new(self.leg));
    }
}

impl CallRow {
    /// The addresses of a leg's host that have failed during the current attempt on that host.
    pub fn addresses_tried(&self, leg: LegId) -> Vec<SocketAddr> {
        let Some(current) = self.leg(leg) else {
            return Vec::new();
        };
        let is_same_host = |leg: &&LegRow| leg.role == current.role && leg.target == current.target;
        let earlier = self.legs.iter().rev().filter(|leg| leg.id < current.id);
        let tried = earlier.filter(is_same_host).map_while(|leg| leg.failed_address);
        tried.collect()
    }

    /// The trunk destinations that have failed since the call started ringing; `None` if the attempt limit is reached.
    /// Each external number has its own limit.
    pub fn destinations_tried(&self, external: Option<&ExternalDial>) -> Option<BTreeSet<(TrunkName, String)>> {
        let since = self.ringing_since();
        let is_attempt = |leg: &&LegRow| match external {
            Some(dial) => leg.external.is_some() && leg.first_attempt() == dial.leg.first,
            None => leg.started_at >= since && leg.is_external_party(),
        };
        let attempts = || self.legs.iter().filter(is_attempt);
        if attempts().count() >= limits::TRUNK_ATTEMPTS {
            return None;
        }
        // A host with more addresses is retried at the next one.
        let tried = attempts().filter(|leg| leg.failed_address.is_none());
        let tried = tried.filter_map(|leg| match (leg.transport_role(), &leg.target) {
            (LegRole::Trunk(name, _), Some(to)) => Some((name.clone(), to.uri.clone())),
            _ => None,
        });
        Some(tried.collect())
    }
}

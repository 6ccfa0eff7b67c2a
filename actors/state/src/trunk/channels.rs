//! The channels in use on each trunk, and its timeouts.

use std::collections::BTreeSet;

use strowger_model::call::{CallRow, Cause, DesiredLegState, LegRole, LegRow};
use strowger_model::cluster::orphaned_leg::OrphanedLegRow;
use strowger_model::ids::{LegId, TenantKey, TrunkName};
use strowger_model::limits;
use strowger_model::site::Site;
use strowger_model::trunk::TrunkReachability;

use crate::State;

/// Timeouts for a trunk destination that sends no response, not even 100 Trying.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrunkTimeout {
    /// Delay before failover to the next destination, if there is one.
    pub failover_ms: u64,
    /// Delay before the leg ends; `None` to wait as long as the INVITE is retransmitted.
    pub end_ms: Option<u64>,
}

impl State {
    /// A trunk's channels in use across the cluster.
    pub fn channels_in_use(&self, trunk: &TenantKey<TrunkName>) -> usize {
        self.channels.get(trunk).map_or(0, BTreeSet::len)
    }

    /// Channels of a trunk that only orphaned legs hold.
    pub fn channels_releasing(&self, trunk: &TenantKey<TrunkName>) -> usize {
        let held = self.channels.get(trunk).into_iter().flatten();
        held.filter(|leg| self.orphaned_legs.contains_key(leg)).count()
    }

    /// The response timeouts of an outbound trunk leg; `None` for other legs.
    pub fn trunk_timeout(&self, call: &CallRow, leg: &LegRow) -> Option<TrunkTimeout> {
        let LegRole::Trunk(name, _) = leg.transport_role() else {
            return None;
        };
        let spec = self.site(&call.tenant)?.trunks.get(name)?;
        let trunk = (call.tenant.clone(), name.clone());
        let target = leg.target.as_ref();
        let destination = target.and_then(|target| self.destination_of(&trunk, &target.uri));
        let reachability = destination.map(|destination| self.destination_reachability(&trunk, &destination));
        let (failover_ms, end_ms) = if reachability == Some(TrunkReachability::Down) {
            let failover_ms = spec.failover_ms.min(limits::TRUNK_DOWN_TIMEOUT_MS);
            (failover_ms, limits::TRUNK_DOWN_TIMEOUT_MS)
        } else {
            (spec.failover_ms, limits::TRUNK_TIMEOUT_MS)
        };
        let min_ms = leg.continued_epoch().map_or(0, |_| limits::CONTINUED_INVITE_MS);
        let (failover_ms, end_ms) = (failover_ms.max(min_ms), end_ms.max(min_ms));
        Some(TrunkTimeout {
            failover_ms,
            // An emergency call keeps trying even if there is no other route.
            end_ms: call.emergency.is_none().then_some(end_ms),
        })
    }

    /// The trunk on which this leg holds a channel while it is live.
    pub fn trunk_of(call: &CallRow, leg: &LegRow) -> Option<TenantKey<TrunkName>> {
        let name = match leg.transport_role() {
            LegRole::Caller => call.from.trunk.clone()?,
            LegRole::Trunk(name, _) => name.clone(),
            LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Supervisor(_) => return None,
        };
        Some((call.tenant.clone(), name))
    }

    pub fn has_trunk_capacity(&self, site: &Site, trunk: &TenantKey<TrunkName>) -> bool {
        let Some(spec) = site.trunks.get(&trunk.1) else {
            return false;
        };
        let has_channel = self.has_free_channel(trunk, spec.channels);
        let row = self.trunks.get(trunk);
        has_channel && row.is_none_or(|row| row.is_within_cps(spec.cps, self.meta.now))
    }

    /// True if a trunk with this many channels has one free. Most channels held by suspected spoofed calls count as
    /// free.
    pub fn has_free_channel(&self, trunk: &TenantKey<TrunkName>, channels: u32) -> bool {
        let channels = usize::try_from(channels).unwrap_or(usize::MAX);
        let in_use = self.channels_in_use(trunk);
        let counted = || in_use.saturating_sub(self.exempt_channels(trunk, channels));
        in_use < channels || counted() < channels
    }

    /// The data needed to tear down a leg without its owner.
    pub fn orphaned_leg_row(&self, call: &CallRow, leg: &LegRow, cause: Cause) -> OrphanedLegRow {
        let until = self.meta.now.plus(limits::ORPHANED_LEG_MS);
        // A CANCEL has to match the INVITE, which another call may have sent.
        let (address, epoch) = if leg.rings_from_other_call() {
            (leg.address.unwrap_or(call.address), leg.epoch_offset)
        } else {
            (call.address, call.epoch.saturating_add(leg.epoch_offset))
        };
        OrphanedLegRow {
            leg: leg.id,
            call: call.id,
            tenant: call.tenant.clone(),
            address,
            epoch: leg.continued_epoch().unwrap_or(epoch),
            trunk: Self::trunk_of(call, leg).map(|(_, name)| name),
            from: self.presented_caller_id(call, leg.transport_role()),
            target: leg.target.clone(),
            checkpoint: leg.checkpoint.clone(),
            cause: match leg.desired {
                DesiredLegState::End(cause) => cause,
                DesiredLegState::Alert | DesiredLegState::Answer => cause,
            },
            until,
        }
    }

    /// Checks that the channels in use are exactly those of live and orphaned legs.
    pub(crate) fn check_channels(&self, violations: &mut Vec<String>) {
        let mut held: std::collections::BTreeMap<TenantKey<TrunkName>, BTreeSet<LegId>> =
            std::collections::BTreeMap::new();
        for call in self.calls.values() {
            for leg in call.legs.iter().filter(|leg| leg.is_live()) {
                if let Some(trunk) = Self::trunk_of(call, leg) {
                    held.entry(trunk).or_default().insert(leg.id);
                }
            }
        }
        for row in self.orphaned_legs.values() {
            if let Some(name) = &row.trunk {
                let trunk = (row.tenant.clone(), name.clone());
                held.entry(trunk).or_default().insert(row.leg);
            }
        }
        if held != self.channels {
            violations.push(String::from("channels held differ from live legs"));
        }
        for (trunk, legs) in &self.channels {
            let peak = self.trunks.get(trunk).map_or(0, |row| row.peak);
            if usize::try_from(peak).unwrap_or(0) < legs.len() {
                violations.push(format!("trunk {}: more channels than its peak", trunk.1));
            }
        }
    }
}

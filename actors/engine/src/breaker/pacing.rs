//! Admission checks for an outbound leg: the trunk's breaker and `cps_out`.

use strowger_model::breaker::dial::{DialProgress, Refund};
use strowger_model::breaker::{next_slot, take_slot};
use strowger_model::call::CallRow;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, LegId, TenantKey, TrunkName};
use strowger_model::limits;
use strowger_model::time::TimeMs;
use strowger_state::breaker::trunk_key;

use crate::Engine;

impl Engine {
    pub(super) fn cps_out(&self, (tenant, name): &TenantKey<TrunkName>) -> Option<u32> {
        Some(self.site(tenant)?.trunks.get(name)?.cps_out).filter(|cps| *cps > 0)
    }

    pub(crate) fn is_barred_by_breaker(&self, id: CallId, trunk: &TenantKey<TrunkName>) -> bool {
        let call = self.state.calls.get(&id).filter(|call| !call.has_tried(&trunk.1));
        call.and_then(CallRow::auto_dialling).is_some_and(|dial| {
            dial.probe.as_ref() != Some(&trunk.1)
                && self.outage_for(trunk, dial.list).is_some_and(|open| open.probe_at > self.state.meta.now)
        })
    }

    /// When `cps_out` next allows this call on the trunk; `None` means now. A manual call that cannot wait always
    /// passes.
    pub(crate) fn next_dial_slot(&self, id: CallId, trunk: &TenantKey<TrunkName>) -> Option<TimeMs> {
        let rate = self.cps_out(trunk)?;
        // Failover between the destinations of one trunk never waits for a slot.
        let call = self.state.calls.get(&id).filter(|call| !call.has_tried(&trunk.1))?;
        let slot = next_slot(&self.state.breakers.get(&trunk_key(trunk))?.dialled, Some(rate), self.state.meta.now);
        slot.filter(|_| call.auto_dialling().is_some() || call.can_wait_for_slot() || call.is_ringing_customer())
    }

    /// Queues a call for a slot, ahead of new automatic calls. Returns false if it cannot wait.
    pub(crate) fn wait_for_slot(&mut self, id: CallId, trunk: &TenantKey<TrunkName>, slot: TimeMs) -> bool {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get_mut(&id).filter(|call| call.can_wait_for_slot()) else {
            return false;
        };
        if slot.since(*call.paced_since.get_or_insert(now)) > limits::CPS_OUT_WAIT_MS {
            return false;
        }
        take_slot(&mut self.breaker_mut(&trunk_key(trunk)).admitted, slot, now);
        self.state.set_deadline(slot, Deadline::Call(id));
        true
    }

    /// Counts a new outbound leg for `cps_out`, and makes it the current leg of an automatic call.
    pub(crate) fn record_trunk_dial(&mut self, id: CallId, trunk: &TenantKey<TrunkName>, leg: LegId) {
        let now = self.state.meta.now;
        if self.cps_out(trunk).is_some() {
            take_slot(&mut self.breaker_mut(&trunk_key(trunk)).dialled, now, now);
        }
        let Some(call) = self.state.calls.get_mut_untracked(&id) else {
            return;
        };
        if call.leg(leg).is_some_and(|row| row.external.is_some()) {
            return;
        }
        call.paced_since = None;
        if let Some(dial) = call.auto_dial.as_deref_mut().filter(|dial| !dial.progress.is_answered) {
            dial.progress = DialProgress { leg, ..DialProgress::default() };
            dial.refund = None;
            self.claim_probe(id, trunk);
        }
    }

    pub(super) fn claim_probe(&mut self, id: CallId, trunk: &TenantKey<TrunkName>) -> Option<()> {
        let now = self.state.meta.now;
        self.outage_for(trunk, self.auto_dial_of(id)?.list).filter(|open| open.probe_at <= now)?;
        self.auto_dial_mut(id)?.probe = Some(trunk.1.clone());
        // Keeps other calls from probing meanwhile, yet allows another probe if this one yields no result.
        self.breaker_mut(&trunk_key(trunk)).open.as_mut()?.probe_at = now.plus(limits::PROBE_TIMEOUT_MS);
        Some(())
    }

    /// Refunds the attempt of an automatic call that found no trunk available, unless a carrier has already rejected
    /// the call.
    pub(crate) fn refund_undialled(&mut self, id: CallId) -> Option<()> {
        self.state.calls.get(&id)?.auto_dialling().filter(|dial| !dial.progress.has_failed)?;
        let dial = self.auto_dial_mut(id)?;
        dial.refund = Some(Refund {
            refunds: dial.refunds,
            delay_ms: Some(limits::REFUND_BACKOFF.delay_ms(0)),
            reason: "no trunk was available".to_owned(),
            has_rung: false,
        });
        Some(())
    }
}

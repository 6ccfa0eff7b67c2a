//! Carrier outages, and the invariants of circuit breakers and `cps_out`.

use std::collections::{BTreeMap, BTreeSet};

use strowger_actors::ports::LegEvent;
use strowger_model::breaker::dial::CarrierResponse;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{Disposition, LegRole, LegRow};
use strowger_model::ids::{CallId, LegId, TaskId};
use strowger_model::outbound::task::Task;
use strowger_model::trunk::is_failover_status;
use strowger_state::State;

use crate::site::tenant;
use crate::world::World;

/// The response during an outage. No simulated phone sends it.
pub const OUTAGE_STATUS: u16 = 429;
/// The trunk's limit in seeds with customers.
pub const CPS_OUT: u32 = 2;
const CYCLE_MS: u64 = 70_000;
const OUTAGE_MS: u64 = 20_000;

/// The trunk state that the checks remember between log entries.
#[derive(Debug, Default)]
pub struct Carrier {
    /// The breaker was open after the previous entry.
    was_open: bool,
    /// Live automatic calls that have been dialled.
    dialled: BTreeSet<CallId>,
}

impl World {
    /// True while the carrier rejects every call.
    pub fn is_carrier_down(&self) -> bool {
        let phase = (self.now() + self.plan.seed % 70 * 1_000) % CYCLE_MS;
        self.plan.customers > 0 && !self.is_settling && phase < OUTAGE_MS
    }

    /// Reports a 180 on the trunk leg of an automatic call, as the daemon does.
    pub fn report_ringing(&mut self, (node, incarnation): (u64, u64), call: CallId, leg: LegId) {
        let is_automatic = self.process_mut(node, incarnation).is_some_and(|process| {
            let state = process.state.read();
            let dial = state.calls.get(&call).and_then(|call| call.auto_dialling());
            dial.is_some_and(|dial| dial.progress.leg == leg)
        });
        if is_automatic {
            self.report(node, incarnation, leg, LegEvent::Carrier(CarrierResponse::Ringing));
        }
    }

    /// Checks that only probes are dialled while the breaker is open, and that automatic calls respect `cps_out`.
    pub fn check_carrier(&mut self, state: &State) {
        let trunk = (tenant(), "out".into());
        let is_open = state.trunk_outage(&trunk).is_some();
        let was_open = std::mem::replace(&mut self.oracle.carrier.was_open, is_open);
        if is_open && !was_open {
            self.count("breakers opened");
        }
        let (before, mut recent) = (std::mem::take(&mut self.oracle.carrier.dialled), 0);
        for call in state.calls.values() {
            let first = trunk_legs(&call.legs).min_by_key(|leg| leg.id);
            let Some((dial, leg)) = call.auto_dialling().zip(first) else {
                continue;
            };
            self.oracle.carrier.dialled.insert(call.id);
            let applied_at = state.sites.get(&trunk.0).map(|row| row.applied_at);
            recent += u32::from(state.meta.now.since(leg.started_at) < 1_000 && Some(leg.started_at) > applied_at);
            if was_open && is_open && dial.probe.is_none() && !before.contains(&call.id) {
                self.record_violation("breaker", format!("{} was dialled through an open breaker", call.id));
            }
        }
        let limit = state.site(&trunk.0).and_then(|site| site.trunks.get(&trunk.1));
        if limit.is_some_and(|spec| spec.cps_out > 0 && recent > spec.cps_out) {
            self.record_violation("cps-out", format!("{recent} automatic calls began within a second"));
        }
    }
}

fn trunk_legs(legs: &[LegRow]) -> impl Iterator<Item = &LegRow> {
    legs.iter().filter(|leg| matches!(leg.role, LegRole::Trunk(..)))
}

/// The final status of a call's last trunk leg, if that was not answered.
fn rejection(cdr: &CdrRow) -> Option<u16> {
    let last = trunk_legs(&cdr.legs).max_by_key(|leg| leg.id)?;
    last.cause.filter(|_| last.answered_at.is_none()).map(|cause| cause.status)
}

/// True if a call's failure may be the fault of the carrier or a node, so that its dial attempt may be refunded, that
/// is, not counted.
pub fn is_refundable(cdr: &CdrRow) -> bool {
    rejection(cdr)
        .is_some_and(|status| cdr.disposition == Disposition::NodeLost || is_failover_status(status) || status == 603)
}

/// Checks that a call rejected during a carrier outage does not count as a dial attempt. From a task's third such
/// failure on it may count, since the number itself may be bad.
pub fn check_refunds<'r>(tasks: &[Task], cdrs: impl Iterator<Item = &'r CdrRow>) -> Result<(), String> {
    let mut failures = BTreeMap::<TaskId, u32>::new();
    for cdr in cdrs.filter(|cdr| is_refundable(cdr)) {
        // Only calls at level 3 record their campaign's queue.
        let Some(call_task) = cdr.task.as_ref().filter(|call_task| call_task.queue.is_some()) else {
            continue;
        };
        let count = failures.entry(call_task.id).or_default();
        *count += 1;
        let is_counted = tasks.iter().any(|task| {
            task.state.as_str() != "never"
                && task.attempts.iter().any(|attempt| attempt.call == cdr.call && attempt.outcome.is_none())
        });
        if is_counted
            && *count <= 2
            && cdr.cause.status == OUTAGE_STATUS
            && trunk_legs(&cdr.legs).all(|leg| leg.cause.is_some_and(|cause| cause.status == OUTAGE_STATUS))
        {
            return Err(format!("{} counted an attempt for {} during an outage", call_task.id, cdr.call));
        }
    }
    Ok(())
}

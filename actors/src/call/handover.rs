//! Reports the call's unanswered legs while its node is handing its service address over.

use std::collections::BTreeMap;

use ractor::ActorRef;
use strowger_model::call::CallRow;
use strowger_model::call::reconcile::LegPhase;
use strowger_model::cluster::handover::LegHandover;
use strowger_model::command::Observation;
use strowger_model::ids::LegId;
use tokio::time::Instant;

use super::{CallMessage, CallState};
use crate::limits;

/// This owner's reports in one round.
#[derive(Default)]
pub(super) struct HandoverReports {
    round: u64,
    reported: BTreeMap<LegId, LegHandover>,
    poll_at: Option<Instant>,
}

impl CallState {
    pub(super) fn report_handover(&mut self, row: &CallRow, myself: &ActorRef<CallMessage>) {
        let Some(round) = row.handover_round else { return };
        let reports = &mut self.handover;
        if reports.round != round {
            *reports = HandoverReports { round, ..HandoverReports::default() };
        }
        for leg in row.legs.iter().filter(|leg| leg.is_in_setup()) {
            let local = self.observed.legs.get(&leg.id).cloned().unwrap_or_default();
            let report = match local.phase {
                LegPhase::Fresh if leg.target.is_some() => {
                    (!leg.has_inherited_invite()).then_some(LegHandover::Movable)
                }
                // The far end repeats its 2xx to the next owner, so the last report still holds.
                LegPhase::Proposed if leg.target.is_some() => continue,
                _ => self.context.legs.prepare_handover(leg.id),
            };
            if reports.reported.get(&leg.id) != report.as_ref() {
                reports.reported.remove(&leg.id);
                reports.reported.extend(report.clone().map(|report| (leg.id, report)));
                self.outbox.push(Observation::Handover { leg: leg.id, round, report });
            }
        }
        // A 100 or a digest challenge changes the transaction without a leg event.
        if reports.poll_at.is_none_or(|at| at <= Instant::now()) {
            reports.poll_at = Some(Instant::now() + limits::HANDOVER_POLL_INTERVAL);
            myself.send_after(limits::HANDOVER_POLL_INTERVAL, || CallMessage::Reconcile);
        }
    }
}

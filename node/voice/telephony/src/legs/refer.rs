//! Phone-initiated transfers (REFER). The Refer-To URI is converted to a number in the site's format or, for an
//! attended transfer, to the consultation leg. `apply` decides whether the transfer is allowed.

use std::sync::Arc;
use std::time::Instant;

use strowger_actors::ports::LegEvent;
use strowger_model::call::join::OtherLeg;
use strowger_model::ids::LegId;
use strowger_model::pbx::transfer::TransferReport;
use strowger_sip::message::{Replaces, Uri};
use strowger_supervisor::task;

use super::super::Shared;
use super::{LegEntry, log_leg_error, redirect, report_event};
use crate::signalling::replaces::{catch_up, find_leg, leg_without_tag, unapplied_index};

/// Handles a REFER. It is rejected immediately from trunks, guests, unconnected legs, and legs over the change rate
/// limit.
pub(super) fn on_refer(shared: &Arc<Shared>, leg: LegId, request: u32, (to, replaces): (&Uri, Option<&Replaces>)) {
    let found = shared.with_call(leg, |state, call| {
        // The old owner of the leg may have committed this request.
        let is_committed = call.transfer_report_for(leg).is_some_and(|report| report.request == request);
        let is_conference_transfer = replaces.is_some() && state.can_transfer_into_room(call, leg);
        let is_allowed = (is_conference_transfer || state.can_transfer(call, leg))
            && call.leg(leg).is_some_and(|leg| leg.external.is_none());
        Some((is_committed, is_allowed))
    });
    let (is_committed, is_allowed) = found.unwrap_or_default();
    let may_change = |entry: &mut LegEntry| entry.check_change_rate_limit(Instant::now());
    let rejection = match (is_committed, is_allowed) {
        (true, _) => None,
        (false, false) => Some(403),
        (false, true) if shared.legs.with_entry(leg, may_change) == Some(true) => None,
        (false, true) => Some(500),
    };
    if let Some(status) = rejection {
        if let Some(sip) = shared.legs.sip_leg(leg) {
            log_leg_error(leg, sip.answer_refer(status));
        }
        return;
    }
    let unapplied = replaces.and_then(|dialog| unapplied_index(shared, dialog));
    let Some(index) = unapplied.filter(|_| !is_committed) else {
        return report_refer(shared, leg, request, (to, replaces), is_committed);
    };
    let (shared, to, replaces) = (Arc::clone(shared), to.clone(), replaces.cloned());
    task::spawn(async move {
        // The dialog in Replaces belongs to a log entry that this node has not applied yet.
        catch_up(&shared, index).await;
        report_refer(&shared, leg, request, (&to, replaces.as_ref()), false);
    });
}

/// Passes a REFER to the call's actor.
fn report_refer(
    shared: &Shared,
    leg: LegId,
    request: u32,
    (to, replaces): (&Uri, Option<&Replaces>),
    is_committed: bool,
) {
    // If the Replaces dialog is unknown, the failed attempt is still committed, so that a transferor who hangs up is
    // called back.
    let unknown = shared.state.read().has_level(3).then_some(OtherLeg::UNKNOWN);
    let replaced_leg =
        replaces.and_then(|dialog| find_leg(shared, dialog).or_else(|| leg_without_tag(shared, dialog)).or(unknown));
    if replaces.is_some() && replaced_leg.is_none() && !is_committed {
        let status = 481;
        return notify_progress(shared, leg, TransferReport { request, status });
    }
    let to = redirect::numbers_from_uris(shared, leg, std::slice::from_ref(to)).pop();
    let to = to.unwrap_or_default();
    report_event(shared, leg, LegEvent::Referred { request, to, replaces: replaced_leg });
}

pub(super) fn notify_progress(shared: &Shared, leg: LegId, report: TransferReport) {
    if let Some(sip) = shared.legs.sip_leg(leg) {
        log_leg_error(leg, sip.notify_refer(report.request, report.status));
    }
}

//! The transfer button of phones (REFER): the address it names becomes a number as the site writes
//! it, or the party that the phone has asked first becomes a leg. `apply` decides whether the other
//! party may go there.

use std::sync::Arc;
use std::time::Instant;

use strowger_actors::ports::LegEvent;
use strowger_core::ids::LegId;
use strowger_core::pbx::transfer::TransferReport;
use strowger_sip::message::{Replaces, Uri};

use super::super::Shared;
use super::{Entry, log_refusal, redirect, report};
use crate::signalling::replaces::{catch_up, entry_ahead, leg_named, leg_without_tag};

/// Takes in the REFER of a leg. Trunks, strangers, legs without a talk, and those that have asked
/// for too many changes are refused at once.
pub(super) fn take(
    shared: &Arc<Shared>,
    leg: LegId,
    request: u32,
    (to, replaces): (&Uri, Option<&Replaces>),
) {
    let call = shared.legs.call_of(leg);
    let (is_known, may) = {
        let state = shared.state.read();
        let row = call.and_then(|call| state.calls.get(&call));
        // The old owner of the leg may have committed this request.
        let told = row.and_then(|row| row.report_to(leg));
        let is_known = told.is_some_and(|told| told.request == request);
        let may = row.is_some_and(|row| state.may_transfer(row, leg));
        (is_known, may)
    };
    let may_change = |entry: &mut Entry| entry.may_change(Instant::now());
    let refusal = match (is_known, may) {
        (true, _) => None,
        (false, false) => Some(403),
        (false, true) if shared.legs.with(leg, may_change) == Some(true) => None,
        (false, true) => Some(500),
    };
    if let Some(status) = refusal {
        if let Some(sip) = shared.legs.sip(leg) {
            log_refusal(leg, sip.answer_refer(status));
        }
        return;
    }
    let ahead = replaces.and_then(|dialog| entry_ahead(shared, dialog));
    let Some(index) = ahead.filter(|_| !is_known) else {
        return pass(shared, leg, request, (to, replaces), is_known);
    };
    let (shared, to, replaces) = (Arc::clone(shared), to.clone(), replaces.cloned());
    tokio::spawn(async move {
        catch_up(&shared, index).await;
        pass(&shared, leg, request, (&to, replaces.as_ref()), false);
    });
}

/// Passes a REFER to the call's actor.
fn pass(
    shared: &Shared,
    leg: LegId,
    request: u32,
    (to, replaces): (&Uri, Option<&Replaces>),
    is_known: bool,
) {
    let joins = replaces
        .and_then(|dialog| leg_named(shared, dialog).or_else(|| leg_without_tag(shared, dialog)));
    if replaces.is_some() && joins.is_none() && !is_known {
        let status = 481;
        return tell(shared, leg, TransferReport { request, status });
    }
    let to = redirect::numbers_at(shared, leg, std::slice::from_ref(to)).pop();
    let to = to.unwrap_or_default();
    report(shared, leg, LegEvent::Referred { request, to, joins });
}

/// Tells the far end how the transfer goes that it asked for.
pub(super) fn tell(shared: &Shared, leg: LegId, report: TransferReport) {
    if let Some(sip) = shared.legs.sip(leg) {
        log_refusal(leg, sip.report_refer(report.request, report.status));
    }
}

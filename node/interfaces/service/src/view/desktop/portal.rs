//! Live and past calls from an extension's point of view: no customers, queues, notes or withheld numbers.

use strowger_api::{DeskHistoricalCall, PortalCall};
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::segment::{Segment, SegmentKind};
use strowger_model::call::{CallRow, ForwardReason, LegRole, LegRow};
use strowger_model::crm::interaction::Direction;
use strowger_model::ids::Extension;
use strowger_model::site::Site;
use strowger_state::State;

use crate::security::access_scope::ExtensionScope;

pub(crate) fn live_call(state: &State, site: &Site, scope: &ExtensionScope, call: &CallRow) -> Option<PortalCall> {
    let leg = scope.legs(call).max_by_key(|leg| leg.answered_at)?;
    let is_caller = call.from.extension.as_ref() == Some(&scope.number);
    let peer = call.peers(leg.id).find(|peer| !matches!(peer.role, LegRole::Supervisor(_)));
    let number = match peer.or(call.caller().filter(|_| !is_caller)) {
        Some(peer) => {
            let party = state.party_at(call, peer);
            // The callee's forwarding target is private.
            let number = match &peer.forwarded {
                Some(forward) if forward.reason != ForwardReason::Transfer => forward.by.to_string(),
                Some(_) | None => party.number,
            };
            (!party.hidden && !peer.hidden).then_some(number)
        }
        None => is_caller.then(|| call.to.clone()),
    };
    let phase = match leg.answered_at {
        None if leg.role == LegRole::Caller => "dialling",
        None => "ringing",
        Some(_) if call.consulting_leg() == Some(leg.id) => "consulting",
        Some(_) if leg.held => "held",
        Some(_) if call.is_ringing() => "dialling",
        Some(_) => "talking",
    };
    Some(PortalCall {
        id: call.id.into(),
        leg: leg.id.into(),
        state: phase.to_owned(),
        name: extension_name(site, number.as_deref()),
        number,
    })
}

pub(crate) fn historical_call(site: &Site, scope: &ExtensionScope, cdr: &CdrRow) -> Option<DeskHistoricalCall> {
    if cdr.is_erased || !scope.held_at(cdr.call.0) {
        return None;
    }
    // Check the direction too: an external caller can spoof any number, so `from` alone does not show that the
    // extension placed the call.
    let is_placed = cdr.direction == Direction::Out && cdr.callback.is_none();
    let (kind, number, talk_ms) = if is_placed && cdr.from == scope.number.as_str() {
        cdr.task.is_none().then_some(("out", Some(&cdr.to), cdr.talk_ms))?
    } else {
        received(&scope.number, cdr, is_placed)?
    };
    let number = number.filter(|number| !number.is_empty()).cloned();
    Some(DeskHistoricalCall {
        call: cdr.call.into(),
        at: cdr.started_at.into(),
        kind: kind.to_owned(),
        name: extension_name(site, number.as_deref()),
        number,
        talk_ms,
        ..DeskHistoricalCall::default()
    })
}

/// The kind, other party and talk time of a call that the extension did not place.
fn received<'c>(
    extension: &Extension,
    cdr: &'c CdrRow,
    is_placed: bool,
) -> Option<(&'static str, Option<&'c String>, u64)> {
    let phone = LegRole::Extension(extension.clone());
    let is_own =
        |leg: &&LegRow| leg.role == phone || leg.forwarded.as_ref().is_some_and(|forward| forward.by == *extension);
    let is_dialled = cdr.to == extension.as_str();
    if !is_dialled && !cdr.legs.iter().any(|leg| is_own(&leg)) {
        return None;
    }
    let is_at_phone = |segment: &Segment| segment.party == phone || segment.with.as_ref() == Some(&phone);
    let connected = cdr.segments.iter().filter(|segment| {
        matches!(segment.kind, SegmentKind::Talk | SegmentKind::Consult | SegmentKind::Conference)
            && (is_at_phone(segment) || segment.forwarded_by.contains(extension))
    });
    let talk_ms =
        connected.map(|segment| segment.to.unwrap_or(cdr.ended_at).since(segment.from)).reduce(u64::saturating_add);
    // An extension that takes over a transferred outbound call talks to the callee, not to the colleague who dialled.
    let has_callee = is_placed
        && cdr.segments.iter().any(|segment| is_at_phone(segment) && matches!(segment.party, LegRole::Trunk(..)));
    let number = if has_callee { Some(&cdr.to) } else { (!cdr.is_withheld).then_some(&cdr.from) };
    match talk_ms {
        Some(talk_ms) => Some(("in", number, talk_ms)),
        // A ring group call that a colleague answered does not count as missed.
        None if !is_dialled && cdr.transfers.is_empty() && cdr.talk_ms > 0 => None,
        None => Some(("missed", number, 0)),
    }
}

fn extension_name(site: &Site, number: Option<&str>) -> Option<String> {
    site.extensions.get(&Extension::from(number?))?.name.clone()
}

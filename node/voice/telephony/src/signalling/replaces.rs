//! Finds the leg that a Replaces header refers to (RFC 3891), on any node.
//!
//! Our dialog tag encodes its leg under a keyed MAC, so it cannot be guessed: a phone that presents one was in that
//! dialog, or was referred to it. `apply` decides whether the replacement is allowed.
//!
//! BLF notifications identify a ringing call without revealing its dialog ([`PICKUP_TAG`]).

use strowger_model::call::join::OtherLeg;
use strowger_model::call::{Caller, Cause, DesiredLegState, LegRow};
use strowger_model::ids::LegId;
use strowger_sip::message::{HeaderName, Replaces, Request};
use strowger_sip::subscription::PICKUP_TAG;
use strowger_sip::token::LegToken;

use crate::Shared;
use crate::failover::checkpoint::Checkpoint;
use crate::failover::peer_relay;
use crate::limits;

/// The header cannot be parsed (Q.850: invalid information element contents).
const MALFORMED: Cause = Cause { status: 400, q850: 100 };

/// The leg in a BLF pickup. Only internal phones may use one.
fn blf_pickup_leg(dialog: &Replaces, from: &Caller) -> Option<LegId> {
    let phone = from.extension.as_ref();
    phone.and_then(|_| dialog.call_id.parse().ok())
}

/// The leg and its call, if the leg is ringing.
fn ringing_leg(shared: &Shared, leg: LegId) -> Option<OtherLeg> {
    let state = shared.state.read();
    let call = state.call_of_leg(leg)?;
    let is_ringing = |row: &LegRow| row.is_live() && row.desired == DesiredLegState::Alert;
    let call = call.leg(leg).is_some_and(is_ringing).then_some(call.id)?;
    Some(OtherLeg { call, leg })
}

/// The index of the log entry that created a leg, if this node has not applied it yet because another node has only
/// just started the call.
fn unapplied_leg_index(shared: &Shared, leg: LegId) -> Option<u64> {
    let index = leg.index();
    (index > *shared.cluster.applied().borrow()).then_some(index)
}

/// The leg token in our tag of a dialog, whether or not the dialog still exists.
fn dialog_token(shared: &Shared, dialog: &Replaces) -> Option<LegToken> {
    let endpoint = shared.endpoint()?;
    let mut tags = [&dialog.to_tag, &dialog.from_tag].into_iter();
    tags.find_map(|tag| endpoint.token_key().from_tag(tag))
}

/// The index of the log entry that created a dialog's leg, if this node has not applied it yet.
pub fn unapplied_index(shared: &Shared, dialog: &Replaces) -> Option<u64> {
    let token = dialog_token(shared, dialog)?;
    unapplied_leg_index(shared, peer_relay::leg_of(token))
}

/// Whether an INVITE's Replaces header refers to a current or former dialog of ours.
pub fn targets_own_dialog(shared: &Shared, request: &Request) -> bool {
    let value = request.headers.get(&HeaderName::Replaces);
    let dialog = value.and_then(Replaces::parse);
    dialog.is_some_and(|dialog| dialog_token(shared, &dialog).is_some())
}

/// [`unapplied_index`] for the leg that an INVITE replaces. A BLF pickup has no MAC, so it may refer to an entry that
/// will never exist.
pub fn unapplied_target_index(shared: &Shared, request: &Request, from: &Caller) -> Option<u64> {
    let value = request.headers.get(&HeaderName::Replaces)?;
    let dialog = Replaces::parse(value).filter(|_| from.is_authenticated())?;
    if dialog.to_tag == PICKUP_TAG {
        return unapplied_leg_index(shared, blf_pickup_leg(&dialog, from)?);
    }
    unapplied_index(shared, &dialog)
}

/// Waits until this node has applied an entry, with a short timeout in case it does not exist.
pub async fn catch_up(shared: &Shared, index: u64) {
    let applied = shared.cluster.wait_applied(index);
    // On timeout the leg is unknown, and the request is rejected.
    drop(tokio::time::timeout(limits::CATCH_UP_TIMEOUT, applied).await);
}

/// The live leg of a dialog.
pub fn find_leg(shared: &Shared, dialog: &Replaces) -> Option<OtherLeg> {
    let endpoint = shared.endpoint()?;
    let tokens = endpoint.token_key();
    // Some phones swap the tags, giving them from their own point of view.
    let (to, from) = (&dialog.to_tag, &dialog.from_tag);
    let candidates = [(to, from), (from, to)].into_iter();
    let mut candidates =
        candidates.filter_map(|(local_tag, remote_tag)| Some((tokens.from_tag(local_tag)?, remote_tag)));
    let (token, remote_tag) = candidates.next()?;
    let leg = peer_relay::leg_of(token);
    let (call, sip_call_id, checkpoint) = {
        let state = shared.state.read();
        let call = state.call_of_leg(leg)?;
        let row = call.leg(leg).filter(|row| row.is_live())?;
        (call.id, row.sip_call_id.clone(), row.checkpoint.clone())
    };
    let is_same_call_id = dialog.call_id == sip_call_id || dialog.call_id == tokens.call_id(token);
    let stored = checkpoint.as_deref();
    let stored = stored.and_then(|bytes| Checkpoint::decode(bytes, &shared.vault));
    let stored = stored.and_then(|stored| stored.into_dialog(endpoint, leg));
    let is_peer = stored.is_none_or(|stored| stored.remote_tag == *remote_tag);
    (is_same_call_id && is_peer).then_some(OtherLeg { call, leg })
}

/// The caller's leg of a call for which we have sent only 100, so that the phone has no tag of ours. A Call-ID alone
/// proves nothing, so this is only for REFER, where `apply` checks that both legs belong to the same party.
pub fn leg_without_tag(shared: &Shared, dialog: &Replaces) -> Option<OtherLeg> {
    if !dialog.to_tag.is_empty() {
        return None;
    }
    let state = shared.state.read();
    state.calls.values().find_map(|call| {
        let caller = call.caller().filter(|leg| leg.is_live())?;
        let is_match = caller.answered_at.is_none() && caller.sip_call_id == dialog.call_id;
        let (call, leg) = (call.id, caller.id);
        is_match.then_some(OtherLeg { call, leg })
    })
}

/// The leg that an INVITE replaces, if it has a Replaces header.
pub fn target_leg(shared: &Shared, request: &Request, from: &Caller) -> Result<Option<OtherLeg>, Cause> {
    let mut values = request.headers.get_all(&HeaderName::Replaces);
    let Some(value) = values.next() else {
        return Ok(None);
    };
    let dialog = Replaces::parse(value).filter(|_| values.next().is_none());
    let dialog = dialog.ok_or(MALFORMED)?;
    if !from.is_authenticated() {
        return Err(Cause::NO_DIALOG);
    }
    let leg = if dialog.to_tag == PICKUP_TAG {
        blf_pickup_leg(&dialog, from).and_then(|leg| ringing_leg(shared, leg))
    } else {
        find_leg(shared, &dialog)
    };
    let leg = leg.ok_or(Cause::NO_DIALOG)?;
    let is_answered = {
        let state = shared.state.read();
        let call = state.calls.get(&leg.call);
        let row = call.and_then(|call| call.leg(leg.leg));
        row.is_some_and(|row| row.answered_at.is_some())
    };
    if dialog.early_only && is_answered {
        return Err(Cause::BUSY);
    }
    Ok(Some(leg))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_internal_phones_can_use_blf_pickup() {
        let leg = LegId::from_parts(7, 1);
        let dialog = Replaces {
            call_id: leg.to_string(),
            to_tag: PICKUP_TAG.to_owned(),
            from_tag: PICKUP_TAG.to_owned(),
            early_only: false,
        };
        let phone = Caller::from_extension("1001".into());
        assert_eq!(blf_pickup_leg(&dialog, &phone), Some(leg));
        let over_trunk = Caller { extension: None, trunk: Some("telco".into()), ..phone };
        assert_eq!(blf_pickup_leg(&dialog, &over_trunk), None);
    }
}

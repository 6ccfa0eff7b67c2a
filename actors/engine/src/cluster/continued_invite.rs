//! Selects the unanswered outbound INVITE that a call's next owner retransmits after a failover instead of redialling,
//! so that the customer's phone rings only once.
//!
//! Nothing about an INVITE is committed before it is answered. It can therefore be retransmitted only if its CSeq and
//! next hop can be derived from the replicated state, and no connection or SRTP key was lost with the node.

use std::net::{IpAddr, SocketAddr};

use strowger_model::call::{CallRow, DesiredLegState, LegRole, LegRow, ObservedLegState};
use strowger_model::ids::LegId;
use strowger_model::site::{EncryptionPolicy, FailoverMode};

use crate::Engine;

impl Engine {
    /// The trunk leg of an originated call that keeps ringing if the call moves with its service address.
    pub(crate) fn continuable_leg(&self, call: &CallRow) -> Option<LegId> {
        let site =
            self.site(&call.tenant).filter(|site| self.has_level(3) && site.failover != FailoverMode::Reinvite)?;
        let has_originator = call.was_originated() && call.caller().is_some_and(LegRow::is_resumable);
        let until = match call.ringing() {
            Some(stage) if has_originator && !stage.is_group_or_follow_me() => stage.until,
            _ => call.outdial_until()?,
        };
        if until <= self.state.meta.now || call.task.is_some() || call.emergency.is_some() {
            return None;
        }
        let mut ringing = call
            .legs
            .iter()
            .filter(|leg| leg.observed == ObservedLegState::Fresh && leg.desired == DesiredLegState::Alert);
        let (Some(leg), None) = (ringing.next(), ringing.next()) else {
            return None;
        };
        let LegRole::Trunk(name, _) = &leg.role else {
            return None;
        };
        let trunk = site.trunks.get(name)?;
        let next_hop = trunk.outbound_proxy.as_ref().unwrap_or(&leg.target.as_ref()?.uri);
        // Only the old owner knew the CSeq after a digest challenge, the SRTP keys, and its connection or choice among
        // DNS records.
        let is_repeatable =
            trunk.account.is_none() && trunk.secure == EncryptionPolicy::Off && is_udp_address(next_hop);
        (is_repeatable && leg.is_external_party() && leg.epoch_offset == 0).then_some(leg.id)
    }
}

fn is_udp_address(uri: &str) -> bool {
    let Some(rest) = uri.strip_prefix("sip:") else {
        return false;
    };
    let mut parts = rest.rsplit_once('@').map_or(rest, |(_, host)| host).split(';');
    let host = parts.next().unwrap_or_default();
    let is_address = host.parse::<SocketAddr>().is_ok() || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    is_address
        && parts.all(|part| ["lr", "user=phone", "transport=udp"].iter().any(|known| part.eq_ignore_ascii_case(known)))
}

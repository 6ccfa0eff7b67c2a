//! Decides which hosts a leg may exchange RTP with, based on how its far end is authenticated.
//!
//! A digest-authenticated far end may name any media host in its SDP. Its password may be stolen, so a host that sends
//! no RTP itself receives only a few seconds of it. A static device is identified only by its source address, which can
//! be spoofed, so its media is restricted to its signalling host; the same applies to guests. A trunk is also
//! identified by address, but its media often comes from another host. Once the call is answered, that host is treated
//! like one named by a phone, since phones behind a remote PBX may control the media address. Between our answer and
//! the ACK it receives no RTP.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use strowger_media::AllowedHosts;
use strowger_model::call::{Caller, LegRole, LegTarget};
use strowger_model::site::Site;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FarEndTrust {
    /// Digest authentication of this request or of its registration.
    Digest,
    /// The source address of a trunk.
    Trunk,
    /// The source address of a static device.
    Device,
    Nothing,
}

/// Whether the far end has shown that it receives what we send to its address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReturnRoutability {
    /// A caller that we have not answered yet, or a trunk that has not answered us.
    Early,
    /// An answered caller, before the ACK.
    Answered,
    /// The far end has acknowledged our answer, or answered our INVITE.
    Confirmed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FarEnd {
    /// The signalling host.
    pub host: IpAddr,
    pub proof: FarEndTrust,
    pub contact: ReturnRoutability,
    /// The leg was already answered when this node took it over.
    pub goes_on: bool,
    /// After a failover, the initial RTP sequence number: ahead of any that the far end has received.
    pub sequence_start: Option<u16>,
}

impl FarEnd {
    /// The far end is not known yet: no audio is exchanged.
    pub const UNKNOWN: Self = Self {
        host: IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        proof: FarEndTrust::Nothing,
        contact: ReturnRoutability::Early,
        goes_on: false,
        sequence_start: None,
    };

    pub fn for_caller(site: &Site, from: &Caller, host: IpAddr) -> Self {
        let fixed = |extension| {
            let spec = site.extensions.get(extension);
            spec.is_some_and(|spec| spec.contact.is_some())
        };
        let proof = match (&from.trunk, &from.extension) {
            (Some(_), _) => FarEndTrust::Trunk,
            (None, Some(extension)) if fixed(extension) => FarEndTrust::Device,
            (None, Some(_)) => FarEndTrust::Digest,
            (None, None) => FarEndTrust::Nothing,
        };
        Self { host, proof, ..Self::UNKNOWN }
    }

    /// A far end that we call at `host`. Only registered phones have a flow in their target.
    pub fn for_callee(role: &LegRole, target: &LegTarget, host: IpAddr) -> Self {
        let proof = match role {
            LegRole::Trunk(..) | LegRole::Caller => FarEndTrust::Trunk,
            LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Supervisor(_) => {
                if target.flow.is_some() {
                    FarEndTrust::Digest
                } else {
                    FarEndTrust::Device
                }
            }
        };
        let contact = match proof {
            FarEndTrust::Trunk => ReturnRoutability::Early,
            FarEndTrust::Digest | FarEndTrust::Device | FarEndTrust::Nothing => ReturnRoutability::Confirmed,
        };
        Self { host, proof, contact, ..Self::UNKNOWN }
    }

    /// The hosts to exchange audio with, if the SDP names `remote`.
    pub fn allowed_hosts(&self, remote: Option<SocketAddr>) -> AllowedHosts {
        let elsewhere = remote.is_some_and(|remote| remote.ip() != self.host);
        match (self.proof, self.contact) {
            // The INVITE may be forged, and name a victim or an eavesdropper.
            (FarEndTrust::Trunk, ReturnRoutability::Answered) if elsewhere => AllowedHosts::Unconfirmed,
            // Many trunks send no RTP before the answer, but must receive ringback for as long as it rings.
            (FarEndTrust::Trunk, ReturnRoutability::Early) => AllowedHosts::Described,
            (FarEndTrust::Digest | FarEndTrust::Trunk, _) if elsewhere => AllowedHosts::Claimed,
            (FarEndTrust::Digest | FarEndTrust::Trunk, _) => AllowedHosts::Described,
            (FarEndTrust::Device, _) | (FarEndTrust::Nothing, ReturnRoutability::Confirmed) => AllowedHosts::Signalling,
            (FarEndTrust::Nothing, ReturnRoutability::Early | ReturnRoutability::Answered) => AllowedHosts::Unconfirmed,
        }
    }

    /// True if the caller's ACK must arrive promptly: an INVITE with a spoofed source is never acknowledged.
    pub fn may_be_spoofed(&self) -> bool {
        self.proof != FarEndTrust::Digest
    }

    /// True if early media may be offered. Without it, the caller generates ringback locally.
    pub fn allows_early_media(&self) -> bool {
        self.allowed_hosts(None) != AllowedHosts::Unconfirmed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reach_follows_proof_and_acknowledgement() {
        use AllowedHosts::{Claimed, Described, Signalling, Unconfirmed};
        use ReturnRoutability::{Answered, Confirmed, Early};
        let host = IpAddr::from([127, 0, 0, 1]);
        let (own, other) = ([127, 0, 0, 1], [127, 0, 0, 9]);
        for (proof, remote, expected) in [
            (FarEndTrust::Digest, own, [Described; 3]),
            (FarEndTrust::Digest, other, [Claimed; 3]),
            (FarEndTrust::Trunk, own, [Described; 3]),
            (FarEndTrust::Trunk, other, [Described, Unconfirmed, Claimed]),
            (FarEndTrust::Device, own, [Signalling; 3]),
            (FarEndTrust::Device, other, [Signalling; 3]),
            (FarEndTrust::Nothing, own, [Unconfirmed, Unconfirmed, Signalling]),
            (FarEndTrust::Nothing, other, [Unconfirmed, Unconfirmed, Signalling]),
        ] {
            let reach = [Early, Answered, Confirmed].map(|contact| {
                let far = FarEnd { host, proof, contact, goes_on: false, sequence_start: None };
                far.allowed_hosts(Some(SocketAddr::from((remote, 4_000))))
            });
            assert_eq!(reach, expected, "{proof:?} {remote:?}");
        }
    }
}

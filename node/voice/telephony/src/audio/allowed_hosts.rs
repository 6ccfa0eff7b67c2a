//! Decides which hosts a leg may exchange RTP with, based on how its far end is authenticated.
//!
//! A digest-authenticated far end may name any media host in its SDP. Its password may be stolen, so we stop sending
//! after a few seconds unless that host sends RTP too.
//!
//! A static device is identified only by its source address, which can be spoofed, so its media is restricted to its
//! signalling host. The same applies to guests.
//!
//! A trunk is also identified by address, but its media often comes from another host. We send no RTP to such a host
//! between our answer and the ACK. After that it is treated like a host named by a phone, since phones behind a remote
//! PBX may control the media address.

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
    Unauthenticated,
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
    pub trust: FarEndTrust,
    pub routability: ReturnRoutability,
    /// The leg was already answered when this node took it over.
    pub is_resumed: bool,
    /// After a failover, the initial RTP sequence number: ahead of any that the far end has received.
    pub sequence_start: Option<u16>,
}

impl FarEnd {
    /// The far end is not known yet: no audio is exchanged.
    pub const UNKNOWN: Self = Self {
        host: IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        trust: FarEndTrust::Unauthenticated,
        routability: ReturnRoutability::Early,
        is_resumed: false,
        sequence_start: None,
    };

    pub fn for_caller(site: &Site, from: &Caller, host: IpAddr) -> Self {
        let is_static = |extension| {
            let spec = site.extensions.get(extension);
            spec.is_some_and(|spec| spec.contact.is_some())
        };
        let trust = match (&from.trunk, &from.extension) {
            (Some(_), _) => FarEndTrust::Trunk,
            (None, Some(extension)) if is_static(extension) => FarEndTrust::Device,
            (None, Some(_)) => FarEndTrust::Digest,
            (None, None) => FarEndTrust::Unauthenticated,
        };
        Self { host, trust, ..Self::UNKNOWN }
    }

    /// The far end of an outgoing leg to `host`. A target with a flow is a registered phone, which has passed digest
    /// authentication.
    pub fn for_callee(role: &LegRole, target: &LegTarget, host: IpAddr) -> Self {
        let trust = match role {
            LegRole::Trunk(..) | LegRole::Caller => FarEndTrust::Trunk,
            LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Supervisor(_) => {
                if target.flow.is_some() {
                    FarEndTrust::Digest
                } else {
                    FarEndTrust::Device
                }
            }
        };
        let routability = match trust {
            FarEndTrust::Trunk => ReturnRoutability::Early,
            FarEndTrust::Digest | FarEndTrust::Device | FarEndTrust::Unauthenticated => ReturnRoutability::Confirmed,
        };
        Self { host, trust, routability, ..Self::UNKNOWN }
    }

    /// The hosts to exchange audio with, if the SDP names `remote`.
    pub fn allowed_hosts(&self, remote: Option<SocketAddr>) -> AllowedHosts {
        let is_other_host = remote.is_some_and(|remote| remote.ip() != self.host);
        match (self.trust, self.routability) {
            // The INVITE may be forged, and name a victim or an eavesdropper.
            (FarEndTrust::Trunk, ReturnRoutability::Answered) if is_other_host => AllowedHosts::Unconfirmed,
            // Many trunks send no RTP before the answer, but must receive ringback for as long as it rings.
            (FarEndTrust::Trunk, ReturnRoutability::Early) => AllowedHosts::Sdp,
            (FarEndTrust::Digest | FarEndTrust::Trunk, _) if is_other_host => AllowedHosts::UnverifiedSdp,
            (FarEndTrust::Digest | FarEndTrust::Trunk, _) => AllowedHosts::Sdp,
            (FarEndTrust::Device, _) | (FarEndTrust::Unauthenticated, ReturnRoutability::Confirmed) => {
                AllowedHosts::Signalling
            }
            (FarEndTrust::Unauthenticated, ReturnRoutability::Early | ReturnRoutability::Answered) => {
                AllowedHosts::Unconfirmed
            }
        }
    }

    /// True if the caller's ACK must arrive promptly: an INVITE with a spoofed source is never acknowledged.
    pub fn may_be_spoofed(&self) -> bool {
        self.trust != FarEndTrust::Digest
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
    fn allowed_hosts_depend_on_trust_and_routability() {
        use AllowedHosts::{Sdp, Signalling, Unconfirmed, UnverifiedSdp};
        use ReturnRoutability::{Answered, Confirmed, Early};
        let host = IpAddr::from([127, 0, 0, 1]);
        let (same, other) = ([127, 0, 0, 1], [127, 0, 0, 9]);
        for (trust, remote, expected) in [
            (FarEndTrust::Digest, same, [Sdp; 3]),
            (FarEndTrust::Digest, other, [UnverifiedSdp; 3]),
            (FarEndTrust::Trunk, same, [Sdp; 3]),
            (FarEndTrust::Trunk, other, [Sdp, Unconfirmed, UnverifiedSdp]),
            (FarEndTrust::Device, same, [Signalling; 3]),
            (FarEndTrust::Device, other, [Signalling; 3]),
            (FarEndTrust::Unauthenticated, same, [Unconfirmed, Unconfirmed, Signalling]),
            (FarEndTrust::Unauthenticated, other, [Unconfirmed, Unconfirmed, Signalling]),
        ] {
            let allowed = [Early, Answered, Confirmed].map(|routability| {
                let far_end = FarEnd { host, trust, routability, is_resumed: false, sequence_start: None };
                far_end.allowed_hosts(Some(SocketAddr::from((remote, 4_000))))
            });
            assert_eq!(allowed, expected, "{trust:?} {remote:?}");
        }
    }
}

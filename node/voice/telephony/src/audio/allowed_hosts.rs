//! Determines with which hosts a leg may exchange audio, by how well its far end is known.
//!
//! The SDP of a far end that has proved its password may name any host for audio; the password may
//! be stolen, so a host that sends nothing itself gets some seconds of it only. A fixed device is
//! known by its source address alone, which can be forged, so it exchanges audio only with the host
//! it signals from; and so do strangers. A trunk is known in the same way, but its audio often comes
//! from another host. Once the call is answered, that one is treated like the host that a phone names, since
//! phones behind another exchange may say where the sound goes; between our answer and the ACK it gets none.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use strowger_media::AllowedHosts;
use strowger_model::call::{Caller, LegRole, LegTarget};
use strowger_model::site::Site;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FarEndTrust {
    /// By a digest answer, to this request or to its registration.
    Digest,
    /// By the source address of a trunk.
    Trunk,
    /// By the source address of a fixed device.
    Device,
    Nothing,
}

/// Whether the far end has shown that it receives what we send to its address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReturnRoutability {
    /// A caller whom we have not answered yet, or a trunk that has not answered us.
    Early,
    /// A caller whom we have answered, before the ACK.
    Answered,
    /// The far end has acknowledged our answer, or answered our INVITE.
    Confirmed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FarEnd {
    /// The host that signals the leg.
    pub host: IpAddr,
    pub proof: FarEndTrust,
    /// Whether it has shown that it receives our messages.
    pub contact: ReturnRoutability,
    /// It had answered, or was answered, before this node took the leg over.
    pub goes_on: bool,
    /// After a failover: a sequence number ahead of the RTP that it has received.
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
            // Many trunks send nothing before the answer, and hear it ring for as long as that takes.
            (FarEndTrust::Trunk, ReturnRoutability::Early) => AllowedHosts::Described,
            (FarEndTrust::Digest | FarEndTrust::Trunk, _) if elsewhere => AllowedHosts::Claimed,
            (FarEndTrust::Digest | FarEndTrust::Trunk, _) => AllowedHosts::Described,
            (FarEndTrust::Device, _) | (FarEndTrust::Nothing, ReturnRoutability::Confirmed) => AllowedHosts::Signalling,
            (FarEndTrust::Nothing, ReturnRoutability::Early | ReturnRoutability::Answered) => AllowedHosts::Unconfirmed,
        }
    }

    /// True for a caller whose ACK must come soon: no ACK ever follows an INVITE with a forged
    /// source.
    pub fn may_be_spoofed(&self) -> bool {
        self.proof != FarEndTrust::Digest
    }

    /// True when early media may be offered. A caller who is sent none generates the ringing tone
    /// locally.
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

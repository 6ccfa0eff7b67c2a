//! Determines with which hosts a leg may exchange audio, by how well its far end is known.
//!
//! The SDP of a far end that has proved its password may name any host for audio; the password may
//! be stolen, so a host that sends nothing itself gets some seconds of it only. A fixed device is
//! known by its source address alone, which can be forged, so it exchanges audio only with the host
//! it signals from; and so do strangers. A trunk is known in the same way, but its audio often comes
//! from another host. Once the call is answered, that one is treated like the host that a phone names, since
//! phones behind another exchange may say where the sound goes; between our answer and the ACK it gets none.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use strowger_core::call::{Caller, LegRole, LegTarget};
use strowger_core::site::Site;
use strowger_media::Reach;

/// How the far end of a leg is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proof {
    /// By a digest answer, to this request or to its registration.
    Digest,
    /// By the source address of a trunk.
    Trunk,
    /// By the source address of a fixed device.
    Device,
    /// Not at all.
    Nothing,
}

/// Whether the far end has shown that it receives what we send to its address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contact {
    /// A caller whom we have not answered yet, or a trunk that has not answered us.
    Early,
    /// A caller whom we have answered, before the ACK.
    Answered,
    /// The far end has acknowledged our answer, or answered our INVITE.
    Confirmed,
}

/// The far end of a leg.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FarEnd {
    /// The host that signals the leg.
    pub host: IpAddr,
    /// How it is known.
    pub proof: Proof,
    /// Whether it has shown that it receives our messages.
    pub contact: Contact,
    /// It had answered, or was answered, before this node took the leg over.
    pub goes_on: bool,
}

impl FarEnd {
    /// The far end is not known yet: no audio is exchanged.
    pub const UNKNOWN: Self = Self {
        host: IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        proof: Proof::Nothing,
        contact: Contact::Early,
        goes_on: false,
    };

    /// A caller who signals from `host`.
    pub fn caller(site: &Site, from: &Caller, host: IpAddr) -> Self {
        let fixed = |extension| {
            let spec = site.extensions.get(extension);
            spec.is_some_and(|spec| spec.contact.is_some())
        };
        let proof = match (&from.trunk, &from.extension) {
            (Some(_), _) => Proof::Trunk,
            (None, Some(extension)) if fixed(extension) => Proof::Device,
            (None, Some(_)) => Proof::Digest,
            (None, None) => Proof::Nothing,
        };
        let contact = Contact::Early;
        Self {
            host,
            proof,
            contact,
            goes_on: false,
        }
    }

    /// A far end that we call at `host`. Only registered phones have a flow in their target.
    pub fn called(role: &LegRole, target: &LegTarget, host: IpAddr) -> Self {
        let proof = match role {
            LegRole::Trunk(..) | LegRole::Caller => Proof::Trunk,
            LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Supervisor(_) => {
                if target.flow.is_some() {
                    Proof::Digest
                } else {
                    Proof::Device
                }
            }
        };
        let contact = match proof {
            Proof::Trunk => Contact::Early,
            Proof::Digest | Proof::Device | Proof::Nothing => Contact::Confirmed,
        };
        Self {
            host,
            proof,
            contact,
            goes_on: false,
        }
    }

    /// The hosts to exchange audio with, if the SDP names `remote`.
    pub fn reach(&self, remote: Option<SocketAddr>) -> Reach {
        let elsewhere = remote.is_some_and(|remote| remote.ip() != self.host);
        match (self.proof, self.contact) {
            // The INVITE may be forged, and name a victim or an eavesdropper.
            (Proof::Trunk, Contact::Answered) if elsewhere => Reach::Unconfirmed,
            // Many trunks send nothing before the answer, and hear it ring for as long as that takes.
            (Proof::Trunk, Contact::Early) => Reach::Described,
            (Proof::Digest | Proof::Trunk, _) if elsewhere => Reach::Claimed,
            (Proof::Digest | Proof::Trunk, _) => Reach::Described,
            (Proof::Device, _) | (Proof::Nothing, Contact::Confirmed) => Reach::Signalling,
            (Proof::Nothing, Contact::Early | Contact::Answered) => Reach::Unconfirmed,
        }
    }

    /// True for a caller whose ACK must come soon: no ACK ever follows an INVITE with a forged
    /// source.
    pub fn is_doubted(&self) -> bool {
        self.proof != Proof::Digest
    }

    /// True when early media may be offered. A caller who is sent none generates the ringing tone
    /// locally.
    pub fn hears_early(&self) -> bool {
        self.reach(None) != Reach::Unconfirmed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reach_follows_proof_and_acknowledgement() {
        use Contact::{Answered, Confirmed, Early};
        use Reach::{Claimed, Described, Signalling, Unconfirmed};
        let host = IpAddr::from([127, 0, 0, 1]);
        let (own, other) = ([127, 0, 0, 1], [127, 0, 0, 9]);
        for (proof, remote, expected) in [
            (Proof::Digest, own, [Described; 3]),
            (Proof::Digest, other, [Claimed; 3]),
            (Proof::Trunk, own, [Described; 3]),
            (Proof::Trunk, other, [Described, Unconfirmed, Claimed]),
            (Proof::Device, own, [Signalling; 3]),
            (Proof::Device, other, [Signalling; 3]),
            (Proof::Nothing, own, [Unconfirmed, Unconfirmed, Signalling]),
            (
                Proof::Nothing,
                other,
                [Unconfirmed, Unconfirmed, Signalling],
            ),
        ] {
            let reach = [Early, Answered, Confirmed].map(|contact| {
                let far = FarEnd {
                    host,
                    proof,
                    contact,
                    goes_on: false,
                };
                far.reach(Some(SocketAddr::from((remote, 4_000))))
            });
            assert_eq!(reach, expected, "{proof:?} {remote:?}");
        }
    }
}

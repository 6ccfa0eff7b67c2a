//! A leg's media policy, derived from the site before the far end's SDP is known: the advertised address, encryption,
//! and a trunk's codecs and DTMF mode.

use std::net::IpAddr;

use strowger_media::NewLeg;
use strowger_model::call::{Caller, Codec};
use strowger_model::ids::{CallId, LegId, TenantKey, TrunkName};
use strowger_model::site::{EncryptionPolicy, Site, TrunkDtmfMode};

use super::playback::leg_key;
use super::session::Offer;
use crate::Shared;

#[derive(Clone, Debug)]
pub struct MediaPolicy {
    pub call: CallId,
    /// The service address on which the RTP ports are bound.
    pub address: IpAddr,
    /// That address as advertised to the far end.
    pub seen_as: IpAddr,
    /// The trunk's codecs in order of preference; empty if none are configured.
    pub codecs: Vec<Codec>,
    /// The codecs allowed if none are configured.
    pub usual: &'static [Codec],
    pub keys: TrunkDtmfMode,
    pub secure: EncryptionPolicy,
}

impl MediaPolicy {
    /// The policy for a far end at `host`, which is on `trunk` or else is a phone. `address` is the leg's local
    /// address.
    pub fn new(
        shared: &Shared,
        call: CallId,
        (address, host): (IpAddr, IpAddr),
        trunk: Option<&TenantKey<TrunkName>>,
    ) -> Self {
        let (codecs, keys) = {
            let state = shared.state.read();
            let spec = trunk.and_then(|(tenant, name)| state.site(tenant)?.trunks.get(name));
            spec.map_or_else(Default::default, |spec| (spec.codecs.clone(), spec.keys))
        };
        Self {
            call,
            address,
            seen_as: shared.advertised_address(host, address),
            codecs,
            usual: usual(trunk.is_some()),
            keys,
            secure: EncryptionPolicy::Off,
        }
    }

    pub fn new_leg(&self, leg: LegId) -> NewLeg {
        let (key, call) = (leg_key(leg), Some(self.call.0));
        NewLeg { key, call }
    }

    /// Sets the site's encryption policy.
    #[must_use]
    pub fn with_srtp(self, secure: EncryptionPolicy) -> Self {
        Self { secure, ..self }
    }

    /// The codecs to offer, given the other party's `peer_codecs`. G.722 and Opus are included only if that party
    /// supports them too, or the trunk has nothing else.
    pub fn offer_codecs(&self, mut liked: Vec<Codec>) -> Vec<Codec> {
        if self.codecs.is_empty() {
            liked.retain(|codec| self.usual.contains(codec));
            return merge_codecs(liked, &Codec::G711);
        }
        let fits = |codec: &Codec| !codec.is_wideband() || liked.contains(codec);
        let fitting: Vec<Codec> = self.codecs.iter().copied().filter(fits).collect();
        if fitting.is_empty() { self.codecs.clone() } else { fitting }
    }

    /// The codecs for a re-offer: those already `negotiated` are retained, even if the site has changed.
    pub fn reoffer_codecs(&self, before: Vec<Codec>) -> Vec<Codec> {
        if self.codecs.is_empty() { merge_codecs(before, &Codec::G711) } else { merge_codecs(before, &self.codecs) }
    }

    /// The codecs that the far end may offer.
    pub fn accepted_codecs(&self) -> &[Codec] {
        if self.codecs.is_empty() { self.usual } else { &self.codecs }
    }
}

/// The codecs allowed if the site configures none. Phones may use any. Trunks use Opus only if it is configured,
/// because few carriers support it.
fn usual(is_trunk: bool) -> &'static [Codec] {
    if is_trunk { &Codec::UNNAMED } else { &Codec::ALL }
}

/// Appends the codecs from `more` that are not yet in `codecs`.
pub fn merge_codecs(mut codecs: Vec<Codec>, more: &[Codec]) -> Vec<Codec> {
    for codec in more {
        if !codecs.contains(codec) {
            codecs.push(*codec);
        }
    }
    codecs
}

/// True if the caller's offer includes a codec allowed on the caller's trunk.
pub fn has_allowed_codec(site: &Site, from: &Caller, offer: &Offer) -> bool {
    let trunk = from.trunk.as_ref().and_then(|name| site.trunks.get(name));
    let wanted = match trunk {
        Some(trunk) if !trunk.codecs.is_empty() => &*trunk.codecs,
        _ => usual(trunk.is_some()),
    };
    wanted.iter().any(|codec| offer.codecs.contains(codec))
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use strowger_model::site::TrunkSpec;

    use super::*;

    const A: Codec = Codec::Pcma;
    const U: Codec = Codec::Pcmu;
    const W: Codec = Codec::G722;
    const O: Codec = Codec::Opus;

    #[test]
    fn codecs_of_a_trunk_come_in_its_order_and_no_others() {
        for (own, liked, offered, resumed) in [
            (&[][..], &[A][..], &[A, U][..], &[A, U][..]),
            (&[], &[U, A], &[U, A], &[U, A]),
            (&[A, U], &[U, A], &[A, U], &[U, A]),
            (&[A], &[U], &[A], &[U, A]),
            // G.722 is offered only if the other party supports it.
            (&[], &[W, A], &[W, A, U], &[W, A, U]),
            (&[W, A], &[A, U], &[A], &[A, U, W]),
            (&[A, W], &[W, U], &[A, W], &[W, U, A]),
            (&[W], &[U], &[W], &[U, W]),
            // Likewise Opus, which a trunk must also have configured.
            (&[], &[O, U], &[U, A], &[O, U, A]),
            (&[O, A], &[O, U], &[O, A], &[O, U, A]),
            (&[O, A], &[W, U], &[A], &[W, U, O, A]),
        ] {
            let terms = MediaPolicy {
                call: CallId(1),
                address: Ipv4Addr::LOCALHOST.into(),
                seen_as: Ipv4Addr::LOCALHOST.into(),
                codecs: own.to_vec(),
                usual: usual(true),
                keys: TrunkDtmfMode::Events,
                secure: EncryptionPolicy::Off,
            };
            assert_eq!(terms.offer_codecs(liked.to_vec()), offered, "{own:?} {liked:?}");
            assert_eq!(terms.reoffer_codecs(liked.to_vec()), resumed, "{own:?}");
        }
    }

    #[test]
    fn trunk_with_one_codec_takes_only_offers_that_have_it() {
        let spec = TrunkSpec { codecs: vec![A], ..TrunkSpec::default() };
        let mut site = Site::default();
        site.trunks.insert("telco".into(), spec);
        let from =
            |trunk: Option<&str>| Caller { trunk: trunk.map(TrunkName::from), ..Caller::from_extension("1001".into()) };
        let offer = |codecs: &[Codec]| Offer { sdp: None, codecs: codecs.to_vec() };
        let over = from(Some("telco"));
        assert!(has_allowed_codec(&site, &over, &offer(&[U, A])));
        assert!(!has_allowed_codec(&site, &over, &offer(&[U])));
        assert!(has_allowed_codec(&site, &from(None), &offer(&[U])));
        assert!(has_allowed_codec(&site, &from(None), &offer(&[O])));
        site.trunks.insert("other".into(), TrunkSpec::default());
        assert!(has_allowed_codec(&site, &from(Some("other")), &offer(&[O, W])));
        assert!(!has_allowed_codec(&site, &from(Some("other")), &offer(&[O])));
    }
}

//! The WebRTC-specific part of a session: ICE credentials and DTLS-SRTP keys.
//!
//! Both survive a failover. The credentials are in the SDP that the leg's row stores anyway, and the keys are added
//! when the handshake completes. The browser therefore notices only a short gap: its next packet and connectivity check
//! are handled at the same address. An ICE restart would have to wait for signalling, whose connection was lost with
//! the node.
//!
//! If the node failed during the handshake there are no keys, so the browser is offered an ICE restart and repeats the
//! handshake.

use strowger_media::{Engine, WebRtcParams, webrtc};
use strowger_model::srtp::SrtpKeys;
use strowger_sip::sdp::{self, LocalMedia, Media, NegotiatedMedia, WebRtcAttributes};

use super::MediaSession;
use crate::audio::playback::leg_key;

/// Fresh ICE credentials with our fingerprint. `None` if this process cannot generate a certificate.
fn own_side() -> Option<WebRtcAttributes> {
    let name = hex::encode(rand::random::<[u8; 4]>());
    let password = hex::encode(rand::random::<[u8; 16]>());
    Some(WebRtcAttributes::new(name, password, webrtc::fingerprint()?))
}

/// New ICE credentials with the same certificate, which must not change while the keys are in use (RFC 8842 §5.5).
fn other_way(before: Option<WebRtcAttributes>) -> Option<WebRtcAttributes> {
    let (before, new) = before.zip(own_side())?;
    Some(WebRtcAttributes { name: new.name, password: new.password, ..before })
}

impl MediaSession {
    /// Marks the far end as a browser, so that it gets a WebRTC offer.
    pub fn enable_webrtc(&mut self) {
        self.local.web = own_side();
    }

    /// Our side for an answer to this offer. A browser that is new to the session, or restarts ICE, gets new
    /// credentials.
    pub(super) fn local_media_for(&self, offer: &str, ours: LocalMedia) -> LocalMedia {
        let Some(theirs) = sdp::parse_webrtc(offer) else {
            return ours;
        };
        let agreed = self.agreed.as_ref();
        let before = agreed.and_then(|agreed| Some(&agreed.web.as_ref()?.theirs));
        let web = match before {
            Some(before) if before.has_same_ice_credentials(&theirs) => ours.web,
            Some(before) if before.fingerprint == theirs.fingerprint => other_way(ours.web),
            Some(_) | None => own_side(),
        };
        LocalMedia { web, ..ours }
    }

    /// Configures the engine with the negotiated WebRTC parameters.
    pub(super) fn apply_webrtc(&mut self, engine: &Engine, answered: &NegotiatedMedia) {
        let Some(both) = &answered.web else {
            return;
        };
        let fingerprint = both.theirs.fingerprint;
        let agreed = self.agreed.as_ref();
        let before = agreed.and_then(|agreed| agreed.web.as_ref());
        // A new certificate means a new DTLS handshake, so the old keys no longer apply.
        if before.is_some_and(|before| before.theirs.fingerprint != fingerprint) {
            self.browser_keys = None;
        }
        let media = WebRtcParams {
            name: both.ours.name.clone(),
            password: both.ours.password.clone(),
            their_name: both.theirs.name.clone(),
            fingerprint: fingerprint.unwrap_or_default(),
            keys: self.browser_keys,
        };
        // This fails only if the engine is stopping, in which case the call is ending too.
        let _ = engine.connect_webrtc(leg_key(self.leg), media);
        let mid = both.theirs.mid.clone();
        self.local.web = Some(WebRtcAttributes { mid: mid.or_else(|| both.ours.mid.clone()), ..both.ours.clone() });
    }

    pub fn set_dtls_keys(&mut self, keys: SrtpKeys) {
        self.browser_keys = Some(keys);
    }

    pub fn dtls_keys(&self) -> Option<SrtpKeys> {
        self.browser_keys
    }

    /// Resumes with the previous owner's keys. Without them, or at a different address, the next offer restarts ICE.
    pub fn resume_webrtc(&mut self, engine: &Engine, keys: Option<SrtpKeys>) {
        let agreed = self.agreed.as_ref().filter(|agreed| agreed.web.is_some());
        let Some(agreed) = agreed.cloned() else {
            return;
        };
        if keys.is_none() {
            let mid = self.local.web.take().and_then(|web| web.mid);
            self.local.web = own_side().map(|web| WebRtcAttributes { mid, ..web });
            return;
        }
        self.browser_keys = keys;
        self.apply_webrtc(engine, &agreed);
        if self.is_moved() {
            self.local.web = other_way(self.local.web.take());
        }
    }

    /// True if the site requires SRTP and the far end is not a browser, whose media is always encrypted.
    pub fn must_be_encrypted(&self) -> bool {
        self.local.protection.is_required() && self.local.web.is_none()
    }

    /// True if the far end may use T.38, which is unencrypted and not supported by browsers.
    pub fn allows_t38(&self) -> bool {
        !self.local.protection.is_required() && self.local.web.is_none()
    }

    /// True if the ICE credentials advertised to the browser differ from our current ones.
    pub(super) fn needs_ice_restart(&self, known: &Media) -> bool {
        let both = known.web.as_ref().zip(self.local.web.as_ref());
        both.is_some_and(|(known, ours)| !known.has_same_ice_credentials(ours))
    }
}

#[cfg(test)]
mod tests {
    use strowger_media::{EngineConfig, MasterKey, PortPriority, Suite};
    use strowger_model::call::Codec;
    use strowger_model::ids::LegId;
    use strowger_model::site::{EncryptionPolicy, TrunkDtmfMode};
    use strowger_sip::dialog::Role;

    use super::super::StoredSdp;
    use super::*;
    use crate::audio::allowed_hosts::FarEnd;
    use crate::audio::media_policy::MediaPolicy;

    /// A browser's SDP with this ICE ufrag, and a fingerprint filled with this byte.
    fn browser_with(name: &str, hash: u8) -> String {
        let hash = vec![format!("{hash:02X}"); 32].join(":");
        format!(
            "v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\nm=audio 9 UDP/TLS/RTP/SAVPF 0\r\n\
             c=IN IP4 0.0.0.0\r\na=ice-ufrag:{name}\r\na=ice-pwd:{}\r\na=mid:a\r\na=rtcp-mux\r\n\
             a=fingerprint:sha-256 {hash}\r\na=setup:active\r\n",
            "p".repeat(24)
        )
    }

    fn terms() -> MediaPolicy {
        MediaPolicy {
            call: strowger_model::ids::CallId(1),
            address: [127, 0, 0, 1].into(),
            seen_as: [127, 0, 0, 1].into(),
            codecs: Vec::new(),
            usual: &Codec::ALL,
            keys: TrunkDtmfMode::Events,
            secure: EncryptionPolicy::Off,
        }
    }

    fn engine(first: u16) -> Engine {
        let config = EngineConfig { ports: first..=first + 19, ..EngineConfig::default() };
        Engine::start(config).expect("starts").0
    }

    fn keys() -> SrtpKeys {
        let key = |byte: u8| MasterKey::new(Suite::Gcm128, &[byte; 28]).expect("valid key length");
        SrtpKeys { ours: key(1), theirs: key(2), mki: 0 }
    }

    /// Our WebRTC attributes in the last SDP.
    fn ours(session: &MediaSession) -> WebRtcAttributes {
        let (ours, _) = session.descriptions();
        sdp::parse_webrtc(&ours.expect("local SDP")).expect("WebRTC SDP")
    }

    #[test]
    fn credentials_change_only_with_those_of_the_browser() {
        let engine = engine(32_020);
        let (terms, far) = (terms(), FarEnd::UNKNOWN);
        let place = (&terms, PortPriority::Ordinary);
        let session = MediaSession::open(&engine, LegId(1), place, far, vec![Codec::Pcmu]);
        let mut session = session.expect("opens");
        session.answer(&engine, &browser_with("first", 1)).expect("compatible SDP");
        session.set_dtls_keys(keys());
        assert!(!session.allows_t38());
        let first = ours(&session);
        for (name, hash, has_same_way, has_keys) in
            [("first", 1, true, true), ("other", 1, false, true), ("third", 2, false, false)]
        {
            let before = ours(&session);
            let same = session.stage_offer(&browser_with(name, hash)).expect("compatible SDP");
            session.commit_offer(&engine).expect("an answer");
            let now = ours(&session);
            assert_eq!((same, now.has_same_ice_credentials(&before)), (has_same_way, has_same_way));
            assert_eq!(session.dtls_keys().is_some(), has_keys, "{name}");
            assert_eq!(now.fingerprint, first.fingerprint, "one certificate per process");
        }
        let offer = session.offer();
        assert!(offer.contains("a=mid:a\r\n") && offer.contains("a=setup:actpass\r\n"));
    }

    #[test]
    fn next_node_goes_on_with_the_keys_or_seeks_another_way() {
        let (terms, far) = (terms(), FarEnd::UNKNOWN);
        let first = engine(32_000);
        let place = (&terms, PortPriority::Ordinary);
        let before = MediaSession::open(&first, LegId(1), place, far, vec![Codec::Pcmu]);
        let mut before = before.expect("opens");
        before.enable_webrtc();
        assert!(before.offer().contains("UDP/TLS/RTP/SAVPF"));
        let answer = browser_with("there", 1);
        before.accept_answer(&first, &answer).expect("compatible SDP");
        let known = ours(&before);
        let (ours, theirs) = before.descriptions();
        let heard = StoredSdp { ours: ours.as_deref().expect("offered"), theirs: theirs.as_deref(), role: Role::Uac };
        first.stop();
        for keys in [Some(keys()), None] {
            let next = engine(32_000);
            let after = MediaSession::resume(&next, LegId(1), &terms, far, &heard, false);
            let mut after = after.expect("resumes");
            assert!(!after.is_moved(), "its port is free again");
            let goes_on = keys.is_some();
            after.resume_webrtc(&next, keys);
            assert_eq!(after.is_moved(), !goes_on, "the browser needs a re-offer");
            assert_eq!(after.dtls_keys().is_some(), goes_on);
            let offered = sdp::parse_webrtc(&after.offer_after_move()).expect("WebRTC SDP");
            assert_eq!(offered.has_same_ice_credentials(&known), goes_on);
            next.stop();
        }
    }
}

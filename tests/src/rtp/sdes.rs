//! SDES-SRTP (RFC 4568) for load tests. The caller supplies the ciphers, since this library links no product crate.

use crate::call_load::NewCipher;

const SUITE: &str = "AES_CM_128_HMAC_SHA1_80";
pub(super) const TAG_BYTES: usize = 10;

/// Authenticates and decrypts a packet in place, and returns its length without the tag.
pub type Decrypt = Box<dyn FnMut(&mut [u8]) -> Option<usize> + Send>;

/// A phone's `AES_CM_128_HMAC_SHA1_80` implementation.
#[derive(Clone, Copy)]
pub struct Srtp {
    /// The phone's key in base64.
    pub key: &'static str,
    /// Creates a sender with that key.
    pub sender: NewCipher,
    /// Creates a receiver for the peer's key in base64.
    pub receiver: fn(&str) -> Decrypt,
}

/// The negotiated state of one call.
pub(super) struct Session {
    srtp: Srtp,
    peer_sdp: Option<String>,
    /// One decryptor per SDP received from the peer, since packets that have not been read yet may use an earlier key.
    receivers: Vec<Decrypt>,
}

impl Session {
    pub(super) fn new(srtp: Srtp) -> Self {
        Self { srtp, peer_sdp: None, receivers: Vec::new() }
    }

    pub(super) fn set_peer_sdp(&mut self, sdp: &str) {
        let key = crypto_line(sdp).1.split([':', '|', ' ']).nth(2);
        self.receivers.push((self.srtp.receiver)(key.expect("an inline key")));
        self.peer_sdp = Some(sdp.to_owned());
    }

    pub(super) fn local_sdp(&self, plain_sdp: String) -> String {
        with_crypto(plain_sdp, self.srtp.key, self.peer_sdp.as_deref())
    }

    pub(super) fn decrypt(&mut self, packet: &mut [u8]) -> Option<usize> {
        self.receivers.iter_mut().find_map(|decrypt| decrypt(packet))
    }
}

/// Adds the key to an offer, or to the answer to `offer`.
pub(crate) fn with_crypto(mut sdp: String, key: &str, offer: Option<&str>) -> String {
    if offer.is_none_or(|offer| offer.contains("RTP/SAVP")) {
        sdp = sdp.replace("RTP/AVP", "RTP/SAVP");
    }
    let attribute = offer.map_or("a=crypto:1 ", |offer| crypto_line(offer).0);
    format!("{sdp}{attribute}{SUITE} inline:{key}\r\n")
}

/// The text before and after the suite's name.
fn crypto_line(sdp: &str) -> (&str, &str) {
    let line = sdp.lines().find_map(|line| line.split_once(SUITE));
    line.expect("the server negotiates SRTP")
}

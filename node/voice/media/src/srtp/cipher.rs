//! Encrypts and authenticates single packets: AES in counter mode with HMAC-SHA1 (RFC 3711 §4), or AES-GCM (RFC 7714).
//!
//! A packet is decrypted only if its tag verifies, and is left unchanged otherwise.

use aes_gcm::aes::{Aes128Enc, Aes256Enc};
use aes_gcm::{AeadInOut, Aes128Gcm, Aes256Gcm};
use ctr::cipher::{InnerIvInit, KeyIvInit, StreamCipher, StreamCipherCore};
use ctr::{Ctr128BE, CtrCore, flavors};
use hmac::{Hmac, KeyInit, Mac};
use sha1::Sha1;
use strowger_types::srtp::{MasterKey, Suite};

use super::RTCP_HEADER;

const GCM_TAG: usize = 16;
/// The SRTCP trailer: the E flag and the index.
const SRTCP_INDEX_BYTES: usize = 4;
/// The E flag: the packet is encrypted.
const ENCRYPTED: u32 = 1 << 31;

/// RTP and RTCP use separate session keys, derived from the master key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CipherPurpose {
    Rtp,
    Rtcp,
}

impl CipherPurpose {
    /// The key derivation labels for the encryption key, authentication key and salt (RFC 3711 §4.3.1, §4.3.2).
    fn labels(self) -> [u8; 3] {
        match self {
            Self::Rtp => [0, 1, 2],
            Self::Rtcp => [3, 4, 5],
        }
    }
}

/// Session keys for RTP or RTCP in one direction.
pub(super) enum Cipher {
    AesCm(Box<AesCmHmac>),
    Gcm(Gcm, [u8; 12]),
}

/// The keystream for one packet.
type Keystream<'a> = CtrCore<&'a Aes128Enc, flavors::Ctr128BE>;

/// AES in counter mode with HMAC-SHA1 authentication.
pub(super) struct AesCmHmac {
    aes: Aes128Enc,
    salt: [u8; 14],
    mac: Hmac<Sha1>,
    /// Tag length in bytes.
    tag_len: usize,
}

pub(super) enum Gcm {
    Aes128(Box<Aes128Gcm>),
    Aes256(Box<Aes256Gcm>),
}

/// Derives a session key (RFC 3711 §4.3.3, RFC 6188 §3). A short salt is zero-padded.
fn derive<const N: usize>(master: &MasterKey, label: u8) -> [u8; N] {
    let mut iv = [0; 16];
    for (byte, salt) in iv.iter_mut().zip(master.salt()) {
        *byte = *salt;
    }
    iv[7] ^= label;
    let mut key = [0; N];
    if let Ok(key_256) = <[u8; 32]>::try_from(master.key()) {
        Ctr128BE::<Aes256Enc>::new(&key_256.into(), &iv.into()).apply_keystream(&mut key);
    } else {
        let key_128 = <[u8; 16]>::try_from(master.key());
        let key_128 = key_128.expect("a master key has 16 or 32 bytes");
        Ctr128BE::<Aes128Enc>::new(&key_128.into(), &iv.into()).apply_keystream(&mut key);
    }
    key
}

/// SSRC and index, laid out for the IV. AES-GCM uses the last 12 bytes.
fn iv_input((ssrc, index): (u32, u64)) -> [u8; 14] {
    let [s0, s1, s2, s3] = ssrc.to_be_bytes();
    let [_, _, i0, i1, i2, i3, i4, i5] = index.to_be_bytes();
    [0, 0, 0, 0, s0, s1, s2, s3, i0, i1, i2, i3, i4, i5]
}

/// The rollover counter (ROC) of a packet index.
fn roc(index: u64) -> [u8; 4] {
    let [_, _, i0, i1, i2, i3, _, _] = index.to_be_bytes();
    [i0, i1, i2, i3]
}

impl AesCmHmac {
    /// Encrypts or decrypts.
    fn apply(&self, iv_bytes: [u8; 14], bytes: &mut [u8]) {
        let mut iv = [0; 16];
        for ((byte, salt), input) in iv.iter_mut().zip(self.salt).zip(iv_bytes) {
            *byte = salt ^ input;
        }
        let stream = Keystream::inner_iv_init(&self.aes, &iv.into());
        stream.apply_keystream_partial(bytes.into());
    }

    fn mac(&self, message: &[u8], suffix: &[u8]) -> Hmac<Sha1> {
        let mut mac = self.mac.clone();
        mac.update(message);
        mac.update(suffix);
        mac
    }

    /// Appends the tag to the first `length` bytes. Returns the new length.
    fn sign(&self, buffer: &mut [u8], length: usize, suffix: &[u8]) -> Option<usize> {
        let mac = self.mac(buffer.get(..length)?, suffix);
        let tag = mac.finalize().into_bytes();
        let end = length + self.tag_len;
        let tag_out = buffer.get_mut(length..end)?;
        tag_out.copy_from_slice(tag.get(..self.tag_len)?);
        Some(end)
    }

    /// Verifies the tag, and returns the length without MKI and tag.
    fn verify(&self, packet: &[u8], mki: usize, suffix: &[u8]) -> Option<usize> {
        let tag_at = packet.len().checked_sub(self.tag_len)?;
        let length = tag_at.checked_sub(mki)?;
        let mac = self.mac(packet.get(..length)?, suffix);
        mac.verify_truncated_left(packet.get(tag_at..)?).ok()?;
        Some(length)
    }
}

impl Gcm {
    fn seal(&self, nonce: [u8; 12], aad: &[u8], body: &mut [u8]) -> Option<[u8; GCM_TAG]> {
        let nonce = nonce.into();
        let tag = match self {
            Self::Aes128(gcm) => gcm.encrypt_inout_detached(&nonce, aad, body.into()),
            Self::Aes256(gcm) => gcm.encrypt_inout_detached(&nonce, aad, body.into()),
        };
        tag.ok().map(Into::into)
    }

    fn open(&self, nonce: [u8; 12], aad: &[u8], body: &mut [u8], tag: [u8; GCM_TAG]) -> bool {
        let (nonce, tag) = (nonce.into(), tag.into());
        let opened = match self {
            Self::Aes128(gcm) => gcm.decrypt_inout_detached(&nonce, aad, body.into(), &tag),
            Self::Aes256(gcm) => gcm.decrypt_inout_detached(&nonce, aad, body.into(), &tag),
        };
        opened.is_ok()
    }
}

fn nonce(salt: &[u8; 12], iv_bytes: [u8; 14]) -> [u8; 12] {
    let mut nonce = *salt;
    for (byte, input) in nonce.iter_mut().zip(iv_bytes.into_iter().skip(2)) {
        *byte ^= input;
    }
    nonce
}

impl Cipher {
    pub(super) fn new(master: &MasterKey, purpose: CipherPurpose) -> Self {
        let [encryption, authentication, salt] = purpose.labels();
        let tag_len = match (master.suite(), purpose) {
            (Suite::Gcm128, _) => {
                let key: [u8; 16] = derive(master, encryption);
                let gcm = Gcm::Aes128(Box::new(Aes128Gcm::new(&key.into())));
                return Self::Gcm(gcm, derive(master, salt));
            }
            (Suite::Gcm256, _) => {
                let key: [u8; 32] = derive(master, encryption);
                let gcm = Gcm::Aes256(Box::new(Aes256Gcm::new(&key.into())));
                return Self::Gcm(gcm, derive(master, salt));
            }
            // Only SRTP uses short tags (RFC 4568 §6.2.2).
            (Suite::AesCm32, CipherPurpose::Rtp) => 4,
            (Suite::AesCm32 | Suite::AesCm80, _) => 10,
        };
        let key: [u8; 16] = derive(master, encryption);
        let auth_key: [u8; 20] = derive(master, authentication);
        Self::AesCm(Box::new(AesCmHmac {
            aes: Aes128Enc::new(&key.into()),
            salt: derive(master, salt),
            mac: Hmac::new_from_slice(&auth_key).expect("HMAC takes a key of any length"),
            tag_len,
        }))
    }

    /// Encrypts an RTP payload. Returns the packet length with the tag; `None` if the buffer is too small.
    pub(super) fn protect_rtp(
        &self,
        buffer: &mut [u8],
        (header, length): (usize, usize),
        (ssrc, index): (u32, u64),
    ) -> Option<usize> {
        let iv_bytes = iv_input((ssrc, index));
        match self {
            Self::AesCm(cipher) => {
                cipher.apply(iv_bytes, buffer.get_mut(header..length)?);
                cipher.sign(buffer, length, &roc(index))
            }
            Self::Gcm(gcm, salt) => {
                let (packet, rest) = buffer.split_at_mut_checked(length)?;
                let (head, body) = packet.split_at_mut_checked(header)?;
                let tag_out = rest.first_chunk_mut::<GCM_TAG>()?;
                *tag_out = gcm.seal(nonce(salt, iv_bytes), head, body)?;
                Some(length + GCM_TAG)
            }
        }
    }

    /// Decrypts an SRTP packet with an MKI of `mki` bytes. Returns its length without the tag; `None` if authentication
    /// fails.
    pub(super) fn unprotect_rtp(
        &self,
        packet: &mut [u8],
        (header, mki): (usize, usize),
        (ssrc, index): (u32, u64),
    ) -> Option<usize> {
        let iv_bytes = iv_input((ssrc, index));
        match self {
            Self::AesCm(cipher) => {
                let length = cipher.verify(packet, mki, &roc(index))?;
                cipher.apply(iv_bytes, packet.get_mut(header..length)?);
                Some(length)
            }
            Self::Gcm(gcm, salt) => {
                let length = packet.len().checked_sub(mki + GCM_TAG)?;
                let (packet, rest) = packet.split_at_mut_checked(length)?;
                let (head, body) = packet.split_at_mut_checked(header)?;
                let tag = *rest.first_chunk::<GCM_TAG>()?;
                let is_authentic = gcm.open(nonce(salt, iv_bytes), head, body, tag);
                is_authentic.then_some(length)
            }
        }
    }

    /// Encrypts an RTCP packet. Returns its length with index and tag.
    pub(super) fn protect_rtcp(&self, buffer: &mut [u8], length: usize, (ssrc, index): (u32, u32)) -> Option<usize> {
        let iv_bytes = iv_input((ssrc, u64::from(index)));
        let trailer = (index | ENCRYPTED).to_be_bytes();
        match self {
            Self::AesCm(cipher) => {
                cipher.apply(iv_bytes, buffer.get_mut(RTCP_HEADER..length)?);
                *buffer.get_mut(length..)?.first_chunk_mut::<SRTCP_INDEX_BYTES>()? = trailer;
                cipher.sign(buffer, length + SRTCP_INDEX_BYTES, &[])
            }
            Self::Gcm(gcm, salt) => {
                let (packet, rest) = buffer.split_at_mut_checked(length)?;
                let (head, body) = packet.split_at_mut_checked(RTCP_HEADER)?;
                let (tag, rest) = rest.split_first_chunk_mut::<GCM_TAG>()?;
                *tag = gcm.seal(nonce(salt, iv_bytes), &rtcp_aad(head, trailer), body)?;
                *rest.first_chunk_mut::<SRTCP_INDEX_BYTES>()? = trailer;
                Some(length + GCM_TAG + SRTCP_INDEX_BYTES)
            }
        }
    }

    /// Decrypts an SRTCP packet. Returns its plain length and its index.
    pub(super) fn unprotect_rtcp(&self, packet: &mut [u8], mki: usize, ssrc: u32) -> Option<(usize, u32)> {
        // The index and MKI follow the packet. The tag comes after them with HMAC, and before them with AES-GCM.
        let end = match self {
            Self::AesCm(cipher) => cipher.verify(packet, mki, &[])?,
            Self::Gcm(..) => packet.len().checked_sub(mki)?,
        };
        let trailer_at = end.checked_sub(SRTCP_INDEX_BYTES)?;
        let trailer = *packet.get(trailer_at..end)?.first_chunk::<SRTCP_INDEX_BYTES>()?;
        let (is_encrypted, index) = match u32::from_be_bytes(trailer) {
            trailer if trailer & ENCRYPTED != 0 => (true, trailer & !ENCRYPTED),
            trailer => (false, trailer),
        };
        let iv_bytes = iv_input((ssrc, u64::from(index)));
        match self {
            Self::AesCm(cipher) => {
                let body = packet.get_mut(RTCP_HEADER..trailer_at)?;
                if is_encrypted {
                    cipher.apply(iv_bytes, body);
                }
                Some((trailer_at, index))
            }
            Self::Gcm(gcm, salt) => {
                let length = trailer_at.checked_sub(GCM_TAG)?;
                let (packet, rest) = packet.split_at_mut_checked(length)?;
                let (head, body) = packet.split_at_mut_checked(RTCP_HEADER)?;
                let tag = *rest.first_chunk::<GCM_TAG>()?;
                let aad = rtcp_aad(head, trailer);
                let is_authentic = is_encrypted && gcm.open(nonce(salt, iv_bytes), &aad, body, tag);
                is_authentic.then_some((length, index))
            }
        }
    }
}

/// The associated data of an SRTCP packet under AES-GCM (RFC 7714 §9.2).
fn rtcp_aad(head: &[u8], trailer: [u8; SRTCP_INDEX_BYTES]) -> [u8; RTCP_HEADER + SRTCP_INDEX_BYTES] {
    let mut aad = [0; RTCP_HEADER + SRTCP_INDEX_BYTES];
    for (slot, byte) in aad.iter_mut().zip(head.iter().chain(&trailer)) {
        *slot = *byte;
    }
    aad
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bytes(hex: &str) -> Vec<u8> {
        let digits = hex.chars().filter_map(|digit| digit.to_digit(16));
        let digits: Vec<u8> = digits.map(|digit| digit as u8).collect();
        let pairs = digits.chunks(2);
        pairs.map(|pair| (pair[0] << 4) | pair[1]).collect()
    }

    fn array<const N: usize>(hex: &str) -> [u8; N] {
        bytes(hex).try_into().expect("expected length")
    }

    /// RFC 3711 appendix B.3.
    #[test]
    fn key_derivation_matches_rfc_3711() {
        let master = "e1f97a0d3e018be0d64fa32c06de4139 0ec675ad498afeebb6960b3aabe6";
        let master = MasterKey::new(Suite::AesCm80, &bytes(master)).expect("valid key length");
        let [encryption, authentication, salt] = CipherPurpose::Rtp.labels();
        let key: [u8; 16] = derive(&master, encryption);
        assert_eq!(key, array("c61e7a93744f39ee10734afe3ff7a087"));
        let key: [u8; 14] = derive(&master, salt);
        assert_eq!(key, array("30cbbc08863d8c85d49db34a9ae1"));
        let key: [u8; 94] = derive(&master, authentication);
        let expected = "cebe321f6ff7716b6fd4ab49af256a156d38baa48f0a0acf3c34e2359e6cdbcee049646c\
                      43d9327ad175578ef72270986371c10c9a369ac2f94a8c5fbcdddc256d6e919a48b610ef\
                      17c2041e474035766b68642c59bbfc2f34db60dbdfb2";
        assert_eq!(key, array(expected));
    }

    /// RFC 3711 appendix B.2.
    #[test]
    fn keystream_matches_rfc_3711() {
        let key: [u8; 16] = array("2b7e151628aed2a6abf7158809cf4f3c");
        let counter = AesCmHmac {
            aes: Aes128Enc::new(&key.into()),
            salt: array("f0f1f2f3f4f5f6f7f8f9fafbfcfd"),
            mac: Hmac::new_from_slice(&[]).expect("any length"),
            tag_len: 10,
        };
        let mut stream = vec![0; 0xff02 * 16];
        counter.apply(iv_input((0, 0)), &mut stream);
        let expected = "e03ead0935c95e80e166b16dd92b4eb4 d23513162b02d0f72a43a2fe4a5f97ab\
                      41e95b3bb0a2e8dd477901e4fca894c0";
        assert_eq!(stream[..48], bytes(expected));
        let expected = "ec8cdf7398607cb0f2d21675ea9ea1e4 362b7c3c6773516318a077d7fc5073ae\
                      6a2cc3787889374fbeb4c81b17ba6c44";
        assert_eq!(stream[0xfeff * 16..], bytes(expected));
    }

    /// RFC 7714 §16.1.1, §16.2.1, §17.1 and §17.3.
    #[test]
    fn aes_gcm_matches_rfc_7714() {
        let packet = "8040f17b8041f8d35501a0b2 47616c6c696120657374206f6d6e697320646976\
                      69736120696e207061727465732074726573";
        let report = "81c8000d4d617273 4e545031 4e545032 52545020 0000042a 0000e930 4c756e61\
                      deadbeef deadbeef deadbeef deadbeef deadbeef";
        for (key, sealed, sealed_report) in [
            (
                "000102030405060708090a0b0c0d0e0f",
                "8040f17b8041f8d35501a0b2 f24de3a3fb34de6cacba861c9d7e4bcabe633bd50d294e6f\
                 42a5f47a51c7d19b36de3adf8833899d7f27beb16a9152cf765ee4390cce",
                "81c8000d4d617273 63e94885dcdab67ca727d7662f6b7e997ff5c0f76c06f32dc676a5f1\
                 730d6fda4ce09b4686303ded0bb9275bc84aa45896cf4d2fc5abf87245d9eade800005d4",
            ),
            (
                "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f",
                "8040f17b8041f8d35501a0b2 32b1de78a822fe12ef9f78fa332e33aab18012389a58e2f3\
                 b50b2a0276ffae0f1ba63799b87b7aa3db36dfffd6b0f9bb7878d7a76c13",
                "81c8000d4d617273 d50ae4d1f5ce5d304ba297e47d470c282c3ece5dbffe0a50a2eaa5c1\
                 110555be8415f658c61de0476f1b6fad1d1eb30c4446839f57ff6f6cb26ac3be800005d4",
            ),
        ] {
            let gcm = match bytes(key).len() {
                16 => Gcm::Aes128(Box::new(Aes128Gcm::new(&array::<16>(key).into()))),
                _ => Gcm::Aes256(Box::new(Aes256Gcm::new(&array::<32>(key).into()))),
            };
            let cipher = Cipher::Gcm(gcm, *b"Quid pro quo");
            let (mut buffer, packet_id) = (bytes(packet), (0x5501_a0b2, 0xf17b));
            let length = buffer.len();
            buffer.resize(length + GCM_TAG, 0);
            let sealed_length = cipher.protect_rtp(&mut buffer, (12, length), packet_id);
            let expected = bytes(sealed);
            assert_eq!((sealed_length, &buffer), (Some(expected.len()), &expected));
            assert_eq!(cipher.unprotect_rtp(&mut buffer, (12, 0), packet_id), Some(length));
            assert_eq!(buffer[..length], bytes(packet));

            let (mut buffer, ssrc) = (bytes(report), 0x4d61_7273);
            let length = buffer.len();
            buffer.resize(length + GCM_TAG + SRTCP_INDEX_BYTES, 0);
            let sealed_length = cipher.protect_rtcp(&mut buffer, length, (ssrc, 0x5d4));
            let expected = bytes(sealed_report);
            assert_eq!((sealed_length, &buffer), (Some(expected.len()), &expected));
            let opened = cipher.unprotect_rtcp(&mut buffer, 0, ssrc);
            assert_eq!(opened, Some((length, 0x5d4)));
            assert_eq!(buffer[..length], bytes(report));
        }
    }
}

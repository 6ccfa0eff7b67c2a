//! In-place SRTP and SRTCP (RFC 3711; AES-GCM, RFC 7714).
//!
//! | Module | Content |
//! |---|---|
//! | `cipher` | encryption and authentication of one packet with a known index |
//! | `stream` | index estimation and replay protection |
//!
//! The ciphers come from RustCrypto. Existing SRTP crates allocate for every packet, and none can resume a stream that
//! another node started.
//!
//! Invariant: no two packets are encrypted with the same key, SSRC and index, because reusing a keystream would expose
//! both payloads. After a failover the indices already sent are unknown, so [`SrtpSender`] always starts a new SSRC.
//! [`SrtpReceiver`] resumes with the stored rollover counter or the next one, whichever authenticates the first packet.

mod cipher;
mod stream;

use strowger_types::srtp::{MasterKey, Rollover, SrtpKeys};

use self::cipher::{Cipher, CipherPurpose};
use self::stream::{InboundStream, ReplayWindow};
use crate::limits;
use crate::rtp;

/// The unencrypted RTCP header: the first word and the sender's SSRC.
const RTCP_HEADER: usize = 8;
/// SRTCP packets per key (RFC 3711 §9.2).
const RTCP_PACKETS_MAX: u32 = 1 << 31;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum UnprotectError {
    /// Wrong key, or modified in transit.
    #[error("SRTP authentication failed")]
    Forged,
    /// Already received, or older than the replay window.
    #[error("replayed packet")]
    Replayed,
}

pub struct SrtpSender {
    rtp: Cipher,
    rtcp: Cipher,
    /// The current SSRC and its used indices.
    stream: Option<(u32, ReplayWindow)>,
    /// SSRCs previously used with this key.
    used_ssrcs: Vec<u32>,
    rtcp_index: u32,
}

impl SrtpSender {
    /// The key must be unused, or used only with other SSRCs.
    pub fn new(key: &MasterKey) -> Self {
        Self {
            rtp: Cipher::new(key, CipherPurpose::Rtp),
            rtcp: Cipher::new(key, CipherPurpose::Rtcp),
            stream: None,
            used_ssrcs: Vec::new(),
            rtcp_index: 0,
        }
    }

    /// Encrypts the packet in the first `length` bytes of `buffer` and returns its new length. `None` if the buffer is
    /// too small, the packet is invalid or its index was already used; it must then not be sent.
    pub fn protect_rtp(&mut self, buffer: &mut [u8], length: usize) -> Option<usize> {
        let packet = buffer.get(..length)?;
        let header = rtp::header_length(packet)?;
        let (ssrc, sequence) = rtp::ssrc_and_sequence(packet)?;
        let window = match &mut self.stream {
            Some((current, window)) if *current == ssrc => window,
            stream => {
                // The indices of an earlier SSRC are forgotten, so returning to it could reuse a keystream.
                if self.used_ssrcs.contains(&ssrc) || self.used_ssrcs.len() >= limits::SRTP_STREAMS_SENT {
                    return None;
                }
                self.used_ssrcs.extend(stream.take().map(|(previous, _)| previous));
                &mut stream.insert((ssrc, ReplayWindow::default())).1
            }
        };
        let index = window.index_of(sequence)?;
        // A relayed duplicate, or a late packet that FEC has already replaced, would reuse a keystream.
        if !window.is_new(index) {
            return None;
        }
        let length = self.rtp.protect_rtp(buffer, (header, length), (ssrc, index))?;
        window.mark_seen(index);
        Some(length)
    }

    pub fn protect_rtcp(&mut self, buffer: &mut [u8], length: usize) -> Option<usize> {
        let ssrc = second_word(buffer.get(..length)?)?;
        let index = self.rtcp_index;
        if index >= RTCP_PACKETS_MAX {
            return None;
        }
        self.rtcp_index += 1;
        self.rtcp.protect_rtcp(buffer, length, (ssrc, index))
    }
}

pub struct SrtpReceiver {
    rtp: Cipher,
    rtcp: Cipher,
    mki: usize,
    /// Known inbound streams, most recently used last.
    streams: Vec<InboundStream>,
    restored: Vec<Rollover>,
}

impl SrtpReceiver {
    /// `mki` is the length of each packet's master key identifier, in bytes.
    pub fn new(key: &MasterKey, mki: u8) -> Self {
        Self {
            rtp: Cipher::new(key, CipherPurpose::Rtp),
            rtcp: Cipher::new(key, CipherPurpose::Rtcp),
            mki: usize::from(mki),
            streams: Vec::new(),
            restored: Vec::new(),
        }
    }

    /// Restores saved rollover counters, possibly from another node.
    pub fn restore_rollovers(&mut self, rollovers: Vec<Rollover>) {
        self.restored = rollovers;
    }

    /// The rollover counters, most recently used stream last.
    pub fn rollovers(&self) -> Vec<Rollover> {
        let streams = self.streams.iter();
        streams.filter_map(InboundStream::rollover).collect()
    }

    /// The current stream's rollover counter, if it has changed since it was last reported.
    pub fn take_new_rollover(&mut self) -> Option<Rollover> {
        self.streams.last_mut()?.take_new_rollover()
    }

    /// Authenticates and decrypts a packet in place. Returns its length without the tag.
    ///
    /// # Errors
    /// [`UnprotectError`]; the packet is left unchanged.
    pub fn unprotect_rtp(&mut self, packet: &mut [u8]) -> Result<usize, UnprotectError> {
        let header = rtp::header_length(packet).ok_or(UnprotectError::Forged)?;
        let (ssrc, sequence) = rtp::ssrc_and_sequence(packet).ok_or(UnprotectError::Forged)?;
        let at = self.stream_position(ssrc);
        let timestamp = second_word(packet).ok_or(UnprotectError::Forged)?;
        let inbound = at.and_then(|at| self.streams.get(at));
        let window = inbound.and_then(|inbound| inbound.rtp.as_ref());
        let restored = self.restored.iter().find(|rollover| rollover.ssrc == ssrc);
        let candidates = stream::candidate_indices(window, restored, sequence);
        let [likeliest, ..] = candidates;
        let is_replay = |index: u64| inbound.is_some_and(|inbound| inbound.is_replay(index, timestamp));
        // This only selects the error. The other candidates are still tried, since the sender may have restarted or
        // rolled over.
        let is_replayed = likeliest.is_none_or(is_replay);
        let mut fresh_candidates = candidates.into_iter().flatten().filter(|index| !is_replay(*index));
        let cipher = &self.rtp;
        let decrypted = fresh_candidates.find_map(|index| {
            let length = cipher.unprotect_rtp(packet, (header, self.mki), (ssrc, index))?;
            Some((index, length))
        });
        let (index, length) = decrypted.ok_or(match is_replayed {
            true => UnprotectError::Replayed,
            false => UnprotectError::Forged,
        })?;
        let reported = restored.map_or(0, |rollover| rollover.count);
        // Update the state only after authentication, so that forged packets can neither move the replay window nor
        // evict a stream.
        let inbound = self.touch(at, ssrc);
        inbound.resynchronise(index);
        inbound.record_packet(index, reported);
        inbound.record_timestamp(index, timestamp);
        Ok(length)
    }

    /// Like [`SrtpReceiver::unprotect_rtp`], for SRTCP.
    pub fn unprotect_rtcp(&mut self, packet: &mut [u8]) -> Result<usize, UnprotectError> {
        let ssrc = second_word(packet).ok_or(UnprotectError::Forged)?;
        let decrypted = self.rtcp.unprotect_rtcp(packet, self.mki, ssrc);
        let (length, index) = decrypted.ok_or(UnprotectError::Forged)?;
        let at = self.stream_position(ssrc);
        let window = &mut self.touch(at, ssrc).rtcp;
        let index = u64::from(index);
        if !window.is_new(index) {
            return Err(UnprotectError::Replayed);
        }
        window.mark_seen(index);
        Ok(length)
    }

    fn stream_position(&self, ssrc: u32) -> Option<usize> {
        self.streams.iter().position(|inbound| inbound.ssrc == ssrc)
    }

    /// Marks the stream at `at`, or a new one, as most recently used, evicting the least recently used if full.
    fn touch(&mut self, at: Option<usize>, ssrc: u32) -> &mut InboundStream {
        let count = self.streams.len();
        let inbound = match at {
            Some(at) if at + 1 == count => None,
            Some(at) => Some(self.streams.remove(at)),
            None => {
                if count >= limits::SRTP_STREAMS_RECEIVED {
                    self.streams.remove(0);
                }
                Some(InboundStream::new(ssrc))
            }
        };
        self.streams.extend(inbound);
        self.streams.last_mut().expect("a stream exists or was just added")
    }
}

/// The SSRC of an RTCP packet, or the timestamp of an RTP packet.
fn second_word(packet: &[u8]) -> Option<u32> {
    let (_, rest) = packet.split_first_chunk::<4>()?;
    let word = rest.first_chunk::<4>()?;
    Some(u32::from_be_bytes(*word))
}

/// A leg's SRTP keys and stream state for both directions.
pub(crate) struct SrtpSession {
    keys: SrtpKeys,
    pub(crate) outbound: SrtpSender,
    pub(crate) inbound: SrtpReceiver,
}

impl SrtpSession {
    pub(crate) fn new(keys: SrtpKeys) -> Self {
        Self { keys, outbound: SrtpSender::new(&keys.ours), inbound: SrtpReceiver::new(&keys.theirs, keys.mki) }
    }

    /// Takes over the previous session's state for unchanged keys. False if the local key is new, which requires a new
    /// stream.
    pub(crate) fn continue_from(&mut self, previous: Self) -> bool {
        if (self.keys.theirs, self.keys.mki) == (previous.keys.theirs, previous.keys.mki) {
            self.inbound = previous.inbound;
        } else {
            // After rekeying, some phones keep their rollover counter and others reset it.
            self.inbound.restore_rollovers(previous.inbound.rollovers());
        }
        let is_same_key = self.keys.ours == previous.keys.ours;
        // A fresh sender would forget the indices already used with this key, and restart the SRTCP index at zero.
        if is_same_key {
            self.outbound = previous.outbound;
        }
        is_same_key
    }
}

#[cfg(test)]
mod tests;

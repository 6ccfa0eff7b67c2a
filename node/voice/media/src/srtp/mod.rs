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
//! Invariant: no two packets are encrypted with the same key, SSRC and index, which would reveal both. After a failover
//! the indices already sent are unknown, so [`SrtpSender`] always starts a new SSRC. [`SrtpReceiver`] resumes with the
//! stored rollover counter or the next one, whichever authenticates the first packet.

mod cipher;
mod stream;

use strowger_types::srtp::{MasterKey, Rollover, SrtpKeys};

use self::cipher::{Cipher, CipherPurpose};
use self::stream::{InboundStream, ReplayWindow};
use crate::limits;
use crate::rtp;

/// The unencrypted RTCP header: the first word and the sender's SSRC.
const REPORT_HEADER: usize = 8;
/// SRTCP packets per key (RFC 3711 §9.2).
const REPORTS_MAX: u32 = 1 << 31;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum UnprotectError {
    /// Wrong key, or modified in transit.
    #[error("SRTP authentication failed")]
    Forged,
    /// Already received, or older than the replay window.
    #[error("replayed packet")]
    Repeated,
}

pub struct SrtpSender {
    packets: Cipher,
    reports: Cipher,
    /// The current SSRC and its used indices.
    stream: Option<(u32, ReplayWindow)>,
    /// SSRCs previously used with this key.
    former: Vec<u32>,
    reports_sent: u32,
}

impl SrtpSender {
    /// The key must be unused, or used only with other SSRCs.
    pub fn new(key: &MasterKey) -> Self {
        Self {
            packets: Cipher::new(key, CipherPurpose::Packets),
            reports: Cipher::new(key, CipherPurpose::Reports),
            stream: None,
            former: Vec::new(),
            reports_sent: 0,
        }
    }

    /// Encrypts the packet in the first `length` bytes of `buffer` and returns its new length. `None` if the buffer is
    /// too small, the packet is invalid or its index was already used; it must then not be sent.
    pub fn protect_rtp(&mut self, buffer: &mut [u8], length: usize) -> Option<usize> {
        let packet = buffer.get(..length)?;
        let header = rtp::header_length(packet)?;
        let (ssrc, sequence) = rtp::ssrc_and_sequence(packet)?;
        let window = match &mut self.stream {
            Some((known, window)) if *known == ssrc => window,
            stream => {
                // The indices of an earlier SSRC are forgotten, so returning to it could reuse a keystream.
                if self.former.contains(&ssrc) || self.former.len() >= limits::SRTP_STREAMS_SENT {
                    return None;
                }
                self.former.extend(stream.take().map(|(before, _)| before));
                &mut stream.insert((ssrc, ReplayWindow::default())).1
            }
        };
        let index = window.index_of(sequence)?;
        // A relayed duplicate, or a late packet that FEC has already replaced, would reuse a keystream.
        if !window.is_new(index) {
            return None;
        }
        let length = self.packets.protect_rtp(buffer, (header, length), (ssrc, index))?;
        window.mark_seen(index);
        Some(length)
    }

    pub fn protect_rtcp(&mut self, buffer: &mut [u8], length: usize) -> Option<usize> {
        let ssrc = second_word(buffer.get(..length)?)?;
        let index = self.reports_sent;
        if index >= REPORTS_MAX {
            return None;
        }
        self.reports_sent += 1;
        self.reports.protect_rtcp(buffer, length, (ssrc, index))
    }
}

pub struct SrtpReceiver {
    packets: Cipher,
    reports: Cipher,
    mki: usize,
    /// Known inbound streams, most recently used last.
    streams: Vec<InboundStream>,
    recalled: Vec<Rollover>,
}

impl SrtpReceiver {
    /// `mki` is the length of each packet's master key identifier, in bytes.
    pub fn new(key: &MasterKey, mki: u8) -> Self {
        Self {
            packets: Cipher::new(key, CipherPurpose::Packets),
            reports: Cipher::new(key, CipherPurpose::Reports),
            mki: usize::from(mki),
            streams: Vec::new(),
            recalled: Vec::new(),
        }
    }

    /// Restores saved rollover counters, possibly from another node.
    pub fn restore_rollovers(&mut self, rollovers: Vec<Rollover>) {
        self.recalled = rollovers;
    }

    /// The rollover counters, most recently used stream last.
    pub fn rollovers(&self) -> Vec<Rollover> {
        let heard = self.streams.iter();
        heard.filter_map(InboundStream::rollover).collect()
    }

    /// The current stream's rollover counter, once per change.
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
        let at = self.heard(ssrc);
        let timestamp = second_word(packet).ok_or(UnprotectError::Forged)?;
        let heard = at.and_then(|at| self.streams.get(at));
        let known = heard.and_then(|heard| heard.packets.as_ref());
        let recalled = self.recalled.iter().find(|one| one.ssrc == ssrc);
        let candidates = stream::candidate_indexes(known, recalled, sequence);
        let [likeliest, ..] = candidates;
        let is_replay = |index: u64| heard.is_some_and(|heard| heard.is_replay(index, timestamp));
        // This only selects the error. The other candidates are still tried, since the sender may have restarted or
        // rolled over.
        let has_passed = likeliest.is_none_or(is_replay);
        let mut possible = candidates.into_iter().flatten().filter(|index| !is_replay(*index));
        let cipher = &self.packets;
        let opened = possible.find_map(|index| {
            let length = cipher.unprotect_rtp(packet, (header, self.mki), (ssrc, index))?;
            Some((index, length))
        });
        let (index, length) = opened.ok_or(match has_passed {
            true => UnprotectError::Repeated,
            false => UnprotectError::Forged,
        })?;
        let told = recalled.map_or(0, |one| one.count);
        // Update the state only after authentication, so that forged packets can neither move the replay window nor
        // evict a stream.
        let heard = self.latest(at, ssrc);
        heard.resynchronise(index);
        heard.record_packet(index, told);
        heard.record_timestamp(index, timestamp);
        Ok(length)
    }

    /// Like [`SrtpReceiver::unprotect_rtp`], for SRTCP.
    pub fn unprotect_rtcp(&mut self, packet: &mut [u8]) -> Result<usize, UnprotectError> {
        let ssrc = second_word(packet).ok_or(UnprotectError::Forged)?;
        let opened = self.reports.unprotect_rtcp(packet, self.mki, ssrc);
        let (length, index) = opened.ok_or(UnprotectError::Forged)?;
        let at = self.heard(ssrc);
        let window = &mut self.latest(at, ssrc).reports;
        let index = u64::from(index);
        if !window.is_new(index) {
            return Err(UnprotectError::Repeated);
        }
        window.mark_seen(index);
        Ok(length)
    }

    fn heard(&self, ssrc: u32) -> Option<usize> {
        self.streams.iter().position(|heard| heard.ssrc == ssrc)
    }

    /// Marks the stream at `at`, or a new one, as most recently used, evicting the least recently used if full.
    fn latest(&mut self, at: Option<usize>, ssrc: u32) -> &mut InboundStream {
        let count = self.streams.len();
        let heard = match at {
            Some(at) if at + 1 == count => None,
            Some(at) => Some(self.streams.remove(at)),
            None => {
                if count >= limits::SRTP_STREAMS_HEARD {
                    self.streams.remove(0);
                }
                Some(InboundStream::new(ssrc))
            }
        };
        self.streams.extend(heard);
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
    pub(crate) fn continue_from(&mut self, before: Self) -> bool {
        if (self.keys.theirs, self.keys.mki) == (before.keys.theirs, before.keys.mki) {
            self.inbound = before.inbound;
        } else {
            // After rekeying, some phones keep their rollover counter and others reset it.
            self.inbound.restore_rollovers(before.inbound.rollovers());
        }
        let goes_on = self.keys.ours == before.keys.ours;
        // A fresh sender would forget the indices already used with this key, and restart the SRTCP index at zero.
        if goes_on {
            self.outbound = before.outbound;
        }
        goes_on
    }
}

#[cfg(test)]
mod tests;

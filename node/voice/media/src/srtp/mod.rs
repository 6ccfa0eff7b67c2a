//! Encrypted RTP and RTCP (SRTP, RFC 3711; AES-GCM, RFC 7714): packets are encrypted and opened in place.
//!
//! | Module | Content |
//! |---|---|
//! | `cipher` | one packet, with its number given: encryption and tag |
//! | `stream` | which number a packet has, and whether it has passed before |
//!
//! The ciphers are those of the RustCrypto project. Its neighbours that have all of SRTP take memory for
//! each packet, and none of them can go on with a stream that another machine has begun.
//!
//! Invariant: no two packets are ever encrypted with the same key, stream (SSRC) and number, because that
//! would reveal both. What was sent is not known after a takeover. So [`SrtpSender`] begins anew each time, with
//! a stream that has another SSRC. [`SrtpReceiver`] goes on with the count of rollovers that was written down, or the
//! next one: the tag of the first packet tells.

mod cipher;
mod stream;

use strowger_types::srtp::{MasterKey, Rollover, SrtpKeys};

use self::cipher::{Cipher, CipherPurpose};
use self::stream::{InboundStream, ReplayWindow};
use crate::limits;
use crate::rtp;

/// The header of RTCP that is not encrypted: a word, and the SSRC of the sender.
const REPORT_HEADER: usize = 8;
/// Reports with one key (RFC 3711 §9.2).
const REPORTS_MAX: u32 = 1 << 31;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum UnprotectError {
    /// It was not encrypted with the agreed key, or was changed on its way.
    #[error("SRTP authentication failed")]
    Forged,
    /// It has come before, or is too old to tell.
    #[error("replayed packet")]
    Repeated,
}

pub struct SrtpSender {
    packets: Cipher,
    reports: Cipher,
    /// The stream, and which of its numbers are used.
    stream: Option<(u32, ReplayWindow)>,
    /// Streams with this key before it.
    former: Vec<u32>,
    reports_sent: u32,
}

impl SrtpSender {
    /// Nothing may have been encrypted with this key before, but in streams with another SSRC.
    pub fn new(key: &MasterKey) -> Self {
        Self {
            packets: Cipher::new(key, CipherPurpose::Packets),
            reports: Cipher::new(key, CipherPurpose::Reports),
            stream: None,
            former: Vec::new(),
            reports_sent: 0,
        }
    }

    /// Encrypts the packet in the first `length` bytes of a buffer. Returns its new length. `None` if the
    /// buffer is too small, if the bytes are no RTP, or if its number was used before: then it must not be
    /// sent.
    pub fn protect_rtp(&mut self, buffer: &mut [u8], length: usize) -> Option<usize> {
        let packet = buffer.get(..length)?;
        let header = rtp::header_length(packet)?;
        let (ssrc, sequence) = rtp::ssrc_and_sequence(packet)?;
        let window = match &mut self.stream {
            Some((known, window)) if *known == ssrc => window,
            stream => {
                if self.former.contains(&ssrc) || self.former.len() >= limits::SRTP_STREAMS_SENT {
                    return None;
                }
                self.former.extend(stream.take().map(|(before, _)| before));
                &mut stream.insert((ssrc, ReplayWindow::default())).1
            }
        };
        let index = window.index_of(sequence)?;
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
    /// Streams from which something has come, the latest one last.
    streams: Vec<InboundStream>,
    recalled: Vec<Rollover>,
}

impl SrtpReceiver {
    /// `mki` = bytes in each packet that name its key.
    pub fn new(key: &MasterKey, mki: u8) -> Self {
        Self {
            packets: Cipher::new(key, CipherPurpose::Packets),
            reports: Cipher::new(key, CipherPurpose::Reports),
            mki: usize::from(mki),
            streams: Vec::new(),
            recalled: Vec::new(),
        }
    }

    /// How far streams had counted when they were heard last, perhaps by another machine.
    pub fn restore_rollovers(&mut self, rollovers: Vec<Rollover>) {
        self.recalled = rollovers;
    }

    /// How far the streams have counted, the latest one last.
    pub fn rollovers(&self) -> Vec<Rollover> {
        let heard = self.streams.iter();
        heard.filter_map(InboundStream::rollover).collect()
    }

    /// The count of the present stream, once for each new one.
    pub fn take_new_rollover(&mut self) -> Option<Rollover> {
        self.streams.last_mut()?.take_new_rollover()
    }

    /// Opens a packet in place. Returns its length without the tag.
    ///
    /// # Errors
    /// [`UnprotectError`]; the packet is unchanged then.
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
        let heard = self.latest(at, ssrc);
        heard.resynchronise(index);
        heard.record_packet(index, told);
        heard.record_timestamp(index, timestamp);
        Ok(length)
    }

    /// The same for RTCP.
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

    /// Puts a stream behind the others: that at this place, or a new one. The one that was not heard for the
    /// longest time makes room.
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
        self.streams.last_mut().expect("one was there or was added")
    }
}

/// The SSRC of an RTCP packet, or the timestamp of an RTP packet.
fn second_word(packet: &[u8]) -> Option<u32> {
    let (_, rest) = packet.split_first_chunk::<4>()?;
    let word = rest.first_chunk::<4>()?;
    Some(u32::from_be_bytes(*word))
}

/// The protection of a leg: the keys of both sides, and what has passed with them.
pub(crate) struct SrtpSession {
    keys: SrtpKeys,
    pub(crate) outbound: SrtpSender,
    pub(crate) inbound: SrtpReceiver,
}

impl SrtpSession {
    pub(crate) fn new(keys: SrtpKeys) -> Self {
        Self { keys, outbound: SrtpSender::new(&keys.ours), inbound: SrtpReceiver::new(&keys.theirs, keys.mki) }
    }

    /// Goes on where another one was, as far as the keys are the same. False if ours is new: then another
    /// stream has to begin.
    pub(crate) fn continue_from(&mut self, before: Self) -> bool {
        if (self.keys.theirs, self.keys.mki) == (before.keys.theirs, before.keys.mki) {
            self.inbound = before.inbound;
        } else {
            // Some phones go on counting with a new key, and some begin anew.
            self.inbound.restore_rollovers(before.inbound.rollovers());
        }
        let goes_on = self.keys.ours == before.keys.ours;
        if goes_on {
            self.outbound = before.outbound;
        }
        goes_on
    }
}

#[cfg(test)]
mod tests;

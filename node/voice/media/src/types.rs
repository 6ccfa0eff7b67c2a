//! Values that callers and workers exchange: keys, codecs, what was agreed for a leg.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

pub use strowger_types::codec::Codec;

use crate::tone::Tone;
use crate::tone_zone::ToneZone;

/// Names a leg; chosen by the caller, unique among the open legs of an engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct LegKey(pub u128);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NewLeg {
    pub key: LegKey,
    /// Legs with the same number here go to the same worker, so that bridging them moves none. A leg without one
    /// goes to the worker with the fewest legs.
    pub call: Option<u64>,
}

impl From<LegKey> for NewLeg {
    fn from(key: LegKey) -> Self {
        Self { key, call: None }
    }
}

impl fmt::Display for LegKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "media leg {:032x}", self.0)
    }
}

/// Names one `play` or `tone`; `PlayEnded` carries it back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct PlayToken(pub u64);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PortPriority {
    /// It leaves the last ports of an address to others.
    Ordinary,
    /// It belongs to an emergency call, or to a call that was up already: it gets the last ports too.
    Urgent,
}

/// The ports of an opened leg, both on its local address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OpenLeg {
    /// Even port for RTP; goes into SDP.
    pub rtp_port: u16,
    /// The next port, for RTCP.
    pub rtcp_port: u16,
}

/// The hosts that a leg exchanges audio with. Ports are learnt from packets, hosts never are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AllowedHosts {
    /// The host in the phone's SDP and the host that signals the leg.
    Described,
    /// The same, but another host than the signalling one gets a few seconds of audio only, until it
    /// has sent something: it may know nothing of the call.
    Claimed,
    /// Only the host that signals the leg, even if the SDP names another.
    Signalling,
    /// Nothing is sent yet, because the caller has not acknowledged our answer and its source
    /// address may be forged. Audio from the signalling host is accepted; playing waits.
    Unconfirmed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum DtmfTransport {
    /// As telephone events, where these are agreed (RFC 4733).
    #[default]
    Events,
    /// As tones within the audio (ITU-T Q.23).
    Tones,
    /// Not with the audio: signalling carries them.
    Signalled,
}

/// The result of offer and answer for a leg, from our side.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LegMedia {
    /// The address in the phone's SDP; `None` while it is not known (or was 0.0.0.0).
    pub remote: Option<SocketAddr>,
    /// The host that signals the leg. Behind a NAT it differs from the host in the SDP.
    pub signalling: Option<IpAddr>,
    /// The hosts that audio is exchanged with.
    pub reach: AllowedHosts,
    /// True while we may send. False while the phone holds us (it sent `a=sendonly` or
    /// `inactive`).
    pub send: bool,
    /// True while we accept audio. False while we hold the phone.
    pub receive: bool,
    pub codec: Codec,
    /// The payload type we send it with.
    pub payload_type: u8,
    /// The payload type we asked for. It may differ, as with events.
    pub own_payload_type: u8,
    /// The payload type the phone wants for telephone events, where agreed.
    pub dtmf_payload_type: Option<u8>,
    /// The payload type we asked for. It may differ (RFC 3264 §5.1), and phones send with either.
    pub dtmf_own_type: Option<u8>,
    /// Steps a second in which events say how long they last: 8,000 or, with Opus, often 48,000.
    pub dtmf_clock_rate: u32,
    pub keys: DtmfTransport,
    /// Length of the packets we originate, in milliseconds; rounded to 10…60 in steps of 5.
    pub ptime_ms: u16,
    /// True while the far end sends and takes fax in the place of sound, as datagrams of UDPTL (ITU-T
    /// T.38). They pass only between two legs that both have this.
    pub fax: bool,
    /// The far end has had audio from another node. It may be silent now, and goes on hearing.
    pub goes_on: bool,
    /// Our RTP sequence numbers follow this one ([`crate::sequence::after_failover`]). Only a leg's first
    /// configuration sets it.
    pub sequence_start: Option<u16>,
}

impl LegMedia {
    /// The codec of an incoming packet: by the agreed payload type, or else by its static payload
    /// type, because phones that offered several codecs may send any of them.
    pub(crate) fn codec_of(&self, payload_type: u8) -> Option<Codec> {
        if self.is_agreed(payload_type) {
            return Some(self.codec);
        }
        Codec::from_static_payload_type(payload_type)
    }

    /// True for packets with the codec that was agreed.
    fn is_agreed(&self, payload_type: u8) -> bool {
        [self.payload_type, self.own_payload_type].contains(&payload_type)
    }

    pub(crate) fn is_event(&self, payload_type: u8) -> bool {
        let events = [self.dtmf_payload_type, self.dtmf_own_type];
        !self.is_agreed(payload_type) && events.contains(&Some(payload_type))
    }

    pub(crate) fn can_send_dtmf(&self) -> bool {
        self.dtmf_payload_type.is_some() || self.keys == DtmfTransport::Tones
    }

    /// True if the far end gets the keys that its peer sends as tones in another way, and so must
    /// not hear the tones.
    pub(crate) fn suppresses_inband_dtmf(&self) -> bool {
        self.dtmf_payload_type.is_some() || self.keys == DtmfTransport::Signalled
    }

    /// Media in both directions, with a phone that signals from the host of its audio: the payload
    /// type that we offer, telephone events on 101, 20 ms.
    pub const fn new(remote: SocketAddr, codec: Codec) -> Self {
        Self {
            remote: Some(remote),
            signalling: Some(remote.ip()),
            reach: AllowedHosts::Described,
            send: true,
            receive: true,
            codec,
            payload_type: codec.payload_type(),
            own_payload_type: codec.payload_type(),
            dtmf_payload_type: Some(101),
            dtmf_own_type: Some(101),
            dtmf_clock_rate: codec.clock_rate(),
            keys: DtmfTransport::Events,
            ptime_ms: 20,
            fax: false,
            goes_on: false,
            sequence_start: None,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Repeat {
    /// Ends with `PlayEnded { complete: true }`.
    Once,
    /// Until stopped, without a gap between the rounds.
    Loop,
}

/// A telephone key: 0…9, `*`, `#`, A…D (RFC 4733 §3.2).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Digit(u8);

/// Keys in the order of their RFC 4733 event codes.
const KEYS: [char; 16] = ['0', '1', '2', '3', '4', '5', '6', '7', '8', '9', '*', '#', 'A', 'B', 'C', 'D'];

impl Digit {
    /// The key of this RFC 4733 event code, if it is a telephone key.
    pub const fn from_event(code: u8) -> Option<Self> {
        if code < 16 { Some(Self(code)) } else { None }
    }

    /// The key written as this character; letters in either case.
    pub fn from_char(key: char) -> Option<Self> {
        let key = key.to_ascii_uppercase();
        let code = KEYS.iter().position(|k| *k == key)?;
        u8::try_from(code).ok().map(Self)
    }

    /// RFC 4733 event code, 0 to 15.
    pub const fn event(self) -> u8 {
        self.0
    }

    pub const fn as_char(self) -> char {
        KEYS[self.0 as usize & 15]
    }
}

impl fmt::Display for Digit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.as_char())
    }
}

/// When ringback replaces the audio of a far end.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Ringback {
    #[default]
    Off,
    /// While it sends no early media.
    Fallback(ToneZone),
    /// Whatever it sends: its early media is not authorised (RFC 5009).
    Always(ToneZone),
}

impl Ringback {
    pub(crate) fn tone(self) -> Option<Tone> {
        match self {
            Self::Off => None,
            Self::Fallback(zone) | Self::Always(zone) => Some(Tone::Ringback(zone)),
        }
    }
}

#[derive(Debug, Clone)]
pub struct EngineConfig {
    /// Worker threads; legs are spread over them.
    pub workers: usize,
    /// Ports of every local address; RTP takes the even ones, RTCP the next.
    pub ports: std::ops::RangeInclusive<u16>,
    /// Port pairs in use at once over all addresses. Each takes two descriptors of the process.
    pub pairs_max: usize,
    /// The phone is taken to be at another port of its host after this many packets in a row from
    /// there.
    pub latch_packets: u32,
    /// Silence before `NoAudio` is reported.
    pub no_audio_after: Duration,
    /// Packets that arrive within this time are handled together: a little delay saves work. Zero
    /// handles each packet as it comes. Otherwise a worker with many legs gathers for a whole tick.
    pub gather: Duration,
    /// The kernel relays the ordinary packets of talks, if the process may ask it to. For that a filter is put on
    /// each interface by which phones are reached. The value is the machine's own address.
    pub in_kernel: Option<IpAddr>,
}

impl Default for EngineConfig {
    fn default() -> Self {
        Self {
            workers: 1,
            ports: 20_000..=29_999,
            pairs_max: usize::MAX,
            latch_packets: 5,
            no_audio_after: Duration::from_secs(10),
            gather: Duration::from_millis(1),
            in_kernel: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_we_asked_for_mean_what_we_said() {
        let phone = SocketAddr::from(([127, 0, 0, 1], 4_000));
        // The phone answered with numbers of its own: for keys the one that we had given to Opus.
        let media = LegMedia { payload_type: 96, dtmf_payload_type: Some(107), ..LegMedia::new(phone, Codec::Opus) };
        for (number, codec, is_event) in [
            (107, Some(Codec::Opus), false),
            (96, Some(Codec::Opus), false),
            (101, None, true),
            (8, Some(Codec::Pcma), false),
        ] {
            assert_eq!(media.codec_of(number), codec, "{number}");
            assert_eq!(media.is_event(number), is_event, "{number}");
        }
    }
}

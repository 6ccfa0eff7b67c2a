//! Types shared by callers and workers: leg keys, negotiated media parameters and configuration.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

pub use strowger_types::codec::Codec;

use crate::tone::Tone;
use crate::tone_zone::ToneZone;

/// Identifies a leg; chosen by the caller, and unique among an engine's open legs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct LegKey(pub u128);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NewLeg {
    pub key: LegKey,
    /// Legs with the same value share a worker, so that bridging moves neither. Without one, a leg goes to the least
    /// loaded worker.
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

/// Identifies a playback or tone; returned in `PlayEnded`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct PlayToken(pub u64);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PortPriority {
    /// May not use the emergency reserve.
    Normal,
    /// An emergency call or an already established one; may use the reserve.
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

/// The hosts that a leg exchanges media with. Ports are learnt from packets; hosts never are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AllowedHosts {
    /// The SDP host and the signalling host.
    Sdp,
    /// Like `Sdp`, but a host other than the signalling one gets only a few seconds of audio until it sends something,
    /// since it may be an unrelated third party.
    UnverifiedSdp,
    /// Only the signalling host, even if the SDP names another.
    Signalling,
    /// Nothing is sent before the caller's ACK, because its source address may be spoofed. Audio from the signalling
    /// host is accepted; playback waits.
    Unconfirmed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum DtmfTransport {
    /// Telephone events (RFC 4733), if negotiated.
    #[default]
    Events,
    /// In-band tones (ITU-T Q.23).
    Tones,
    /// Out of band, in signalling.
    Signalled,
}

/// A leg's negotiated media parameters, from our side.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LegMedia {
    /// The address in the far end's SDP; `None` if unknown or 0.0.0.0.
    pub remote: Option<SocketAddr>,
    /// The signalling host. Behind NAT it differs from the SDP host.
    pub signalling: Option<IpAddr>,
    pub allowed_hosts: AllowedHosts,
    /// False while the far end has us on hold (`a=sendonly` or `inactive`).
    pub send: bool,
    /// False while we have the far end on hold.
    pub receive: bool,
    pub codec: Codec,
    /// The payload type that we send with.
    pub payload_type: u8,
    /// The payload type in our SDP, which may differ (RFC 3264 §5.1).
    pub local_payload_type: u8,
    /// The far end's telephone-event payload type, if negotiated.
    pub dtmf_payload_type: Option<u8>,
    /// The telephone-event payload type in our SDP. It may differ (RFC 3264 §5.1), and phones send with either.
    pub local_dtmf_payload_type: Option<u8>,
    /// The telephone-event clock rate: 8,000 or, with Opus, often 48,000.
    pub dtmf_clock_rate: u32,
    pub dtmf_transport: DtmfTransport,
    /// Length of the packets we originate, in milliseconds; rounded to 10…60 in steps of 5.
    pub ptime_ms: u16,
    /// True while the far end uses UDPTL fax (ITU-T T.38) instead of audio. Fax is relayed only if both legs have this
    /// set.
    pub fax: bool,
    /// The leg resumes after a failover, so the far end keeps receiving audio even if it is silent.
    pub is_resumed: bool,
    /// Our RTP sequence numbers start after this one ([`crate::sequence::after_failover`]). Only a leg's first
    /// configuration sets it.
    pub sequence_start: Option<u16>,
}

impl LegMedia {
    /// The codec of an inbound packet, by negotiated or else static payload type: phones that offered several codecs
    /// may send any of them.
    pub(crate) fn codec_of(&self, payload_type: u8) -> Option<Codec> {
        if self.is_negotiated(payload_type) {
            return Some(self.codec);
        }
        Codec::from_static_payload_type(payload_type)
    }

    /// True for either payload type of the negotiated codec.
    fn is_negotiated(&self, payload_type: u8) -> bool {
        [self.payload_type, self.local_payload_type].contains(&payload_type)
    }

    pub(crate) fn is_event(&self, payload_type: u8) -> bool {
        let events = [self.dtmf_payload_type, self.local_dtmf_payload_type];
        !self.is_negotiated(payload_type) && events.contains(&Some(payload_type))
    }

    pub(crate) fn can_send_dtmf(&self) -> bool {
        self.dtmf_payload_type.is_some() || self.dtmf_transport == DtmfTransport::Tones
    }

    /// True if the far end receives DTMF out of band, so the peer's in-band tones must be removed.
    pub(crate) fn suppresses_inband_dtmf(&self) -> bool {
        self.dtmf_payload_type.is_some() || self.dtmf_transport == DtmfTransport::Signalled
    }

    /// Defaults: sendrecv, signalling from the media host, our standard payload type, telephone events on 101, and 20
    /// ms packets.
    pub const fn new(remote: SocketAddr, codec: Codec) -> Self {
        Self {
            remote: Some(remote),
            signalling: Some(remote.ip()),
            allowed_hosts: AllowedHosts::Sdp,
            send: true,
            receive: true,
            codec,
            payload_type: codec.payload_type(),
            local_payload_type: codec.payload_type(),
            dtmf_payload_type: Some(101),
            local_dtmf_payload_type: Some(101),
            dtmf_clock_rate: codec.clock_rate(),
            dtmf_transport: DtmfTransport::Events,
            ptime_ms: 20,
            fax: false,
            is_resumed: false,
            sequence_start: None,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Repeat {
    /// Ends with `PlayEnded { complete: true }`.
    Once,
    /// Loops seamlessly until stopped.
    Loop,
}

/// A DTMF digit: 0…9, `*`, `#`, A…D (RFC 4733 §3.2).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Digit(u8);

/// Digits in the order of their RFC 4733 event codes.
const DIGITS: [char; 16] = ['0', '1', '2', '3', '4', '5', '6', '7', '8', '9', '*', '#', 'A', 'B', 'C', 'D'];

impl Digit {
    /// The digit for an RFC 4733 event code, if it is a DTMF event.
    pub const fn from_event(code: u8) -> Option<Self> {
        if code < 16 { Some(Self(code)) } else { None }
    }

    /// Parses a digit, ignoring case.
    pub fn from_char(character: char) -> Option<Self> {
        let character = character.to_ascii_uppercase();
        let code = DIGITS.iter().position(|k| *k == character)?;
        u8::try_from(code).ok().map(Self)
    }

    /// RFC 4733 event code, 0 to 15.
    pub const fn event(self) -> u8 {
        self.0
    }

    pub const fn as_char(self) -> char {
        DIGITS[self.0 as usize & 15]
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
    /// Regardless of what it sends: its early media is not authorised (RFC 5009).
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
    /// Maximum port pairs in use over all addresses. Each takes two file descriptors.
    pub pairs_max: usize,
    /// Consecutive packets needed to latch onto a port other than the one in the SDP.
    pub latch_packets: u32,
    /// Time without RTP before `NoAudio` is emitted.
    pub no_audio_after: Duration,
    /// Packets arriving within this interval are processed together, trading a little delay for CPU. Zero processes
    /// each immediately. If non-zero, a worker with many legs batches for a whole tick.
    pub batch_interval: Duration,
    /// Enables the kernel relay, if the process has the capabilities. It attaches a filter to each interface that
    /// routes to a far end. The value is this host's own address.
    pub kernel_relay: Option<IpAddr>,
}

impl Default for EngineConfig {
    fn default() -> Self {
        Self {
            workers: 1,
            ports: 20_000..=29_999,
            pairs_max: usize::MAX,
            latch_packets: 5,
            no_audio_after: Duration::from_secs(10),
            batch_interval: Duration::from_millis(1),
            kernel_relay: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_payload_types_keep_their_meaning() {
        let phone = SocketAddr::from(([127, 0, 0, 1], 4_000));
        // The answer uses its own payload types, and reuses our Opus type for DTMF.
        let media = LegMedia { payload_type: 96, dtmf_payload_type: Some(107), ..LegMedia::new(phone, Codec::Opus) };
        for (payload_type, codec, is_event) in [
            (107, Some(Codec::Opus), false),
            (96, Some(Codec::Opus), false),
            (101, None, true),
            (8, Some(Codec::Pcma), false),
        ] {
            assert_eq!(media.codec_of(payload_type), codec, "{payload_type}");
            assert_eq!(media.is_event(payload_type), is_event, "{payload_type}");
        }
    }
}

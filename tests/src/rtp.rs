//! The RTP endpoint of a test phone's call: sends a tone, and counts and analyses what arrives. In fax mode it sends
//! and stores datagrams verbatim instead.

mod pump;
mod sdes;

use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use audio_codec::g722::{G722Decoder, G722Encoder};
use audio_codec::{Decoder, Encoder};

pub use self::pump::RtpPump;
pub(crate) use self::sdes::with_crypto;
pub use self::sdes::{Decrypt, Srtp};
use crate::phone::message::{audio_sdp, fax_sdp};
use crate::rtp_stream::{Packet, StreamStats};
use crate::rx_timestamp::{self, Arrival};
use crate::{g711, tone};

/// The standard G.711 packet time of 20 ms.
const PACKET_TIME: Duration = Duration::from_millis(20);
const SAMPLES_PER_PACKET: u64 = 160;
/// Payload type of telephone events (RFC 4733), as the phones offer it.
pub const EVENT_TYPE: u8 = 101;
/// Payload type of G.722 (RFC 3551).
const G722_TYPE: u8 = 9;
/// The fraction of energy above which a packet counts as a pure tone. 160 samples are enough to distinguish tones 100
/// Hz apart, and tones from speech.
const PURE_TONE_RATIO: f64 = 0.9;
/// How many received samples are retained: three seconds.
const RECEIVED_SAMPLES_MAX: usize = 3 * tone::RATE as usize;

/// Packet counters for one end of a call.
#[derive(Clone, Debug, Default)]
pub struct Counts {
    /// Packets sent.
    pub sent: u64,
    /// Audio packets received.
    pub received: u64,
    /// SRTP packets that failed authentication, or did not carry the other end's audio.
    pub corrupt: u64,
    /// G.722 packets received.
    pub g722_packets: u64,
    /// Packets missing according to the sequence numbers, for each source.
    pub lost: u64,
    /// How often the source (SSRC) changed.
    pub source_changes: u64,
    /// The longest time between two packets.
    pub gap_max: Duration,
    /// When the last packet arrived.
    pub last: Option<Instant>,
    /// Jitter buffer statistics of the G.711 stream, based on kernel arrival times.
    pub stream: StreamStats,
    /// Digits received as telephone events.
    pub digits: String,
    /// The sender of the packets.
    pub from: Option<SocketAddr>,
    /// Packets received, by source IP address.
    pub by_source_ip: BTreeMap<IpAddr, u64>,
}

/// Outgoing and received T.38 datagrams.
#[derive(Default)]
struct Fax {
    outgoing: VecDeque<Vec<u8>>,
    received: Vec<Vec<u8>>,
}

struct Shared {
    remote: Option<SocketAddr>,
    srtp: Option<sdes::Session>,
    /// Set while T.38 replaces audio.
    fax: Option<Fax>,
    tone_hz: u32,
    sending: bool,
    muted: bool,
    /// Whether the phone supports G.722. It is sent only if the peer does too.
    has_g722: bool,
    sends_g722: bool,
    decoder: G722Decoder,
    ended: bool,
    stop: bool,
    pending_digits: VecDeque<char>,
    /// In-band DTMF samples that replace the tone.
    inband: VecDeque<i16>,
    counts: Counts,
    received_samples: VecDeque<i16>,
    last_source: Option<(u32, u16)>,
    last_event: Option<u32>,
    watched: Option<(u32, Option<Instant>)>,
}

/// The audio side of a call; stops when dropped.
pub struct Audio {
    address: SocketAddr,
    shared: Arc<Mutex<Shared>>,
}

impl Audio {
    /// Binds a port on `address`. Sends a tone of `tone_hz` once a remote address is set.
    pub fn start(address: IpAddr, tone_hz: u32) -> Self {
        Self::start_with(address, tone_hz, None)
    }

    /// As [`Self::start`]. With a `pump`, the shared RTP thread sends a fixed tone instead of `tone_hz`, and only the
    /// counters `sent`, `received`, `corrupt` and `last` are maintained.
    pub fn start_with(address: IpAddr, tone_hz: u32, pump: Option<&RtpPump>) -> Self {
        let socket = UdpSocket::bind((address, 0)).expect("a free port");
        let address = socket.local_addr().expect("bound");
        let shared = Arc::new(Mutex::new(Shared {
            remote: None,
            srtp: pump.and_then(|pump| pump.srtp).map(sdes::Session::new),
            fax: None,
            tone_hz,
            sending: true,
            muted: false,
            has_g722: false,
            sends_g722: false,
            decoder: G722Decoder::new(),
            ended: false,
            stop: false,
            pending_digits: VecDeque::new(),
            inband: VecDeque::new(),
            counts: Counts::default(),
            received_samples: VecDeque::new(),
            last_source: None,
            last_event: None,
            watched: None,
        }));
        let worker_state = Arc::clone(&shared);
        if let Some(pump) = pump {
            pump.serve(socket, worker_state);
        } else {
            rx_timestamp::enable_timestamps(&socket);
            std::thread::spawn(move || run(&socket, &worker_state));
        }
        Self { address, shared }
    }

    /// The local address, for SDP.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The local port.
    pub fn port(&self) -> u16 {
        self.address.port()
    }

    /// Offers G.722 first. The tone's frequency must then be even.
    pub fn enable_g722(&self) {
        self.lock().has_g722 = true;
    }

    /// Offers only G.711.
    pub fn disable_g722(&self) {
        self.lock().has_g722 = false;
    }

    /// Switches from audio to T.38.
    pub fn switch_to_fax(&self) {
        self.lock().fax.get_or_insert_default();
    }

    /// Switches back to audio.
    pub fn switch_to_audio(&self) {
        self.lock().fax = None;
    }

    /// Sends these T.38 datagrams, one every 20 ms.
    pub fn send_fax(&self, datagrams: Vec<Vec<u8>>) {
        let mut shared = self.lock();
        let fax = shared.fax.as_mut().expect("fax was negotiated");
        fax.outgoing.extend(datagrams);
    }

    /// The T.38 datagrams received so far.
    pub fn fax(&self) -> Vec<Vec<u8>> {
        let shared = self.lock();
        let fax = shared.fax.as_ref();
        fax.map_or_else(Vec::new, |fax| fax.received.clone())
    }

    /// The local SDP.
    pub fn local_sdp(&self, direction: &str, version: u32) -> String {
        let local = self.address;
        if self.lock().fax.is_some() {
            return fax_sdp(local, version);
        }
        let text = audio_sdp(local.ip(), local.port(), direction, version);
        if let Some(srtp) = &self.lock().srtp {
            return srtp.local_sdp(text);
        }
        if self.lock().has_g722 { text.replace("RTP/AVP 0", &format!("RTP/AVP {G722_TYPE} 0")) } else { text }
    }

    /// Applies the peer's SDP. G.722 is sent if both sides support it.
    pub fn set_remote_sdp(&self, sdp: &str) {
        let mut lines = sdp.lines();
        let media = lines.find_map(|line| line.strip_prefix("m=audio "));
        let mut formats = media.unwrap_or_default().split(' ').skip(2);
        let offers_g722 = formats.any(|format| format == G722_TYPE.to_string());
        let mut shared = self.lock();
        shared.sends_g722 = shared.has_g722 && offers_g722;
        if let Some(srtp) = &mut shared.srtp {
            srtp.set_peer_sdp(sdp);
        }
    }

    /// Sets the destination; `None` stops sending.
    pub fn set_remote(&self, remote: Option<SocketAddr>) {
        self.lock().remote = remote;
    }

    /// Stops sending at the end of the call. Late packets are still counted.
    pub fn end(&self) {
        let mut state = self.lock();
        state.remote = None;
        state.ended = true;
    }

    /// Turns sending on or off.
    pub fn set_sending(&self, sending: bool) {
        self.lock().sending = sending;
    }

    /// While muted, the phone sends no audio, regardless of the call state.
    pub fn set_muted(&self, muted: bool) {
        self.lock().muted = muted;
    }

    /// Sends DTMF digits as telephone events, 160 ms each.
    pub fn send_dtmf(&self, digits: &str) {
        self.lock().pending_digits.extend(digits.chars());
    }

    /// Sends digits as in-band tones in G.711, 120 ms each with an equal pause.
    pub fn send_inband_dtmf(&self, digits: &str) {
        for digit in digits.chars() {
            let index = "123456789*0#".find(digit).expect("a digit");
            let (row, column) = ([697, 770, 852, 941][index / 3], [1_209, 1_336, 1_477][index % 3]);
            let samples = (0..960).map(|n| tone::sample(row, n) / 2 + tone::sample(column, n) / 2);
            self.lock().inband.extend(samples.chain([0; 960]));
        }
    }

    /// The counts so far.
    pub fn counts(&self) -> Counts {
        self.lock().counts.clone()
    }

    /// Resets the counters, except for the time of the last packet.
    pub fn reset(&self) {
        let mut shared = self.lock();
        shared.counts = Counts { last: shared.counts.last, ..Counts::default() };
    }

    /// The samples received in the last `length` (at most 3 s).
    pub fn recent_samples(&self, length: Duration) -> Vec<i16> {
        let shared = self.lock();
        let count = usize::try_from(length.as_millis()).unwrap_or(usize::MAX) * 8;
        let skip = shared.received_samples.len().saturating_sub(count);
        shared.received_samples.iter().skip(skip).copied().collect()
    }

    /// True if the last 200 ms received are mostly a tone of `hz`. Unreliable for a mix of tones.
    pub fn detects_tone(&self, hz: u32) -> bool {
        let samples = self.recent_samples(Duration::from_millis(200));
        samples.len() >= 1_600 && tone::detect(&samples, tone::RATE, &[hz]).is_some()
    }

    /// Discards the samples received so far, so that [`Self::detects_tone`] sees only later ones.
    pub fn clear_samples(&self) {
        self.lock().received_samples.clear();
    }

    /// Starts watching for the first packet that is a pure tone of `hz`.
    pub fn watch_for(&self, hz: u32) {
        self.lock().watched = Some((hz, None));
    }

    /// When the packet awaited by [`Audio::watch_for`] arrived, if it has.
    pub fn watched_at(&self) -> Option<Instant> {
        self.lock().watched?.1
    }

    fn lock(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Audio {
    fn drop(&mut self) {
        self.lock().stop = true;
    }
}

struct Sender {
    sequence: u16,
    position: u64,
    ssrc: u32,
    dtmf: Option<(u8, u16, u32)>,
    encoder: G722Encoder,
    /// Cached PCMU payloads of the tone, keyed by sample offset within one second, since the tone repeats every second.
    pcmu: BTreeMap<u64, Vec<u8>>,
}

impl Sender {
    fn pcmu_payload(&mut self, hz: u32) -> Vec<u8> {
        let offset = self.position % u64::from(tone::RATE);
        let payload = (0..SAMPLES_PER_PACKET).map(|n| g711::encode(tone::sample(hz, offset + n)));
        let cached = self.pcmu.entry(offset);
        cached.or_insert_with(|| payload.collect()).clone()
    }

    /// The next 20 ms of the tone in G.722, which has twice the sample rate of G.711.
    fn g722_payload(&mut self, hz: u32) -> Vec<u8> {
        let first = 2 * self.position;
        let samples = (0..2 * SAMPLES_PER_PACKET).map(|n| tone::sample(hz / 2, first + n));
        let samples: Vec<i16> = samples.collect();
        let mut bytes = vec![0; samples.len()];
        let written = self.encoder.encode_into(&samples, &mut bytes);
        bytes.truncate(written.expect("two samples per byte"));
        bytes
    }
}

fn run(socket: &UdpSocket, shared: &Mutex<Shared>) {
    let port = socket.local_addr().expect("bound").port();
    let mut sender = Sender {
        sequence: port,
        position: 0,
        ssrc: 0x5700_0000 | u32::from(port),
        dtmf: None,
        encoder: G722Encoder::new(),
        pcmu: BTreeMap::new(),
    };
    let mut due = Instant::now();
    let mut buffer = [0u8; 2_048];
    loop {
        let now = Instant::now();
        if now >= due {
            due += PACKET_TIME;
            let mut state = shared.lock().unwrap_or_else(PoisonError::into_inner);
            if state.stop {
                return;
            }
            if state.ended && state.remote.is_none() {
                // Wake less often once the call has ended. Phones retain ended calls, and a thousand threads waking
                // every 20 ms would use a whole core.
                due = now + Duration::from_secs(2);
            }
            if let Some(packet) = next_packet(&mut sender, &mut state)
                && let Some(remote) = state.remote
                && socket.send_to(&packet, remote).is_ok()
            {
                state.counts.sent += 1;
            }
            continue;
        }
        // A zero timeout would block forever.
        let wait = (due - now).max(Duration::from_millis(1));
        socket.set_read_timeout(Some(wait)).expect("non-zero timeout");
        if let Some(arrival) = rx_timestamp::receive(socket, &mut buffer) {
            let packet = &buffer[..arrival.length];
            let mut state = shared.lock().unwrap_or_else(PoisonError::into_inner);
            match &mut state.fax {
                Some(fax) => receive_fax(packet, fax),
                None => receive(packet, arrival, &mut state),
            }
        }
    }
}

/// The next 20 ms packet: a telephone event while a DTMF digit is active, otherwise the tone.
fn next_packet(sender: &mut Sender, state: &mut Shared) -> Option<Vec<u8>> {
    sender.position += SAMPLES_PER_PACKET;
    if let Some(fax) = &mut state.fax {
        return fax.outgoing.pop_front();
    }
    if sender.dtmf.is_none()
        && let Some(digit) = state.pending_digits.pop_front()
    {
        let code = "0123456789*#ABCD".find(digit).and_then(|code| u8::try_from(code).ok())?;
        sender.dtmf = Some((code, 0, sender.position as u32));
    }
    if (!state.sending || state.muted) && sender.dtmf.is_none() {
        return None;
    }
    let (payload_type, timestamp, marker, payload) = match sender.dtmf {
        Some((code, duration, timestamp)) => {
            let duration = duration + SAMPLES_PER_PACKET as u16;
            // The digit is pressed for 160 ms, then its end is sent three times (RFC 4733
            // §2.5.1.4).
            let end = duration > 8 * SAMPLES_PER_PACKET as u16;
            sender.dtmf = (duration < 11 * SAMPLES_PER_PACKET as u16).then_some((code, duration, timestamp));
            let reported = duration.min(8 * SAMPLES_PER_PACKET as u16).to_be_bytes();
            let flags = if end { 0x80 | 10 } else { 10 };
            let first = duration == SAMPLES_PER_PACKET as u16;
            (EVENT_TYPE, timestamp, first, vec![code, flags, reported[0], reported[1]])
        }
        None if state.sends_g722 => {
            let payload = sender.g722_payload(state.tone_hz);
            (G722_TYPE, sender.position as u32, false, payload)
        }
        None => {
            let mut payload = sender.pcmu_payload(state.tone_hz);
            let dtmf = state.inband.drain(..payload.len().min(state.inband.len()));
            for (byte, sample) in payload.iter_mut().zip(dtmf) {
                *byte = g711::encode(sample);
            }
            (0, sender.position as u32, false, payload)
        }
    };
    sender.sequence = sender.sequence.wrapping_add(1);
    let mut packet = vec![0x80, payload_type | if marker { 0x80 } else { 0 }];
    packet.extend(sender.sequence.to_be_bytes());
    packet.extend(timestamp.to_be_bytes());
    packet.extend(sender.ssrc.to_be_bytes());
    packet.extend(payload);
    Some(packet)
}

/// Stores a T.38 datagram, ignoring RTP that was in flight during the switch to fax.
fn receive_fax(packet: &[u8], fax: &mut Fax) {
    if packet.first().is_some_and(|first| first >> 6 != 2) {
        fax.received.push(packet.to_vec());
    }
}

fn receive(packet: &[u8], Arrival { from, at, .. }: Arrival, state: &mut Shared) {
    let [first, second, s0, s1, t0, t1, t2, t3, r0, r1, r2, r3, payload @ ..] = packet else {
        return;
    };
    // These phones receive no RTCP on this port. Only version 2, without extensions, is expected.
    if first >> 6 != 2 {
        return;
    }
    let sequence = u16::from_be_bytes([*s0, *s1]);
    let ssrc = u32::from_be_bytes([*r0, *r1, *r2, *r3]);
    let now = Instant::now();
    if let Some(last) = state.counts.last {
        state.counts.gap_max = state.counts.gap_max.max(now - last);
    }
    state.counts.last = Some(now);
    state.counts.from = Some(from);
    *state.counts.by_source_ip.entry(from.ip()).or_default() += 1;
    state.counts.received += 1;
    match state.last_source {
        Some((source, last)) if source == ssrc => {
            let step = sequence.wrapping_sub(last);
            // A step above half the range is a late packet, not a loss.
            if (2..0x8000).contains(&step) {
                state.counts.lost += u64::from(step) - 1;
            }
        }
        Some(_) => state.counts.source_changes += 1,
        None => {}
    }
    state.last_source = Some((ssrc, sequence));
    match second & 0x7F {
        0 => {
            let samples = g711::decode_all(payload);
            track_packet(packet, &samples, at, state);
            store_samples(samples, now, state);
        }
        G722_TYPE => {
            state.counts.g722_packets += 1;
            let mut samples = vec![0; 2 * payload.len()];
            let decoded = state.decoder.decode_into(payload, &mut samples);
            decoded.expect("two samples per byte");
            // Test tones are below 4 kHz, so decimating without a filter is safe.
            store_samples(samples.into_iter().step_by(2).collect(), now, state);
        }
        EVENT_TYPE => {
            let timestamp = u32::from_be_bytes([*t0, *t1, *t2, *t3]);
            if state.last_event != Some(timestamp)
                && let Some(digit) = payload.first().and_then(|&c| "0123456789*#ABCD".chars().nth(c.into()))
            {
                state.last_event = Some(timestamp);
                state.counts.digits.push(digit);
            }
        }
        _ => {}
    }
}

/// Feeds a packet to the jitter buffer statistics.
fn track_packet(bytes: &[u8], samples: &[i16], now: Instant, state: &mut Shared) {
    let [_, second, s0, s1, t0, t1, t2, t3, r0, r1, r2, r3, ..] = *bytes else {
        return;
    };
    let packet = Packet {
        ssrc: u32::from_be_bytes([r0, r1, r2, r3]),
        sequence: u16::from_be_bytes([s0, s1]),
        timestamp: u32::from_be_bytes([t0, t1, t2, t3]),
        marker: second & 0x80 != 0,
        samples: u32::try_from(samples.len()).unwrap_or(0),
        is_audible: tone::is_audible(samples),
    };
    state.counts.stream.record(packet, now);
}

fn store_samples(samples: Vec<i16>, now: Instant, state: &mut Shared) {
    if let Some((hz, at @ None)) = &mut state.watched
        && tone::energy_ratio(&samples, tone::RATE, *hz) >= PURE_TONE_RATIO
    {
        *at = Some(now);
    }
    state.received_samples.extend(samples);
    let excess = state.received_samples.len().saturating_sub(RECEIVED_SAMPLES_MAX);
    state.received_samples.drain(..excess);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::poll::{DEADLINE, eventually};

    #[test]
    fn endpoints_exchange_audio_and_dtmf_without_loss() {
        let address: IpAddr = "127.0.0.1".parse().expect("an address");
        let (a, b) = (Audio::start(address, 440), Audio::start(address, 620));
        a.set_remote(Some((address, b.port()).into()));
        b.set_remote(Some((address, a.port()).into()));
        eventually(DEADLINE, "two-way audio", || (a.detects_tone(620) && b.detects_tone(440)).then_some(()));
        a.send_dtmf("42#");
        eventually(Duration::from_secs(3), "the digits arrive once each", || {
            (b.counts().digits == "42#").then_some(())
        });
        assert_eq!((a.counts().lost, b.counts().lost), (0, 0));
    }

    #[test]
    fn g722_is_sent_only_if_both_support_it() {
        let address: IpAddr = "127.0.0.1".parse().expect("an address");
        let [a, b, narrow] = [440, 620, 880].map(|hz| Audio::start(address, hz));
        a.enable_g722();
        b.enable_g722();
        narrow.set_remote_sdp(&a.local_sdp("sendrecv", 1));
        a.set_remote_sdp(&narrow.local_sdp("sendrecv", 1));
        assert!(!narrow.lock().sends_g722 && !a.lock().sends_g722);
        for (audio, other) in [(&a, &b), (&b, &a)] {
            audio.set_remote_sdp(&other.local_sdp("sendrecv", 2));
            audio.set_remote(Some((address, other.port()).into()));
        }
        eventually(DEADLINE, "two-way audio", || (a.detects_tone(620) && b.detects_tone(440)).then_some(()));
        for counts in [a.counts(), b.counts()] {
            assert_eq!(counts.g722_packets, counts.received);
        }
    }

    #[test]
    fn watch_for_timestamps_first_packet_of_tone() {
        let address: IpAddr = "127.0.0.1".parse().expect("an address");
        let audio = Audio::start(address, 440);
        audio.watch_for(1_500);
        let peer = UdpSocket::bind((address, 0)).expect("a free port");
        let send = |sequence: u16, hz: u32| {
            let mut packet = vec![0x80, 0];
            packet.extend(sequence.to_be_bytes());
            packet.extend([0; 8]);
            packet.extend((0..SAMPLES_PER_PACKET).map(|n| g711::encode(tone::sample(hz, n))));
            peer.send_to(&packet, (address, audio.port())).expect("loopback send succeeds");
        };
        let received = |count: u64| {
            eventually(DEADLINE, "the packet arrives", || (audio.counts().received == count).then_some(()));
        };
        for (count, hz) in [(1, 1_400), (2, 480), (3, 1_600)] {
            send(u16::try_from(count).expect("small"), hz);
            received(count);
            assert_eq!(audio.watched_at(), None, "{hz} Hz is not the watched tone");
        }
        send(4, 1_500);
        received(4);
        let first = audio.watched_at().expect("one packet suffices");
        send(5, 1_500);
        received(5);
        assert_eq!(audio.watched_at(), Some(first), "the first one counts");
    }

    #[test]
    fn losses_and_ssrc_changes_are_counted() {
        let address: IpAddr = "127.0.0.1".parse().expect("an address");
        let audio = Audio::start(address, 440);
        let peer = UdpSocket::bind((address, 0)).expect("a free port");
        for (ssrc, sequence) in [(1u32, 10u16), (1, 11), (1, 15), (2, 900), (2, 901)] {
            let mut packet = vec![0x80, 0];
            packet.extend(sequence.to_be_bytes());
            packet.extend([0; 4]);
            packet.extend(ssrc.to_be_bytes());
            packet.extend([0xFF; 160]);
            peer.send_to(&packet, (address, audio.port())).expect("loopback send succeeds");
        }
        let counts =
            eventually(DEADLINE, "five packets arrive", || Some(audio.counts()).filter(|counts| counts.received == 5));
        assert_eq!((counts.lost, counts.source_changes), (3, 1));
    }
}

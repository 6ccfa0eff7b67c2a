//! Everything about one leg, owned by one worker: audio received, audio sent, figures.
//!
//! The leg decides; the worker moves bytes. Nothing here waits, or allocates memory for a packet.

mod amd;
mod browser;
mod credit;
mod fax;
mod in_kernel;
mod keys;
mod modem;
mod pause;
mod report;
mod ringback;
mod secure;

use std::net::SocketAddr;
use std::os::unix::net::UnixDatagram;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use strowger_types::srtp::Rollover;

use self::credit::Credit;
use self::in_kernel::InKernel;
pub(crate) use self::in_kernel::Sound;
use self::keys::{CodeGuard, EventStart, KeyTone};
use self::pause::{Content, Pauses};
use crate::clock::{self, Clock};
use crate::coder::{self, Decoder, Encoder};
use crate::continuity::Continuity;
use crate::dtmf::{DigitReceiver, DigitSender};
use crate::ebpf::KernelRelay;
use crate::event::{Event, LegStats};
use crate::inband_dtmf::KeyEar;
use crate::jitter::JitterBuffer;
use crate::latching::{Pin, Verdict};
use crate::limits;
use crate::mix::Mix;
use crate::noise::{Background, Noise};
use crate::outgoing::{Outgoing, Place, Relayed};
use crate::player::Player;
use crate::ports::PortLease;
use crate::receive::Reception;
use crate::received::Received;
use crate::rtcp::{NtpClock, RemoteReports};
use crate::rtp::{Header, Packet};
use crate::socket::{Pair, SendBatch};
use crate::srtp::Protection;
use crate::stream::Duplex;
use crate::types::{Codec, Keys, LegKey, LegMedia};
use crate::webrtc::Link;
use crate::worker::Sink;

/// RTCP packet types, as they appear in the second byte of a datagram on the RTP port (RFC 5761
/// §4).
const RTCP_TYPES: std::ops::RangeInclusive<u8> = 200..=207;

/// Settings of the engine that a leg needs.
#[derive(Debug, Clone)]
pub(crate) struct Rules {
    pub(crate) latch_packets: u32,
    pub(crate) no_audio_after: Duration,
    /// Other nodes may have taken over this node's calls without its knowledge.
    pub(crate) in_doubt: Arc<AtomicBool>,
    pub(crate) kernel: Option<Arc<KernelRelay>>,
}

/// A leg. The fields `in_kernel` and `sockets` come before the lease, so that lane and sockets are
/// closed before their ports are free.
pub(crate) struct Leg {
    pub(crate) key: LegKey,
    in_kernel: Option<InKernel>,
    pub(crate) sockets: Pair,
    lease: PortLease,
    /// The slot of the leg that this one's packets are relayed to, at the same worker.
    pub(crate) peer: Option<usize>,
    /// The slot of the leg whose packets are relayed to this one: the leg that has this one as its
    /// `peer`. In a bridge both are the same leg.
    pub(crate) relayed_from: Option<usize>,
    /// The mix that this leg receives instead of relayed packets.
    pub(crate) mix: Option<Mix>,
    /// Keeps the far end's audio for mixes, while there are any with this leg as a source.
    jitter: Option<Box<JitterBuffer>>,
    pauses: Pauses,
    /// The noise that this leg is sent while the far end that it hears makes a pause.
    noise: Option<Noise>,
    /// The tick at which this leg sends its next frame, while it has something of its own to
    /// send.
    pub(crate) due: Option<u64>,
    media: Option<LegMedia>,
    /// Since when the far end has fax in the place of sound.
    fax_since: Option<Instant>,
    /// The link to the fax modem, if the leg ends there.
    pub(crate) modem: Option<Arc<UnixDatagram>>,
    /// The voice bot that the leg talks to.
    pub(crate) stream: Option<Box<Duplex>>,
    pin: Pin,
    /// The way to the far end, if that is a browser.
    link: Option<Box<Link>>,
    /// The far end's timestamps.
    clock: Clock,
    continuity: Continuity,
    reception: Reception,
    /// The packet before the last one has not come.
    misses_one: bool,
    /// Packets that waited too long to be relayed. For the other phone they are lost, not withheld.
    pub(crate) stale_dropped: u64,
    outgoing: Outgoing,
    /// Encrypts all that is sent, and opens all that comes.
    srtp: Option<Box<Protection>>,
    /// How far the streams of the far end had counted when encryption ended, as it does for a fax.
    counted: Vec<Rollover>,
    /// Makes all audio that the leg is sent, but for packets that come in its codec.
    encoder: Encoder,
    /// Reads the packets relayed to it that have another codec.
    decoder: Decoder,
    digits_received: DigitReceiver,
    event_start: Option<EventStart>,
    codes: CodeGuard,
    /// Hears the keys of a far end that sends them as tones.
    ear: Option<Box<KeyEar>>,
    amd: Option<Box<amd::Detection>>,
    digits: DigitSender,
    player: Option<Player>,
    ringing: Option<ringback::Ringing>,
    /// Plays in place of a bridged leg that rings.
    ringback: Option<Player>,
    remote_reports: RemoteReports,
    rtcp_source: Option<SocketAddr>,
    next_report: Option<Instant>,
    next_measure: Option<Instant>,
    sent_reported: u64,
    /// Time of the last packet received or, if later, when audio began to be expected.
    received_at: Option<Instant>,
    silent: bool,
    /// `AudioMissing` was reported, and nothing has come since.
    missing: bool,
    /// For hosts that were only named.
    credit: Credit,
    /// Packets received without a pause, and the time of the last one.
    steady: u32,
    last_received: Option<Instant>,
    figures: LegStats,
}

impl Leg {
    pub(crate) fn new(key: LegKey, sockets: Pair, lease: PortLease) -> Self {
        Self {
            key,
            in_kernel: None,
            sockets,
            lease,
            peer: None,
            relayed_from: None,
            mix: None,
            jitter: None,
            pauses: Pauses::default(),
            noise: None,
            due: None,
            media: None,
            fax_since: None,
            modem: None,
            stream: None,
            pin: Pin::new(),
            link: None,
            clock: Clock::default(),
            continuity: Continuity::default(),
            reception: Reception::default(),
            misses_one: false,
            stale_dropped: 0,
            outgoing: new_stream(),
            srtp: None,
            counted: Vec::new(),
            encoder: Encoder::new(Codec::Pcmu),
            decoder: Decoder::new(Codec::Pcmu),
            digits_received: DigitReceiver::default(),
            event_start: None,
            codes: CodeGuard::default(),
            ear: None,
            amd: None,
            digits: DigitSender::default(),
            player: None,
            ringing: None,
            ringback: None,
            remote_reports: RemoteReports::default(),
            rtcp_source: None,
            next_report: None,
            next_measure: None,
            sent_reported: 0,
            received_at: None,
            silent: false,
            missing: false,
            credit: Credit::default(),
            steady: 0,
            last_received: None,
            figures: LegStats::default(),
        }
    }

    /// Applies what offer and answer agreed.
    pub(crate) fn configure(&mut self, mut media: LegMedia, now: Instant, sink: &mut Sink) {
        media.ptime_ms = (media.ptime_ms.clamp(10, 60) / 5) * 5;
        if media.codec == Codec::Opus {
            // A frame of Opus lasts 10, 20, 40 or 60 ms.
            media.ptime_ms = (media.ptime_ms / 20 * 20).max(10);
        }
        let before = self.media.map_or(media.codec, |before| before.codec);
        if before.clock_rate() != media.codec.clock_rate() {
            // A stream keeps its clock rate, so this is another one (RFC 7160 §4).
            self.outgoing = new_stream();
        }
        let moved = self.pin.signal(&media);
        let goes_on = |before: LegMedia| before.receive && before.fax == media.fax;
        let expected = self.media.is_some_and(goes_on);
        if moved {
            self.rtcp_source = None;
        }
        let fax_since = self.fax_since.unwrap_or(now);
        self.fax_since = media.fax.then_some(fax_since);
        if !media.receive {
            self.received_at = None;
            self.silent = false;
        } else if moved || !expected || self.received_at.is_none() {
            self.received_at = Some(now);
        }
        // Nobody misses a fax machine, which may be silent for as long as the other one sends.
        if (!media.receive || media.fax) && std::mem::take(&mut self.missing) {
            sink.emit(Event::AudioBack { leg: self.key });
        }
        if media.keys == Keys::Tones {
            self.ear.get_or_insert_with(|| Box::new(KeyEar::new()));
        } else {
            self.ear = None;
        }
        self.digits_received.set_clock_rate(media.dtmf_clock_rate);
        self.next_report.get_or_insert(now + limits::RTCP_INTERVAL);
        self.next_measure
            .get_or_insert(now + limits::MEASURE_INTERVAL / 2);
        self.encoder.change_to(media.codec);
        self.pauses.agreed_anew();
        self.media = Some(media);
    }

    /// Ticks between two frames that we originate.
    pub(crate) fn period(&self) -> u64 {
        u64::from(self.media.map_or(20, |media| media.ptime_ms) / 5)
    }

    /// Begins to play. Anything played before ends.
    pub(crate) fn play(&mut self, player: Player, sink: &mut Sink) {
        self.stop_playing(false, sink);
        self.player = Some(player);
    }

    /// Ends playing, if any.
    pub(crate) fn stop_playing(&mut self, complete: bool, sink: &mut Sink) {
        if let Some(player) = self.player.take() {
            sink.emit(Event::PlayEnded {
                leg: self.key,
                token: player.token(),
                complete,
            });
        }
    }

    /// True while the leg has something of its own to send, instead of what is relayed to it.
    fn active(&self) -> bool {
        self.player.is_some() || self.ringback.is_some() || self.mix.is_some() || self.digits.busy()
    }

    /// True while the leg sends frames at its own pace.
    pub(crate) fn has_frames(&self) -> bool {
        self.active() || self.noise.is_some() || self.modem.is_some() || self.stream.is_some()
    }

    /// Makes this leg a source of mixes. If it is one already, its present buffer stays.
    pub(crate) fn keep_audio(&mut self, jitter: Box<JitterBuffer>) {
        let present = self.jitter.as_ref();
        if !present.is_some_and(|present| present.has_ring_of(&jitter)) {
            self.jitter = Some(jitter);
        }
    }

    /// Passes received audio on to the bot and the mixes with this leg as a source. Keys are not passed on,
    /// neither as events nor as tones. `age` is how long the packet has waited for this worker,
    /// which is no delay of the network.
    pub(crate) fn mix_in(&mut self, received: &Received<'_>, age: Duration, now: Instant) {
        if let Some(stream) = &mut self.stream {
            stream.receive(received, now);
        }
        let Some(jitter) = &mut self.jitter else {
            return;
        };
        let arrived = now.checked_sub(age).unwrap_or(now);
        match received {
            Received::Audio(codec, packet) => jitter.receive(*codec, packet, arrived),
            Received::Lost(packet) => jitter.restore(packet, arrived),
            Received::Pause(packet) => jitter.pause(Background::read(packet.payload), arrived),
            Received::Tone(..) | Received::Muted(..) | Received::Event(..) | Received::Fax(_) => {}
        }
    }

    /// The packet before the one just received, if that was lost and this one repeats its sound.
    pub(crate) fn lost_before<'a>(&self, received: &Received<'a>) -> Option<Received<'a>> {
        let lost = self.misses_one.then(|| received.lost_before());
        lost.flatten()
    }

    /// Judges a datagram that came to the RTP port. Returns the packet to relay to the bridged
    /// leg, if any.
    pub(crate) fn receive<'a>(
        &mut self,
        bytes: &'a mut [u8],
        source: SocketAddr,
        now: Instant,
        rules: &Rules,
        clock: &NtpClock,
        sink: &mut Sink,
    ) -> Option<Received<'a>> {
        let media = self.media?;
        let bytes = self.open(bytes, source, now, sink)?;
        if media.fax {
            return self.receive_fax(bytes, source, now, sink);
        }
        if bytes.get(1).is_some_and(|kind| RTCP_TYPES.contains(kind)) {
            self.receive_report(bytes, source, now, clock, sink);
            return None;
        }
        let packet = Packet::parse(bytes).filter(|packet| is_whole(&media, packet));
        let Some(mut packet) = packet else {
            self.figures.malformed_dropped += 1;
            sink.tally.malformed_dropped += 1;
            return None;
        };
        let event = media.is_event(packet.payload_type);
        let codec = media.codec_of(packet.payload_type).filter(|_| !event);
        let Some(content) = Content::of(&packet, codec, event) else {
            self.figures.payload_dropped += 1;
            sink.tally.payload_dropped += 1;
            return None;
        };
        if !self.is_from_phone(source, rules.latch_packets, sink) {
            return None;
        }
        let timestamp = packet.timestamp;
        let clock_rate = codec.unwrap_or(media.codec).clock_rate();
        packet.timestamp = self.clock.read(clock_rate, timestamp);
        self.count_received(&packet, codec.is_some(), now, sink);
        if !self.pauses.note(&packet, content, now) {
            return None;
        }
        if let Some(ringing) = &mut self.ringing {
            ringing.note(codec, packet.payload, now);
        }
        if event && self.take_event(&mut packet, timestamp, now, sink) {
            return None;
        }
        self.run_amd(codec.map(|codec| (codec, packet.payload)), now, sink);
        let tone = codec.map(|codec| self.listen(codec, &packet, now, sink));
        if !media.receive {
            return None;
        }
        Some(match codec {
            // Some phones send a key as a tone as well. The other party must not get it twice.
            Some(codec) if self.digits_received.is_key_pressed() => Received::Muted(codec, packet),
            Some(codec) if tone == Some(KeyTone::Held) => Received::Muted(codec, packet),
            Some(codec) if tone == Some(KeyTone::Passes) => Received::Tone(codec, packet),
            Some(codec) => Received::Audio(codec, packet),
            None if event => Received::Event(media.dtmf_clock_rate, packet),
            None => Received::Pause(packet),
        })
    }

    /// Judges the source of a packet, and learns from it. False if the packet is to be dropped.
    fn is_from_phone(&mut self, source: SocketAddr, latch_packets: u32, sink: &mut Sink) -> bool {
        match self.pin.judge(source, latch_packets) {
            Verdict::Accept => true,
            Verdict::Pinned => {
                sink.emit(Event::FirstPacket {
                    leg: self.key,
                    source,
                });
                true
            }
            Verdict::Wait => false,
            Verdict::Foreign => {
                self.figures.foreign_dropped += 1;
                sink.tally.foreign_dropped += 1;
                false
            }
        }
    }

    fn count_received(&mut self, packet: &Packet<'_>, audio: bool, now: Instant, sink: &mut Sink) {
        let bytes = u64::try_from(packet.payload.len()).unwrap_or(0);
        self.figures.packets_received += 1;
        self.figures.bytes_received += bytes;
        sink.tally.packets_received += 1;
        if self.continuity.note(packet, audio && bytes > 0) {
            self.resynchronise();
        }
        self.misses_one =
            self.reception
                .note(packet.ssrc, packet.sequence, packet.timestamp, audio, now);
        let pause = self
            .last_received
            .replace(now)
            .map(|last| now.saturating_duration_since(last));
        let goes_on = pause.is_some_and(|pause| pause < limits::YIELD_AFTER);
        self.steady = if goes_on {
            self.steady.saturating_add(1)
        } else {
            1
        };
        self.is_there(now, sink);
    }

    /// Forgets the sequence numbers and timestamps of the previous stream.
    fn resynchronise(&mut self) {
        self.reception.restart();
        self.pauses.restart();
        if let Some(jitter) = &mut self.jitter {
            jitter.restart();
        }
        if let Some(ear) = &mut self.ear {
            ear.restart();
        }
    }

    /// Notes that something has come from the far end.
    fn is_there(&mut self, now: Instant, sink: &mut Sink) {
        if self.received_at.is_some() {
            self.received_at = Some(now);
        }
        if self.silent || self.missing {
            (self.silent, self.missing) = (false, false);
            sink.emit(Event::AudioBack { leg: self.key });
        }
    }

    /// True if the phone has probably moved to another node without this node's knowledge. It
    /// must not hear two nodes at once. Its next packet to this node ends this state.
    fn has_moved(&self, now: Instant, rules: &Rules) -> bool {
        let pause = self
            .last_received
            .map(|last| now.saturating_duration_since(last));
        rules.in_doubt.load(Ordering::Relaxed)
            && self.fax_since.is_none()
            && self.steady >= limits::STEADY_PACKETS
            && pause.is_some_and(|pause| pause >= limits::YIELD_AFTER)
    }

    /// The destination of audio for the phone now.
    fn target(&self, now: Instant) -> Option<SocketAddr> {
        let has_enough = self.pin.is_unheard() && !self.credit.is_left();
        let target = self.pin.target();
        target.filter(|_| !has_enough && self.may_send(now))
    }

    /// Relays to this leg's phone a packet that the leg `from` received. Nothing is sent while
    /// this leg has something of its own to send, is held, or has no known address.
    pub(crate) fn send(
        &mut self,
        from: &Self,
        received: &Received<'_>,
        now: Instant,
        rules: &Rules,
        batch: &mut SendBatch,
        sink: &mut Sink,
    ) {
        self.update_ringback(from, now);
        if self.begins_pause(received) {
            return;
        }
        // While one of the two has changed to fax and the other has not yet, nothing passes.
        let fits = |media: &LegMedia| media.send && media.fax == received.is_fax();
        let Some(media) = self.media.filter(fits) else {
            return;
        };
        let Some(target) = self.target(now) else {
            return;
        };
        if (self.active() && !media.fax) || self.has_moved(now, rules) {
            return;
        }
        let (audio, payload_type) = match received {
            Received::Fax(bytes) => return self.send_fax(bytes, target, batch, sink),
            // The phone finds the lost sound by itself.
            Received::Lost(_) if media.codec == Codec::Opus => return,
            Received::Event(..) => (false, media.dtmf_payload_type),
            Received::Audio(..)
            | Received::Lost(_)
            | Received::Tone(..)
            | Received::Muted(..)
            | Received::Pause(_) => (true, Some(media.payload_type)),
        };
        let (Some(payload_type), Some(packet)) = (payload_type, received.packet()) else {
            return;
        };
        let samples = u32::try_from(received.samples()).unwrap_or(160);
        let relayed = Relayed {
            audio,
            ..from.relayed(packet, samples)
        };
        let Some(place) = self.outgoing.relay(&relayed, now) else {
            return;
        };
        let header = self.header(place, payload_type, packet.marker);
        let mut length = 0;
        let sent = batch.push(target, |buffer| {
            length = self.write(&media, received, header.write(buffer)?, sink);
            self.seal(buffer, crate::rtp::HEADER + length)
        });
        self.count_sent(sent, length, sink);
    }

    /// Writes the payload of a relayed packet as the phone of this leg takes it. Returns its length.
    fn write(
        &mut self,
        media: &LegMedia,
        received: &Received<'_>,
        body: &mut [u8],
        sink: &mut Sink,
    ) -> usize {
        match received {
            Received::Pause(_) | Received::Muted(..) => {
                self.encoder.pause(received.samples(), body)
            }
            Received::Tone(..) if media.spares_tones() => {
                self.encoder.pause(received.samples(), body)
            }
            Received::Audio(codec, packet) | Received::Tone(codec, packet) => {
                sink.tally.packets_transcoded += u64::from(!codec.suits(media.codec));
                self.encoder
                    .relay(*codec, packet.payload, body, &mut self.decoder)
            }
            Received::Lost(packet) => {
                sink.tally.packets_transcoded += 1;
                self.encoder
                    .restore(packet.payload, body, &mut self.decoder)
            }
            Received::Event(clock_rate, packet) => {
                let length = coder::copy(packet.payload, body);
                clock::convert_event(body, *clock_rate, media.dtmf_clock_rate);
                length
            }
            Received::Fax(bytes) => coder::copy(bytes, body),
        }
    }

    /// Sends the frame that is due: of a digit if one is waiting, otherwise of what is played, or
    /// else of the mix or of comfort noise. If the phone's address is not known, playing goes on
    /// unsent, so that it ends in time. Before the caller's ACK, playing waits. `due` is the time of
    /// the tick, which is a little before `now`. Timestamps follow `due`, the time for which the frame is
    /// sampled, however late it is sent (RFC 3550 §5.1).
    pub(crate) fn tick(
        &mut self,
        due: Instant,
        now: Instant,
        rules: &Rules,
        batch: &mut SendBatch,
        sink: &mut Sink,
    ) {
        let Some(mut media) = self.media.filter(|_| !self.pin.is_unconfirmed()) else {
            return;
        };
        if self.modem.is_some() {
            return self.tick_modem(&media, due, batch, sink);
        }
        // A far end that has fax gets no sound.
        media.send &= !media.fax;
        let target = self.target(now);
        let samples = u32::from(media.ptime_ms) * 8;
        if let Some(target) = target
            && let Some(frame) = self.digits.next(samples)
        {
            if media.keys == Keys::Tones {
                self.tick_tone(&media, frame, (samples, target, due), batch, sink);
            } else {
                self.tick_digit(&media, frame, samples, target, due, batch, sink);
            }
            return;
        }
        let moved = self.has_moved(now, rules);
        let mut frame = [0; 480];
        let length = usize::try_from(samples).unwrap_or(0).min(frame.len());
        let room = frame.get_mut(..length).unwrap_or_default();
        let (filled, more) = if let Some(player) = self.player.as_mut().or(self.ringback.as_mut()) {
            player.fill(&mut self.encoder, room)
        } else if let Some(stream) = &mut self.stream {
            stream.fill(&mut self.encoder, due, room);
            (length, true)
        } else if let Some(mix) = &self.mix {
            mix.fill(&mut self.encoder, due, room);
            (length, true)
        } else if let Some(noise) = &mut self.noise {
            if self.outgoing.defers_noise(samples, due) {
                return;
            }
            for (byte, sample) in room.iter_mut().zip(noise) {
                *byte = self.encoder.encode(sample);
            }
            (length, true)
        } else {
            return;
        };
        let sends = filled > 0 && media.send && !moved;
        if let Some(target) = target.filter(|_| sends) {
            self.send_frame(&media, room, (target, due), batch, sink);
        } else {
            self.encoder.discard();
            self.outgoing.restart();
        }
        if !more {
            self.stop_playing(true, sink);
        }
    }

    /// Sends a frame that the encoder has filled.
    fn send_frame(
        &mut self,
        media: &LegMedia,
        frame: &mut [u8],
        (target, due): (SocketAddr, Instant),
        batch: &mut SendBatch,
        sink: &mut Sink,
    ) {
        let samples = u32::try_from(frame.len()).unwrap_or(0);
        let place = self.outgoing.own(samples, due);
        let header = self.header(place, media.payload_type, false);
        let length = self.encoder.finish(frame);
        let payload = frame.get(..length).unwrap_or_default();
        let sent = batch.push(target, |buffer| {
            let length = put(&header, payload, buffer)?;
            self.seal(buffer, length)
        });
        self.count_sent(sent, length, sink);
    }

    /// Called after a panic in this leg's tick: ends what the leg was sending.
    pub(crate) fn abandon(&mut self, sink: &mut Sink) {
        if self.player.is_some() {
            self.stop_playing(true, sink);
        } else {
            (self.mix, self.noise, self.ringback) = (None, None, None);
            self.stream = None;
        }
    }

    /// Called when the leg has frames to send again.
    pub(crate) fn ends_pause(&mut self, now: Instant) {
        self.outgoing.ends_pause(now);
    }

    /// Called after the worker stood still: what is played continues with the present time.
    pub(crate) fn stalled(&mut self) {
        self.outgoing.restart();
    }

    fn header(&self, place: Place, payload_type: u8, marker: bool) -> Header {
        Header {
            marker: marker || place.first,
            payload_type,
            sequence: place.sequence,
            timestamp: place.timestamp.wrapping_mul(self.steps()),
            ssrc: self.outgoing.ssrc(),
        }
    }

    /// Steps of our stream's timestamps for each of the engine's.
    fn steps(&self) -> u32 {
        self.media
            .map_or(1, |media| clock::steps(media.codec.clock_rate()))
    }

    fn count_sent(&mut self, sent: bool, bytes: usize, sink: &mut Sink) {
        if sent {
            if self.pin.is_unheard() {
                self.credit.spend();
            }
            self.figures.packets_sent += 1;
            self.figures.bytes_sent += u64::try_from(bytes).unwrap_or(0);
            sink.tally.packets_sent += 1;
        } else {
            self.count_failed(1, sink);
        }
    }

    /// Writes the packets of the batch. Packets that the system refuses are counted as failed,
    /// not as sent. True if it took all.
    pub(crate) fn flush(&mut self, batch: &mut SendBatch, sink: &mut Sink) -> bool {
        let failed = batch.flush(&self.sockets.rtp);
        if failed > 0 {
            let count = u64::try_from(failed).unwrap_or(0);
            self.figures.packets_sent = self.figures.packets_sent.saturating_sub(count);
            sink.tally.packets_sent = sink.tally.packets_sent.saturating_sub(count);
            self.count_failed(count, sink);
        }
        failed == 0
    }

    fn count_failed(&mut self, count: u64, sink: &mut Sink) {
        self.figures.send_failed += count;
        sink.tally.send_failed += count;
    }

    /// The slow round: digits whose end was lost, silence, figures, RTCP reports, audio that no mix
    /// needs.
    pub(crate) fn slow(&mut self, now: Instant, rules: &Rules, clock: &NtpClock, sink: &mut Sink) {
        let jitter = self.jitter.take();
        self.jitter = jitter.filter(|jitter| jitter.is_used());
        self.credit.rise(now);
        self.tick_link(now);
        self.expire_key(now, sink);
        self.run_amd(None, now, sink);
        self.miss_audio(now, sink);
        self.tell_rollover(sink);
        if let Some(at) = self.received_at.filter(|_| !self.silent) {
            let quiet = now.saturating_duration_since(at);
            if quiet >= rules.no_audio_after {
                self.silent = true;
                let for_ms = u64::try_from(quiet.as_millis()).unwrap_or(u64::MAX);
                sink.emit(Event::NoAudio {
                    leg: self.key,
                    for_ms,
                    packets_received: self.figures.packets_received,
                });
            }
        }
        if self.next_report.is_some_and(|at| now >= at) {
            self.next_report = Some(now + limits::RTCP_INTERVAL);
            self.report(false, now, clock);
        }
        if self.next_measure.is_some_and(|at| now >= at) {
            self.next_measure = Some(now + limits::MEASURE_INTERVAL);
            sink.emit(Event::Measured {
                leg: self.key,
                stats: self.stats(),
            });
        }
    }

    /// The present figures.
    pub(crate) fn stats(&self) -> LegStats {
        LegStats {
            packets_lost: self.reception.lost(),
            jitter_us: self.reception.jitter().saturating_mul(125),
            round_trip_us: self.remote_reports.round_trip_us,
            remote_reports: self.remote_reports.reports,
            remote_highest: self.remote_reports.highest,
            remote_lost: self.remote_reports.lost,
            remote_jitter_us: self.remote_reports.jitter.saturating_mul(125) / self.steps(),
            ..self.figures
        }
    }
}

fn put(header: &Header, payload: &[u8], buffer: &mut [u8]) -> Option<usize> {
    header
        .write(buffer)?
        .get_mut(..payload.len())?
        .copy_from_slice(payload);
    Some(crate::rtp::HEADER + payload.len())
}

/// True unless the packet should be Opus and is none.
fn is_whole(media: &LegMedia, packet: &Packet<'_>) -> bool {
    let is_opus = media.codec_of(packet.payload_type) == Some(Codec::Opus);
    !is_opus || packet.payload.is_empty() || coder::samples(Codec::Opus, packet.payload) > 0
}

/// A stream of our own, at a place that nobody can guess (RFC 3550 §5.1). Its first sequence number is in the
/// lower half, so that losses at the start do not hide that the numbers begin anew (RFC 3711 §3.3.1).
fn new_stream() -> Outgoing {
    let sequence: u16 = rand::random();
    Outgoing::new(rand::random(), sequence >> 1, rand::random())
}

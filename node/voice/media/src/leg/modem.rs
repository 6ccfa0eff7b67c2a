//! A leg terminated by the fax modem. Its media bypasses the jitter buffer and loss concealment, which a demodulator
//! cannot tolerate. The link never blocks: a stalled modem loses packets.

use std::time::Instant;

use crate::fax::link::{self, MESSAGE_BYTES_MAX, Message};

use super::Leg;
use crate::g711::{self, Law};
use crate::received_packet::ReceivedPacket;
use crate::socket::SendBatch;
use crate::types::LegMedia;
use crate::worker::LegEventSink;

/// Packets sent per tick, so that a modem that has fallen behind catches up without holding up other legs.
const BURST: usize = 8;

impl Leg {
    pub(crate) fn feed_modem(&self, received: &ReceivedPacket<'_>) {
        let Some(modem) = &self.modem else { return };
        let _ = match received {
            ReceivedPacket::Fax(datagram) => Message::Udptl(datagram).send(modem),
            ReceivedPacket::Audio(codec, packet)
            | ReceivedPacket::Tone(codec, packet)
            | ReceivedPacket::Muted(codec, packet) => {
                let mut buffer = [[0; 2]; MESSAGE_BYTES_MAX / 2];
                let Some((law, pcm)) = Law::from_codec(*codec).zip(buffer.get_mut(..packet.payload.len())) else {
                    return;
                };
                for (sample, byte) in pcm.iter_mut().zip(packet.payload) {
                    *sample = g711::decode(law, *byte).to_le_bytes();
                }
                Message::Audio { sequence: packet.sequence, timestamp: packet.timestamp, pcm: pcm.as_flattened() }
                    .send(modem)
            }
            ReceivedPacket::Lost(_) | ReceivedPacket::ComfortNoise(_) | ReceivedPacket::Event(..) => {
                return;
            }
        };
    }

    /// Sends what the modem has produced since the last tick, and advances its clock.
    pub(super) fn tick_modem(
        &mut self,
        media: &LegMedia,
        due: Instant,
        batch: &mut SendBatch,
        sink: &mut LegEventSink,
    ) {
        let Some(modem) = self.modem.take() else {
            return;
        };
        let mut buffer = [0; MESSAGE_BYTES_MAX];
        for _ in 0..BURST {
            match (Message::receive(&modem, &mut buffer), self.target(due).filter(|_| media.send)) {
                (Err(_), _) => break,
                (Ok(Message::Udptl(datagram)), Some(target)) if media.fax => {
                    self.send_fax(datagram, target, batch, sink)
                }
                (Ok(Message::Audio { pcm, .. }), Some(target)) if !media.fax => {
                    let mut buffer = [0; 480];
                    let Some(frame) = buffer.get_mut(..pcm.len() / 2) else {
                        continue;
                    };
                    for (byte, sample) in frame.iter_mut().zip(link::samples(pcm)) {
                        *byte = self.encoder.encode(sample);
                    }
                    self.send_frame(media, frame, (target, due), batch, sink);
                }
                (Ok(_), _) => {}
            }
        }
        let _ = Message::Tick(media.ptime_ms * 8).send(&modem);
        self.modem = Some(modem);
    }
}

//! The media of a simulated phone: one RTP socket that sends a tone in 20 ms packets.
//!
//! It sends the negotiated codec and times incoming RTP (RFC 3550 §5.1, RFC 3551). The PBX itself does not use this.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use strowger_media::{Clip, Law, Tone};
use strowger_model::codec::Codec;
use strowger_sip::sdp::{Direction, LocalMedia, NegotiatedMedia, SrtpPolicy};
use strowger_supervisor::task;
use tokio::net::UdpSocket;
use tokio::task::JoinHandle;
use tokio::time::MissedTickBehavior;

use super::rtp_monitor::RtpStream;

const PTIME: Duration = Duration::from_millis(20);
/// Samples per packet at 8 kHz.
const SAMPLES: usize = 160;

/// A phone's RTP socket and tone.
#[derive(Debug)]
pub(super) struct ToneSender {
    socket: Arc<UdpSocket>,
    address: SocketAddr,
    tone: Arc<Clip>,
    /// The incoming RTP of the current call.
    pub received: RtpStream,
    send_task: Option<JoinHandle<()>>,
}

impl ToneSender {
    /// Binds an ephemeral port on `ip`. The tone is `hz` plus its major third.
    pub(super) async fn open(ip: IpAddr, hz: u16) -> std::io::Result<Self> {
        let socket = UdpSocket::bind((ip, 0)).await?;
        let address = socket.local_addr()?;
        let third = hz.saturating_add(hz / 4);
        Ok(Self {
            socket: Arc::new(socket),
            address,
            tone: Tone::Dual(hz, third).clip(),
            received: RtpStream::default(),
            send_task: None,
        })
    }

    pub(super) fn media(&self) -> LocalMedia {
        LocalMedia {
            ip: self.address.ip(),
            port: self.address.port(),
            codecs: Codec::G711.to_vec(),
            telephone_events: true,
            direction: Direction::SendRecv,
            session: rand::random::<u32>().into(),
            previous: None,
            fax: None,
            srtp_policy: SrtpPolicy::Off,
            webrtc: None,
        }
    }

    /// Starts sending audio with the negotiated parameters.
    pub(super) fn start(&mut self, negotiated: &NegotiatedMedia) {
        self.stop();
        let remote = negotiated.remote.filter(|_| negotiated.direction.sends());
        let Some((remote, law)) = remote.zip(Law::from_codec(negotiated.codec)) else {
            return;
        };
        let (socket, tone) = (Arc::clone(&self.socket), Arc::clone(&self.tone));
        let (payload_type, received) = (negotiated.payload_type, self.received.clone());
        self.send_task = Some(task::spawn(async move {
            let sending = send_rtp(&socket, remote, payload_type, tone.encoded(law));
            tokio::join!(sending, receive_rtp(&socket, payload_type, &received));
        }));
    }

    pub(super) fn stop(&mut self) {
        if let Some(send_task) = self.send_task.take() {
            send_task.abort();
        }
    }
}

impl Drop for ToneSender {
    fn drop(&mut self) {
        self.stop();
    }
}

async fn send_rtp(socket: &UdpSocket, remote: SocketAddr, payload_type: u8, audio: &[u8]) {
    let mut ticker = tokio::time::interval(PTIME);
    ticker.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let ssrc = rand::random::<u32>();
    let mut sequence = rand::random::<u16>();
    let mut timestamp = rand::random::<u32>();
    let mut first = true;
    for payload in audio.as_chunks::<SAMPLES>().0.iter().cycle() {
        ticker.tick().await;
        let packet = rtp_packet(first, payload_type, sequence, timestamp, ssrc, payload);
        // A packet that cannot be sent is lost, as on any network.
        let _ = socket.try_send_to(&packet, remote);
        first = false;
        sequence = sequence.wrapping_add(1);
        timestamp = timestamp.wrapping_add(SAMPLES as u32);
    }
}

async fn receive_rtp(socket: &UdpSocket, payload_type: u8, stream: &RtpStream) {
    let mut header = [0u8; 2];
    while socket.recv_from(&mut header).await.is_ok() {
        if header[1] & 0x7f == payload_type {
            stream.on_packet();
        }
    }
}

/// An RTP packet (RFC 3550 §5.1); the first of a talk spurt is marked (RFC 3551 §4.1).
fn rtp_packet(marker: bool, payload_type: u8, sequence: u16, timestamp: u32, ssrc: u32, payload: &[u8]) -> Vec<u8> {
    let mut packet = Vec::with_capacity(12 + payload.len());
    packet.extend([0x80, (u8::from(marker) << 7) | (payload_type & 0x7f)]);
    packet.extend(sequence.to_be_bytes());
    packet.extend(timestamp.to_be_bytes());
    packet.extend(ssrc.to_be_bytes());
    packet.extend(payload);
    packet
}

#[cfg(test)]
mod tests {
    use super::*;
    use strowger_sip::sdp;

    #[tokio::test]
    async fn tone_is_sent_until_stopped() {
        let ip: IpAddr = "127.0.0.1".parse().expect("an address");
        let receiver = UdpSocket::bind((ip, 0)).await.expect("bind");
        let mut sender = ToneSender::open(ip, 400).await.expect("bind");
        let remote = LocalMedia { port: receiver.local_addr().expect("bound").port(), ..sender.media() };
        let negotiated = sdp::answer(&sdp::offer(&remote), &sender.media()).expect("common codec");
        sender.start(&negotiated);
        let mut buffer = [0u8; 512];
        let mut sequences = Vec::new();
        for _ in 0..3 {
            let (length, _) = receiver.recv_from(&mut buffer).await.expect("packet received");
            assert_eq!((length, buffer[0], buffer[1] & 0x7f), (172, 0x80, 0));
            sequences.push(u16::from_be_bytes([buffer[2], buffer[3]]));
        }
        assert_eq!(sequences[1], sequences[0].wrapping_add(1));
        assert_eq!(sequences[2], sequences[1].wrapping_add(1));
        sender.stop();
        assert!(sender.send_task.is_none());
    }
}

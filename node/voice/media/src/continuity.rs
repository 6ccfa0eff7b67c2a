//! Detects that a sender has restarted its sequence numbers or timestamps without changing its SSRC, as SBCs do when
//! they switch the media source.
//!
//! A reordered packet is behind in both sequence number and timestamp, so a packet that is behind in only one of them
//! indicates a restart. If both are behind, a restart is assumed only after several such packets in sequence (RFC 3550
//! A.1).

use crate::rtp::Packet;

/// The furthest a packet is plausibly reordered (RFC 3550 A.1).
pub(crate) const MISORDER_MAX: i16 = 100;
/// The longest plausible run of lost packets (RFC 3550 A.1).
const DROPOUT_MAX: u16 = 3_000;
/// How many consecutive old packets indicate a restart: `PROBATION_FAR` if they are more than [`MISORDER_MAX`] behind,
/// otherwise `PROBATION_NEAR`.
const PROBATION_FAR: u8 = 2;
const PROBATION_NEAR: u8 = 5;
/// Samples in the shortest packet (2.5 ms of Opus).
const PACKET_SAMPLES_MIN: i32 = 20;

/// The position of a leg's inbound stream.
#[derive(Debug, Default)]
pub(crate) struct Continuity {
    ssrc: Option<u32>,
    highest: u16,
    /// Sequence number and timestamp of the newest audio. Telephone events repeat their timestamp.
    audio: Option<(u16, u32)>,
    /// The last of a run of consecutive old packets, and the length of the run.
    probation: Option<(u16, u8)>,
    restarts: u32,
}

impl Continuity {
    /// Records a packet. True if it starts a new stream.
    pub(crate) fn detect_restart(&mut self, packet: &Packet<'_>, is_audio: bool) -> bool {
        let step = packet.sequence.wrapping_sub(self.highest) as i16;
        let is_restart = self.ssrc != Some(packet.ssrc)
            || step.unsigned_abs() > DROPOUT_MAX
            || (is_audio && self.is_timestamp_inconsistent(packet))
            || (step < 0 && self.ends_probation(packet.sequence, step));
        if is_restart {
            (self.ssrc, self.audio) = (Some(packet.ssrc), None);
            self.restarts = self.restarts.wrapping_add(1);
        }
        if is_restart || step > 0 {
            (self.highest, self.probation) = (packet.sequence, None);
            if is_audio {
                self.audio = Some((packet.sequence, packet.timestamp));
            }
        }
        is_restart
    }

    pub(crate) fn stream_id(&self) -> u32 {
        self.restarts
    }

    /// True if an audio packet's sequence number and timestamp are inconsistent in a way that neither loss nor
    /// reordering explains.
    fn is_timestamp_inconsistent(&self, packet: &Packet<'_>) -> bool {
        self.audio.is_some_and(|(sequence, timestamp)| {
            let samples = packet.timestamp.wrapping_sub(timestamp) as i32;
            match packet.sequence.wrapping_sub(sequence) as i16 {
                ..=0 => samples > 0,
                1..=MISORDER_MAX => samples < 0,
                step => samples < i32::from(step) * PACKET_SAMPLES_MIN,
            }
        })
    }

    fn ends_probation(&mut self, sequence: u16, step: i16) -> bool {
        let run = match self.probation {
            Some((last, run)) if sequence == last => run,
            Some((last, run)) if sequence == last.wrapping_add(1) => run + 1,
            _ => 1,
        };
        self.probation = Some((sequence, run));
        run >= if step < -MISORDER_MAX { PROBATION_FAR } else { PROBATION_NEAR }
    }
}

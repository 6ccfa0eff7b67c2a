//! Inbound and outbound RTCP reports of a leg.

use std::net::SocketAddr;
use std::time::Instant;

use super::Leg;
use crate::reception_stats::ReceptionReport;
use crate::rtcp::{NtpClock, OutgoingReport, SenderInfo};
use crate::worker::LegEventSink;

impl Leg {
    /// Processes an inbound RTCP packet, which must come from the media host.
    pub(crate) fn receive_rtcp(
        &mut self,
        bytes: &[u8],
        source: SocketAddr,
        now: Instant,
        clock: &NtpClock,
        sink: &mut LegEventSink,
    ) {
        let Some(target) = self.latch.target() else {
            return;
        };
        // Compare hosts only: RTCP has its own port, which a NAT maps independently.
        if target.ip() != source.ip() {
            self.stats.foreign_dropped += 1;
            sink.totals.foreign_dropped += 1;
            return;
        }
        let reports_before = self.remote_reports.reports;
        if !self.remote_reports.read(bytes, self.outgoing.ssrc(), clock, now) {
            self.stats.malformed_dropped += 1;
            sink.totals.malformed_dropped += 1;
            return;
        }
        if self.remote_reports.reports != reports_before {
            self.stats.sent_when_reported = self.stats.packets_sent;
        }
        self.latch.on_rtcp(source.ip());
        // A report received on the RTP port does not change the destination of our reports.
        if source != target {
            self.rtcp_source = Some(source);
        }
    }

    /// Sends an RTCP report, if there is anything to report and an address to send it to.
    pub(crate) fn send_rtcp(&mut self, bye: bool, now: Instant, clock: &NtpClock) {
        let Some(target) = self.target(now).filter(|_| self.fax_since.is_none()) else {
            return;
        };
        // Reply to the source of the far end's reports, which works behind NAT. Until one arrives, use the RTP port
        // plus one (RFC 3550 §11).
        let to =
            self.rtcp_source.or_else(|| target.port().checked_add(1).map(|port| SocketAddr::new(target.ip(), port)));
        let rate_ratio = self.rate_ratio();
        // Jitter is measured at 8 kHz, but reported in the stream's timestamp units (RFC 3550 §6.4.1).
        let received = self
            .reception
            .report()
            .map(|report| ReceptionReport { jitter: report.jitter.saturating_mul(rate_ratio), ..report });
        let packets = self.stats.packets_sent;
        let sent = (packets > self.sent_reported).then(|| SenderInfo {
            timestamp: self.outgoing.timestamp_at(now).wrapping_mul(rate_ratio),
            packets,
            bytes: self.stats.bytes_sent,
        });
        let (Some(to), true) = (to, sent.is_some() || received.is_some()) else {
            return;
        };
        self.sent_reported = packets;
        let mut buffer = [0; 256];
        let ssrc = self.outgoing.ssrc();
        let written = self.remote_reports.write(&mut buffer, ssrc, OutgoingReport { sent, received, bye }, clock, now);
        let written = written.and_then(|length| self.protect_rtcp(&mut buffer, length));
        // Browsers use rtcp-mux (RFC 5761).
        let (socket, to) = match self.is_webrtc() {
            true => (&self.sockets.rtp, target),
            false => (&self.sockets.rtcp, to),
        };
        if let Some(bytes) = written.and_then(|length| buffer.get(..length)) {
            // Reports are statistics only, so a failed send does not matter.
            let _ = socket.send_to(bytes, to);
        }
    }
}

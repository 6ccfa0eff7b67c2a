//! The modem's main loop: connects the IPC link to a T.30 terminal, over audio or T.38.
//!
//! When receiving, the modem reports the complete fax to the daemon and withholds the confirmation of the last page
//! until the fax is stored. The sender therefore never sees success for a fax that a node failure could still lose.

use std::os::fd::AsFd;
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

use super::library::Library;
use super::reorder::{Chunk, Reorder};
use super::spandsp::Terminal;
use super::udptl::Udptl;
use super::{convert, print_result};
use crate::fax::job::{FaxError, INPUT, Report, Settings};
use crate::fax::limits;
use crate::fax::link::{self, MESSAGE_BYTES_MAX, Message, T38};

/// Seconds without a message after which the call counts as ended. The first tick comes only after the SIP ACK, which
/// may take 32 s.
const IDLE_S_MAX: u32 = 40;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Transfer,
    Storing,
    Release,
}

enum Transport {
    Audio(Reorder),
    T38(Udptl),
}

struct Session<'l> {
    link: UnixDatagram,
    terminal: Terminal<'l>,
    transport: Transport,
    phase: Phase,
    /// Frames and samples sent.
    sent: (u16, u32),
}

pub(super) fn run(
    library: &Library,
    settings: &Settings,
    is_sender: bool,
    is_orphan: impl Fn() -> bool,
) -> Result<(), FaxError> {
    let link = UnixDatagram::from(std::io::stdin().as_fd().try_clone_to_owned()?);
    link.set_read_timeout(Some(Duration::from_secs(1)))?;
    link.set_write_timeout(Some(Duration::from_millis(20)))?;
    let mut session = Session {
        link,
        terminal: Terminal::new(library, settings, is_sender, None)?,
        transport: Transport::Audio(Reorder::default()),
        phase: Phase::Transfer,
        sent: (0, 0),
    };
    let mut buffer = [0; MESSAGE_BYTES_MAX];
    let (mut idle_s, mut pages, mut is_too_long) = (0, 0, false);
    while !session.terminal.is_finished() && !is_too_long {
        let message = Message::receive(&session.link, &mut buffer);
        idle_s = if message.is_ok() { 0 } else { idle_s + 1 };
        match message {
            Err(_) if idle_s < IDLE_S_MAX && !is_orphan() => {}
            Err(_) | Ok(Message::Hangup) => break,
            Ok(Message::Transport(t38)) if session.has_transport(t38) => {}
            // T.30 cannot continue on another transport. Gateways return to audio after the last page.
            Ok(Message::Transport(_)) if pages > 0 => break,
            Ok(Message::Transport(t38)) => {
                session.terminal = Terminal::new(library, settings, is_sender, t38)?;
                session.transport = match t38 {
                    Some(t38) => Transport::T38(Udptl::new(t38)),
                    None => Transport::Audio(Reorder::default()),
                };
            }
            Ok(message) => session.handle(message),
        }
        if std::mem::replace(&mut pages, session.terminal.pages()) != pages && !is_sender {
            is_too_long = pages > limits::PAGES_MAX || convert::is_too_large(INPUT);
        }
        if session.phase == Phase::Transfer && session.terminal.is_confirmed() && !is_too_long {
            // The receiver's confirmation is only queued so far. `Storing` holds it back until the daemon has stored
            // the fax.
            session.phase = if is_sender { Phase::Release } else { Phase::Storing };
            publish(library, session.terminal.report(), is_sender)?;
        }
    }
    if session.phase != Phase::Transfer {
        return Ok(());
    }
    session.terminal.terminate();
    let mut report = session.terminal.report();
    if is_too_long {
        // Drop the page that exceeded the limit.
        report.pages -= 1;
        report.error = Some("the fax exceeds the page or size limit".to_owned());
    }
    drop(session);
    publish(library, report, is_sender)
}

fn publish(library: &Library, report: Report, is_sender: bool) -> Result<(), FaxError> {
    if !is_sender && report.pages > 0 {
        convert::convert_inbound(library, report.pages)?;
    }
    print_result(&Ok(report));
    Ok(())
}

impl Session<'_> {
    fn has_transport(&self, t38: Option<T38>) -> bool {
        matches!(self.transport, Transport::T38(_)) == t38.is_some()
    }

    /// Send errors are ignored: T.30 handles them as packet loss.
    fn handle(&mut self, message: Message<'_>) {
        let is_running = self.phase != Phase::Storing;
        match (message, &mut self.transport) {
            (Message::Stored, _) if !is_running => self.phase = Phase::Release,
            (Message::Tick(samples), Transport::Audio(reorder)) => {
                let mut frame = vec![0; samples.into()];
                // While the fax is being stored, the T.30 clock is stopped and the line carries silence, so the
                // confirmation is not sent yet.
                if is_running {
                    self.terminal.transmit_audio(&mut frame);
                    demodulate(&mut self.terminal, reorder.tick(samples.into()));
                }
                let pcm: Vec<u8> = frame.into_iter().flat_map(i16::to_le_bytes).collect();
                let (sequence, timestamp) = self.sent;
                self.sent = (sequence.wrapping_add(1), timestamp.wrapping_add(samples.into()));
                let _ = Message::Audio { sequence, timestamp, pcm: &pcm }.send(&self.link);
            }
            (Message::Tick(samples), Transport::T38(udptl)) if is_running => {
                for (packet, repeats) in self.terminal.transmit_ifp(samples) {
                    let datagram = udptl.encode(packet);
                    // The copies share one sequence number, so the far end discards the duplicates.
                    for _ in 0..repeats.clamp(1, 3) {
                        let _ = Message::Udptl(&datagram).send(&self.link);
                    }
                }
            }
            (Message::Audio { sequence, timestamp, pcm }, Transport::Audio(reorder)) => {
                demodulate(&mut self.terminal, reorder.push(sequence, timestamp, link::samples(pcm).collect()));
            }
            (Message::Udptl(datagram), Transport::T38(udptl)) => {
                for (sequence, packet) in udptl.decode(datagram).unwrap_or_default() {
                    self.terminal.receive_ifp(sequence, packet);
                }
            }
            // Packets of the previous transport may still arrive.
            _ => {}
        }
    }
}

fn demodulate(terminal: &mut Terminal<'_>, chunks: Vec<Chunk>) {
    for chunk in chunks {
        match chunk {
            Chunk::Audio(mut samples) => terminal.receive_audio(&mut samples),
            Chunk::Lost(samples) => terminal.conceal_loss(samples),
        }
    }
}

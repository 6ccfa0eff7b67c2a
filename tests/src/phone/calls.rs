//! Per-call state of a test phone.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::message::Message;
use crate::rtp::Audio;

/// The state of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// INVITE sent, with no response other than 100.
    Calling,
    /// 180 or 183 received, or an incoming call is ringing.
    Ringing,
    /// Answered.
    Up,
    /// Terminated.
    Ended,
}

/// A snapshot of a call.
#[derive(Clone, Debug)]
pub struct CallView {
    /// Its state.
    pub phase: Phase,
    /// True for an incoming call.
    pub incoming: bool,
    /// The user part of the other end's address.
    pub peer: String,
    /// Statuses received for our INVITEs, with their times.
    pub history: Vec<(Instant, u16)>,
    /// The final status of a call that was not answered.
    pub status: Option<u16>,
    /// True if the other end hung up.
    pub ended_by_peer: bool,
    /// The number of BYEs received, excluding retransmissions.
    pub byes: usize,
    /// The arrival time and sender of each BYE.
    pub byes_from: Vec<(Instant, SocketAddr)>,
    /// The statuses reported for this phone's REFERs, by NOTIFY CSeq.
    pub refer_statuses: BTreeMap<u32, u16>,
    /// The connected party, from the last UPDATE's P-Asserted-Identity.
    pub connected_party: Option<String>,
    /// When the call started.
    pub started: Instant,
    /// When it was answered.
    pub answered: Option<Instant>,
    /// When it ended.
    pub ended: Option<Instant>,
    /// The direction attribute of the peer's last SDP.
    pub peer_direction: &'static str,
    /// The peer's RTP address.
    pub peer_audio: Option<SocketAddr>,
}

/// The dialog state behind a [`CallView`].
pub(super) struct CallState {
    pub view: CallView,
    pub audio: Arc<Audio>,
    pub server: SocketAddr,
    /// Request-URI for requests within the dialog (the Contact of the other end).
    pub target: String,
    /// Our name-addr with tag: From of an outgoing call, To of an incoming one.
    pub local_party: String,
    /// The peer's name-addr, with its tag once known.
    pub remote_party: String,
    pub cseq: u32,
    /// Our last INVITE, needed for CANCEL, ACK and the authenticated retry.
    pub invite: Option<Message>,
    pub authorized: bool,
    pub cancelled: bool,
    /// Our own direction, for SDP.
    pub direction: &'static str,
    /// The direction to restore if the pending re-INVITE fails.
    pub previous_direction: &'static str,
    pub sdp_version: u32,
    /// The CSeq and To tag of the last SDP answer applied.
    pub applied_answer: Option<(Option<u32>, Option<String>)>,
    /// The INVITE received, and our last response to it.
    pub request: Option<Message>,
    pub response: Option<Vec<u8>>,
    /// The INVITE or final response with which the peer set up the call.
    pub peer_message: Message,
    /// The Via branches of the BYEs received.
    pub byes: BTreeSet<String>,
    /// Retransmits our INVITE, or our 200 until the ACK.
    pub retransmit: Option<Retransmit>,
    /// Retransmits our BYE until its final response.
    pub bye_retransmit: Option<Retransmit>,
    /// When the policy answers the call.
    pub answer_at: Option<Instant>,
    /// When to accept the pending re-INVITE.
    pub accept_reinvite_at: Option<Instant>,
    pub hang_up_at: Option<Instant>,
    pub talk_time: Option<Duration>,
}

/// A message retransmitted with exponential backoff (RFC 3261 timers A and G).
pub(super) struct Retransmit {
    pub bytes: Vec<u8>,
    pub to: SocketAddr,
    pub at: Instant,
    pub interval: Duration,
}

/// T1 of RFC 3261 §17.1.1.1.
const T1: Duration = Duration::from_millis(500);
/// T2, the longest interval.
const T2: Duration = Duration::from_secs(4);

impl Retransmit {
    /// The first retransmission is due after T1.
    pub fn new(bytes: Vec<u8>, to: SocketAddr) -> Self {
        Self { bytes, to, at: Instant::now() + T1, interval: T1 }
    }

    /// The bytes to send when due.
    pub fn due(&mut self, now: Instant) -> Option<(Vec<u8>, SocketAddr)> {
        if now < self.at {
            return None;
        }
        self.interval = (self.interval * 2).min(T2);
        self.at = now + self.interval;
        Some((self.bytes.clone(), self.to))
    }
}

impl CallState {
    /// A call that starts now.
    pub fn new(audio: Arc<Audio>, server: SocketAddr, peer: String, incoming: bool) -> Self {
        Self {
            view: CallView {
                phase: if incoming { Phase::Ringing } else { Phase::Calling },
                incoming,
                peer,
                history: Vec::new(),
                status: None,
                ended_by_peer: false,
                byes: 0,
                byes_from: Vec::new(),
                refer_statuses: BTreeMap::new(),
                connected_party: None,
                started: Instant::now(),
                answered: None,
                ended: None,
                peer_direction: "sendrecv",
                peer_audio: None,
            },
            audio,
            server,
            target: String::new(),
            local_party: String::new(),
            remote_party: String::new(),
            cseq: 1,
            invite: None,
            authorized: false,
            cancelled: false,
            direction: "sendrecv",
            previous_direction: "sendrecv",
            sdp_version: 1,
            applied_answer: None,
            request: None,
            response: None,
            peer_message: Message::default(),
            byes: BTreeSet::new(),
            retransmit: None,
            bye_retransmit: None,
            answer_at: None,
            accept_reinvite_at: None,
            hang_up_at: None,
            talk_time: None,
        }
    }

    /// Stores the peer's tag from a provisional response, since a transfer may refer to the early dialog.
    pub fn set_early_dialog(&mut self, response: &Message) {
        if response.tag("To").is_some() {
            self.remote_party = response.header("To").unwrap_or_default().to_owned();
        }
    }

    /// Handles an informational request: a connected-party UPDATE or a transfer NOTIFY.
    pub fn handle_notification(&mut self, request: &Message) {
        match request.header("P-Asserted-Identity") {
            Some(party) => self.view.connected_party = Some(party.to_owned()),
            None => self.handle_refer_notify(request),
        }
    }

    /// Records the status in a transfer NOTIFY (RFC 3515 §2.4.5).
    fn handle_refer_notify(&mut self, notify: &Message) {
        let cseq = notify.cseq().map(|(cseq, _)| cseq);
        let status = Message::new(notify.body.clone()).status();
        self.view.refer_statuses.extend(cseq.zip(status));
    }

    /// Applies the peer's SDP, if the message has one.
    pub fn apply_sdp(&mut self, message: &Message) {
        if let Some((address, direction)) = super::message::audio_stream(&message.body) {
            self.audio.set_remote_sdp(&message.body);
            self.audio.switch_to_audio();
            self.view.peer_audio = Some(address);
            self.view.peer_direction = direction;
        } else if let Some(address) = super::message::fax_address(&message.body) {
            self.audio.switch_to_fax();
            self.view.peer_audio = Some(address);
        }
    }

    /// Applies the SDP in a response to our INVITE. Only the first SDP answer in a dialog is used; later ones are
    /// ignored (RFC 3261 §13.2.1).
    pub fn apply_answer(&mut self, response: &Message) {
        if response.body.is_empty() {
            return;
        }
        let key = (response.cseq().map(|(cseq, _)| cseq), response.tag("To"));
        if self.applied_answer.as_ref() != Some(&key) {
            self.applied_answer = Some(key);
            self.apply_sdp(response);
        }
    }

    /// Sends audio if the negotiated directions allow it.
    pub fn connect_audio(&self) {
        self.audio.set_remote(self.view.peer_audio);
        let should_send = matches!(self.view.peer_direction, "sendrecv" | "recvonly") && self.direction == "sendrecv";
        self.audio.set_sending(should_send);
    }

    /// Marks the call as answered.
    pub fn mark_answered(&mut self) {
        let now = Instant::now();
        self.view.phase = Phase::Up;
        // A re-INVITE is answered again, but the talk time counts from the first answer.
        if self.view.answered.is_none() {
            self.view.answered = Some(now);
            self.hang_up_at = self.talk_time.map(|talk_time| now + talk_time);
        }
        self.connect_audio();
    }

    /// Marks the call as ended.
    pub fn end(&mut self, status: Option<u16>, by_peer: bool) {
        if self.view.phase == Phase::Ended {
            return;
        }
        self.view.phase = Phase::Ended;
        self.view.ended = Some(Instant::now());
        self.view.status = status;
        self.view.ended_by_peer = by_peer;
        self.answer_at = None;
        self.hang_up_at = None;
        self.audio.end();
    }
}

//! A leg: one INVITE dialog of ours with one phone or trunk, as its owner sees it.
//!
//! The owner drives a [`Leg`] with commands and receives [`LegEvent`]s through the sink it gave.
//! The leg handles everything SIP needs in between (retransmission, provisional responses, glare,
//! forks, session timers); the owner makes every decision (answer, ACK, hold).
//!
//! Invariants: every leg ends with exactly one of `Failed`, `Cancelled`, `Timeout`, `Ended`;
//! events come in order; a 2xx is acknowledged only on command, except for further forks,
//! cancelled calls and re-INVITEs that carried our offer.
//!
//! RFC 3261 §§13–15, RFC 3262 (PRACK), RFC 3311 (UPDATE), RFC 3515 (REFER), RFC 3891 (Replaces),
//! RFC 4028 (session timers), RFC 6086 (INFO).

mod challenge;
mod early_media;
mod ending;
mod info;
mod machine;
mod redirect;
mod refer;
mod reinvite;
mod reliable;
mod reminder;
mod roaming;
mod session;
mod uac;
mod uas;
mod update;

pub(crate) use machine::{LegCell, LegMachine};
pub(crate) use roaming::RequestSource;
pub use uac::InviteSpec;

pub use self::early_media::early_media_supported;
use crate::credentials::Credentials;
use crate::dialog::{Dialog, TrunkRouter};
use crate::endpoint::EndpointCore;
use crate::message::{HeaderName, Replaces, Uri, escape_user};
use crate::timer::LegTimer;
use crate::token::LegToken;
use crate::transport::Flow;
use bytes::Bytes;
use std::sync::Arc;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LegEndedBy {
    /// We did, on command.
    Us,
    /// The peer sent BYE, or a 481 because it does not know the dialog any more.
    Peer,
    /// The peer does not respond any more: no ACK, no PRACK, no session refresh, or 408 to a request
    /// of ours.
    Lost,
}

#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum LegEvent {
    /// UAC: 180 without SDP.
    Ringing,
    /// UAC: any other provisional response above 100 (180 with SDP too).
    Progress {
        status: u16,
        /// Early media.
        sdp: Option<String>,
    },
    /// UAC: the peer's network has sent P-Early-Media (RFC 5009).
    EarlyMedia {
        /// Whether the peer's early media is meant to be heard.
        authorised: bool,
    },
    /// UAC: the first 2xx. The peer repeats it until `ack` is called.
    Answered {
        /// The SDP answer, or the offer when our INVITE had none.
        sdp: Option<String>,
        remote_tag: String,
        contact: Uri,
    },
    /// UAC: a 2xx that crossed our CANCEL; it is acknowledged. Reported only if
    /// [`InviteSpec::keeps_crossed`] is set. The owner ends the leg; otherwise it ends by itself
    /// after a few seconds.
    Crossed {
        /// The SDP answer.
        sdp: Option<String>,
    },
    /// The ACK for our 2xx (first INVITE or re-INVITE) arrived.
    Acked {
        /// The SDP answer, when our 2xx carried the offer.
        sdp: Option<String>,
    },
    /// UAS: the ACK for our 2xx has come once more, after `remind`.
    Reacknowledged,
    /// UAC: a final refusal; also 487 after `cancel`. The leg is over.
    Failed {
        /// Status, 300 to 699.
        status: u16,
        /// Reason phrase as sent by the peer.
        reason: String,
        retry_after_s: Option<u32>,
        /// Q.850 cause of the Reason header.
        q850: Option<u16>,
    },
    /// UAC: a redirection (RFC 3261 §21.3) that names other addresses. The leg is over.
    Redirected {
        /// Status, 300 to 399.
        status: u16,
        /// The addresses, best first.
        contacts: Vec<Uri>,
    },
    /// The peer asks to change the session. Answer with `accept_reinvite` or `reject_reinvite`.
    Reinvited {
        /// The offer; `None` asks us for one.
        sdp: Option<String>,
    },
    /// The peer offers another session before the call is answered. Answer with `accept_reinvite` or
    /// `reject_reinvite`, at once: our 2xx waits for that.
    EarlyOffer { sdp: String },
    /// Our re-INVITE was answered with 2xx.
    ReinviteAnswered {
        /// The SDP answer, or the offer when ours carried none (then call `ack(Some(answer))`).
        sdp: Option<String>,
    },
    /// Our re-INVITE was refused and the session is unchanged.
    ReinviteFailed {
        /// Status; 408 when no answer came in time, 491 also when we have answered an offer of the
        /// peer meanwhile. A new offer may then follow.
        status: u16,
    },
    /// The peer has a new address or transport. Precedes the event of the request that showed it.
    Moved,
    /// An INFO request; it was answered 200.
    Info { content_type: String, body: Bytes },
    /// The peer asks for a transfer (REFER). Answer with `answer_refer` or `report_refer`.
    Referred {
        /// Number of the request, for reports on the transfer.
        request: u32,
        /// The address that the other party is to be connected with.
        to: Uri,
        /// The dialog with that party, if the peer has talked with it already.
        replaces: Option<Replaces>,
    },
    /// The final response to an `info` or `options` of ours. 408 when none came, or when no
    /// connection leads to the peer; then the leg goes on.
    Replied { status: u16 },
    /// UAS: the peer cancelled before we answered. The leg is over.
    Cancelled,
    /// UAS: no ACK came for our 2xx in 64·T1. BYE is sent; `Ended` follows.
    AckTimeout,
    /// UAC: no answer to the INVITE came in time. The leg is over.
    Timeout,
    Ended {
        by: LegEndedBy,
        /// Q.850 cause of the Reason header.
        q850: Option<u16>,
    },
}

/// Receives the events of a leg. It is called with the leg locked: it must only pass the event
/// on (into a channel or mailbox), never block and never call the leg.
pub type LegSink = Arc<dyn Fn(LegToken, LegEvent) + Send + Sync>;

#[must_use]
pub fn channel_sink(sender: tokio::sync::mpsc::UnboundedSender<(LegToken, LegEvent)>) -> LegSink {
    Arc::new(move |token, event| {
        // If the owner is gone, nobody needs the event.
        let _ = sender.send((token, event));
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum LegError {
    /// The leg is not on this node, or not any more.
    #[error("no such leg")]
    Gone,
    #[error("not allowed in the current leg state")]
    WrongState,
    /// Another INVITE or request of the same kind is not finished.
    #[error("another transaction is in progress")]
    Busy,
}

/// A handle on one leg; cheap to clone, and useless once the leg is over.
#[derive(Clone)]
pub struct Leg {
    pub(crate) token: LegToken,
    pub(crate) core: Arc<EndpointCore>,
}

impl std::fmt::Debug for Leg {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Leg").field(&self.token).finish()
    }
}

impl Leg {
    #[must_use]
    pub fn token(&self) -> LegToken {
        self.token
    }

    fn with<T>(&self, act: impl FnOnce(&mut LegMachine, &EndpointCore) -> Result<T, LegError>) -> Result<T, LegError> {
        self.if_present(|machine| act(machine, &self.core)).ok_or(LegError::Gone)?
    }

    /// Runs `act` with the leg locked; `None` if the leg is gone.
    fn if_present<T>(&self, act: impl FnOnce(&mut LegMachine) -> T) -> Option<T> {
        let cell = self.core.leg(self.token)?;
        Some(act(&mut cell.lock()))
    }

    /// UAS: sends a provisional response, 101 to 199. If the peer requires reliable ones, it is
    /// repeated until the peer acknowledges it, and may be sent later, or not at all without the SDP
    /// that [`Leg::needs_offer`] asks for.
    pub fn ring(&self, status: u16, sdp: Option<String>) -> Result<(), LegError> {
        self.with(|machine, core| machine.ring(core, status, sdp))
    }

    /// UAS: true if a provisional response has to carry our offer.
    #[must_use]
    pub fn needs_offer(&self) -> bool {
        self.if_present(|machine| machine.needs_offer()).unwrap_or(false)
    }

    /// Says with whom the peer is connected, by these headers. They stand in our responses to its
    /// INVITE. If the call is up, and the peer allows UPDATE, it is told at once.
    pub fn set_connected_identity(&self, identity: Vec<(HeaderName, String)>) {
        self.if_present(|machine| machine.set_connected_identity(&self.core, identity));
    }

    /// Says that the leg leads to a conference, which the peer reaches by this user part. Our Contact names
    /// it from now on.
    pub fn set_conference_focus(&self, user: &str) {
        self.if_present(|machine| machine.focus = Some(escape_user(user)));
    }

    /// UAS: answers 200; repeated until the ACK comes.
    pub fn answer(&self, sdp: String) -> Result<(), LegError> {
        self.with(|machine, core| machine.answer(core, sdp))
    }

    /// UAS: says that the source of the INVITE may be forged. Our answer then waits for its ACK, or
    /// for a PRACK before it, no longer than [`ACK_HURRIED`](crate::limits::ACK_HURRIED).
    pub fn shorten_ack_timeout(&self) {
        self.if_present(|machine| machine.ack_hurried = true);
    }

    /// UAS: our answer waits no longer for its ACK, or for a PRACK before it. The leg ends as if that time had run
    /// out. Does nothing if neither is awaited.
    pub fn expire_ack_timeout(&self) {
        self.if_present(|machine| {
            machine.expire(&self.core, LegTimer::AckOverdue);
            machine.expire(&self.core, LegTimer::PrackOverdue);
        });
    }

    /// UAS, taken over: like [`Leg::answer`], for a caller who may have an answer from the old
    /// owner already. The answer is sent once, and a re-INVITE may follow at once.
    pub fn answer_once(&self, sdp: String) -> Result<(), LegError> {
        self.with(|machine, core| machine.answer_once(core, sdp))
    }

    /// UAS, taken over: the old owner answered the INVITE with this SDP, and the caller
    /// acknowledged it.
    pub fn restore_answered(&self, sdp: String) -> Result<(), LegError> {
        self.with(|machine, core| machine.restore_answered(core, sdp))
    }

    /// UAS: refuses the INVITE with 300 to 699. `Ended{by: Us}` follows at once.
    pub fn reject(&self, status: u16, reason: &str, headers: &[(HeaderName, String)]) -> Result<(), LegError> {
        self.with(|machine, core| machine.reject(core, status, reason, headers))
    }

    /// From now on, answers challenges to our requests with these credentials. A leg that was taken
    /// over or comes from the peer has none by itself.
    pub fn authenticate_as(&self, credentials: Credentials) {
        self.if_present(|machine| machine.credentials = Some(credentials));
    }

    /// From now on, requests follow Record-Route and Contact within the addresses of a trunk.
    pub fn set_trunk_router(&self, router: TrunkRouter) {
        self.if_present(|machine| machine.router = Some(router));
    }

    /// UAC: acknowledges the 2xx, with the answer when the 2xx carried the offer.
    pub fn ack(&self, sdp: Option<String>) -> Result<(), LegError> {
        self.with(|machine, core| machine.ack(core, sdp))
    }

    /// UAC, taken over: the old owner has surely acknowledged the 2xx. Sends nothing unless the
    /// peer repeats its 2xx.
    pub fn restore_acknowledged(&self) -> Result<(), LegError> {
        self.with(|machine, core| machine.restore_acknowledged(core))
    }

    /// UAC: cancels the INVITE; waits for a provisional response first if none came.
    ///
    /// `Failed` follows, with 487 or the status the peer sent. If a 2xx crosses the CANCEL, it is
    /// acknowledged and ended and also reported as `Failed` with 487, unless the INVITE asked for
    /// [`LegEvent::Crossed`].
    ///
    /// # Errors
    /// [`LegError`] when the INVITE was answered or the leg is gone.
    pub fn cancel(&self) -> Result<(), LegError> {
        self.with(|machine, core| machine.cancel(core, None))
    }

    /// UAC: gives up a far end that has sent nothing at all so far, not even a 100; `Timeout` follows. Does
    /// nothing if it was heard.
    pub fn abort_if_no_response(&self) -> Result<(), LegError> {
        self.with(|machine, core| {
            machine.abort_if_no_response(core);
            Ok(())
        })
    }

    /// Ends the leg in any state: with BYE, CANCEL or 480. `Ended` or `Failed` follows.
    pub fn bye(&self, q850: Option<u16>) -> Result<(), LegError> {
        self.with(|machine, core| machine.bye(core, q850))
    }

    /// Says that the end told by the peer's BYE is committed: the BYE is answered now. Matters
    /// only with [`EndpointConfig::byes_wait`](crate::endpoint::EndpointConfig::byes_wait).
    pub fn confirm_end(&self) {
        // A leg that is gone has answered its BYE already.
        self.if_present(|machine| machine.confirm_end(&self.core));
    }

    /// Sends a re-INVITE, with an offer or asking for one. It is tried again after 491 and 500.
    ///
    /// # Errors
    /// [`LegError::Busy`] when another INVITE is under way in either direction.
    pub fn reinvite(&self, sdp: Option<String>) -> Result<(), LegError> {
        self.with(|machine, core| machine.reinvite(core, sdp))
    }

    /// The same over another flow, which the dialog keeps. The Contact tells the peer our new address (RFC 3261
    /// §12.2.1.1).
    ///
    /// # Errors
    /// As for [`Leg::reinvite`]; the dialog keeps its old flow then.
    pub fn reinvite_over(&self, flow: Flow, sdp: String) -> Result<(), LegError> {
        self.with(|machine, core| {
            let before = std::mem::replace(&mut machine.dialog.flow, flow);
            let sent = machine.reinvite(core, Some(sdp));
            sent.inspect_err(|_| machine.dialog.flow = before)
        })
    }

    /// Continues the dialog at the peer's new address, and resends unanswered requests there. `Moved` follows.
    ///
    /// # Errors
    /// [`LegError`] outside a confirmed dialog, behind a proxy, or if the flow is less secure or in another address family.
    pub fn move_to(&self, flow: Flow, target: Uri) -> Result<(), LegError> {
        self.with(|machine, core| machine.move_to(core, flow, target))
    }

    /// Checks whether the peer still knows the dialog, by an early session refresh (RFC 4028
    /// §7.4). If it does not, it answers 481, and `Ended` follows. Does nothing if no session
    /// timer was agreed, because the peer would not expect a refresh, or while another offer is
    /// open.
    ///
    /// # Errors
    /// [`LegError`] outside a confirmed dialog.
    pub fn probe(&self) -> Result<(), LegError> {
        self.with(|machine, core| machine.probe(core))
    }

    /// Answers the peer's re-INVITE or UPDATE with 200.
    pub fn accept_reinvite(&self, sdp: Option<String>) -> Result<(), LegError> {
        self.with(|machine, core| machine.accept_reinvite(core, sdp))
    }

    /// True while a re-INVITE or UPDATE of the peer waits for our answer. The peer may cancel it.
    #[must_use]
    pub fn has_pending_reinvite(&self) -> bool {
        self.if_present(|machine| machine.has_pending_reinvite()).unwrap_or(false)
    }

    /// Refuses the peer's re-INVITE or UPDATE; the session stays as it was.
    pub fn reject_reinvite(&self, status: u16) -> Result<(), LegError> {
        self.with(|machine, core| machine.reject_reinvite(core, status))
    }

    /// Sends an INFO as soon as those before it are answered; `Replied` follows.
    ///
    /// # Errors
    /// [`LegError`] outside a confirmed dialog or early media, or with too many requests waiting.
    pub fn send_info(&self, content_type: &str, body: impl Into<Bytes>) -> Result<(), LegError> {
        let body = body.into();
        self.with(|machine, core| machine.send_info(core, content_type, body))
    }

    /// Answers the peer's REFER.
    pub fn answer_refer(&self, status: u16) -> Result<(), LegError> {
        self.with(|machine, core| machine.answer_refer(core, status))
    }

    /// Tells the peer how the transfer goes that its REFER with this number asked for: 100 while
    /// phones ring, then the final status. Before the first report the REFER is answered 202.
    ///
    /// # Errors
    /// [`LegError`] outside a confirmed dialog, or with too many requests waiting.
    pub fn notify_refer(&self, request: u32, status: u16) -> Result<(), LegError> {
        self.with(|machine, core| machine.notify_refer(core, request, status))
    }

    /// Sends an OPTIONS in the dialog; `Replied` follows.
    ///
    /// # Errors
    /// [`LegError`] outside a confirmed dialog, or with too many requests waiting.
    pub fn send_options(&self) -> Result<(), LegError> {
        self.with(|machine, core| machine.send_options(core))
    }

    /// True if the peer has said what it takes, as phones do: it answers OPTIONS, if only by 405. Others may not expect
    /// one: a machine that follows a script ends its call when another message comes than the next one of the script.
    #[must_use]
    pub fn supports_options(&self) -> bool {
        self.if_present(|machine| machine.dialog.peer_options).unwrap_or(false)
    }

    /// UAS: true if [`Leg::probe_with_ok`] is possible: over UDP, for a peer that may not expect OPTIONS. Not after a re-INVITE
    /// of ours, and not for a leg that was taken over.
    #[must_use]
    pub fn can_probe_with_ok(&self) -> bool {
        self.if_present(|machine| machine.can_probe_with_ok()).unwrap_or(false)
    }

    /// UAS: repeats our answer, which the peer has acknowledged. If it is still there, it probably does so again, and
    /// `Reacknowledged` follows.
    ///
    /// # Errors
    /// [`LegError`] when [`Leg::can_probe_with_ok`] is false.
    pub fn probe_with_ok(&self) -> Result<(), LegError> {
        self.with(|machine, core| machine.probe_with_ok(core))
    }

    /// Ends a leg whose peer does not respond any more; `Ended{by: Lost}` follows.
    ///
    /// # Errors
    /// [`LegError`] outside a confirmed dialog.
    pub fn end_as_lost(&self) -> Result<(), LegError> {
        self.with(|machine, core| machine.end_as_lost(core))
    }

    /// UAC: true once any response to our INVITE came, even a 100; also true when the leg is
    /// gone.
    #[must_use]
    pub fn has_response(&self) -> bool {
        self.if_present(|machine| machine.has_response()).unwrap_or(true)
    }

    /// True while our re-INVITE has had no final response, not even one that asks for a retry.
    #[must_use]
    pub fn is_reinvite_unanswered(&self) -> bool {
        self.if_present(|machine| machine.is_reinvite_unanswered()).unwrap_or(false)
    }

    #[must_use]
    pub fn flow(&self) -> Option<Flow> {
        self.if_present(|machine| machine.flow_in_use())?
    }

    /// The dialog as it is now, for a checkpoint; `None` before one exists.
    #[must_use]
    pub fn dialog(&self) -> Option<Dialog> {
        self.if_present(|machine| machine.snapshot())?
    }

    /// Drops the leg without telling the peer, for example because another node took it over.
    pub fn detach(&self) {
        self.if_present(|machine| machine.drop_transactions(&self.core));
        self.core.remove_leg(self.token);
    }
}

//! Terminates dialogs and INVITEs whose owning node crashed. The node that now holds the service address sends the BYE
//! or CANCEL, which it builds from the replicated call state or from a message that the far end sends.

use super::{Endpoint, EndpointCore, RequestError};
use crate::credentials::Credentials;
use crate::dialog::{Dialog, Role};
use crate::limits;
use crate::message::{HeaderName, Method, NameAddr, ReasonValue, Request, Response, Uri, new_request};
use crate::token::LegToken;
use crate::transaction::{ClientOwner, TransactionKey, renumber};
use crate::transport::Flow;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::oneshot;

/// The branch seed of a leg's initial INVITE. Derived from the CSeq number, so that another node can cancel the INVITE.
pub(crate) fn initial_branch_seed(number: u32) -> u64 {
    u64::from(number.saturating_sub(1))
}

/// An outbound INVITE whose owner crashed.
#[derive(Debug, Clone)]
pub struct OrphanedInvite {
    pub token: LegToken,
    /// Its Request-URI.
    pub target: Uri,
    /// Its Route values, which CANCEL repeats (RFC 3261 §9.1).
    pub route: Vec<String>,
    /// The flow to send the CANCEL on.
    pub flow: Flow,
    /// Other addresses of the same host that the INVITE may have been sent to.
    pub alternates: Vec<SocketAddr>,
    /// Our address in its Via, which CANCEL repeats (RFC 3261 §9.1).
    pub sent_by: SocketAddr,
    /// Caller, without tag.
    pub from: NameAddr,
    pub to: NameAddr,
    /// Q.850 cause for the CANCEL's Reason header.
    pub q850: u16,
    /// Upper bound on INVITE attempts: each challenge triggers a resend with the next CSeq. Every one of those CSeq
    /// numbers is cancelled.
    pub attempts_max: u32,
}

impl Endpoint {
    /// Terminates a dialog whose owner crashed: sends the ACK that the far end may still be waiting for, then BYE,
    /// answering any challenge with `credentials`. Returns the final status code.
    pub async fn end_dialog(
        &self,
        dialog: Dialog,
        epoch: u32,
        q850: u16,
        credentials: Option<&Credentials>,
    ) -> Result<u16, RequestError> {
        let sent_by = dialog.flow.local;
        self.end_moved_dialog((dialog, sent_by), epoch, q850, credentials).await
    }

    /// Like [`Self::end_dialog`], but from a different local address than the crashed owner's. The Via carries the
    /// owner's address, so a far end that already received a BYE treats this one as a retransmission.
    pub async fn end_moved_dialog(
        &self,
        (dialog, sent_by): (Dialog, SocketAddr),
        epoch: u32,
        q850: u16,
        credentials: Option<&Credentials>,
    ) -> Result<u16, RequestError> {
        let mut dialog = dialog.into_resumed(epoch);
        self.core.acknowledge_orphaned(&dialog);
        let (sender, receiver) = oneshot::channel();
        self.core.send_orphan_bye(OrphanBye {
            request: build_bye(&mut dialog, q850),
            token: dialog.token,
            flow: dialog.flow,
            sent_by,
            credentials: credentials.cloned(),
            challenges: 0,
            on_final: Box::new(move |status| {
                // The caller may have stopped waiting.
                let _ = sender.send(status);
            }),
        });
        // The sender is dropped if no final response arrives.
        receiver.await.map_err(|_| RequestError::Timeout)
    }

    /// Cancels an INVITE whose owner crashed. `on_orphaned_leg_ended` is called when the INVITE's final response
    /// arrives. That response goes to the INVITE's source address, so if we send the CANCEL from a different address,
    /// the response to the CANCEL triggers the callback instead.
    pub fn cancel_orphaned(&self, invite: &OrphanedInvite) {
        for number in 1..=invite.attempts_max {
            self.cancel_attempt(invite, number);
        }
    }

    fn cancel_attempt(&self, invite: &OrphanedInvite, number: u32) {
        let core = &self.core;
        let tokens = &core.tokens;
        let mut request = new_request(Method::Cancel, invite.target.clone());
        let headers = &mut request.headers;
        for route in &invite.route {
            headers.push(HeaderName::Route, route.as_str());
        }
        let tag = tokens.tag(invite.token);
        headers.push(HeaderName::From, format!("{};tag={tag}", invite.from));
        headers.push(HeaderName::To, invite.to.to_string());
        headers.push(HeaderName::CallId, tokens.call_id(invite.token));
        headers.push(HeaderName::CSeq, format!("{number} CANCEL"));
        headers.push(HeaderName::Reason, ReasonValue::q850(invite.q850));
        let branch = tokens.branch(invite.token, initial_branch_seed(number));
        let via_flow = Flow { local: invite.sent_by, ..invite.flow };
        core.add_via(&mut request, &branch, &via_flow);
        let key = TransactionKey::for_client(&branch, &Method::Cancel);
        let owner = if via_flow == invite.flow {
            ClientOwner::Detached
        } else {
            let (handler, token) = (Arc::clone(&core.handler), invite.token);
            let is_single_attempt = invite.attempts_max == 1 && invite.alternates.is_empty();
            ClientOwner::Once(Box::new(move |response| {
                // A 481 is expected for every CSeq but the last, and from an address that never received the INVITE.
                if response.is_some_and(|response| is_single_attempt || response.status != 481) {
                    handler.on_orphaned_leg_ended(token);
                }
            }))
        };
        for remote in &invite.alternates {
            // All copies share the INVITE's branch, so only one can have a transaction.
            let flow = Flow { remote: *remote, ..invite.flow };
            core.transmit(&flow, &request.to_bytes());
        }
        // If the transaction table is full, the far end rings until it times out.
        let _ = core.send_request(&key, request, invite.flow, owner);
    }
}

impl EndpointCore {
    /// Acknowledges a 2xx in case the owner crashed before doing so. A duplicate ACK is harmless.
    fn acknowledge_orphaned(&self, dialog: &Dialog) {
        if dialog.role == Role::Uac && !dialog.acked {
            let mut ack = dialog.ack();
            self.stamp_deterministic(&mut ack, dialog.token, &dialog.flow);
            self.transmit(&dialog.flow, &ack.to_bytes());
        }
    }

    /// Handles a final INVITE response for an orphaned leg: a 2xx gets ACK and BYE, a rejection only ACK. Returns false
    /// for any other response.
    pub(super) fn end_orphaned(&self, token: LegToken, response: &Response, flow: Flow) -> bool {
        let headers = &response.headers;
        let cseq = headers.cseq().filter(|cseq| cseq.method == Method::Invite);
        let (Some(cseq), false) = (cseq, response.is_provisional()) else {
            return false;
        };
        // A leg that is missing here may still be alive on another node, or failing over.
        if !self.handler.on_orphaned_leg(token) {
            return false;
        }
        let (Some(mut local), Some(mut remote)) = (headers.from(), headers.to()) else {
            return false;
        };
        let local_tag = local.tag().unwrap_or("").to_owned();
        local.params.clear();
        remote.params.clear();
        let (call_id, target) = (headers.call_id().to_owned(), remote.uri.clone());
        let mut dialog = Dialog {
            local_cseq: cseq.number,
            invite_cseq: cseq.number,
            acked: false,
            ..Dialog::new(token, Role::Uac, call_id, local_tag, (local, remote), target, flow)
        };
        if !response.is_success() {
            // The ACK for a non-2xx response belongs to the INVITE transaction.
            dialog.remote_tag = headers.to_tag().unwrap_or("").to_owned();
            let mut ack = dialog.ack();
            if let Some(via) = headers.get(&HeaderName::Via) {
                ack.headers.push_front(HeaderName::Via, via);
            }
            self.transmit(&flow, &ack.to_bytes());
            self.handler.on_orphaned_leg_ended(token);
            return true;
        }
        dialog.establish(response);
        self.acknowledge_orphaned(&dialog);
        // The crashed owner may have sent requests in this dialog, so the BYE's CSeq must skip ahead.
        let mut dialog = dialog.into_resumed(0);
        let handler = Arc::clone(&self.handler);
        // If the transaction table is full, we retry when the far end retransmits its 2xx.
        self.send_orphan_bye(OrphanBye {
            request: build_bye(&mut dialog, CAUSE_TEMPORARY_FAILURE),
            token,
            flow,
            sent_by: flow.local,
            credentials: None,
            challenges: 0,
            on_final: Box::new(move |_| handler.on_orphaned_leg_ended(token)),
        });
        true
    }

    /// Sends a BYE for a dialog without a leg. No-op while one is pending, so a retransmitted 2xx does not trigger a
    /// second BYE.
    pub(crate) fn send_orphan_bye(&self, mut bye: OrphanBye) {
        let via_flow = Flow { local: bye.sent_by, ..bye.flow };
        // A BYE with credentials needs a new branch, or the far end would treat it as a retransmission and repeat its
        // challenge.
        let branch = if bye.challenges == 0 {
            self.stamp_deterministic(&mut bye.request, bye.token, &via_flow)
        } else {
            self.stamp_via(&mut bye.request, bye.token, &via_flow)
        };
        let key = TransactionKey::for_client(&branch, &Method::Bye);
        if self.table.is_pending(&key) {
            return;
        }
        let (request, flow, core) = (bye.request.clone(), bye.flow, self.weak_self.clone());
        let owner = ClientOwner::Once(Box::new(move |response| {
            if let Some((core, response)) = core.upgrade().zip(response) {
                core.on_orphan_bye_response(bye, &response);
            }
        }));
        // If the transaction table is full, the far end's session timer ends the call.
        let _ = self.send_request(&key, request, flow, owner);
    }

    /// Resends the BYE with credentials if challenged; otherwise reports the status.
    fn on_orphan_bye_response(&self, mut bye: OrphanBye, response: &Response) {
        let is_challenge = matches!(response.status, 401 | 407);
        if is_challenge && bye.credentials.is_none() {
            bye.credentials = self.handler.credentials(bye.token);
        }
        let credentials = bye.credentials.as_ref();
        let credentials = credentials.filter(|_| is_challenge && bye.challenges < limits::CHALLENGES_MAX);
        if credentials.is_some_and(|credentials| credentials.answer_challenge(&mut bye.request, response)) {
            bye.challenges += 1;
            let number = bye.request.headers.cseq_number();
            renumber(&mut bye.request, number + 1);
            return self.send_orphan_bye(bye);
        }
        (bye.on_final)(response.status);
    }
}

/// The BYE for a dialog that has no leg.
pub(crate) struct OrphanBye {
    pub(crate) request: Request,
    pub(crate) token: LegToken,
    pub(crate) flow: Flow,
    /// Our address in its Via.
    pub(crate) sent_by: SocketAddr,
    /// Credentials for challenges. If `None`, they are requested from the handler.
    pub(crate) credentials: Option<Credentials>,
    /// Challenges answered so far.
    pub(crate) challenges: u32,
    /// Called with the final status code.
    pub(crate) on_final: Box<dyn FnOnce(u16) + Send>,
}

/// Q.850 cause code.
const CAUSE_TEMPORARY_FAILURE: u16 = 41;

fn build_bye(dialog: &mut Dialog, q850: u16) -> Request {
    let mut bye = dialog.request(Method::Bye);
    bye.headers.push(HeaderName::Reason, ReasonValue::q850(q850));
    bye
}

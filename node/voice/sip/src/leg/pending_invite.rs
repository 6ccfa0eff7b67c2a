//! Moves our unanswered INVITE to another node, together with its local address. The far end notices nothing, since no
//! message is sent: its next response simply reaches the new node.

use serde::{Deserialize, Serialize};

use super::machine::{LegMachine, Phase};
use super::prack::EarlyDialog;
use super::redirect::Redirects;
use super::uac::UacInvite;
use super::{Leg, LegSink};
use crate::dialog::{Dialog, first_cseq};
use crate::endpoint::{EndpointCore, StartError};
use crate::message::{self, Message, Method};
use crate::transaction::{ClientOwner, TransactionKey};

/// An INVITE that has had a provisional response. It contains the request's credentials and SDP keys.
#[derive(Clone, Serialize, Deserialize)]
pub struct PendingInvite {
    pub dialog: Dialog,
    request: String,
    attempts: u32,
    reports_crossed: bool,
    fallback_sdps: Vec<String>,
    redirects: Redirects,
    early_sdps: Vec<(Option<String>, String)>,
    early: Vec<EarlyDialog>,
}

impl Leg {
    /// UAC: `None` before the first response, after the last, and while an offer or a CANCEL is pending.
    #[must_use]
    pub fn pending_invite(&self) -> Option<PendingInvite> {
        self.if_present(|machine| machine.export_invite())?
    }
}

impl LegMachine {
    fn export_invite(&self) -> Option<PendingInvite> {
        let invite = self.uac_invite.as_ref().filter(|invite| invite.has_provisional && !invite.cancelled)?;
        if self.phase != Phase::Outgoing || self.pending_offer.is_some() {
            return None;
        }
        Some(PendingInvite {
            dialog: self.dialog.clone(),
            request: String::from_utf8(invite.request.as_ref()?.to_bytes().into()).ok()?,
            attempts: invite.attempts,
            reports_crossed: invite.reports_crossed,
            fallback_sdps: invite.fallback_sdps.clone(),
            redirects: invite.redirects.clone(),
            early_sdps: invite.early_sdps.clone(),
            early: self.early.clone(),
        })
    }

    /// The leg of an exported INVITE. Its transaction is restored by [`Self::continue_invite`].
    pub(crate) fn from_pending(pending: PendingInvite, epoch: u32, sink: LegSink) -> Result<Self, StartError> {
        let Ok(Message::Request(request)) = message::parse(pending.request.as_bytes()) else {
            return Err(StartError::Gone);
        };
        let had_offer = !request.body.is_empty();
        let mut machine = Self::new(pending.dialog, Phase::Outgoing, sink);
        let cseq_floor = first_cseq(epoch);
        machine.early = pending.early.into_iter().map(|early| early.into_resumed(cseq_floor)).collect();
        machine.uac_invite = Some(UacInvite {
            cseq_floor,
            has_provisional: true,
            attempts: pending.attempts,
            reports_crossed: pending.reports_crossed,
            fallback_sdps: pending.fallback_sdps,
            redirects: pending.redirects,
            early_sdps: pending.early_sdps,
            ..UacInvite::new(request, had_offer)
        });
        Ok(machine)
    }

    pub(crate) fn continue_invite(&mut self, core: &EndpointCore) {
        let Some(request) = self.uac_invite.as_ref().and_then(|invite| invite.request.clone()) else {
            return;
        };
        let branch = request.headers.via().and_then(|via| via.branch().map(str::to_owned));
        let key = TransactionKey::for_client(&branch.unwrap_or_default(), &Method::Invite);
        self.track_request(core, &key);
        if core.table.restore(core, &key, request, self.request_flow(), ClientOwner::Leg(self.token)).is_err() {
            self.on_invite_timeout(core);
        }
    }
}

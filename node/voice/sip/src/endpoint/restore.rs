//! Restores an inbound INVITE checkpointed by the leg's previous owner.

use crate::message::{self, Message, Method, Request};
use crate::transaction::response_flow;
use crate::transport::Flow;

/// An INVITE parsed from a checkpoint, for [`Endpoint::restore_invite`](super::Endpoint::restore_invite). Its flows
/// have no connection ID, since the connection was lost with the previous owner.
#[derive(Debug)]
pub struct RestoredInvite {
    pub(super) request: Request,
    pub(super) flow: Flow,
    /// The flow to send responses on.
    pub(super) reply: Flow,
}

impl RestoredInvite {
    /// Parses an INVITE received over `flow`. `None` if the bytes are not an INVITE.
    #[must_use]
    pub fn parse(raw: &[u8], mut flow: Flow) -> Option<Self> {
        let Ok(Message::Request(mut request)) = message::parse(raw) else {
            return None;
        };
        flow.connection = None;
        let reply = response_flow(&mut request, flow);
        (request.method == Method::Invite).then_some(Self { request, flow, reply })
    }

    #[must_use]
    pub fn sdp(&self) -> Option<String> {
        self.request.sdp()
    }
}

//! A caller's INVITE that another owner of its leg has kept.

use crate::message::{self, Message, Method, Request};
use crate::transaction::response_flow;
use crate::transport::Flow;

/// A kept INVITE that was read again, for [`Endpoint::restore_invite`](super::Endpoint::restore_invite). Its flows are without the
/// connection, which ended with the old owner.
#[derive(Debug)]
pub struct RestoredInvite {
    pub(super) request: Request,
    pub(super) flow: Flow,
    /// The flow of its responses.
    pub(super) reply: Flow,
}

impl RestoredInvite {
    /// Reads the bytes of an INVITE that came over `flow`. `None` when they are no INVITE.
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

//! Threading: our Message-IDs, and the signed token that finds a conversation when a client drops `References`.

use strowger_model::conversation::{InboundMessage, MessageId, read};
use strowger_model::ids::InteractionId;
use strowger_platform::secrets::Vault;

use crate::channels::connector::Session;

/// A copy of our Message-ID, which survives a server that rewrites the original.
pub(super) const ID_HEADER: &str = "X-Strowger-ID";
const SIGNATURE_CHARS: usize = 10;

/// A conversation's token, such as `int_0000000001A2B-k3x9q2m7ab`.
pub(super) fn token(vault: &Vault, id: InteractionId) -> String {
    format!("{id}-{:.SIGNATURE_CHARS$}", vault.derive_name(&format!("e-mail thread {id}")))
}

/// The Message-ID of an outbound message, without angle brackets. A resent message keeps it.
pub(super) fn message_id(session: &Session, id: MessageId) -> String {
    let domain = session.spec.email.address.rsplit('@').next().filter(|domain| domain.is_ascii());
    format!("{}.{}@{}", token(&session.context.vault, id.conversation), id.seq, domain.unwrap_or("strowger.invalid"))
}

/// The outbound message with this Message-ID, which is ours or the one that the SMTP server assigned.
pub(super) fn find_sent(session: &Session, message_id: &str) -> Option<MessageId> {
    let local = message_id.split('@').next()?;
    let (rows, account) = (session.context.cluster.rows(), (&session.tenant, &session.id));
    // Try the stored id mapping before the token, since the mapping still finds the message after a conversation merge.
    let known = [message_id, local].into_iter().find_map(|id| read::sent_message(&*rows, account, id));
    known.or_else(|| {
        Some(MessageId {
            conversation: find_token(&session.context.vault, local)?,
            seq: local.rsplit_once('.')?.1.parse().ok()?,
        })
    })
}

/// The conversation whose message or token an e-mail quotes.
pub(super) fn find_conversation(session: &Session, message: &InboundMessage) -> Option<InteractionId> {
    let mut candidates = message.thread.iter().chain([&message.subject, &message.content.text]);
    let by_token = candidates.find_map(|text| find_token(&session.context.vault, text));
    by_token.or_else(|| message.thread.iter().find_map(|id| Some(find_sent(session, id)?.conversation)))
}

/// The conversation of the first valid token in a text.
pub(super) fn find_token(vault: &Vault, text: &str) -> Option<InteractionId> {
    let mut candidates = text.split(|c: char| !c.is_ascii_alphanumeric() && !matches!(c, '_' | '-'));
    candidates.find_map(|candidate| {
        let id: InteractionId = candidate.split_once('-')?.0.parse().ok()?;
        (candidate == token(vault, id)).then_some(id)
    })
}

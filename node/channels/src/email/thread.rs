//! Threading: our Message-IDs, and the signed token that finds a conversation when a client drops `References`.

use strowger_core::conversation::{InboundMessage, MessageId};
use strowger_core::ids::InteractionId;
use strowger_platform::secrets::Vault;

use crate::connector::Session;

const SIGNATURE_LETTERS: usize = 10;

/// A conversation's token, such as `int_0000000001A2B-k3x9q2m7ab`.
pub(super) fn token(vault: &Vault, id: InteractionId) -> String {
    format!(
        "{id}-{:.SIGNATURE_LETTERS$}",
        vault.derive_name(&format!("e-mail thread {id}"))
    )
}

/// The Message-ID of an outbound message, without angle brackets. A resent message keeps it.
pub(super) fn message_id(session: &Session, id: MessageId) -> String {
    let domain = session
        .spec
        .email
        .address
        .rsplit('@')
        .next()
        .filter(|domain| domain.is_ascii());
    format!(
        "{}.{}@{}",
        token(&session.context.vault, id.conversation),
        id.seq,
        domain.unwrap_or("strowger.invalid")
    )
}

/// The conversation whose token a message quotes.
pub(super) fn find_token(vault: &Vault, message: &InboundMessage) -> Option<InteractionId> {
    let mut places = message
        .thread
        .iter()
        .chain([&message.subject, &message.content.text]);
    places.find_map(|text| token_in(vault, text))
}

/// The conversation of the first valid token in a text.
pub(super) fn token_in(vault: &Vault, text: &str) -> Option<InteractionId> {
    let mut words =
        text.split(|letter: char| !letter.is_ascii_alphanumeric() && !matches!(letter, '_' | '-'));
    words.find_map(|word| {
        let id: InteractionId = word.split_once('-')?.0.parse().ok()?;
        (word == token(vault, id)).then_some(id)
    })
}

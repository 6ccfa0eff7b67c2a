//! Handles mail that is fetched again because a restore has rewound the cursor. It is reimported, because its
//! conversations were lost, but gets no auto-reply. Mail from erased senders is skipped.

use std::collections::BTreeMap;

use strowger_model::conversation::read::customers_at;
use strowger_model::conversation::{ConversationAction, MessageContent, MessageId, MessageSender};
use strowger_model::crm::{ErasureRow, Tombstone, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ports::Table;
use strowger_model::time::TimeMs;
use strowger_service::conversation;
use strowger_service::crm::customers::read_blocking;

use super::imap::ListedMessage;
use super::parse;
use crate::channels::connector::{Session, blocking, error_text};
use crate::channels::limits;

/// Tolerated skew of the mail server's clock when read mail is compared with an erasure time.
const CLOCK_SKEW_MS: u64 = 3_600_000;

const WARNING: &str =
    "This e-mail was imported after a restore, and was already marked as read. It may have been answered.";

/// Whether a message may have been handled before a restore.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ReplayStatus {
    /// Not a replay.
    New,
    /// Unread, but possibly handled: in a read-only folder, mail is never marked as read.
    Unread,
    /// Marked as read, so probably handled.
    Read,
}

impl ReplayStatus {
    pub fn classify(is_replayed: bool, listed: ListedMessage) -> Self {
        match (is_replayed, listed.is_seen) {
            (false, _) => Self::New,
            (true, false) => Self::Unread,
            (true, true) => Self::Read,
        }
    }
}

/// The latest erasure time per tombstone, loaded lazily.
#[derive(Default)]
pub(super) struct ErasedSenders {
    times: BTreeMap<Tombstone, TimeMs>,
    is_loaded: bool,
}

impl ErasedSenders {
    /// True if the message arrived before its sender was erased. Later mail is a new contact.
    pub async fn is_erased(&mut self, session: &Session, raw: &[u8], listed: ListedMessage) -> Result<bool, String> {
        self.refresh(session).await?;
        let context = &session.context;
        let key = context.vault.tombstone_key(&*context.cluster.rows(), &session.tenant);
        let Some(key) = key.filter(|_| !self.times.is_empty()) else {
            return Ok(false);
        };
        let (raw, own_address) = (raw.to_vec(), session.spec.email.address.clone());
        // A message that breaks the parser is quarantined afterwards.
        let addresses = blocking(move || Ok(addresses(&raw, &own_address))).await.unwrap_or_default();
        let client = session.site.client_of_queue(&session.spec.queue);
        let mut tombstones = Vec::new();
        for address in addresses {
            tombstones.push(key.hash_email(&address));
            let unlinked = [None, client].map(|client| key.hash_unlinked(&address, client));
            if unlinked.iter().any(|tombstone| self.times.contains_key(tombstone))
                && !is_linked(session, address).await?
            {
                tombstones.extend(unlinked);
            }
        }
        let times = tombstones.iter().filter_map(|tombstone| self.times.get(tombstone));
        let skew_ms = if listed.is_seen { CLOCK_SKEW_MS } else { 0 };
        Ok(times.max().is_some_and(|erased| listed.arrived_at.is_none_or(|at| at <= erased.plus(skew_ms))))
    }

    async fn refresh(&mut self, session: &Session) -> Result<(), String> {
        let context = &session.context;
        let (mut erasures, index): (Vec<ErasureRow>, _) = {
            let state = context.state.read();
            (state.erasures.values().cloned().collect(), state.meta.index)
        };
        if !self.is_loaded {
            conversation::wait_readable(context, index).await;
            let prefix = keys::completed_erasures(&session.tenant);
            let confirmed = read_blocking(context, move |rows| rows.scan(Table::Erased, &prefix, None, usize::MAX));
            let confirmed = confirmed.await.map_err(error_text)?;
            erasures.extend(confirmed.iter().filter_map(|(_, row)| decode_row::<ErasureRow>(row)));
            self.is_loaded = true;
        }
        if let Some(client) = session.site.client_of_queue(&session.spec.queue) {
            erasures.retain(|row| row.client.as_ref().is_none_or(|row_client| row_client == client));
        }
        for row in erasures {
            let at = row.erased_at.unwrap_or_else(|| context.now());
            for tombstone in row.tombstones {
                let latest = self.times.entry(tombstone).or_insert(at);
                *latest = at.max(*latest);
            }
        }
        Ok(())
    }
}

/// True if mail from this address would be linked to a customer who is not being erased.
async fn is_linked(session: &Session, address: String) -> Result<bool, String> {
    let tenant = session.tenant.clone();
    let customers = read_blocking(&session.context, move |rows| customers_at(rows, &tenant, &address));
    let mut customers = customers.await.map_err(error_text)?;
    let state = session.context.state.read();
    customers.retain(|customer| {
        let mut erased = state.erasures.values().filter_map(|row| row.subject.as_ref());
        customer.is_visible_to(session.site.client_of_queue(&session.spec.queue))
            && !erased.any(|person| person.is_customer(Some(&customer.profile.id)))
    });
    Ok(customers.len() == 1)
}

/// The sender's address. For our own mail and for bounces, which quote it, also every address in the message.
fn addresses(raw: &[u8], own_address: &str) -> Vec<String> {
    let head = raw.get(..limits::HEADER_BYTES).unwrap_or(raw);
    let (from, _) = parse::summary(head).unwrap_or_default();
    let is_own = from.address.eq_ignore_ascii_case(own_address);
    let mut found = vec![from.address, from.claimed];
    if is_own || parse::parse(raw).is_ok_and(|email| email.report.is_some()) {
        let text = String::from_utf8_lossy(head);
        let tokens = text.split(|c: char| c.is_whitespace() || "<>()\",;:".contains(c));
        found.extend(tokens.filter(|token| token.contains('@')).map(str::to_owned));
    }
    found
}

/// Adds an internal note that the message may have been answered.
pub(super) async fn warn_agent(session: &Session, received: MessageId) {
    let action = ConversationAction::Send {
        sender: MessageSender::Note("restore".to_owned()),
        content: MessageContent::text(WARNING),
        dedup: Some(format!("restore {received}")),
    };
    if let Err(error) = conversation::act(&session.context, received.conversation, None, action).await {
        tracing::warn!(%received, error = error.0.what, "cannot add a note to a reimported e-mail");
    }
}

//! `List-Unsubscribe` (RFC 2369, RFC 8058) and the suppression of addresses.
//!
//! A token signs the recipient's DNC key and client. It needs no stored row, so it outlives the message and campaign.

use strowger_model::conversation::{InboundMessage, InboundRouting, keywords};
use strowger_model::ids::ClientName;
use strowger_model::number::E164;
use strowger_model::outbound::personalisation::address_key;
use strowger_model::site::Web;
use strowger_platform::secrets::Vault;
use strowger_service::NodeContext;
use strowger_service::crm::customers::propose;
use strowger_service::error::ApiError;
use strowger_service::outbound::do_not_call::list_changes;
use subtle::ConstantTimeEq;

use crate::channels::connector::Session;

/// An e-mail address, as a recipient of one client's campaigns.
pub struct Subscriber {
    key: E164,
    client: Option<ClientName>,
}

impl Subscriber {
    /// The recipient of a valid token.
    pub fn from_token(context: &NodeContext, token: &str) -> Option<Self> {
        let key = E164::from_digits(token.split_once('-')?.0)?;
        let site = context.site().ok()?;
        let clients = site.clients.keys().cloned().map(Some).chain([None]);
        clients.map(|client| Self { key, client }).find(|candidate| {
            let expected = candidate.token(&context.vault);
            expected.as_bytes().ct_eq(token.as_bytes()).into()
        })
    }

    /// Commits the address to the DNC list. Idempotent.
    pub async fn suppress(&self, context: &NodeContext, reason: &str) -> Result<(), ApiError> {
        let list = context.site()?.dnc_list(self.client.as_ref());
        for change in list_changes(list, &[self.key], reason) {
            propose(context, None, change).await?;
        }
        Ok(())
    }

    pub(super) fn for_recipient(session: &Session, address: &str) -> Option<Self> {
        let site = session.context.site().ok()?;
        Some(Self { key: address_key(address)?, client: site.client_of_queue(&session.spec.queue).cloned() })
    }

    fn token(&self, vault: &Vault) -> String {
        let (key, client) = (self.key.to_string(), self.client.as_ref().map_or("", ClientName::as_str));
        let signature = vault.derive_name(&format!("unsubscribe {key} {client}"));
        format!("{}-{signature}", key.trim_start_matches('+'))
    }
}

/// The header fields of a campaign message.
pub(super) fn headers(session: &Session, recipient: &str) -> Vec<(&'static str, String)> {
    let (context, spec) = (&session.context, &session.spec.email);
    // Nodes below feature level 3 cannot verify tokens.
    let token = Subscriber::for_recipient(session, recipient)
        .filter(|_| context.state.read().has_level(3))
        .map(|subscriber| subscriber.token(&context.vault));
    let public = || context.site().ok()?.web.as_ref().map(Web::origin);
    let origin = spec.unsubscribe_url.clone().or_else(public);
    let link = origin.zip(token.as_ref()).map(|(origin, token)| format!("<{origin}/unsubscribe/{token}>"));
    let one_click = link.is_some().then(|| ("List-Unsubscribe-Post", "List-Unsubscribe=One-Click".to_owned()));
    // Offer the mailto method only with IMAP, since otherwise nothing would read the request.
    let mailto = spec.imap.is_some().then(|| {
        let token = token.map_or_else(String::new, |token| format!("%20{token}"));
        format!("<mailto:{}?subject=unsubscribe{token}>", spec.address)
    });
    let targets: Vec<String> = link.into_iter().chain(mailto).collect();
    let list = (!targets.is_empty()).then(|| ("List-Unsubscribe", targets.join(", ")));
    list.into_iter().chain(one_click).collect()
}

/// Processes an unsubscribe token in the subject, regardless of the sender. The message is queued for an agent only if
/// it may contain more than the opt-out.
pub(super) async fn handle_mailto(
    session: &Session,
    message: &mut InboundMessage,
    has_files: bool,
) -> Result<(), ApiError> {
    let subject = message.subject.replace("%20", " ");
    let subscriber = subject.split_whitespace().find_map(|word| Subscriber::from_token(&session.context, word));
    if let Some(subscriber) = subscriber {
        subscriber.suppress(&session.context, "unsubscribed by e-mail").await?;
        let is_bare =
            !has_files && subject.split_whitespace().count() <= 2 && keywords::is_bare_opt_out(&message.content.text);
        if is_bare && message.routing == InboundRouting::Queue {
            message.routing = InboundRouting::Store;
        }
    }
    Ok(())
}

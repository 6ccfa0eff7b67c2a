//! The e-mail channel: IMAP inbound, SMTP outbound.

mod address;
mod auto_generated;
mod backlog;
mod bounce;
mod catch_up;
mod compose;
mod cursor;
mod dates;
mod encoding;
mod folder_sync;
pub(crate) mod html;
mod imap;
mod import;
mod mime;
mod parse;
mod reimport;
mod rules;
mod smtp;
mod thread;
mod tnef;
mod truncation;
pub mod unsubscribe;

use rustls_pki_types::CertificateDer;
use strowger_platform::http_client::parse_ca_certificates;
use strowger_state::State;

use crate::channels::connector::{Session, blocking};
use crate::channels::limits;
use crate::delivery::smtp::{Client, Secret};

/// Receiving and sending fail independently, each with its own alarm.
pub(crate) async fn run(session: &Session) {
    let inbound = async {
        if session.spec.email.imap.is_none() {
            return;
        }
        let is_held = |state: &State| state.meta.restore_hold.covers_account(&session.tenant, &session.id);
        loop {
            session.context.until(|state| !is_held(state)).await;
            // Stop receiving if a restore hold appears, since this node may not have applied it yet.
            tokio::select! {
                () = session.context.until(is_held) => {}
                () = Box::pin(session.supervise(folder_sync::Receiver::default())) => {}
            }
        }
    };
    let outbound = session.run_outbox(Client::new(limits::SMTP_IDLE_TIMEOUT));
    tokio::join!(inbound, outbound);
}

/// The password or access token; `None` if the account only sends through a relay. Pass a token that the server refused
/// as `rejected` to get a fresh one.
async fn secret(session: &Session, rejected: Option<String>) -> Result<Option<Secret>, String> {
    if session.spec.has_secret {
        return Ok(Some(Secret::Password(session.secret()?)));
    }
    let (credential, servers) = (session.credential(), session.spec.endpoint.clone());
    let token = blocking(move || credential.sasl_token(&servers, rejected.as_deref())).await?;
    Ok(token.map(Secret::Token))
}

fn roots(session: &Session) -> Result<Vec<CertificateDer<'static>>, String> {
    parse_ca_certificates(session.spec.email.ca_certs.as_deref().unwrap_or_default())
}

#[cfg(test)]
mod tests;

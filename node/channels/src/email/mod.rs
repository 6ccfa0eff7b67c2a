//! The e-mail channel: IMAP inbound, SMTP outbound.

mod automatic;
mod html;
mod imap;
mod import;
mod mailbox;
mod mime;
mod parse;
mod replay;
mod smtp;
mod thread;

use rustls_pki_types::CertificateDer;
use strowger_core::state::State;
use strowger_platform::http_client::parse_ca_certificates;

use crate::connector::{Session, blocking};

/// Receiving and sending fail independently, each with its own alarm.
pub(crate) async fn run(session: &Session) {
    let receiving = async {
        if session.spec.email.imap.is_none() {
            return;
        }
        let is_held = |state: &State| {
            state
                .meta
                .restore_hold
                .covers_account(&session.tenant, &session.id)
        };
        loop {
            session.context.until(|state| !is_held(state)).await;
            // The node may not have applied the hold yet.
            tokio::select! {
                () = session.context.until(is_held) => {}
                () = Box::pin(session.supervise(mailbox::Receiver::default())) => {}
            }
        }
    };
    tokio::join!(receiving, Box::pin(session.supervise(smtp::Submitter)));
}

/// The secret for both servers.
enum Login {
    Password(String),
    Token(String),
}

impl Login {
    /// `None` for an account without credentials, which only sends through a relay.
    async fn of(session: &Session) -> Result<Option<Self>, String> {
        if session.spec.has_secret {
            return Ok(Some(Self::Password(session.secret()?)));
        }
        Ok(access_token(session, None).await?.map(Self::Token))
    }

    /// The error for a rejected login. A token may have been revoked, so the next attempt gets a new one.
    async fn rejected(self, session: &Session, response: String) -> String {
        if let Self::Token(token) = self
            && let Err(why) = access_token(session, Some(token)).await
        {
            return why;
        }
        format!("authentication failed: {response}")
    }
}

async fn access_token(
    session: &Session,
    rejected: Option<String>,
) -> Result<Option<String>, String> {
    let (credential, servers) = (session.credential(), session.spec.endpoint.clone());
    blocking(move || credential.sasl_token(&servers, rejected.as_deref())).await
}

fn roots(session: &Session) -> Result<Vec<CertificateDer<'static>>, String> {
    parse_ca_certificates(
        session
            .spec
            .email
            .authorities
            .as_deref()
            .unwrap_or_default(),
    )
}

#[cfg(test)]
mod tests;

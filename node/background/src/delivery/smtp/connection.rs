//! One SMTP session. Transactions are driven command by command, because an error's meaning depends on its phase.

use std::fmt::Display;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use lettre::Message;
use lettre::transport::smtp::Error;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS, Mechanism};
use lettre::transport::smtp::client::AsyncSmtpConnection;
use lettre::transport::smtp::commands::{Data, Mail, Noop, Rcpt, Rset};
use lettre::transport::smtp::extension::{ClientId, Extension, MailBodyParameter, MailParameter};
use lettre::transport::smtp::response::Response;
use rustls_pki_types::CertificateDer;
use strowger_platform::external_error::{Failure, Scope};
use strowger_platform::mail_server::Endpoint;
use tokio::time::{Instant, timeout};

use super::reply::{Phase, Refusal, assigned_id};
use super::stream::Stream;
use super::{Accepted, Account, Secret};
use crate::delivery::limits;

/// A submission server.
pub struct Server {
    /// Its URL, such as `smtps://mail.example`.
    pub url: String,
    /// Our EHLO name, if not the host name.
    pub ehlo_name: Option<String>,
    /// Its CAs, if not the system's.
    pub authorities: Vec<CertificateDer<'static>>,
}

/// The final result of a transaction that leaves the session usable.
type Completed = Result<Accepted, Failure>;

pub(super) struct Connection {
    smtp: Box<AsyncSmtpConnection>,
    pub opened_at: Instant,
    pub has_delivered: bool,
}

impl Connection {
    /// Connects and logs in.
    pub async fn open(account: &impl Account) -> Result<Self, Failure> {
        let opened = timeout(limits::SMTP_REPLY_TIMEOUT, Box::pin(connect_and_authenticate(account))).await;
        let smtp = opened.unwrap_or_else(|_| Err("the SMTP login timed out".to_owned()));
        Ok(Self { smtp: Box::new(smtp.map_err(Failure::provider)?), opened_at: Instant::now(), has_delivered: false })
    }

    pub async fn is_alive(&mut self) -> bool {
        let reply = self.smtp.command(Noop);
        let reply = await_reply(Phase::Mail, limits::SMTP_NOOP_TIMEOUT, reply).await;
        !reply.is_err_and(|refusal| refusal.may_end_session())
    }

    /// Aborts the transaction; false if the session is unusable.
    pub async fn reset(&mut self) -> bool {
        let reply = timeout(limits::SMTP_NOOP_TIMEOUT, self.smtp.command(Rset)).await;
        matches!(reply, Ok(Ok(_)))
    }

    pub async fn quit(mut self) {
        let _ = timeout(limits::SMTP_QUIT_TIMEOUT, self.smtp.quit()).await;
    }

    /// Skips a refused recipient if `may_skip` allows it for the refusal's scope.
    pub async fn submit(&mut self, message: &Message, may_skip: fn(Scope) -> bool) -> Result<Completed, Refusal> {
        let (envelope, content) = (message.envelope(), message.formatted());
        let parameters = match self.parameters(message, &content) {
            Ok(parameters) => parameters,
            Err(unsupported) => return Ok(Err(unsupported)),
        };
        self.command(Phase::Mail, Mail::new(envelope.from().cloned(), parameters)).await?;
        let (mut rejected, mut retriable) = (Vec::new(), None);
        for to in envelope.to() {
            let Err(refusal) = self.command(Phase::Rcpt, Rcpt::new(to.clone(), Vec::new())).await else {
                continue;
            };
            let failure = refusal.classify();
            if refusal.ends_session() || !may_skip(failure.scope) {
                return Err(refusal);
            }
            if rejected.len() + 1 == envelope.to().len() {
                // Every recipient was refused. Prefer a retriable refusal, so that one bad address does not fail the
                // message for a recipient who is only deferred.
                return Err(retriable.unwrap_or(refusal));
            }
            let is_retriable = failure.scope != Scope::Permanent;
            rejected.push((
                to.to_string(),
                match refusal.code < Some(500) {
                    true => Failure::temporary(failure.message),
                    false => Failure::permanent(failure.message),
                },
            ));
            retriable = retriable.or(is_retriable.then_some(refusal));
        }
        self.command(Phase::Data, Data).await?;
        let reply = self.transfer(content).await?;
        self.has_delivered = true;
        // Some servers echo an address, which looks like a Message-ID.
        let mut addresses = envelope.to().iter().chain(envelope.from());
        let id = reply.message().find_map(assigned_id);
        let id = id.filter(|id| !addresses.any(|address| id.eq_ignore_ascii_case(address.as_ref())));
        Ok(Ok(Accepted { id: id.map(str::to_owned), rejected }))
    }

    /// The extensions that a message needs (RFC 6531, RFC 6152).
    fn parameters(&self, message: &Message, content: &[u8]) -> Result<Vec<MailParameter>, Failure> {
        let envelope = message.envelope();
        let mut addresses = envelope.to().iter().chain(envelope.from());
        let is_international = addresses.any(|address| !address.to_string().is_ascii());
        let eight_bit = MailParameter::Body(MailBodyParameter::EightBitMime);
        let needed = [
            is_international.then_some((Extension::SmtpUtfEight, MailParameter::SmtpUtfEight)),
            (!content.is_ascii()).then_some((Extension::EightBitMime, eight_bit)),
        ];
        let negotiate = |(extension, parameter): (Extension, MailParameter)| {
            let is_supported = self.smtp.server_info().supports_feature(extension);
            is_supported
                .then_some(parameter)
                .ok_or_else(|| Failure::permanent(format!("the message needs {extension}, which the server lacks")))
        };
        needed.into_iter().flatten().map(negotiate).collect()
    }

    async fn transfer(&mut self, content: Vec<u8>) -> Result<Response, Refusal> {
        // The terminating dot is written once the iterator is exhausted. Until then the server cannot accept the message.
        let (is_complete, mut content) = (AtomicBool::new(false), Some(content));
        let parts = std::iter::from_fn(|| {
            is_complete.store(content.is_none(), Ordering::Relaxed);
            content.take()
        });
        let reply = self.smtp.message_iter(parts);
        let reply = await_reply(Phase::EndOfData, limits::SMTP_TRANSFER_TIMEOUT, reply).await;
        reply.map_err(|refusal| match is_complete.load(Ordering::Relaxed) {
            true => refusal,
            false => Refusal { phase: Phase::Data, ..refusal },
        })
    }

    async fn command(&mut self, phase: Phase, command: impl Display) -> Result<Response, Refusal> {
        await_reply(phase, limits::SMTP_REPLY_TIMEOUT, self.smtp.command(command)).await
    }
}

async fn await_reply(
    phase: Phase,
    limit: Duration,
    reply: impl Future<Output = Result<Response, Error>>,
) -> Result<Response, Refusal> {
    let (code, text) = match timeout(limit, reply).await {
        Ok(Ok(response)) => return Ok(response),
        Ok(Err(error)) => (error.status().map(u16::from), describe(&error)),
        Err(_) => (None, format!("timed out after {} s", limit.as_secs())),
    };
    Err(Refusal { phase, code, text })
}

/// A reply as the server sent it, or else the library's error.
fn describe(error: &Error) -> String {
    match error.status().zip(std::error::Error::source(error)) {
        Some((code, text)) => format!("{code} {:.500}", text.to_string()),
        None if error.is_response() => "connection closed, or invalid reply".to_owned(),
        None => error.to_string(),
    }
}

async fn connect_and_authenticate(account: &impl Account) -> Result<AsyncSmtpConnection, String> {
    let (server, login) = (account.server()?, account.login(None).await?);
    let endpoint = Endpoint::smtp(&server.url).ok_or("invalid SMTP URL")?;
    let mut smtp =
        connect(&server, &endpoint).await.map_err(|error| format!("cannot connect to {}: {error}", server.url))?;
    // A relay that trusts our address offers no AUTH.
    let supported = [Mechanism::Plain, Mechanism::Login, Mechanism::Xoauth2];
    let offered = smtp.server_info().get_auth_mechanism(&supported);
    let Some((user, secret)) = offered.and(login) else {
        return Ok(smtp);
    };
    let (mechanisms, text): (&[Mechanism], _) = match &secret {
        Secret::Password(password) => (DEFAULT_MECHANISMS, password.clone()),
        Secret::Token(token) => (&[Mechanism::Xoauth2], token.clone()),
    };
    let Err(error) = smtp.auth(mechanisms, &Credentials::new(user, text)).await else {
        return Ok(smtp);
    };
    if let Secret::Token(token) = secret {
        account.login(Some(token)).await?;
        return Err(format!("XOAUTH2 authentication failed: {}", describe(&error)));
    }
    Err(format!("authentication failed: {}", describe(&error)))
}

async fn connect(server: &Server, endpoint: &Endpoint) -> Result<AsyncSmtpConnection, String> {
    let hello = server.ehlo_name.clone().map(ClientId::Domain).unwrap_or_default();
    let stream = Stream::open(endpoint, &server.authorities, &hello).await.map_err(|error| error.to_string())?;
    AsyncSmtpConnection::connect_with_transport(Box::new(stream), &hello).await.map_err(|error| describe(&error))
}

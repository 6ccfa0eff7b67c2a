//! The place where calls are written: an HTTP address, which gets messages like those of webhooks, or a program that
//! speaks the line protocol.

use std::sync::Arc;

use futures_util::SinkExt;
use rustls_pki_types::CertificateDer;
use serde_json::{Value, json};
use strowger_core::ids::CrmName;
use strowger_core::site::{CallLogTarget, CrmSpec, LookupSpec};
use strowger_delivery::http_post::{WebhookClient, WebhookMessage, WebhookResponse};
use strowger_lookup::line::{LineConnection, LineLookup, STRANGE, read_reply};
use strowger_platform::egress::signing_key;
use strowger_platform::http_client::{Credential, LATE, parse_ca_certificates};
use tokio::time::timeout;

use crate::limits;

/// Such a place.
pub(super) enum WriteBackTarget {
    Http(Arc<WebhookClient>),
    Line(Box<ProgramWriter>),
}

/// A program, with the connection to it while that stands.
pub(super) struct ProgramWriter {
    host: LineLookup,
    name: CrmName,
    lines: Option<LineConnection>,
    /// The number of the last message.
    last: u64,
}

impl WriteBackTarget {
    /// The place of a system.
    ///
    /// # Errors
    /// Why nothing can be written there.
    pub(super) fn from_spec(
        name: &CrmName,
        spec: &CrmSpec,
        secret: Option<&str>,
        credential: Credential,
    ) -> Result<Self, String> {
        let secret = secret.ok_or("secret missing; reapply the site file with its secret files")?;
        let vouching: Vec<CertificateDer<'_>> =
            parse_ca_certificates(spec.authorities.as_deref().unwrap_or_default())?;
        match &spec.calls {
            None => Err("no write-back destination (`calls`) is configured".to_owned()),
            Some(CallLogTarget::Url(url)) => {
                let key = signing_key(secret).ok_or("invalid signing secret")?;
                let post = WebhookClient::new(url, key, spec.inside, &vouching)
                    .with_credential(credential);
                Ok(Self::Http(Arc::new(post)))
            }
            Some(CallLogTarget::Line(address)) => {
                let asks = LookupSpec::default();
                let host = LineLookup::new(address, &name.secret(), &asks, secret, &vouching)?;
                Ok(Self::Line(Box::new(ProgramWriter {
                    host,
                    name: name.clone(),
                    lines: None,
                    last: 0,
                })))
            }
        }
    }

    /// Writes a call, and waits until it is taken.
    ///
    /// # Errors
    /// Why it is to be written again.
    pub(super) async fn write(
        &mut self,
        message: WebhookMessage,
    ) -> Result<WebhookResponse, String> {
        match self {
            Self::Http(post) => {
                let post = Arc::clone(post);
                let sent = tokio::task::spawn_blocking(move || post.send(&message)).await;
                sent.unwrap_or_else(|why| Err(why.to_string()))
            }
            Self::Line(writer) => {
                let written = timeout(limits::WEBHOOK_ANSWER, writer.write(&message.body)).await;
                written.unwrap_or_else(|_| Err(LATE.to_owned()))
            }
        }
    }
}

impl ProgramWriter {
    async fn write(&mut self, call: &str) -> Result<WebhookResponse, String> {
        let was_open = self.lines.is_some();
        match self.write_once(call).await {
            // The program may have been started anew since the last call.
            Err(_) if was_open => self.write_once(call).await,
            written => written,
        }
    }

    async fn write_once(&mut self, call: &str) -> Result<WebhookResponse, String> {
        // It stays only if the answer can be understood.
        let mut lines = match self.lines.take() {
            Some(lines) => lines,
            None => self.host.connect().await?,
        };
        self.last += 1;
        let (number, name) = (self.last, json!(self.name.as_str()));
        let line = format!("{{\"id\": {number}, \"write\": {name}, \"call\": {call}}}");
        let sent = lines.send(line).await;
        sent.map_err(|why| why.to_string())?;
        let said = read_reply(&mut lines).await?;
        let is_meant = said.get("id").and_then(Value::as_u64) == Some(number);
        let refused = said.get("refused").and_then(Value::as_str);
        let answer = match (said.get("written"), refused) {
            (Some(Value::Bool(true)), _) if is_meant => WebhookResponse::Taken,
            (_, Some(why)) if is_meant => {
                WebhookResponse::Rejected(why.replace(char::is_control, " "))
            }
            _ => return Err(STRANGE.to_owned()),
        };
        self.lines = Some(lines);
        Ok(answer)
    }
}

//! The write-back destination: an HTTP endpoint that receives webhook-style messages, or a line-protocol server.

use std::sync::Arc;

use futures_util::SinkExt;
use rustls_pki_types::CertificateDer;
use serde_json::{Value, json};
use strowger_model::ids::CrmName;
use strowger_model::site::{CallLogTarget, CrmSpec, LookupSpec};
use strowger_platform::egress::signing_key;
use strowger_platform::http_client::{Credential, LATE, parse_ca_certificates};
use strowger_platform::lookup::line::{LineConnection, LineLookup, STRANGE, read_reply};
use tokio::sync::Mutex;
use tokio::time::timeout;

use crate::crm::limits;
use crate::delivery::http_post::{WebhookClient, WebhookMessage};
use crate::jobs::{Failure, Scope};

pub(super) enum WriteBackTarget {
    Http(Arc<WebhookClient>),
    Line(Box<Mutex<ProgramWriter>>),
}

/// A line-protocol client, with its cached connection.
pub(super) struct ProgramWriter {
    host: LineLookup,
    name: CrmName,
    lines: Option<LineConnection>,
    /// The id of the last request.
    last: u64,
}

impl WriteBackTarget {
    pub(super) fn from_spec(
        name: &CrmName,
        spec: &CrmSpec,
        secret: Option<&str>,
        credential: Credential,
    ) -> Result<Self, String> {
        let secret = secret.ok_or("secret missing; reapply the site file with its secret files")?;
        let vouching: Vec<CertificateDer<'_>> = parse_ca_certificates(spec.authorities.as_deref().unwrap_or_default())?;
        match &spec.calls {
            None => Err("no write-back destination (`calls`) is configured".to_owned()),
            Some(CallLogTarget::Url(url)) => {
                let key = signing_key(secret).ok_or("invalid signing secret")?;
                let post = WebhookClient::new(url, key, spec.inside, &vouching).with_credential(credential);
                Ok(Self::Http(Arc::new(post)))
            }
            Some(CallLogTarget::Line(address)) => {
                let asks = LookupSpec::default();
                let host = LineLookup::new(address, &name.secret(), &asks, secret, &vouching)?;
                Ok(Self::Line(Box::new(Mutex::new(ProgramWriter { host, name: name.clone(), lines: None, last: 0 }))))
            }
        }
    }

    /// The line protocol has one connection.
    pub(super) fn concurrency(&self) -> usize {
        match self {
            Self::Http(_) => limits::WRITE_BACK_CONCURRENCY,
            Self::Line(_) => 1,
        }
    }

    /// Writes a call, and waits for the acknowledgement.
    pub(super) async fn write(&self, message: WebhookMessage) -> Result<(), Failure> {
        match self {
            Self::Http(post) => {
                let post = Arc::clone(post);
                strowger_supervisor::blocking(move || post.send(&message)).await
            }
            Self::Line(writer) => {
                let mut writer = writer.lock().await;
                let written = timeout(limits::WEBHOOK_ANSWER, writer.write(&message.body)).await;
                written.unwrap_or_else(|_| Err(Failure::unknown_outcome(LATE)))
            }
        }
    }
}

impl ProgramWriter {
    async fn write(&mut self, call: &str) -> Result<(), Failure> {
        let was_open = self.lines.is_some();
        match self.write_once(call).await {
            // The server may have restarted since the last write.
            Err(failure) if was_open && failure.scope != Scope::Permanent => self.write_once(call).await,
            written => written,
        }
    }

    async fn write_once(&mut self, call: &str) -> Result<(), Failure> {
        // The connection is reused only after a well-formed reply.
        let mut lines = match self.lines.take() {
            Some(lines) => lines,
            None => self.host.connect().await.map_err(Failure::provider)?,
        };
        self.last += 1;
        let (number, name) = (self.last, json!(self.name.as_str()));
        let line = format!("{{\"id\": {number}, \"write\": {name}, \"call\": {call}}}");
        let sent = lines.send(line).await;
        sent.map_err(|why| Failure::provider(why.to_string()))?;
        let said = read_reply(&mut lines).await.map_err(Failure::unclassified)?;
        let is_meant = said.get("id").and_then(Value::as_u64) == Some(number);
        let refused = said.get("refused").and_then(Value::as_str);
        let answer = match (said.get("written"), refused) {
            (Some(Value::Bool(true)), _) if is_meant => Ok(()),
            (_, Some(why)) if is_meant => Err(Failure::permanent(why)),
            _ => return Err(Failure::unclassified(STRANGE)),
        };
        self.lines = Some(lines);
        answer
    }
}

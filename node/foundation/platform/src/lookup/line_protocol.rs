//! # Line protocol
//!
//! The line protocol serves [lookups](../../integration/lookups.md), CRM sync and write-back from hosts without HTTP,
//! as newline-delimited UTF-8 JSON over TCP. Strowger connects to the `HOST:PORT` in `line` or `write_back`, and proves
//! that it knows the secret in `secret_file`.
//!
//! The sample server `/usr/share/doc/strowger/old-host.py` searches a fixed-width file; adapt its columns or its `find`
//! function. The SQL connector, `strowger-sql`, also implements TLS, sync and write-back.
//!
//! ## Messages
//!
//! | Sender | Line | Meaning |
//! |---|---|---|
//! | Server | `{"challenge": "9b1f"}` | A nonce, unique per connection |
//! | Strowger | `{"proof": "ac42e50316a7dcc00a2f4571fe8d7e4ac4090c0261620c11c6966b9f62bac28c"}` | Its HMAC-SHA-256, here with the secret `geheim` |
//! | Server | `{"ready": true}` | Authenticated; otherwise send `{"error": "…"}` and close |
//! | Strowger | `{"id": 1, "look_up": "orders", "key": "471100"}` | Pipelined lookup. With `"secret": true`, never log the key. |
//! | Server | `{"id": 1, "found": {"state": "sent", "total": 12.5}}` | Result, in any order; `"found": null` means unknown |
//! | Server | `{"id": 1, "error": "disk full"}` | Failure, shown to operators |
//! | Strowger | `{"id": 1, "copy": "people", "since": null}` | [CRM sync](../site/crm_sync.md), on a separate connection |
//! | Server | `{"id": 1, "row": {"id": "C1", "name": "Li"}}` | One row; columns present only in other rows are empty |
//! | Server | `{"id": 1, "refused": "C2: row too long"}` | Replaces a row that cannot be sent |
//! | Server | `{"id": 1, "end": "2026-11-22 10:15"}` | Complete; the next sync requests changes `since` this value |
//! | Strowger | `{"id": 1, "write": "own", "call": {…}}` | [Write-back](../site/crm.md) for the named `[[crm]]`, one call at a time |
//! | Server | `{"id": 1, "written": true}` | Stored, or a duplicate |
//! | Server | `{"id": 1, "refused": "…"}` | Makes the call a dead letter; `error` causes a retry |
//!
//! ## Limits
//!
//! Lines are limited to 64 kB. Each node keeps one persistent connection per lookup and reconnects after a disconnect
//! or timeout. Traffic is plaintext unless `ca_file` enables TLS.

// A node multiplexes each lookup's requests over one connection. The first timeout drops the connection, because the
// host may have vanished without closing it; the next request reconnects.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::{SinkExt, StreamExt};
use hmac::{Hmac, KeyInit, Mac};
use rustls_pki_types::{CertificateDer, ServerName};
use serde_json::{Value, json};
use sha2::Sha256;
use socket2::{SockRef, TcpKeepalive};
use strowger_model::ids::LookupName;
use strowger_model::site::LookupSpec;
use strowger_supervisor::task;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::{Mutex, mpsc, oneshot};
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_util::codec::{Framed, LinesCodec};

use super::result::{LookupResult, single_line};
use crate::http_client::TIMED_OUT;
use crate::lookup::circuit_breaker::LookupBackend;
use crate::lookup::limits;

/// TCP keep-alive interval. Firewalls drop idle connections after minutes.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(30);
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// Length to which a host's error message is truncated.
const ERROR_CHARS_MAX: usize = 200;

const CONNECTION_LOST: &str = "the connection was lost";
/// The error for an unparsable response.
pub const MALFORMED_RESPONSE: &str = "malformed response";

/// A TCP or TLS stream.
pub trait LineTransport: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> LineTransport for T {}

pub type LineConnection = Framed<Box<dyn LineTransport>, LinesCodec>;
type ReplySender = oneshot::Sender<Result<LookupResult, String>>;

struct LineRequest {
    key: String,
    /// The host must not log the key.
    is_sensitive: bool,
    reply: ReplySender,
}

pub struct LineLookup {
    /// `HOST:PORT`.
    address: String,
    name: LookupName,
    secret: String,
    tls: Option<(TlsConnector, ServerName<'static>)>,
    spec: LookupSpec,
    connection: Mutex<Option<mpsc::Sender<LineRequest>>>,
}

impl LineLookup {
    /// With `authorities`, the connection uses TLS, and the server's certificate must be issued by one of them.
    pub fn new(
        address: &str,
        name: &LookupName,
        spec: &LookupSpec,
        secret: &str,
        authorities: &[CertificateDer<'_>],
    ) -> Result<Self, String> {
        let tls = if authorities.is_empty() {
            None
        } else {
            Some(tls_connector(address, authorities).map_err(|reason| reason.to_string())?)
        };
        Ok(Self {
            address: address.to_owned(),
            name: name.clone(),
            secret: secret.to_owned(),
            tls,
            spec: spec.clone(),
            connection: Mutex::new(None),
        })
    }

    /// Returns the open connection, or connects.
    async fn connection(&self) -> Result<mpsc::Sender<LineRequest>, String> {
        let mut connection = self.connection.lock().await;
        if let Some(open) = connection.as_ref().filter(|open| !open.is_closed()) {
            return Ok(open.clone());
        }
        let lines = self.connect().await?;
        let (sender, requests) = mpsc::channel(limits::LOOKUPS_IN_FLIGHT);
        task::spawn(run_connection(lines, requests, self.name.clone(), self.spec.clone()));
        *connection = Some(sender.clone());
        Ok(sender)
    }

    /// Connects, and authenticates with the shared secret.
    pub async fn connect(&self) -> Result<LineConnection, String> {
        let stream = TcpStream::connect(&self.address).await;
        let stream = stream.map_err(|reason| reason.to_string())?;
        let keepalive = TcpKeepalive::new().with_time(KEEPALIVE_INTERVAL).with_interval(KEEPALIVE_INTERVAL);
        // Best effort: these options only affect latency and idle timeouts.
        let _ = SockRef::from(&stream).set_tcp_keepalive(&keepalive);
        let _ = stream.set_nodelay(true);
        let stream: Box<dyn LineTransport> = match &self.tls {
            None => Box::new(stream),
            Some((connector, name)) => {
                let secured = connector.connect(name.clone(), stream).await;
                Box::new(secured.map_err(|reason| reason.to_string())?)
            }
        };
        let codec = LinesCodec::new_with_max_length(limits::LOOKUP_RESPONSE_BYTES);
        let mut lines = Framed::new(stream, codec);
        let greeting = read_reply(&mut lines).await?;
        let challenge = greeting.get("challenge").and_then(Value::as_str);
        let proof = json!({"proof": challenge_response(&self.secret, challenge.ok_or(MALFORMED_RESPONSE)?)});
        let sent = lines.send(proof.to_string()).await;
        sent.map_err(|reason| reason.to_string())?;
        // Any reply other than an error means that the host accepted the proof.
        read_reply(&mut lines).await?;
        Ok(lines)
    }

    /// Sends one request. `None` if the connection is lost before the response.
    async fn query_once(
        &self,
        (key, is_sensitive): (&str, bool),
        deadline: Instant,
    ) -> Option<Result<LookupResult, String>> {
        let connection = match timeout_at(deadline, self.connection()).await {
            Ok(Ok(connection)) => connection,
            Ok(Err(reason)) => return Some(Err(reason)),
            Err(_) => return Some(Err(TIMED_OUT.to_owned())),
        };
        let (reply, response) = oneshot::channel();
        let request = LineRequest { key: key.to_owned(), is_sensitive, reply };
        let round_trip = async {
            connection.send(request).await.ok()?;
            response.await.ok()
        };
        if let Ok(result) = timeout_at(deadline, round_trip).await {
            return result;
        }
        // Drop the connection after a timeout. If the lock is held, another request is already reconnecting.
        if let Ok(mut current) = self.connection.try_lock() {
            current.take_if(|current| current.same_channel(&connection));
        }
        Some(Err(TIMED_OUT.to_owned()))
    }

    async fn query_with_retry(&self, request: (&str, bool), deadline: Instant) -> Result<LookupResult, String> {
        // Retry once, because the server may have restarted since the last request.
        for _ in 0..2 {
            if let Some(result) = self.query_once(request, deadline).await {
                return result;
            }
        }
        Err(CONNECTION_LOST.to_owned())
    }
}

#[async_trait]
impl LookupBackend for LineLookup {
    async fn query(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
        self.query_with_retry((key, false), until).await
    }

    async fn query_sensitive(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
        let result = self.query_with_retry((key, true), until).await;
        // The host's error message may echo the key.
        result.map_err(|reason| mask_digits(&reason))
    }
}

/// Replaces each digit with `*`.
fn mask_digits(text: &str) -> String {
    text.replace(char::is_numeric, "*")
}

fn tls_connector(
    address: &str,
    authorities: &[CertificateDer<'_>],
) -> Result<(TlsConnector, ServerName<'static>), Box<dyn std::error::Error>> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned())?;
    let mut roots = rustls::RootCertStore::empty();
    for authority in authorities {
        roots.add(authority.clone().into_owned())?;
    }
    let provider = Arc::new(strowger_types::tls_provider!());
    let config = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok((TlsConnector::from(Arc::new(config)), name))
}

/// Reads the host's next message; an `error` field becomes `Err`.
pub async fn read_reply(lines: &mut LineConnection) -> Result<Value, String> {
    let line = lines.next().await.ok_or(CONNECTION_LOST)?;
    let line = line.map_err(|reason| reason.to_string())?;
    let message: Value = serde_json::from_str(&line).map_err(|_| MALFORMED_RESPONSE)?;
    match error_message(&message) {
        Some(reason) => Err(reason),
        None => Ok(message),
    }
}

/// The message's `error` field, as one truncated line.
fn error_message(message: &Value) -> Option<String> {
    let error = message.get("error").filter(|error| !error.is_null())?;
    let text = error.as_str().map_or_else(|| error.to_string(), single_line);
    Some(text.chars().take(ERROR_CHARS_MAX).collect())
}

/// The hex-encoded HMAC-SHA-256 (RFC 2104) of the challenge, which proves knowledge of the secret without revealing it.
pub fn challenge_response(secret: &str, challenge: &str) -> String {
    let mut mac: Hmac<Sha256> = Hmac::new_from_slice(secret.as_bytes()).expect("HMAC takes a key of any length");
    mac.update(challenge.as_bytes());
    hex::encode(mac.finalize().into_bytes())
}

/// Sends requests and dispatches responses, until the connection fails or the last request sender is dropped.
async fn run_connection(
    mut lines: LineConnection,
    mut requests: mpsc::Receiver<LineRequest>,
    name: LookupName,
    spec: LookupSpec,
) {
    let mut pending: BTreeMap<u64, ReplySender> = BTreeMap::new();
    let mut last_id = 0;
    loop {
        tokio::select! {
            request = requests.recv() => {
                let Some(request) = request else { return };
                pending.retain(|_, reply| !reply.is_closed());
                last_id += 1;
                pending.insert(last_id, request.reply);
                let mut line = json!({"id": last_id, "look_up": name.as_str(), "key": request.key});
                if request.is_sensitive {
                    line["secret"] = true.into();
                }
                let sent = timeout(WRITE_TIMEOUT, lines.send(line.to_string())).await;
                if !matches!(sent, Ok(Ok(()))) {
                    return;
                }
            }
            line = lines.next() => match line {
                Some(Ok(line)) if dispatch(&line, &mut pending, &spec) => {}
                _ => return,
            }
        }
    }
}

/// Dispatches a response. Returns false on a connection-level error or a malformed line.
fn dispatch(line: &str, pending: &mut BTreeMap<u64, ReplySender>, spec: &LookupSpec) -> bool {
    let message: Value = serde_json::from_str(line).unwrap_or_default();
    let error = error_message(&message);
    if let Some(id) = message.get("id").and_then(Value::as_u64) {
        let found = message.get("found").unwrap_or(&Value::Null);
        let result = error.map_or_else(|| Ok(LookupResult::from_json(spec, found)), Err);
        // The request may have timed out already.
        if let Some(reply) = pending.remove(&id) {
            let _ = reply.send(result);
        }
        return true;
    }
    let reason = error.unwrap_or_else(|| MALFORMED_RESPONSE.to_owned());
    for reply in std::mem::take(pending).into_values() {
        let _ = reply.send(Err(reason.clone()));
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn challenge_response_matches_documentation() {
        let page = include_str!("../../../../../docs/reference/protocols/line.md");
        assert!(page.contains("\"challenge\": \"9b1f\""));
        let proof = challenge_response("geheim", "9b1f");
        assert!(page.contains(&format!("\"proof\": \"{proof}\"")), "{proof}");
    }
}

//! Lookups over the line protocol of `docs/integrators/line-protocol.md`: newline-delimited JSON over TCP.
//!
//! A node multiplexes each lookup's requests over one connection, and responses may arrive in any order. The first
//! timeout drops the connection, because the host may have vanished without closing it; the next request reconnects.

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
use strowger_model::ids::LookUpName;
use strowger_model::site::LookupSpec;
use strowger_supervisor::task;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::{Mutex, mpsc, oneshot};
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_util::codec::{Framed, LinesCodec};

use super::answers::{LookupResult, single_line};
use crate::http_client::LATE;
use crate::lookup::circuit_breaker::LookupCircuit;
use crate::lookup::limits;

/// TCP keep-alive interval. Firewalls drop idle connections after minutes.
const PROBE_EVERY: Duration = Duration::from_secs(30);
const TAKES: Duration = Duration::from_secs(10);
/// Length to which a host's error message is truncated.
const WORDS: usize = 200;

const LOST: &str = "the connection was lost";
/// The error for an unparsable response.
pub const STRANGE: &str = "malformed response";

/// A TCP or TLS stream.
pub trait LineTransport: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> LineTransport for T {}

pub type LineConnection = Framed<Box<dyn LineTransport>, LinesCodec>;
type ReplySender = oneshot::Sender<Result<LookupResult, String>>;

struct LineRequest {
    key: String,
    /// The host must not log the key.
    is_secret: bool,
    answer: ReplySender,
}

pub struct LineLookup {
    /// `HOST:PORT`.
    address: String,
    name: LookUpName,
    secret: String,
    tls: Option<(TlsConnector, ServerName<'static>)>,
    spec: LookupSpec,
    link: Mutex<Option<mpsc::Sender<LineRequest>>>,
}

impl LineLookup {
    /// With `authorities`, the connection uses TLS, and the server's certificate must be issued by one of them.
    pub fn new(
        address: &str,
        name: &LookUpName,
        spec: &LookupSpec,
        secret: &str,
        authorities: &[CertificateDer<'_>],
    ) -> Result<Self, String> {
        let tls =
            if authorities.is_empty() { None } else { Some(tls(address, authorities).map_err(|why| why.to_string())?) };
        Ok(Self {
            address: address.to_owned(),
            name: name.clone(),
            secret: secret.to_owned(),
            tls,
            spec: spec.clone(),
            link: Mutex::new(None),
        })
    }

    /// Returns the open connection, or connects.
    async fn link(&self) -> Result<mpsc::Sender<LineRequest>, String> {
        let mut link = self.link.lock().await;
        if let Some(standing) = link.as_ref().filter(|standing| !standing.is_closed()) {
            return Ok(standing.clone());
        }
        let lines = self.connect().await?;
        let (sender, asked) = mpsc::channel(limits::LOOK_UPS_UNDER_WAY);
        task::spawn(talk(lines, asked, self.name.clone(), self.spec.clone()));
        *link = Some(sender.clone());
        Ok(sender)
    }

    /// Connects, and authenticates with the shared secret.
    pub async fn connect(&self) -> Result<LineConnection, String> {
        let stream = TcpStream::connect(&self.address).await;
        let stream = stream.map_err(|why| why.to_string())?;
        let probes = TcpKeepalive::new().with_time(PROBE_EVERY).with_interval(PROBE_EVERY);
        // Best effort: these options only affect latency and idle timeouts.
        let _ = SockRef::from(&stream).set_tcp_keepalive(&probes);
        let _ = stream.set_nodelay(true);
        let stream: Box<dyn LineTransport> = match &self.tls {
            None => Box::new(stream),
            Some((connector, name)) => {
                let secured = connector.connect(name.clone(), stream).await;
                Box::new(secured.map_err(|why| why.to_string())?)
            }
        };
        let codec = LinesCodec::new_with_max_length(limits::LOOK_UP_ANSWER_BYTES);
        let mut lines = Framed::new(stream, codec);
        let greeting = read_reply(&mut lines).await?;
        let challenge = greeting.get("challenge").and_then(Value::as_str);
        let proof = json!({"proof": challenge_response(&self.secret, challenge.ok_or(STRANGE)?)});
        let sent = lines.send(proof.to_string()).await;
        sent.map_err(|why| why.to_string())?;
        // Any reply other than an error means that the host accepted the proof.
        read_reply(&mut lines).await?;
        Ok(lines)
    }

    /// Sends one request. `None` if the connection is lost before the response.
    async fn ask_once(&self, (key, is_secret): (&str, bool), until: Instant) -> Option<Result<LookupResult, String>> {
        let link = match timeout_at(until, self.link()).await {
            Ok(Ok(link)) => link,
            Ok(Err(why)) => return Some(Err(why)),
            Err(_) => return Some(Err(LATE.to_owned())),
        };
        let (answer, answered) = oneshot::channel();
        let asked = LineRequest { key: key.to_owned(), is_secret, answer };
        let asking = async {
            link.send(asked).await.ok()?;
            answered.await.ok()
        };
        if let Ok(answer) = timeout_at(until, asking).await {
            return answer;
        }
        // If it is locked, another request is already reconnecting.
        if let Ok(mut standing) = self.link.try_lock() {
            standing.take_if(|standing| standing.same_channel(&link));
        }
        Some(Err(LATE.to_owned()))
    }

    async fn ask_twice(&self, asked: (&str, bool), until: Instant) -> Result<LookupResult, String> {
        // Retry once, because the server may have restarted since the last request.
        for _ in 0..2 {
            if let Some(answer) = self.ask_once(asked, until).await {
                return answer;
            }
        }
        Err(LOST.to_owned())
    }
}

#[async_trait]
impl LookupCircuit for LineLookup {
    async fn query(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
        self.ask_twice((key, false), until).await
    }

    async fn query_secret(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
        let answer = self.ask_twice((key, true), until).await;
        // The host's error message may echo the key.
        answer.map_err(|why| without_digits(&why))
    }
}

/// Replaces each digit with `*`.
fn without_digits(text: &str) -> String {
    text.replace(char::is_numeric, "*")
}

fn tls(
    address: &str,
    authorities: &[CertificateDer<'_>],
) -> Result<(TlsConnector, ServerName<'static>), Box<dyn std::error::Error>> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned())?;
    let mut roots = rustls::RootCertStore::empty();
    for authority in authorities {
        roots.add(authority.clone().into_owned())?;
    }
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok((TlsConnector::from(Arc::new(config)), name))
}

/// Reads the host's next message; an `error` field becomes `Err`.
pub async fn read_reply(lines: &mut LineConnection) -> Result<Value, String> {
    let line = lines.next().await.ok_or(LOST)?;
    let line = line.map_err(|why| why.to_string())?;
    let said: Value = serde_json::from_str(&line).map_err(|_| STRANGE)?;
    match error_in(&said) {
        Some(why) => Err(why),
        None => Ok(said),
    }
}

/// The message's `error` field, as one truncated line.
fn error_in(said: &Value) -> Option<String> {
    let error = said.get("error").filter(|error| !error.is_null())?;
    let words = error.as_str().map_or_else(|| error.to_string(), single_line);
    Some(words.chars().take(WORDS).collect())
}

/// The hex-encoded HMAC-SHA-256 (RFC 2104) of the challenge, which proves knowledge of the secret without revealing it.
pub fn challenge_response(secret: &str, challenge: &str) -> String {
    let mut mac: Hmac<Sha256> = Hmac::new_from_slice(secret.as_bytes()).expect("HMAC takes a key of any length");
    mac.update(challenge.as_bytes());
    hex::encode(mac.finalize().into_bytes())
}

/// Sends requests and dispatches responses, until the connection is lost, or is dropped with no request still waiting.
async fn talk(mut lines: LineConnection, mut asked: mpsc::Receiver<LineRequest>, name: LookUpName, spec: LookupSpec) {
    let mut waiting: BTreeMap<u64, ReplySender> = BTreeMap::new();
    let mut last = 0;
    loop {
        tokio::select! {
            question = asked.recv() => {
                let Some(question) = question else { return };
                waiting.retain(|_, answer| !answer.is_closed());
                last += 1;
                waiting.insert(last, question.answer);
                let mut line = json!({"id": last, "look_up": name.as_str(), "key": question.key});
                if question.is_secret {
                    line["secret"] = true.into();
                }
                let sent = timeout(TAKES, lines.send(line.to_string())).await;
                if !matches!(sent, Ok(Ok(()))) {
                    return;
                }
            }
            line = lines.next() => match line {
                Some(Ok(line)) if take(&line, &mut waiting, &spec) => {}
                _ => return,
            }
        }
    }
}

/// Dispatches a response. Returns false on a connection-level error or a malformed line.
fn take(line: &str, waiting: &mut BTreeMap<u64, ReplySender>, spec: &LookupSpec) -> bool {
    let said: Value = serde_json::from_str(line).unwrap_or_default();
    let error = error_in(&said);
    if let Some(id) = said.get("id").and_then(Value::as_u64) {
        let found = said.get("found").unwrap_or(&Value::Null);
        let answer = error.map_or_else(|| Ok(LookupResult::from_json(spec, found)), Err);
        // The request may have timed out already.
        if let Some(told) = waiting.remove(&id) {
            let _ = told.send(answer);
        }
        return true;
    }
    let why = error.unwrap_or_else(|| STRANGE.to_owned());
    for told in std::mem::take(waiting).into_values() {
        let _ = told.send(Err(why.clone()));
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_proof_is_the_one_of_the_documentation() {
        let page = include_str!("../../../../../docs/integrators/line-protocol.md");
        assert!(page.contains("\"challenge\": \"9b1f\""));
        let proof = challenge_response("geheim", "9b1f");
        assert!(page.contains(&format!("\"proof\": \"{proof}\"")), "{proof}");
    }
}

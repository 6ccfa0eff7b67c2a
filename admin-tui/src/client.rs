//! API client with failover. Requests go to the attached node first, then to the others in order; configured nodes come
//! before those discovered by [`crate::discovery`].
//!
//! A read fails over whenever there is no response, or a stale one. A write fails over only if it definitely was not executed (no
//! connection, or 503), or if its idempotency key makes a retry safe.

mod retry;

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, PoisonError, RwLock};
use std::time::{Duration, Instant};

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use strowger_api::ops::{self, Request};
use strowger_api::{ErrorBody, Problem};
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{ConnectionDetails, Connector, TcpConnector, Transport};

use crate::endpoint::{Access, Endpoint, Token};
use crate::error::{Exit, Failure};
use crate::limits;
use crate::tls::TlsLayer;

/// A client of the cluster; clones share connections, nodes and the attached node.
#[derive(Clone, Debug)]
pub struct Client {
    access: Arc<Access>,
    agent: ureq::Agent,
    /// Configured nodes, then discovered ones. Append-only, so that indexes are stable.
    nodes: Arc<RwLock<Vec<Endpoint>>>,
    attached: Arc<AtomicUsize>,
    /// Overrides the timeout for reads.
    read_timeout: Option<Duration>,
    /// Percent-encoded audit reason sent with writes.
    reason: Option<String>,
    /// Reads ask for the node's own state, and do not fail over from a node without quorum.
    reads_locally: bool,
    /// A node without quorum whose response had to be used.
    stale_source: Arc<OnceLock<Endpoint>>,
}

/// Stands in for 200 if the response is marked as stale (RFC 9110 §15.3.4).
const STALE: u16 = 203;

/// An attempt that got no response.
struct AttemptError {
    reason: String,
    sent: bool,
}

impl Client {
    /// Creates a client with the given response timeout.
    ///
    /// # Errors
    /// A CA certificate is invalid.
    pub fn new(access: Access, timeout: Duration) -> Result<Self, Failure> {
        Ok(Self {
            agent: agent(&access, timeout)?,
            nodes: Arc::new(RwLock::new(access.endpoints.clone())),
            access: Arc::new(access),
            attached: Arc::new(AtomicUsize::new(0)),
            reason: None,
            reads_locally: false,
            stale_source: Arc::default(),
            read_timeout: None,
        })
    }

    /// Creates a client for the same nodes, with its own timeout and its own attached node.
    pub fn fork(&self, timeout: Duration) -> Result<Self, Failure> {
        Ok(Self {
            agent: agent(&self.access, timeout)?,
            nodes: Arc::clone(&self.nodes),
            access: Arc::clone(&self.access),
            attached: Arc::new(AtomicUsize::new(self.attached())),
            reason: self.reason.clone(),
            reads_locally: false,
            stale_source: Arc::clone(&self.stale_source),
            read_timeout: None,
        })
    }

    pub fn with_read_timeout(self, timeout: Duration) -> Self {
        let read_timeout = Some(timeout);
        Self { read_timeout, ..self }
    }

    /// For live views, which are refreshed so often that a read need not be linearizable.
    pub fn with_local_reads(self) -> Self {
        Self { reads_locally: true, ..self }
    }

    /// A node that answered without quorum, when no node with quorum did.
    pub fn stale_source(&self) -> Option<&Endpoint> {
        self.stale_source.get()
    }

    /// Sets the audit reason sent with writes.
    pub fn with_reason(self, reason: Option<&str>) -> Self {
        let reason = reason.map(ops::percent_encode);
        Self { reason, ..self }
    }

    /// Addresses and credentials of the nodes.
    pub fn access(&self) -> &Access {
        &self.access
    }

    /// Index of the node that is tried first.
    pub fn attached(&self) -> usize {
        self.attached.load(Ordering::Relaxed)
    }

    /// Makes node `index` the first to be tried.
    pub fn attach(&self, index: usize) {
        self.attached.store(index, Ordering::Relaxed);
    }

    /// All known nodes, in index order.
    pub fn nodes(&self) -> Vec<Endpoint> {
        let nodes = self.nodes.read();
        nodes.unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The node at this index, wrapping around.
    pub fn endpoint(&self, index: usize) -> Endpoint {
        let mut nodes = self.nodes();
        let index = index % nodes.len();
        nodes.swap_remove(index)
    }

    /// Adds discovered nodes. TLS nodes are skipped if there is no CA to verify them.
    pub fn add_nodes(&self, discovered: impl IntoIterator<Item = Endpoint>) {
        let nodes = self.nodes.write();
        let mut nodes = nodes.unwrap_or_else(PoisonError::into_inner);
        let has_ca = !self.access.roots.is_empty();
        for node in discovered {
            let is_usable = !node.tls || has_ca;
            if is_usable && nodes.len() < limits::ENDPOINTS_MAX && !nodes.contains(&node) {
                nodes.push(node);
            }
        }
    }

    /// The first node not in `failed`, preferring configured to discovered ones. `None` if all have failed.
    pub fn next_untried(&self, failed: &[usize]) -> Option<usize> {
        (0..self.nodes().len()).find(|index| !failed.contains(index))
    }

    /// The nodes with their indexes: the attached one, then configured ones, then discovered ones.
    fn failover_order(&self) -> Vec<(usize, Endpoint)> {
        let attached = self.attached();
        let mut nodes: Vec<_> = self.nodes().into_iter().enumerate().collect();
        nodes.sort_by_key(|(index, _)| *index != attached);
        nodes
    }

    /// Whether `endpoint` serves `path` and accepts the token.
    pub fn is_served(&self, endpoint: &Endpoint, path: &str) -> bool {
        let response = self.attempt(endpoint, "GET", path, None, None);
        matches!(response, Ok((200 | STALE, _)))
    }

    /// Sends a GET to a path saved from [`Request::target`].
    pub fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, Failure> {
        self.request("GET", path, None::<&()>)
    }

    /// Reads `path` from one node only.
    pub fn get_from<T: DeserializeOwned>(&self, index: usize, path: &str) -> Result<T, Failure> {
        let endpoint = self.endpoint(index);
        match self.attempt(&endpoint, "GET", path, None, None) {
            Ok((status, text)) => parse_response(&endpoint, status, &text),
            Err(error) => Err(Failure::NoNode { tried: format!("{endpoint} {}", error.reason) }),
        }
    }

    /// Sends a request without a body.
    pub fn call<R: DeserializeOwned>(&self, request: Request<R>) -> Result<R, Failure> {
        self.send(request.cast(), &serde_json::json!({}))
    }

    /// Sends a request with its body.
    pub fn send<R: DeserializeOwned, B: Serialize>(&self, request: Request<R, B>, body: &B) -> Result<R, Failure> {
        self.request(request.method(), request.target(), Some(body))
    }

    /// Sends a command with a newly generated ID.
    ///
    /// # Errors
    /// Any [`Failure`] of a request.
    pub fn command(&self, action: strowger_api::Action) -> Result<Value, Failure> {
        let id = crate::cli::command_id();
        self.send(ops::command().json(), &strowger_api::Command { id, action })
    }

    /// Like [`Client::call`], but also returns the raw JSON, so that fields missing from `R` can still be printed.
    pub fn call_with_json<R: DeserializeOwned>(&self, request: Request<R>) -> Result<(R, Value), Failure> {
        let json = self.call(request.json())?;
        Ok((self.decode(&json)?, json))
    }

    /// Decodes a response that was kept as JSON.
    pub fn decode<R: DeserializeOwned>(&self, json: &Value) -> Result<R, Failure> {
        serde_json::from_value(json.clone()).map_err(|error| Failure::InvalidResponse {
            url: self.endpoint(self.attached()).to_string(),
            why: error.to_string(),
        })
    }

    /// Streams the response for `path` into `file`, from the first node that responds. Returns the duration of damaged
    /// audio in ms.
    ///
    /// # Errors
    /// Any [`Failure`] of a request; [`Failure::NoResponse`] if the response is incomplete.
    pub fn download(&self, path: &str, file: &mut impl io::Write) -> Result<u64, Failure> {
        let damaged_ms = self.download_with_header(path, file, strowger_api::DAMAGED_MS_HEADER)?;
        Ok(damaged_ms.and_then(|ms| ms.parse().ok()).unwrap_or(0))
    }

    /// Like [`Client::download`], and returns the value of a response header.
    pub fn download_with_header(
        &self,
        path: &str,
        file: &mut impl io::Write,
        header: &str,
    ) -> Result<Option<String>, Failure> {
        let mut tried = Vec::new();
        let mut unavailable = None;
        for (_, endpoint) in self.failover_order() {
            let mut request = self.agent.get(&endpoint.url(path));
            if let Some(token) = &self.access.token {
                request = request.header("Authorization", token.header());
            }
            let mut response = match request.call() {
                Ok(response) => response,
                Err(error) => {
                    tried.push(format!("{endpoint} {}", classify_error(&error).reason));
                    continue;
                }
            };
            let status = response.status().as_u16();
            if !(200..300).contains(&status) {
                let text = response.body_mut().read_to_string().unwrap_or_default();
                let failure = failure_from_response(&endpoint, status, &text);
                if status != 503 {
                    return Err(failure);
                }
                unavailable.get_or_insert(failure);
                continue;
            }
            let copied = io::copy(&mut response.body_mut().as_reader(), file);
            let value = response.headers().get(header).and_then(|value| value.to_str().ok());
            return copied.map(|_| value.map(str::to_owned)).map_err(|error| Failure::NoResponse {
                url: endpoint.to_string(),
                why: format!("incomplete response: {error}"),
            });
        }
        Err(unavailable.unwrap_or(Failure::NoNode { tried: tried.join(", ") }))
    }

    /// Posts a file as the raw request body.
    pub fn upload(&self, request: Request<Value, ops::FileBody>, file: &[u8]) -> Result<Value, Failure> {
        self.request(request.method(), request.target(), Some(&RawFile(file)))
    }

    /// Sends a request given its method and path. GET and DELETE ignore the body.
    pub fn request<T: DeserializeOwned>(
        &self,
        method: &str,
        path: &str,
        body: Option<&impl Payload>,
    ) -> Result<T, Failure> {
        let body = body.map(|body| body as &dyn Payload);
        let (endpoint, status, text) = self.send_with_failover(method, path, body)?;
        parse_response(&endpoint, status, &text)
    }

    /// Sends with failover; returns the responding node, status and body. Not generic, so that it is compiled once.
    fn send_with_failover(
        &self,
        method: &str,
        path: &str,
        body: Option<&dyn Payload>,
    ) -> Result<(Endpoint, u16, String), Failure> {
        let mut tried = Vec::new();
        let (mut unavailable, mut stale) = (None, None);
        let (key, started) = ((method != "GET").then(retry::new_key), Instant::now());
        let send = |endpoint: &Endpoint| self.attempt(endpoint, method, path, body, key.as_deref());
        for (index, endpoint) in self.failover_order() {
            let outcome = send(&endpoint);
            if key.is_some()
                && matches!(outcome, Ok((504, _)) | Err(AttemptError { sent: true, .. }))
                && let Some(response) = self.retry(index, started, &send)
            {
                return Ok(response);
            }
            match outcome {
                Ok((503, text)) => {
                    unavailable = unavailable.or(Some(failure_from_response(&endpoint, 503, &text)));
                }
                Ok((STALE, text)) if !self.reads_locally => stale = stale.or(Some((endpoint, text))),
                Ok((status, text)) => {
                    self.attach(index);
                    return Ok((endpoint, status, text));
                }
                Err(error) if error.sent && method != "GET" => {
                    return Err(Failure::NoResponse { url: endpoint.to_string(), why: error.reason });
                }
                Err(error) => tried.push(format!("{endpoint} {}", error.reason)),
            }
        }
        if let Some((endpoint, text)) = stale {
            self.stale_source.get_or_init(|| endpoint.clone());
            return Ok((endpoint, STALE, text));
        }
        Err(unavailable.unwrap_or(Failure::NoNode { tried: tried.join(", ") }))
    }

    fn attempt(
        &self,
        endpoint: &Endpoint,
        method: &str,
        path: &str,
        body: Option<&dyn Payload>,
        key: Option<&str>,
    ) -> Result<(u16, String), AttemptError> {
        let url = endpoint.url(path);
        let bearer = self.access.token.as_ref().map(Token::header);
        let reason = self.reason.clone().filter(|_| method != "GET");
        let headers = [
            ("Authorization", bearer),
            (strowger_api::REASON_HEADER, reason),
            (strowger_api::IDEMPOTENCY_KEY_HEADER, key.map(str::to_owned)),
            ("Prefer", self.reads_locally.then(|| strowger_api::PREFER_LOCAL_READ.to_owned())),
        ];
        let headers = headers.into_iter().filter_map(|(name, value)| Some((name, value?)));
        let response = match body.filter(|_| !matches!(method, "GET" | "DELETE")) {
            None => {
                let mut request = match method {
                    "DELETE" => self.agent.delete(&url),
                    _ => self.agent.get(&url),
                };
                for (name, value) in headers {
                    request = request.header(name, value);
                }
                if self.read_timeout.is_some() {
                    request = request.config().timeout_global(self.read_timeout).build();
                }
                request.call()
            }
            Some(body) => {
                let mut request = match method {
                    "PUT" => self.agent.put(&url),
                    "PATCH" => self.agent.patch(&url),
                    _ => self.agent.post(&url),
                };
                for (name, value) in headers {
                    request = request.header(name, value);
                }
                let (media_type, bytes) =
                    body.encode().map_err(|error| AttemptError { reason: error.to_string(), sent: false })?;
                if bytes.len() > limits::EXPECT_CONTINUE_BYTES {
                    request = request.header("Expect", "100-continue");
                }
                request.header("Content-Type", media_type).send(bytes)
            }
        };
        let mut response = response.map_err(|error| classify_error(&error))?;
        let status = match response.status().as_u16() {
            200 if response.headers().contains_key(strowger_api::STALE_HEADER) => STALE,
            status => status,
        };
        let text = response
            .body_mut()
            .with_config()
            .limit(limits::RESPONSE_BYTES_MAX)
            .read_to_string()
            .map_err(|error| AttemptError { reason: error.to_string(), sent: true })?;
        Ok((status, text))
    }
}

/// A request body with its media type.
pub trait Payload {
    fn encode(&self) -> serde_json::Result<(&'static str, Vec<u8>)>;
}

impl<T: Serialize> Payload for T {
    fn encode(&self) -> serde_json::Result<(&'static str, Vec<u8>)> {
        Ok(("application/json", serde_json::to_vec(self)?))
    }
}

struct RawFile<'a>(&'a [u8]);

impl Payload for RawFile<'_> {
    fn encode(&self) -> serde_json::Result<(&'static str, Vec<u8>)> {
        Ok(("application/octet-stream", self.0.to_vec()))
    }
}

/// Builds the HTTP agent.
fn agent(access: &Access, timeout: Duration) -> Result<ureq::Agent, Failure> {
    let tls = if access.roots.is_empty() { None } else { Some(access.tls()?) };
    let config = ureq::Agent::config_builder()
        .http_status_as_error(false)
        .proxy(None)
        .max_redirects(0)
        .timeout_connect(Some(limits::CONNECT_TIMEOUT))
        .timeout_global(Some(timeout))
        .user_agent(concat!("strowger/", env!("CARGO_PKG_VERSION")))
        .build();
    let connector = TaggingConnector(TcpConnector::default().chain(TlsLayer(tls)));
    let resolver = DefaultResolver::default();
    Ok(ureq::Agent::with_parts(config, connector, resolver))
}

/// Wraps a connector and tags its errors as connect errors, which guarantee that the request was never sent. The I/O
/// error kind alone cannot show this: a host can also become unreachable after executing the request.
#[derive(Debug)]
struct TaggingConnector<C>(C);

impl<In: Transport, C: Connector<In>> Connector<In> for TaggingConnector<C> {
    type Out = C::Out;

    fn connect(&self, details: &ConnectionDetails<'_>, chained: Option<In>) -> Result<Option<Self::Out>, ureq::Error> {
        let connected = self.0.connect(details, chained);
        connected.map_err(|error| match error {
            ureq::Error::Io(error) => ureq::Error::Other(Box::new(error)),
            other => other,
        })
    }
}

fn classify_error(error: &ureq::Error) -> AttemptError {
    use ureq::Timeout;
    let connect_error = match error {
        // See `TaggingConnector`.
        ureq::Error::Other(inner) => inner.downcast_ref::<io::Error>(),
        _ => None,
    };
    let sent = match error {
        ureq::Error::ConnectionFailed | ureq::Error::HostNotFound => false,
        ureq::Error::Timeout(Timeout::Connect | Timeout::Resolve) => false,
        ureq::Error::Rustls(_) | ureq::Error::BadUri(_) => false,
        _ => connect_error.is_none(),
    };
    let io_error = match error {
        ureq::Error::Io(error) => Some(error),
        _ => connect_error,
    };
    let reason = match (error, io_error) {
        (ureq::Error::Timeout(Timeout::Connect), _) => "timed out connecting".to_owned(),
        (ureq::Error::Timeout(_), _) => "timed out waiting for a response".to_owned(),
        (_, Some(error)) if error.kind() == io::ErrorKind::ConnectionRefused => "refused the connection".to_owned(),
        (_, Some(error)) => match error.get_ref().and_then(|inner| inner.downcast_ref()) {
            // The message from our own certificate verifier.
            Some(rustls::Error::General(reason)) => reason.clone(),
            _ => error.to_string(),
        },
        (other, None) => other.to_string(),
    };
    AttemptError { reason, sent }
}

/// Decodes a successful response, or maps its status to a failure.
fn parse_response<T: DeserializeOwned>(endpoint: &Endpoint, status: u16, text: &str) -> Result<T, Failure> {
    if (200..300).contains(&status) {
        return serde_json::from_str(text)
            .map_err(|error| Failure::InvalidResponse { url: endpoint.to_string(), why: error.to_string() });
    }
    Err(failure_from_response(endpoint, status, text))
}

pub fn failure_from_response(endpoint: &Endpoint, status: u16, text: &str) -> Failure {
    let exit = match status {
        404 => Exit::NotFound,
        503 | 504 | 408 => Exit::Unreachable,
        _ => Exit::Refused,
    };
    let problem = match serde_json::from_str::<ErrorBody>(text) {
        Ok(body) => body.error,
        Err(_) => Problem {
            code: "SW0911".to_owned(),
            what: format!("{endpoint} returned HTTP {status} without error details"),
            location: None,
            next: Some(advice(status).to_owned()),
        },
    };
    Failure::Api { exit, status: Some(status), problem }
}

fn advice(status: u16) -> &'static str {
    match status {
        401 | 403 => "pass a token with --token-file",
        404 => "check the name or ID with the list command",
        503 | 504 => "retry when the cluster has quorum",
        _ => "check the node's log",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_path_and_query_are_percent_encoded() {
        let request = ops::customer_show("../a b/東_1").params(&[("after", Some("a&b".to_owned())), ("limit", None)]);
        assert_eq!(request.param("limit", 5).target(), "/v1/customers/..%2Fa%20b%2F%E6%9D%B1_1?after=a%26b&limit=5");
    }

    #[test]
    fn only_connect_errors_count_as_unsent() {
        let unreachable_host = || io::Error::from(io::ErrorKind::HostUnreachable);
        let before = classify_error(&ureq::Error::Other(Box::new(unreachable_host())));
        let after = classify_error(&ureq::Error::Io(unreachable_host()));
        assert_eq!((before.sent, after.sent), (false, true));
        assert_eq!(before.reason, after.reason);
    }

    #[test]
    fn http_statuses_map_to_exit_codes() {
        let endpoint = Endpoint::parse("http://127.0.0.1:1").expect("valid URL");
        for (status, exit) in [
            (400, Exit::Refused),
            (401, Exit::Refused),
            (404, Exit::NotFound),
            (409, Exit::Refused),
            (500, Exit::Refused),
            (503, Exit::Unreachable),
            (504, Exit::Unreachable),
        ] {
            let failure = parse_response::<Value>(&endpoint, status, "no json").expect_err("a failure");
            assert_eq!(failure.exit(), exit, "{status}");
            assert_eq!(failure.problem().code, "SW0911");
        }
        assert!(matches!(parse_response::<Value>(&endpoint, 200, "<html>"), Err(Failure::InvalidResponse { .. })));
    }
}

//! A black-box client for the HTTP and WebSocket API.

use std::net::TcpStream;
use std::time::Duration;

use serde_json::Value;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::stream::MaybeTlsStream;
use tokio_tungstenite::tungstenite::{Error as SocketError, Message, WebSocket};
use ureq::tls::{Certificate, RootCerts, TlsConfig};

use crate::poll::DEADLINE;

/// Long enough to generate a report on a busy machine, and short enough to leave time for a retry before [`DEADLINE`].
const REQUEST_TIMEOUT: Duration = Duration::from_secs(DEADLINE.as_secs() / 2);
/// The timeout of a connection attempt or health check, which tests use to skip a frozen or vanished node.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// An API client for one node.
#[derive(Clone)]
pub struct Api {
    base: String,
    token: String,
    agent: ureq::Agent,
}

/// The status and the body of a response, parsed if it is JSON.
#[derive(Debug)]
pub struct ApiResponse {
    /// The HTTP status.
    pub status: u16,
    /// The body as sent.
    pub text: String,
    /// The body as JSON; null where it is not JSON.
    pub json: Value,
}

impl Api {
    /// A client for `base` (`http://127.0.0.1:8080`) with a bearer token.
    pub fn new(base: &str, token: &str) -> Self {
        Self::with_timeout(base, token, REQUEST_TIMEOUT)
    }

    /// As [`Self::new`], with a custom request timeout.
    pub fn with_timeout(base: &str, token: &str, timeout: Duration) -> Self {
        Self::with_tls(base, token, timeout, TlsConfig::default())
    }

    /// An HTTPS client that trusts this CA.
    pub fn with_ca(base: &str, token: &str, ca_pem: &[u8]) -> Self {
        let ca = Certificate::from_pem(ca_pem).expect("a PEM certificate");
        let tls = TlsConfig::builder().root_certs(RootCerts::new_with_certs(&[ca]));
        let provider = strowger_types::tls_provider!();
        Self::with_tls(base, token, REQUEST_TIMEOUT, tls.unversioned_rustls_crypto_provider(provider.into()).build())
    }

    fn with_tls(base: &str, token: &str, timeout: Duration, tls: TlsConfig) -> Self {
        let agent = ureq::Agent::config_builder()
            .tls_config(tls)
            .timeout_global(Some(timeout))
            .timeout_connect(Some(PROBE_TIMEOUT))
            .http_status_as_error(false)
            .build()
            .into();
        Self { base: base.trim_end_matches('/').to_owned(), token: token.to_owned(), agent }
    }

    /// The URL given to [`Api::new`].
    pub fn base(&self) -> &str {
        &self.base
    }

    /// A clone with another token.
    pub fn with_token(&self, token: &str) -> Self {
        Self { token: token.to_owned(), ..self.clone() }
    }

    /// A clone with its own connection pool.
    pub fn with_own_connections(&self) -> Self {
        Self::new(&self.base, &self.token)
    }

    /// `GET path`.
    ///
    /// # Errors
    /// The transport's error if there was no response.
    pub fn get(&self, path: &str) -> Result<ApiResponse, String> {
        let mut request = self.agent.get(format!("{}{path}", self.base));
        if path.starts_with("/health/") {
            request = request.config().timeout_global(Some(PROBE_TIMEOUT)).build();
        }
        let bearer = format!("Bearer {}", self.token);
        read_response(request.header("authorization", bearer).call())
    }

    /// As [`Self::get`], but from the node's own state, which may miss the latest writes.
    ///
    /// # Errors
    /// The transport's error if there was no response.
    pub fn get_local(&self, path: &str) -> Result<ApiResponse, String> {
        let request = self.agent.get(format!("{}{path}", self.base)).header("prefer", "local-read");
        read_response(request.header("authorization", format!("Bearer {}", self.token)).call())
    }

    /// The body of `GET path`, which may be binary.
    ///
    /// # Errors
    /// The transport's error, or the body if the status is not 200.
    pub fn download(&self, path: &str) -> Result<Vec<u8>, String> {
        let request = self.agent.get(format!("{}{path}", self.base));
        let response = request.header("authorization", format!("Bearer {}", self.token)).call();
        let mut response = response.map_err(|error| error.to_string())?;
        let body = response.body_mut().read_to_vec().map_err(|error| error.to_string())?;
        match response.status().as_u16() {
            200 => Ok(body),
            _ => Err(String::from_utf8_lossy(&body).into_owned()),
        }
    }

    /// `POST path` with a JSON body.
    ///
    /// # Errors
    /// The transport's error if there was no response.
    pub fn post(&self, path: &str, body: &Value) -> Result<ApiResponse, String> {
        let response = self
            .agent
            .post(format!("{}{path}", self.base))
            .header("authorization", format!("Bearer {}", self.token))
            .send_json(body);
        read_response(response)
    }

    /// [`Api::post`] with an `Idempotency-Key`.
    ///
    /// # Errors
    /// The transport's error if there was no response.
    pub fn post_with_key(&self, path: &str, key: &str, body: &Value) -> Result<ApiResponse, String> {
        let request =
            self.agent.post(format!("{}{path}", self.base)).header("authorization", format!("Bearer {}", self.token));
        read_response(request.header("idempotency-key", key).send_json(body))
    }

    /// `PUT path` with a JSON body.
    ///
    /// # Errors
    /// The transport's error if there was no response.
    pub fn put(&self, path: &str, body: &Value) -> Result<ApiResponse, String> {
        let request = self.agent.put(format!("{}{path}", self.base));
        read_response(request.header("authorization", format!("Bearer {}", self.token)).send_json(body))
    }

    /// `DELETE path`.
    ///
    /// # Errors
    /// The transport's error if there was no response.
    pub fn delete(&self, path: &str) -> Result<ApiResponse, String> {
        let response = self
            .agent
            .delete(format!("{}{path}", self.base))
            .header("authorization", format!("Bearer {}", self.token))
            .call();
        read_response(response)
    }

    /// A list such as `/v1/calls`; `None` if the node does not answer with a list.
    pub fn list(&self, path: &str) -> Option<Vec<Value>> {
        let response = self.get(path).ok().filter(|response| response.status == 200)?;
        match response.json {
            Value::Array(rows) => Some(rows),
            _ => None,
        }
    }

    /// All call detail records, read page by page.
    pub fn cdrs(&self) -> Option<Vec<Value>> {
        let mut rows: Vec<Value> = Vec::new();
        loop {
            let after = rows.last().and_then(|row| row["cursor"].as_str());
            let path = match after {
                Some(cursor) => format!("/v1/cdrs?limit=500&after={cursor}"),
                None => "/v1/cdrs?limit=500".to_owned(),
            };
            let page = self.list(&path)?;
            if page.is_empty() {
                return Some(rows);
            }
            rows.extend(page);
        }
    }

    /// The sum of a metric's samples that have all of `labels`.
    pub fn metric(&self, name: &str, labels: &[(&str, &str)]) -> Option<f64> {
        let text = self.get("/metrics").ok().filter(|response| response.status == 200)?.text;
        let expected: Vec<String> = labels.iter().map(|(key, value)| format!("{key}=\"{value}\"")).collect();
        let samples: Vec<f64> = text
            .lines()
            .filter(|line| !line.starts_with('#'))
            .filter_map(|line| {
                let (series, value) = line.rsplit_once(' ')?;
                let (metric, rest) = series.split_once('{').unwrap_or((series, ""));
                let matches = metric == name && expected.iter().all(|label| rest.contains(label));
                matches.then(|| value.parse().ok())?
            })
            .collect();
        (!samples.is_empty()).then(|| samples.iter().sum())
    }

    /// Opens the event stream from a cursor (empty: from now).
    ///
    /// # Errors
    /// The transport's error if the stream cannot be opened.
    pub fn events(&self, from: &str) -> Result<Events, String> {
        let url = format!("{}/v1/events?from={from}", self.base.replacen("http", "ws", 1));
        let mut request = url.into_client_request().map_err(|error| error.to_string())?;
        let value = format!("Bearer {}", self.token);
        let value = value.parse().map_err(|_| "the token is not a valid header value".to_owned())?;
        request.headers_mut().insert("authorization", value);
        let (socket, _) = tokio_tungstenite::tungstenite::connect(request).map_err(|error| error.to_string())?;
        if let MaybeTlsStream::Plain(stream) = socket.get_ref() {
            let timeout = Some(Duration::from_millis(200));
            stream.set_read_timeout(timeout).map_err(|error| error.to_string())?;
        }
        Ok(Events { socket })
    }
}

fn read_response(response: Result<ureq::http::Response<ureq::Body>, ureq::Error>) -> Result<ApiResponse, String> {
    let mut response = response.map_err(|error| error.to_string())?;
    let status = response.status().as_u16();
    let text = response.body_mut().read_to_string().map_err(|error| error.to_string())?;
    let json = serde_json::from_str(&text).unwrap_or(Value::Null);
    Ok(ApiResponse { status, text, json })
}

/// An open event stream.
pub struct Events {
    socket: WebSocket<MaybeTlsStream<TcpStream>>,
}

impl Events {
    /// The next event, or `None` after about 200 ms without one.
    ///
    /// # Errors
    /// The transport's error after the stream has ended.
    pub fn poll(&mut self) -> Result<Option<Value>, String> {
        loop {
            match self.socket.read() {
                Ok(Message::Text(text)) => {
                    return serde_json::from_str(&text).map(Some).map_err(|e| e.to_string());
                }
                Ok(Message::Close(_)) => return Err("closed".to_owned()),
                Ok(_) => {}
                Err(SocketError::Io(error))
                    if matches!(error.kind(), std::io::ErrorKind::WouldBlock | std::io::ErrorKind::TimedOut) =>
                {
                    return Ok(None);
                }
                Err(error) => return Err(error.to_string()),
            }
        }
    }
}

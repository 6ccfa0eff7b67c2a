//! The API client of the demo, for its own nodes on loopback.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::de::DeserializeOwned;
use strowger_api::{ErrorBody, Problem};

use crate::limits::REQUEST_TIMEOUT;

/// Maximum response size. A larger response is an error.
const RESPONSE_BYTES_MAX: u64 = 16 << 20;

#[derive(Clone, Debug)]
pub(super) struct DemoClient {
    address: SocketAddr,
    token_file: PathBuf,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum DemoClientError {
    #[error("{0} is unreachable: {1}")]
    Unreachable(SocketAddr, String),
    #[error("{}: {}", .1.code, .1.what)]
    Refused(u16, Problem),
    /// Some rows of an import were rejected.
    #[error("{1} rows of {0} were rejected")]
    Incomplete(String, u64),
    /// The response is not in the API's format.
    #[error("unexpected response from {0}: {1}")]
    UnexpectedResponse(SocketAddr, String),
}

impl DemoClient {
    /// A client for the API at `address`. The admin token file is read on each request, because the node rewrites it
    /// when the token is renewed.
    pub(super) fn new(address: SocketAddr, token_file: &Path) -> Self {
        Self { address, token_file: token_file.to_owned() }
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    pub(super) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, DemoClientError> {
        let response = self.request("GET", path, Vec::new(), Duration::from_secs(5)).await?;
        self.decode(response)
    }

    pub(super) async fn responds_ok(&self, path: &str) -> bool {
        let response = self.request("GET", path, Vec::new(), Duration::from_secs(2)).await;
        response.is_ok_and(|(status, _)| status == 200)
    }

    pub(super) async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl serde::Serialize,
    ) -> Result<T, DemoClientError> {
        self.send("POST", path, body, REQUEST_TIMEOUT).await
    }

    pub(super) async fn send<T: DeserializeOwned>(
        &self,
        method: &str,
        path: &str,
        body: &impl serde::Serialize,
        timeout: Duration,
    ) -> Result<T, DemoClientError> {
        let body = serde_json::to_vec(body)
            .map_err(|error| DemoClientError::UnexpectedResponse(self.address, error.to_string()))?;
        let response = self.request(method, path, body, timeout).await?;
        self.decode(response)
    }

    pub(super) async fn upload<T: DeserializeOwned>(&self, path: &str, file: &[u8]) -> Result<T, DemoClientError> {
        let response = self.request("POST", path, file.to_vec(), REQUEST_TIMEOUT).await?;
        self.decode(response)
    }

    async fn request(
        &self,
        method: &str,
        path: &str,
        body: Vec<u8>,
        timeout: Duration,
    ) -> Result<(u16, Vec<u8>), DemoClientError> {
        // A node creates the file during its first start, possibly after it has begun to listen.
        let token = std::fs::read_to_string(&self.token_file).unwrap_or_default();
        if token.trim().is_empty() && path.starts_with("/v1/") {
            let reason = format!("{} has no token yet", self.token_file.display());
            return Err(DemoClientError::Unreachable(self.address, reason));
        }
        let request = ureq::http::Request::builder()
            .method(method)
            .uri(self.url() + path)
            .header("Authorization", format!("Bearer {}", token.trim()))
            .header("Content-Type", "application/json")
            .body(body);
        let round_trip = move || -> Result<(u16, Vec<u8>), ureq::Error> {
            let agent = strowger_platform::http_client::agent(&[]);
            let mut response = agent.run(agent.configure_request(request?).timeout_global(Some(timeout)).build())?;
            let body = response.body_mut().with_config().limit(RESPONSE_BYTES_MAX).read_to_vec()?;
            Ok((response.status().as_u16(), body))
        };
        let response = strowger_supervisor::blocking(round_trip).await;
        response.map_err(|error| DemoClientError::Unreachable(self.address, error.to_string()))
    }

    fn decode<T: DeserializeOwned>(&self, (status, body): (u16, Vec<u8>)) -> Result<T, DemoClientError> {
        let unexpected = |reason: String| DemoClientError::UnexpectedResponse(self.address, reason);
        if (200..300).contains(&status) {
            return serde_json::from_slice(&body).map_err(|error| unexpected(error.to_string()));
        }
        match serde_json::from_slice::<ErrorBody>(&body) {
            Ok(body) => Err(DemoClientError::Refused(status, body.error)),
            Err(_) => Err(unexpected(format!("status {status}"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn api_error_preserves_its_code() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("bind");
        let address = listener.local_addr().expect("bound");
        let server = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.expect("accept");
            let mut request = vec![0; 4_096];
            let length = stream.read(&mut request).await.expect("read");
            let body = r#"{"error":{"code":"SW0604","what":"no","where":null,"next":null}}"#;
            let response = format!("HTTP/1.1 409 Conflict\r\nContent-Length: {}\r\n\r\n{body}", body.len());
            stream.write_all(response.as_bytes()).await.expect("write");
            request.truncate(length);
            String::from_utf8(request).expect("text")
        });
        let dir = tempfile::tempdir().expect("temp dir");
        let file = dir.path().join("admin.token");
        std::fs::write(&file, "secret\n").expect("written");
        let api = DemoClient::new(address, &file);
        let result = api.get::<serde_json::Value>("/v1/nodes").await;
        assert!(matches!(result, Err(DemoClientError::Refused(409, problem)) if problem.code == "SW0604"));
        let request = server.await.expect("served");
        assert!(request.starts_with("GET /v1/nodes HTTP/1.1\r\n"), "{request}");
        assert!(request.contains("authorization: Bearer secret\r\n"));
    }
}

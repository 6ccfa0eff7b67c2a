//! Opens a WebSocket with the proxy, trust store and credentials of the outbound HTTP client. It follows no redirects.

use std::sync::Arc;
use std::time::Duration;

use rustls_pki_types::ServerName;
use strowger_model::site::StreamSpec;
use strowger_platform::http_client::{Credential, TIMED_OUT, oauth, parse_ca_certificates, proxy, tls_config};
use strowger_supervisor::task;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::{HeaderName, Response};
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::{WebSocketStream, client_async_with_config, tungstenite};

use super::{Stream, protocol, with_server_text};

/// The size of the read buffer, and the maximum length of a proxy's response.
const BUFFER_BYTES: usize = 8_192;

pub(super) trait Transport: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Transport for T {}

pub(super) type Socket = WebSocketStream<Box<dyn Transport>>;
type Error = Box<dyn std::error::Error>;

/// Connects within the stream's timeout. The error message contains neither the URL nor any secret.
pub(super) async fn dial(stream: &Stream) -> Result<Socket, String> {
    let credential = Credential {
        cluster: stream.shared.cluster.clone(),
        state: stream.shared.state.clone(),
        vault: Arc::clone(&stream.shared.vault),
        tenant: stream.tenant.clone(),
        integration: stream.integration.clone(),
    };
    let spec = stream.spec.clone();
    let deadline = Instant::now() + Duration::from_millis(spec.timeout_ms);
    // OAuth and proxy selection block, and a TLS handshake would delay the audio of other streams.
    let dialling = task::spawn_blocking(move || {
        credential.authorize(&spec.url, |header| {
            let result = Handle::current().block_on(timeout_at(deadline, handshake(&spec, header)));
            result.map_err(|_| TIMED_OUT)?.map_err(|reason| reason.to_string())
        })
    });
    let joined = timeout_at(deadline, dialling).await.map_err(|_| TIMED_OUT)?;
    let (head, socket) = joined.map_err(|reason| reason.to_string())??.into_parts();
    socket.map_err(|body| with_server_text(format!("HTTP {}", head.status), &String::from_utf8_lossy(&body)))
}

/// Performs the WebSocket handshake. The response's body is the socket on success, or the server's error body on
/// rejection.
async fn handshake(
    spec: &StreamSpec,
    header: Option<(&str, &str)>,
) -> Result<Response<Result<Socket, Vec<u8>>>, Error> {
    let mut request = spec.url.as_str().into_client_request()?;
    let agent = format!("Strowger/{}", strowger_platform::VERSION);
    for (name, value) in header.into_iter().chain([("User-Agent", agent.as_str())]) {
        request.headers_mut().insert(name.parse::<HeaderName>()?, value.parse()?);
    }
    let uri = request.uri();
    let is_secure = uri.scheme_str() == Some("wss");
    let host = uri.host().unwrap_or_default();
    let port = uri.port_u16().unwrap_or(if is_secure { 443 } else { 80 });
    let mut transport = match proxy::for_websocket(&spec.url) {
        None => tcp(host, port).await?,
        Some(proxy) => {
            let mut transport =
                tcp(proxy.host(), proxy.port()).await.map_err(|reason| format!("{reason} (via the proxy)"))?;
            if proxy.uri().scheme_str() == Some("https") {
                transport = tls(transport, proxy.host(), None).await?;
            }
            let login = proxy.username().map(|user| oauth::basic_auth(user, proxy.password().unwrap_or_default()));
            tunnel(transport, &format!("{host}:{port}"), login).await?
        }
    };
    if is_secure {
        transport = tls(transport, host, spec.ca_certs.as_deref()).await?;
    }
    let config = WebSocketConfig::default()
        .read_buffer_size(BUFFER_BYTES)
        .max_frame_size(Some(protocol::MESSAGE_BYTES))
        .max_message_size(Some(protocol::MESSAGE_BYTES));
    match client_async_with_config(request, transport, Some(config)).await {
        Ok((socket, response)) => Ok(response.map(|_| Ok(socket))),
        Err(tungstenite::Error::Http(response)) => Ok((*response).map(|body| Err(body.unwrap_or_default()))),
        Err(reason) => Err(reason.into()),
    }
}

async fn tcp(host: &str, port: u16) -> Result<Box<dyn Transport>, Error> {
    let socket = TcpStream::connect(format!("{host}:{port}")).await?;
    socket.set_nodelay(true)?;
    Ok(Box::new(socket))
}

async fn tls(transport: Box<dyn Transport>, host: &str, pem: Option<&str>) -> Result<Box<dyn Transport>, Error> {
    let config = tls_config(&parse_ca_certificates(pem.unwrap_or_default())?)?;
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned())?;
    Ok(Box::new(TlsConnector::from(Arc::new(config)).connect(name, transport).await?))
}

/// HTTP CONNECT (RFC 9110 §9.3.6).
async fn tunnel(
    mut proxy: Box<dyn Transport>,
    target: &str,
    login: Option<String>,
) -> Result<Box<dyn Transport>, Error> {
    let login = login.map(|login| format!("Proxy-Authorization: {login}\r\n")).unwrap_or_default();
    let request = format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n{login}\r\n");
    proxy.write_all(request.as_bytes()).await?;
    proxy.flush().await?;
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") && head.len() < BUFFER_BYTES {
        head.push(char::from(proxy.read_u8().await?));
    }
    match head.split_whitespace().nth(1).and_then(|status| status.parse::<u16>().ok()) {
        Some(200..300) => Ok(proxy),
        Some(status) => Err(format!("HTTP {status} from the proxy").into()),
        None => Err("invalid response from the proxy".into()),
    }
}

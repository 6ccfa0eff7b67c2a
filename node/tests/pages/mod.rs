//! The agent and wallboard web pages: static files, CORS and browser authentication.

use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;

use super::{Bench, EventStream, SITE, bench, text_at, upload};

impl Bench {
    /// Sends a cross-origin browser request and returns the lowercased response.
    async fn cross_origin_request(&self, head: &str) -> String {
        let text = format!(
            "{head} HTTP/1.1\r\nHost: {}\r\nOrigin: https://crm.example\r\n\
             Access-Control-Request-Method: POST\r\nConnection: close\r\n\r\n",
            self.address
        );
        let mut stream = TcpStream::connect(self.address).await.expect("connected");
        stream.write_all(text.as_bytes()).await.expect("sent");
        let mut response = String::new();
        stream.read_to_string(&mut response).await.expect("response received");
        response.to_lowercase()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_are_public_but_data_needs_token() {
    let bench = bench().await;
    let port = bench.address.port();
    for (path, kind) in [
        ("/agent", "text/html"),
        ("/portal", "text/html"),
        ("/wall", "text/html"),
        ("/page/agent.js", "text/javascript"),
        ("/page/theme.css", "text/css"),
        ("/page/jssip.js", "text/javascript"),
    ] {
        let page = bench.cross_origin_request(&format!("GET {path}")).await;
        assert!(page.starts_with("http/1.1 200"), "{path}: {page}");
        assert!(page.contains(&format!("content-type: {kind}")), "{page}");
        let policy = format!("default-src 'self'; connect-src 'self' http://127.0.0.1:{port} ");
        assert!(page.contains(&policy), "{page}");
        assert!(page.contains("frame-ancestors 'none'"), "{page}");
    }
    let missing = bench.request_as(None, "GET", "/page/secret.js", None).await;
    assert_eq!(missing.0, 404);

    let preflight = bench.cross_origin_request("OPTIONS /v1/commands").await;
    assert!(preflight.starts_with("http/1.1 204"), "{preflight}");
    assert!(preflight.contains("access-control-allow-headers: authorization"));
    let unauthenticated = bench.cross_origin_request("GET /v1/agents").await;
    assert!(unauthenticated.starts_with("http/1.1 401"), "{unauthenticated}");
    let metrics = bench.cross_origin_request("GET /metrics").await;
    assert!(!metrics.contains("access-control-allow"), "metrics are public on loopback, so they must not allow CORS");
    let nodes = bench.get("/v1/nodes/addresses").await;
    assert_eq!(nodes, json!(["127.0.0.1"]));
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn websocket_accepts_token_as_subprotocol() {
    let bench = bench().await;
    let connect = async |token: &str| {
        let url = format!("ws://{}/v1/events?from=0", bench.address);
        let mut request = url.into_client_request().expect("a request");
        let offered = format!("strowger, bearer.{token}");
        let offered = offered.parse().expect("a header");
        let headers = request.headers_mut();
        headers.insert("sec-websocket-protocol", offered);
        tokio_tungstenite::connect_async(request).await
    };
    assert!(connect("wrong").await.is_err());
    let (socket, response) = connect(&bench.token).await.expect("upgraded");
    let selected = response.headers().get("sec-websocket-protocol");
    assert_eq!(selected.expect("browsers require a selected subprotocol"), "strowger");
    let site = upload(SITE, &[], false);
    bench.request("POST", "/v1/site", Some(&site)).await;
    let event = EventStream(socket).wait_for("site.applied").await;
    assert!(!text_at(&event, "/cursor").is_empty());
    bench.context.stop.cancel();
}

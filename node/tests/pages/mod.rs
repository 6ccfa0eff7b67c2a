//! The agent and wallboard web pages: static files, CORS and browser authentication.

use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;

use super::{Bench, Reader, SITE, bench, text_at, upload};

impl Bench {
    /// Sends a cross-origin browser request and returns the lowercased response.
    async fn ask_from_page(&self, head: &str) -> String {
        let text = format!(
            "{head} HTTP/1.1\r\nHost: {}\r\nOrigin: https://crm.example\r\n\
             Access-Control-Request-Method: POST\r\nConnection: close\r\n\r\n",
            self.address
        );
        let mut stream = TcpStream::connect(self.address).await.expect("connected");
        stream.write_all(text.as_bytes()).await.expect("sent");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.expect("response received");
        answer.to_lowercase()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn browser_gets_pages_and_reaches_data_with_a_token_only() {
    let bench = bench().await;
    let port = bench.address.port();
    for (path, kind) in [
        ("/agent", "text/html"),
        ("/portal", "text/html"),
        ("/wall", "text/html"),
        ("/page/agent.js", "text/javascript"),
        ("/page/page.css", "text/css"),
        ("/page/jssip.js", "text/javascript"),
    ] {
        let page = bench.ask_from_page(&format!("GET {path}")).await;
        assert!(page.starts_with("http/1.1 200"), "{path}: {page}");
        assert!(page.contains(&format!("content-type: {kind}")), "{page}");
        let policy = format!("default-src 'self'; connect-src 'self' http://127.0.0.1:{port} ");
        assert!(page.contains(&policy), "{page}");
        assert!(page.contains("frame-ancestors 'none'"), "{page}");
    }
    let missing = bench.ask_as(None, "GET", "/page/secret.js", None).await;
    assert_eq!(missing.0, 404);

    let leave = bench.ask_from_page("OPTIONS /v1/commands").await;
    assert!(leave.starts_with("http/1.1 204"), "{leave}");
    assert!(leave.contains("access-control-allow-headers: authorization"));
    let closed = bench.ask_from_page("GET /v1/agents").await;
    assert!(closed.starts_with("http/1.1 401"), "{closed}");
    let metrics = bench.ask_from_page("GET /metrics").await;
    assert!(!metrics.contains("access-control-allow"), "metrics are public on loopback, so they must not allow CORS");
    let nodes = bench.get("/v1/nodes/addresses").await;
    assert_eq!(nodes, json!(["127.0.0.1"]));
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn browser_follows_events_with_the_token_as_a_protocol() {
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
    let (socket, answer) = connect(&bench.token).await.expect("upgraded");
    let taken = answer.headers().get("sec-websocket-protocol");
    assert_eq!(taken.expect("browsers require a selected subprotocol"), "strowger");
    let applied = upload(SITE, &[], false);
    bench.ask("POST", "/v1/site", Some(&applied)).await;
    let event = Reader(socket).until("site.applied").await;
    assert!(!text_at(&event, "/cursor").is_empty());
    bench.context.stop.cancel();
}

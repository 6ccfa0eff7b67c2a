//! Conversations are billed to the client that owned their queue at the time, even if the queue is later moved or
//! renamed.

use serde_json::{Value, json};

use super::site;
use crate::{Bench, text_at, upload};

const SECRET: &str = "Zq8rTw4mKp7Lx2Vb9Nc5Hd3J";
const FILES: &[(&str, &[u8])] = &[("secret", SECRET.as_bytes())];
const EXTRA_CONFIG: &str = r#"[[agent]]
id = "g1"
contact = "sip:g1@127.0.0.60:6060"
queues = ["zeta-sales"]
signed_in = true
qualify_s = 0
wrap_s = 0
[[connector]]
name = "shop"
queue = "zeta-sales"
url = "http://ADDRESS/"
inside = true
secret_file = "secret"
"#;

async fn post(bench: &Bench, token: &str, path: &str, body: Value) -> Value {
    let (status, response, text) = bench.request_as(Some(token), "POST", path, Some(&body)).await;
    assert!(status < 300, "{path}: {text}");
    response
}

async fn handle_conversation(bench: &Bench, agent: &str, id: usize) {
    let message = json!({"id": id.to_string(), "from": format!("user{id}"), "text": "hello"});
    let received = post(bench, SECRET, "/connectors/shop/messages", message).await;
    let path = format!("/v1/interactions/{}/commands", text_at(&received, "/interaction"));
    for command in ["accept", "close"] {
        post(bench, agent, &path, json!({"type": command})).await;
    }
}

async fn assert_handled(bench: &Bench, expected: [u64; 2]) {
    for (client, expected) in ["acme", "zeta"].into_iter().zip(expected) {
        let statement = bench.get(&format!("/v1/clients/{client}/statements/now")).await;
        let mut stats = statement["figures"].as_array().expect("a list").iter();
        let handled = stats.find(|metric| metric["name"] == "connector_handled");
        assert_eq!(handled.and_then(|metric| metric["value"].as_u64()).unwrap_or(0), expected, "{client}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn billing_interval_is_split_exactly_between_queue_owners() {
    let endpoint = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let extra = EXTRA_CONFIG.replace("ADDRESS", &endpoint.local_addr().expect("bound").to_string());
    let bench = Bench::with_two_clients(&extra, FILES).await;
    let agent = bench.token(json!({"role": "agent", "agent": "g1"})).await;
    let (to_acme, rename) = (("client = \"zeta\"", "client = \"acme\""), ("zeta-sales", "renamed"));
    let mut expected = [0, 1];
    handle_conversation(&bench, &agent, 0).await;
    for (id, ((old, new), owner)) in (1..).zip([(to_acme, 0), (rename, 1), (to_acme, 0)]) {
        let text = format!("{}{extra}", site()).replace(old, new);
        post(&bench, &bench.token, "/v1/site", upload(&text, FILES, false)).await;
        assert_handled(&bench, expected).await;
        handle_conversation(&bench, &agent, id).await;
        expected[owner] += 1;
    }
    post(&bench, &bench.token, "/v1/site/rollback", json!({"version": 1})).await;
    handle_conversation(&bench, &agent, 4).await;
    assert_handled(&bench, [2, 3]).await;
    bench.context.stop.cancel();
}

//! Phone auto-provisioning: phones are added through the API, then fetch their configuration files.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use strowger_service::pbx::provisioning;
use strowger_site::phones::Ports;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;
use tokio::time::{Instant, sleep};

use super::{Bench, SITE, bench, free_port, text_at, upload};

const PHONES: &str = "[provisioning]\nnetworks = [\"127.0.0.0/29\"]\nlamps = [\"queue:main\"]\n\
    phonebook = true\n[[contact]]\nname = \"Sales & Service\"\nnumber = \"4008\"\n\
    [[phone_model]]\nname = \"own\"\nlike = \"yealink-t4x\"\ntemplate = \"own.cfg\"\n";
const TEMPLATE: &str = "user={{ login }}\n{% if password %}\nsecret={{ password }}\n{% endif %}\n";
/// The last address octets of the phone, another device on its network, and a host outside it.
const PHONE: u8 = 5;
const OTHER: u8 = 6;
const EXTERNAL: u8 = 9;

/// A bench with the provisioning server running, and that server's port.
async fn provisioning_bench() -> (Bench, u16) {
    let bench = bench().await;
    let site = upload(&format!("{SITE}{PHONES}"), &[("own.cfg", TEMPLATE.as_bytes())], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    let files = free_port();
    bench.context.provisioning.set_ports(Ports { files, ..Ports::default() });
    let address = IpAddr::V4(Ipv4Addr::LOCALHOST);
    tokio::spawn(provisioning::serve(Arc::clone(&bench.context), address));
    (bench, files)
}

/// Sends a request from 127.0.0.`from`, and returns the status and body.
async fn fetch(port: u16, from: u8, method: &str, path: &str) -> (u16, String) {
    let deadline = Instant::now() + Duration::from_secs(5);
    let mut stream = loop {
        let socket = TcpSocket::new_v4().expect("a socket");
        let source = SocketAddr::from(([127, 0, 0, from], 0));
        socket.bind(source).expect("loopback address");
        match socket.connect((Ipv4Addr::LOCALHOST, port).into()).await {
            Ok(stream) => break stream,
            Err(error) => assert!(Instant::now() < deadline, "{error}"),
        }
        sleep(Duration::from_millis(20)).await;
    };
    let request = format!("{method} {path} HTTP/1.1\r\nHost: exchange\r\n\r\n");
    stream.write_all(request.as_bytes()).await.expect("sent");
    let mut response = String::new();
    stream.read_to_string(&mut response).await.expect("response received");
    let (head, body) = response.split_once("\r\n\r\n").expect("response headers");
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
    (status.expect("a status"), body.to_owned())
}

/// The SIP password in a configuration file.
fn password(file: &str) -> Option<&str> {
    let mut lines = file.lines();
    lines.find_map(|line| line.strip_prefix("account.1.password = "))
}

fn new_phone(mac: &str, model: &str) -> Value {
    json!({"mac": mac, "extensions": ["1002"], "model": model, "label": "Hall"})
}

#[tokio::test(flavor = "multi_thread")]
async fn phone_password_is_served_only_to_first_requester() {
    let (bench, port) = provisioning_bench().await;
    let path = "/001565abcdef.cfg";
    assert_eq!(fetch(port, PHONE, "GET", path).await.0, 404, "not added yet");
    let phone = new_phone("00:15:65:AB:CD:EF", "yealink-t4x");
    let (status, added, text) = bench.request("POST", "/v1/phones", Some(&phone)).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(text_at(&added, "/url"), format!("http://127.0.0.1:{port}/"));
    assert_eq!(text_at(&added, "/password"), "waiting");

    assert_eq!(fetch(port, EXTERNAL, "GET", path).await.0, 403);
    assert_eq!(fetch(port, PHONE, "HEAD", path).await, (200, String::new()));
    assert_eq!(fetch(port, PHONE, "POST", path).await.0, 405);
    assert_eq!(fetch(port, PHONE, "GET", "/001565abcdef.boot").await.0, 404);
    let (_, first) = fetch(port, PHONE, "GET", path).await;
    let secret = password(&first).expect("the first fetch includes the password");
    assert!(first.contains("linekey.2.value = 4008\n"), "BLF key: {first}");
    let (_, retried) = fetch(port, PHONE, "GET", path).await;
    assert_eq!(password(&retried), Some(secret), "a retry gets the password, since the response may have been lost");
    let (status, other) = fetch(port, OTHER, "GET", path).await;
    assert_eq!((status, password(&other)), (200, None));

    let view = bench.get("/v1/phones/001565abcdef").await;
    assert_eq!(text_at(&view, "/password"), "fetched");
    assert_eq!(text_at(&view, "/fetched_from"), "127.0.0.5");
    let renew = "/v1/phones/001565abcdef/renew";
    assert_eq!(bench.request("POST", renew, Some(&json!({}))).await.0, 200);
    let (_, renewed) = fetch(port, OTHER, "GET", path).await;
    assert!(password(&renewed).is_some_and(|new| new != secret));
    let (_, trail, _) = bench.request("GET", "/v1/audit", None).await;
    assert_eq!(text_at(&trail, "/0/what"), "phone renew");
    assert_eq!(text_at(&trail, "/1/on"), "001565abcdef");
    let metrics = bench.request("GET", "/metrics", None).await.2;
    let expected_metric = "strowger_phone_files_total{outcome=\"password\"} 3\n";
    assert!(metrics.contains(expected_metric), "{metrics}");

    let removed = bench.request("DELETE", "/v1/phones/001565abcdef", None).await;
    assert_eq!(removed.0, 200, "{}", removed.2);
    assert_eq!(fetch(port, PHONE, "GET", path).await.0, 404);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn phone_import_is_all_or_nothing() {
    let (bench, port) = provisioning_bench().await;
    let import = |text: &str, dry_run| {
        let table = json!({"file": "p.csv", "text": text, "dry_run": dry_run});
        let bench = &bench;
        async move { bench.request("POST", "/v1/phones/import", Some(&table)).await }
    };
    let valid = "mac,extension,model\n001565000001,1001,own\n000413000002,1002,snom-d7xx\n";
    let (status, response, _) = import(&format!("{valid}001565000003,9,own\n"), false).await;
    assert_eq!((status, text_at(&response, "/error/where")), (422, "p.csv:4"));
    for (dry_run, added) in [(true, 2), (false, 2), (false, 0)] {
        let (status, response, text) = import(valid, dry_run).await;
        assert_eq!((status, &response["added"]), (200, &json!(added)), "{text}");
    }
    let listed = bench.get("/v1/phones").await;
    assert_eq!(listed.as_array().map(Vec::len), Some(2));

    let (_, custom) = fetch(port, PHONE, "GET", "/001565000001.cfg").await;
    let lines: Vec<&str> = custom.lines().collect();
    assert_eq!(lines.first(), Some(&"user=phone-001565000001"));
    assert!(lines.get(1).is_some_and(|line| line.starts_with("secret=")), "{custom}");
    let (_, snom) = fetch(port, PHONE, "GET", "/snomD785-000413000002.htm").await;
    assert!(snom.contains("<user_pass idx=\"1\""), "{snom}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_phone_is_rejected_with_reason() {
    let (bench, _) = provisioning_bench().await;
    let mut unknown_extension = new_phone("001565abcdef", "own");
    unknown_extension["extensions"] = json!(["9999"]);
    for (phone, reason) in [
        (new_phone("001565abcde", "own"), "is not a MAC address"),
        (new_phone("001565abcdef", "acme"), "use one of yealink-t2x"),
        (unknown_extension, "extension 9999 does not exist"),
    ] {
        let (status, _, text) = bench.request("POST", "/v1/phones", Some(&phone)).await;
        assert!(status == 400 && text.contains(reason), "{text}");
    }
    let phone = new_phone("001565abcdef", "own");
    assert_eq!(bench.request("POST", "/v1/phones", Some(&phone)).await.0, 200);
    let (status, _, text) = bench.request("POST", "/v1/phones", Some(&phone)).await;
    assert!(status == 409 && text.contains("already exists"), "{text}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn phonebook_has_same_access_rules_as_configuration() {
    let (bench, port) = provisioning_bench().await;
    let linked = "/001565abcdef/phonebook.xml";
    for (mac, model, path, expected) in [
        ("001565abcdef", "yealink-t4x", linked, "<Name>Sales &amp; Service<"),
        ("0004f2abcdef", "poly-vvx", "/0004f2abcdef-directory.xml", "<ct>4008<"),
    ] {
        assert_eq!(fetch(port, PHONE, "GET", path).await.0, 404);
        bench.request("POST", "/v1/phones", Some(&new_phone(mac, model))).await;
        assert_eq!(fetch(port, EXTERNAL, "GET", path).await.0, 403);
        let (_, text) = fetch(port, OTHER, "GET", path).await;
        assert!(text.contains(expected), "{text}");
    }
    let (_, file) = fetch(port, PHONE, "GET", "/001565abcdef.cfg").await;
    assert!(file.contains(&format!("= http://127.0.0.1:{port}{linked}\n")));
    assert!(password(&file).is_some(), "fetching the phonebook must not consume the one-time password");
    bench.context.stop.cancel();
}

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
const OUTSIDE: u8 = 9;

/// A bench with the provisioning server running, and that server's port.
async fn exchange() -> (Bench, u16) {
    let bench = bench().await;
    let site = upload(&format!("{SITE}{PHONES}"), &[("own.cfg", TEMPLATE.as_bytes())], false);
    let (status, _, text) = bench.ask("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    let files = free_port();
    bench.context.phone_files.set_ports(Ports { files, ..Ports::default() });
    let own = IpAddr::V4(Ipv4Addr::LOCALHOST);
    tokio::spawn(provisioning::serve(Arc::clone(&bench.context), own));
    (bench, files)
}

/// Sends a request from 127.0.0.`from`, and returns the status and body.
async fn ask(port: u16, from: u8, method: &str, path: &str) -> (u16, String) {
    let until = Instant::now() + Duration::from_secs(5);
    let mut stream = loop {
        let socket = TcpSocket::new_v4().expect("a socket");
        let source = SocketAddr::from(([127, 0, 0, from], 0));
        socket.bind(source).expect("loopback address");
        match socket.connect((Ipv4Addr::LOCALHOST, port).into()).await {
            Ok(stream) => break stream,
            Err(error) => assert!(Instant::now() < until, "{error}"),
        }
        sleep(Duration::from_millis(20)).await;
    };
    let request = format!("{method} {path} HTTP/1.1\r\nHost: exchange\r\n\r\n");
    stream.write_all(request.as_bytes()).await.expect("sent");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.expect("response received");
    let (head, body) = answer.split_once("\r\n\r\n").expect("response headers");
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
    (status.expect("a status"), body.to_owned())
}

/// The SIP password in a configuration file.
fn password(file: &str) -> Option<&str> {
    let mut lines = file.lines();
    lines.find_map(|line| line.strip_prefix("account.1.password = "))
}

fn wish(mac: &str, model: &str) -> Value {
    json!({"mac": mac, "extensions": ["1002"], "model": model, "label": "Hall"})
}

#[tokio::test(flavor = "multi_thread")]
async fn a_phone_gets_its_password_once() {
    let (bench, port) = exchange().await;
    let path = "/001565abcdef.cfg";
    assert_eq!(ask(port, PHONE, "GET", path).await.0, 404, "not added yet");
    let phone = wish("00:15:65:AB:CD:EF", "yealink-t4x");
    let (status, added, text) = bench.ask("POST", "/v1/phones", Some(&phone)).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(text_at(&added, "/url"), format!("http://127.0.0.1:{port}/"));
    assert_eq!(text_at(&added, "/password"), "waiting");

    assert_eq!(ask(port, OUTSIDE, "GET", path).await.0, 403);
    assert_eq!(ask(port, PHONE, "HEAD", path).await, (200, String::new()));
    assert_eq!(ask(port, PHONE, "POST", path).await.0, 405);
    assert_eq!(ask(port, PHONE, "GET", "/001565abcdef.boot").await.0, 404);
    let (_, first) = ask(port, PHONE, "GET", path).await;
    let secret = password(&first).expect("the first fetch includes the password");
    assert!(first.contains("linekey.2.value = 4008\n"), "BLF key: {first}");
    let (_, again) = ask(port, PHONE, "GET", path).await;
    assert_eq!(password(&again), Some(secret), "a retry gets the password, since the response may have been lost");
    let (status, other) = ask(port, OTHER, "GET", path).await;
    assert_eq!((status, password(&other)), (200, None));

    let shown = bench.get("/v1/phones/001565abcdef").await;
    assert_eq!(text_at(&shown, "/password"), "fetched");
    assert_eq!(text_at(&shown, "/fetched_from"), "127.0.0.5");
    let renew = "/v1/phones/001565abcdef/renew";
    assert_eq!(bench.ask("POST", renew, Some(&json!({}))).await.0, 200);
    let (_, renewed) = ask(port, OTHER, "GET", path).await;
    assert!(password(&renewed).is_some_and(|new| new != secret));
    let (_, trail, _) = bench.ask("GET", "/v1/audit", None).await;
    assert_eq!(text_at(&trail, "/0/what"), "phone renew");
    assert_eq!(text_at(&trail, "/1/on"), "001565abcdef");
    let metrics = bench.ask("GET", "/metrics", None).await.2;
    let counted = "strowger_phone_files_total{outcome=\"password\"} 3\n";
    assert!(metrics.contains(counted), "{metrics}");

    let removed = bench.ask("DELETE", "/v1/phones/001565abcdef", None).await;
    assert_eq!(removed.0, 200, "{}", removed.2);
    assert_eq!(ask(port, PHONE, "GET", path).await.0, 404);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_of_phones_is_imported_whole() {
    let (bench, port) = exchange().await;
    let import = |text: &str, dry_run| {
        let table = json!({"file": "p.csv", "text": text, "dry_run": dry_run});
        let bench = &bench;
        async move { bench.ask("POST", "/v1/phones/import", Some(&table)).await }
    };
    let good = "mac,extension,model\n001565000001,1001,own\n000413000002,1002,snom-d7xx\n";
    let (status, answer, _) = import(&format!("{good}001565000003,9,own\n"), false).await;
    assert_eq!((status, text_at(&answer, "/error/where")), (422, "p.csv:4"));
    for (dry_run, added) in [(true, 2), (false, 2), (false, 0)] {
        let (status, answer, text) = import(good, dry_run).await;
        assert_eq!((status, &answer["added"]), (200, &json!(added)), "{text}");
    }
    let listed = bench.get("/v1/phones").await;
    assert_eq!(listed.as_array().map(Vec::len), Some(2));

    let (_, own) = ask(port, PHONE, "GET", "/001565000001.cfg").await;
    let lines: Vec<&str> = own.lines().collect();
    assert_eq!(lines.first(), Some(&"user=phone-001565000001"));
    assert!(lines.get(1).is_some_and(|line| line.starts_with("secret=")), "{own}");
    let (_, snom) = ask(port, PHONE, "GET", "/snomD785-000413000002.htm").await;
    assert!(snom.contains("<user_pass idx=\"1\""), "{snom}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn mistakes_in_a_new_phone_are_explained() {
    let (bench, _) = exchange().await;
    let mut nowhere = wish("001565abcdef", "own");
    nowhere["extensions"] = json!(["9999"]);
    for (phone, why) in [
        (wish("001565abcde", "own"), "is not a MAC address"),
        (wish("001565abcdef", "acme"), "use one of yealink-t2x"),
        (nowhere, "extension 9999 does not exist"),
    ] {
        let (status, _, text) = bench.ask("POST", "/v1/phones", Some(&phone)).await;
        assert!(status == 400 && text.contains(why), "{text}");
    }
    let phone = wish("001565abcdef", "own");
    assert_eq!(bench.ask("POST", "/v1/phones", Some(&phone)).await.0, 200);
    let (status, _, text) = bench.ask("POST", "/v1/phones", Some(&phone)).await;
    assert!(status == 409 && text.contains("already exists"), "{text}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_phonebook_is_guarded_like_the_configuration() {
    let (bench, port) = exchange().await;
    let linked = "/001565abcdef/phonebook.xml";
    for (mac, model, path, wanted) in [
        ("001565abcdef", "yealink-t4x", linked, "<Name>Sales &amp; Service<"),
        ("0004f2abcdef", "poly-vvx", "/0004f2abcdef-directory.xml", "<ct>4008<"),
    ] {
        assert_eq!(ask(port, PHONE, "GET", path).await.0, 404);
        bench.ask("POST", "/v1/phones", Some(&wish(mac, model))).await;
        assert_eq!(ask(port, OUTSIDE, "GET", path).await.0, 403);
        let (_, text) = ask(port, OTHER, "GET", path).await;
        assert!(text.contains(wanted), "{text}");
    }
    let (_, file) = ask(port, PHONE, "GET", "/001565abcdef.cfg").await;
    assert!(file.contains(&format!("= http://127.0.0.1:{port}{linked}\n")));
    assert!(password(&file).is_some(), "fetching the phonebook must not consume the one-time password");
    bench.context.stop.cancel();
}

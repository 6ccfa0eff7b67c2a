//! A customer gets everything that the exchange knows, and is then forgotten.

use std::io::{Cursor, Read};
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use strowger_gdpr::search;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use zip::ZipArchive;

use super::{Bench, bench, text_at};

impl Bench {
    /// The file with all data of customer C1.
    async fn data(&self, token: &str) -> ZipArchive<Cursor<Vec<u8>>> {
        // With HTTP/1.0 the body ends with the connection.
        let request = format!(
            "GET /v1/person/data?customer=C1 HTTP/1.0\r\nAuthorization: Bearer {token}\r\n\r\n"
        );
        let mut stream = TcpStream::connect(self.address).await.expect("connected");
        stream.write_all(request.as_bytes()).await.expect("sent");
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).await.expect("answered");
        let head = answer.windows(4).position(|part| part == b"\r\n\r\n");
        let body = answer.split_off(head.expect("a head") + 4);
        let head = String::from_utf8_lossy(&answer);
        ZipArchive::new(Cursor::new(body)).unwrap_or_else(|why| panic!("{why}: {head}"))
    }
}

fn part(file: &mut ZipArchive<Cursor<Vec<u8>>>, name: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut part = file.by_name(name).expect("it is in the file");
    part.read_to_end(&mut bytes).expect("whole");
    bytes
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_gets_everything_and_is_then_forgotten() {
    let bench = bench().await;
    let recording = bench.recorded_with(Some(("C1", "Ann Quill"))).await;
    let leader = json!({"role": "supervisor", "name": "sue"});
    let leader = bench.token(leader).await;
    let mut file = bench.data(&leader).await;
    let data: Value = serde_json::from_slice(&part(&mut file, "data.json")).expect("JSON");
    assert_eq!(text_at(&data, "/customer/0/name"), "Ann Quill");
    assert_eq!(text_at(&data, "/calls/0/customer"), "C1");
    let sound = text_at(&data, "/recordings/0/file");
    assert_eq!(sound, format!("sound/{recording}.wav"));
    assert!(part(&mut file, sound).starts_with(b"RIFF"));
    let page = String::from_utf8(part(&mut file, "index.html")).expect("text");
    assert!(page.contains("Ann Quill") && page.contains(sound));

    let wish = json!({"customer": "C1"});
    let path = "/v1/erasures";
    let (status, ..) = bench.ask_as(Some(&leader), "POST", path, Some(&wish)).await;
    assert_eq!(status, 403);
    let (status, begun, text) = bench.ask("POST", path, Some(&wish)).await;
    assert_eq!(status, 200, "{text}");
    let erasing = tokio::spawn(search::run(Arc::clone(&bench.context)));
    let until = Instant::now() + Duration::from_secs(10);
    let shown = loop {
        let shown = bench.get(path).await;
        if text_at(&shown, "/0/state") == "gone" {
            break shown;
        }
        assert!(Instant::now() < until, "{shown}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    };
    erasing.abort();
    assert_eq!(shown[0]["id"], begun["id"]);
    assert_eq!([&shown[0]["calls"], &shown[0]["recordings"]], [1, 1]);
    assert_eq!(bench.ask("GET", "/v1/customers/C1", None).await.0, 404);
    assert_eq!(bench.get("/v1/recordings").await, json!([]));
    let call = text_at(&data, "/calls/0/call");
    let record = bench.get(&format!("/v1/cdrs/{call}")).await;
    assert_eq!(record["customer"], Value::Null, "the call itself stays");
    let (status, body, _) = bench.ask("POST", path, Some(&wish)).await;
    assert_eq!((status, text_at(&body, "/error/code")), (404, "SW0602"));
    bench.context.stop.cancel();
}

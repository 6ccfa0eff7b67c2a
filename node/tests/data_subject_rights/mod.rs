//! GDPR data subject rights: the access export and erasure.

mod participants;

use std::io::{Cursor, Read};
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use strowger_background::gdpr::erasure;
use strowger_model::command::{Command, Reply};
use strowger_model::conversation::{ConversationChange, ConversationParty, InboundMessage, MessageContent, read};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use zip::ZipArchive;

use super::{Bench, SITE, bench, text_at, upload};

impl Bench {
    /// Downloads the data export of customer C1.
    /// Erases a customer, and waits for the job to finish.
    pub(super) async fn erase_customer(&self, id: &str) {
        let (status, _, text) = self.request("POST", "/v1/erasures", Some(&json!({"customer": id}))).await;
        assert_eq!(status, 200, "{text}");
        let job = tokio::spawn(erasure::run(Arc::clone(&self.context)));
        let done = self.context.until(|state| state.erasures.values().all(|row| row.subject.is_none()));
        tokio::time::timeout(Duration::from_secs(60), done).await.expect("the erasure finishes");
        job.abort();
    }

    async fn export_data(&self, token: &str) -> ZipArchive<Cursor<Vec<u8>>> {
        // HTTP/1.0 avoids chunked encoding: the body ends when the connection closes.
        let request = format!("GET /v1/person/data?customer=C1 HTTP/1.0\r\nAuthorization: Bearer {token}\r\n\r\n");
        let mut stream = TcpStream::connect(self.address).await.expect("connected");
        stream.write_all(request.as_bytes()).await.expect("sent");
        let mut response = Vec::new();
        stream.read_to_end(&mut response).await.expect("response received");
        let head = response.windows(4).position(|part| part == b"\r\n\r\n");
        let body = response.split_off(head.expect("response headers") + 4);
        let head = String::from_utf8_lossy(&response);
        ZipArchive::new(Cursor::new(body)).unwrap_or_else(|error| panic!("{error}: {head}"))
    }
}

fn read_entry(archive: &mut ZipArchive<Cursor<Vec<u8>>>, name: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut entry = archive.by_name(name).expect("archive entry");
    entry.read_to_end(&mut bytes).expect("readable entry");
    bytes
}

#[tokio::test(flavor = "multi_thread")]
async fn customer_data_is_exported_then_erased() {
    let bench = bench().await;
    let recording = bench.record_call_with(Some(("C1", "Ann Quill"))).await;
    let supervisor = json!({"role": "supervisor", "name": "sue"});
    let supervisor = bench.token(supervisor).await;
    let agent =
        bench.context.state.read().agents.values().find(|row| row.signed_in).expect("a signed-in agent").id.to_string();
    let help = json!({"id": "h", "type": "help", "agent": agent, "text": "Ann Quill is shouting"});
    let (status, _, text) = bench.request("POST", "/v1/commands", Some(&help)).await;
    assert_eq!(status, 200, "{text}");
    let mut archive = bench.export_data(&supervisor).await;
    let data: Value = serde_json::from_slice(&read_entry(&mut archive, "data.json")).expect("JSON");
    assert_eq!(text_at(&data, "/customer/0/name"), "Ann Quill");
    assert_eq!(text_at(&data, "/calls/0/customer"), "C1");
    let audio_path = text_at(&data, "/recordings/0/file");
    assert_eq!(audio_path, format!("sound/{recording}.wav"));
    assert!(read_entry(&mut archive, audio_path).starts_with(b"RIFF"));
    let page = String::from_utf8(read_entry(&mut archive, "index.html")).expect("text");
    assert!(page.contains("Ann Quill") && page.contains(audio_path));

    assert!(data["other"].to_string().contains("Ann Quill is shouting"), "{}", data["other"]);
    let preview = bench.get("/v1/erasures/preview?customer=C1").await;

    let request = json!({"customer": "C1"});
    let path = "/v1/erasures";
    let (status, ..) = bench.request_as(Some(&supervisor), "POST", path, Some(&request)).await;
    assert_eq!(status, 403);
    let (status, started, text) = bench.request("POST", path, Some(&request)).await;
    assert_eq!(status, 200, "{text}");
    let job = tokio::spawn(erasure::run(Arc::clone(&bench.context)));
    let deadline = Instant::now() + Duration::from_secs(10);
    let receipts = loop {
        let receipts = bench.get(path).await;
        if text_at(&receipts, "/0/state") == "gone" {
            break receipts;
        }
        assert!(Instant::now() < deadline, "{receipts}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    };
    job.abort();
    for (table, deleted, redacted) in [("customer", 1, 0), ("recording", 1, 0), ("cdr", 0, 1), ("agent", 0, 1)] {
        let counts = json!({"table": table, "deleted": deleted, "redacted": redacted});
        for response in [&preview, &receipts[0]] {
            assert!(response["tables"].as_array().expect("a list").contains(&counts), "{counts}: {response}");
        }
    }
    assert!(!bench.get("/v1/board").await.to_string().contains("Quill"));
    assert_eq!(receipts[0]["id"], started["id"]);
    assert_eq!([&receipts[0]["calls"], &receipts[0]["recordings"]], [1, 1]);
    assert_eq!(bench.request("GET", "/v1/customers/C1", None).await.0, 404);
    assert_eq!(bench.get("/v1/recordings").await, json!([]));
    let call = text_at(&data, "/calls/0/call");
    let record = bench.get(&format!("/v1/cdrs/{call}")).await;
    assert_eq!(record["customer"], Value::Null, "the CDR remains without its customer");
    let (status, body, _) = bench.request("POST", path, Some(&request)).await;
    assert_eq!((status, text_at(&body, "/error/code")), (404, "SW0602"));
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn export_and_deletion_exclude_other_peoples_mail() {
    let bench = bench().await;
    let site = format!(
        "{SITE}\n[[connector]]\nname = 'mail'\nqueue = 'main'\nurl = 'http://{}/'\ninside = true\nsecret_file = 's'\n",
        bench.address
    );
    let fields = json!({"email": "own@a.example", "email2": "family@a.example", "dealer_email": "dealer@a.example"});
    for (method, path, body) in [
        ("POST", "/v1/site", upload(&site, &[("s", &[b'7'; 48])], false)),
        ("PUT", "/v1/customers/C1", json!({"name": "Ann", "fields": fields})),
        ("PUT", "/v1/customers/C2", json!({"name": "Ben", "fields": {"email": "family@a.example"}})),
    ] {
        let (status, _, text) = bench.request(method, path, Some(&body)).await;
        assert_eq!(status, 200, "{text}");
    }
    let tenant = bench.context.state.read().sites.keys().next().cloned().expect("a site");
    let mut ids = Vec::new();
    for sender in ["own", "family", "dealer"] {
        let change = Box::new(ConversationChange::Receive(InboundMessage {
            account: "connector:mail".into(),
            from: ConversationParty { address: format!("{sender}@a.example"), ..ConversationParty::default() },
            content: MessageContent::text(format!("letter of {sender}").as_str()),
            ..InboundMessage::default()
        }));
        let command = Command::Conversation { tenant: tenant.clone(), change };
        match bench.context.commands.propose(&command, Duration::from_secs(10)).await {
            Ok(Reply::Conversation(reply)) => ids.push(reply.message.conversation),
            other => panic!("{other:?}"),
        }
    }
    let token = bench.token(json!({"role": "supervisor", "name": "sue"})).await;
    let data = String::from_utf8(read_entry(&mut bench.export_data(&token).await, "data.json")).expect("text");
    assert!(
        data.contains("letter of own") && data.matches("letter of").count() == data.matches("letter of own").count(),
        "{data}"
    );
    let dealer = bench.get("/v1/erasures/preview?number=dealer@a.example").await;
    assert_eq!(dealer["open"], json!([format!("{} is open", ids[2])]));

    let (status, _, text) = bench.request_as(Some(&token), "DELETE", "/v1/customers/C1", None).await;
    assert_eq!(status, 200, "{text}");
    let rows = bench.context.cluster.rows();
    let remaining = ids.iter().map(|id| read::conversation(&*rows, *id).is_some());
    assert_eq!(Vec::from_iter(remaining), [false, true, true]);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn unlinked_rows_of_a_customers_address_can_be_erased() {
    let bench = bench().await;
    let site = format!(
        "{SITE}\n[[connector]]\nname = 'mail'\nqueue = 'main'\nurl = 'http://{}/'\ninside = true\nsecret_file = 's'\n",
        bench.address
    );
    let relative = json!({"name": "Rel", "fields": {"email": "family@a.example"}});
    for (method, path, body) in [
        ("POST", "/v1/site", upload(&site, &[("s", &[b'7'; 48])], false)),
        ("PUT", "/v1/customers/C1", relative.clone()),
        ("PUT", "/v1/customers/C2", relative),
    ] {
        let (status, _, text) = bench.request(method, path, Some(&body)).await;
        assert_eq!(status, 200, "{text}");
    }
    let change = Box::new(ConversationChange::Receive(InboundMessage {
        account: "connector:mail".into(),
        from: ConversationParty { address: "family@a.example".to_owned(), ..ConversationParty::default() },
        content: MessageContent::text("letter"),
        ..InboundMessage::default()
    }));
    let tenant = bench.context.tenant();
    crate::privacy::propose(&bench, Command::Conversation { tenant, change }).await;
    let address = "Family@a.example";
    for (request, expected, hint, remaining) in [
        (json!({"number": address}), 400, "--unlinked", 1),
        (json!({"number": address, "client": "x"}), 400, "requires", 1),
        (json!({"customer": "C1", "unlinked": true}), 400, "requires", 1),
        (json!({"number": address, "unlinked": true, "client": "x"}), 404, "client", 1),
        (json!({"customer": "C1"}), 200, "--email family@a.example --unlinked", 1),
        (json!({"number": address, "unlinked": true, "sure": true}), 200, "conversation", 0),
    ] {
        let (status, _, text) = bench.request("POST", "/v1/erasures", Some(&request)).await;
        assert!(status == expected && text.contains(hint), "{request}: {text}");
        assert_eq!(bench.context.state.read().conversations.len(), remaining);
    }
    let receipts = bench.get("/v1/erasures").await.to_string();
    assert!(receipts.contains("--unlinked") && !receipts.contains("family"), "{receipts}");
    bench.context.stop.cancel();
}

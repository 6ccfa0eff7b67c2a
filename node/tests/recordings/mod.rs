//! Tests of the recording API: audio downloads, playback links, and the auditing of playback.

use std::sync::Arc;

use serde_json::{Value, json};
use strowger_audio::recording::catalog::Catalog;
use strowger_audio::recording::chunk;
use strowger_audio::recording::writer::Recordings;
use strowger_media::Clip;
use strowger_model::call::{Cause, LegRole};
use strowger_model::command::Observation;
use strowger_model::encoding::decode_row;
use strowger_model::ids::RecordingId;
use strowger_model::ports::Table;
use strowger_model::recording::RecordingRow;
use strowger_node::peer_service::PeerService;
use strowger_platform::certificate::Certificates;
use strowger_platform::disk::DiskWatch;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::access::{STATIC_AGENT, answered};
use super::{Bench, SITE, bench, text_at, upload};

impl Bench {
    /// Creates a finished, recorded call with half a second of audio on this node.
    async fn record_call(&self) -> RecordingId {
        self.record_call_with(None).await
    }

    /// Like [`Self::record_call`], optionally linked to a new customer with this id and name.
    pub async fn record_call_with(&self, customer: Option<(&str, &str)>) -> RecordingId {
        let queue = "name = \"main\"\n";
        let site = format!("{SITE}{STATIC_AGENT}").replace(queue, &format!("{queue}record = \"always\"\n"));
        let site_upload = upload(&site, &[], false);
        let (status, _, text) = self.request("POST", "/v1/site", Some(&site_upload)).await;
        assert_eq!(status, 200, "{text}");
        let call = self.call().await;
        if let Some((id, name)) = customer {
            let profile = (format!("/v1/customers/{id}"), json!({ "name": name }));
            let link = json!({"id": "x", "type": "call_customer", "call": call.to_string(),
                "customer": id});
            for (method, path, body) in [("PUT", profile.0.as_str(), &profile.1), ("POST", "/v1/commands", &link)] {
                let (status, _, text) = self.request(method, path, Some(body)).await;
                assert_eq!(status, 200, "{text}");
            }
        }
        self.agent_answers(call).await;
        let caller = self.leg(call, |role| *role == LegRole::Caller);
        let agent = self.leg(call, |role| matches!(role, LegRole::Agent(_)));
        self.observe(call, vec![answered(caller)]).await;
        let ended = |leg| Observation::LegEnded {
            leg,
            quality: None,
            sip_call_id: "y".to_owned(),
            cause: Cause::NORMAL,
            forward: Vec::new(),
            failed_address: None,
        };
        self.observe(call, vec![ended(caller), ended(agent)]).await;
        let list = self.get("/v1/recordings").await;
        let id: RecordingId = text_at(&list, "/0/id").parse().expect("a recording");
        self.store_audio(id).await;
        id
    }

    /// Stores half a second of a recording's audio on this node.
    pub async fn store_audio(&self, id: RecordingId) {
        let context = &self.context;
        let catalog = Catalog::new(&context.cluster, &context.vault);
        catalog.propose_keys([id].into()).await;
        let key = catalog.key(id).expect("committed key");
        let recordings = Recordings::new(Arc::new(DiskWatch::new(self._dir.path())), false);
        let sealed = chunk::seal(&key, id, 1, 0, &[chunk::SILENCE; 8_000]);
        recordings.store().add(id, &sealed).expect("chunk stored");
        let service = PeerService::new(&context.cluster, Arc::clone(&context.blobs), Certificates::default());
        service.set_recordings(recordings);
        context.cluster.set_handler(service);
    }

    /// Sends a range request and returns the raw response.
    pub async fn range_request(&self, token: Option<&str>, path: &str, range: &str) -> Vec<u8> {
        let bearer = token.map(|token| format!("Authorization: Bearer {token}\r\n"));
        let bearer = bearer.unwrap_or_default();
        let request = format!(
            "GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\
             Range: bytes={range}\r\n{bearer}\r\n"
        );
        let mut stream = TcpStream::connect(self.address).await.expect("connected");
        let sent = stream.write_all(request.as_bytes()).await;
        sent.expect("sent");
        let mut response = Vec::new();
        let read = stream.read_to_end(&mut response).await;
        read.expect("response received");
        response
    }

    /// Downloads a whole file.
    async fn download(&self, path: &str) -> Vec<u8> {
        // HTTP/1.0 avoids chunked encoding: the body ends when the connection closes.
        let request = format!("GET {path} HTTP/1.0\r\nAuthorization: Bearer {}\r\n\r\n", self.token);
        let mut stream = TcpStream::connect(self.address).await.expect("connected");
        stream.write_all(request.as_bytes()).await.expect("sent");
        let mut response = Vec::new();
        stream.read_to_end(&mut response).await.expect("response received");
        let head_end = response.windows(4).position(|part| part == b"\r\n\r\n");
        response.split_off(head_end.expect("response headers") + 4)
    }

    /// The HTTP status of a range request.
    async fn range_status(&self, token: Option<&str>, path: &str, range: &str) -> u16 {
        let response = self.range_request(token, path, range).await;
        let response = String::from_utf8_lossy(&response);
        let status = response.split(' ').nth(1);
        let status = status.and_then(|status| status.parse().ok());
        status.expect("a status")
    }

    /// A token's actions in the audit trail, newest first.
    async fn audited_actions(&self, name: &str) -> Vec<String> {
        let trail = self.get(&format!("/v1/audit?by={name}")).await;
        let trail = trail.as_array().into_iter().flatten();
        let describe = |entry: &Value| format!("{} {}", text_at(entry, "/what"), text_at(entry, "/on"));
        trail.map(describe).collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn exported_audio_matches_reported_duration() {
    let bench = bench().await;
    let id = bench.record_call().await;
    // Add 0.5 s of audio after a 2.5 s gap. Exported files shorten the gap to 2 s of silence.
    let catalog = Catalog::new(&bench.context.cluster, &bench.context.vault);
    let key = catalog.key(id).expect("committed key");
    let later = chunk::seal(&key, id, 1, 24_000, &[chunk::SILENCE; 8_000]);
    let disk = Arc::new(DiskWatch::new(bench._dir.path()));
    let added = Recordings::new(disk, false).store().add(id, &later);
    added.expect("chunk stored");
    let path = format!("/v1/recordings/{id}");
    let view = bench.get(&path).await;
    assert_eq!(view["length_ms"], 3_000, "{view:#}");
    assert_eq!(view["gaps"][0]["missing_ms"], 2_500, "{view:#}");
    for format in ["wav", "opus"] {
        let file = bench.download(&format!("{path}/sound?format={format}")).await;
        let clip = Clip::from_file(&file).expect(format);
        assert_eq!(clip.duration_ms(), 3_000, "{format}");
        if format == "wav" {
            let u32_at = |at: usize| {
                let bytes: [u8; 4] = file[at..at + 4].try_into().expect("four bytes");
                usize::try_from(u32::from_le_bytes(bytes)).expect("size fits usize")
            };
            // The data chunk holds two 16-bit channels. The RIFF size also covers the gap marker that follows it.
            assert_eq!((u32_at(4), u32_at(40)), (file.len() - 8, 24_000 * 4));
        }
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn every_recording_access_is_audited() {
    let bench = bench().await;
    let id = bench.record_call().await;
    let request = json!({"role": "supervisor", "name": "sue"});
    let supervisor = bench.token(request).await;
    let audio_path = format!("/v1/recordings/{id}/sound");
    // A range that skips the first byte still returns all of the audio, so it must be audited too.
    for range in ["1-", "100-", "0-"] {
        assert_eq!(bench.range_status(Some(&supervisor), &audio_path, range).await, 206);
    }
    // Opus is encoded on the fly, so the range is ignored and the whole file is returned.
    let opus_path = format!("{audio_path}?format=opus");
    let response = bench.range_request(Some(&supervisor), &opus_path, "9-").await;
    assert!(response.starts_with(b"HTTP/1.1 200"));
    for part in [b"OpusHead", b"OpusTags"] {
        assert!(response.windows(8).any(|bytes| bytes == part));
    }
    let unknown = format!("{audio_path}?format=mp3");
    assert_eq!(bench.range_status(Some(&supervisor), &unknown, "0-").await, 400);
    let exported = format!("recording export {id}");
    assert_eq!(bench.audited_actions("sue").await, [exported.as_str()]);

    // The call id can be used in place of the recording id.
    let view = bench.get(&format!("/v1/recordings/{id}")).await;
    let path = format!("/v1/recordings/{}/link", text_at(&view, "/call"));
    let (status, link, text) = bench.request_as(Some(&supervisor), "POST", &path, None).await;
    assert_eq!(status, 200, "{text}");
    let link = text_at(&link, "/path");
    for range in ["44-", "0-"] {
        assert_eq!(bench.range_status(None, link, range).await, 206);
    }
    let opened = format!("recording link opened {id}");
    let created = format!("recording link {id}");
    assert_eq!(bench.audited_actions("sue").await, [opened, created, exported]);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn link_is_invalid_after_recording_is_deleted() {
    let bench = bench().await;
    let id = bench.record_call().await;
    let path = format!("/v1/recordings/{id}");
    let (_, link, text) = bench.request("POST", &format!("{path}/link"), None).await;
    let link = text_at(&link, "/path");
    assert_eq!(bench.range_status(None, link, "0-").await, 206, "{text}");
    let (status, _, text) = bench.request("DELETE", &path, None).await;
    assert_eq!(status, 200, "{text}");
    // The link must fail even though the audio is still on disk.
    assert_eq!(bench.range_status(None, link, "0-").await, 404);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn audio_is_encrypted_and_key_is_deleted_with_row() {
    let bench = bench().await;
    let id = bench.record_call().await;
    let context = &bench.context;
    let catalog = Catalog::new(&context.cluster, &context.vault);
    let disk = Arc::new(DiskWatch::new(bench._dir.path()));
    let stored = Recordings::new(disk, false).store().read_chunk(id, 0);
    let stored = stored.expect("chunk on disk");
    let silence = [chunk::SILENCE; 16];
    assert!(!stored.windows(16).any(|part| part == silence), "the audio is encrypted");

    let rows = context.cluster.rows();
    let row = rows.get(Table::Recording, &id.0.to_be_bytes());
    let row = row.and_then(|row| decode_row::<RecordingRow>(&row));
    let sealed_key = row.expect("recording row").key;
    let tables_with_key = || {
        let has_key = |value: &[u8]| {
            let mut parts = value.windows(sealed_key.len());
            parts.any(|part| part == sealed_key)
        };
        let with_key = |table: &Table| {
            let rows = rows.scan(*table, &[], None, 10_000);
            rows.iter().any(|(_, value)| has_key(value))
        };
        Table::ALL.into_iter().filter(with_key).collect::<Vec<_>>()
    };
    assert_eq!(tables_with_key(), [Table::Recording]);
    let audio = catalog.key(id).and_then(|key| chunk::open(&key, id, &stored));
    assert_eq!(audio, Some(vec![chunk::SILENCE; 8_000]));

    let path = format!("/v1/recordings/{id}");
    let (status, _, text) = bench.request("DELETE", &path, None).await;
    assert_eq!(status, 200, "{text}");
    assert!(catalog.key(id).is_none());
    assert!(tables_with_key().is_empty());
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_sees_own_review_but_cannot_play_recording() {
    let bench = bench().await;
    let id = bench.record_call().await;
    let agent = |name: &str| json!({"role": "agent", "agent": name});
    let (reviewed, other) = (bench.token(agent("c1")).await, bench.token(agent("a1")).await);
    let path = format!("/v1/recordings/{id}");
    let request = json!({"mark": 4, "text": "Well explained"});
    for (method, part) in [("PUT", "/review"), ("GET", "/sound"), ("POST", "/link"), ("POST", "/play")] {
        let path = format!("{path}{part}");
        let (status, ..) = bench.request_as(Some(&reviewed), method, &path, Some(&request)).await;
        assert_eq!(status, 403, "{method} {path}");
    }
    let review = format!("{path}/review");
    let (status, _, text) = bench.request("PUT", &review, Some(&request)).await;
    assert_eq!(status, 200, "{text}");
    let (_, desk, text) = bench.request_as(Some(&reviewed), "GET", "/v1/desk", None).await;
    let view = &desk["reviews"][0];
    assert_eq!(text_at(view, "/id"), id.to_string(), "{text}");
    assert_eq!(text_at(view, "/review/text"), "Well explained");
    let (_, desk, text) = bench.request_as(Some(&other), "GET", "/v1/desk", None).await;
    assert_eq!(desk["reviews"], json!([]), "{text}");
    let (status, ..) = bench.request_as(Some(&other), "GET", &path, None).await;
    assert_eq!(status, 404, "another agent's call");
    bench.context.stop.cancel();
}

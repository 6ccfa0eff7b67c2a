//! Transcripts, keyword rules and training calls.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};
use strowger_tests::cluster::{Cluster, GREETING_HZ};
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually, poll_until};
use strowger_tests::{binaries, tone};

const CALLER: &str = "+4930555001";
const SITE: &str = r#"
record = "always"

[[trunk]]
name = "telco"
destinations = ["sip:127.0.0.50:5070"]
sources = ["127.0.0.50/32"]
qualify_s = 0

[[scorecard]]
name = "service"
criteria = [{ name = "solution", title = "Solves it", weight = 1, scale = 5 }]

[[transcription]]
name = "stt"
url = "http://127.0.0.87:8178/v1"
inside = true
language = "en"
secret_file = "stt.secret"

[[keyword]]
name = "churn"
phrases = ["cancel*"]
speaker = "customer"
scorecard = "service"

[[training]]
name = "late"
scorecard = "service"
silence_s = 1
turns = [{ play = "PROMPT" }]
"#;

/// Starts a cluster and returns the phone of the trainee, a1. Agent a2's calls are recorded.
fn start(nodes: u8, prompt: &str) -> (Cluster, Phone) {
    let cluster = Cluster::sized_with(nodes, "basic.toml", |dir| {
        let path = dir.join("basic.toml");
        let site = std::fs::read_to_string(&path).expect("the fixture") + &SITE.replace("PROMPT", prompt);
        std::fs::write(path, site).expect("writable");
        std::fs::write(dir.join("stt.secret"), "sk-test\n").expect("writable");
    });
    let trainee = Phone::new([127, 0, 0, 81].into(), "1001", &cluster.password("1001"), 620);
    assert_eq!(trainee.register(cluster.service(0), 600), Some(200));
    trainee.set_policy(Policy::Ring);
    (cluster, trainee)
}

fn run(cluster: &Cluster, line: &str) -> String {
    let (code, output, error) = cluster.command(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(code, 0, "{line}: {error}");
    output
}

/// A mock speech-to-text engine that identifies speakers by their tones.
fn serve_engine() {
    let listener = TcpListener::bind("127.0.0.87:8178").expect("the port is free");
    std::thread::spawn(move || listener.incoming().try_for_each(|stream| respond(&stream?)));
}

fn respond(mut stream: &TcpStream) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    let lines = reader.by_ref().lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).map(|line| line.to_lowercase()).collect();
    assert_eq!(head[0], "post /v1/audio/transcriptions http/1.1");
    assert!(head.iter().any(|line| line == "authorization: bearer sk-test"));
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse::<usize>().ok());
    let mut body = vec![0; length.expect("a length")];
    reader.read_exact(&mut body)?;
    let wav = body.windows(4).position(|bytes| bytes == b"RIFF").expect("a WAV file");
    let pcm: Vec<i16> = body[wav + 44..].as_chunks::<2>().0.iter().map(|pair| i16::from_le_bytes(*pair)).collect();
    let texts = [(440, "Cancel card 4111 1111 1111 1111"), (620, "我来办理退款"), (GREETING_HZ, "Where is it?")];
    let best_match = texts.into_iter().max_by_key(|(hz, _)| tone::tone_windows(&pcm, 8_000, *hz));
    write!(
        stream,
        "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{}",
        json!({ "text": best_match.map(|(_, text)| text) })
    )
}

fn transcript(cluster: &Cluster, id: &Value) -> Option<String> {
    let (code, text, _) = cluster.command(&["transcript", "show", id.as_str()?]);
    (code == 0 && !text.starts_with("pending")).then_some(text)
}

fn wait_for_row(cluster: &Cluster, path: &str) -> Value {
    eventually(DEADLINE, path, || cluster.any_api().list(path)?.pop())
}

#[test]
fn transcription_survives_engine_outage_and_failover() {
    let (mut cluster, _) = start(3, "hello.wav");
    let agent = Phone::new([127, 0, 0, 82].into(), "1002", &cluster.password("1002"), 620);
    assert_eq!(agent.register(cluster.service(0), 600), Some(200));
    agent.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: Some(Duration::from_secs(3)) });
    agent.call(cluster.service(0), "*11").ended(DEADLINE).expect("signed in");
    let caller = Phone::at(([127, 0, 0, 50], 5070).into(), CALLER, "", 440);
    caller.call(cluster.service(0), "4008").ended(DEADLINE).expect("the agent hangs up");
    let has_alarm = |cluster: &Cluster| cluster.command(&["alarm", "list"]).1.contains("SW0790");
    eventually(DEADLINE, "the alarm", || has_alarm(&cluster).then_some(()));
    cluster.kill(cluster.leader());
    serve_engine();

    let recording = wait_for_row(&cluster, "/v1/recordings");
    let text = eventually(DEADLINE, "the transcript", || transcript(&cluster, &recording["call"]));
    assert!(
        text.contains("customer: Cancel card **** **** **** ****") && text.contains("agent: 我来办理退款"),
        "{text}"
    );
    eventually(DEADLINE, "the alarm clears", || (!has_alarm(&cluster)).then_some(()));
    for (query, is_found) in
        [("退款 card", true), ("退款 --speaker customer", false), ("4111", false), ("--keyword churn", true)]
    {
        assert_eq!(run(&cluster, &format!("transcript search {query}")).contains("rec_"), is_found, "{query}");
    }
    assert!(run(&cluster, "review list").contains("keyword:churn"));
}

#[test]
fn training_call_is_recorded_and_scored_without_a_cdr() {
    let (cluster, trainee) = start(1, "hello.wav");
    serve_engine();
    let sign_in = json!({"id": "in", "type": "agent_sign_in", "agent": "a1"});
    cluster.api(1).post("/v1/commands", &sign_in).expect("node 1 is up");
    run(&cluster, "training call a1 late");
    let call = trainee.incoming(0, DEADLINE).expect("the trainee's phone rings");
    assert_eq!(call.peer_message().user("From"), "training");
    assert_eq!(cluster.api(1).metric("strowger_calls", &[]), Some(0.0));
    call.answer();
    call.wait(DEADLINE, |_| call.audio().counts().received > 40).expect("RTP flows during the greeting");
    let desk = eventually(DEADLINE, "the desktop shows the call", || {
        Some(cluster.api(1).get("/v1/desk?agent=a1").ok()?.json).filter(|desk| desk["call"]["state"] == "talking")
    });
    assert!(!desk["can"].to_string().contains("note"), "{desk}");
    call.audio().watch_for(GREETING_HZ);
    call.audio().set_muted(true);
    call.ended(DEADLINE).expect("silence ends both replies");
    assert!(call.audio().watched_at().is_some());

    let row = wait_for_row(&cluster, "/v1/training/calls");
    let text = eventually(DEADLINE, "the transcript", || transcript(&cluster, &row["call"]));
    assert!(text.contains("agent: 我来") && text.ends_with("customer: Where is it?\n"), "{text}");
    let path = format!("/v1/reviews/{}/evaluations", row["review"].as_str().expect("a review"));
    let scored = cluster.api(1).post(&path, &json!({"answers": {"solution": 4}})).expect("node 1 is up");
    assert!(scored.status < 300, "{}", scored.json);
    run(&cluster, &format!("recording remove {}", row["recording"].as_str().expect("an id")));
    eventually(DEADLINE, "the score survives deletion of the recording", || {
        Some(wait_for_row(&cluster, "/v1/training/calls"))
            .filter(|row| row["review"].is_null() && row["score_permille"] == 800)
    });
    let summary = &cluster.command_list(&["training", "report"])[0];
    assert_eq!((&summary["duration_ms"], &summary["score_permille"]), (&row["duration_ms"], &json!(800)));
    assert_eq!(cluster.api(1).cdrs(), Some(Vec::new()));
}

#[test]
#[ignore = "make test-long PART=interop"]
fn whisper_transcribes_a_call() {
    let (code, prefix, error) =
        binaries::run(Command::new(binaries::repository().join("packaging/setup.sh")).arg("whisper"));
    assert_eq!(code, 0, "{error}");
    let (cluster, trainee) = start(1, "Good morning. I would like to speak to the manager about my order.");
    run(&cluster, "training call a1 late");
    let call = trainee.incoming(0, DEADLINE).expect("the trainee's phone rings");
    call.audio().set_muted(true);
    call.answer();
    call.ended(DEADLINE).expect("the script ends");
    let row = wait_for_row(&cluster, "/v1/training/calls");
    let options = "-m tiny.bin -t 1 -bo 1 --host 127.0.0.87 --port 8178 --inference-path /v1/audio/transcriptions";
    let mut server = Command::new(format!("{}/bin/whisper-server", prefix.trim()))
        .current_dir(prefix.trim())
        .args(options.split(' '))
        .stdout(Stdio::null())
        .spawn()
        .expect("whisper-server starts");
    let text = poll_until(4 * DEADLINE, || {
        let path = format!("/v1/recordings/{}/transcript", row["recording"].as_str()?);
        Some(cluster.api(1).get(&path).ok()?.json).filter(|found| found["state"] == "done")
    });
    server.kill().expect("whisper-server is killed");
    server.wait().expect("whisper-server exits");
    let segments = &text.expect("a transcript")["segments"];
    assert_eq!((&segments[0]["speaker"], &segments[1]), (&json!("customer"), &Value::Null), "{segments}");
    assert!(segments[0]["text"].to_string().contains("speak to the manager"), "{segments}");
}

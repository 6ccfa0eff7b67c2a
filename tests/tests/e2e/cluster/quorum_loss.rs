//! Quorum loss: the surviving node accepts no new work, but keeps relaying audio.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::latency;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::process::use_production_leases;

/// How long audio is observed without quorum.
const OBSERVATION_PERIOD: Duration = Duration::from_secs(4);
/// New work must be rejected within this time; `SLACK` allows for a busy machine.
const REFUSAL_MAX: Duration = Duration::from_secs(1);
const SLACK: Duration = Duration::from_millis(500);

fn local(last_octet: u8) -> IpAddr {
    IpAddr::from([127, 0, 0, last_octet])
}

pub fn service_of(cluster: &Cluster, node: u64) -> SocketAddr {
    let mut services = cluster.sip().iter().copied();
    services.find(|&service| cluster.holder(service) == node).expect("every node holds an address")
}

fn check_audio(ends: [(&str, &Call, &Call); 2]) {
    for (end, call, far) in ends {
        let sent = far.audio().counts().sent;
        let counts = call.audio().counts();
        println!(
            "the {end} received {} of {sent} packets, lost {}, longest gap {} ms",
            counts.received,
            counts.lost,
            counts.gap_max.as_millis()
        );
        assert_eq!(counts.lost, 0, "{counts:?}");
        assert!(counts.received + 10 >= sent && sent >= 150, "the {end} received {} of {sent}", counts.received);
    }
}

#[test]
fn audio_continues_without_quorum_and_new_work_is_rejected() {
    use_production_leases();
    let mut cluster = Cluster::start("basic.toml");
    let service = service_of(&cluster, 1);
    let phone = |user: &str, hz| {
        let phone = Phone::new(local(82), user, &cluster.password(user), hz);
        assert_eq!(phone.register(service, 600), Some(200), "{user}");
        phone
    };
    let (a, b) = (phone("1001", 440), phone("1002", 620));
    b.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    let call = a.call(service, "1002");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let other = b.incoming(0, DEADLINE).expect("the callee answered");
    call.wait(DEADLINE, |_| call.audio().detects_tone(620)).expect("the caller hears the callee");
    other.wait(DEADLINE, |_| other.audio().detects_tone(440)).expect("the callee hears the caller");
    let waiting = a.call(service, "4008");
    assert!(waiting.answered(DEADLINE), "{:?}", waiting.view());

    cluster.kill(2);
    cluster.kill(3);
    call.audio().reset();
    other.audio().reset();
    waiting.audio().reset();
    let started = Instant::now();

    let guest = Phone::new(local(83), "5550001", "", 700);
    let refused = guest.call(service, "4008");
    let view = refused.ended(DEADLINE).expect("the call gets a final response");
    let elapsed = view.ended.expect("it ended").saturating_duration_since(view.started);
    assert_eq!(view.status, Some(503), "{view:?}");
    latency::record("a new call is refused", elapsed, REFUSAL_MAX + SLACK);
    let retry = refused.peer_message().header("Retry-After").map(str::to_owned);
    assert!(retry.is_some(), "{:?}", refused.peer_message());

    let body = json!({ "id": "q1", "type": "agent_sign_in", "agent": "a1" });
    let response = cluster.api(1).post("/v1/commands", &body);
    let response = response.expect("the surviving node answers");
    // 504 if the node was the leader: its entry may still be committed, and the response says so.
    assert!(matches!(response.status, 503 | 504), "{:?}", response.json);

    std::thread::sleep(OBSERVATION_PERIOD.saturating_sub(started.elapsed()));
    check_audio([("caller", &call, &other), ("callee", &other, &call)]);
    let music = waiting.audio().counts();
    println!("the waiting caller received {} packets", music.received);
    assert!(music.received >= 150 && waiting.view().ended.is_none(), "the queued caller still hears music: {music:?}");

    // A BYE is still answered. The CDR follows once quorum returns.
    call.hang_up();
    call.ended(DEADLINE).expect("BYE is answered without quorum");
    cluster.restart(2);
    let records: Vec<Value> = eventually(DEADLINE, "the CDR is written", || {
        let rows = cluster.api(1).cdrs()?;
        let matching: Vec<Value> =
            rows.into_iter().filter(|row| row["from"] == "1001" && row["to"] == "1002").collect();
        (!matching.is_empty()).then_some(matching)
    });
    assert_eq!(records.len(), 1, "{records:#?}");
    assert_eq!(records[0]["disposition"], "answered", "{records:#?}");
    let talk_ms = records[0]["talk_ms"].as_u64().expect("the CDR has talk time");
    assert!(talk_ms >= 4_000, "talk time: {talk_ms} ms");
    other.ended(DEADLINE).expect("the far end is released once quorum returns");
    let waiting_view = waiting.view();
    assert!(waiting_view.ended.is_none(), "the caller is still queued: {waiting_view:?}");
    waiting.hang_up();
    cluster.restart(3);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn survivor_reports_quorum_loss_by_email_and_in_doctor() {
    let mut inbox = None;
    let mut cluster = Cluster::start_with_env("basic.toml", |_| {
        let (server, received) = crate::voicemail::mailboxes::mail_server();
        inbox = Some(received);
        let keys = [("SERVER", server.as_str()), ("FROM", "pbx@example.com"), ("ALARMS_TO", "ops@example.com")];
        keys.map(|(key, value)| (format!("STROWGER__MAIL__{key}"), value.to_owned())).into()
    });
    let inbox = inbox.expect("the mail server started");
    let receive = |start: &str| {
        eventually(DEADLINE, start, || inbox.try_iter().find(|lines| lines.iter().any(|line| line.starts_with(start))))
    };
    cluster.kill(2);
    cluster.kill(3);
    assert!(receive("SW0605 critical").contains(&"To: ops@example.com".to_owned()));

    let (_, out, _) = cluster.command(&["--output", "json", "doctor"]);
    let checks: Vec<Value> = serde_json::from_str(&out).expect("JSON");
    for (name, result) in [("callers reach your numbers", "wrong"), ("trunks can be used", "unknown")] {
        assert!(checks.iter().any(|check| check["check"] == name && check["result"] == result), "{name}: {out}");
    }
    let (_, route, _) = cluster.command(&["route", "test", "1001", "4008"]);
    assert!(route.contains("no quorum"), "{route}");
    cluster.restart(2);
    receive("SW0605 cleared");
}

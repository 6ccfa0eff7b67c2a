//! BLF feature keys, paging, the blocklist, the emergency caller ID and outage mode on a real cluster.

use std::time::Duration;

use serde_json::{Value, json};
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::blf::{BlfPhone, BlfState};
use strowger_tests::phone::{Call, Login, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

const AUTO_ANSWER: Policy = Policy::Answer { after: Duration::ZERO, talk_time: None };
const SITE: &str = r#"
[[extension]]
range = "1030"
emergency_caller_id = "+49 40 555099"
[[park]]
range = "701-704"
[[page]]
number = "650"
members = ["1003-1005"]
[codes]
intercom = "*60"
[[queue]]
name = "power"
[[number]]
number = "4009"
target = "queue:power"
[[agent]]
id = "a6"
extension = "1006"
queues = ["power"]
[[trunk]]
name = "telco"
destinations = ["sip:127.0.0.50:5070"]
sources = ["127.0.0.50/32"]
qualify_s = 0
[[route]]
prefix = "0"
trunk = "telco"
"#;

fn start(nodes: u8, tenant: &str) -> Cluster {
    Cluster::sized_with(nodes, "basic.toml", |dir| {
        let path = dir.join("basic.toml");
        let site = std::fs::read_to_string(&path).expect("the site");
        let site = site.replace("[tenant]", &format!("[tenant]\ncountry = \"49\"\n{tenant}"));
        std::fs::write(path, site + SITE).expect("writable");
    })
}

pub(crate) fn phone(cluster: &Cluster, user: &str, hz: u32) -> Phone {
    let phone = Phone::new([127, 0, 0, 81].into(), user, &cluster.password(user), hz);
    assert_eq!(phone.register(cluster.service(0), 600), Some(200));
    phone.set_policy(AUTO_ANSWER);
    phone
}

pub(crate) fn carrier() -> Phone {
    let carrier = Phone::at(([127, 0, 0, 50], 5070).into(), "+4930555001", "", 700);
    carrier.set_policy(AUTO_ANSWER);
    carrier
}

fn baresip(cluster: &Cluster, user: &str) -> Baresip {
    let mut phone = Baresip::start(&Account {
        address: [127, 0, 0, 67].into(),
        port: 0,
        server: Some(cluster.service(0)),
        user,
        password: &cluster.password(user),
        transport: "udp",
        tone_hz: 880,
        auto_answer: true,
    });
    assert!(phone.wait_registered(DEADLINE), "{}", phone.log());
    phone
}

pub(crate) fn cli(cluster: &Cluster, line: &str) -> String {
    let (code, out, err) = cluster.command(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(code, 0, "{line}: {err}");
    out
}

pub(crate) fn assert_receives_tone(call: &Call, hz: u32) {
    call.audio().clear_samples();
    assert!(call.wait(DEADLINE, |_| call.audio().detects_tone(hz)).is_some(), "{hz} Hz: {:?}", call.view());
}

/// `strowger why` for the call with this disposition.
fn why(cluster: &Cluster, disposition: &str) -> String {
    let cdr = eventually(DEADLINE, disposition, || {
        cluster.any_api().cdrs()?.into_iter().find(|cdr| cdr["disposition"] == disposition)
    });
    cli(cluster, &format!("why {}", cdr["call"].as_str().expect("an id")))
}

#[test]
fn blf_keys_show_parking_dnd_and_agent_state() {
    let cluster = start(1, "");
    let server = cluster.service(0);
    let subscribe = |number: &str| {
        let mut watcher = BlfPhone::new([127, 0, 0, 82].into(), Login::new("1005", &cluster.password("1005")), server);
        assert_eq!(watcher.subscribe(number, "dialog", 600).status(), Some(200));
        watcher.wait_for_state(BlfState::Idle, DEADLINE).expect(number);
        watcher
    };
    let (caller, agent) = (phone(&cluster, "1003", 440), phone(&cluster, "1001", 620));
    let slot = subscribe("701");
    let call = caller.call(server, "1001");
    assert_receives_tone(&call, 620);
    assert_eq!(agent.incoming(0, DEADLINE).expect("the agent's phone rings").refer("701"), Some(202));
    slot.wait_for_state(BlfState::Busy, DEADLINE).expect("lit while parked");
    assert_receives_tone(&agent.call(server, "701"), 440);
    slot.wait_for_state(BlfState::Idle, DEADLINE).expect("off once retrieved");
    call.hang_up();

    let mut keys = ["*781001", "*111001", "*131001"].map(|number| (number, subscribe(number)));
    for state in [BlfState::Busy, BlfState::Idle] {
        for (number, watcher) in &mut keys {
            let press = agent.call(server, number);
            assert!(press.answered(DEADLINE), "{number}");
            press.hang_up();
            watcher.wait_for_state(state, DEADLINE).expect(number);
        }
        keys.reverse();
    }
    let other_extension = caller.call(server, "*781001").ended(DEADLINE).expect("rejected");
    assert_eq!(other_extension.status, Some(404));
}

#[test]
fn intercom_is_two_way_and_paging_survives_failover() {
    let mut cluster = start(3, "");
    let server = cluster.service(0);
    let (pager, desk) = (phone(&cluster, "1003", 440), phone(&cluster, "1004", 620));
    let (speaker, office) = (baresip(&cluster, "1005"), phone(&cluster, "1007", 700));
    let intercom = pager.call(server, "*601007");
    assert_receives_tone(&intercom, 700);
    intercom.hang_up();
    let page = pager.call(server, "650");
    let paged = desk.incoming(0, DEADLINE).expect("paged");
    for call in [&paged, &office.incoming(0, DEADLINE).expect("called")] {
        let invite = call.peer_message();
        for (header, value) in
            [("Call-Info", "answer-after=0"), ("Alert-Info", "alert-autoanswer"), ("Answer-Mode", "Auto")]
        {
            assert!(invite.header(header).is_some_and(|text| text.contains(value)), "{header}");
        }
    }
    assert_receives_tone(&paged, 440);
    eventually(DEADLINE, "Baresip plays the page", || (speaker.tone_windows(440) >= 10).then_some(()));
    assert!(!page.audio().detects_tone(620) && !paged.audio().detects_tone(880));
    let owner = cluster.holder(server);
    cluster.kill(owner);
    assert_receives_tone(&paged, 440);
    page.hang_up();
    paged.ended(DEADLINE).expect("the page ends");
}

#[test]
fn emergency_calls_bypass_blocklist_duration_limit_and_quorum() {
    let mut cluster = start(3, "max_call_s = 2");
    let (server, psap, depot) = (cluster.service(0), carrier(), phone(&cluster, "1030", 440));
    assert!(cli(&cluster, "blocklist add 030555* anonymous").contains("+4930555*"));
    assert_eq!(psap.call(server, "4008").ended(DEADLINE).expect("rejected").status, Some(603));
    assert!(why(&cluster, "rejected").contains("blocklist"));

    let emergency = depot.call(server, "112");
    assert_receives_tone(&emergency, 700);
    assert_eq!(psap.incoming(1, DEADLINE).expect("the PSAP rings").view().peer, "+4940555099");
    let mut other = baresip(&cluster, "1005");
    other.dial("1030");
    assert!(other.wait_for("CALL_CLOSED", DEADLINE));
    assert!(why(&cluster, "answered").contains("maximum call duration"));
    assert_receives_tone(&emergency, 700);
    emergency.hang_up();
    let callback = psap.call(server, "040555099");
    assert_receives_tone(&callback, 440);
    callback.hang_up();

    let survivor = cluster.holder(server);
    for node in (1..=3).filter(|node| *node != survivor) {
        cluster.kill(node);
    }
    eventually(DEADLINE, "quorum is lost", || {
        cluster.api(survivor).list("/v1/alarms")?.into_iter().find(|alarm| alarm["code"] == "SW0605")
    });
    assert_receives_tone(&depot.call(server, "112"), 700);
    assert_eq!(psap.incoming(3, DEADLINE).expect("the PSAP rings").view().peer, "+4940555099");
    assert_receives_tone(&psap.call(server, "+4940555099"), 440);
}

fn assert_supervisor_scope(cluster: &Cluster) {
    let admin = cluster.any_api();
    let token = admin.post("/v1/tokens", &json!({"role": "supervisor", "queues": ["main"]})).expect("a response").json;
    let supervisor = admin.with_token(token["token"].as_str().expect("a token"));
    assert_eq!(supervisor.list("/v1/outages"), Some(Vec::new()));
    let start = |body: Value| supervisor.post("/v1/outages", &body).expect("a response");
    assert_eq!(start(json!({"text": "Down.", "queues": ["power"]})).status, 403);
    assert_eq!(start(json!({"text": "Down.", "callback": false})).json["queues"], json!(["main"]));
    let caller = phone(cluster, "1003", 440);
    let waiting = caller.call(cluster.service(0), "4008");
    assert_receives_tone(&waiting, MUSIC_HZ);
    waiting.hang_up();
    for outage in admin.list("/v1/outages").expect("a list") {
        let ended = supervisor.delete(&format!("/v1/outages/{}", outage["id"].as_str().expect("an id")));
        let is_in_scope = outage["queues"] == json!(["main"]);
        assert_eq!(outage["calls"], 1);
        assert_eq!(ended.expect("a response").status, if is_in_scope { 200 } else { 404 });
    }
}

#[test]
fn outage_notice_survives_failover_and_calls_back() {
    let mut cluster = start(3, "");
    let (server, customer, _agent) = (cluster.service(0), carrier(), baresip(&cluster, "1006"));
    cli(&cluster, "agent sign-in a6");
    let file = cluster.site_dir().join("hold.wav");
    cli(&cluster, &format!("outage start --queue power --from 030* --file {}", file.display()));
    assert!(cli(&cluster, "route test 030555001 4009").contains("press 1"));
    assert!(cluster.command(&["doctor"]).1.contains("SW0730"));
    let call = customer.call(server, "4009");
    assert_receives_tone(&call, MUSIC_HZ);
    let owner = cluster.holder(server);
    cluster.kill(owner);
    eventually(DEADLINE, "the callback request is accepted", || {
        call.audio().send_dtmf("1");
        call.ended(Duration::from_secs(1))
    });
    assert!(why(&cluster, "callback_taken").contains("outage notice"));
    assert_supervisor_scope(&cluster);
    cli(&cluster, "outage end");
    assert_receives_tone(&customer.incoming(1, DEADLINE).expect("called back"), 880);
}

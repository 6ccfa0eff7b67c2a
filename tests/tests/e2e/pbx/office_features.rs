//! Night mode, parking lots, dial patterns, the echo test and a moderated, recorded conference on a real cluster.

use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::Login;
use strowger_tests::phone::blf::{BlfPhone, BlfState};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::media::mixed_audio::{assert_mix_minus, assert_only_tones};
use crate::pbx::features::{assert_receives_tone, carrier, cli, phone};

const SITE: &str = r#"
[[hours]]
name = "office"
mon = "09:00-17:00"
night_code = "*280"
night_extensions = ["1003"]
[[park]]
range = "701-702"
number = "700"
announce_call = true
[[room]]
number = "7000"
moderator_pin = "975"
wait_for_moderator = true
end_with_moderator = true
record = "always"
[[trunk]]
name = "telco"
destinations = ["sip:127.0.0.50:5070"]
qualify_s = 0
[[route]]
patterns = ["030+9|NXXXXXX"]
extensions = ["1003"]
trunk = "telco"
"#;

fn start(nodes: u8) -> Cluster {
    Cluster::sized_with(nodes, "basic.toml", |dir| {
        let path = dir.join("basic.toml");
        let site = std::fs::read_to_string(&path).expect("the site");
        std::fs::write(path, site + SITE).expect("writable");
    })
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn desk_phone_toggles_night_mode_dials_pattern_and_parks() {
    let cluster = start(1);
    let server = cluster.service(0);
    let subscribe = |number: &str| {
        let login = Login::new("1005", &cluster.password("1005"));
        let mut watcher = BlfPhone::new([127, 0, 0, 82].into(), login, server);
        assert_eq!(watcher.subscribe(number, "dialog", 600).status(), Some(200));
        watcher
    };
    let (desk, colleague, carrier) = (phone(&cluster, "1003", 440), phone(&cluster, "1004", 620), carrier());
    cli(&cluster, "hours open office --for 1h");
    let night = subscribe("*280");
    night.wait_for_state(BlfState::Idle, DEADLINE).expect("open");
    desk.call(server, "*280").ended(DEADLINE).expect("announced");
    night.wait_for_state(BlfState::Busy, DEADLINE).expect("closed by phone");
    cli(&cluster, "hours open office --for 1h");
    night.wait_for_state(BlfState::Idle, DEADLINE).expect("opened by the API");

    assert_eq!(colleague.call(server, "95550123").ended(DEADLINE).expect("rejected").status, Some(404));
    assert!(cli(&cluster, "route test 1003 95550123").contains("0305550123"));
    let slot = subscribe("701");
    let blind = desk.call(server, "95550123");
    assert_receives_tone(&blind, 700);
    assert_eq!(blind.refer("700"), Some(202));
    slot.wait_for_state(BlfState::Busy, DEADLINE).expect("parked");
    blind.ended(DEADLINE).expect("released after the announcement");

    let attended = colleague.call(server, "701");
    assert_receives_tone(&attended, 700);
    assert_eq!(attended.hold(), Some(200));
    let consult = colleague.call(server, "700");
    assert!(consult.answered(DEADLINE));
    assert_eq!(attended.refer_replacing(&consult), Some(202));
    consult.ended(DEADLINE).expect("parked again");

    let held = desk.call(server, "701");
    assert_receives_tone(&held, 700);
    assert_eq!((held.hold(), held.refer("700")), (Some(200), Some(202)));
    let announcement = desk.incoming(0, DEADLINE).expect("the parker is called");
    announcement.ended(DEADLINE).expect("the slot is announced");
    let slot = subscribe("701");
    slot.wait_for_state(BlfState::Busy, DEADLINE).expect("parked");
    carrier.incoming(0, DEADLINE).expect("the outbound call").hang_up();
    slot.wait_for_state(BlfState::Idle, DEADLINE).expect("the caller has hung up");
}

#[test]
#[ignore = "make test-long PART=failover"]
fn moderated_conference_and_echo_test_survive_failover() {
    let mut cluster = start(3);
    let server = cluster.service(0);
    let phones =
        [("1003", 440), ("1004", 620), ("1005", 1_040), ("1006", 440)].map(|(user, hz)| phone(&cluster, user, hz));
    let echo = phones[3].call(server, "*43");
    let join = |index: usize, server, pin| {
        let call = phones[index].call(server, "7000");
        assert!(call.answered(DEADLINE));
        call.audio().send_dtmf(pin);
        call
    };
    let first = join(0, server, "#");
    assert_receives_tone(&first, MUSIC_HZ);
    let second = join(1, cluster.service(1), "#");
    assert_only_tones(&second, &[MUSIC_HZ], &[440]);
    let moderator = join(2, cluster.service(2), "975");
    assert_mix_minus(&[(&first, 440), (&second, 620), (&moderator, 1_040)]);
    first.audio().send_dtmf("*1");
    assert_only_tones(&moderator, &[620], &[440]);
    assert_receives_tone(&echo, 440);

    cluster.kill(cluster.holder(server));
    assert_receives_tone(&echo, 440);
    assert_only_tones(&moderator, &[620], &[440]);
    moderator.audio().send_dtmf("*3");
    second.ended(DEADLINE).expect("removed");
    moderator.hang_up();
    first.ended(DEADLINE).expect("the conference ends");
    eventually(DEADLINE, "the recording", || cluster.command(&["recording", "list"]).1.contains("7000").then_some(()));
}

//! Night mode, parking lots, dial patterns, the echo test and a moderated, recorded conference on a real cluster.

use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::Login;
use strowger_tests::phone::lamp::{Lamp, Light};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::media::mixes::{all_hear, hears_only};
use crate::pbx::features::{assert_hears, carrier, cli, phone};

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
    Cluster::sized_with(nodes, "basic.toml", |folder| {
        let path = folder.join("basic.toml");
        let site = std::fs::read_to_string(&path).expect("the site");
        std::fs::write(path, site + SITE).expect("writable");
    })
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn a_desk_phone_toggles_night_mode_dials_a_pattern_and_parks() {
    let cluster = start(1);
    let server = cluster.service(0);
    let key = |number: &str| {
        let login = Login::new("1005", &cluster.password("1005"));
        let mut lamp = Lamp::new([127, 0, 0, 82].into(), login, server);
        assert_eq!(lamp.subscribe(number, "dialog", 600).status(), Some(200));
        lamp
    };
    let (desk, colleague, carrier) = (phone(&cluster, "1003", 440), phone(&cluster, "1004", 620), carrier());
    cli(&cluster, "hours open office --for 1h");
    let night = key("*280");
    night.shows(Light::Free, DEADLINE).expect("open");
    desk.call(server, "*280").ended(DEADLINE).expect("announced");
    night.shows(Light::Talks, DEADLINE).expect("closed by phone");
    cli(&cluster, "hours open office --for 1h");
    night.shows(Light::Free, DEADLINE).expect("opened by the API");

    assert_eq!(colleague.call(server, "95550123").ended(DEADLINE).expect("rejected").status, Some(404));
    assert!(cli(&cluster, "route test 1003 95550123").contains("0305550123"));
    let slot = key("701");
    let blind = desk.call(server, "95550123");
    assert_hears(&blind, 700);
    assert_eq!(blind.refer("700"), Some(202));
    slot.shows(Light::Talks, DEADLINE).expect("parked");
    blind.ended(DEADLINE).expect("released after the announcement");

    let attended = colleague.call(server, "701");
    assert_hears(&attended, 700);
    assert_eq!(attended.hold(), Some(200));
    let consult = colleague.call(server, "700");
    assert!(consult.answered(DEADLINE));
    assert_eq!(attended.refer_to(&consult), Some(202));
    consult.ended(DEADLINE).expect("parked again");

    let held = desk.call(server, "701");
    assert_hears(&held, 700);
    assert_eq!((held.hold(), held.refer("700")), (Some(200), Some(202)));
    let announcement = desk.incoming(0, DEADLINE).expect("the parker is called");
    announcement.ended(DEADLINE).expect("the slot is announced");
    let slot = key("701");
    slot.shows(Light::Talks, DEADLINE).expect("parked");
    carrier.incoming(0, DEADLINE).expect("the outbound call").hang_up();
    slot.shows(Light::Free, DEADLINE).expect("the caller has hung up");
}

#[test]
#[ignore = "make test-long PART=failover"]
fn a_moderated_room_and_an_echo_test_survive_their_node() {
    let mut cluster = start(3);
    let server = cluster.service(0);
    let phones =
        [("1003", 440), ("1004", 620), ("1005", 1_040), ("1006", 440)].map(|(user, hz)| phone(&cluster, user, hz));
    let echo = phones[3].call(server, "*43");
    let enter = |index: usize, server, pin| {
        let call = phones[index].call(server, "7000");
        assert!(call.answered(DEADLINE));
        call.audio().dial(pin);
        call
    };
    let one = enter(0, server, "#");
    assert_hears(&one, MUSIC_HZ);
    let two = enter(1, cluster.service(1), "#");
    hears_only(&two, &[MUSIC_HZ], &[440]);
    let moderator = enter(2, cluster.service(2), "975");
    all_hear(&[(&one, 440), (&two, 620), (&moderator, 1_040)]);
    one.audio().dial("*1");
    hears_only(&moderator, &[620], &[440]);
    assert_hears(&echo, 440);

    cluster.kill(cluster.holder(server));
    assert_hears(&echo, 440);
    hears_only(&moderator, &[620], &[440]);
    moderator.audio().dial("*3");
    two.ended(DEADLINE).expect("removed");
    moderator.hang_up();
    one.ended(DEADLINE).expect("the conference ends");
    eventually(DEADLINE, "the recording", || cluster.command(&["recording", "list"]).1.contains("7000").then_some(()));
}

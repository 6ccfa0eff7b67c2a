//! Waiting chats in live thresholds and on the wallboard.

use strowger_tests::browser::{self as chromium, Browser};
use strowger_tests::poll::DEADLINE;

use super::*;
use crate::operations::alarms::{is_over, stands};

fn cli(cluster: &Cluster, line: &str) -> String {
    let (code, out, error) = cluster.command(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(code, 0, "{line}: {error}");
    out.trim().to_owned()
}

#[test]
#[ignore = "make test-long PART=browser"]
fn a_waiting_chat_trips_the_alarm_and_leads_a_wallboard_of_forty_queues() {
    let Some(program) = chromium::install() else {
        return;
    };
    chromium::axe_source();
    let queues: Vec<String> = (1..40).map(|n| format!("\n[[queue]]\nname = \"customer-service-{n}\"")).collect();
    let cluster = start(&queues.concat());
    cli(&cluster, "queue set main alarm_wait_s=2");
    let api = cluster.api(1);
    let mut visitor = Visitor::new(api.base(), 1);
    visitor.say("hello");
    assert_eq!(stands(&cluster, 1, "SW1223")["about"], json!(["main"]));
    for (queue, is_visible) in [("main", true), ("customer-service-1", false)] {
        let token = cli(&cluster, &format!("token create --role supervisor --queue {queue}"));
        let alarms = cluster.api(1).with_token(&token).get("/v1/alarms").expect("a response");
        assert_eq!(alarms.text.contains("SW1223"), is_visible, "{queue}");
    }

    let token = cli(&cluster, "token create --role reader");
    let mut wall = Browser::start(&program, (1920, 1080));
    wall.resize((1920, 1080));
    wall.open(&format!("{}/wall#token={token}", api.base()));
    wall.shows_in(DEADLINE, "#headline", "1 (1 chat)");
    wall.assert_accessible("wallboard-40-queues");
    let is_readable = "[...document.querySelectorAll('#queues th')].every((cell) =>
        parseFloat(getComputedStyle(cell).fontSize) >= 31 &&
        cell.getBoundingClientRect().bottom <= document.querySelector('#legend').offsetTop)";
    assert_eq!(wall.run(is_readable), true);
    wall.shows_in(DEADLINE, "#queues", "customer-service-39");
    wall.shows_in(DEADLINE, "#queues tr", "!! main");

    cli(&cluster, &format!("interaction close {}", visitor.path().trim_start_matches("/v1/interactions/")));
    is_over(&cluster, 1, "SW1223");
}

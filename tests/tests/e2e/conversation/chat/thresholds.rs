//! Chats that wait in a queue trigger its threshold alarms and appear on the wallboard.

use strowger_tests::browser::{self as chromium, Browser};
use strowger_tests::poll::DEADLINE;

use super::*;
use crate::operations::alarms::{wait_for_alarm, wait_for_alarm_cleared};

fn cli(cluster: &Cluster, line: &str) -> String {
    let (code, out, error) = cluster.command(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(code, 0, "{line}: {error}");
    out.trim().to_owned()
}

#[test]
#[ignore = "make test-long PART=browser"]
fn waiting_chat_raises_an_alarm_and_tops_the_wallboard() {
    let Some(binary) = chromium::install() else {
        return;
    };
    chromium::axe_source();
    let queues: Vec<String> = (1..40).map(|n| format!("\n[[queue]]\nname = \"customer-service-{n}\"")).collect();
    let cluster = start(&queues.concat());
    cli(&cluster, "queue set main alarm_wait_s=2");
    let api = cluster.api(1);
    let mut visitor = Visitor::new(api.base(), 1);
    visitor.send_message("hello");
    assert_eq!(wait_for_alarm(&cluster, 1, "SW1223")["about"], json!(["main"]));
    for (queue, is_visible) in [("main", true), ("customer-service-1", false)] {
        let token = cli(&cluster, &format!("token create --role supervisor --queue {queue}"));
        let alarms = cluster.api(1).with_token(&token).get("/v1/alarms").expect("a response");
        assert_eq!(alarms.text.contains("SW1223"), is_visible, "{queue}");
    }

    let token = cli(&cluster, "token create --role reader");
    let mut wallboard = Browser::start(&binary, (1920, 1080));
    wallboard.resize((1920, 1080));
    wallboard.open(&format!("{}/wall#token={token}", api.base()));
    wallboard.wait_for_text_in(DEADLINE, "#headline", "1 (1 chat)");
    wallboard.assert_accessible("wallboard-40-queues");
    let is_readable = "[...document.querySelectorAll('#queues th')].every((cell) =>
        parseFloat(getComputedStyle(cell).fontSize) >= 31 &&
        cell.getBoundingClientRect().bottom <= document.querySelector('#legend').offsetTop)";
    eventually(DEADLINE, "every row is legible and in view", || (wallboard.eval(is_readable) == true).then_some(()));
    wallboard.wait_for_text_in(DEADLINE, "#queues", "customer-service-39");
    wallboard.wait_for_text_in(DEADLINE, "#queues tr", "!! main");

    cli(&cluster, &format!("interaction close {}", visitor.path().trim_start_matches("/v1/interactions/")));
    wait_for_alarm_cleared(&cluster, 1, "SW1223");
}

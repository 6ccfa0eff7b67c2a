//! The node collecting a caller's digits is killed halfway. The new owner replays the prompt, and the caller enters the
//! remaining digits.

use std::net::IpAddr;
use std::time::Duration;

use serde_json::{Value, json};
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::tone;

/// The tones of the order number prompt and of the menu that follows it.
const ORDER_HZ: u32 = 900;
const MENU_HZ: u32 = 1_200;
const LASTS_S: u32 = 1;

/// The input timeout is 30 s, so that no prompt is repeated on timeout.
const SITE: &str = r#"
[[number]]
number = "4000"
target = "flow:order"
public = true

[[flow]]
name = "order"
steps = [
  {play = "order.wav", digits = "4", into = "order", wait_s = 30, otherwise = "hang_up"},
  {say = "Your order is {order:digits}."},
  {go = "menu:main"},
]

[[menu]]
name = "main"
play = "menu.wav"
keys = {1 = "queue:main"}
wait_s = 30
otherwise = "hang_up"
"#;

fn hears(call: &Call, hz: u32) {
    let heard = call.wait(DEADLINE, |_| call.audio().hears(hz));
    assert!(heard.is_some(), "{hz} Hz: {:?}", call.audio().counts());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn caller_in_a_menu_is_asked_again_when_the_node_dies() {
    let mut cluster = Cluster::start_with("basic.toml", |folder| {
        tone::write_wav(&folder.join("order.wav"), ORDER_HZ, LASTS_S);
        tone::write_wav(&folder.join("menu.wav"), MENU_HZ, LASTS_S);
        let file = folder.join("basic.toml");
        let text = std::fs::read_to_string(&file).expect("readable site file");
        std::fs::write(&file, text + SITE).expect("writable directory");
    });
    let (code, walked, err) = cluster.command(&["flow", "test", "order", "--keys", "1234,1"]);
    assert_eq!(code, 0, "{err}");
    assert!(walked.contains("queue:main"), "{walked}");
    assert!(walked.contains("order is one two three four."), "{walked}");

    let victim = cluster.leader();
    let mut held = cluster.sip().iter();
    let dying = held.find(|address| cluster.holder(**address) == victim);
    let dying = *dying.expect("every node holds an address");
    let caller = Phone::new(IpAddr::from([127, 0, 0, 82]), "5550001", "", 440);
    let call = caller.call(dying, "4000");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    hears(&call, ORDER_HZ);
    // Enter half of the number, and wait for it to commit. The first digit interrupts the prompt.
    call.audio().dial("12");
    std::thread::sleep(Duration::from_millis(1_200));
    call.audio().forget();
    let killed_at = cluster.kill(victim);
    hears(&call, ORDER_HZ);
    let outage = killed_at.elapsed().as_millis();
    println!("the prompt is replayed {outage} ms after the kill");
    call.audio().dial("34");
    hears(&call, MENU_HZ);
    eventually(DEADLINE, "the call list shows the menu", || {
        let calls = cluster.any_api().list("/v1/calls")?;
        let own = calls.iter().find(|one| one["from"] == "5550001")?;
        (own["menu"] == "menu:main").then_some(())
    });
    call.audio().dial("1");
    hears(&call, MUSIC_HZ);
    call.hang_up();

    let record = eventually(DEADLINE, "the CDR is written", || {
        let rows = cluster.any_api().cdrs()?;
        rows.into_iter().find(|row| row["from"] == "5550001")
    });
    let parts = record["segments"].as_array().into_iter().flatten();
    let menus = parts.filter(|part| part["kind"] == "menu");
    let menus: Vec<Value> = menus.map(|one| json!([one["with"], one["keys"]])).collect();
    let wanted = [json!(["flow:order", ["1234"]]), json!(["menu:main", ["1"]])];
    assert_eq!(menus, wanted, "{record:#}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

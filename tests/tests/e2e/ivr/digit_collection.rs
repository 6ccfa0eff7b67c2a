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
const PROMPT_SECS: u32 = 1;

/// The site config. Its input timeout is 30 s, so a repeated prompt can only be caused by the failover.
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

fn wait_for_tone(call: &Call, hz: u32) {
    let detected = call.wait(DEADLINE, |_| call.audio().detects_tone(hz));
    assert!(detected.is_some(), "{hz} Hz: {:?}", call.audio().counts());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn digit_collection_resumes_after_failover() {
    let mut cluster = Cluster::start_with("basic.toml", |dir| {
        tone::write_wav(&dir.join("order.wav"), ORDER_HZ, PROMPT_SECS);
        tone::write_wav(&dir.join("menu.wav"), MENU_HZ, PROMPT_SECS);
        let file = dir.join("basic.toml");
        let text = std::fs::read_to_string(&file).expect("readable site file");
        std::fs::write(&file, text + SITE).expect("writable directory");
    });
    let (code, trace, err) = cluster.command(&["flow", "test", "order", "--keys", "1234,1"]);
    assert_eq!(code, 0, "{err}");
    assert!(trace.contains("queue:main"), "{trace}");
    assert!(trace.contains("order is one two three four."), "{trace}");

    let victim = cluster.leader();
    let mut addresses = cluster.sip().iter();
    let victim_address = addresses.find(|address| cluster.holder(**address) == victim);
    let victim_address = *victim_address.expect("every node holds an address");
    let caller = Phone::new(IpAddr::from([127, 0, 0, 82]), "5550001", "", 440);
    let call = caller.call(victim_address, "4000");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    wait_for_tone(&call, ORDER_HZ);
    // Enter half of the number, and wait for it to commit. The first digit interrupts the prompt.
    call.audio().send_dtmf("12");
    std::thread::sleep(Duration::from_millis(1_200));
    call.audio().clear_samples();
    let killed_at = cluster.kill(victim);
    wait_for_tone(&call, ORDER_HZ);
    let outage = killed_at.elapsed().as_millis();
    println!("the prompt is replayed {outage} ms after the kill");
    call.audio().send_dtmf("34");
    wait_for_tone(&call, MENU_HZ);
    eventually(DEADLINE, "the call list shows the menu", || {
        let calls = cluster.any_api().list("/v1/calls")?;
        let row = calls.iter().find(|row| row["from"] == "5550001")?;
        (row["menu"] == "menu:main").then_some(())
    });
    call.audio().send_dtmf("1");
    wait_for_tone(&call, MUSIC_HZ);
    call.hang_up();

    let cdr = eventually(DEADLINE, "the CDR is written", || {
        let rows = cluster.any_api().cdrs()?;
        rows.into_iter().find(|row| row["from"] == "5550001")
    });
    let segments = cdr["segments"].as_array().into_iter().flatten();
    let menus = segments.filter(|segment| segment["kind"] == "menu");
    let menus: Vec<Value> = menus.map(|segment| json!([segment["with"], segment["keys"]])).collect();
    let expected = [json!(["flow:order", ["1234"]]), json!(["menu:main", ["1"]])];
    assert_eq!(menus, expected, "{cdr:#}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

//! Diversion and STIR/SHAKEN from a carrier, and the caller ID of forwarded calls.

use serde_json::json;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

const CALLER: &str = "+4940555777";
const SITE: &str = r#"
[[trunk]]
name = "in"
destinations = ["sip:127.0.0.50:5070"]
sources = ["127.0.0.50/32"]
qualify_s = 0

[[trunk]]
name = "mobile"
destinations = ["sip:127.0.0.51:5070"]
sources = ["127.0.0.51/32"]
qualify_s = 0
caller_id = "prepend:+49305550"
forwarded_caller_id = "original"

[[route]]
prefix = "8"
strip = 1
trunk = "mobile"

[[number]]
number = "4001"
target = "flow:screen"
public = true

[[flow]]
name = "screen"
steps = [
  {when = "verstat", is = "failed", go = "hang_up"},
  {when = "diverted_from", is = "+4989555444", go = "extension:1002"},
  {go = "outside:85550123"},
]
"#;

#[test]
fn diversion_routes_the_call_and_forwarding_keeps_the_caller_id() {
    let cluster = Cluster::sized_with_env(1, "basic.toml", |dir| {
        let path = dir.join("basic.toml");
        let site = std::fs::read_to_string(&path).expect("the fixture") + SITE;
        std::fs::write(path, site).expect("writable directory");
        Vec::new()
    });
    let server = cluster.service(0);
    let caller = Phone::at(([127, 0, 0, 50], 5070).into(), CALLER, "", 440);
    let mobile = Phone::at(([127, 0, 0, 51], 5070).into(), "mobile", "", 620);
    let desk = Phone::new([127, 0, 0, 82].into(), "1002", &cluster.password("1002"), 800);
    assert!(desk.call(server, "*7185550123").ended(DEADLINE).is_some());

    let diversion = [("Diversion", "<sip:+4989555444@127.0.0.50>;reason=no-answer")];
    for (n, (headers, expected_diversion)) in
        [(&diversion[..], "+493055501002"), (&[], "+493055504001")].into_iter().enumerate()
    {
        let call = caller.call_with_headers(server, "4001", headers);
        let invite = mobile.incoming(n, DEADLINE).expect("it is forwarded").peer_message();
        assert_eq!((invite.user("From").as_str(), invite.user("Diversion").as_str()), (CALLER, expected_diversion));
        call.hang_up();
    }
    let spoofed = [("P-Asserted-Identity", "<tel:+4940555777;verstat=TN-Validation-Failed>")];
    assert!(caller.call_with_headers(server, "4001", &spoofed).ended(DEADLINE).is_some());
    assert_eq!(mobile.calls().len(), 2);

    let diverted =
        json!({"diverted_from": "+4989555444", "diversion_reason": "no-answer", "originally_called": "+4989555444"});
    for expected in [diverted, json!({"verstat": "failed"})] {
        eventually(DEADLINE, "a CDR has the call data", || {
            cluster.command_list(&["cdr", "list"]).into_iter().find(|cdr| cdr["call_data"] == expected)
        });
    }
}

//! Follow-me to external numbers, answer confirmation, distinctive ring and queue pickup, over SIP.

use std::time::Duration;

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::pbx::forwarding::{assert_two_way_audio, dial_feature_code, phone, run_cli};

const SITE: &str = r#"
[[trunk]]
name = "carrier"
destinations = ["sip:127.0.0.79:5070"]
sources = ["127.0.0.79/32"]
qualify_s = 0
channels = 4
[[route]]
prefix = "9"
strip = 1
trunk = "carrier"
[[ring_group]]
name = "both"
members = ["1013", "outside:95550123"]
name_prefix = "Sales: "
[[number]]
number = "611"
target = "ring_group:both"
name_prefix = "Main: "
alert_info = "<http://127.0.0.1/Bellcore-dr2>"
[[queue]]
name = "field"
[[number]]
number = "612"
target = "queue:field"
[[agent]]
id = "mobile"
extension = "1013"
outside = "95550123"
queues = ["field"]
signed_in = true
"#;

struct Office {
    cluster: Cluster,
    caller: Phone,
    desk: Phone,
    carrier: Phone,
}

impl Office {
    fn start(nodes: u8) -> Self {
        let cluster = Cluster::sized_with(nodes, "basic.toml", |dir| {
            let path = dir.join("basic.toml");
            let text = std::fs::read_to_string(&path).expect("the site");
            std::fs::write(path, text + SITE).expect("writable");
        });
        let carrier = Phone::at(([127, 0, 0, 79], 5070).into(), "carrier", "", 880);
        carrier.set_policy(Policy::EarlyMedia);
        let (caller, desk) = (phone(&cluster, "1003", 440), phone(&cluster, "1013", 620));
        Self { cluster, caller, desk, carrier }
    }

    /// Places a call and returns the caller's, the desk phone's and the mobile's legs.
    fn call(&self, to: &str) -> [Call; 3] {
        let (desk_calls, carrier_calls) = (self.desk.calls().len(), self.carrier.calls().len());
        let call = self.caller.call(self.cluster.service(0), to);
        let desk = self.desk.incoming(desk_calls, DEADLINE).expect("the desk rings");
        [call, desk, self.carrier.incoming(carrier_calls, DEADLINE).expect("the mobile rings")]
    }
}

/// Answers the mobile and waits until the answer is committed. Only then does the confirmation prompt start and accept
/// a digit.
fn answer_and_await_commit(office: &Office, mobile: &Call) {
    mobile.answer();
    eventually(DEADLINE, "the answer is committed", || {
        let api = office.cluster.any_api();
        let call = api.list("/v1/calls")?.into_iter().find(|call| call["to"] == "1013")?;
        let call = api.get(&format!("/v1/calls/{}", call["id"].as_str()?)).ok()?.json;
        call["legs"].as_array()?.iter().any(|leg| leg["codec"].is_string()).then_some(())
    });
}

fn confirm(mobile: &Call) {
    assert_eq!(mobile.info("application/dtmf-relay", "Signal=1\r\nDuration=100\r\n"), Some(200));
}

fn assert_connected_and_hang_up([call, desk, mobile]: &[Call; 3]) {
    desk.ended(DEADLINE).expect("the desk stops ringing");
    assert!(call.answered(DEADLINE));
    assert_two_way_audio(call, mobile, [440, 880]);
    call.hang_up();
    mobile.ended(DEADLINE).expect("a BYE");
}

#[test]
fn desk_and_mobile_ring_together() {
    let office = Office::start(1);
    let calls = office.call("611");
    let [desk_invite, mobile_invite] = [&calls[1], &calls[2]].map(Call::peer_message);
    assert_eq!(desk_invite.header("Alert-Info"), Some("<http://127.0.0.1/Bellcore-dr2>"));
    assert!(desk_invite.header("From").is_some_and(|from| from.starts_with("\"Sales: 1003")));
    assert_eq!(mobile_invite.header("Alert-Info"), None);
    calls[2].answer();
    assert_connected_and_hang_up(&calls);

    run_cli(&office.cluster, &["extension", "follow-me", "1013", "--to", "9 555 0123"]);
    assert!(run_cli(&office.cluster, &["extension", "follow-me", "1013"]).contains("95550123"));
    for to in ["1013", "612"] {
        let calls = office.call(to);
        let [call, desk, mobile] = &calls;
        mobile.answer();
        assert!(mobile.answered(DEADLINE));
        assert!(desk.ended(Duration::from_millis(500)).is_none(), "{to}");
        assert!(call.status_at(183).is_none() && !call.audio().detects_tone(880), "{to}");
        assert_eq!(call.status_at(200).is_some(), to == "612", "only a queue answers");
        confirm(mobile);
        assert_connected_and_hang_up(&calls);
    }
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn colleague_picks_up_a_queue_call() {
    let office = Office::start(1);
    let colleague = phone(&office.cluster, "1005", 880);
    let [call, desk, mobile] = office.call("612");
    let pickup = eventually(DEADLINE, "the call has rung long enough", || {
        let pickup = colleague.call(office.cluster.service(0), "*81013");
        pickup.answered(Duration::from_secs(2)).then_some(pickup)
    });
    mobile.ended(DEADLINE).expect("the mobile stops ringing");
    assert_connected_and_hang_up(&[call, desk, pickup]);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn follow_me_survives_a_node_kill() {
    for is_confirming in [false, true] {
        let mut office = Office::start(3);
        dial_feature_code(&office.cluster, &office.desk, "*2195550123");
        let [call, _, mut mobile] = office.call("1013");
        if is_confirming {
            answer_and_await_commit(&office, &mobile);
        }
        office.cluster.kill(office.cluster.holder(office.cluster.service(0)));
        let desk = office.desk.incoming(2, DEADLINE).expect("the desk rings again");
        if !is_confirming {
            mobile = office.carrier.incoming(1, DEADLINE).expect("the mobile is redialled");
            answer_and_await_commit(&office, &mobile);
        }
        confirm(&mobile);
        assert_connected_and_hang_up(&[call, desk, mobile]);
    }
}

//! Tests of grouping and ranking findings.

use super::*;

fn finding(code: &str, cause: &str, about: &str, severity: Severity, since: u64) -> Finding {
    Finding {
        code: code.to_owned(),
        cause: cause.to_owned(),
        about: about.to_owned(),
        name: about.to_owned(),
        severity,
        what: format!("{about} is wrong"),
        client_text: None,
        acknowledged_by: None,
        next: "look".to_owned(),
        since: Some(TimeMs(since)),
    }
}

fn lines(findings: Vec<Finding>) -> Vec<(String, u64, String)> {
    let alarms = alarms(findings, |_, _| TimeMs(0));
    let lines = alarms.into_iter();
    lines.map(|alarm| (alarm.severity, alarm.count, alarm.what)).collect()
}

#[test]
fn findings_with_one_cause_merge_into_one_alarm() {
    let many = (0..35).map(|n| {
        let id = format!("a{n:02}");
        finding("SW0612", "", &id, Severity::Warning, 100 + n)
    });
    let found = lines(many.collect());
    let what = "a00 is wrong; also a01, a02, a03, a04, a05 and 29 more";
    assert_eq!(found, [("warning".to_owned(), 35, what.to_owned())]);
}

#[test]
fn paused_agent_names_are_redacted_for_clients() {
    let staff =
        Staff { paused: 1, pauses: vec![("Lisa Berg".to_owned(), "lunch 0:32".to_owned())], ..Staff::default() };
    let mut found = starved_queue_finding(&QueueName::from("main"), 2, 44_000, &staff);
    let named = "queue main: 2 waiting, longest 0:44, no agent available; \
                     1 not ready (Lisa Berg lunch 0:32)";
    assert_eq!(found.what, named);
    found.redact_for_client();
    assert_eq!(found.what, named.replace("Lisa Berg ", ""));
}

#[test]
fn findings_about_one_node_are_counted_together() {
    let findings = ["", ""].map(|cause| finding("SW0120", cause, "node_2", Severity::Warning, 1));
    let what = "node_2 is wrong; and 1 similar";
    let expected = [("warning".to_owned(), 2, what.to_owned())];
    assert_eq!(lines(findings.to_vec()), expected);
}

#[test]
fn alarms_are_ordered_by_impact_then_age() {
    use Severity::{Critical, Warning};
    let found = lines(vec![
        finding("SW0612", "", "pause", Warning, 1),
        finding("SW0636", "", "call_1", Warning, 1),
        finding("SW0617", "telco", "telco", Critical, 3),
        finding("SW0621", "main", "call_2", Warning, 2),
        finding("SW0670", "amy", "amy", Warning, 4),
        finding("SW0619", "b", "b", Warning, 6),
        finding("SW0619", "a", "a", Critical, 7),
        finding("SW0619", "c", "c", Warning, 5),
        finding("SW0614", "node_2", "node_2", Critical, 9),
    ]);
    let order = found.iter().filter_map(|(.., what)| what.split(' ').next());
    let order: Vec<&str> = order.collect();
    let expected = ["node_2", "a", "c", "b", "amy", "call_2", "telco", "call_1", "pause"];
    assert_eq!(order, expected);
}

#[test]
fn node_alarm_subject_and_prefix_depend_on_code() {
    let convert = |code: &str| {
        let alarm = NodeAlarm {
            code: code.to_owned(),
            key: "people".to_owned(),
            severity: Severity::Warning,
            what: "the file is missing".to_owned(),
            next: "look".to_owned(),
            since: TimeMs(1),
        };
        let finding = Finding::from_node_alarm("node_2", &alarm);
        (finding.about, finding.what)
    };
    let (prefixed, plain) = ("node_2: the file is missing", "the file is missing");
    for (code, about, what) in [
        (code::CRM_SYNC_FAILED, "people", prefixed),
        (code::CAMPAIGN_IDLE, "people", plain),
        (code::REGISTRATIONS_LOST, "people", plain),
        ("SW0126", "node_2", prefixed),
    ] {
        assert_eq!(convert(code), (about.to_owned(), what.to_owned()), "{code}");
    }
}

#[test]
fn one_way_audio_alarms_merge_with_a_count() {
    let one_way = |call: &str, since: u64| {
        let alarm = NodeAlarm {
            code: code::ONE_WAY_AUDIO.to_owned(),
            key: call.to_owned(),
            severity: Severity::Warning,
            what: format!("no sound from {since}"),
            next: "ask".to_owned(),
            since: TimeMs(since),
        };
        Finding::from_node_alarm("node_1", &alarm)
    };
    let found = lines(vec![one_way("call_1", 7), one_way("call_2", 5), one_way("call_3", 9)]);
    let what = "3 calls have one-way audio; first: no sound from 5";
    assert_eq!(found, [("warning".to_owned(), 3, what.to_owned())]);
    let single = alarms(vec![one_way("call_1", 7)], |_, _| TimeMs(0));
    assert_eq!(single[0].entities, ["call_1"], "the alarm identifies the call");
}

#[test]
fn many_causes_of_one_code_merge_into_one_alarm() {
    let alarm_count = |causes: u64| {
        let all = (0..causes).map(|n| {
            let queue = format!("q{n}");
            finding("SW0619", &queue, &queue, Severity::Warning, n)
        });
        lines(all.collect()).len()
    };
    let max = u64::try_from(limits::CAUSES_PER_CODE_MAX).unwrap_or_default();
    assert_eq!(alarm_count(max), limits::CAUSES_PER_CODE_MAX);
    assert_eq!(alarm_count(max + 1), 1);
}

#[test]
fn drained_node_refuses_calls_only_if_another_can_take_them() {
    let node = |id, draining| strowger_model::cluster::address::NodeRow {
        id: strowger_model::ids::NodeId(id),
        incarnation: 1,
        address: [127, 0, 0, 1].into(),
        version: String::new(),
        level: 4,
        up: true,
        draining,
        since: TimeMs(0),
        diverged: None,
        alarms: Vec::new(),
        host: Default::default(),
        witness: false,
        handover: None,
    };
    let mut state = State::default();
    state.nodes.insert(node(1, true));
    assert_eq!(node_findings(&state)[0].what, "node_1 is draining, but no other node can take its calls");
    state.nodes.insert(node(2, false));
    assert_eq!(node_findings(&state)[0].what, "node_1 is drained and accepts no calls");
}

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
        to_clients: None,
        acknowledged_by: None,
        next: "look".to_owned(),
        since: Some(TimeMs(since)),
    }
}

fn lines(findings: Vec<Finding>) -> Vec<(String, u64, String)> {
    let alarms = alarms(findings, |_, _| TimeMs(0));
    let lines = alarms.into_iter();
    lines.map(|one| (one.severity, one.count, one.what)).collect()
}

#[test]
fn one_cause_is_one_line_however_many_it_hits() {
    let many = (0..35).map(|n| {
        let id = format!("a{n:02}");
        finding("SW0612", "", &id, Severity::Warning, 100 + n)
    });
    let found = lines(many.collect());
    let what = "a00 is wrong; also a01, a02, a03, a04, a05 and 29 more";
    assert_eq!(found, [("warning".to_owned(), 35, what.to_owned())]);
}

#[test]
fn client_company_is_not_told_who_is_on_pause() {
    let staff =
        Staff { paused: 1, pauses: vec![("Lisa Berg".to_owned(), "lunch 0:32".to_owned())], ..Staff::default() };
    let mut found = starved(&QueueName::from("main"), 2, 44_000, &staff);
    let named = "queue main: 2 waiting, longest 0:44, no agent available; \
                     1 not ready (Lisa Berg lunch 0:32)";
    assert_eq!(found.what, named);
    found.redact_for_client();
    assert_eq!(found.what, named.replace("Lisa Berg ", ""));
}

#[test]
fn findings_about_one_node_are_counted_in_one_sentence() {
    let same = ["", ""].map(|cause| finding("SW0120", cause, "node_2", Severity::Warning, 1));
    let what = "node_2 is wrong; and 1 similar";
    let wanted = [("warning".to_owned(), 2, what.to_owned())];
    assert_eq!(lines(same.to_vec()), wanted);
}

#[test]
fn what_hurts_callers_most_comes_first_and_then_the_oldest() {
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
    let wanted = ["node_2", "a", "c", "b", "amy", "call_2", "telco", "call_1", "pause"];
    assert_eq!(order, wanted);
}

#[test]
fn condition_names_its_node_and_is_about_the_thing_of_the_site() {
    let told = |code: &str| {
        let condition = NodeAlarm {
            code: code.to_owned(),
            key: "people".to_owned(),
            severity: Severity::Warning,
            what: "the file is missing".to_owned(),
            next: "look".to_owned(),
            since: TimeMs(1),
        };
        let finding = Finding::from_node_alarm("node_2", &condition);
        (finding.about, finding.what)
    };
    let (named, plain) = ("node_2: the file is missing", "the file is missing");
    for (code, about, what) in [
        (code::COPY_FAILS, "people", named),
        (code::CAMPAIGN_IDLE, "people", plain),
        (code::PHONES_GONE, "people", plain),
        ("SW0126", "node_2", named),
    ] {
        assert_eq!(told(code), (about.to_owned(), what.to_owned()), "{code}");
    }
}

#[test]
fn calls_without_sound_are_one_line_with_their_number() {
    let told = |call: &str, since: u64| {
        let condition = NodeAlarm {
            code: code::ONE_WAY.to_owned(),
            key: call.to_owned(),
            severity: Severity::Warning,
            what: format!("no sound from {since}"),
            next: "ask".to_owned(),
            since: TimeMs(since),
        };
        Finding::from_node_alarm("node_1", &condition)
    };
    let found = lines(vec![told("call_1", 7), told("call_2", 5), told("call_3", 9)]);
    let what = "3 calls have one-way audio; first: no sound from 5";
    assert_eq!(found, [("warning".to_owned(), 3, what.to_owned())]);
    let single = alarms(vec![told("call_1", 7)], |_, _| TimeMs(0));
    assert_eq!(single[0].about, ["call_1"], "the alarm identifies the call");
}

#[test]
fn many_causes_of_one_kind_are_one_line() {
    let some = |number: u64| {
        let all = (0..number).map(|n| {
            let queue = format!("q{n}");
            finding("SW0619", &queue, &queue, Severity::Warning, n)
        });
        lines(all.collect()).len()
    };
    let max = u64::try_from(limits::CAUSES_OF_CODE_MAX).unwrap_or_default();
    assert_eq!(some(max), limits::CAUSES_OF_CODE_MAX);
    assert_eq!(some(max + 1), 1);
}

//! Feeds each check a faulty state and verifies that it is detected.

use super::*;

pub(super) fn node(id: &str, applied: u64, hash: &str) -> Node {
    Node {
        id: id.into(),
        address: "127.0.0.1".to_owned(),
        state: "up".to_owned(),
        role: "voter".to_owned(),
        term: Some(1),
        applied: Some(applied),
        lag: Some(0),
        calls: 0,
        version: Some("0.1.0".to_owned()),
        certificate_expires_at: Some("2027-03-01T00:00:00.000Z".into()),
        state_hash: Some(hash.to_owned()),
        witness: false,
        zone: None,
        usage: Default::default(),
        drained: None,
        shared_settings: None,
        sip_certificate_expires_at: None,
        detail: None,
        scrubbed_at: None,
        service_addresses: Vec::new(),
    }
}

#[test]
fn state_hashes_are_compared_only_at_the_same_index() {
    let equal = [node("node_1", 7, "aa"), node("node_2", 7, "aa"), node("node_3", 8, "bb")];
    assert_eq!(check_state_hashes(&equal).outcome, Outcome::Passed);
    assert!(applied_differs(&equal));
    let split = [node("node_1", 7, "aa"), node("node_2", 7, "ab")];
    let result = check_state_hashes(&split);
    assert_eq!(result.outcome, Outcome::Failed);
    assert_eq!(result.detail, "at entry 7: node_1 differs from node_2");
}

#[test]
fn unreachable_endpoint_is_counted_and_named() {
    let tried = "http://127.0.0.1:8080 refused".to_owned();
    let result = assess_endpoints(3, &[tried]);
    assert_eq!(result.outcome, Outcome::Failed);
    assert_eq!(result.detail, "2 of 3; http://127.0.0.1:8080 refused");
    assert_eq!(assess_endpoints(3, &[]).detail, "3 of 3");
}

#[test]
fn checks_detect_unhealthy_nodes_and_inconsistent_stats() {
    let mut down = node("node_2", 1, "aa");
    down.state = "down".to_owned();
    down.lag = Some(limits::LAG_MAX + 1);
    down.version = Some("0.2.0".to_owned());
    let nodes = [node("node_1", 1, "aa"), down];
    assert_eq!(check_nodes(&nodes).outcome, Outcome::Failed);
    assert_eq!(check_leader(&nodes).outcome, Outcome::Failed);
    assert_eq!(check_replication_lag(&nodes).outcome, Outcome::Failed);
    assert_eq!(check_versions(&nodes).outcome, Outcome::Failed);
    let mut stats = CallStats { offered: 5, answered: 3, abandoned: 1, waiting: 1, ..CallStats::default() };
    assert_eq!(check_queue_stats(&[stats.clone()]).outcome, Outcome::Passed);
    stats.node_lost = 1;
    assert_eq!(check_queue_stats(&[stats]).outcome, Outcome::Failed);
}

#[test]
fn expiring_certificate_fails() {
    let at = |time: &str, zone: &str| {
        let now = time.parse().expect("valid timestamp");
        let zone = TimeZone::get(zone).expect("valid time zone");
        check_certificate_expiry(&[node("node_1", 1, "aa")], now, &zone)
    };
    let valid = at("2026-04-01T00:00:00Z", "Asia/Shanghai");
    assert_eq!(valid.outcome, Outcome::Passed);
    assert_eq!(valid.detail, "earliest expiry 2027-03-01 08:00:00+08");
    let expiring = at("2027-02-01T00:00:00Z", "UTC");
    assert_eq!(expiring.outcome, Outcome::Failed);
    assert_eq!(expiring.detail, "the certificate of node_1 expires 2027-03-01 00:00:00Z");
}

#[test]
fn only_critical_alarms_fail_the_check() {
    let alarm = |severity: &str| Alarm { severity: severity.to_owned(), ..Alarm::default() };
    let outcome = |severities: &[&str]| {
        let alarms = severities.iter().map(|severity| alarm(severity)).collect();
        let overview = Overview { alarms, ..Overview::default() };
        check_alarms(&overview).outcome
    };
    assert_eq!(outcome(&[]), Outcome::Passed);
    assert_eq!(outcome(&["warning"]), Outcome::Warning);
    assert_eq!(outcome(&["critical", "warning"]), Outcome::Failed);
}

#[test]
fn down_trunk_is_reported_with_its_reason() {
    let trunk = |state: &str, response: Option<&str>| Trunk {
        name: "telco".to_owned(),
        state: state.to_owned(),
        registrar_response: response.map(str::to_owned),
        ..Trunk::default()
    };
    let run = |trunk: Trunk| {
        let check = check_trunks(&[trunk], &[]);
        (check.outcome, check.detail)
    };
    let rejected = "telco is down (registrar: 401 Unauthorized)".to_owned();
    assert_eq!(run(trunk("down", Some("401 Unauthorized"))), (Outcome::Failed, rejected));
    assert_eq!(run(trunk("registering", None)).0, Outcome::Warning);
    assert_eq!(run(trunk("up", None)).0, Outcome::Passed);
    let expiring = Trunk {
        registered: Some("192.0.2.1".to_owned()),
        ..trunk("up", Some("401 Unauthorized: user or password is wrong"))
    };
    let detail = "telco is up (until its registration expires; registrar: \
                      401 Unauthorized: user or password is wrong)";
    assert_eq!(run(expiring.clone()), (Outcome::Warning, detail.to_owned()));
    let healthy = Trunk { registrar_response: Some("200 OK".to_owned()), ..expiring };
    assert_eq!(run(healthy).0, Outcome::Passed);
    let unknown = (Outcome::Unknown, "telco has no status yet".to_owned());
    assert_eq!(run(trunk("unknown", None)), unknown);
    let alarm = Alarm {
        code: "SW0634".to_owned(),
        what: "node_1: trunk telco refuses our calls: 403 Forbidden".to_owned(),
        ..Alarm::default()
    };
    let check = check_trunks(&[trunk("up", None)], std::slice::from_ref(&alarm));
    assert_eq!((check.outcome, check.detail), (Outcome::Failed, alarm.what));
}

#[test]
fn recordings_with_one_copy_are_a_warning() {
    let alarm =
        Alarm { code: "SW0643".to_owned(), what: "12 recordings have only one copy".to_owned(), ..Alarm::default() };
    let result = check_recording_replication(3, std::slice::from_ref(&alarm));
    assert_eq!((result.outcome, result.detail), (Outcome::Warning, alarm.what));
    assert_eq!(check_recording_replication(3, &[]).outcome, Outcome::Passed);
}

#[test]
fn two_node_cluster_gets_a_failover_note() {
    let nodes = ["node_1", "node_2", "node_3"].map(|id| node(id, 1, "aa"));
    let outcome = |nodes: &[Node]| check_nodes(nodes).outcome;
    assert_eq!(outcome(&nodes[..2]), Outcome::Note);
    assert_eq!(outcome(&nodes), Outcome::Passed);
}

#[test]
fn auth_failure_of_unregistered_phone_is_a_warning() {
    let extension = |registrations: u64| ExtensionInfo {
        extension: "1001".to_owned(),
        name: None,
        imported: false,
        contact: None,
        registrations,
        agents: Vec::new(),
        forwards: BTreeMap::new(),
        no_answer_ms: None,
        do_not_disturb: false,
        follow_me: None,
        last_rejection: Some("wrong password 12 s ago from 192.0.2.30".to_owned()),
    };
    let check = check_phone_auth(&[extension(0)], &[]);
    let detail = "1001: wrong password 12 s ago from 192.0.2.30";
    assert_eq!((check.outcome, &*check.detail), (Outcome::Warning, detail));
    let registered = check_phone_auth(&[extension(1)], &[]);
    assert_eq!(registered.outcome, Outcome::Passed);
    let unknown = alarm("SW0312", "a phone logs in as 1O01");
    let check = check_phone_auth(&[extension(1)], &[unknown]);
    let detail = "a phone logs in as 1O01; mend it";
    assert_eq!((check.outcome, &*check.detail), (Outcome::Warning, detail));
}

fn alarm(code: &str, what: &str) -> Alarm {
    Alarm { code: code.to_owned(), what: what.to_owned(), next: "mend it".to_owned(), ..Alarm::default() }
}

pub(super) fn cluster(backup_at: Option<&str>) -> Cluster {
    Cluster {
        name: String::new(),
        id: String::new(),
        leader: Some("node_1".to_owned()),
        term: 1,
        applied: 1,
        nodes: 1,
        nodes_up: 1,
        feature_level: 1,
        timezone: "UTC".to_owned(),
        country: String::new(),
        backup_at: backup_at.map(Into::into),
        continuous_backup: None,
        key_saved: true,
        recordings_lost: 0,
        messages_lost: 0,
        service_addresses: Vec::new(),
    }
}

#[test]
fn backup_check_reports_latest_backup_or_problem() {
    let run = |backup_at: Option<&str>, alarms: &[Alarm]| {
        let check = check_backup(&cluster(backup_at), alarms, &TimeZone::UTC);
        (check.outcome, check.detail)
    };
    assert_eq!(run(None, &[]).0, Outcome::Note);
    let newest = Some("2026-03-01T02:00:00.000Z");
    let ok_detail = "latest backup 2026-03-01 02:00:00Z".to_owned();
    assert_eq!(run(newest, &[]), (Outcome::Passed, ok_detail));
    let mut keyless = cluster(newest);
    keyless.key_saved = false;
    let check = check_backup(&keyless, &[], &TimeZone::UTC);
    assert_eq!(check.outcome, Outcome::Warning);
    assert!(check.detail.contains("--key-to"), "{}", check.detail);
    let old = alarm("SW0128", "the newest backup is 4 days old");
    let warning = "the newest backup is 4 days old; mend it".to_owned();
    assert_eq!(run(newest, &[old]), (Outcome::Warning, warning));
}

#[test]
fn missing_site_configuration_fails() {
    let check = check_service_addresses(&cluster(None), &[node("node_1", 1, "aa")]);
    assert_eq!(check.outcome, Outcome::Failed);
    assert!(check.detail.contains("site apply"), "{}", check.detail);
}

#[test]
fn checks_without_data_are_unknown() {
    let mut nodes = [node("node_1", 1, "aa"), node("node_2", 2, "bb")];
    assert_eq!(check_state_hashes(&nodes).outcome, Outcome::Unknown);
    assert_eq!(check_replication_lag(&nodes).needs_all_nodes(&nodes).outcome, Outcome::Passed);
    nodes[1].applied = None;
    assert_eq!(check_replication_lag(&nodes).needs_all_nodes(&nodes).outcome, Outcome::Unknown);
}

#[test]
fn expiring_sip_certificate_fails() {
    let nodes = [Node { sip_certificate_expires_at: Some("2026-06-20T00:00:00Z".into()), ..node("node_1", 1, "aa") }];
    let at = |now: &str| check_certificate_expiry(&nodes, now.parse().expect("valid timestamp"), &TimeZone::UTC);
    assert!(at("2026-06-01T00:00:00Z").detail.starts_with("earliest expiry 2026-06-20"));
    assert_eq!(at("2026-06-10T00:00:00Z").outcome, Outcome::Failed);
}

#[test]
fn acknowledgement_does_not_hide_a_broken_invariant() {
    let alarms = vec![Alarm { acknowledged_by: Some("ops".to_owned()), ..alarm("SW0406", "a call has no leg") }];
    let overview = Overview { alarms, ..Overview::default() };
    assert_eq!(check_alarms(&overview).outcome, Outcome::Note);
    assert_eq!(check_invariants(&overview).outcome, Outcome::Failed);
}

#[test]
fn partitioned_node_does_not_report_quorum_loss() {
    let mut nodes = ["node_1", "node_2", "node_3"].map(|id| Node { role: "voter".to_owned(), ..node(id, 5, "a") });
    nodes[1].applied = None;
    assert_eq!(check_leader(&nodes).detail, PARTITIONED);
    assert_eq!(check_nodes(&nodes).needs_leader(&nodes).outcome, Outcome::Unknown);
    nodes[2].applied = None;
    assert!(check_leader(&nodes).detail.contains("quorum is lost"));
    assert_eq!(check_nodes(&nodes).needs_leader(&nodes).outcome, Outcome::Failed);
}

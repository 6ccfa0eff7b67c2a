//! Feeds each check a faulty state and verifies that it is detected.

use super::*;

fn node(id: &str, applied: u64, hash: &str) -> Node {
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
        certificate_ends_at: Some("2027-03-01T00:00:00.000Z".into()),
        state_hash: Some(hash.to_owned()),
        witness: false,
        zone: None,
        usage: Default::default(),
        sip_certificate_ends_at: None,
        detail: None,
        scrubbed_at: None,
        service_addresses: Vec::new(),
    }
}

#[test]
fn hashes_differ_only_at_the_same_entry() {
    let equal = [node("node_1", 7, "aa"), node("node_2", 7, "aa"), node("node_3", 8, "bb")];
    assert_eq!(states_are_equal(&equal).outcome, Outcome::Fine);
    assert!(applied_differs(&equal));
    let split = [node("node_1", 7, "aa"), node("node_2", 7, "ab")];
    let found = states_are_equal(&split);
    assert_eq!(found.outcome, Outcome::Wrong);
    assert_eq!(found.detail, "at entry 7: node_1 differs from node_2");
}

#[test]
fn one_silent_url_is_not_told_as_all() {
    let tried = "http://127.0.0.1:8080 refused".to_owned();
    let found = some_urls_answer(3, &[Failure::NoNode { tried }]);
    assert_eq!(found.outcome, Outcome::Wrong);
    assert_eq!(found.detail, "2 of 3; http://127.0.0.1:8080 refused");
    assert_eq!(some_urls_answer(3, &[]).detail, "3 of 3");
}

#[test]
fn each_check_finds_its_fault() {
    let mut down = node("node_2", 1, "aa");
    down.state = "down".to_owned();
    down.lag = Some(limits::LAG_MAX + 1);
    down.version = Some("0.2.0".to_owned());
    let nodes = [node("node_1", 1, "aa"), down];
    assert_eq!(nodes_answer(&nodes).outcome, Outcome::Wrong);
    assert_eq!(one_leader(&nodes).outcome, Outcome::Wrong);
    assert_eq!(lag_is_small(&nodes).outcome, Outcome::Wrong);
    assert_eq!(one_version(&nodes).outcome, Outcome::Wrong);
    let mut figures = CallStats { offered: 5, answered: 3, abandoned: 1, waiting: 1, ..CallStats::default() };
    assert_eq!(figures_add_up(&[figures.clone()]).outcome, Outcome::Fine);
    figures.node_lost = 1;
    assert_eq!(figures_add_up(&[figures]).outcome, Outcome::Wrong);
}

#[test]
fn certificate_that_ends_soon_is_found() {
    let at = |time: &str, zone: &str| {
        let now = time.parse().expect("valid timestamp");
        let zone = TimeZone::get(zone).expect("valid time zone");
        certificates_last(&[node("node_1", 1, "aa")], now, &zone)
    };
    let fine = at("2026-04-01T00:00:00Z", "Asia/Shanghai");
    assert_eq!(fine.outcome, Outcome::Fine);
    assert_eq!(fine.detail, "earliest expiry 2027-03-01 08:00:00+08");
    let late = at("2027-02-01T00:00:00Z", "UTC");
    assert_eq!(late.outcome, Outcome::Wrong);
    assert_eq!(late.detail, "the certificate of node_1 expires 2027-03-01 00:00:00Z");
}

#[test]
fn warnings_fail_no_check_and_critical_alarms_do() {
    let alarm = |severity: &str| Alarm { severity: severity.to_owned(), ..Alarm::default() };
    let outcome = |severities: &[&str]| {
        let alarms = severities.iter().map(|severity| alarm(severity)).collect();
        let overview = Overview { alarms, ..Overview::default() };
        no_alarms(&overview).outcome
    };
    assert_eq!(outcome(&[]), Outcome::Fine);
    assert_eq!(outcome(&["warning"]), Outcome::Warning);
    assert_eq!(outcome(&["critical", "warning"]), Outcome::Wrong);
}

#[test]
fn trunk_that_is_down_is_named_with_the_reason() {
    let trunk = |state: &str, answer: Option<&str>| Trunk {
        name: "telco".to_owned(),
        state: state.to_owned(),
        answer: answer.map(str::to_owned),
        ..Trunk::default()
    };
    let found = |trunk: Trunk| {
        let check = trunks_work(&[trunk], &[]);
        (check.outcome, check.detail)
    };
    let refused = "telco is down (registrar: 401 Unauthorized)".to_owned();
    assert_eq!(found(trunk("down", Some("401 Unauthorized"))), (Outcome::Wrong, refused));
    assert_eq!(found(trunk("registering", None)).0, Outcome::Warning);
    assert_eq!(found(trunk("up", None)).0, Outcome::Fine);
    let still = Trunk {
        registered: Some("192.0.2.1".to_owned()),
        ..trunk("up", Some("401 Unauthorized: user or password is wrong"))
    };
    let detail = "telco is up (until its registration expires; registrar: \
                      401 Unauthorized: user or password is wrong)";
    assert_eq!(found(still.clone()), (Outcome::Warning, detail.to_owned()));
    let well = Trunk { answer: Some("200 OK".to_owned()), ..still };
    assert_eq!(found(well).0, Outcome::Fine);
    let unknown = (Outcome::Unknown, "telco has no status yet".to_owned());
    assert_eq!(found(trunk("unknown", None)), unknown);
    let alarm = Alarm {
        code: "SW0634".to_owned(),
        what: "node_1: trunk telco refuses our calls: 403 Forbidden".to_owned(),
        ..Alarm::default()
    };
    let check = trunks_work(&[trunk("up", None)], std::slice::from_ref(&alarm));
    assert_eq!((check.outcome, check.detail), (Outcome::Wrong, alarm.what));
}

#[test]
fn recordings_with_one_copy_are_a_warning() {
    let alarm =
        Alarm { code: "SW0643".to_owned(), what: "12 recordings have only one copy".to_owned(), ..Alarm::default() };
    let found = recordings_are_doubled(3, std::slice::from_ref(&alarm));
    assert_eq!((found.outcome, found.detail), (Outcome::Warning, alarm.what));
    assert_eq!(recordings_are_doubled(3, &[]).outcome, Outcome::Fine);
}

#[test]
fn two_nodes_are_no_spare() {
    let nodes = ["node_1", "node_2", "node_3"].map(|id| node(id, 1, "aa"));
    let outcome = |nodes: &[Node]| nodes_answer(nodes).outcome;
    assert_eq!(outcome(&nodes[..2]), Outcome::Note);
    assert_eq!(outcome(&nodes), Outcome::Fine);
}

#[test]
fn wrong_password_of_a_phone_that_is_missing_is_told() {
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
        refused: Some("wrong password 12 s ago from 192.0.2.30".to_owned()),
    };
    let check = phones_log_in(&[extension(0)], &[]);
    let detail = "1001: wrong password 12 s ago from 192.0.2.30";
    assert_eq!((check.outcome, &*check.detail), (Outcome::Warning, detail));
    let fine = phones_log_in(&[extension(1)], &[]);
    assert_eq!(fine.outcome, Outcome::Fine);
    let unknown = alarm("SW0312", "a phone logs in as 1O01");
    let check = phones_log_in(&[extension(1)], &[unknown]);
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
fn newest_backup_is_told_or_what_hinders_it() {
    let found = |backup_at: Option<&str>, alarms: &[Alarm]| {
        let check = backup_is_new(&cluster(backup_at), alarms, &TimeZone::UTC);
        (check.outcome, check.detail)
    };
    assert_eq!(found(None, &[]).0, Outcome::Note);
    let newest = Some("2026-03-01T02:00:00.000Z");
    let fine = "latest backup 2026-03-01 02:00:00Z".to_owned();
    assert_eq!(found(newest, &[]), (Outcome::Fine, fine));
    let mut keyless = cluster(newest);
    keyless.key_saved = false;
    let check = backup_is_new(&keyless, &[], &TimeZone::UTC);
    assert_eq!(check.outcome, Outcome::Warning);
    assert!(check.detail.contains("--key-to"), "{}", check.detail);
    let old = alarm("SW0128", "the newest backup is 4 days old");
    let told = "the newest backup is 4 days old; mend it".to_owned();
    assert_eq!(found(newest, &[old]), (Outcome::Warning, told));
}

#[test]
fn an_exchange_without_a_site_is_not_fine() {
    let check = addresses_are_held(&cluster(None), &[node("node_1", 1, "aa")]);
    assert_eq!(check.outcome, Outcome::Wrong);
    assert!(check.detail.contains("site apply"), "{}", check.detail);
}

#[test]
fn unmeasured_facts_are_unknown() {
    let mut nodes = [node("node_1", 1, "aa"), node("node_2", 2, "bb")];
    assert_eq!(states_are_equal(&nodes).outcome, Outcome::Unknown);
    assert_eq!(lag_is_small(&nodes).needs_all(&nodes).outcome, Outcome::Fine);
    nodes[1].applied = None;
    assert_eq!(lag_is_small(&nodes).needs_all(&nodes).outcome, Outcome::Unknown);
}

#[test]
fn expiring_sip_certificate_is_found() {
    let nodes = [Node { sip_certificate_ends_at: Some("2026-06-20T00:00:00Z".into()), ..node("node_1", 1, "aa") }];
    let at = |now: &str| certificates_last(&nodes, now.parse().expect("valid timestamp"), &TimeZone::UTC);
    assert!(at("2026-06-01T00:00:00Z").detail.starts_with("earliest expiry 2026-06-20"));
    assert_eq!(at("2026-06-10T00:00:00Z").outcome, Outcome::Wrong);
}

#[test]
fn acknowledgement_does_not_hide_a_broken_invariant() {
    let alarms = vec![Alarm { acknowledged_by: Some("ops".to_owned()), ..alarm("SW0406", "a call has no leg") }];
    let overview = Overview { alarms, ..Overview::default() };
    assert_eq!(no_alarms(&overview).outcome, Outcome::Note);
    assert_eq!(invariants_hold(&overview).outcome, Outcome::Wrong);
}

#[test]
fn a_partitioned_node_does_not_claim_that_quorum_is_lost() {
    let mut nodes = ["node_1", "node_2", "node_3"].map(|id| Node { role: "voter".to_owned(), ..node(id, 5, "a") });
    nodes[1].applied = None;
    assert_eq!(one_leader(&nodes).detail, PARTITIONED);
    assert_eq!(nodes_answer(&nodes).needs_leader(&nodes).outcome, Outcome::Unknown);
    nodes[2].applied = None;
    assert!(one_leader(&nodes).detail.contains("quorum is lost"));
    assert_eq!(nodes_answer(&nodes).needs_leader(&nodes).outcome, Outcome::Wrong);
}

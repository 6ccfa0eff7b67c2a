//! Compatibility with released versions: their data opens, and their public interface is preserved. The fixtures are
//! described in `tests/fixtures/README.md`.

mod cti;
mod fixture;
mod interface;
mod migrate;
mod pending_jobs;
mod record;
mod tables;

use std::time::Duration;

use serde_json::json;
use strowger_tests::daemon::Daemon;
use strowger_tests::poll::DEADLINE;
use strowger_tests::poll::{eventually, poll_until};

use self::cti::Protocol;
use self::fixture::{Fixture, USER_PASSWORD, send};
use self::interface::Interface;

#[test]
fn level_1_data_directory_opens() {
    let fixture = Fixture::unpack("level-1");
    let node = Daemon::run(&fixture.node_file("n1", 1), 1);
    fixture.assert_responses(&node.api());
    fixture.assert_usable("n1");
    let reader = node.api().with_token(fixture.read("reader.token").trim());
    assert_eq!(reader.list("/v1/queues").map(|queues| queues.len()), Some(2));
    for path in ["/v1/cdrs", "/v1/cdrs?numbers=last4", "/v1/callbacks"] {
        assert_eq!(reader.list(path).expect("a list")[0]["customer"], "****", "{path}");
    }
}

#[test]
fn level_1_backup_restores() {
    let fixture = Fixture::unpack("level-1");
    let file = fixture.restore("backup");
    // This version's backups have no call recordings; operators copy them from an old node.
    fixture.run("cp", "-rn n1/data/recordings restored/data");
    let node = Daemon::run(&file, 1);
    fixture.assert_responses(&node.api());
    fixture.assert_usable("restored");
}

#[test]
fn level_1_calls_in_progress_get_cdrs() {
    Fixture::unpack("level-1").assert_calls_get_cdrs("busy-backup");
}

#[test]
fn level_1_interface_is_preserved() {
    assert_interface(&Fixture::unpack("level-1"));
}

#[test]
fn level_2_has_rows_in_every_table() {
    assert_tables("level-2", &[]);
}

#[test]
fn level_3_fixture_passes_every_check() {
    assert_fixture("level-3");
}

/// Runs every check on a fixture of level 3 or later.
fn assert_fixture(format: &str) {
    assert_tables(format, &tables::EMPTY_FROM_LEVEL_3);
    assert_complete(&Fixture::resume(format), "n1");
    assert_backup_restores(format);
    Fixture::resume(format).assert_calls_get_cdrs("busy-backup");
    assert_interface(&Fixture::resume(format));
}

fn assert_tables(format: &str, exempt: &[(&str, &str)]) {
    let fixture = Fixture::resume(format);
    let recorded = fixture.read_committed("tables.txt");
    let names = recorded.lines().filter_map(|line| line.split(' ').next());
    let counts = tables::count_rows(&fixture, "n1", names);
    assert_eq!(tables::to_text(&counts), recorded);
    tables::assert_populated(&counts, exempt);

    fixture.restore("backup");
    let restored = tables::count_rows(&fixture, "restored", counts.keys().copied());
    tables::assert_populated(&restored, &[exempt, &tables::NOT_RESTORED].concat());
}

#[test]
fn level_2_data_directory_opens() {
    assert_complete(&Fixture::resume("level-2"), "n1");
}

#[test]
fn level_2_backup_restores() {
    assert_backup_restores("level-2");
}

fn assert_backup_restores(format: &str) {
    let fixture = Fixture::resume(format);
    fixture.restore("backup");
    assert_complete(&fixture, "restored");
}

#[test]
fn level_2_backup_restores_with_outbound_work_on_hold() {
    let fixture = Fixture::resume("level-2");
    fixture.restore("backup");
    let node = fixture.start("restored");
    let holds = node.api().list("/v1/restore-holds").expect("a list");
    assert!(holds.iter().any(|hold| hold.to_string().contains("campaign:")), "{holds:?}");
}

#[test]
fn level_2_data_directory_opens_years_later() {
    let mut fixture = Fixture::unpack("level-2");
    fixture.set_clock("2045-06-01T12:00:00Z");
    let node = fixture.start("n1");
    await_date(&fixture, "n1", "2045-06-01");
    fixture.cli("n1", "clock confirm 2045-06-01");
    assert_serves(&fixture, "n1", node);
}

/// The stored time is months ahead of the clock, as if that release had booted with a wrong clock.
#[test]
fn level_2_frozen_cluster_time_recovers() {
    let mut fixture = Fixture::unpack("level-2");
    fixture.set_clock("2026-03-02T12:00:00Z");
    fixture.restore("backup");
    for home in ["n1", "restored"] {
        let node = fixture.start(home);
        await_date(&fixture, home, "2026-03-02");
        assert_serves(&fixture, home, node);
    }
}

fn await_date(fixture: &Fixture, home: &str, date: &str) {
    eventually(Duration::from_secs(20), "cluster time follows the clock", || {
        fixture.cli(home, "clock show").contains(date).then_some(())
    });
}

#[test]
fn level_2_calls_in_progress_get_cdrs() {
    Fixture::resume("level-2").assert_calls_get_cdrs("busy-backup");
}

#[test]
fn level_2_interface_is_preserved() {
    assert_interface(&Fixture::resume("level-2"));
}

fn assert_complete(fixture: &Fixture, home: &str) {
    let node = fixture.start(home);
    fixture.assert_responses(&node.api());
    assert_serves(fixture, home, node);
}

/// Asserts that the stored credentials and configuration work, and that the node leaves a consistent data directory.
fn assert_serves(fixture: &Fixture, home: &str, node: Daemon) {
    let login = json!({"user": "sue", "password": USER_PASSWORD});
    send("POST", "/v1/login", None, &login);
    let reader = node.api().with_token(fixture.read("reader.token").trim());
    assert_eq!(reader.list("/v1/cdrs").expect("a list")[0]["customer"], "****");
    fixture.assert_usable(home);
    assert_eq!(node.terminate(), Some(0));
    fixture.run("strowgerd", &format!("doctor --data {home}/data"));
}

fn assert_interface(fixture: &Fixture) {
    let node = fixture.start("n1");
    let released = Interface::parse(&fixture.read_committed("interface.txt"));
    let mut current = Interface::of(&node.api());
    let token = fixture.read("n1/data/admin.token");
    for protocol in Protocol::ALL {
        current.add_requests(protocol, token.trim(), &released.names(protocol.scope()));
    }
    // Some metrics have no sample until the reporting database is open.
    poll_until(DEADLINE, || {
        current.add_metrics(&node.api().get("/metrics").ok()?.text);
        released.missing_from(&current).is_empty().then_some(())
    });
    let missing = released.missing_from(&current);
    assert!(missing.is_empty(), "released names are missing: {missing:#?}");
}

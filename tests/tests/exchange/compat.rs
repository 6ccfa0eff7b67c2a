//! Compatibility with released versions: their data opens, and their interface is still there. The
//! fixtures are described in `tests/fixtures/README.md`.

mod fixture;
mod interface;
mod migrate;
mod record;

use strowger_tests::daemon::Daemon;
use strowger_tests::programs;

use self::fixture::Fixture;

#[test]
fn level_1_data_directory_opens() {
    let fixture = Fixture::unpack("level-1");
    let node = Daemon::run(&fixture.node_file("n1", 1), 1);
    fixture.assert_responses(&node.api());
    fixture.assert_usable("n1");
    let reader = node.api().with_token(fixture.read("reader.token").trim());
    assert_eq!(
        reader.list("/v1/queues").map(|queues| queues.len()),
        Some(2)
    );
    for path in ["/v1/cdrs", "/v1/cdrs?numbers=last4", "/v1/callbacks"] {
        assert_eq!(
            reader.list(path).expect("a list")[0]["customer"],
            "****",
            "{path}"
        );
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
fn level_1_interface_is_still_there() {
    let fixture = Fixture::unpack("level-1");
    let node = Daemon::run(&fixture.node_file("n1", 1), 1);
    let released = std::fs::read_to_string(programs::fixture("fixtures/level-1/interface.txt"));
    let released = interface::Interface::parse(&released.expect("a fixture"));
    let gone = released.missing_from(&interface::Interface::of(&node.api()));
    assert!(gone.is_empty(), "released names are gone: {gone:#?}");
}

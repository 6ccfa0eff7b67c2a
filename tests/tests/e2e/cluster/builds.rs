//! Each build reports its own version, and development builds whose feature level fingerprints differ refuse to form a
//! cluster.

use std::os::unix::fs::FileExt;
use std::process::Command;

use strowger_tests::binaries::{self, run};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::process::run_to_completion;

#[test]
fn node_with_mismatched_fingerprint_exits_and_raises_an_alarm() {
    let mut cluster = Cluster::start("basic.toml");
    let (_, printed, _) = run(binaries::strowgerd().arg("--version"));
    let version = printed.trim().strip_prefix("strowgerd ").expect("a name");
    let build = version.strip_prefix(concat!(env!("CARGO_PKG_VERSION"), "+")).expect("a commit");
    assert_eq!(cluster.command_list(&["node", "list"])[0]["version"], version);
    let Some((_, fingerprint)) = build.split_once('.') else {
        return assert!(!version.contains("-dev"), "only a release has no fingerprint");
    };

    // Patch the fingerprint in a copy of the binary, which avoids compiling a second daemon.
    let other = cluster.dir().join("strowgerd");
    std::fs::copy(binaries::path("strowgerd"), &other).expect("writable directory");
    let (_, matches, _) = run(Command::new("grep").args(["-aboF", fingerprint]).arg(&other).env("LC_ALL", "C"));
    for (offset, _) in matches.lines().filter_map(|line| line.split_once(':')) {
        let file = std::fs::File::options().write(true).open(&other).expect("our copy");
        file.write_all_at(b"0123abcd", offset.parse().expect("a number")).expect("writable");
    }
    cluster.terminate(3);
    let (code, _, error) = run_to_completion(Command::new(&other).args(["run", "--config"]).arg(cluster.node_file(3)));
    assert_eq!(code, 1, "{error}");
    for part in ["SW0428", version, ".0123abcd", "stop all nodes"] {
        assert!(error.contains(part), "{part}: {error}");
    }

    let api = cluster.api(1);
    let await_alarm = |is_open: bool| {
        eventually(DEADLINE, "the alarm reaches the expected state", || {
            let alarms = api.list("/v1/alarms")?;
            (alarms.iter().any(|alarm| alarm["code"] == "SW0428") == is_open).then_some(())
        });
    };
    await_alarm(true);
    cluster.restart(3);
    await_alarm(false);
}

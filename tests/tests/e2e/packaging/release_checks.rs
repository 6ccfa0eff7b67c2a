//! `make check PART=release` resumes, in a repository whose checks only log their names.

use std::fs;
use std::process::Command;

use strowger_tests::binaries::{repository, run};

const MAKEFILE: &str = "check test-long chaos upgrade:\n\t@echo $@ $(PART)$(ONLY) >> .git/ran\n\
    \t@test ! -e .git/break-$@ || ! echo FAILED broken::test >> $$STROWGER_TEST_SUMMARY\n";

#[test]
#[ignore = "make test-long PART=scenarios"]
fn only_failed_or_outdated_checks_run_again() {
    let root = tempfile::tempdir().expect("a directory");
    let write = |name: &str, text: &str| fs::write(root.path().join(name), text).expect("writable");
    let commit = |name: &str, text: &str| {
        write(name, text);
        let script =
            "git init -q && git add . && git -c user.name=T -c user.email=t@example.com commit -q --no-gpg-sign -m M";
        assert_eq!(run(Command::new("sh").args(["-c", script]).current_dir(&root)).0, 0);
    };
    let check = || {
        write(".git/ran", "");
        let mut command = Command::new(repository().join("packaging/dev/release_checks.py"));
        let (code, table, _) = run(command.env("ONLY", "inherited").current_dir(&root));
        let ran = fs::read_to_string(root.path().join(".git/ran")).expect("readable");
        assert!(!ran.contains("inherited"), "{ran}");
        assert_eq!(table.contains("make chaos\n  broken::test\n"), root.path().join(".git/break-chaos").exists());
        (code, ran.lines().count(), table.matches(" passed ").count())
    };
    for directory in ["packaging", "actors/tests"] {
        fs::create_dir_all(root.path().join(directory)).expect("writable");
    }
    commit("Makefile", MAKEFILE);
    commit("Cargo.toml", "version = \"1.0.0-dev\"");
    write(".git/break-chaos", "");
    assert_eq!(check(), (1, 15, 14));
    fs::remove_file(root.path().join(".git/break-chaos")).expect("removable");
    commit("packaging/README.md", "Documentation");
    commit("actors/tests/level-9.txt", "program 1.0.0");
    commit("Cargo.toml", "version = \"1.0.0\"");
    assert_eq!(check(), (0, 1, 15));
    write("main.rs", "");
    assert_eq!(check(), (1, 0, 0), "uncommitted code is refused");
    commit("main.rs", "");
    assert_eq!(check(), (0, 12, 15), "the state machine is unchanged");
    commit("actors/lib.rs", "");
    assert_eq!(check(), (0, 15, 15));
}

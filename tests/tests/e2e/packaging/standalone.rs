//! Each binary must compile standalone, as with `cargo install`. A workspace build unifies Cargo features, so our code
//! could come to rely on a feature that only another package enables. `make check PART=standalone` takes minutes to
//! detect that; this test prevents it by comparing the feature sets.

use std::collections::BTreeSet;
use std::process::Command;

use strowger_tests::binaries::{repository, run};

/// The direct dependencies of our crates in a build, as `NAME VERSION` and `NAME VERSION/FEATURE`.
fn features(selection: &str) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(repository()).args(["tree", "--locked", "--prefix=depth", "--format= {p}|{f}"]);
    let (code, tree, error) = run(cargo.args(selection.split(' ')));
    assert_eq!(code, 0, "{error}");
    let (mut parents, mut found) = (Vec::<&str>::new(), BTreeSet::new());
    for (package, features) in tree.lines().filter_map(|line| line.trim_end_matches(" (*)").split_once('|')) {
        let fields: Vec<&str> = package.split(' ').collect();
        parents.truncate(fields[0].parse().expect("a depth"));
        if parents.last().is_some_and(|parent| parent.starts_with("strowger")) {
            let name = fields[1..3].join(" ");
            found.extend(features.split_terminator(',').map(|feature| format!("{name}/{feature}")));
            found.insert(name);
        }
        parents.push(fields[1]);
    }
    found
}

#[test]
fn standalone_builds_enable_the_same_features_as_the_workspace() {
    let unified = features("--workspace --edges=normal,dev");
    for package in ["strowger", "strowger-node"] {
        let standalone = features(&format!("--package={package} --edges=normal"));
        let is_linked = |feature: &&String| feature.split_once('/').is_some_and(|(name, _)| standalone.contains(name));
        // Tokio's `test-util` feature (the paused clock) is the one expected difference, because only tests need it.
        let (paused_clock, missing): (Vec<&String>, Vec<&String>) =
            unified.difference(&standalone).filter(is_linked).partition(|feature| feature.ends_with("/test-util"));
        assert_eq!(paused_clock.len(), 1, "the comparison finds differences");
        assert!(missing.is_empty(), "{package} alone lacks {missing:?}: enable them in the workspace's Cargo.toml");
    }
}

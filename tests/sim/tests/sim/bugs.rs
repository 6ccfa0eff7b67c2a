//! Mutation tests: each patch in `bugs/` reintroduces a known bug in a copy of the sources, and the simulator must
//! report the property that it violates, or else the engine's contact model must. This shows that the checks are
//! effective. `STROWGER_BUGS=name,name` selects patches.

use std::path::{Path, PathBuf};
use std::process::Command;

/// Number of seeds within which a bug must be found.
const SEEDS: &str = "1000";
/// The whole workspace, because cargo reads every crate's manifest regardless of which it builds.
const SOURCES: [&str; 8] =
    ["actors", "admin-tui", "cluster", "node", "tests", "Cargo.lock", "Cargo.toml", "rust-toolchain.toml"];

fn repository() -> PathBuf {
    let manifest_dir = Path::new(env!("CARGO_MANIFEST_DIR"));
    manifest_dir.join("../..").canonicalize().expect("the workspace exists")
}

fn run(command: &mut Command) -> (bool, String) {
    let output = command.output().expect("the command starts");
    let text = [output.stdout, output.stderr].concat();
    (output.status.success(), String::from_utf8_lossy(&text).into_owned())
}

/// Copies the workspace sources.
fn copy_sources(into: &Path) {
    std::fs::create_dir_all(into).expect("writable temporary directory");
    let from = SOURCES.map(|source| repository().join(source));
    let (succeeded, text) = run(Command::new("cp").arg("-r").args(from).arg(into));
    assert!(succeeded, "{text}");
}

/// Builds the simulator in a source copy and returns the binary's path.
fn build(copy: &Path, target: &Path) -> PathBuf {
    let mut build = Command::new(env!("CARGO"));
    build.args(["build", "--release", "--locked", "--offline", "--quiet"]);
    build.args(["-p", "strowger-sim"]);
    build.current_dir(copy).env("CARGO_TARGET_DIR", target);
    // Bugs are found within a few seeds, so build time matters more than run time.
    build.env("CARGO_PROFILE_RELEASE_OPT_LEVEL", "1");
    build.env("CARGO_PROFILE_RELEASE_CODEGEN_UNITS", "256").env("CARGO_INCREMENTAL", "1");
    let (built, text) = run(&mut build);
    assert!(built, "the copy does not build:\n{text}");
    target.join("release/strowger-sim")
}

/// Runs seeds until one violates any of these properties. Returns that seed and the simulator's message.
fn find_failing_seed(binary: &Path, properties: &[&str]) -> Result<(String, String), String> {
    let (_, output) = run(Command::new(binary).args(["--seeds", SEEDS, "--first"]));
    let found = output.lines().find_map(|line| {
        let (seed, violation) = line.strip_prefix("seed ")?.split_once(" breaks ")?;
        let (property, _) = violation.split_once(':')?;
        properties.contains(&property).then(|| (seed.to_owned(), line.to_owned()))
    });
    found.ok_or(output)
}

/// A seed's trace, up to the line that names the violated property.
fn trace(binary: &Path, seed: &str) -> String {
    let (passed, output) = run(Command::new(binary).args(["--seed", seed, "--trace"]));
    assert!(!passed, "seed {seed} passes when rerun");
    // The remaining lines include the wall-clock duration.
    let end = output.find("BROKEN").expect("the trace names the violation");
    output.get(..end).unwrap_or_default().to_owned()
}

/// Runs the short comparison with the contact model in a source copy, and returns the history that differs.
fn find_failing_history(copy: &Path, target: &Path) -> Result<String, String> {
    let mut test = Command::new(env!("CARGO"));
    test.args(["test", "--locked", "--offline", "-p", "strowger-engine", "--test", "state_machine", "contact_model"]);
    let (_, output) = run(test.current_dir(copy).env("CARGO_TARGET_DIR", target));
    output.lines().find(|line| line.starts_with("Err(Fail(")).map(str::to_owned).ok_or(output)
}

fn git_apply(options: &[&str], patch: &Path, source: &Path) {
    let mut apply = Command::new("git");
    apply.arg("apply").args(options).arg(patch).current_dir(source);
    // The copy is inside this repository. Without this, git treats it as part of the repository and silently changes
    // nothing.
    apply.env("GIT_CEILING_DIRECTORIES", source.join(".."));
    let (applied, reason) = run(&mut apply);
    assert!(applied, "{} no longer applies:\n{reason}", patch.display());
}

/// Describes the seed that detects the bug in a patched copy.
fn detect_bug(patch: &Path, source: &Path, target: &Path) -> Result<String, String> {
    let text = std::fs::read_to_string(patch).map_err(|error| error.to_string())?;
    let properties = text.lines().find_map(|line| line.strip_prefix("breaks: "));
    let properties: Vec<&str> = properties.expect("the patch names the properties it violates").split(' ').collect();
    if properties == ["contact-model"] {
        return find_failing_history(source, target);
    }
    let binary = build(source, target);
    let (seed, line) = find_failing_seed(&binary, &properties)?;
    let (first, second) = (trace(&binary, &seed), trace(&binary, &seed));
    assert!(first == second, "{line}: two runs of the seed differ");
    Ok(format!("{line} ({} lines, reproducible)", first.lines().count()))
}

/// The patches that `STROWGER_BUGS` names, or all.
fn patches() -> Vec<PathBuf> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("bugs");
    let selected = std::env::var("STROWGER_BUGS").unwrap_or_default();
    if !selected.is_empty() {
        let path = |name| dir.join(format!("{name}.patch"));
        return selected.split(',').map(path).collect();
    }
    let mut patches: Vec<PathBuf> = std::fs::read_dir(dir)
        .expect("the bugs directory exists")
        .map(|entry| entry.expect("readable directory entry").path())
        .collect();
    patches.sort();
    assert!(patches.len() >= 3, "{patches:?}");
    patches
}

#[test]
fn bug_patches_still_apply() {
    for patch in patches() {
        git_apply(&["--check"], &patch, &repository());
    }
}

#[test]
#[ignore = "make test-long PART=sim-bugs"]
fn reintroduced_bugs_are_detected() {
    let base = Path::new(env!("CARGO_TARGET_TMPDIR")).join("bugs");
    let (source, target) = (base.join("source"), base.join("target"));
    // One copy serves all patches, so that cargo rebuilds only what they touch.
    let _ = std::fs::remove_dir_all(&source);
    copy_sources(&source);
    let mut missed = Vec::new();
    for patch in &patches() {
        let name = patch.file_stem().expect("a file").to_string_lossy();
        git_apply(&[], patch, &source);
        let detected = detect_bug(patch, &source, &target);
        git_apply(&["--reverse"], patch, &source);
        match detected {
            Ok(found) => println!("{name}: {found}"),
            Err(output) => {
                println!("{name}: not found");
                missed.push(format!("{name}, in {SEEDS} seeds:\n{output}"));
            }
        }
    }
    std::fs::remove_dir_all(&source).expect("removable source copy");
    assert!(missed.is_empty(), "not found: {}", missed.join("\n"));
}

//! The setup script: a no-op if nothing is missing, and a clear error if it cannot proceed.
//!
//! The real script runs. Only the commands that inspect or change the host (`dpkg-query`, `id`, `sudo`, `apt-get`) are
//! stubbed through `PATH`.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use strowger_tests::poll::within_time;
use strowger_tests::programs::{repository, run};

fn setup(arguments: &[&str]) -> Command {
    let mut command = Command::new(repository().join("packaging/setup.sh"));
    command.args(arguments).env_remove("JEMALLOC_OVERRIDE").env_remove("ROCKSDB_LIB_DIR").env_remove("ROCKSDB_STATIC");
    command
}

/// Writes stub scripts to `dir` and prepends it to `PATH`.
fn pretend(command: &mut Command, folder: &Path, programs: &[(&str, &str)]) {
    use std::os::unix::fs::PermissionsExt;
    for (name, body) in programs {
        let path = folder.join(name);
        std::fs::write(&path, format!("#!/bin/sh\n{body}\n")).expect("writable directory");
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).expect("permissions set");
    }
    let path = std::env::var("PATH").expect("PATH is set");
    command.env("PATH", format!("{}:{path}", folder.display()));
}

/// Traces the script to find the path with this prefix that it probes in the cache `dir`, since only the script knows
/// the name.
fn looked_for(folder: &Path, beginning: &str) -> String {
    let mut traced = Command::new("bash");
    traced
        .arg("-x")
        .arg(setup(&[]).get_program())
        .args(["run", "true"])
        .env("STROWGER_CACHE", folder)
        .env_remove("ROCKSDB_LIB_DIR");
    let (_, _, trace) = run(&mut traced);
    let at = trace.find(beginning).unwrap_or_else(|| panic!("no {beginning} in {trace}"));
    trace[at..].chars().take_while(|c| !c.is_whitespace()).collect()
}

/// The cache directory where the script expects RocksDB.
fn full_cache(folder: &Path) -> String {
    let library = looked_for(folder, &format!("{}/rocksdb-", folder.display()));
    library.trim_end_matches("/librocksdb.a").to_owned()
}

#[test]
fn prepared_machine_is_left_alone() {
    let folder = tempfile::tempdir().expect("temp dir");
    let cache = full_cache(folder.path());
    std::fs::create_dir_all(&cache).expect("writable directory");
    std::fs::write(format!("{cache}/librocksdb.a"), "").expect("writable directory");
    let mut command = setup(&["test"]);
    command.env("STROWGER_CACHE", folder.path());
    pretend(&mut command, folder.path(), &[("dpkg-query", "echo 'ii '"), ("apt-get", "echo called >&2; exit 9")]);
    let (code, out, err) = run(&mut command);
    assert_eq!((code, out.as_str(), err.as_str()), (0, "", ""));

    let mut command = setup(&["run", "printenv", "ROCKSDB_LIB_DIR", "ROCKSDB_STATIC"]);
    command.env("STROWGER_CACHE", folder.path());
    let (code, out, _) = run(&mut command);
    assert_eq!((code, out), (0, format!("{cache}\n1\n")));
}

#[test]
fn a_prepared_jemalloc_is_used_and_an_older_cache_has_none() {
    let folder = tempfile::tempdir().expect("temp dir");
    let cache = full_cache(folder.path());
    std::fs::create_dir_all(&cache).expect("writable directory");
    std::fs::write(format!("{cache}/librocksdb.a"), "").expect("writable directory");
    let named = || {
        let mut command = setup(&["run", "printenv", "JEMALLOC_OVERRIDE"]);
        command.env("STROWGER_CACHE", folder.path());
        let (code, out, _) = run(&mut command);
        (code, out)
    };
    assert_eq!(named(), (1, String::new()), "cargo builds it");

    let library = looked_for(folder.path(), &format!("{cache}/jemalloc-"));
    let (own_folder, _) = library.rsplit_once('/').expect("a path");
    std::fs::create_dir_all(own_folder).expect("writable directory");
    std::fs::write(&library, "").expect("writable directory");
    assert_eq!(named(), (0, format!("{library}\n")));
}

#[test]
fn a_user_without_rights_is_told_what_to_run() {
    let folder = tempfile::tempdir().expect("temp dir");
    let mut command = setup(&["test"]);
    pretend(
        &mut command,
        folder.path(),
        &[
            ("dpkg-query", "case \"$*\" in *libclang*) exit 1;; *) echo 'ii ';; esac"),
            ("id", "echo 1000"),
            ("sudo", "exit 1"),
            ("apt-get", "echo called >&2; exit 9"),
        ],
    );
    let (code, _, err) = run(&mut command);
    assert_eq!(code, 1);
    assert!(err.contains("apt-get install libclang-dev"), "{err}");
    assert!(!err.contains("called"), "apt must not be tried: {err}");
}

#[test]
fn missing_packages_are_installed_without_questions() {
    let folder = tempfile::tempdir().expect("temp dir");
    let cache = full_cache(folder.path());
    std::fs::create_dir_all(&cache).expect("writable directory");
    std::fs::write(format!("{cache}/librocksdb.a"), "").expect("writable directory");
    let mut command = setup(&["test"]);
    command.env("STROWGER_CACHE", folder.path());
    pretend(
        &mut command,
        folder.path(),
        &[
            ("dpkg-query", "case \"$*\" in *baresip*) exit 1;; *) echo 'ii ';; esac"),
            ("id", "echo 1000"),
            ("sudo", "[ \"$1\" = -n ] && shift && exec \"$@\""),
            ("apt-get", "echo \"apt $DEBIAN_FRONTEND $*\" >&2"),
        ],
    );
    let (code, _, err) = run(&mut command);
    assert_eq!(code, 0, "{err}");
    assert!(err.contains("installing baresip-core (for the tests)"), "{err}");
    assert!(err.contains("apt noninteractive") && err.contains(" -y "), "{err}");
}

#[test]
fn an_unknown_word_is_a_usage_error() {
    let (code, _, err) = run(&mut setup(&["conquer"]));
    assert_eq!(code, 1);
    assert!(err.contains("usage:"), "{err}");
}

#[test]
fn only_debug_builds_link_the_prebuilt_rocksdb() {
    let folder = tempfile::tempdir().expect("temp dir");
    let library = |mode: &str| {
        let mut command = setup(&[mode, "printenv", "ROCKSDB_LIB_DIR", "ROCKSDB_STATIC"]);
        run(command.env("STROWGER_CACHE", folder.path())).1
    };
    let source = full_cache(folder.path());
    std::fs::create_dir_all(&source).expect("writable directory");
    std::fs::write(format!("{source}/librocksdb.a"), "").expect("writable directory");
    assert_eq!(library("dev"), format!("{source}\n1\n"));

    let prebuilt = folder.path().join("prebuilt-rocksdb-11.8.1");
    std::fs::create_dir_all(&prebuilt).expect("writable directory");
    std::fs::write(prebuilt.join("librocksdb.so"), "").expect("writable directory");
    assert_eq!(library("dev"), format!("{}\n", prebuilt.display()));
    assert_eq!(library("run"), format!("{source}\n1\n"));
}

#[test]
fn failed_download_falls_back_to_the_source_build() {
    let folder = tempfile::tempdir().expect("temp dir");
    let mut command = setup(&["debug"]);
    command.env("STROWGER_CACHE", folder.path());
    // Without cargo, the source build stops at its first step.
    let programs = [("dpkg-query", "echo 'ii '"), ("micromamba", "exit 1"), ("cargo", "exit 1")];
    pretend(&mut command, folder.path(), &programs);
    let (code, _, err) = run(&mut command);
    assert_eq!(code, 0, "{err}");
    assert!(err.contains("micromamba failed; see "), "{err}");
    assert!(err.contains("building RocksDB once"), "{err}");
}

/// Time limit for a cold build, including RocksDB, on two busy cores.
const COLD_MAX: Duration = Duration::from_secs(90 * 60);

#[test]
#[ignore = "make test-long PART=install"]
fn a_fresh_clone_builds_demonstrates_and_tests() {
    let folder = tempfile::tempdir().expect("temp dir");
    let clone = folder.path().join("clone");
    let (code, _, err) = run(Command::new("git").arg("clone").arg("-q").arg(repository()).arg(&clone));
    assert_eq!(code, 0, "{err}");
    let make = |arguments: &[&str]| {
        let mut command = Command::new("make");
        command.current_dir(&clone).args(arguments).stdin(Stdio::null());
        for name in [
            "CARGO_TARGET_DIR",
            "JEMALLOC_OVERRIDE",
            "MAKEFLAGS",
            "NEXTEST_PROFILE",
            "ONLY",
            "ROCKSDB_LIB_DIR",
            "ROCKSDB_STATIC",
            "STROWGER_BIN_DIR",
        ] {
            command.env_remove(name);
        }
        for (name, below) in [
            ("CARGO_HOME", "cargo"),
            ("STROWGER_CACHE", "cache"),
            ("XDG_STATE_HOME", "state"),
            ("CCACHE_DIR", "ccache"),
        ] {
            command.env(name, folder.path().join(below));
        }
        command
    };
    let began = Instant::now();
    {
        let _alone = strowger_tests::network::alone();
        let log = std::fs::File::create(folder.path().join("log")).expect("writable directory");
        let mut demo = make(&["demo"])
            .stderr(log.try_clone().expect("cloned file handle"))
            .stdout(log)
            .process_group(0)
            .spawn()
            .expect("make is installed");
        let read = || std::fs::read_to_string(folder.path().join("log")).unwrap_or_default();
        let ready = within_time(COLD_MAX, || {
            let ended = demo.try_wait().expect("child status").is_some();
            (ended || read().lines().any(|line| line.starts_with("ready nodes="))).then_some(ended)
        });
        // Signal the whole process group, as Ctrl-C in a terminal would.
        let group = Pid::from_raw(i32::try_from(demo.id()).expect("a pid fits"));
        if ready == Some(false) {
            killpg(group, Signal::SIGTERM).expect("the demo runs");
        }
        let _ = demo.wait();
        assert_eq!(ready, Some(false), "make demo: {}", read());
        println!("make demo was ready after {} s", began.elapsed().as_secs());
    }
    let began = Instant::now();
    let (code, out, err) = run(&mut make(&["test"]));
    assert_eq!(code, 0, "make test: {out}{err}");
    println!("make test passed after {} s", began.elapsed().as_secs());
    let began = Instant::now();
    let (code, out, err) = run(&mut make(&["test"]));
    assert_eq!(code, 0, "make test, warm: {out}{err}");
    let took = began.elapsed();
    println!("make test passed again after {} s", took.as_secs());
}

#[test]
fn the_toolchain_is_pinned_and_versions_are_declared_once() {
    let read = |name: &str| std::fs::read_to_string(repository().join(name)).unwrap_or_else(|e| panic!("{name}: {e}"));
    assert!(read("rust-toolchain.toml").contains("channel = \""));
    assert!(repository().join("Cargo.lock").is_file(), "the lock file is committed");
    let root: toml::Table = read("Cargo.toml").parse().expect("valid TOML");
    let members = root["workspace"]["members"].as_array().expect("a list");
    for member in members.iter().filter_map(toml::Value::as_str) {
        let manifest: toml::Table = read(&format!("{member}/Cargo.toml")).parse().expect("valid TOML");
        assert_eq!(manifest["lints"]["workspace"].as_bool(), Some(true), "{member}");
        for kind in ["dependencies", "dev-dependencies", "build-dependencies"] {
            let Some(table) = manifest.get(kind).and_then(toml::Value::as_table) else {
                continue;
            };
            for (name, value) in table {
                let inherited = value.get("workspace").and_then(toml::Value::as_bool);
                assert_eq!(inherited, Some(true), "{member}: {name} does not inherit the workspace version");
            }
        }
    }
}

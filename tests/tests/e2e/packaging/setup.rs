//! The setup script does nothing if the host is already prepared, and fails with a clear error if it cannot proceed.
//!
//! The tests run the real script. Only the commands that inspect or change the host (`dpkg-query`, `id`, `sudo`,
//! `apt-get`) are stubbed through `PATH`.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use strowger_tests::binaries::{repository, run};
use strowger_tests::poll::poll_until;

fn setup(arguments: &[&str]) -> Command {
    let mut command = Command::new(repository().join("packaging/setup.sh"));
    command.args(arguments).env_remove("JEMALLOC_OVERRIDE").env_remove("ROCKSDB_LIB_DIR").env_remove("ROCKSDB_STATIC");
    command
}

/// Writes stub scripts to `dir` and prepends it to `PATH`.
fn stub_commands(command: &mut Command, dir: &Path, stubs: &[(&str, &str)]) {
    use std::os::unix::fs::PermissionsExt;
    for (name, body) in stubs {
        let path = dir.join(name);
        std::fs::write(&path, format!("#!/bin/sh\n{body}\n")).expect("writable directory");
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).expect("permissions set");
    }
    let path = std::env::var("PATH").expect("PATH is set");
    command.env("PATH", format!("{}:{path}", dir.display()));
}

/// Finds the path starting with `prefix` that the script looks for in the cache `dir`. Only the script knows the full
/// name, so it is run under `bash -x`.
fn probed_path(dir: &Path, prefix: &str) -> String {
    let mut traced = Command::new("bash");
    traced
        .arg("-x")
        .arg(setup(&[]).get_program())
        .args(["run", "true"])
        .env("STROWGER_CACHE", dir)
        .env_remove("ROCKSDB_LIB_DIR");
    let (_, _, trace) = run(&mut traced);
    let at = trace.find(prefix).unwrap_or_else(|| panic!("no {prefix} in {trace}"));
    trace[at..].chars().take_while(|c| !c.is_whitespace()).collect()
}

/// The cache directory where the script expects RocksDB.
fn rocksdb_cache_dir(dir: &Path) -> String {
    let library = probed_path(dir, &format!("{}/rocksdb-", dir.display()));
    library.trim_end_matches("/librocksdb.a").to_owned()
}

#[test]
fn setup_is_a_no_op_on_a_prepared_host() {
    let dir = tempfile::tempdir().expect("temp dir");
    let cache = rocksdb_cache_dir(dir.path());
    std::fs::create_dir_all(&cache).expect("writable directory");
    std::fs::write(format!("{cache}/librocksdb.a"), "").expect("writable directory");
    let mut command = setup(&["test"]);
    command.env("STROWGER_CACHE", dir.path());
    stub_commands(&mut command, dir.path(), &[("dpkg-query", "echo 'ii '"), ("apt-get", "echo called >&2; exit 9")]);
    let (code, out, err) = run(&mut command);
    assert_eq!((code, out.as_str(), err.as_str()), (0, "", ""));

    let mut command = setup(&["run", "printenv", "ROCKSDB_LIB_DIR", "ROCKSDB_STATIC"]);
    command.env("STROWGER_CACHE", dir.path());
    let (code, out, _) = run(&mut command);
    assert_eq!((code, out), (0, format!("{cache}\n1\n")));
}

#[test]
fn cached_jemalloc_is_used_only_if_present() {
    let dir = tempfile::tempdir().expect("temp dir");
    let cache = rocksdb_cache_dir(dir.path());
    std::fs::create_dir_all(&cache).expect("writable directory");
    std::fs::write(format!("{cache}/librocksdb.a"), "").expect("writable directory");
    let jemalloc_override = || {
        let mut command = setup(&["run", "printenv", "JEMALLOC_OVERRIDE"]);
        command.env("STROWGER_CACHE", dir.path());
        let (code, out, _) = run(&mut command);
        (code, out)
    };
    assert_eq!(jemalloc_override(), (1, String::new()), "cargo builds it");

    let library = probed_path(dir.path(), &format!("{cache}/jemalloc-"));
    let (library_dir, _) = library.rsplit_once('/').expect("a path");
    std::fs::create_dir_all(library_dir).expect("writable directory");
    std::fs::write(&library, "").expect("writable directory");
    assert_eq!(jemalloc_override(), (0, format!("{library}\n")));
}

#[test]
fn unprivileged_user_is_shown_the_install_command() {
    let dir = tempfile::tempdir().expect("temp dir");
    let mut command = setup(&["test"]);
    stub_commands(
        &mut command,
        dir.path(),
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
fn missing_packages_are_installed_noninteractively() {
    let dir = tempfile::tempdir().expect("temp dir");
    let cache = rocksdb_cache_dir(dir.path());
    std::fs::create_dir_all(&cache).expect("writable directory");
    std::fs::write(format!("{cache}/librocksdb.a"), "").expect("writable directory");
    let mut command = setup(&["test"]);
    command.env("STROWGER_CACHE", dir.path());
    stub_commands(
        &mut command,
        dir.path(),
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
fn unknown_subcommand_is_a_usage_error() {
    let (code, _, err) = run(&mut setup(&["conquer"]));
    assert_eq!(code, 1);
    assert!(err.contains("usage:"), "{err}");
}

#[test]
fn only_debug_builds_link_the_prebuilt_rocksdb() {
    let dir = tempfile::tempdir().expect("temp dir");
    let library = |mode: &str| {
        let mut command = setup(&[mode, "printenv", "ROCKSDB_LIB_DIR", "ROCKSDB_STATIC"]);
        run(command.env("STROWGER_CACHE", dir.path())).1
    };
    let source_build = rocksdb_cache_dir(dir.path());
    std::fs::create_dir_all(&source_build).expect("writable directory");
    std::fs::write(format!("{source_build}/librocksdb.a"), "").expect("writable directory");
    assert_eq!(library("dev"), format!("{source_build}\n1\n"));

    let prebuilt = dir.path().join("prebuilt-rocksdb-11.8.1");
    std::fs::create_dir_all(&prebuilt).expect("writable directory");
    std::fs::write(prebuilt.join("librocksdb.so"), "").expect("writable directory");
    assert_eq!(library("dev"), format!("{}\n", prebuilt.display()));
    assert_eq!(library("run"), format!("{source_build}\n1\n"));
}

#[test]
fn failed_download_falls_back_to_the_source_build() {
    let dir = tempfile::tempdir().expect("temp dir");
    let mut command = setup(&["debug"]);
    command.env("STROWGER_CACHE", dir.path());
    // Without cargo, the source build stops at its first step.
    let programs = [("dpkg-query", "echo 'ii '"), ("micromamba", "exit 1"), ("cargo", "exit 1")];
    stub_commands(&mut command, dir.path(), &programs);
    let (code, _, err) = run(&mut command);
    assert_eq!(code, 0, "{err}");
    assert!(err.contains("micromamba failed; see "), "{err}");
    assert!(err.contains("building RocksDB once"), "{err}");
}

/// Time limit for a cold build, including RocksDB, on two busy cores.
const COLD_BUILD_TIMEOUT: Duration = Duration::from_secs(90 * 60);

#[test]
#[ignore = "make test-long PART=install"]
fn fresh_clone_passes_make_demo_and_make_test() {
    let dir = tempfile::tempdir().expect("temp dir");
    let clone = dir.path().join("clone");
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
        for (name, subdir) in [
            ("CARGO_HOME", "cargo"),
            ("STROWGER_CACHE", "cache"),
            ("XDG_STATE_HOME", "state"),
            ("CCACHE_DIR", "ccache"),
        ] {
            command.env(name, dir.path().join(subdir));
        }
        command
    };
    let started = Instant::now();
    {
        let _lock = strowger_tests::network::lock_loopback();
        let log = std::fs::File::create(dir.path().join("log")).expect("writable directory");
        let mut demo = make(&["demo"])
            .stderr(log.try_clone().expect("cloned file handle"))
            .stdout(log)
            .process_group(0)
            .spawn()
            .expect("make is installed");
        let read = || std::fs::read_to_string(dir.path().join("log")).unwrap_or_default();
        let ready = poll_until(COLD_BUILD_TIMEOUT, || {
            let has_exited = demo.try_wait().expect("child status").is_some();
            (has_exited || read().lines().any(|line| line.starts_with("ready nodes="))).then_some(has_exited)
        });
        // Signal the whole process group, as Ctrl-C in a terminal would.
        let group = Pid::from_raw(i32::try_from(demo.id()).expect("a pid fits"));
        if ready == Some(false) {
            killpg(group, Signal::SIGTERM).expect("the demo runs");
        }
        let _ = demo.wait();
        assert_eq!(ready, Some(false), "make demo: {}", read());
        println!("make demo was ready after {} s", started.elapsed().as_secs());
    }
    let started = Instant::now();
    let (code, out, err) = run(&mut make(&["test"]));
    assert_eq!(code, 0, "make test: {out}{err}");
    println!("make test passed after {} s", started.elapsed().as_secs());
    let started = Instant::now();
    let (code, out, err) = run(&mut make(&["test"]));
    assert_eq!(code, 0, "make test, warm: {out}{err}");
    let elapsed = started.elapsed();
    println!("make test passed again after {} s", elapsed.as_secs());
}

#[test]
fn toolchain_is_pinned_and_versions_are_declared_once() {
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

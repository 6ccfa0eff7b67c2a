//! Tests of the address hook, with shell scripts.

use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt;
use std::sync::atomic::{AtomicBool, Ordering};

use super::*;

const FIRST: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
const SECOND: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 2));

/// A stub owner; the flag says whether the node has a lease.
impl HookOwner for Arc<AtomicBool> {
    fn holds(&self, _: IpAddr, _: u32) -> bool {
        self.load(Ordering::SeqCst)
    }

    fn on_acquired(&self, _: IpAddr) {}
}

struct Fixture {
    dir: tempfile::TempDir,
    hook: Arc<AddressHook>,
    lease: Arc<AtomicBool>,
}

impl Fixture {
    fn new(script: &str, timeout_s: u64) -> Self {
        let dir = tempfile::tempdir().expect("a directory");
        let command = dir.path().join("my hook");
        let script = format!("#!/bin/sh\ncd \"${{0%/*}}\"\necho \"$*\" >>log\n{script}\n");
        std::fs::write(&command, script).expect("written");
        std::fs::set_permissions(&command, std::fs::Permissions::from_mode(0o755)).expect("script is executable");
        let config = HookConfig { command, timeout: Duration::from_secs(timeout_s) };
        let hook = Arc::new(AddressHook::new(Some(config), NodeId(1), dir.path(), NodeAlarms::default()));
        Self { dir, hook, lease: Arc::new(AtomicBool::new(true)) }
    }

    fn hold(&self, addresses: &[IpAddr]) {
        let held = addresses.iter().map(|address| (*address, AddressAssignment { epoch: 7, med: 1 }));
        self.hook.reconcile(&held.collect(), &self.lease);
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.dir.path().join(name)).unwrap_or_default()
    }

    fn has_alarm(&self, text: &str) -> bool {
        self.hook.alarms.list().iter().any(|alarm| alarm.what.contains(text))
    }
}

async fn wait_until(what: &str, condition: impl Fn() -> bool) {
    let start = Instant::now();
    while !condition() {
        assert!(start.elapsed() < Duration::from_secs(20), "no {what}");
        sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test]
async fn hung_acquire_delays_neither_its_release_nor_other_addresses() {
    let node = Fixture::new("[ \"$1 $2\" != 'acquire 192.0.2.1' ] || sleep 60", 60);
    let steps: [&[IpAddr]; 3] = [&[FIRST], &[FIRST, SECOND], &[SECOND]];
    for (runs, held) in (1..).zip(steps) {
        node.hold(held);
        wait_until("run", || node.read("log").lines().count() == runs).await;
    }
    node.hook.shutdown().await;
    assert_eq!(
        node.read("log"),
        "acquire 192.0.2.1 7\nacquire 192.0.2.2 7\nrelease 192.0.2.1 7\nrelease 192.0.2.2 7\n"
    );
}

#[tokio::test]
async fn timeout_kills_the_process_group() {
    let node = Fixture::new("sleep 60 & echo $! >>pids; wait", 1);
    node.hold(&[FIRST]);
    wait_until("alarm", || node.has_alarm("timed out after 1 s")).await;
    let pids = node.read("pids");
    let path = format!("/proc/{}/cmdline", pids.lines().next().expect("the hook ran"));
    wait_until("kill", || std::fs::read(&path).unwrap_or_default().is_empty()).await;
}

#[tokio::test]
async fn failing_hook_is_retried_until_its_alarm_clears() {
    let node = Fixture::new("echo quota exceeded >&2; [ -e fixed ]", 10);
    node.hold(&[FIRST]);
    wait_until("handover", || node.hook.has_failed(FIRST)).await;
    assert!(node.has_alarm("exit status: 1 (quota exceeded)"));
    std::fs::write(node.dir.path().join("fixed"), "").expect("written");
    wait_until("recovery", || !node.hook.has_failed(FIRST)).await;
    assert!(node.hook.alarms.list().is_empty());
}

#[tokio::test]
async fn acquire_needs_a_lease_and_release_survives_a_crash() {
    let mut node = Fixture::new("", 10);
    node.lease.store(false, Ordering::SeqCst);
    node.hold(&[FIRST]);
    wait_until("marker", || node.read("address-hook/192.0.2.1") == "7 1").await;
    let config = node.hook.config.clone();
    node.hook = Arc::new(AddressHook::new(config, NodeId(1), node.dir.path(), NodeAlarms::default()));
    node.hold(&[]);
    wait_until("release", || node.read("address-hook/192.0.2.1").is_empty()).await;
    assert_eq!(node.read("log"), "release 192.0.2.1 7\n");
}

//! The address hook: an operator-supplied command that moves a service address in the network, such as a hosting
//! provider's floating IP.
//!
//! Each address has its own task, so hook invocations for one address run in order and do not delay other addresses.
//! Every `acquire` is eventually followed by a `release` or a newer `acquire`. A marker file records the pending
//! release, so that it survives a crash.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use parking_lot::Mutex;
use strowger_model::ids::NodeId;
use strowger_platform::alarms::{NodeAlarms, Severity};
use strowger_platform::config::routing::HookConfig;
use strowger_platform::operator_error::{code, printable};
use strowger_supervisor::task;
use tokio::io::AsyncReadExt;
use tokio::process::{Child, Command};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

/// Consecutive failures of `acquire` after which the address is handed over.
const ATTEMPTS: u32 = 3;
/// The initial retry delay.
const RETRY: Duration = Duration::from_millis(500);
/// The initial hold-down: how long a node declines an address after handing it over because the hook failed. The
/// hold-down has to expire, since the hook can only be tested by moving the address back.
const HOLD_DOWN: Duration = Duration::from_secs(30);
/// Maximum number of times that the retry delay and the hold-down are doubled.
const DOUBLINGS: u32 = 6;
const LEASE_POLL: Duration = Duration::from_millis(20);
/// How long shutdown waits for the hooks. Together with the rest of the daemon's shutdown, this stays below the systemd
/// unit's `TimeoutStopSec`.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// How much of the end of standard error is kept for the alarm.
const STDERR_BYTES: usize = 160;

/// The node on whose behalf the hook runs.
pub(crate) trait HookOwner: Clone + Send + Sync + 'static {
    /// True if the node has a lease and holds this epoch. Otherwise `acquire` could take the address from its
    /// successor.
    fn holds(&self, address: IpAddr, epoch: u32) -> bool;
    fn on_acquired(&self, address: IpAddr);
}

/// The assignment of an address to this node: its epoch and BGP MED.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AddressAssignment {
    pub epoch: u32,
    pub med: u32,
}

/// Runs the hook, if the node file has one.
pub struct AddressHook {
    config: Option<HookConfig>,
    node: NodeId,
    markers: PathBuf,
    alarms: NodeAlarms,
    workers: Mutex<Workers>,
    /// When each address's hold-down ends.
    hold_downs: Mutex<BTreeMap<IpAddr, Instant>>,
}

#[derive(Default)]
struct Workers {
    desired: BTreeMap<IpAddr, watch::Sender<Option<AddressAssignment>>>,
    tasks: Vec<JoinHandle<()>>,
    /// Addresses that a previous process did not release.
    unreleased: BTreeMap<IpAddr, AddressAssignment>,
    is_stopped: bool,
}

impl AddressHook {
    pub(crate) fn new(config: Option<HookConfig>, node: NodeId, data: &Path, alarms: NodeAlarms) -> Self {
        let markers = data.join("address-hook");
        let files = std::fs::read_dir(&markers).into_iter().flatten().flatten();
        let workers = Mutex::new(Workers {
            unreleased: files.filter_map(|file| read_marker(&file.path())).collect(),
            ..Workers::default()
        });
        Self { config, node, markers, alarms, workers, hold_downs: Mutex::default() }
    }

    /// Acquires these addresses and releases all others, in the background.
    pub(crate) fn reconcile(self: &Arc<Self>, held: &BTreeMap<IpAddr, AddressAssignment>, owner: &impl HookOwner) {
        let mut workers = self.workers.lock();
        let Some(config) = self.config.as_ref().filter(|_| !workers.is_stopped) else {
            return;
        };
        let unreleased = std::mem::take(&mut workers.unreleased);
        for &address in held.keys().chain(unreleased.keys()) {
            if workers.desired.contains_key(&address) {
                continue;
            }
            let (sender, desired) = watch::channel(held.get(&address).copied());
            let worker = Worker {
                hook: Arc::clone(self),
                config: config.clone(),
                address,
                unreleased: unreleased.get(&address).copied(),
                handovers: 0,
            };
            workers.desired.insert(address, sender);
            workers.tasks.push(task::spawn(worker.run(desired, owner.clone())));
        }
        for (address, sender) in &workers.desired {
            let assignment = held.get(address).copied();
            if sender.send_if_modified(|old| std::mem::replace(old, assignment) != assignment) && assignment.is_some() {
                self.hold_downs.lock().remove(address);
            }
        }
    }

    /// True while `acquire` keeps failing, and during the hold-down that follows.
    pub(crate) fn has_failed(&self, address: IpAddr) -> bool {
        let workers = self.workers.lock();
        let is_held = workers.desired.get(&address).is_some_and(|desired| desired.borrow().is_some());
        let until = self.hold_downs.lock().get(&address).copied();
        until.is_some_and(|until| is_held || Instant::now() < until)
    }

    /// Starts releasing every address, with one attempt each.
    pub(crate) fn stop(&self) {
        let mut workers = self.workers.lock();
        workers.is_stopped = true;
        workers.desired.clear();
    }

    /// Releases every address, and waits for the hooks. An unfinished release is repeated at the next start.
    pub async fn shutdown(&self) {
        self.stop();
        let mut tasks = std::mem::take(&mut self.workers.lock().tasks);
        if timeout(SHUTDOWN_TIMEOUT, join_all(&mut tasks)).await.is_err() {
            warn!(code = code::ADDRESS_HOOK, "the address hook did not finish before shutdown");
            for task in tasks.into_iter().filter(|task| !task.is_finished()) {
                task.abort();
                let _ = task.await;
            }
        }
    }
}

fn read_marker(path: &Path) -> Option<(IpAddr, AddressAssignment)> {
    let text = std::fs::read_to_string(path).ok()?;
    let (epoch, med) = text.split_once(' ')?;
    let (epoch, med) = (epoch.parse().ok()?, med.parse().ok()?);
    Some((path.file_name()?.to_str()?.parse().ok()?, AddressAssignment { epoch, med }))
}

fn backoff(first: Duration, repeats: u32) -> Duration {
    first * 2u32.pow(repeats.min(DOUBLINGS))
}

struct Worker {
    hook: Arc<AddressHook>,
    config: HookConfig,
    address: IpAddr,
    unreleased: Option<AddressAssignment>,
    /// Handovers since the last successful `acquire`.
    handovers: u32,
}

impl Worker {
    async fn run(mut self, mut desired: watch::Receiver<Option<AddressAssignment>>, owner: impl HookOwner) {
        let mut failures = 0u32;
        while desired.has_changed().is_ok() {
            let assignment = *desired.borrow_and_update();
            if let Some(assignment) = assignment {
                failures = 0;
                // If the assignment changes, kill the running `acquire`: it could otherwise take the address away from
                // its next holder.
                tokio::select! {
                    biased;
                    _ = desired.changed() => continue,
                    () = self.acquire(assignment, &owner) => {}
                }
            } else if !self.release().await {
                let _ = timeout(backoff(RETRY, failures), desired.changed()).await;
                failures = failures.saturating_add(1);
                continue;
            } else {
                // Keep the alarm raised until the hold-down ends, so that operators can see why the node declines the
                // address.
                let until = self.hook.hold_downs.lock().get(&self.address).copied();
                let remaining = until.map_or(Duration::ZERO, |until| until.saturating_duration_since(Instant::now()));
                if timeout(remaining, desired.changed()).await.is_ok() {
                    continue;
                }
                self.hook.alarms.clear(code::ADDRESS_HOOK, &self.address.to_string());
            }
            let _ = desired.changed().await;
        }
        self.release().await;
    }

    async fn acquire(&mut self, assignment: AddressAssignment, owner: &impl HookOwner) {
        // Recorded before the hook runs: an `acquire` that fails or is killed may still have moved the address.
        self.unreleased = Some(assignment);
        let _ = tokio::fs::create_dir_all(&self.hook.markers).await;
        let text = format!("{} {}", assignment.epoch, assignment.med);
        if let Err(error) = tokio::fs::write(self.marker(), text).await {
            warn!(address = %self.address, %error, "cannot record the address for release after a crash");
        }
        for attempt in 1..u32::MAX {
            // Checked before every attempt, because the lease may expire during the backoff.
            while !owner.holds(self.address, assignment.epoch) {
                sleep(LEASE_POLL).await;
            }
            if self.attempt("acquire", assignment, Severity::Critical).await {
                break;
            }
            if attempt == ATTEMPTS {
                self.handovers += 1;
            }
            if attempt >= ATTEMPTS {
                let until = Instant::now() + backoff(HOLD_DOWN, self.handovers - 1);
                self.hook.hold_downs.lock().insert(self.address, until);
            }
            sleep(backoff(RETRY, attempt - 1)).await;
        }
        self.handovers = 0;
        self.hook.alarms.clear(code::ADDRESS_HOOK, &self.address.to_string());
        self.hook.hold_downs.lock().remove(&self.address);
        owner.on_acquired(self.address);
    }

    /// True if nothing is left to release.
    async fn release(&mut self) -> bool {
        if let Some(assignment) = self.unreleased
            && self.attempt("release", assignment, Severity::Warning).await
        {
            self.unreleased = None;
            // A leftover marker only causes a redundant release.
            let _ = tokio::fs::remove_file(self.marker()).await;
        }
        self.unreleased.is_none()
    }

    fn marker(&self) -> PathBuf {
        self.hook.markers.join(self.address.to_string())
    }

    /// Runs the hook once, and raises the alarm if it fails. True on success.
    async fn attempt(&self, action: &str, assignment: AddressAssignment, severity: Severity) -> bool {
        let (address, alarms) = (self.address.to_string(), &self.hook.alarms);
        let mut command = Command::new(&self.config.command);
        command
            .arg(action)
            .arg(&address)
            .arg(assignment.epoch.to_string())
            .env("STROWGER_HOOK_NODE", self.hook.node.to_string())
            .env("STROWGER_HOOK_MED", assignment.med.to_string())
            .env_remove("NOTIFY_SOCKET");
        let Err(reason) = execute(command, self.config.timeout).await else {
            info!(address, action, epoch = assignment.epoch, "address hook succeeded");
            return true;
        };
        warn!(code = code::ADDRESS_HOOK, address, action, reason, "address hook failed");
        let what = format!("the address hook failed to {action} {address}: {reason}");
        let next = format!("check {}; the node retries", self.config.command.display());
        alarms.raise(code::ADDRESS_HOOK, address, severity, what, next);
        false
    }
}

/// Kills the child's process group when dropped, unless the child has exited.
struct ProcessGroup(Child);

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        if let Some(id) = self.0.id().and_then(|id| i32::try_from(id).ok()) {
            let _ = killpg(Pid::from_raw(id), Signal::SIGKILL);
        }
    }
}

async fn execute(mut command: Command, limit: Duration) -> Result<(), String> {
    command.process_group(0).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
    let child = command.spawn().map_err(|error| format!("cannot run it: {error}"))?;
    let mut group = ProcessGroup(child);
    let (mut stderr, mut tail) = (group.0.stderr.take(), Vec::new());
    // A background process may keep the pipe open, so only the hook's exit ends the run.
    let drain = async {
        let mut chunk = [0u8; 4_096];
        while let Some(pipe) = &mut stderr
            && let Ok(length @ 1..) = pipe.read(&mut chunk).await
        {
            tail.extend_from_slice(&chunk[..length]);
            tail.drain(..tail.len().saturating_sub(STDERR_BYTES));
        }
        std::future::pending().await
    };
    let exit = async {
        tokio::select! {
            biased;
            never = drain => never,
            status = group.0.wait() => status,
        }
    };
    let reason = match timeout(limit, exit).await {
        Ok(Ok(status)) if status.success() => return Ok(()),
        Ok(Ok(status)) => status.to_string(),
        Ok(Err(error)) => error.to_string(),
        Err(_) => format!("timed out after {} s", limit.as_secs()),
    };
    let text = String::from_utf8_lossy(&tail);
    Err(match text.trim().lines().next_back() {
        Some(line) => format!("{reason} ({})", printable(line)),
        None => reason,
    })
}

#[cfg(test)]
mod tests;

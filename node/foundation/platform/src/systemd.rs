//! Notifies the service manager, such as systemd (sd_notify(3)), of readiness, log reloads, shutdown and liveness.
//!
//! The watchdog ping has no timer of its own. The node's critical loops report each iteration, and a ping is sent only
//! when all of them have reported since the last one. So if one hangs, the service manager restarts the process.
//!
//! Without a service manager, nothing is sent.

use std::ffi::OsString;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use nix::time::{ClockId, clock_gettime};
use parking_lot::Mutex;

const PINGS_PER_TIMEOUT: u32 = 3;

/// The message is dropped if the service manager does not read it within this time.
const WRITE_TIMEOUT: Duration = Duration::from_secs(1);

/// A long-running loop that the watchdog monitors.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchdogCheck {
    /// Cluster membership.
    Cluster,
    /// Service address ownership.
    Addresses,
    /// The lease that gates outgoing SIP.
    Lease,
}

const CHECK_COUNT: usize = 3;

static MANAGER: LazyLock<Option<Manager>> = LazyLock::new(|| Manager::from_env(std::env::var_os));

/// Reports that a monitored loop has completed an iteration.
pub fn report_alive(check: WatchdogCheck) {
    if let Some(manager) = &*MANAGER {
        manager.report_alive(check, Instant::now());
    }
}

/// Sets the one-line status that the service manager shows.
pub fn notify_status(text: &str) {
    if let Some(manager) = &*MANAGER {
        manager.status(text);
    }
}

pub fn notify_ready() {
    if let Some(manager) = &*MANAGER {
        manager.state.lock().is_ready = true;
        manager.send("READY=1");
    }
}

/// Runs `work`, notifying the service manager that a reload is in progress.
pub fn reload(work: impl FnOnce()) {
    match &*MANAGER {
        Some(manager) => manager.reload(work),
        None => work(),
    }
}

pub fn notify_stopping() {
    if let Some(manager) = &*MANAGER {
        manager.send("STOPPING=1");
    }
}

/// The service manager of this process.
struct Manager {
    socket: UnixDatagram,
    address: SocketAddr,
    /// Minimum interval between watchdog pings; `None` if the watchdog is disabled.
    ping_interval: Option<Duration>,
    state: Mutex<NotifyState>,
}

#[derive(Default)]
struct NotifyState {
    /// The checks that have reported since the last ping.
    reported: [bool; CHECK_COUNT],
    last_ping: Option<Instant>,
    is_ready: bool,
    status: String,
}

impl Manager {
    /// Connects to the service manager given by `NOTIFY_SOCKET`.
    fn from_env(variable: impl Fn(&'static str) -> Option<OsString>) -> Option<Self> {
        let name = variable("NOTIFY_SOCKET")?;
        let address = match name.as_bytes() {
            [b'@', name @ ..] => SocketAddr::from_abstract_name(name),
            _ => SocketAddr::from_pathname(&name),
        };
        let socket = UnixDatagram::unbound().ok()?;
        socket.set_write_timeout(Some(WRITE_TIMEOUT)).ok()?;
        let number = |name: &'static str| variable(name)?.to_str()?.parse::<u64>().ok();
        // The variables are inherited, so they may be intended for a parent process.
        let is_for_this_process = number("WATCHDOG_PID").is_none_or(|pid| pid == u64::from(std::process::id()));
        let timeout = number("WATCHDOG_USEC").filter(|timeout| is_for_this_process && *timeout > 0);
        Some(Self {
            socket,
            address: address.ok()?,
            ping_interval: timeout.map(|timeout| Duration::from_micros(timeout) / PINGS_PER_TIMEOUT),
            state: Mutex::default(),
        })
    }

    fn report_alive(&self, check: WatchdogCheck, now: Instant) {
        let Some(interval) = self.ping_interval else { return };
        let should_ping = {
            let mut state = self.state.lock();
            state.reported[check as usize] = true;
            let is_due = state.last_ping.is_none_or(|at| now.duration_since(at) >= interval);
            let should_ping = is_due && state.reported == [true; CHECK_COUNT];
            if should_ping {
                state.reported = [false; CHECK_COUNT];
                state.last_ping = Some(now);
            }
            should_ping
        };
        if should_ping {
            self.send("WATCHDOG=1");
        }
    }

    fn status(&self, text: &str) {
        let text = text.replace('\n', " ");
        let message = format!("STATUS={text}");
        if std::mem::replace(&mut self.state.lock().status, text.clone()) != text {
            self.send(&message);
        }
    }

    fn reload(&self, work: impl FnOnce()) {
        // A reload ends with `READY=1`, which must not be sent before the node is first ready.
        if !self.state.lock().is_ready {
            return work();
        }
        let now = clock_gettime(ClockId::CLOCK_MONOTONIC).map(Duration::from);
        let now = now.unwrap_or_default().as_micros();
        self.send(&format!("RELOADING=1\nMONOTONIC_USEC={now}"));
        work();
        self.send("READY=1");
    }

    fn send(&self, message: &str) {
        if let Err(error) = self.socket.send_to_addr(message.as_bytes(), &self.address) {
            tracing::warn!(%error, message, "cannot notify systemd");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a mock service manager socket called `name`, and a client for it.
    fn pair(name: &str, watchdog: &str) -> (UnixDatagram, Manager) {
        let address = match name.strip_prefix('@') {
            Some(name) => SocketAddr::from_abstract_name(name),
            None => SocketAddr::from_pathname(name),
        };
        let listener = UnixDatagram::bind_addr(&address.expect("valid socket name")).expect("unused socket name");
        listener.set_nonblocking(true).expect("non-blocking mode");
        let manager = Manager::from_env(|variable| match variable {
            "NOTIFY_SOCKET" => Some(name.into()),
            "WATCHDOG_USEC" => Some(watchdog.into()),
            _ => None,
        });
        (listener, manager.expect("NOTIFY_SOCKET is set"))
    }

    fn receive(listener: &UnixDatagram) -> Option<String> {
        let mut message = [0; 256];
        let length = listener.recv(&mut message).ok()?;
        Some(String::from_utf8_lossy(&message[..length]).into_owned())
    }

    #[test]
    fn watchdog_ping_requires_every_check() {
        let dir = tempfile::tempdir().expect("temp dir");
        let name = dir.path().join("notify");
        let (listener, manager) = pair(name.to_str().expect("UTF-8 path"), "3000000");
        let started = Instant::now();
        for second in 0..9 {
            let now = started + Duration::from_secs(second);
            manager.report_alive(WatchdogCheck::Cluster, now);
            manager.report_alive(WatchdogCheck::Lease, now);
        }
        assert_eq!(receive(&listener), None, "the address loop has not reported");
        manager.report_alive(WatchdogCheck::Addresses, started);
        assert_eq!(receive(&listener).as_deref(), Some("WATCHDOG=1"));
        for check in [WatchdogCheck::Cluster, WatchdogCheck::Lease, WatchdogCheck::Addresses] {
            manager.report_alive(check, started + Duration::from_millis(500));
        }
        assert_eq!(receive(&listener), None, "the last ping is too recent");
    }

    #[test]
    fn reload_is_reported_only_after_ready() {
        let name = format!("@strowger-test-{}", std::process::id());
        let (listener, manager) = pair(&name, "");
        manager.report_alive(WatchdogCheck::Cluster, Instant::now());
        manager.reload(|| {});
        assert_eq!(receive(&listener), None, "not ready yet");
        manager.state.lock().is_ready = true;
        manager.reload(|| manager.status("one\ntwo"));
        manager.status("one two");
        let reloading = receive(&listener).expect("a message");
        assert!(reloading.starts_with("RELOADING=1\nMONOTONIC_USEC="), "{reloading}");
        assert_eq!(receive(&listener).as_deref(), Some("STATUS=one two"));
        assert_eq!(receive(&listener).as_deref(), Some("READY=1"));
        assert_eq!(receive(&listener), None);
    }
}

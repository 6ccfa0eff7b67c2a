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

const SIGNS: u32 = 3;

/// The message is dropped if the service manager does not read it within this time.
const PATIENCE: Duration = Duration::from_secs(1);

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

const DUTIES: usize = 3;

static MANAGER: LazyLock<Option<Manager>> = LazyLock::new(|| Manager::named_by(std::env::var_os));

/// Reports that a monitored loop has completed an iteration.
pub fn report_alive(duty: WatchdogCheck) {
    if let Some(manager) = &*MANAGER {
        manager.turned(duty, Instant::now());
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
        manager.said.lock().is_ready = true;
        manager.send("READY=1");
    }
}

/// Does `work` and reports it as a reload.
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
    to: SocketAddr,
    /// Minimum interval between watchdog pings; `None` if the watchdog is disabled.
    pause: Option<Duration>,
    said: Mutex<Said>,
}

#[derive(Default)]
struct Said {
    /// The checks that have reported since the last ping.
    turned: [bool; DUTIES],
    lived: Option<Instant>,
    is_ready: bool,
    status: String,
}

impl Manager {
    /// Connects to the service manager given by `NOTIFY_SOCKET`.
    fn named_by(variable: impl Fn(&'static str) -> Option<OsString>) -> Option<Self> {
        let name = variable("NOTIFY_SOCKET")?;
        let to = match name.as_bytes() {
            [b'@', name @ ..] => SocketAddr::from_abstract_name(name),
            _ => SocketAddr::from_pathname(&name),
        };
        let socket = UnixDatagram::unbound().ok()?;
        socket.set_write_timeout(Some(PATIENCE)).ok()?;
        let number = |name: &'static str| variable(name)?.to_str()?.parse::<u64>().ok();
        // The variables are inherited, so they may be intended for a parent process.
        let is_meant = number("WATCHDOG_PID").is_none_or(|pid| pid == u64::from(std::process::id()));
        let timeout = number("WATCHDOG_USEC").filter(|timeout| is_meant && *timeout > 0);
        Some(Self {
            socket,
            to: to.ok()?,
            pause: timeout.map(|timeout| Duration::from_micros(timeout) / SIGNS),
            said: Mutex::default(),
        })
    }

    fn turned(&self, duty: WatchdogCheck, now: Instant) {
        let Some(pause) = self.pause else { return };
        let lives = {
            let mut said = self.said.lock();
            said.turned[duty as usize] = true;
            let is_due = said.lived.is_none_or(|at| now.duration_since(at) >= pause);
            let lives = is_due && said.turned == [true; DUTIES];
            if lives {
                said.turned = [false; DUTIES];
                said.lived = Some(now);
            }
            lives
        };
        if lives {
            self.send("WATCHDOG=1");
        }
    }

    fn status(&self, text: &str) {
        let text = text.replace('\n', " ");
        let message = format!("STATUS={text}");
        if std::mem::replace(&mut self.said.lock().status, text.clone()) != text {
            self.send(&message);
        }
    }

    fn reload(&self, work: impl FnOnce()) {
        // A reload ends with `READY=1`, which must not be sent before the node is first ready.
        if !self.said.lock().is_ready {
            return work();
        }
        let now = clock_gettime(ClockId::CLOCK_MONOTONIC).map(Duration::from);
        let now = now.unwrap_or_default().as_micros();
        self.send(&format!("RELOADING=1\nMONOTONIC_USEC={now}"));
        work();
        self.send("READY=1");
    }

    fn send(&self, message: &str) {
        if let Err(error) = self.socket.send_to_addr(message.as_bytes(), &self.to) {
            tracing::warn!(%error, message, "cannot notify systemd");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a mock service manager socket called `name`, and a client for it.
    fn pair(name: &str, watchdog: &str) -> (UnixDatagram, Manager) {
        let at = match name.strip_prefix('@') {
            Some(name) => SocketAddr::from_abstract_name(name),
            None => SocketAddr::from_pathname(name),
        };
        let heard = UnixDatagram::bind_addr(&at.expect("valid socket name")).expect("unused socket name");
        heard.set_nonblocking(true).expect("non-blocking mode");
        let manager = Manager::named_by(|variable| match variable {
            "NOTIFY_SOCKET" => Some(name.into()),
            "WATCHDOG_USEC" => Some(watchdog.into()),
            _ => None,
        });
        (heard, manager.expect("NOTIFY_SOCKET is set"))
    }

    fn next(heard: &UnixDatagram) -> Option<String> {
        let mut message = [0; 256];
        let length = heard.recv(&mut message).ok()?;
        Some(String::from_utf8_lossy(&message[..length]).into_owned())
    }

    #[test]
    fn node_lives_only_while_every_duty_turns() {
        let folder = tempfile::tempdir().expect("temp dir");
        let name = folder.path().join("notify");
        let (heard, manager) = pair(name.to_str().expect("UTF-8 path"), "3000000");
        let began = Instant::now();
        for second in 0..9 {
            let now = began + Duration::from_secs(second);
            manager.turned(WatchdogCheck::Cluster, now);
            manager.turned(WatchdogCheck::Lease, now);
        }
        assert_eq!(next(&heard), None, "the address loop has not reported");
        manager.turned(WatchdogCheck::Addresses, began);
        assert_eq!(next(&heard).as_deref(), Some("WATCHDOG=1"));
        for duty in [WatchdogCheck::Cluster, WatchdogCheck::Lease, WatchdogCheck::Addresses] {
            manager.turned(duty, began + Duration::from_millis(500));
        }
        assert_eq!(next(&heard), None, "the last ping is too recent");
    }

    #[test]
    fn reload_is_reported_once_the_node_serves() {
        let name = format!("@strowger-test-{}", std::process::id());
        let (heard, manager) = pair(&name, "");
        manager.turned(WatchdogCheck::Cluster, Instant::now());
        manager.reload(|| {});
        assert_eq!(next(&heard), None, "not ready yet");
        manager.said.lock().is_ready = true;
        manager.reload(|| manager.status("one\ntwo"));
        manager.status("one two");
        let reloading = next(&heard).expect("a message");
        assert!(reloading.starts_with("RELOADING=1\nMONOTONIC_USEC="), "{reloading}");
        assert_eq!(next(&heard).as_deref(), Some("STATUS=one two"));
        assert_eq!(next(&heard).as_deref(), Some("READY=1"));
        assert_eq!(next(&heard), None);
    }
}

//! Runs Kamailio as a third-party SIP proxy, configured by `tests/machines/proxy.cfg`.

use std::fs::File;
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::binaries;
use crate::deb_package::DebPackage;
use crate::poll::{DEADLINE, poll_until};

/// How long to wait for it to exit.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

/// A running Kamailio, stopped on drop.
pub struct Kamailio {
    log: PathBuf,
    child: Child,
}

impl Kamailio {
    /// Starts Kamailio from `package` and waits until it listens on `listen_addr`. `dir` must hold its certificate, key
    /// and trusted CA certificate, under the names in `tls.cfg`.
    pub fn start(package: &DebPackage, dir: &Path, listen_addr: SocketAddr) -> Self {
        for name in ["proxy.cfg", "tls.cfg"] {
            let from = binaries::fixture(&format!("machines/{name}"));
            std::fs::copy(from, dir.join(name)).expect("writable directory");
        }
        Self::start_with_config(package, dir, listen_addr)
    }

    /// As [`Self::start`], with the `proxy.cfg` already in `dir`.
    pub fn start_with_config(package: &DebPackage, dir: &Path, listen_addr: SocketAddr) -> Self {
        let modules = "usr/lib/x86_64-linux-gnu/kamailio/modules";
        let program = package.command("usr/sbin/kamailio");
        let log = File::create(dir.join("log")).expect("writable directory");
        // Its workers exit with the main process.
        let child = Command::new("setpriv")
            .args(["--pdeathsig", "TERM"])
            .arg(program.get_program())
            .args(program.get_args())
            .arg("-f")
            .arg(dir.join("proxy.cfg"))
            .arg("-L")
            .arg(package.root().join(modules))
            .arg("-Y")
            .arg(dir)
            .args(["-DD", "-E", "-m", "512", "-M", "8"])
            .stdin(Stdio::null())
            .stdout(log.try_clone().expect("clonable file handle"))
            .stderr(log)
            .spawn()
            .expect("the package is unpacked");
        let kamailio = Self { log: dir.join("log"), child };
        let started = poll_until(DEADLINE, || TcpStream::connect(listen_addr).ok());
        assert!(started.is_some(), "Kamailio failed to start: {}", kamailio.log());
        kamailio
    }

    /// The PID of its main process.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Its log so far.
    pub fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_default()
    }
}

impl Drop for Kamailio {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.log());
        }
        if let Ok(pid) = i32::try_from(self.child.id()) {
            let _ = kill(Pid::from_raw(pid), Signal::SIGTERM);
        }
        if poll_until(SHUTDOWN_TIMEOUT, || self.child.try_wait().ok().flatten()).is_none() {
            let _ = self.child.kill();
            let _ = self.child.wait();
        }
    }
}

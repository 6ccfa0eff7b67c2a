//! Machines of their own: Debian systems that run as containers, each with its own files, systemd
//! and address, on one network.
//!
//! `packaging/setup.sh machines` makes the systems. Machines share them and keep their changes in
//! memory, until their power is cut. All of it needs root. Phones get a place on the same network by [`crate::behind::Behind::bridge`].

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::apart::clear_up;
use crate::poll::{DEADLINE, within_time};
use crate::programs::{self, ip};

/// After this time the processes of a machine without power are gone.
const END_MAX: Duration = Duration::from_secs(10);
/// A command that takes longer is ended, in seconds.
const COMMAND_MAX: &str = "180";

/// Lets a machine use eBPF. The one at this address may not, like many containers; the service has to start there too.
const BPF: [&str; 2] = ["--capability=CAP_BPF", "--system-call-filter=bpf"];
const WITHOUT_BPF: u8 = 13;

/// Folders with the control groups that service managers use; the first one that is there counts.
const GROUPS: [&str; 3] = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified", "/sys/fs/cgroup/systemd"];
/// A shell that runs the words behind it in the control group that comes first.
const IN_GROUP: &str = "echo 0 >\"$0/cgroup.procs\" && exec \"$@\"";

/// The network of the machines, 192.0.2.0/24.
pub struct Lan {
    /// The folder with the systems.
    systems: PathBuf,
}

/// A machine that runs. Its power is cut when it is dropped.
pub struct Machine {
    name: String,
    container: Child,
    /// Its first process, as this machine sees it.
    first: u32,
}

/// An address of the network.
pub fn address(last: u8) -> IpAddr {
    IpAddr::from([192, 0, 2, last])
}

impl Lan {
    /// Makes the network, and first the systems if there are none yet. The calling thread moves to
    /// its bridge. `None`, with a message, if this machine does not allow that.
    pub fn make() -> Option<Self> {
        let mut setup = Command::new(programs::repository().join("packaging/setup.sh"));
        let made = setup.arg("machines").stderr(Stdio::inherit()).output();
        let made = made.expect("the repository has it");
        if !made.status.success() {
            crate::prerequisite::missing("root, debootstrap and systemd-nspawn");
            return None;
        }
        if let Err(why) = make_network() {
            crate::prerequisite::missing(format!("root, for network namespaces ({why})"));
            return None;
        }
        let systems = String::from_utf8_lossy(&made.stdout);
        Some(Self { systems: PathBuf::from(systems.trim()) })
    }

    /// Starts a machine with this system at the address 192.0.2.`last`. Does not wait for it. The
    /// machine ends with the calling thread.
    pub fn start(&self, name: &str, system: &str, last: u8) -> Machine {
        let namespace = namespace(name);
        connect(&namespace, name, last).expect("the network is there");
        // Without a service manager on this machine, there is none to ask for a control group.
        // Each machine still needs one of its own: if two share one, each removes groups in which
        // the other is about to start a service, and that service fails.
        let is_managed = Path::new("/run/systemd/system").exists();
        let mut command = if is_managed {
            Command::new("setpriv")
        } else {
            let mut shell = Command::new("sh");
            shell.args(["-c", IN_GROUP]).arg(make_group(&namespace));
            shell.arg("setpriv");
            shell
        };
        let container = command
            // If this thread ends without ending the machine, the machine shuts down.
            .args(["--pdeathsig=TERM", "systemd-nspawn", "--quiet"])
            .args(["--register=no", "--console=pipe", "--boot", "--volatile=overlay"])
            .args((!is_managed).then_some("--keep-unit"))
            .arg("--capability=CAP_NET_ADMIN")
            .args(BPF.iter().filter(|_| last != WITHOUT_BPF))
            .arg(format!("--network-namespace-path=/run/netns/{namespace}"))
            .arg(format!("--hostname={name}"))
            .arg("--directory")
            .arg(self.systems.join(system))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("installed by packaging/setup.sh");
        Machine { name: name.to_owned(), container, first: 0 }
    }
}

impl Machine {
    /// Waits until its service manager has started everything.
    pub fn wait(&mut self) {
        let started = within_time(DEADLINE, || {
            let ended = self.container.try_wait().ok().flatten();
            assert!(ended.is_none(), "{} ended: {ended:?}", self.name);
            self.first = first_process(&self.container)?;
            let (_, said, _) = self.run("systemctl is-system-running");
            (said.trim() == "running").then_some(())
        });
        assert!(started.is_some(), "{} has not started within {} s: {}", self.name, DEADLINE.as_secs(), self.trouble());
    }

    /// The state of its service manager, the units that failed or are still awaited, and warnings.
    fn trouble(&self) -> String {
        let (_, out, err) = self.run(
            "systemctl is-system-running; systemctl --no-pager --failed; \
             systemctl --no-pager list-jobs; journalctl --no-pager --priority=warning --lines=20",
        );
        format!("{out}{err}")
    }

    /// Its name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Runs a line as root in a shell on this machine, in the folder `/srv`. Returns exit code,
    /// stdout and stderr.
    pub fn run(&self, line: &str) -> (i32, String, String) {
        // A command that waits for ever would keep its machine from shutting down, and a test from
        // ending.
        let mut command = Command::new("setpriv");
        command
            .args(["--pdeathsig=KILL", "timeout", "--kill-after=5"])
            .arg(COMMAND_MAX)
            .args(["setpriv", "--pdeathsig=KILL", "nsenter"])
            .arg(format!("--target={}", self.first))
            .args(["--mount", "--uts", "--ipc", "--net", "--pid", "--root"])
            .args(["env", "--ignore-environment", "HOME=/root", "LANG=C.UTF-8"])
            .arg("PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
            .args(["DEBIAN_FRONTEND=noninteractive", "sh", "-c"])
            .arg(format!("cd /srv && {line}"));
        programs::run(&mut command)
    }

    /// Writes a file on this machine.
    pub fn write(&self, path: &str, content: impl AsRef<[u8]>) {
        let path = format!("/proc/{}/root{path}", self.first);
        std::fs::write(&path, content).unwrap_or_else(|error| panic!("{path}: {error}"));
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        // All processes of a container end with its first, but not with the program that made it.
        let pid = first_process(&self.container).unwrap_or(self.container.id());
        let pid = Pid::from_raw(i32::try_from(pid).expect("a pid fits"));
        let _ = kill(pid, Signal::SIGKILL);
        if within_time(END_MAX, || self.container.try_wait().ok().flatten()).is_none() {
            println!("{} does not end: process {}", self.name, self.container.id());
        }
        let namespace = namespace(&self.name);
        for groups in GROUPS {
            remove_group(&Path::new(groups).join(&namespace));
        }
        let _ = ip(&format!("netns delete {namespace}"));
    }
}

/// Makes a control group for a machine.
fn make_group(name: &str) -> PathBuf {
    let mut folders = GROUPS.iter().map(Path::new);
    let folder = folders.find(|folder| folder.join("cgroup.procs").exists());
    let group = folder.expect("Linux has control groups").join(name);
    std::fs::create_dir(&group).expect("root may make control groups");
    group
}

/// Removes a control group with those in it. The files in it are the kernel's, and go with it.
fn remove_group(group: &Path) {
    let entries = std::fs::read_dir(group).into_iter().flatten().flatten();
    for entry in entries {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove_group(&entry.path());
        }
    }
    let _ = std::fs::remove_dir(group);
}

/// The first process of a container: the youngest child of the program that made it.
fn first_process(container: &Child) -> Option<u32> {
    let pid = container.id();
    let children = format!("/proc/{pid}/task/{pid}/children");
    let children = std::fs::read_to_string(children).ok()?;
    children.split_whitespace().next_back()?.parse().ok()
}

/// The prefix is that of [`crate::apart`], which deletes what a killed test program left behind.
fn namespace(name: &str) -> String {
    format!("strowger-apart-{}-{name}", std::process::id())
}

/// A bridge in a network namespace of this thread's own.
fn make_network() -> Result<(), String> {
    clear_up();
    unshare(CloneFlags::CLONE_NEWNET).map_err(|error| error.to_string())?;
    ip("link set lo up")?;
    ip("link add bridge type bridge")?;
    ip("link set bridge up")
}

/// Makes the namespace of a machine and connects it to the bridge.
fn connect(namespace: &str, name: &str, last: u8) -> Result<(), String> {
    ip(&format!("netns add {namespace}"))?;
    ip(&format!("-n {namespace} link set lo up"))?;
    let peer = format!("type veth peer name lan netns {namespace}");
    ip(&format!("link add {name} {peer}"))?;
    ip(&format!("link set {name} master bridge up"))?;
    let address = address(last);
    ip(&format!("-n {namespace} address add {address}/24 dev lan"))?;
    ip(&format!("-n {namespace} link set lan up"))
}

//! Debian machines run as containers on one network, each with its own file system, systemd and address.
//!
//! `packaging/setup.sh machines` builds the root images. Machines share them and keep their changes in memory until
//! powered off. All of this needs root. Phones join the same network with [`crate::netns_host::NetnsHost::on_bridge`].

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::binaries::{self, ip};
use crate::netns_cluster::remove_stale_namespaces;
use crate::poll::{DEADLINE, poll_until};

/// How long to wait for a killed container to exit.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// The command timeout, in seconds.
const COMMAND_TIMEOUT_S: &str = "180";

/// `systemd-nspawn` flags that allow eBPF. The machine whose last address octet is `WITHOUT_BPF` runs without them, as
/// many containers do, to check that the service still starts.
const BPF: [&str; 2] = ["--capability=CAP_BPF", "--system-call-filter=bpf"];
const WITHOUT_BPF: u8 = 13;

/// Candidate cgroup mount points; the first that exists is used.
const CGROUP_ROOTS: [&str; 3] = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified", "/sys/fs/cgroup/systemd"];
/// A shell script that joins the cgroup `$0` and then executes its arguments.
const EXEC_IN_CGROUP: &str = "echo 0 >\"$0/cgroup.procs\" && exec \"$@\"";

/// The machines' network, 192.0.2.0/24.
pub struct Lan {
    /// The directory of root images.
    images: PathBuf,
}

/// A running machine, powered off on drop.
pub struct Machine {
    name: String,
    container: Child,
    /// The PID of its init process, as seen from the host.
    init_pid: u32,
}

/// The address with this last octet.
pub fn address(octet: u8) -> IpAddr {
    IpAddr::from([192, 0, 2, octet])
}

impl Lan {
    /// Builds any missing images, creates the network, and moves the calling thread into its namespace. Reports a skip
    /// and returns `None` if the host does not allow that.
    pub fn create() -> Option<Self> {
        let mut setup = Command::new(binaries::repository().join("packaging/setup.sh"));
        let output = setup.arg("machines").stderr(Stdio::inherit()).output();
        let output = output.expect("setup.sh runs");
        if !output.status.success() {
            crate::prerequisite::missing("root, debootstrap and systemd-nspawn");
            return None;
        }
        if let Err(reason) = create_network() {
            crate::prerequisite::missing(format!("root, for network namespaces ({reason})"));
            return None;
        }
        let images = String::from_utf8_lossy(&output.stdout);
        Some(Self { images: PathBuf::from(images.trim()) })
    }

    /// Boots `image` at 192.0.2.`octet`, without waiting for it. The machine shuts down when the calling thread exits.
    pub fn start(&self, name: &str, image: &str, octet: u8) -> Machine {
        let namespace = namespace(name);
        connect(&namespace, name, octet).expect("the bridge exists");
        // Without systemd on the host, no cgroup is allocated automatically, so create one per machine. If two machines
        // shared a cgroup, each could remove a child cgroup in which the other is about to start a service, and that
        // service would fail.
        let has_systemd = Path::new("/run/systemd/system").exists();
        let mut command = if has_systemd {
            Command::new("setpriv")
        } else {
            let mut shell = Command::new("sh");
            shell.args(["-c", EXEC_IN_CGROUP]).arg(create_cgroup(&namespace));
            shell.arg("setpriv");
            shell
        };
        let container = command
            // Shut the machine down if this thread exits without dropping it.
            .args(["--pdeathsig=TERM", "systemd-nspawn", "--quiet"])
            .args(["--register=no", "--console=pipe", "--boot", "--volatile=overlay"])
            .args((!has_systemd).then_some("--keep-unit"))
            .arg("--capability=CAP_NET_ADMIN")
            .args(BPF.iter().filter(|_| octet != WITHOUT_BPF))
            .arg(format!("--network-namespace-path=/run/netns/{namespace}"))
            .arg(format!("--hostname={name}"))
            .arg("--directory")
            .arg(self.images.join(image))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("installed by packaging/setup.sh");
        Machine { name: name.to_owned(), container, init_pid: 0 }
    }
}

impl Machine {
    /// Waits until systemd has finished booting.
    pub fn wait_booted(&mut self) {
        let started = poll_until(DEADLINE, || {
            let status = self.container.try_wait().ok().flatten();
            assert!(status.is_none(), "{} exited: {status:?}", self.name);
            self.init_pid = find_init_pid(&self.container)?;
            let (_, output, _) = self.run("systemctl is-system-running");
            (output.trim() == "running").then_some(())
        });
        assert!(
            started.is_some(),
            "{} has not started within {} s: {}",
            self.name,
            DEADLINE.as_secs(),
            self.diagnostics()
        );
    }

    /// systemd's state, failed units, pending jobs and recent warnings.
    fn diagnostics(&self) -> String {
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

    /// Runs a shell command as root in `/srv` on this machine. Returns the exit code, stdout and stderr.
    pub fn run(&self, line: &str) -> (i32, String, String) {
        // A hung command would block the machine's shutdown, and so the test.
        let mut command = Command::new("setpriv");
        command
            .args(["--pdeathsig=KILL", "timeout", "--kill-after=5"])
            .arg(COMMAND_TIMEOUT_S)
            .args(["setpriv", "--pdeathsig=KILL", "nsenter"])
            .arg(format!("--target={}", self.init_pid))
            .args(["--mount", "--uts", "--ipc", "--net", "--pid", "--root"])
            .args(["env", "--ignore-environment", "HOME=/root", "LANG=C.UTF-8"])
            .arg("PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
            .args(["DEBIAN_FRONTEND=noninteractive", "sh", "-c"])
            .arg(format!("cd /srv && {line}"));
        binaries::run(&mut command)
    }

    /// Writes a file on this machine.
    pub fn write(&self, path: &str, content: impl AsRef<[u8]>) {
        let path = format!("/proc/{}/root{path}", self.init_pid);
        std::fs::write(&path, content).unwrap_or_else(|error| panic!("{path}: {error}"));
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        // Killing the container's init kills all its processes; killing `systemd-nspawn` does not.
        let pid = find_init_pid(&self.container).unwrap_or(self.container.id());
        let pid = Pid::from_raw(i32::try_from(pid).expect("a pid fits"));
        let _ = kill(pid, Signal::SIGKILL);
        if poll_until(SHUTDOWN_TIMEOUT, || self.container.try_wait().ok().flatten()).is_none() {
            println!("{} did not exit: process {}", self.name, self.container.id());
        }
        let namespace = namespace(&self.name);
        for root in CGROUP_ROOTS {
            remove_cgroup(&Path::new(root).join(&namespace));
        }
        let _ = ip(&format!("netns delete {namespace}"));
    }
}

/// Creates a cgroup for a machine.
fn create_cgroup(name: &str) -> PathBuf {
    let mut dirs = CGROUP_ROOTS.iter().map(Path::new);
    let dir = dirs.find(|dir| dir.join("cgroup.procs").exists());
    let cgroup = dir.expect("a mounted cgroup hierarchy").join(name);
    std::fs::create_dir(&cgroup).expect("root can create cgroups");
    cgroup
}

/// Removes a cgroup recursively. Its control files belong to the kernel and disappear with it.
fn remove_cgroup(cgroup: &Path) {
    let entries = std::fs::read_dir(cgroup).into_iter().flatten().flatten();
    for entry in entries {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove_cgroup(&entry.path());
        }
    }
    let _ = std::fs::remove_dir(cgroup);
}

/// A container's init process: the newest child of `systemd-nspawn`.
fn find_init_pid(container: &Child) -> Option<u32> {
    let pid = container.id();
    let children = format!("/proc/{pid}/task/{pid}/children");
    let children = std::fs::read_to_string(children).ok()?;
    children.split_whitespace().next_back()?.parse().ok()
}

/// The name of a machine's network namespace. It uses the same prefix as [`crate::netns_cluster`], so that module's
/// cleanup also removes it if a killed test process leaks it.
fn namespace(name: &str) -> String {
    format!("strowger-apart-{}-{name}", std::process::id())
}

/// Moves this thread into a new network namespace with a bridge.
fn create_network() -> Result<(), String> {
    remove_stale_namespaces();
    unshare(CloneFlags::CLONE_NEWNET).map_err(|error| error.to_string())?;
    ip("link set lo up")?;
    ip("link add bridge type bridge")?;
    ip("link set bridge up")
}

/// Creates a machine's namespace and attaches it to the bridge.
fn connect(namespace: &str, name: &str, octet: u8) -> Result<(), String> {
    ip(&format!("netns add {namespace}"))?;
    ip(&format!("-n {namespace} link set lo up"))?;
    let peer = format!("type veth peer name lan netns {namespace}");
    ip(&format!("link add {name} {peer}"))?;
    ip(&format!("link set {name} master bridge up"))?;
    let address = address(octet);
    ip(&format!("-n {namespace} address add {address}/24 dev lan"))?;
    ip(&format!("-n {namespace} link set lan up"))
}

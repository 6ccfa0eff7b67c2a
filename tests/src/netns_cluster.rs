//! A cluster with one network namespace and one fixed service address per node. The test and its phones run in another
//! namespace on the same bridge. Links can be cut in one or both directions, and nodes can be frozen (see `faults`).
//!
//! Creating namespaces needs root. Without it, [`NetnsCluster::start`] reports the test as skipped.

mod faults;
pub mod host_faults;
pub mod site;

use std::fs::File;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Instant;

use nix::sched::{CloneFlags, setns, unshare};
use serde_json::Value;
use tempfile::TempDir;

use crate::api::Api;
use crate::binaries::ip;
use crate::cluster::{GREETING_HZ, MUSIC_HZ, node_number};
use crate::poll::{DEADLINE, eventually};
use crate::process::{Process, run_to_completion, use_production_leases};
use crate::{binaries, tone};

/// The default cluster size. Nodes are numbered from 1.
const NODES: u8 = 3;
/// Last octets of the phones' addresses. Tests use the first, unless they partition some phones from some nodes.
const PHONES: RangeInclusive<u8> = 100..=119;
/// The phones' subnet, which excludes the nodes and is a trusted source.
const PHONES_NET: &str = "127.73.0.96/27";

/// The prefix of all namespace names.
const PREFIX: &str = "strowger-apart-";

/// A running cluster.
pub struct NetnsCluster {
    temp_dir: TempDir,
    name: String,
    nodes: Vec<Option<Process>>,
    /// The node ID on each machine, initially the machine's number.
    ids: Vec<u64>,
    /// The binary directory of each machine.
    bin_dirs: Vec<PathBuf>,
    token: String,
    /// Maps a machine's number to its address.
    address_of: fn(u8) -> IpAddr,
}

/// The phones' default address.
pub fn phone_ip() -> IpAddr {
    nth_phone_ip(0)
}

/// One of the phones' addresses, numbered 0 to 19.
pub fn nth_phone_ip(number: u8) -> IpAddr {
    let octet = PHONES.start() + number;
    assert!(PHONES.contains(&octet), "{octet} is outside the phones' address range");
    IpAddr::from([127, 73, 0, octet])
}

/// The fixed service address of node `number`.
pub fn service(number: u8) -> SocketAddr {
    SocketAddr::from(([127, 73, 0, number], 5060))
}

/// A floating service address, which any node may hold.
pub fn floating(number: u8) -> SocketAddr {
    SocketAddr::from(([127, 73, 0, 10 + number], 5060))
}

impl NetnsCluster {
    /// Starts the cluster with this site. The calling thread first moves into a new network namespace, where its phones
    /// and those of its child threads use [`phone_ip`]. Reports a skip and returns `None` if namespaces cannot be
    /// created.
    pub fn start(site: &str, passwords: &str) -> Option<Self> {
        Self::start_with_nodes(NODES, site, passwords)
    }

    /// As [`Self::start`], with this many nodes.
    pub fn start_with_nodes(nodes: u8, site: &str, passwords: &str) -> Option<Self> {
        Self::start_with_binaries(&binaries::dir(), nodes, site, passwords)
    }

    /// As [`Self::start_with_nodes`], with the binaries in `bin_dir`.
    pub fn start_with_binaries(bin_dir: &Path, nodes: u8, site: &str, passwords: &str) -> Option<Self> {
        let mut cluster = Self::new(bin_dir, nodes, |number| service(number).ip());
        if let Err(reason) = create_network(&cluster.name, nodes) {
            crate::prerequisite::missing(format!("root, for network namespaces ({reason})"));
            return None;
        }
        for number in cluster.numbers() {
            cluster.write_node_file(number, "");
        }
        cluster.bootstrap(site, passwords);
        cluster.wait_for_addresses();
        Some(cluster)
    }

    /// A cluster that has no network and no node files yet.
    pub(crate) fn new(bin_dir: &Path, nodes: u8, address_of: fn(u8) -> IpAddr) -> Self {
        // These clusters are used to test network faults, so failure detection needs production timing.
        use_production_leases();
        Self {
            temp_dir: tempfile::tempdir().expect("temporary directory"),
            name: cluster_name(),
            nodes: (0..nodes).map(|_| None).collect(),
            ids: (1..=u64::from(nodes)).collect(),
            bin_dirs: vec![bin_dir.to_owned(); usize::from(nodes)],
            token: String::new(),
            address_of,
        }
    }

    /// The prefix of this cluster's namespaces.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Writes a node file with additional `keys` in `[node]`.
    pub(crate) fn write_node_file(&self, number: u8, keys: &str) {
        let (dir, id) = (self.node_dir(number), self.id(number));
        std::fs::create_dir_all(dir.join("log")).expect("writable directory");
        let address = (self.address_of)(number);
        let text = format!(
            "[node]\nid = {id}\ndata = \"data\"\n{keys}\n\
             [listen]\naddress = \"{address}\"\nsip_udp = 5060\nsip_tcp = 5060\nsip_tls = 5061\n\
             ws = 5080\nwss = 5443\napi = 8080\ncluster = 7400\nrtp = \"20000-29999\"\n\n\
             [limits]\nper_source_rps = 200\ntrusted_sources = [\"{PHONES_NET}\"]\n\n\
             [log]\nfile = \"log/strowgerd.log\"\nlevel = \"info\"\n"
        );
        std::fs::write(dir.join("node.toml"), text).expect("writable directory");
    }

    /// Creates the cluster, starts its nodes and applies the site.
    pub(crate) fn bootstrap(&mut self, site: &str, passwords: &str) {
        tone::write_wav(&self.file("hello.wav"), GREETING_HZ, 1);
        tone::write_wav(&self.file("hold.wav"), MUSIC_HZ, 3);
        let file = self.file("site.toml");
        std::fs::write(&file, site).expect("writable directory");
        self.daemon(1, &["init", "--name", "apart"]);
        let token = self.node_dir(1).join("data/admin.token");
        let text = std::fs::read_to_string(token).expect("created by init");
        std::fs::write(self.token_file(), &text).expect("writable directory");
        text.trim().clone_into(&mut self.token);
        self.run(1);
        for number in self.numbers().skip(1) {
            self.join_node(number);
        }
        self.apply(&file);
        if !passwords.is_empty() {
            let list = self.temp_dir.path().join("passwords.csv");
            std::fs::write(&list, passwords).expect("writable directory");
            let list = list.to_str().expect("plain ASCII").to_owned();
            let (code, _, err) = self.command(&["extension", "import", &list]);
            assert_eq!(code, 0, "{err}");
        }
    }

    fn apply(&self, site: &Path) {
        let site = site.to_str().expect("plain ASCII");
        eventually(DEADLINE, "the site is applied", || {
            let (code, _, err) = self.command(&["site", "apply", site]);
            if code != 0 {
                println!("site apply: {err}");
            }
            (code == 0).then_some(())
        });
    }

    /// Waits until address assignment has settled, with every running node holding its own address or a floating one.
    pub fn wait_for_addresses(&self) {
        eventually(DEADLINE, "each node holds its own address", || {
            let nodes = self.any_api().list("/v1/nodes")?;
            let mut settled = self.running().map(|number| {
                let address = service(number).ip().to_string();
                nodes.iter().any(|node| {
                    node_number(&node["id"]) == Some(self.id(number))
                        && (node["state"] == "up" || node["state"] == "draining")
                        && (node["service_addresses"] == serde_json::json!([address])
                            || holds_floating_address(&node["service_addresses"]))
                })
            });
            settled.all(|is_settled| is_settled).then_some(())
        });
    }

    /// The node numbers.
    pub fn numbers(&self) -> RangeInclusive<u8> {
        1..=u8::try_from(self.nodes.len()).expect("at most 255 nodes")
    }

    /// The nodes that have a process, including frozen ones.
    pub fn running(&self) -> impl Iterator<Item = u8> {
        let has_process = |number: &u8| self.nodes[index_of(*number)].is_some();
        self.numbers().filter(has_process)
    }

    /// The PID of a running node.
    pub fn pid(&self, number: u8) -> u32 {
        self.node(number).pid().as_raw().cast_unsigned()
    }

    fn node(&self, number: u8) -> &Process {
        self.nodes[index_of(number)].as_ref().expect("the node is running")
    }

    fn namespace(&self, number: u8) -> String {
        namespace(&self.name, number)
    }

    /// Waits until every node is up, holds its address, has applied the whole log and reports ready.
    pub fn wait_caught_up(&self) {
        self.wait_for_addresses();
        for number in self.numbers() {
            let api = self.api(number);
            eventually(DEADLINE, "every node has caught up", || {
                let ready = api.get("/health/ready").ok()?;
                (ready.status == 200).then_some(())
            });
        }
        // Check again, because a node may only now have learnt that it was declared down.
        self.wait_for_addresses();
    }

    /// The id of the node on this machine.
    pub fn id(&self, number: u8) -> u64 {
        self.ids[index_of(number)]
    }

    /// The machine of the node with this id.
    pub fn machine(&self, id: u64) -> Option<u8> {
        self.numbers().find(|number| self.id(*number) == id)
    }

    /// A path in the cluster's directory, which also holds the site's audio files.
    pub fn file(&self, name: &str) -> PathBuf {
        self.temp_dir.path().join(name)
    }

    /// A copy of the admin token that survives the deletion of a node's data.
    fn token_file(&self) -> PathBuf {
        self.temp_dir.path().join("admin.token")
    }

    fn node_dir(&self, number: u8) -> PathBuf {
        self.file(&format!("n{number}"))
    }

    /// A `strowgerd` command in a node's namespace.
    fn daemon_command(&self, number: u8, args: &[&str]) -> Command {
        let mut command = Command::new("ip");
        command
            .args(["netns", "exec", &self.namespace(number)])
            .arg(binaries::path_in(&self.bin_dirs[index_of(number)], "strowgerd"))
            .args(args)
            .arg("--config")
            .arg(self.node_dir(number).join("node.toml"));
        command
    }

    fn daemon(&self, number: u8, args: &[&str]) {
        let (code, out, err) = binaries::run(&mut self.daemon_command(number, args));
        assert_eq!(code, 0, "strowgerd {}: {out}{err}", args.join(" "));
    }

    /// The number of audio files in a node's blob store.
    pub fn blob_count(&self, number: u8) -> usize {
        let list = |dir: PathBuf| std::fs::read_dir(dir).into_iter().flatten().flatten();
        let blobs = list(self.node_dir(number).join("data/blobs"));
        blobs.flat_map(|dir| list(dir.path())).count()
    }

    /// Makes a node use the binaries in `dir` from its next start.
    pub fn install(&mut self, number: u8, dir: &Path) {
        dir.clone_into(&mut self.bin_dirs[index_of(number)]);
    }

    /// The path of a node's running executable.
    pub fn executable(&self, number: u8) -> PathBuf {
        let link = format!("/proc/{}/exe", self.pid(number));
        std::fs::read_link(link).expect("the process is running")
    }

    /// Runs a node that is expected to exit. Returns the exit code (124 on timeout), stdout and stderr.
    pub fn run_until_exit(&self, number: u8) -> (i32, String, String) {
        run_to_completion(&self.daemon_command(number, &["run"]))
    }

    /// Starts a node with its existing data and waits until it is ready.
    pub fn run(&mut self, number: u8) {
        self.run_all(&[number]);
    }

    /// As [`Self::run`], with further environment variables.
    pub fn run_with(&mut self, number: u8, environment: &[(&str, &str)]) {
        let process = Process::spawn(self.daemon_command(number, &["run"]).envs(environment.iter().copied()));
        self.nodes[index_of(number)] = Some(process);
        self.node(number).wait_ready(self.id(number));
    }

    /// Starts all these nodes before waiting for any to be ready, since readiness needs a quorum.
    pub fn run_all(&mut self, numbers: &[u8]) {
        for number in numbers {
            self.spawn(*number);
        }
        for number in numbers {
            self.node(*number).wait_ready(self.id(*number));
        }
    }

    /// Removes a dead node from the cluster, and joins a new one on the same machine.
    pub fn replace(&mut self, number: u8) {
        let name = self.id(number).to_string();
        eventually(DEADLINE, "the dead node is removed", || {
            let (code, _, err) = self.command(&["node", "remove", &name]);
            if code != 0 {
                println!("node remove: {}", err.trim());
            }
            (code == 0).then_some(())
        });
        let id = self.ids.iter().max().expect("at least one node") + 1;
        self.ids[index_of(number)] = id;
        let dir = self.node_dir(number);
        self.write_node_file(number, "");
        let data = dir.join("data");
        std::fs::remove_dir_all(&data).expect("removable data directory");
        self.join_node(number);
    }

    fn join_node(&mut self, number: u8) {
        let invitation = eventually(DEADLINE, "an invitation", || {
            let (code, out, _) = self.command(&["node", "invite"]);
            (code == 0).then(|| out.trim().to_owned())
        });
        self.daemon(number, &["join", "--token", &invitation]);
        self.run(number);
    }

    /// Kills a node with SIGKILL and removes its kernel relay, so that any later audio comes from the call's new owner.
    /// Returns the time of the signal.
    pub fn kill(&mut self, number: u8) -> Instant {
        let killed_at = self.kill_process(number);
        binaries::remove_kernel_relay("lan", Some(&self.namespace(number)));
        killed_at
    }

    /// Kills a node with SIGKILL, and returns the time of the signal. The kernel keeps relaying its calls briefly.
    pub fn kill_process(&mut self, number: u8) -> Instant {
        self.nodes[index_of(number)].take().expect("the node is running").kill()
    }

    /// Runs a CLI command. Returns the exit code, stdout and stderr.
    pub fn command(&self, arguments: &[&str]) -> (i32, String, String) {
        let urls: Vec<String> = self.numbers().map(|number| self.url(number)).collect();
        let mut command = binaries::strowger();
        command
            .env("STROWGER_API", urls.join(","))
            .env("STROWGER_TOKEN_FILE", self.token_file())
            .envs(self.ca_file().map(|file| ("STROWGER_CA_FILE", file)));
        binaries::run(command.args(arguments))
    }

    /// The addresses on a node's LAN interface.
    pub fn addresses(&self, number: u8) -> Vec<IpAddr> {
        let mut command = Command::new("ip");
        command.args(["-n", &self.namespace(number), "-j", "address", "show", "dev", "lan"]);
        let (code, out, err) = binaries::run(&mut command);
        assert_eq!(code, 0, "{err}");
        let links: Value = serde_json::from_str(&out).expect("ip prints JSON");
        let all = links[0]["addr_info"].as_array().into_iter().flatten();
        all.filter_map(|address| address["local"].as_str()?.parse().ok()).collect()
    }

    /// An API client for a node.
    pub fn api(&self, number: u8) -> Api {
        let url = self.url(number);
        match self.ca_file().map(std::fs::read) {
            Some(pem) => Api::with_ca(&url, &self.token, &pem.expect("created by init")),
            None => Api::new(&url, &self.token),
        }
    }

    fn url(&self, number: u8) -> String {
        let scheme = self.ca_file().map_or("http", |_| "https");
        format!("{scheme}://{}:8080", (self.address_of)(number))
    }

    /// `None` in 127.0.0.0/8, where the API has no TLS.
    fn ca_file(&self) -> Option<PathBuf> {
        (!(self.address_of)(1).is_loopback()).then(|| self.node_dir(1).join("data/ca.pem"))
    }

    /// An API client for any running node.
    pub fn any_api(&self) -> Api {
        self.api(self.running().next().expect("a node is running"))
    }

    /// The current leader.
    pub fn leader(&self) -> u8 {
        eventually(DEADLINE, "there is a leader", || {
            let nodes = self.any_api().list("/v1/nodes")?;
            let leader = nodes.iter().find(|node| node["role"] == "leader")?;
            self.machine(node_number(&leader["id"])?)
        })
    }

    /// A node's log events, one JSON object per line.
    pub fn log(&self, number: u8) -> Vec<Value> {
        let path = self.node_dir(number).join("log/strowgerd.log");
        let text = std::fs::read_to_string(path).unwrap_or_default();
        let lines = text.lines();
        lines.filter_map(|line| serde_json::from_str(line).ok()).collect()
    }

    /// The `panic` log events of all nodes.
    pub fn panics(&self) -> Vec<Value> {
        let all = self.numbers().flat_map(|number| self.log(number));
        all.filter(|event| event.to_string().contains("\"panic\"")).collect()
    }
}

impl Drop for NetnsCluster {
    fn drop(&mut self) {
        self.nodes.fill_with(|| None);
        if std::thread::panicking() && std::env::var_os("STROWGER_KEEP").is_some() {
            self.temp_dir.disable_cleanup(true);
            eprintln!("kept: {}", self.temp_dir.path().display());
        }
        for number in self.numbers() {
            let _ = ip(&format!("netns delete {}", self.namespace(number)));
        }
    }
}

fn holds_floating_address(held: &Value) -> bool {
    let mut held = held.as_array().into_iter().flatten();
    held.any(|address| (1..=NODES).any(|n| *address == floating(n).ip().to_string().as_str()))
}

fn index_of(number: u8) -> usize {
    usize::from(number) - 1
}

/// A unique name that contains the PID of the test process.
fn cluster_name() -> String {
    static SERIAL: AtomicU32 = AtomicU32::new(0);
    let serial = SERIAL.fetch_add(1, Ordering::Relaxed);
    format!("{PREFIX}{}-{serial}", std::process::id())
}

fn namespace(cluster: &str, number: u8) -> String {
    format!("{cluster}-{number}")
}

/// Deletes namespaces leaked by killed test processes.
pub(crate) fn remove_stale_namespaces() {
    let names = std::fs::read_dir("/run/netns").into_iter().flatten();
    let names = names.flatten().filter_map(|entry| entry.file_name().into_string().ok());
    for name in names {
        let owner = name.strip_prefix(PREFIX).and_then(|rest| rest.split('-').next());
        if owner.is_some_and(|pid| !Path::new("/proc").join(pid).exists()) {
            let _ = ip(&format!("netns delete {name}"));
        }
    }
}

/// Moves the calling thread into a new network namespace.
pub(crate) fn isolate_thread() -> Result<(), String> {
    remove_stale_namespaces();
    unshare(CloneFlags::CLONE_NEWNET).map_err(|error| error.to_string())
}

/// Moves this thread into a new namespace with a bridge, and attaches one namespace per node.
fn create_network(cluster: &str, nodes: u8) -> Result<(), String> {
    isolate_thread()?;
    enable_route_localnet("")?;
    ip("link add bridge type bridge")?;
    for octet in PHONES {
        ip(&format!("address add 127.73.0.{octet}/24 dev bridge"))?;
    }
    ip("link set bridge up")?;
    for number in 1..=nodes {
        let name = namespace(cluster, number);
        ip(&format!("netns add {name}"))?;
        enable_route_localnet(&name)?;
        let peer = format!("type veth peer name lan netns {name}");
        ip(&format!("link add n{number} {peer}"))?;
        ip(&format!("link set n{number} master bridge up"))?;
        let address = service(number).ip();
        ip(&format!("-n {name} address add {address}/24 dev lan"))?;
        ip(&format!("-n {name} link set lan up"))?;
    }
    Ok(())
}

/// Makes 127.0.0.0/8 routable on ordinary interfaces, because the API is served without TLS only on those addresses.
fn enable_route_localnet(name: &str) -> Result<(), String> {
    let netns_flag = if name.is_empty() { String::new() } else { format!("-n {name} ") };
    ip(&format!("{netns_flag}link set lo up"))?;
    ip(&format!("{netns_flag}address delete 127.0.0.1/8 dev lo"))?;
    const SYSCTL: &str = "/proc/sys/net/ipv4/conf/all/route_localnet";
    if name.is_empty() {
        return std::fs::write(SYSCTL, "1").map_err(|error| format!("{SYSCTL}: {error}"));
    }
    // Network sysctls are per namespace.
    ip(&format!("netns exec {name} sysctl -q -w net.ipv4.conf.all.route_localnet=1"))
}

/// Runs `action` in a named network namespace. The sockets, threads and processes that it creates stay there.
pub(crate) fn in_namespace<T: Send>(name: &str, action: impl FnOnce() -> T + Send) -> T {
    let path = format!("/run/netns/{name}");
    let netns = File::open(path).expect("the namespace exists");
    std::thread::scope(|scope| {
        let thread = scope.spawn(|| {
            setns(&netns, CloneFlags::CLONE_NEWNET).expect("setns succeeds");
            action()
        });
        thread.join().expect("the action does not panic")
    })
}

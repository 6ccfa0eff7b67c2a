//! The servers under comparison. All have the same extensions, each with `p` plus its number as the password.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use strowger_tests::asterisk::Asterisk;
use strowger_tests::bench::{setting, withhold};
use strowger_tests::binaries::{fixture, run};
use strowger_tests::call_load::SIP;
use strowger_tests::cluster::Cluster;
use strowger_tests::deb_package::DebPackage;
use strowger_tests::kamailio::Kamailio;
use strowger_tests::network::Network;
use strowger_tests::poll::eventually;
use strowger_tests::resource_usage;

use crate::workload::includes;
use crate::{REGISTRATIONS, extension, write_users};

/// The SIP address of Asterisk or Kamailio. It must match `machines/figures.cfg`.
const PEER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(127, 0, 0, 41)), 5_060);
/// Makes jemalloc print summary stats after each MiB allocated. Works with any build of the daemon.
const MALLOC_CONF: &str = "stats_interval:1048576,stats_interval_opts:gdablxeh";

/// A system under test.
pub enum Subject {
    /// Three nodes running the binaries in this directory.
    Strowger(PathBuf),
    Asterisk(DebPackage),
    /// With rtpengine.
    Kamailio(DebPackage),
}

/// A running subject, stopped on drop.
pub enum Server {
    Strowger(Cluster),
    Asterisk { asterisk: Asterisk, _network: Network },
    Kamailio { kamailio: Kamailio, rtpengine: Rtpengine, _dir: tempfile::TempDir, _network: Network },
}

/// A running rtpengine, killed when dropped.
pub struct Rtpengine(Child);

/// A snapshot of a server's counters. Unavailable counters are NaN.
pub struct Reading {
    at: Instant,
    memory_mib: f64,
    cpu_ms: f64,
    machine_cpu_ms: f64,
    /// Context switches per thread, because a thread's count disappears when it exits.
    switches: Option<BTreeMap<String, f64>>,
    syncs: f64,
    allocations: f64,
}

/// Resource usage per operation, summed over all of a server's processes.
#[derive(Clone, Copy)]
pub struct Usage {
    /// The server's total memory at the end of the run.
    pub memory_mib: f64,
    pub cpu_ms: f64,
    /// Machine-wide CPU time, including the phones and the kernel.
    pub machine_cpu_ms: f64,
    /// Utilisation of all cores, from 0 to 1.
    pub busy: f64,
    pub switches: f64,
    pub syncs: f64,
    pub allocations: f64,
}

impl Subject {
    /// The selected third-party servers and their names. Unless both are available and selected, the section is not
    /// published.
    pub fn peers() -> Vec<(&'static str, Self)> {
        let mut peers = Vec::new();
        if includes("asterisk") {
            peers.extend(DebPackage::new("asterisk").map(|package| ("Asterisk", Self::Asterisk(package))));
        }
        if includes("kamailio") && Command::new("rtpengine").arg("--version").output().is_ok() {
            let package = DebPackage::from_release("kamailio-tls-modules", "bookworm");
            peers.extend(package.map(|package| ("Kamailio + rtpengine", Self::Kamailio(package))));
        }
        if peers.len() < 2 {
            withhold("the comparison needs Asterisk, Kamailio and rtpengine");
        }
        peers
    }

    /// Starts the server in a new network namespace, which the calling thread enters.
    pub fn start(&self) -> Server {
        match self {
            Self::Strowger(bin_dir) => Server::Strowger(Cluster::start_with_binaries(bin_dir, "figures.toml", |dir| {
                write_users(dir);
                counter_settings()
            })),
            Self::Asterisk(package) => {
                Server::Asterisk { _network: Network::isolated(), asterisk: asterisk(package, REGISTRATIONS, "", "") }
            }
            Self::Kamailio(package) => kamailio(package, Network::isolated(), Rtpengine::start()),
        }
    }
}

impl Server {
    pub fn address(&self) -> SocketAddr {
        self.balanced_address(0)
    }

    /// The address for the `n`th phone or call, round-robin over the service addresses.
    pub fn balanced_address(&self, n: u32) -> SocketAddr {
        match self {
            Self::Strowger(cluster) => cluster.service(n as usize % cluster.sip().len()),
            Self::Asterisk { .. } | Self::Kamailio { .. } => PEER,
        }
    }

    /// Takes the first reading, and prints the process ids for a profiler.
    pub fn start_measurement(&self, label: &str) -> Reading {
        eprintln!("measuring {label}: pids {}", self.processes().join(","));
        self.reading()
    }

    pub fn reading(&self) -> Reading {
        let processes = self.processes();
        let mut reading = Reading {
            at: Instant::now(),
            cpu_ms: processes.iter().map(resource_usage::cpu_ms).sum(),
            machine_cpu_ms: resource_usage::machine_cpu_ms(),
            memory_mib: processes.iter().map(resource_usage::proportional_mib).sum(),
            switches: None,
            syncs: f64::NAN,
            allocations: f64::NAN,
        };
        if let Self::Strowger(cluster) = self
            && has_counters()
        {
            let sum =
                |counter: &dyn Fn(u64) -> Option<f64>| (1..=3).map(counter).sum::<Option<f64>>().unwrap_or(f64::NAN);
            reading.switches = Some(processes.iter().flat_map(resource_usage::context_switches).collect());
            reading.syncs = sum(&|node| cluster.api(node).metric("strowger_raft_syncs_total", &[]));
            reading.allocations = sum(&|node| allocations(cluster, node));
        }
        reading
    }

    fn processes(&self) -> Vec<String> {
        match self {
            Self::Strowger(cluster) => (1..=3).map(|node| cluster.pid(node).to_string()).collect(),
            Self::Asterisk { asterisk, .. } => vec![asterisk.pid().to_string()],
            Self::Kamailio { kamailio, rtpengine, .. } => {
                let parent = kamailio.pid().to_string();
                let (_, workers, _) = run(Command::new("pgrep").args(["-P", &parent]));
                let workers = workers.lines().map(str::to_owned);
                workers.chain([parent, rtpengine.0.id().to_string()]).collect()
            }
        }
    }
}

impl Reading {
    /// Resource usage per operation, for the `count` operations completed since `before`.
    pub fn since(&self, before: &Self, count: f64) -> Usage {
        let switches = self.switches.as_ref().zip(before.switches.as_ref());
        let switches = switches.map_or(f64::NAN, |(now, before)| {
            let delta = |(thread, sum): (&String, &f64)| sum - before.get(thread).unwrap_or(&0.0);
            now.iter().map(delta).sum()
        });
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let available_ms = (self.at - before.at).as_secs_f64() * 1_000.0 * cores as f64;
        Usage {
            busy: (self.machine_cpu_ms - before.machine_cpu_ms) / available_ms,
            memory_mib: self.memory_mib,
            cpu_ms: (self.cpu_ms - before.cpu_ms) / count,
            machine_cpu_ms: (self.machine_cpu_ms - before.machine_cpu_ms) / count,
            switches: switches / count,
            syncs: (self.syncs - before.syncs) / count,
            allocations: (self.allocations - before.allocations) / count,
        }
    }
}

impl Rtpengine {
    /// Runs single-threaded in user space, and frees a call's ports as soon as it ends.
    fn start() -> Self {
        let host = PEER.ip();
        let child = Command::new("setpriv")
            .args(["--pdeathsig", "TERM", "rtpengine", "--config-file=none"])
            .args(["--foreground", "--log-stderr", "--log-level=1"])
            .args(["--table=-1", "--num-threads=1", "--delete-delay=0"])
            .arg(format!("--interface={host}"))
            .arg(format!("--listen-ng={host}:2223"))
            .arg(format!("--listen-cli={host}:2224"))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        let rtpengine = Self(child.expect("rtpengine is installed"));
        eventually(Duration::from_secs(10), "rtpengine listens", || TcpStream::connect((host, 2_224)).ok());
        rtpengine
    }
}

impl Drop for Rtpengine {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// `COUNTERS=1` adds context switches, syncs and allocations, which cost CPU to collect.
fn has_counters() -> bool {
    setting("COUNTERS").is_some()
}

/// The nodes' environment for [`has_counters`].
pub fn counter_settings() -> Vec<(String, String)> {
    Vec::from_iter(has_counters().then(|| ("MALLOC_CONF".into(), MALLOC_CONF.into())))
}

/// A node's allocation count: the `nrequests` column of the latest jemalloc summary in its log.
fn allocations(cluster: &Cluster, node: u64) -> Option<f64> {
    let path = cluster.dir().join(format!("n{node}/log/start.log"));
    let log = std::fs::read_to_string(path).ok()?;
    let (_, totals) = log.rsplit_once("\ntotal:")?;
    totals.split_whitespace().nth(5)?.parse().ok()
}

fn kamailio(package: &DebPackage, network: Network, rtpengine: Rtpengine) -> Server {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let text = std::fs::read_to_string(fixture("machines/figures.cfg"));
    let text = text.expect("the fixture exists");
    std::fs::write(dir.path().join("proxy.cfg"), text).expect("a temporary directory");
    Server::Kamailio {
        kamailio: Kamailio::start_with_config(package, dir.path(), PEER),
        rtpengine,
        _dir: dir,
        _network: network,
    }
}

/// Asterisk tuned for throughput, with `options` added to every endpoint and `trunks` to `pjsip.conf`.
pub fn asterisk(package: &DebPackage, extensions: u32, options: &str, trunks: &str) -> Asterisk {
    let phones = (0..extensions).map(extension).map(|user| {
        format!(
            "[{user}]\ntype = endpoint\ncontext = phones\nallow = ulaw\ndirect_media = no\nauth = {user}\naors = {user}\n\
             {options}[{user}]\ntype = auth\nusername = {user}\npassword = p{user}\n\
             [{user}]\ntype = aor\nmax_contacts = 1\nremove_existing = yes\n"
        )
    });
    let phones = format!(
        "[system]\ntype = system\nthreadpool_initial_size = 20\nthreadpool_max_size = 100\n\
         [global]\ntype = global\ntaskprocessor_overload_trigger = none\n\
         endpoint_identifier_order = username,ip\nmwi_disable_initial_unsolicited = yes\n\
         [udp]\ntype = transport\nprotocol = udp\nbind = {PEER}\n{trunks}{}",
        phones.collect::<String>()
    );
    let files = [
        ("pjsip.conf", phones.as_str()),
        ("extensions.conf", "[phones]\nexten => _X.,1,Dial(PJSIP/${EXTEN})\n"),
        ("cdr.conf", "[general]\nenable = no\n"),
        ("cel.conf", "[general]\nenable = no\n"),
        ("stasis.conf", "[threadpool]\ninitial_size = 10\n"),
        ("rtp.conf", "[general]\nrtpstart = 20000\nrtpend = 29999\n"),
    ];
    let files = files.map(|(name, text)| (name, text.to_owned()));
    let asterisk = Asterisk::start_quiet(package.clone(), &files);
    // Asterisk's cheapest way to relay RTP.
    asterisk.command("module load bridge_native_rtp.so");
    asterisk
}

/// The `pjsip.conf` sections of the trunk that callers arrive on.
pub fn asterisk_trunk(options: &str) -> String {
    format!(
        "[carrier]\ntype = endpoint\ncontext = phones\nallow = ulaw\ndirect_media = no\n{options}\
         [carrier]\ntype = identify\nendpoint = carrier\nmatch = {}\n",
        SIP.ip()
    )
}

/// Adds the queue `main` with the first extensions as its members, and replaces the dial plan.
pub fn add_asterisk_queue(asterisk: &Asterisk, agents: u32, options: &str, dialplan: &str) {
    let mut queue = format!("[general]\nautofill = yes\n[main]\nringinuse = no\nretry = 1\n{options}");
    queue.extend((0..agents).map(|n| format!("member => PJSIP/{}\n", extension(n))));
    asterisk.write("queues.conf", &queue);
    asterisk.write("extensions.conf", &format!("[phones]\n{dialplan}"));
    for command in ["module load app_queue.so", "queue reload all", "dialplan reload"] {
        asterisk.command(command);
    }
}

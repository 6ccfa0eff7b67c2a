//! Preflight checks before a node's first start. Only a non-local address is fatal, since the node would never start
//! and so could not report it. The daemon reports all other problems itself, and recovers once they are fixed.

use std::net::{IpAddr, Ipv4Addr, TcpListener, UdpSocket};
use std::path::Path;
use std::process::Command;
use std::{fmt, io};

use nix::sys::resource::{Resource, getrlimit};
use strowger_cluster::limits::CLOCK_OFFSET_MAX_MS;
use strowger_model::cluster::host::DiskStatus;
use strowger_platform::config::NodeConfig;
use strowger_platform::disk::DiskSpace;
use strowger_platform::fault::{OperatorError, code};
use strowger_platform::ownership::Owner;
use strowger_platform::{clock_offset, descriptors, networks};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Fine,
    /// The node runs, but something will not work.
    Warning,
    /// The node cannot run.
    Wrong,
}

struct Check {
    outcome: Outcome,
    detail: String,
}

impl Check {
    fn new(outcome: Outcome, detail: impl Into<String>) -> Self {
        let detail = detail.into();
        Self { outcome, detail }
    }

    fn print(&self, name: &str) {
        eprintln!("{name:<13} {self}");
    }
}

impl fmt::Display for Check {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let outcome = match self.outcome {
            Outcome::Fine => "ok",
            Outcome::Warning => "warning",
            Outcome::Wrong => "failed",
        };
        write!(out, "{outcome:<8} {}", self.detail)
    }
}

/// Runs every check and prints a line for each. `owner` is the user that will run the daemon, if not the current one.
///
/// # Errors
/// [`code::BIND`] if the node's address is not local.
pub fn run_all(config: &NodeConfig, owner: Option<Owner>) -> Result<(), OperatorError> {
    // A service's capabilities and limits come from its unit, not from this process.
    let unit = super::is_service(config).then(|| std::fs::read_to_string(super::UNIT).ok()).flatten();
    let own = config.listen.address;
    let address = address(own);
    let has_address = address.outcome == Outcome::Fine;
    let checks = [
        ("IP address", address),
        ("clock", clock()),
        ("ports", ports(config)),
        ("capabilities", rights(config, unit.as_deref(), owner)),
        ("open files", files(unit.as_deref())),
        ("disk", disk(&config.data)),
    ];
    for (name, check) in checks {
        check.print(name);
    }
    if has_address {
        return Ok(());
    }
    let what = format!("{own} is not assigned to any local interface, so the node cannot start");
    let next = "set a local address in [listen] address, or with --address for a new node file";
    Err(OperatorError::new(code::BIND, what, next))
}

/// Prints this host's clock offset from the cluster, if it would raise an alarm.
pub fn warn_clock_offset(offset_ms: i64) {
    if offset_ms.unsigned_abs() > CLOCK_OFFSET_MAX_MS.unsigned_abs() {
        let off = clock_offset::describe_offset(offset_ms);
        let detail = format!("{off} the cluster's clock; correct it before starting the node");
        Check::new(Outcome::Wrong, detail).print("clock");
    }
}

pub fn is_local_address(own: IpAddr) -> bool {
    address(own).outcome == Outcome::Fine
}

fn address(own: IpAddr) -> Check {
    match UdpSocket::bind((own, 0)) {
        Ok(_) => Check::new(Outcome::Fine, own.to_string()),
        Err(_) => Check::new(Outcome::Wrong, format!("{own} is not a local address")),
    }
}

/// Reads the kernel's synchronisation status, which works with any NTP client.
fn clock() -> Check {
    const ASK: [&str; 5] = ["5", "timedatectl", "show", "--property=NTPSynchronized", "--value"];
    let asked = Command::new("timeout").args(ASK).output().ok();
    let answer = asked.filter(|answer| answer.status.success());
    match answer.as_ref().map(|answer| answer.stdout.trim_ascii()) {
        Some(b"yes") => Check::new(Outcome::Fine, "synchronised"),
        Some(_) => {
            let detail = "not synchronised; install systemd-timesyncd or chrony";
            Check::new(Outcome::Warning, detail)
        }
        None => {
            let detail = "cannot determine the NTP status; a multi-node cluster needs synchronised clocks";
            Check::new(Outcome::Warning, detail)
        }
    }
}

/// Checks that the ports are free. SIP binds to service addresses that the host does not have yet, so only a wildcard
/// listener conflicts with it.
fn ports(config: &NodeConfig) -> Check {
    /// Nothing binds this address explicitly, so a conflict on it means a wildcard listener.
    const ANY: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 255, 255, 254));
    let listen = &config.listen;
    let tcp = [
        (listen.address, listen.api),
        (listen.address, listen.cluster),
        (listen.address, listen.provisioning),
        (listen.address, listen.ami),
        (listen.address, listen.ami_tls),
        (listen.address, listen.csta),
        (listen.address, listen.csta_tls),
        (ANY, listen.sip_tcp),
    ];
    let udp = [(listen.address, listen.cluster), (ANY, listen.sip_udp)];
    let tcp = tcp.map(|at| ("TCP", at.1, TcpListener::bind(at).err()));
    let udp = udp.map(|at| ("UDP", at.1, UdpSocket::bind(at).err()));
    let in_use = |error: io::Error| error.kind() == io::ErrorKind::AddrInUse;
    let all = tcp.into_iter().chain(udp);
    let taken =
        all.filter_map(|(protocol, port, error)| error.is_some_and(in_use).then(|| format!("{protocol} {port}")));
    let taken: Vec<String> = taken.collect();
    if taken.is_empty() {
        let (api, cluster, sip) = (listen.api, listen.cluster, listen.sip_udp);
        let detail = format!("{api}, {cluster} and {sip} are free");
        return Check::new(Outcome::Fine, detail);
    }
    let detail = format!("another process is using {}; find it with `ss -lnptu`", taken.join(", "));
    Check::new(Outcome::Wrong, detail)
}

fn setting<'a>(unit: &'a str, name: &str) -> Option<&'a str> {
    let mut lines = unit.lines();
    lines.find_map(|line| line.strip_prefix(name)?.strip_prefix('='))
}

fn rights(config: &NodeConfig, unit: Option<&str>, owner: Option<Owner>) -> Check {
    if let Some(given) = unit.and_then(|unit| setting(unit, "AmbientCapabilities")) {
        return Check::new(Outcome::Fine, format!("the service has {given}"));
    }
    let is_loopback = config.listen.address.is_loopback();
    if !is_loopback && owner.is_some_and(|owner| !owner.is_root()) {
        let detail = "the daemon's user has no capabilities, so service addresses cannot fail over; run it as \
         a service with AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW CAP_BPF";
        return Check::new(Outcome::Warning, detail);
    }
    if is_loopback || networks::can_move_addresses() {
        return Check::new(Outcome::Fine, "service addresses can fail over");
    }
    let detail = "service addresses cannot fail over; run the daemon as root or as a service";
    Check::new(Outcome::Warning, detail)
}

fn files(unit: Option<&str>) -> Check {
    if let Some(limit) = unit.and_then(|unit| setting(unit, "LimitNOFILE")) {
        return Check::new(Outcome::Fine, format!("the service's limit is {limit}"));
    }
    let hard = getrlimit(Resource::RLIMIT_NOFILE).map_or(0, |(_, hard)| hard);
    if usize::try_from(hard).is_ok_and(|hard| hard < descriptors::FEW) {
        let detail = format!("only {hard}; see `ulimit -Hn`");
        return Check::new(Outcome::Warning, detail);
    }
    Check::new(Outcome::Fine, hard.to_string())
}

fn disk(data: &Path) -> Check {
    let there = data.ancestors().find(|folder| folder.exists());
    let Some(Ok(room)) = there.map(DiskSpace::measure) else {
        return Check::new(Outcome::Warning, "cannot determine free space");
    };
    let detail = format!("{} MB free for {}", room.free >> 20, data.display());
    let outcome = match room.classify(DiskStatus::Fine) {
        DiskStatus::Fine => Outcome::Fine,
        DiskStatus::Low => Outcome::Warning,
        DiskStatus::Full => Outcome::Wrong,
    };
    Check::new(outcome, detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_of_the_packaged_unit_are_found() {
        let unit = include_str!("../../../../packaging/dist/system/strowgerd.service");
        let rights = setting(unit, "AmbientCapabilities").expect("the daemon moves addresses");
        assert!(rights.contains("CAP_NET_ADMIN") && rights.contains("CAP_NET_RAW"));
        let limit = setting(unit, "LimitNOFILE").and_then(|limit| limit.parse().ok());
        assert!(limit.is_some_and(|limit: usize| limit >= descriptors::FEW));
        assert_eq!(setting(unit, "Limit"), None);
    }

    #[test]
    fn another_user_has_not_the_rights_of_root() {
        let text = "[node]\nid = 1\n[listen]\naddress = \"192.0.2.11\"\n";
        let config = NodeConfig::parse(Path::new("node.toml"), text, std::iter::empty());
        let config = config.expect("valid");
        let nobody = Owner::from_name("65534:65534").expect("numeric ids");
        let check = rights(&config, None, Some(nobody));
        assert_eq!(check.outcome, Outcome::Warning, "{check}");
        let unit = "[Service]\nAmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW\n";
        let check = rights(&config, Some(unit), Some(nobody));
        assert_eq!(check.outcome, Outcome::Fine, "{check}");
    }

    #[test]
    fn taken_port_and_foreign_address_are_wrong() {
        let holder = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let port = holder.local_addr().expect("bound").port();
        let text = format!("[node]\nid = 1\n[listen]\naddress = \"127.0.0.1\"\napi = {port}\n");
        let config = NodeConfig::parse(Path::new("node.toml"), &text, std::iter::empty());
        let check = ports(&config.expect("valid"));
        assert_eq!(check.outcome, Outcome::Wrong);
        assert!(check.detail.contains(&format!("TCP {port}")), "{check}");
        assert_eq!(address([127, 0, 0, 7].into()).outcome, Outcome::Fine);
        assert_eq!(address([203, 0, 113, 7].into()).outcome, Outcome::Wrong);
    }
}

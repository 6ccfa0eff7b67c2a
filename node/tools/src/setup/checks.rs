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
use strowger_platform::file_owner::Owner;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::{clock_offset, fd_limit, networks};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Passed,
    /// The node runs, but something will not work.
    Warning,
    /// The node cannot run.
    Failed,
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
            Outcome::Passed => "ok",
            Outcome::Warning => "warning",
            Outcome::Failed => "failed",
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
    let ip = config.listen.address;
    let address = check_address(ip);
    let has_address = address.outcome == Outcome::Passed;
    let checks = [
        ("IP address", address),
        ("clock", check_clock()),
        ("ports", check_ports(config)),
        ("capabilities", check_capabilities(config, unit.as_deref(), owner)),
        ("open files", check_open_files(unit.as_deref())),
        ("disk", check_disk(&config.data)),
    ];
    for (name, check) in checks {
        check.print(name);
    }
    if has_address {
        return Ok(());
    }
    let what = format!("{ip} is not assigned to any local interface, so the node cannot start");
    let next = "set a local address in [listen] address, or with --address for a new node file";
    Err(OperatorError::new(code::BIND, what, next))
}

/// Prints this host's clock offset from the cluster, if it would raise an alarm.
pub fn warn_clock_offset(offset_ms: i64) {
    if offset_ms.unsigned_abs() > CLOCK_OFFSET_MAX_MS.unsigned_abs() {
        let offset = clock_offset::describe_offset(offset_ms);
        let detail = format!("{offset} the cluster's clock; correct it before starting the node");
        Check::new(Outcome::Failed, detail).print("clock");
    }
}

pub fn is_local_address(ip: IpAddr) -> bool {
    check_address(ip).outcome == Outcome::Passed
}

fn check_address(ip: IpAddr) -> Check {
    match UdpSocket::bind((ip, 0)) {
        Ok(_) => Check::new(Outcome::Passed, ip.to_string()),
        Err(_) => Check::new(Outcome::Failed, format!("{ip} is not a local address")),
    }
}

/// Reads the kernel's synchronisation status, which works with any NTP client.
fn check_clock() -> Check {
    const ARGS: [&str; 5] = ["5", "timedatectl", "show", "--property=NTPSynchronized", "--value"];
    let output = Command::new("timeout").args(ARGS).output().ok();
    let result = output.filter(|result| result.status.success());
    match result.as_ref().map(|result| result.stdout.trim_ascii()) {
        Some(b"yes") => Check::new(Outcome::Passed, "synchronised"),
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
fn check_ports(config: &NodeConfig) -> Check {
    /// Nothing binds this address explicitly, so a conflict on it means a wildcard listener.
    const WILDCARD_PROBE: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 255, 255, 254));
    let listen = &config.listen;
    let tcp = [
        (listen.address, listen.api),
        (listen.address, listen.cluster),
        (listen.address, listen.provisioning),
        (listen.address, listen.ami),
        (listen.address, listen.ami_tls),
        (listen.address, listen.csta),
        (listen.address, listen.csta_tls),
        (WILDCARD_PROBE, listen.sip_tcp),
    ];
    let udp = [(listen.address, listen.cluster), (WILDCARD_PROBE, listen.sip_udp)];
    let tcp = tcp.map(|address| ("TCP", address.1, TcpListener::bind(address).err()));
    let udp = udp.map(|address| ("UDP", address.1, UdpSocket::bind(address).err()));
    let in_use = |error: io::Error| error.kind() == io::ErrorKind::AddrInUse;
    let results = tcp.into_iter().chain(udp);
    let conflicts =
        results.filter_map(|(protocol, port, error)| error.is_some_and(in_use).then(|| format!("{protocol} {port}")));
    let conflicts: Vec<String> = conflicts.collect();
    if conflicts.is_empty() {
        let (api, cluster, sip) = (listen.api, listen.cluster, listen.sip_udp);
        let detail = format!("{api}, {cluster} and {sip} are free");
        return Check::new(Outcome::Passed, detail);
    }
    let detail = format!("another process is using {}; find it with `ss -lnptu`", conflicts.join(", "));
    Check::new(Outcome::Failed, detail)
}

fn unit_setting<'a>(unit: &'a str, name: &str) -> Option<&'a str> {
    let mut lines = unit.lines();
    lines.find_map(|line| line.strip_prefix(name)?.strip_prefix('='))
}

fn check_capabilities(config: &NodeConfig, unit: Option<&str>, owner: Option<Owner>) -> Check {
    if let Some(capabilities) = unit.and_then(|unit| unit_setting(unit, "AmbientCapabilities")) {
        return Check::new(Outcome::Passed, format!("the service has {capabilities}"));
    }
    let is_loopback = config.listen.address.is_loopback();
    if !is_loopback && owner.is_some_and(|owner| !owner.is_root()) {
        let detail = "the daemon's user has no capabilities, so service addresses cannot fail over; run it as \
         a service with AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW CAP_BPF";
        return Check::new(Outcome::Warning, detail);
    }
    if is_loopback || networks::can_move_addresses() {
        return Check::new(Outcome::Passed, "service addresses can fail over");
    }
    let detail = "service addresses cannot fail over; run the daemon as root or as a service";
    Check::new(Outcome::Warning, detail)
}

fn check_open_files(unit: Option<&str>) -> Check {
    if let Some(limit) = unit.and_then(|unit| unit_setting(unit, "LimitNOFILE")) {
        return Check::new(Outcome::Passed, format!("the service's limit is {limit}"));
    }
    let hard = getrlimit(Resource::RLIMIT_NOFILE).map_or(0, |(_, hard)| hard);
    if usize::try_from(hard).is_ok_and(|hard| hard < fd_limit::LIMIT_RECOMMENDED) {
        let detail = format!("only {hard}; see `ulimit -Hn`");
        return Check::new(Outcome::Warning, detail);
    }
    Check::new(Outcome::Passed, hard.to_string())
}

fn check_disk(data: &Path) -> Check {
    let existing = data.ancestors().find(|dir| dir.exists());
    let Some(Ok(space)) = existing.map(DiskSpace::measure) else {
        return Check::new(Outcome::Warning, "cannot determine free space");
    };
    let detail = format!("{} MB free for {}", space.free >> 20, data.display());
    let outcome = match space.classify(DiskStatus::Normal) {
        DiskStatus::Normal => Outcome::Passed,
        DiskStatus::Low => Outcome::Warning,
        DiskStatus::Full => Outcome::Failed,
    };
    Check::new(outcome, detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packaged_unit_sets_capabilities_and_file_limit() {
        let unit = include_str!("../../../../packaging/dist/system/strowgerd.service");
        let capabilities = unit_setting(unit, "AmbientCapabilities").expect("the daemon moves addresses");
        assert!(capabilities.contains("CAP_NET_ADMIN") && capabilities.contains("CAP_NET_RAW"));
        let limit = unit_setting(unit, "LimitNOFILE").and_then(|limit| limit.parse().ok());
        assert!(limit.is_some_and(|limit: usize| limit >= fd_limit::LIMIT_RECOMMENDED));
        assert_eq!(unit_setting(unit, "Limit"), None);
    }

    #[test]
    fn non_root_user_without_capabilities_gets_a_warning() {
        let text = "[node]\nid = 1\n[listen]\naddress = \"192.0.2.11\"\n";
        let config = NodeConfig::parse(Path::new("node.toml"), text, std::iter::empty());
        let config = config.expect("valid");
        let unprivileged = Owner::from_name("65534:65534").expect("numeric ids");
        let check = check_capabilities(&config, None, Some(unprivileged));
        assert_eq!(check.outcome, Outcome::Warning, "{check}");
        let unit = "[Service]\nAmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW\n";
        let check = check_capabilities(&config, Some(unit), Some(unprivileged));
        assert_eq!(check.outcome, Outcome::Passed, "{check}");
    }

    #[test]
    fn port_in_use_and_non_local_address_fail() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let port = listener.local_addr().expect("bound").port();
        let text = format!("[node]\nid = 1\n[listen]\naddress = \"127.0.0.1\"\napi = {port}\n");
        let config = NodeConfig::parse(Path::new("node.toml"), &text, std::iter::empty());
        let check = check_ports(&config.expect("valid"));
        assert_eq!(check.outcome, Outcome::Failed);
        assert!(check.detail.contains(&format!("TCP {port}")), "{check}");
        assert_eq!(check_address([127, 0, 0, 7].into()).outcome, Outcome::Passed);
        assert_eq!(check_address([203, 0, 113, 7].into()).outcome, Outcome::Failed);
    }
}

//! Installs a cluster on three bare Debian hosts. The commands and files are read from
//! `docs/getting-started/installation.md` and `docs/operators/`. Only daemon output (a token) is substituted, so
//! incorrect docs fail this test.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::behind::Behind;
use strowger_tests::machines::{Lan, Machine, address};
use strowger_tests::manual::{blocks, page};
use strowger_tests::poll::{DEADLINE, eventually, within_time};
use strowger_tests::programs;

/// Time limit from package installation to inbound and outbound calls.
const READY_MAX: Duration = Duration::from_secs(600);
/// Host names and the last octets of their addresses, as in the docs.
const NAMES: [(&str, u8); 3] = [("pbx1", 11), ("pbx2", 12), ("pbx3", 13)];
/// The last octet of the carrier's address, and its account password (see `kamailio.cfg`).
const CARRIER: (u8, &str) = (50, "geheim");

/// Runs the commands of the installation guide on the hosts.
struct Operator {
    machines: Vec<Machine>,
    install: String,
    began: Instant,
}

impl Operator {
    /// Runs each line on a host and returns the combined stdout.
    fn types(&self, machine: &Machine, lines: &str) -> String {
        let mut printed = String::new();
        let name = machine.name();
        for line in lines.lines().filter(|line| !line.is_empty()) {
            let (code, out, err) = machine.run(line);
            self.notes(&format!("{name}# {line}"));
            assert!(code == 0, "on {name}, `{line}` exited with {code}:\n{out}{err}{}", self.states());
            printed += &out;
        }
        printed
    }

    /// The shell commands in a section of the guide.
    fn part(&self, heading: &str) -> String {
        blocks(&self.install, heading, "sh").concat()
    }

    /// Prints a message with the elapsed time.
    fn notes(&self, what: &str) {
        println!("{:6.1} s  {what}", self.began.elapsed().as_secs_f64());
    }

    /// Waits until `strowger doctor` passes with `nodes` nodes.
    fn sees_all_well(&self, nodes: usize) {
        let all = format!("{nodes} of {nodes}");
        let mut last = String::new();
        let well = within_time(DEADLINE, || {
            let (code, out, err) = self.machines[0].run("strowger doctor");
            let is_well = code == 0 && out.contains(&all);
            last = out + &err;
            is_well.then_some(())
        });
        assert!(well.is_some(), "`strowger doctor` failed:\n{last}{}", self.states());
        self.notes(&format!("`strowger doctor` passes with {nodes} nodes"));
    }

    /// The systemd state and status text of each node.
    fn states(&self) -> String {
        let state = |machine: &Machine| {
            let (state, waits) = (unit(machine, "ActiveState"), unit(machine, "StatusText"));
            format!("{}: {state}, {waits}\n", machine.name())
        };
        self.machines.iter().map(state).collect()
    }

    /// The machine that holds a service address.
    fn holder(&self, last: u8) -> &Machine {
        let (_, nodes, _) = self.machines[0].run("strowger node list --output json");
        let nodes: Vec<Value> = serde_json::from_str(&nodes).expect("JSON");
        let wanted = Value::from(address(last).to_string());
        let holds = |node: &&Value| {
            let held = node["service_addresses"].as_array();
            held.is_some_and(|held| held.contains(&wanted))
        };
        let holder = nodes.iter().find(holds).expect("the address has a holder");
        let own = |last: u8| holder["address"] == address(last).to_string().as_str();
        let index = NAMES.iter().position(|(_, last)| own(*last));
        &self.machines[index.expect("a known host")]
    }
}

/// Builds the package and the tarball like `make package`, but uncompressed.
fn packages(folder: &Path) -> [PathBuf; 2] {
    let mut build = Command::new(programs::repository().join("packaging/build/package.sh"));
    let build = build.arg(programs::folder()).arg(folder).arg("none");
    let (code, made, err) = programs::run(build);
    assert_eq!(code, 0, "{err}");
    let made: Vec<PathBuf> = made.lines().map(PathBuf::from).collect();
    made.try_into().expect("two paths")
}

/// Starts the cluster's hosts and the carrier's. The last cluster host gets only the tarball.
fn start(lan: &Lan, packages: &[PathBuf; 2]) -> (Vec<Machine>, Machine) {
    let start = |(name, last)| lan.start(name, "bare", last);
    let mut machines: Vec<Machine> = NAMES.map(start).into();
    let mut telco = lan.start("telco", "carrier", CARRIER.0);
    let hosts = format!("127.0.0.1 localhost\n{} sip.telco.example\n", address(CARRIER.0));
    let [package, tarball] = packages;
    for (machine, file) in machines.iter_mut().zip([package, package, tarball]) {
        machine.wait();
        let name = file.file_name().expect("a file").to_string_lossy();
        let content = std::fs::read(file).expect("readable package");
        machine.write(&format!("/srv/{name}"), content);
        machine.write("/etc/hosts", &hosts);
        // Answers apt's prompts.
        machine.write("/etc/apt/apt.conf.d/90yes", "APT::Get::Assume-Yes \"true\";\n");
    }
    telco.wait();
    let settings = std::fs::read(programs::fixture("machines/kamailio.cfg"));
    telco.write("/etc/kamailio/kamailio.cfg", settings.expect("in the repository"));
    let (code, _, err) = telco.run("systemctl restart kamailio");
    assert_eq!(code, 0, "{err}");
    (machines, telco)
}

/// The site of `installation.md` with the carrier of `sip-trunks.md`.
fn site_with_carrier(site: &str) -> String {
    let part = "Registering with a carrier";
    let example = blocks(&page("operators/sip-trunks.md"), part, "toml").remove(0);
    let (tenant, trunk) = example.split_once("[[trunk]]").expect("a trunk section");
    let keys = tenant.lines();
    let keys = keys.filter(|line| line.starts_with("country") || line.starts_with("area"));
    let keys: Vec<&str> = keys.collect();
    let site = site.replace("\n[[extension]]", &format!("{}\n[[extension]]", keys.join("\n")));
    format!("{site}\n[[trunk]]{trunk}")
}

/// The password that `site apply` printed for an extension.
fn password<'a>(printed: &'a str, extension: &str) -> &'a str {
    let mut rows = printed.lines().filter_map(|line| line.split_once(' '));
    let row = rows.find(|(id, _)| *id == extension);
    row.expect("the extension got a password").1.trim()
}

/// An auto-answering desk phone.
struct Desk {
    phone: Baresip,
    tone_hz: u32,
    _place: Behind,
}

impl Desk {
    /// Connects a phone with this account to the network and waits until it is registered.
    fn new(last: u8, server: u8, (user, password): (&str, &str)) -> Self {
        let tone_hz = 20 * u32::from(last);
        let account = Account {
            address: address(last),
            port: 0,
            server: Some(SocketAddr::new(address(server), 5060)),
            user,
            password,
            transport: "udp",
            tone_hz,
            answers: true,
        };
        let place = Behind::bridge(address(last)).expect("the bridge exists");
        let mut phone = place.enter(|| Baresip::start(&account));
        assert!(phone.registers(DEADLINE), "{user} registers: {}", phone.log());
        Self { phone, tone_hz, _place: place }
    }

    /// Waits for another half second of two-way audio.
    fn talks_with(&self, other: &Self) {
        let heard = || {
            let here = self.phone.tenths_of(other.tone_hz);
            (here, other.phone.tenths_of(self.tone_hz))
        };
        let before = heard();
        eventually(DEADLINE, "two-way audio", || {
            let now = heard();
            (now.0 >= before.0 + 5 && now.1 >= before.1 + 5).then_some(())
        });
    }
}

/// A property of the daemon's systemd unit.
fn unit(machine: &Machine, property: &str) -> String {
    let line = format!("systemctl show strowgerd --value --property={property}");
    machine.run(&line).1.trim().to_owned()
}

/// Installs a three-node cluster from the packages. Returns the site file and the printed passwords.
fn install(operator: &Operator) -> (String, String) {
    let [first, others @ ..] = &operator.machines[..] else {
        panic!("no hosts");
    };
    operator.types(first, &operator.part("Install the first node"));
    let units = "systemd-analyze verify --man=no /usr/lib/systemd/system/strowger*";
    let said = first.run(units);
    assert_eq!(said, (0, String::new(), String::new()), "valid systemd units");

    let heading = "Apply a site file";
    let site = blocks(&operator.install, heading, "toml").remove(0);
    first.write("/srv/site.toml", &site);
    let passwords = operator.types(first, &operator.part(heading));

    let by_package = blocks(&page("operators/cluster-setup.md"), "Add a node", "sh").concat();
    let (install, join) = by_package.split_once('\n').expect("several lines");
    assert!(install.starts_with("apt install "), "{install}");
    let by_tarball = operator.part("Install from the tarball") + join;
    for (machine, lines) in others.iter().zip([&by_package, &by_tarball]) {
        let token = operator.types(first, "strowger node invite");
        operator.types(machine, &lines.replace("TOKEN", token.trim()));
    }
    operator.sees_all_well(operator.machines.len());
    (site, passwords)
}

/// Connects phones and the carrier, and places calls. Returns both parties of a call that is still up: 1002, registered
/// at the second service address, and a subscriber of the carrier.
fn call(operator: &Operator, site: &str, passwords: &str) -> (Desk, Desk) {
    let first = Desk::new(31, 21, ("1001", password(passwords, "1001")));
    let mut second = Desk::new(41, 22, ("1002", password(passwords, "1002")));
    second.phone.dial("1001");
    second.talks_with(&first);
    second.phone.hang_up();
    operator.notes("1002 called 1001: two-way audio");

    let machine = &operator.machines[0];
    machine.write("/srv/site.toml", site_with_carrier(site));
    machine.write("/srv/telco.secret", CARRIER.1);
    operator.types(machine, "strowger site apply site.toml");
    let mut customer = Desk::new(53, CARRIER.0, ("4930123450", CARRIER.1));
    eventually(DEADLINE, "the trunk is registered", || {
        let (_, trunks, _) = machine.run("strowger trunk list --output json");
        trunks.contains("\"up\"").then_some(())
    });
    customer.phone.dial("+4930555010");
    customer.talks_with(&first);
    customer.phone.hang_up();
    operator.notes("a customer of the carrier called 030 555010: 1001 answered");
    second.phone.dial("030123450");
    second.talks_with(&customer);
    operator.notes("1002 called 030 123450: the customer answered");
    let filters = |machine: &Machine| machine.run("tc filter show dev lan ingress").1;
    let mut filters = operator.machines.iter().map(filters);
    assert!(filters.any(|all| all.contains("strowgerd")), "the kernel relay is attached");
    (second, customer)
}

/// Kills the daemon that carries the call, then freezes another one; systemd must restart both. The watchdog timeout is
/// shorter than in the package.
fn mishaps(operator: &Operator, (mut caller, customer): (Desk, Desk)) {
    let machine = operator.holder(22);
    let kill = "systemctl kill --kill-who=main --signal";
    operator.types(machine, "systemctl reload strowgerd");
    operator.types(machine, &format!("{kill}=KILL strowgerd"));
    caller.talks_with(&customer);
    operator.notes("the call survives");
    caller.phone.hang_up();
    operator.sees_all_well(3);
    assert_eq!(unit(machine, "NRestarts"), "1");

    let machine = operator.holder(23);
    let soon = "[Service]\nWatchdogSec=6\nTimeoutAbortSec=1\n";
    machine.write("/srv/soon.conf", soon);
    let folder = "/etc/systemd/system/strowgerd.service.d";
    operator.types(machine, &format!("install -D -t {folder} soon.conf"));
    operator.types(machine, "systemctl daemon-reload");
    operator.types(machine, "systemctl restart strowgerd");
    operator.types(machine, &format!("{kill}=STOP strowgerd"));
    eventually(DEADLINE, "the hung daemon is restarted", || (unit(machine, "NRestarts") == "1").then_some(()));
    operator.sees_all_well(3);
}

/// Exercises a backup, an upgrade and node removal.
fn years_later(operator: &Operator) {
    let [first, second, ..] = &operator.machines[..] else {
        panic!("no hosts");
    };
    let backups = page("operators/backup-restore.md");
    let save_key = blocks(&backups, "Save the backup key", "sh").concat();
    operator.types(first, &save_key);
    // The systemd timer, started with the node, runs this daily.
    let daily = "systemctl is-active strowger-backup.timer\nsystemctl start strowger-backup\n\
                 ls -d /var/backups/strowger/*";
    println!("{}", operator.types(first, daily));
    let before = unit(second, "MainPID");
    operator.types(second, "apt install --reinstall ./strowger_*_amd64.deb");
    assert_eq!(unit(second, "MainPID"), before, "reinstalling does not restart the daemon");
    let newer = blocks(&page("operators/upgrades.md"), "Rolling upgrade", "sh").concat();
    operator.types(second, &newer);
    assert_ne!(unit(second, "MainPID"), before);
    operator.sees_all_well(3);
    operator.types(second, "strowger node drain 2\napt remove strowger");
    operator.types(first, "strowger node remove 2");
    operator.sees_all_well(2);
}

#[test]
#[ignore = "make test-long PART=load"]
fn three_bare_machines_become_an_exchange() {
    let folder = tempfile::tempdir().expect("temp dir");
    let packages = packages(folder.path());
    let Some(lan) = Lan::make() else { return };
    let (machines, _telco) = start(&lan, &packages);
    println!("Three bare hosts and a carrier are up. Following the docs:");
    let operator = Operator { machines, install: page("getting-started/installation.md"), began: Instant::now() };
    let (site, passwords) = install(&operator);
    let ends = call(&operator, &site, &passwords);
    let took = operator.began.elapsed();
    println!("From package to inbound and outbound calls: {} s", took.as_secs());
    assert!(took < READY_MAX);
    mishaps(&operator, ends);
    years_later(&operator);
}

//! Separate hosts for phones and carriers: on a bridge, behind a NAT, or behind a firewall that accepts a single source
//! address.
//!
//! Each is a network namespace connected to that of the calling thread, which acts as the router or holds the bridge of
//! [`crate::netns_cluster`] or [`crate::machines`].

use std::fs::File;
use std::net::IpAddr;
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};

use nix::sched::{CloneFlags, setns};

use crate::binaries::{self, ip};

/// A network namespace, deleted on drop.
pub struct NetnsHost {
    name: String,
    address: IpAddr,
    netns: File,
}

static SERIAL: AtomicU32 = AtomicU32::new(0);

impl NetnsHost {
    /// A host behind a home NAT. The calling thread's namespace is the router, with the address `public`. Each outbound
    /// flow gets a port there, which accepts replies only from that flow's destination.
    ///
    /// # Errors
    /// The error text of `ip` or `nft`.
    pub fn behind_nat(public: IpAddr) -> Result<Self, String> {
        let (name, link, serial) = create_namespace()?;
        let (router, private) = ([10, 7, serial, 1], [10, 7, serial, 2]);
        let (router, private) = (IpAddr::from(router), IpAddr::from(private));
        ip(&format!("address add {router}/24 dev {link}"))?;
        ip(&format!("link set {link} up"))?;
        ip(&format!("-n {name} address add {private}/24 dev wan"))?;
        ip(&format!("-n {name} link set wan up"))?;
        ip(&format!("-n {name} route add default via {router}"))?;
        enable_sysctl("net/ipv4/ip_forward")?;
        let rules = format!(
            "add table ip home{serial}; add chain ip home{serial} out \
             {{ type nat hook postrouting priority 100; }}; \
             add rule ip home{serial} out ip saddr {private} snat to {public}"
        );
        nft(&mut Command::new("nft"), &rules)?;
        Self::open(name, private)
    }

    /// A machine at `address` on the bridge of the calling thread's network.
    ///
    /// # Errors
    /// The error text of `ip`.
    pub fn on_bridge(address: IpAddr) -> Result<Self, String> {
        let (name, link, _) = create_namespace()?;
        ip(&format!("link set {link} master bridge up"))?;
        ip(&format!("-n {name} address add {address}/24 dev wan"))?;
        ip(&format!("-n {name} link set wan up"))?;
        Self::open(name, address)
    }

    /// As [`Self::on_bridge`], but it accepts packets only from `allowed`.
    ///
    /// # Errors
    /// The error text of `ip` or `nft`.
    pub fn behind_firewall(address: IpAddr, allowed: IpAddr) -> Result<Self, String> {
        let host = Self::on_bridge(address)?;
        let rules = format!(
            "add table ip strict; add chain ip strict in \
             {{ type filter hook input priority 0; }}; \
             add rule ip strict in iifname wan ip saddr != {allowed} drop"
        );
        let mut command = Command::new("ip");
        nft(command.args(["netns", "exec", &host.name, "nft"]), &rules)?;
        Ok(host)
    }

    fn open(name: String, address: IpAddr) -> Result<Self, String> {
        let path = format!("/run/netns/{name}");
        let netns = File::open(&path).map_err(|error| format!("{path}: {error}"))?;
        Ok(Self { name, address, netns })
    }

    /// The host's address inside its namespace.
    pub fn address(&self) -> IpAddr {
        self.address
    }

    /// Runs `action` in the namespace. The sockets, threads and processes that it creates stay there.
    pub fn enter<T>(&self, action: impl FnOnce() -> T) -> T {
        let original = File::open("/proc/thread-self/ns/net").expect("the thread's namespace opens");
        setns(&self.netns, CloneFlags::CLONE_NEWNET).expect("setns succeeds");
        let result = action();
        setns(&original, CloneFlags::CLONE_NEWNET).expect("setns back succeeds");
        result
    }
}

impl Drop for NetnsHost {
    fn drop(&mut self) {
        let _ = ip(&format!("netns delete {}", self.name));
    }
}

/// Creates a namespace with a veth interface `wan`. Returns its name, the outer veth's name and a serial number.
fn create_namespace() -> Result<(String, String, u8), String> {
    let serial = SERIAL.fetch_add(1, Ordering::Relaxed);
    let serial = u8::try_from(serial).map_err(|_| "too many networks".to_owned())?;
    let name = format!("strowger-behind-{}-{serial}", std::process::id());
    let link = format!("behind{serial}");
    ip(&format!("netns add {name}"))?;
    ip(&format!("-n {name} link set lo up"))?;
    // 127.0.0.0/8 is used on a real link here, so remove it from loopback.
    ip(&format!("-n {name} address delete 127.0.0.1/8 dev lo"))?;
    ip(&format!("netns exec {name} sysctl -q -w net.ipv4.conf.all.route_localnet=1"))?;
    ip(&format!("link add {link} type veth peer name wan netns {name}"))?;
    Ok((name, link, serial))
}

/// Enables a sysctl in the calling thread's namespace.
fn enable_sysctl(name: &str) -> Result<(), String> {
    let path = format!("/proc/sys/{name}");
    std::fs::write(&path, "1").map_err(|error| format!("{path}: {error}"))
}

fn nft(command: &mut Command, rules: &str) -> Result<(), String> {
    let (code, _, err) = binaries::run(command.arg(rules));
    if code == 0 { Ok(()) } else { Err(format!("nft: {err}")) }
}

//! Host reports: a node's networks, disk space and backups, and why it cannot hold a service address.
//!
//! Nodes only report. Address placement and site validation are decided in this crate, from rows.

use std::fmt;
use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use crate::limits;
use crate::time::TimeMs;

/// A node's last report on its host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Host")]
pub struct HostReport {
    /// Its interface addresses, with their prefix lengths. Empty until the first report.
    pub networks: Vec<IpNet>,
    pub disk: DiskStatus,
    /// The backups taken through this node.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub backups: BackupStatus,
    /// Erasures up to this log index have been wiped from the node's disk.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub wiped: u64,
    /// Service addresses with an emergency call that began without quorum. No other node could resume it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub pinned: Vec<IpAddr>,
    /// PostgreSQL may still hold data of erasures up to `wiped`, which delays their confirmation.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub awaits_postgres: bool,
    /// Its failure domain, from the node file.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub zone: Option<String>,
    /// Its disk, CPU or network is so much slower than its peers' that its calls suffer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_degraded: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[serde(rename = "Backups")]
pub struct BackupStatus {
    /// When the newest backup completed, by its host's clock.
    pub taken_at: Option<TimeMs>,
    /// The last attempt, if it failed.
    pub failed: Option<FailedBackup>,
    /// The backups that presumably still exist, oldest first.
    #[serde(rename = "kept", skip_serializing_if = "crate::encoding::is_default")]
    pub retained: Vec<RetainedBackup>,
    /// An operator has saved the cluster's backup key through this node.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub key_saved: bool,
}

/// A backup, as recorded by the host that took it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "KeptBackup")]
pub struct RetainedBackup {
    /// When it started, by that host's clock. It contains no later changes.
    pub at: TimeMs,
    /// Its directory on that host.
    #[serde(rename = "place")]
    pub dir: String,
    /// The number of backups that its directory retains; 0 for a manual backup, which is never pruned.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub keep: u16,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedBackup {
    /// By its host's clock.
    pub at: TimeMs,
    #[serde(rename = "why")]
    pub reason: String,
}

impl BackupStatus {
    /// Truncates the strings and the backup list to the row limits. Manual backups are kept first, then the newest.
    #[must_use]
    pub fn truncated(mut self) -> Self {
        let excess = self.retained.len().saturating_sub(limits::BACKUPS_REPORTED);
        self.retained.sort_by_key(|backup| (backup.keep == 0, backup.at));
        self.retained.drain(..excess);
        self.retained.sort_by_key(|backup| backup.at);
        for backup in &mut self.retained {
            let end = backup.dir.floor_char_boundary(limits::ALARM_TEXT_BYTES);
            backup.dir.truncate(end);
        }
        if let Some(failed) = &mut self.failed {
            let end = failed.reason.floor_char_boundary(limits::ALARM_TEXT_BYTES);
            failed.reason.truncate(end);
        }
        self
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Disk")]
pub enum DiskStatus {
    #[default]
    #[serde(rename = "Fine")]
    Normal,
    /// Low enough for a warning; nothing is restricted.
    Low,
    /// Only work in progress may continue.
    Full,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Bar")]
pub enum AddressBarReason {
    /// The address is not configured on the host, and addresses do not move (`takeover = "reinvite"`).
    #[serde(rename = "NotHere")]
    NotLocal,
    /// The host has no interface in the address's subnet.
    NoNetwork,
    /// The interface of that network is down or unplugged.
    LinkDown,
    /// The daemon lacks permission to configure interfaces.
    #[serde(rename = "NoRights")]
    PermissionDenied,
    /// Another process on the host uses the SIP port.
    #[serde(rename = "PortTaken")]
    PortInUse,
    /// Another host, with this MAC address, answers for the address.
    #[serde(rename = "Answers")]
    Conflict([u8; 6]),
    /// The OS rejects it for another reason.
    Refused,
    /// The address is routed, and the host has no BGP session to announce it.
    NoBgpSession,
    /// The address hook keeps failing to acquire it.
    HookFailed,
}

impl AddressBarReason {
    /// True if the node can bind the address but gets no traffic, so that its calls would survive a short wait.
    pub fn is_outage(&self) -> bool {
        matches!(self, Self::LinkDown | Self::NoBgpSession | Self::HookFailed)
    }

    pub fn remedy(&self) -> &'static str {
        match self {
            Self::NotLocal => "assign this address to a host, or remove it from the site file",
            Self::NoNetwork => "correct the address in the site file, or give the node an address in that subnet",
            Self::LinkDown => "check the cable, or bring the interface up",
            Self::PermissionDenied => {
                "run the daemon as root, or with AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW in its unit"
            }
            Self::PortInUse => "stop the other process, or move it to another port",
            Self::Conflict(_) => "choose an unused address, or remove it from the other host",
            Self::Refused => "see SW0107 in that node's log",
            Self::NoBgpSession => "start the routing daemon on that node, and check `birdc show protocols`",
            Self::HookFailed => "see SW1234 in that node's log, and fix the hook",
        }
    }
}

impl fmt::Display for AddressBarReason {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::NotLocal => "its machine does not have the address",
            Self::NoNetwork => "no interface of its machine is in the network of the address",
            Self::LinkDown => "its interface in that network is down",
            Self::PermissionDenied => "its daemon lacks the capabilities CAP_NET_ADMIN and CAP_NET_RAW",
            Self::PortInUse => "another program on its machine uses the SIP port",
            Self::Refused => "its system refuses the address",
            Self::NoBgpSession => "it has no BGP session",
            Self::HookFailed => "its address hook failed",
            Self::Conflict(mac) => {
                let [a, b, c, d, e, f] = mac;
                return write!(out, "another machine answers there ({a:02x}:{b:02x}:{c:02x}:{d:02x}:{e:02x}:{f:02x})");
            }
        })
    }
}

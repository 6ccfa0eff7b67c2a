//! Reports this host's networks, backup status, free disk space and degradation to the cluster.
//!
//! From these reports, the state machine decides which service addresses a site may use, which node holds them, and
//! whether the cluster accepts new work.

use std::sync::Arc;
use std::time::Duration;

use strowger_cluster::{Degradation, ticker};
use strowger_model::cluster::host::{BackupStatus, DiskStatus, HostReport};
use strowger_model::command::Command;
use strowger_platform::alarms::Severity;
use strowger_platform::backup_status;
use strowger_platform::disk::STORE_HEADROOM;
use strowger_platform::operator_error::code;
use strowger_platform::tombstones::AWAITS_POSTGRES;
use strowger_supervisor::task;
use tokio::time::Instant;
use tracing::debug;

use crate::Shared;
use crate::survivability::Survivability;

/// How often the disk is checked. A flood of requests or a large copy fills a disk within
/// seconds.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The interval while at least [`AMPLE_FREE_BYTES`] are free: nothing writes that much between two checks.
const IDLE_POLL_INTERVAL: Duration = Duration::from_millis(500);
const AMPLE_FREE_BYTES: u64 = 16 << 30;
/// How often the networks and the backup status are read.
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(1);

impl Shared {
    /// True while this node may accept new work: its own disk and those of a majority have free space.
    pub fn has_disk_space(&self) -> bool {
        self.disk.state() != DiskStatus::Full && self.state.read().has_disk_quorum()
    }
}

fn update_disk_alarms(shared: &Shared, disk: DiskStatus) {
    let alarms = &shared.alarms;
    let free = shared.disk.free_bytes().unwrap_or_default();
    let free_mb = free >> 20;
    if disk == DiskStatus::Full {
        let what = format!("the disk is nearly full ({free_mb} MB left): the node is rejecting new calls and writes");
        let next = "free up disk space; the node resumes automatically";
        alarms.critical(code::DISK_FULL, "disk", what, next);
    } else {
        alarms.clear(code::DISK_FULL, "disk");
    }
    if disk == DiskStatus::Low {
        let what = format!("low disk space ({free_mb} MB left)");
        let next = "free up disk space before new calls are rejected";
        let severity = if free < STORE_HEADROOM { Severity::Critical } else { Severity::Warning };
        alarms.raise(code::DISK_LOW, "disk", severity, what, next);
    } else {
        alarms.clear(code::DISK_LOW, "disk");
    }
}

fn update_degradation_alarm(shared: &Shared, degradation: Option<Degradation>) {
    let Some(degradation) = degradation else {
        return shared.alarms.clear(code::NODE_DEGRADED, "host");
    };
    let (severity, given_up) = match degradation.affects_calls {
        true => (Severity::Critical, "leadership and its service addresses"),
        false => (Severity::Warning, "leadership"),
    };
    let what = format!("{degradation}; the node gives up {given_up}");
    let next = "check the host; the node resumes automatically once it has recovered";
    shared.alarms.raise(code::NODE_DEGRADED, "host", severity, what, next);
}

pub async fn run(shared: Arc<Shared>, zone: Option<String>) {
    let (mut networks, mut backups) = (Vec::new(), BackupStatus::default());
    let mut refreshed_at: Option<Instant> = None;
    let mut degradation = shared.cluster.degradation();
    loop {
        let degraded = *degradation.borrow_and_update();
        update_degradation_alarm(&shared, degraded);
        let disk = Arc::clone(&shared.disk);
        // Read the wipe index before checking the flag file. The file is created before a wipe, so this order never
        // sees the wipe without its flag.
        let wiped = shared.cluster.wiped_index();
        let check = task::spawn_blocking(move || (disk.check(), disk.dir().join(AWAITS_POSTGRES).exists()));
        let (disk_status, awaits_postgres) = check.await.unwrap_or((DiskStatus::default(), true));
        update_disk_alarms(&shared, disk_status);
        if refreshed_at.is_none_or(|at| at.elapsed() >= REFRESH_INTERVAL) {
            refreshed_at = Some(Instant::now());
            networks = strowger_platform::networks::networks();
            networks.truncate(strowger_model::limits::NETWORKS_PER_NODE);
            let disk = Arc::clone(&shared.disk);
            let status = task::spawn_blocking(move || backup_status::read(disk.dir()));
            backups = status.await.unwrap_or_default().truncated();
        }
        // Pinned addresses need feature level 2, and the zone level 3: older binaries cannot read them.
        let survivability = shared.survivability().filter(|_| shared.state.read().has_level(2));
        let pinned = survivability.map(Survivability::pinned_addresses);
        let host = HostReport {
            networks: networks.clone(),
            disk: disk_status,
            backups: backups.clone(),
            wiped,
            awaits_postgres,
            zone: zone.clone().filter(|_| shared.state.read().has_level(3)),
            pinned: pinned.unwrap_or_default(),
            is_degraded: degraded.is_some_and(|degraded| degraded.affects_calls) && shared.state.read().has_level(4),
        };
        let incarnation = shared.cluster.incarnation();
        let (is_up, is_reported) = {
            let state = shared.state.read();
            let row = state.nodes.get(&shared.node);
            let row = row.filter(|node| node.up && node.incarnation == incarnation);
            (row.is_some(), row.is_some_and(|node| node.host == host))
        };
        if is_up && !is_reported {
            let command = Command::HostStatus { node: shared.node, incarnation, host };
            if let Err(reason) = shared.commands.propose(&command, PROPOSE_TIMEOUT).await {
                debug!(%reason, "cannot commit host status yet");
            }
        }
        let has_ample_space = shared.disk.free_bytes().is_some_and(|free| free >= AMPLE_FREE_BYTES);
        let pause = if is_reported && has_ample_space { IDLE_POLL_INTERVAL } else { POLL_INTERVAL };
        tokio::select! {
            Ok(()) = degradation.changed() => {}
            () = tokio::time::sleep_until(ticker::aligned_deadline(pause)) => {}
        }
    }
}

/// Waits until this host's networks are committed, for at most `PROPOSE_TIMEOUT` plus one `POLL_INTERVAL`.
pub async fn wait_reported(shared: &Shared) {
    let is_reported = || {
        let state = shared.state.read();
        let row = state.nodes.get(&shared.node).filter(|node| node.up);
        row.is_some_and(|row| !row.host.networks.is_empty())
    };
    let deadline = tokio::time::Instant::now() + PROPOSE_TIMEOUT + POLL_INTERVAL;
    while !is_reported()
        && !strowger_platform::networks::networks().is_empty()
        && tokio::time::Instant::now() < deadline
    {
        tokio::time::sleep(POLL_INTERVAL / 4).await;
    }
}

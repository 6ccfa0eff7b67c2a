//! Reports this host's networks, backup status and free disk space to the cluster.
//!
//! `apply` derives the consequences: which service addresses a site may use, which node holds them, and whether the
//! cluster accepts new work.

use std::sync::Arc;
use std::time::Duration;

use strowger_cluster::beat;
use strowger_model::cluster::host::{BackupStatus, DiskStatus, HostReport};
use strowger_model::command::Command;
use strowger_platform::alarms::Severity;
use strowger_platform::backup_status;
use strowger_platform::disk::STORE_NEEDS;
use strowger_platform::erasure_marks::AWAITS_POSTGRES;
use strowger_platform::fault::code;
use strowger_supervisor::task;
use tokio::time::Instant;
use tracing::debug;

use crate::Shared;
use crate::survivability::Survivability;

/// How often the disk is checked. A flood of requests or a large copy fills a disk within
/// seconds.
const LOOK: Duration = Duration::from_millis(100);
/// The interval while at least [`AMPLE_FREE_BYTES`] are free: nothing writes that much between two checks.
const LOOK_IN_PEACE: Duration = Duration::from_millis(500);
const PLENTY: u64 = 16 << 30;
/// How often the networks and the backup status are read.
const REST_LOOK: Duration = Duration::from_secs(2);
const PROPOSE: Duration = Duration::from_secs(1);

impl Shared {
    /// True while this node may accept new work: its own disk and those of a majority have free space.
    pub fn has_disk_space(&self) -> bool {
        self.disk.state() != DiskStatus::Full && self.state.read().has_disk_quorum()
    }
}

fn tell(shared: &Shared, disk: DiskStatus) {
    let conditions = &shared.conditions;
    let free = shared.disk.free_bytes().unwrap_or_default();
    let free_mb = free >> 20;
    if disk == DiskStatus::Full {
        let what = format!("the disk is nearly full ({free_mb} MB left): the node is rejecting new calls and writes");
        let next = "free up disk space; the node resumes automatically";
        conditions.critical(code::DISK_FULL, "disk", what, next);
    } else {
        conditions.clear(code::DISK_FULL, "disk");
    }
    if disk == DiskStatus::Low {
        let what = format!("low disk space ({free_mb} MB left)");
        let next = "free up disk space before new calls are rejected";
        let severity = if free < STORE_NEEDS { Severity::Critical } else { Severity::Warning };
        conditions.raise(code::DISK_LOW, "disk", severity, what, next);
    } else {
        conditions.clear(code::DISK_LOW, "disk");
    }
}

pub async fn run(shared: Arc<Shared>, zone: Option<String>) {
    let (mut networks, mut backups) = (Vec::new(), BackupStatus::default());
    let mut rest_read: Option<Instant> = None;
    loop {
        let disk = Arc::clone(&shared.disk);
        // Read before the flag file, which is created before the wipe.
        let wiped = shared.cluster.wiped_index();
        let looking = task::spawn_blocking(move || (disk.check(), disk.dir().join(AWAITS_POSTGRES).exists()));
        let (looked, awaits_postgres) = looking.await.unwrap_or((DiskStatus::default(), true));
        tell(&shared, looked);
        if rest_read.is_none_or(|at| at.elapsed() >= REST_LOOK) {
            rest_read = Some(Instant::now());
            networks = strowger_platform::networks::networks();
            networks.truncate(strowger_model::limits::NETWORKS_PER_NODE);
            let disk = Arc::clone(&shared.disk);
            let noted = task::spawn_blocking(move || backup_status::read(disk.dir()));
            backups = noted.await.unwrap_or_default().truncated();
        }
        // Pinned addresses need feature level 2, and the zone level 3: older binaries cannot read them.
        let survivor = shared.survivability().filter(|_| shared.state.read().has_level(2));
        let pinned = survivor.map(Survivability::pinned_addresses);
        let host = HostReport {
            networks: networks.clone(),
            disk: looked,
            backups: backups.clone(),
            wiped,
            awaits_postgres,
            zone: zone.clone().filter(|_| shared.state.read().has_level(3)),
            pinned: pinned.unwrap_or_default(),
        };
        let incarnation = shared.cluster.incarnation();
        let (is_up, is_known) = {
            let state = shared.state.read();
            let own = state.nodes.get(&shared.node);
            let own = own.filter(|node| node.up && node.incarnation == incarnation);
            (own.is_some(), own.is_some_and(|node| node.host == host))
        };
        if is_up && !is_known {
            let command = Command::HostTold { node: shared.node, incarnation, host };
            if let Err(why) = shared.commands.propose(&command, PROPOSE).await {
                debug!(%why, "cannot commit host status yet");
            }
        }
        let has_plenty = shared.disk.free_bytes().is_some_and(|free| free >= PLENTY);
        let pause = if is_known && has_plenty { LOOK_IN_PEACE } else { LOOK };
        tokio::time::sleep_until(beat::aligned_deadline(pause)).await;
    }
}

/// Waits until this host's networks are committed, for at most `PROPOSE_TIMEOUT` plus one `POLL_INTERVAL`.
pub async fn wait_reported(shared: &Shared) {
    let known = || {
        let state = shared.state.read();
        let own = state.nodes.get(&shared.node).filter(|node| node.up);
        own.is_some_and(|own| !own.host.networks.is_empty())
    };
    let until = tokio::time::Instant::now() + PROPOSE + LOOK;
    while !known() && !strowger_platform::networks::networks().is_empty() && tokio::time::Instant::now() < until {
        tokio::time::sleep(LOOK / 4).await;
    }
}

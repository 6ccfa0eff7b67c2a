//! The CPU, memory and disk usage of this node, measured on request.

use std::time::{Duration, Instant};

use nix::time::{ClockId, clock_gettime};
use parking_lot::Mutex;
use strowger_api::NodeUsage;

use crate::disk::DiskSpace;

/// CPU usage is averaged since the previous sample. A shorter window is too noisy.
const WINDOW_MIN: Duration = Duration::from_secs(1);
/// An average over a longer window says nothing about the present.
const WINDOW_MAX: Duration = Duration::from_secs(120);

#[derive(Clone, Copy)]
struct Sample {
    at: Instant,
    cpu_time: Duration,
    permille: Option<u64>,
}

static LAST: Mutex<Option<Sample>> = Mutex::new(None);

/// Measures this process. `disk` is the file system of its data directory.
pub fn measure(disk: Option<DiskSpace>) -> NodeUsage {
    NodeUsage {
        cpu_permille: cpu_permille(),
        memory_bytes: resident_bytes(),
        memory_total_bytes: nix::sys::sysinfo::sysinfo()
            .ok()
            .map(|host| host.ram_total()),
        disk_bytes: disk.map(|room| room.size.saturating_sub(room.free)),
        disk_total_bytes: disk.map(|room| room.size),
    }
}

fn cpu_permille() -> Option<u64> {
    let mut last = LAST.lock();
    if let Some(recent) = last.filter(|last| last.at.elapsed() < WINDOW_MIN) {
        return recent.permille;
    }
    let cpu_time = Duration::from(clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).ok()?);
    let (at, cores) = (Instant::now(), std::thread::available_parallelism().ok()?);
    let permille = last.filter(|last| at - last.at <= WINDOW_MAX).map(|last| {
        let busy = cpu_time
            .saturating_sub(last.cpu_time)
            .div_duration_f64(at - last.at);
        (busy * 1_000.0 / cores.get() as f64).min(1_000.0) as u64
    });
    *last = Some(Sample {
        at,
        cpu_time,
        permille,
    });
    permille
}

fn resident_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:"))?;
    line.split_whitespace()
        .next()?
        .parse::<u64>()
        .ok()?
        .checked_mul(1_024)
}

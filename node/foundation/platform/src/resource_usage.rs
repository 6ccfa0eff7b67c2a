//! This node's resource usage, RTP loss and latencies. Counters are sampled only on request, so there is no cost unless
//! the node is being monitored.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use nix::time::{ClockId, clock_gettime};
use parking_lot::Mutex;
use strowger_api::{AudioGap, NodeUsage};
use strowger_cluster::ClusterStats;
use strowger_model::time::TimeMs;

use crate::disk::DiskSpace;

/// The minimum interval between samples. CPU usage is averaged since the previous sample, and a shorter window would be
/// too noisy.
const WINDOW_MIN: Duration = Duration::from_secs(1);
/// RTP reports and commits can be seconds apart, so they are averaged over this time.
const WINDOW_SPARSE: Duration = Duration::from_secs(60);
/// Older samples are too stale to be useful.
const WINDOW_MAX: Duration = Duration::from_secs(120);
/// The number of moves whose audio gap is reported.
const AUDIO_GAPS_MAX: usize = 8;

/// The running totals of a numerator and its denominator.
type Ratio = (u64, u64);

struct Sample {
    at: Instant,
    cpu_time: Option<Duration>,
    /// Busy and total clock ticks.
    host: Option<Ratio>,
    /// Lost and expected packets.
    rtp: Ratio,
    /// Total commit latency in microseconds, and the number of commits.
    commits: Ratio,
}

/// Newest first.
static SAMPLES: Mutex<VecDeque<Sample>> = Mutex::new(VecDeque::new());
static RTP: Mutex<Ratio> = Mutex::new((0, 0));
/// The longest gap in ms, by the time of the move.
static AUDIO_GAPS: Mutex<BTreeMap<TimeMs, u64>> = Mutex::new(BTreeMap::new());

/// Records how long after its call moved here a leg received its first RTP packet.
pub fn record_audio_gap(moved_at: TimeMs, gap_ms: u64) {
    let mut gaps = AUDIO_GAPS.lock();
    let longest = gaps.entry(moved_at).or_default();
    *longest = gap_ms.max(*longest);
    if gaps.len() > AUDIO_GAPS_MAX {
        gaps.pop_first();
    }
}

/// Counts one reporting interval of a leg's inbound RTP.
pub fn count_rtp(expected: u32, lost: u32) {
    let mut totals = RTP.lock();
    totals.0 += u64::from(lost);
    totals.1 += u64::from(expected);
}

/// Measures this process and its host. `disk` is the file system of its data directory.
pub fn measure(disk: Option<DiskSpace>, cluster: &ClusterStats, peer_rtt: Option<Duration>) -> NodeUsage {
    let mut samples = SAMPLES.lock();
    if samples.front().is_none_or(|last| last.at.elapsed() >= WINDOW_MIN) {
        let sample = Sample {
            at: Instant::now(),
            cpu_time: clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).ok().map(Duration::from),
            host: std::fs::read_to_string("/proc/stat").ok().as_deref().and_then(host_ticks),
            rtp: *RTP.lock(),
            commits: (cluster.commits.sum_us, cluster.commits.buckets.iter().sum()),
        };
        add_sample(&mut samples, sample);
    }
    let host = nix::sys::sysinfo::sysinfo().ok();
    NodeUsage {
        memory_bytes: resident_bytes(),
        memory_total_bytes: host.map(|host| host.ram_total()),
        load_milli: host.map(|host| (host.load_average().0 * 1_000.0) as u64),
        disk_bytes: disk.map(|space| space.size.saturating_sub(space.free)),
        disk_total_bytes: disk.map(|space| space.size),
        peer_rtt_us: peer_rtt.and_then(|rtt| u64::try_from(rtt.as_micros()).ok()),
        sync_ms: Some(cluster.vitals.sync_ms),
        audio_gaps: AUDIO_GAPS
            .lock()
            .iter()
            .map(|(at, gap_ms)| AudioGap { moved_at: (*at).into(), gap_ms: *gap_ms })
            .collect(),
        ..rates(&samples).unwrap_or_default()
    }
}

fn add_sample(samples: &mut VecDeque<Sample>, new: Sample) {
    samples.retain(|old| new.at - old.at <= WINDOW_MAX);
    samples.truncate(samples.partition_point(|old| new.at - old.at < WINDOW_SPARSE) + 1);
    samples.push_front(new);
}

fn rates(samples: &VecDeque<Sample>) -> Option<NodeUsage> {
    let (now, previous, oldest) = (samples.front()?, samples.get(1)?, samples.back()?);
    let rate = |now: Ratio, then: Ratio, scale: u64| {
        (now.0.checked_sub(then.0)? * scale).checked_div(now.1.checked_sub(then.1)?)
    };
    Some(NodeUsage {
        cpu_permille: cpu_permille(now, previous),
        host_cpu_permille: now.host.zip(previous.host).and_then(|(now, then)| rate(now, then, 1_000)),
        rtp_loss_permille: rate(now.rtp, oldest.rtp, 1_000),
        commit_us: rate(now.commits, oldest.commits, 1),
        ..NodeUsage::default()
    })
}

fn cpu_permille(now: &Sample, then: &Sample) -> Option<u64> {
    let cores = std::thread::available_parallelism().ok()?;
    let busy = now.cpu_time?.saturating_sub(then.cpu_time?).div_duration_f64(now.at - then.at);
    Some((busy * 1_000.0 / cores.get() as f64).min(1_000.0) as u64)
}

/// Parses `/proc/stat`: user, nice, system, idle, iowait, irq, softirq and steal. Guest time is part of user time.
fn host_ticks(stat: &str) -> Option<Ratio> {
    let fields = stat.strip_prefix("cpu ")?.split_whitespace().take(8);
    let ticks: Vec<u64> = fields.map_while(|field| field.parse().ok()).collect();
    let (total, idle): Ratio = (ticks.iter().sum(), ticks.get(3..5)?.iter().sum());
    Some((total - idle, total))
}

fn resident_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    line.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1_024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_recent_or_unknown() {
        let (start, mut samples) = (Instant::now(), VecDeque::new());
        for (second, rtp, expected) in [
            (0, (0, 0), None),
            (1, (0, 0), None),
            (5, (10, 100), Some(100)),
            (6, (10, 100), Some(100)),
            (70, (10, 900), Some(0)),
            (200, (500, 2_000), None),
        ] {
            let at = start + Duration::from_secs(second);
            add_sample(&mut samples, Sample { at, cpu_time: None, host: None, rtp, commits: (0, 0) });
            let usage = rates(&samples).unwrap_or_default();
            assert_eq!((usage.rtp_loss_permille, usage.commit_us), (expected, None), "{second}");
        }
        assert_eq!(host_ticks("cpu  10 1 4 70 10 2 2 1 9 9\ncpu0 1"), Some((20, 100)));
    }
}

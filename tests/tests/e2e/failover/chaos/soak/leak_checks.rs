//! Leak checks on the survivor, the node that is never killed.
//!
//! Three bounded caches take hours to fill and would hide a leak: the store's caches, the SIP traces and SQLite's page
//! cache. They are subtracted from the heap size, and the remainder must stay flat in two measurements. The trend under
//! load also catches memory that is freed only when traffic stops. The difference between two idle periods, one after
//! the warm-up and one at the end, also catches a one-off increase.

use std::fmt;
use std::fs;
use std::time::{Duration, Instant};

use strowger_tests::agent_calls::quantile;
use strowger_tests::netns_cluster::NetnsCluster;
use strowger_tests::poll::{DEADLINE, eventually};

use super::SURVIVOR;

const MIB: f64 = 1_048_576.0;
/// The maximum heap growth after the warm-up. The store's gauge omits the unused part of each memtable's 1 MiB arena
/// block, which limits the precision. In a one-hour run, this limit is under 1 KiB per call or conversation.
const HEAP_GROWTH_MIB_MAX: f64 = 4.0;
/// The maximum growth in tasks and descriptors. It allows for fluctuating connection pools, but a leak of one task or
/// socket per kill exceeds it.
const HANDLE_GROWTH_MAX: f64 = 10.0;
/// The maximum growth of resident memory that allocations do not account for, as a fraction of the allocated bytes.
/// Such growth indicates fragmentation or leaked mappings.
const OVERHEAD_GROWTH_MAX: f64 = 0.1;
/// Long enough for ended legs to be released (64 · T1) and for idle connections to close.
const SETTLING_TIME: Duration = Duration::from_secs(90);
const IDLE_SAMPLING_TIME: Duration = Duration::from_secs(20);
const SAMPLE_INTERVAL: Duration = Duration::from_secs(2);
/// SQLite's 16 MiB cache holds about this many pages of 4 KiB with their headers.
const CACHED_PAGES_MAX: u32 = 3_970;
/// jemalloc's size class for such a page.
const CACHED_PAGE_BYTES: f64 = 5_120.0;

pub struct Usage {
    ports: f64,
    actors: f64,
    tasks: f64,
    /// Excludes files, whose number grows with the store's data.
    descriptors: f64,
    /// Allocated memory, excluding the caches.
    pub heap_mib: f64,
    /// The store's buffers and caches, the SIP traces, and SQLite's page cache.
    caches_mib: [f64; 3],
    resident_mib: f64,
}

impl Usage {
    /// Usage while idle. Unless `settle` is set, it still includes legs that have just ended.
    pub fn idle(cluster: &NetnsCluster, settle: bool) -> Self {
        let mut end = Instant::now();
        if settle {
            std::thread::sleep(SETTLING_TIME);
            end += SETTLING_TIME + IDLE_SAMPLING_TIME;
        }
        let usage = Self::median_until(cluster, end);
        println!("idle: {usage}");
        usage
    }

    /// Samples usage until `end`, and returns the sample with the median heap size, which filters out flushes and
    /// compactions.
    pub fn median_until(cluster: &NetnsCluster, end: Instant) -> Self {
        let sample = || eventually(2 * DEADLINE, "the survivor's metrics", || Self::read(cluster));
        let mut samples = vec![sample()];
        while let Some(remaining) = end.checked_duration_since(Instant::now()) {
            std::thread::sleep(remaining.min(SAMPLE_INTERVAL));
            samples.push(sample());
        }
        samples.sort_by(|usage, other| usage.heap_mib.total_cmp(&other.heap_mib));
        samples.swap_remove(samples.len() / 2)
    }

    pub fn leaks_since(&self, before: &Self) -> Vec<String> {
        // Memory that is allocated but untouched is not resident.
        let overhead = |usage: &Self| (usage.resident_mib - usage.allocated_mib()).max(0.0);
        let limits = [
            ("RTP ports", before.ports, self.ports, 0.0),
            ("call actors", before.actors, self.actors, 0.0),
            ("tasks", before.tasks, self.tasks, HANDLE_GROWTH_MAX),
            ("descriptors", before.descriptors, self.descriptors, HANDLE_GROWTH_MAX),
            ("heap in MiB", before.heap_mib, self.heap_mib, HEAP_GROWTH_MIB_MAX),
            ("resident overhead in MiB", overhead(before), overhead(self), OVERHEAD_GROWTH_MAX * self.allocated_mib()),
        ];
        limits
            .into_iter()
            .filter(|(_, before, after, limit)| after - before > *limit)
            .map(|(name, before, after, _)| format!("idle {name} grew from {before:.1} to {after:.1}"))
            .collect()
    }

    fn allocated_mib(&self) -> f64 {
        self.heap_mib + self.caches_mib.iter().sum::<f64>()
    }

    fn read(cluster: &NetnsCluster) -> Option<Self> {
        // A single scrape, so that the gauges are consistent.
        let metrics = cluster.api(SURVIVOR).get("/metrics").ok()?.text;
        let gauge = |name: &str| number_after(&metrics, &format!("strowger_{name} "));
        let process = format!("/proc/{}", cluster.pid(SURVIVOR));
        let status = fs::read_to_string(format!("{process}/status")).ok()?;
        let open = fs::read_dir(format!("{process}/fd")).ok()?.flatten();
        let targets = open.filter_map(|entry| entry.path().read_link().ok());
        let caches = [gauge("store_memory_bytes")?, gauge("ladder_memory_bytes")?, page_cache_bytes(cluster)?];
        Some(Self {
            ports: gauge("rtp_ports_in_use")?,
            actors: gauge("call_actors")?,
            tasks: gauge("tasks")?,
            descriptors: targets.filter(|target| !target.starts_with("/")).count() as f64,
            heap_mib: (gauge("memory_allocated_bytes")? - caches.iter().sum::<f64>()) / MIB,
            caches_mib: caches.map(|bytes| bytes / MIB),
            resident_mib: number_after(&status, "RssAnon:")? / 1_024.0,
        })
    }
}

impl fmt::Display for Usage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [store, traces, sqlite] = self.caches_mib;
        write!(
            f,
            "{} ports, {} call actors, {} tasks, {} descriptors; MiB: heap {:.1}, store {store:.1}, \
             SIP traces {traces:.1}, SQLite {sqlite:.1}, resident {:.1}",
            self.ports, self.actors, self.tasks, self.descriptors, self.heap_mib, self.resident_mib
        )
    }
}

/// Checks the trend of the heap samples, taken once a minute. The slope is the median of all pairwise slopes
/// (Theil–Sen), which is robust to outliers.
pub fn detect_heap_leak(samples_mib: &[f64]) -> Option<String> {
    let minutes = samples_mib.len();
    if minutes < 2 {
        return None;
    }
    let slope = |from: usize, to: usize| (samples_mib[to] - samples_mib[from]) / (to - from) as f64;
    let slopes: Vec<f64> = (0..minutes).flat_map(|to| (0..to).map(move |from| slope(from, to))).collect();
    let growth = quantile(&slopes, 0.5) * minutes as f64;
    let trend = format!("the heap's trend under load is {growth:+.1} MiB in {minutes} minutes");
    println!("{trend}");
    (growth > HEAP_GROWTH_MIB_MAX).then_some(trend)
}

fn number_after(text: &str, prefix: &str) -> Option<f64> {
    let rest = text.lines().find_map(|line| line.strip_prefix(prefix))?;
    rest.split_whitespace().next()?.parse().ok()
}

/// Estimates the size of SQLite's page cache, which no gauge reports. The reporting feed has written every page, so all
/// pages are cached, up to the cache limit. The page count is read from offset 20 of the WAL index, because the
/// database file lags until a checkpoint.
fn page_cache_bytes(cluster: &NetnsCluster) -> Option<f64> {
    let index = fs::read(cluster.file(&format!("n{SURVIVOR}/data/reporting/reporting.db-shm"))).ok()?;
    let pages = u32::from_ne_bytes(*index.get(20..)?.first_chunk()?);
    Some(f64::from(pages.min(CACHED_PAGES_MAX)) * CACHED_PAGE_BYTES)
}

#[test]
fn heap_trend_distinguishes_slow_leak_from_noise() {
    let heap = |kib_per_minute: u32| -> Vec<f64> {
        let sawtooth = |minute: u32| minute % 4 * 1_024;
        let spike = |minute: u32| if matches!(minute, 22 | 44) { 30_000 } else { 0 };
        let kib = |minute: u32| 50_000 + sawtooth(minute) + spike(minute) + minute * kib_per_minute;
        (0..45).map(|minute| f64::from(kib(minute)) / 1_024.0).collect()
    };
    assert_eq!(detect_heap_leak(&heap(0)), None);
    assert!(detect_heap_leak(&heap(100)).is_some());
}

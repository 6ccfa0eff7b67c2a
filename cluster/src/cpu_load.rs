//! Detects saturation of the CPUs that this process may run on.

use std::time::Duration;

use rustix::process::getpriority_process;
use rustix::thread::{CpuSet, sched_getaffinity};
use tokio::time::Instant;

use crate::limits;

/// The unit of `/proc/stat`.
const TICK_MS: u64 = 10;

/// CPU utilisation with hysteresis, sampled on demand.
#[derive(Default)]
pub struct CpuLoad {
    /// The last sample: its time, and the mean idle time per CPU since boot.
    last: Option<(Instant, Option<Duration>)>,
    is_saturated: bool,
}

impl CpuLoad {
    /// False if utilisation is unknown.
    pub fn is_saturated(&mut self, now: Instant) -> bool {
        if self.last.is_none_or(|(at, _)| now >= at + limits::CPU_SAMPLE_INTERVAL) {
            self.record(now, read_idle_time());
        }
        self.is_saturated
    }

    fn record(&mut self, now: Instant, idle: Option<Duration>) {
        let threshold = if self.is_saturated { limits::CPU_RECOVERED } else { limits::CPU_SATURATED };
        let utilisation = self
            .last
            .replace((now, idle))
            .and_then(|(at, before)| Some(1.0 - idle?.checked_sub(before?)?.div_duration_f64(now - at)));
        self.is_saturated = utilisation.is_some_and(|ratio| ratio >= threshold);
    }
}

fn read_idle_time() -> Option<Duration> {
    let allowed = sched_getaffinity(None).ok()?;
    let stat = std::fs::read_to_string("/proc/stat").ok()?;
    let preempts_niced = getpriority_process(None).ok()? <= 0;
    mean_idle_time(&stat, preempts_niced, |cpu| cpu < CpuSet::MAX_CPU && allowed.is_set(cpu))
}

/// Includes I/O wait, and with `preempts_niced` also background work such as reports.
fn mean_idle_time(stat: &str, preempts_niced: bool, is_allowed: impl Fn(usize) -> bool) -> Option<Duration> {
    let idle_ticks = |line: &str| {
        let mut fields = line.strip_prefix("cpu")?.split(' ');
        let cpu = fields.next()?.parse().ok()?;
        let mut ticks = fields.map_while(|field| field.parse::<u64>().ok());
        let (niced, idle, iowait) = (ticks.nth(1)?, ticks.nth(1)?, ticks.next()?);
        is_allowed(cpu).then_some(idle + iowait + niced * u64::from(preempts_niced))
    };
    let per_cpu = stat.lines().filter_map(idle_ticks);
    let (ticks, cpus) = per_cpu.fold((0, 0), |(sum, cpus), ticks| (sum + ticks, cpus + 1));
    Duration::from_millis(ticks * TICK_MS).checked_div(cpus)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_allowed_cpus_count() {
        let stat = "cpu  9 9 9 390 10 9\ncpu0 9 400 9 90 10 9\ncpu1 9 9 9 300 0 9\nintr 1 2 3 4 5\n";
        let seconds = |n| Some(Duration::from_secs(n));
        assert_eq!(mean_idle_time(stat, false, |_| true), seconds(2));
        assert_eq!(mean_idle_time(stat, false, |cpu| cpu == 0), seconds(1));
        assert_eq!(mean_idle_time(stat, false, |_| false), None);
        assert_eq!(mean_idle_time(stat, true, |cpu| cpu == 0), seconds(5));
        assert!(read_idle_time().is_some());
    }

    #[test]
    fn saturation_has_hysteresis_and_needs_two_samples() {
        let (mut load, mut now) = (CpuLoad::default(), Instant::now());
        for (idle_ms, expected) in [
            (Some(0), false),
            (Some(300), false),
            (Some(400), true),
            (Some(700), true),
            (Some(1_200), false),
            (Some(1_200), true),
            (None, false),
        ] {
            now += Duration::from_secs(1);
            load.record(now, idle_ms.map(Duration::from_millis));
            assert_eq!(load.is_saturated(now), expected, "{idle_ms:?}");
        }
    }
}

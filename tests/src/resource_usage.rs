//! Process resource usage, from `/proc`.

use std::collections::BTreeMap;
use std::fmt::Display;

/// The CPU time of all its threads, in ms, at the kernel's 10 ms resolution.
pub fn cpu_ms(pid: impl Display) -> f64 {
    cpu_ms_if_running(pid, false).expect("the process is running")
}

/// The total CPU time of all processes and kernel threads, in ms. The time of exited processes is included in that of
/// their parents. This avoids the idle time in `/proc/stat`, which is only sampled on some virtual machines.
pub fn machine_cpu_ms() -> f64 {
    let all = std::fs::read_dir("/proc").expect("procfs is mounted").flatten();
    let pids = all.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok());
    pids.filter_map(|pid| cpu_ms_if_running(pid, true)).sum()
}

fn cpu_ms_if_running(pid: impl Display, with_children: bool) -> Option<f64> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let (_, after) = stat.rsplit_once(')')?;
    let fields = if with_children { 4 } else { 2 };
    let ticks = after.split_whitespace().skip(11).take(fields);
    let ticks = ticks.map(|field| field.parse::<f64>().expect("a number"));
    Some(ticks.sum::<f64>() * 10.0)
}

/// Its resident memory, in KiB.
pub fn resident_kib(pid: impl Display) -> f64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"));
    field(&status.expect("the process is running"), "VmRSS:").expect("VmRSS is reported")
}

/// Its proportional set size in MiB, which counts shared pages once across processes.
pub fn proportional_mib(pid: impl Display) -> f64 {
    let maps = std::fs::read_to_string(format!("/proc/{pid}/smaps_rollup"));
    field(&maps.expect("the process is running"), "Pss:").expect("Pss is reported") / 1_024.0
}

/// Its context switches so far, by thread ID.
pub fn context_switches(pid: impl Display) -> BTreeMap<String, f64> {
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).expect("the process is running");
    let read_thread = |thread: std::fs::DirEntry| {
        let status = std::fs::read_to_string(thread.path().join("status")).ok()?;
        let sum = field(&status, "voluntary_ctxt_switches:")? + field(&status, "nonvoluntary_ctxt_switches:")?;
        Some((thread.file_name().to_string_lossy().into_owned(), sum))
    };
    threads.flatten().filter_map(read_thread).collect()
}

/// The open descriptors of a process.
#[derive(Clone, Copy, Debug)]
pub struct Descriptors {
    /// Files, whose number grows with the size of the store.
    pub files: usize,
    /// Sockets, pipes and the like.
    pub others: usize,
}

/// Counts its open descriptors.
pub fn descriptors(pid: impl Display) -> Descriptors {
    let open = std::fs::read_dir(format!("/proc/{pid}/fd")).expect("the process is running");
    let targets = open.flatten().filter_map(|entry| entry.path().read_link().ok());
    let (files, others): (Vec<_>, Vec<_>) = targets.partition(|target| target.starts_with("/"));
    Descriptors { files: files.len(), others: others.len() }
}

fn field(status: &str, name: &str) -> Option<f64> {
    let rest = status.lines().find_map(|line| line.strip_prefix(name))?;
    rest.split_whitespace().next()?.parse().ok()
}

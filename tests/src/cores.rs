//! CPU affinity, to keep the PBX and the load generators on separate cores.

use nix::sched::{CpuSet, sched_getaffinity, sched_setaffinity};
use nix::unistd::Pid;

/// A thread's original CPU affinity, restored on drop.
pub struct Cores(CpuSet);

impl Cores {
    /// Saves the calling thread's affinity.
    pub fn of_this_thread() -> Self {
        Self(sched_getaffinity(own()).expect("sched_getaffinity succeeds"))
    }

    /// Pins this thread, and so the threads and processes it starts from now on, to the allowed core at zero-based
    /// `index`. False if there are too few cores.
    pub fn keep_to(&self, number: usize) -> bool {
        let is_ours = |core: &usize| self.0.is_set(*core).unwrap_or(false);
        let Some(core) = (0..CpuSet::count()).filter(is_ours).nth(number) else {
            return false;
        };
        let mut one = CpuSet::new();
        one.set(core).is_ok() && sched_setaffinity(own(), &one).is_ok()
    }
}

impl Drop for Cores {
    fn drop(&mut self) {
        let _ = sched_setaffinity(own(), &self.0);
    }
}

/// PID 0 denotes the calling thread.
fn own() -> Pid {
    Pid::from_raw(0)
}

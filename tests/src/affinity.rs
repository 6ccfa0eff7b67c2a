//! CPU affinity, to keep the PBX and the load generators on separate cores.

use nix::sched::{CpuSet, sched_getaffinity, sched_setaffinity};
use nix::unistd::Pid;

/// A thread's original CPU affinity, restored on drop.
pub struct AffinityGuard(CpuSet);

impl AffinityGuard {
    /// Saves the calling thread's affinity.
    pub fn current() -> Self {
        Self(sched_getaffinity(current_thread()).expect("sched_getaffinity succeeds"))
    }

    /// Pins this thread, and so the threads and processes it starts from now on, to the allowed core at zero-based
    /// `index`. False if there are too few cores.
    pub fn pin_to(&self, index: usize) -> bool {
        let is_allowed = |core: &usize| self.0.is_set(*core).unwrap_or(false);
        let Some(core) = (0..CpuSet::count()).filter(is_allowed).nth(index) else {
            return false;
        };
        let mut set = CpuSet::new();
        set.set(core).is_ok() && sched_setaffinity(current_thread(), &set).is_ok()
    }
}

impl Drop for AffinityGuard {
    fn drop(&mut self) {
        let _ = sched_setaffinity(current_thread(), &self.0);
    }
}

/// PID 0 denotes the calling thread.
fn current_thread() -> Pid {
    Pid::from_raw(0)
}

//! The call limiter. All externally triggered calls pass through it first, because actor mailboxes are unbounded.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::limits;

/// Limits the number of live calls. Cheap to clone.
#[derive(Clone, Debug)]
pub struct CallLimiter {
    live: Arc<AtomicUsize>,
    limit: usize,
}

/// The permit for one call; released on drop.
#[derive(Debug)]
pub struct CallPermit {
    live: Arc<AtomicUsize>,
}

impl CallLimiter {
    pub fn new(limit: usize) -> Self {
        Self { live: Arc::default(), limit }
    }

    /// A permit for one more call; `None` at the limit.
    pub fn try_acquire(&self) -> Option<CallPermit> {
        self.acquire_below(self.limit)
    }

    /// A permit for an emergency call, which may also use a small reserve above the limit.
    pub fn try_acquire_emergency(&self) -> Option<CallPermit> {
        self.acquire_below(self.limit + limits::EMERGENCY_CALL_RESERVE)
    }

    fn acquire_below(&self, limit: usize) -> Option<CallPermit> {
        let admitted = self
            .live
            .try_update(Ordering::AcqRel, Ordering::Acquire, |live| (live < limit).then_some(live + 1))
            .is_ok();
        admitted.then(|| CallPermit { live: Arc::clone(&self.live) })
    }

    pub fn in_use(&self) -> usize {
        self.live.load(Ordering::Acquire)
    }
}

impl Drop for CallPermit {
    fn drop(&mut self) {
        self.live.fetch_sub(1, Ordering::AcqRel);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn permit_is_released_on_drop() {
        let limiter = CallLimiter::new(1);
        let permit = limiter.try_acquire();
        assert!(permit.is_some());
        assert!(limiter.try_acquire().is_none());
        assert!(limiter.try_acquire_emergency().is_some(), "emergency calls use the reserve");
        drop(permit);
        assert_eq!(limiter.in_use(), 0);
        assert!(limiter.try_acquire().is_some());
    }
}

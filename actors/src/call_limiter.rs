//! The call limiter. All externally triggered calls pass through it first, because actor mailboxes are unbounded.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::limits;

/// Limits the number of live calls. Cheap to clone.
#[derive(Clone, Debug)]
pub struct CallLimiter {
    alive: Arc<AtomicUsize>,
    limit: usize,
}

/// The permit for one call; released on drop.
#[derive(Debug)]
pub struct CallPermit {
    alive: Arc<AtomicUsize>,
}

impl CallLimiter {
    pub fn new(limit: usize) -> Self {
        Self { alive: Arc::default(), limit }
    }

    /// A permit for one more call; `None` at the limit.
    pub fn try_acquire(&self) -> Option<CallPermit> {
        self.enter_below(self.limit)
    }

    /// A permit for an emergency call, which may also use a small reserve above the limit.
    pub fn try_acquire_emergency(&self) -> Option<CallPermit> {
        self.enter_below(self.limit + limits::CALLS_FOR_HELP)
    }

    fn enter_below(&self, limit: usize) -> Option<CallPermit> {
        let admitted = self
            .alive
            .fetch_update(Ordering::AcqRel, Ordering::Acquire, |alive| (alive < limit).then_some(alive + 1))
            .is_ok();
        admitted.then(|| CallPermit { alive: Arc::clone(&self.alive) })
    }

    pub fn in_use(&self) -> usize {
        self.alive.load(Ordering::Acquire)
    }
}

impl Drop for CallPermit {
    fn drop(&mut self) {
        self.alive.fetch_sub(1, Ordering::AcqRel);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_is_given_back() {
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

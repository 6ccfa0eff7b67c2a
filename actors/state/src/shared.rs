//! The lock around a node's state. It is not reentrant: a nested read deadlocks if `apply` starts waiting in between.

use std::cell::Cell;
use std::ops::Deref;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use crate::State;

thread_local! {
    static IS_READING: Cell<bool> = const { Cell::new(false) };
}

#[derive(Clone, Default)]
pub struct SharedState {
    lock: Arc<RwLock<State>>,
    is_checked: bool,
}

pub struct StateGuard<'s> {
    state: RwLockReadGuard<'s, State>,
    is_checked: bool,
}

impl SharedState {
    /// An empty state that, in debug builds, panics on every nested read. Tests then detect a potential deadlock
    /// without having to hit the race.
    pub fn checked() -> Self {
        Self { is_checked: cfg!(debug_assertions), ..Self::default() }
    }

    /// Takes the read lock. Hold it briefly: it blocks `apply`.
    #[track_caller]
    pub fn read(&self) -> StateGuard<'_> {
        let is_nested = self.is_checked && IS_READING.replace(true);
        assert!(!is_nested, "nested read of the state can deadlock");
        StateGuard {
            // A reader's panic cannot leave the state half changed.
            state: self.lock.read().unwrap_or_else(PoisonError::into_inner),
            is_checked: self.is_checked,
        }
    }

    pub fn write(&self) -> RwLockWriteGuard<'_, State> {
        self.lock.write().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Deref for StateGuard<'_> {
    type Target = State;

    fn deref(&self) -> &State {
        &self.state
    }
}

impl Drop for StateGuard<'_> {
    fn drop(&mut self) {
        if self.is_checked {
            IS_READING.set(false);
        }
    }
}

#[cfg(all(test, debug_assertions))]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = "nested read")]
    fn nested_read_panics() {
        let shared = SharedState::checked();
        let _guards = (shared.read(), shared.read());
    }
}

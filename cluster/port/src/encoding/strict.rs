//! Strict threads, on which a failed read unwinds instead of returning nothing.
//!
//! Rows are read without `Result`, because `apply` has no way to fail. A request or job would take the empty result for
//! the end of a list, so their threads are strict, and the error is caught where the request or job began.

use std::any::Any;
use std::cell::Cell;
use std::fmt::Display;
use std::panic::resume_unwind;

/// The prefix of the panic payload, which is a `String` so that a `JoinError` displays it.
const PREFIX: &str = "cannot read stored data: ";

thread_local! {
    static IS_STRICT: Cell<bool> = const { Cell::new(false) };
}

/// Makes the current thread strict.
pub fn enable() {
    IS_STRICT.set(true);
}

/// Unwinds on a strict thread, without running the panic hook. Returns on any other.
#[cold]
pub fn abort(cause: &dyn Display) {
    if IS_STRICT.get() && !std::thread::panicking() {
        resume_unwind(Box::new(format!("{PREFIX}{cause}")));
    }
}

/// The message of a caught [`abort`]. Any other panic continues to unwind.
pub fn message(payload: Box<dyn Any + Send>) -> String {
    match payload.downcast_ref::<String>() {
        Some(message) if message.starts_with(PREFIX) => message.clone(),
        _ => resume_unwind(payload),
    }
}

/// Continues an [`abort`] from another thread. Returns for any other panic.
pub fn propagate(payload: Box<dyn Any + Send>) {
    if payload.downcast_ref::<String>().is_some_and(|message| message.starts_with(PREFIX)) {
        resume_unwind(payload);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encoding::decode_row;

    #[test]
    fn undecodable_row_unwinds_only_on_a_strict_thread() {
        let read = || decode_row::<u64>(b"\xa1x");
        let strict = std::thread::spawn(move || {
            enable();
            read()
        });
        assert!(message(strict.join().expect_err("it unwinds")).contains("u64"));
        assert_eq!(read(), None);
    }
}

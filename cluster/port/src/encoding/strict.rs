//! Strict mode for threads: a failed storage read unwinds instead of returning an empty result.
//!
//! The row-reading API does not return `Result`, because `apply` cannot fail. An API request or background job would
//! mistake an empty result for the end of a list, so their threads enable strict mode, and the error is caught at the
//! entry point of the request or job.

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

/// On a strict thread, unwinds without running the panic hook. On other threads, does nothing.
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

/// Resumes unwinding if the payload comes from an [`abort`] on another thread. Does nothing for other panics.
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

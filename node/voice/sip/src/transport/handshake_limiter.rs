//! Limits concurrent TLS handshake work, so that a handshake flood cannot starve calls.
//!
//! Handshakes are CPU-intensive, and a distributed flood evades per-source rate limits. Without a global limit,
//! thousands of handshake tasks could be scheduled ahead of each task that handles a call. With it, only a few are
//! runnable at a time, and the rest wait for a permit or time out. A handshake holds no permit while it waits for its
//! peer.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use tokio::sync::Semaphore;

/// Limits expensive work that unauthenticated peers can trigger.
pub(super) struct HandshakeLimiter(Semaphore);

impl HandshakeLimiter {
    /// At most `permits` handshakes are polled per scheduler round.
    pub(super) fn new(permits: usize) -> Self {
        Self(Semaphore::new(permits))
    }

    /// Runs `work`, acquiring a permit for each poll.
    pub(super) async fn run<T>(&self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        loop {
            let permit = self.0.acquire().await;
            tokio::task::yield_now().await;
            let step = poll_fn(|context| Poll::Ready(work.as_mut().poll(context))).await;
            drop(permit);
            if let Poll::Ready(output) = step {
                return output;
            }
            // Suspend until `work` wakes this task.
            let mut next = Poll::Pending;
            poll_fn(|_| std::mem::replace(&mut next, Poll::Ready(()))).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[tokio::test]
    async fn handshake_flood_does_not_starve_other_tasks() {
        let (limiter, done) = (Arc::new(HandshakeLimiter::new(4)), Arc::new(AtomicUsize::new(0)));
        let handshakes = (0..1_000).map(|_| {
            let (limiter, done) = (Arc::clone(&limiter), Arc::clone(&done));
            let work = async move { done.fetch_add(1, Ordering::Relaxed) };
            tokio::spawn(async move { limiter.run(work).await })
        });
        let handshakes: Vec<_> = handshakes.collect();
        let call = tokio::spawn(async move { done.load(Ordering::Relaxed) });
        let before = call.await.expect("task completes");
        assert!(before < 100, "{before} handshakes ran first");
        for handle in handshakes {
            handle.await.expect("handshake completes");
        }
    }

    #[tokio::test]
    async fn pending_handshake_holds_no_permit() {
        let limiter = HandshakeLimiter::new(1);
        let (sender, signal) = tokio::sync::oneshot::channel();
        let other = async {
            tokio::task::yield_now().await;
            limiter.run(async { sender.send(7) }).await
        };
        assert_eq!(tokio::join!(limiter.run(signal), other), (Ok(7), Ok(())));
    }
}

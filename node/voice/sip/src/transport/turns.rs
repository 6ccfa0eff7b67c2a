//! Limits concurrent TLS handshake work, so that a handshake flood cannot starve calls.
//!
//! A handshake costs as much as many messages, and distributed sources can start any number of them. Unlimited,
//! thousands could be runnable ahead of each step of a call. With the limiter only a few are, and the rest wait for a
//! permit or time out. A handshake holds no permit while it waits for its peer.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use tokio::sync::Semaphore;

/// Limits expensive work that unauthenticated peers can trigger.
pub(super) struct HandshakeLimiter(Semaphore);

impl HandshakeLimiter {
    /// At most `permits` handshakes are polled per scheduler round.
    pub(super) fn new(at_once: usize) -> Self {
        Self(Semaphore::new(at_once))
    }

    /// Runs `work`, acquiring a permit for each poll.
    pub(super) async fn run<T>(&self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        loop {
            let turn = self.0.acquire().await;
            tokio::task::yield_now().await;
            let step = poll_fn(|context| Poll::Ready(work.as_mut().poll(context))).await;
            drop(turn);
            if let Poll::Ready(done) = step {
                return done;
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
    async fn other_tasks_do_not_wait_behind_all_handshakes() {
        let (turns, done) = (Arc::new(HandshakeLimiter::new(4)), Arc::new(AtomicUsize::new(0)));
        let handshakes = (0..1_000).map(|_| {
            let (turns, done) = (Arc::clone(&turns), Arc::clone(&done));
            let work = async move { done.fetch_add(1, Ordering::Relaxed) };
            tokio::spawn(async move { turns.run(work).await })
        });
        let handshakes: Vec<_> = handshakes.collect();
        let call = tokio::spawn(async move { done.load(Ordering::Relaxed) });
        let before = call.await.expect("task completes");
        assert!(before < 100, "{before} handshakes ran first");
        for one in handshakes {
            one.await.expect("handshake completes");
        }
    }

    #[tokio::test]
    async fn a_handshake_that_waits_for_its_peer_has_no_turn() {
        let turns = HandshakeLimiter::new(1);
        let (tell, told) = tokio::sync::oneshot::channel();
        let other = async {
            tokio::task::yield_now().await;
            turns.run(async { tell.send(7) }).await
        };
        assert_eq!(tokio::join!(turns.run(told), other), (Ok(7), Ok(())));
    }
}

//! Limits concurrent TLS handshake work, so that a handshake flood cannot starve calls.
//!
//! Handshakes are CPU-intensive, and a distributed flood evades per-source rate limits. Without a global limit,
//! thousands of handshake tasks could be scheduled ahead of each task that handles a call. With it, only a few are
//! runnable at a time, and the rest wait for a permit. A handshake holds no permit while it waits for its peer.
//!
//! Overload sheds only handshakes that have not started. If later waits for a permit counted as well, every handshake
//! in a long queue would time out after its key exchange, and the peers' retries would keep the queue full.

use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

/// Limits expensive work that unauthenticated peers can trigger.
pub(super) struct HandshakeLimiter(Semaphore);

impl HandshakeLimiter {
    /// At most `permits` handshakes are polled per scheduler round.
    pub(super) fn new(permits: usize) -> Self {
        Self(Semaphore::new(permits))
    }

    /// Runs `work`, acquiring a permit for each poll. `time_max` limits the wait for the first permit, and separately
    /// the total wait for the peer.
    pub(super) async fn run<T>(&self, time_max: Duration, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
        let mut work = pin!(work);
        let mut permit = timeout(time_max, self.0.acquire()).await?;
        let mut remaining = time_max;
        loop {
            tokio::task::yield_now().await;
            let step = poll_fn(|context| Poll::Ready(work.as_mut().poll(context))).await;
            drop(permit);
            if let Poll::Ready(output) = step {
                return output;
            }
            // Suspend until `work` or the timer wakes this task.
            let (suspended, mut next) = (Instant::now(), Poll::Pending);
            timeout(remaining, poll_fn(|_| std::mem::replace(&mut next, Poll::Ready(())))).await?;
            remaining = remaining.saturating_sub(suspended.elapsed());
            if remaining.is_zero() {
                return Err(io::ErrorKind::TimedOut.into());
            }
            permit = self.0.acquire().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use tokio::task::JoinHandle;
    use tokio::time::sleep;

    use super::*;

    const TIME_MAX: Duration = Duration::from_secs(8);

    /// Spawns a handshake of three steps, whose peer takes `round_trip_s` for each response.
    fn handshake(limiter: &Arc<HandshakeLimiter>, round_trip_s: u64) -> JoinHandle<Result<(), io::ErrorKind>> {
        let limiter = Arc::clone(limiter);
        let work = async move {
            sleep(Duration::from_secs(round_trip_s)).await;
            sleep(Duration::from_secs(round_trip_s)).await;
            Ok(())
        };
        tokio::spawn(async move { limiter.run(TIME_MAX, work).await.map_err(|error| error.kind()) })
    }

    #[tokio::test(start_paused = true)]
    async fn handshake_flood_does_not_starve_other_tasks() {
        let (limiter, done) = (Arc::new(HandshakeLimiter::new(4)), Arc::new(AtomicUsize::new(0)));
        let handshakes = (0..1_000).map(|_| {
            let (limiter, done) = (Arc::clone(&limiter), Arc::clone(&done));
            let work = async move { Ok(done.fetch_add(1, Ordering::Relaxed)) };
            tokio::spawn(async move { limiter.run(TIME_MAX, work).await })
        });
        let handshakes: Vec<_> = handshakes.collect();
        let call = tokio::spawn(async move { done.load(Ordering::Relaxed) });
        let before = call.await.expect("task completes");
        assert!(before < 100, "{before} handshakes ran first");
        for handle in handshakes {
            handle.await.expect("task completes").expect("handshake succeeds");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn pending_handshake_holds_no_permit() {
        let (limiter, started) = (Arc::new(HandshakeLimiter::new(1)), Instant::now());
        for handle in [handshake(&limiter, 1), handshake(&limiter, 1)] {
            assert_eq!(handle.await.expect("task completes"), Ok(()));
        }
        assert_eq!(started.elapsed(), Duration::from_secs(2));
    }

    #[tokio::test(start_paused = true)]
    async fn overload_sheds_only_handshakes_that_have_not_started() {
        let limiter = Arc::new(HandshakeLimiter::new(1));
        let started_before = handshake(&limiter, 1);
        sleep(Duration::from_millis(500)).await;
        let overload = limiter.0.acquire().await;
        let started_during = handshake(&limiter, 1);
        sleep(3 * TIME_MAX).await;
        drop(overload);
        assert_eq!(started_before.await.expect("task completes"), Ok(()));
        assert_eq!(started_during.await.expect("task completes"), Err(io::ErrorKind::TimedOut));
    }

    #[tokio::test(start_paused = true)]
    async fn peer_delays_add_up_to_the_timeout() {
        let (limiter, started) = (Arc::new(HandshakeLimiter::new(1)), Instant::now());
        assert_eq!(handshake(&limiter, 5).await.expect("task completes"), Err(io::ErrorKind::TimedOut));
        assert_eq!(started.elapsed(), TIME_MAX);
    }
}

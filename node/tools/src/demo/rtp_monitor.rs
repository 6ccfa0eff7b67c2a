//! Measures the audio gap of a failover in the RTP that the simulated phones receive.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

/// A stream is flowing if its last packet is at most this old.
const FLOWING: Duration = Duration::from_millis(100);
/// Only later packets show that audio has resumed, since the kernel relay of a killed node forwards for another 500 ms.
const SETTLE_TIME: Duration = Duration::from_millis(1_500);
/// A call whose audio has not resumed after this time is lost.
const MEASUREMENT_MAX: Duration = Duration::from_secs(6);

/// The received RTP of one call leg: the time of its last packet, and the longest gap.
#[derive(Clone, Debug, Default)]
pub(super) struct RtpStream(Arc<Mutex<(Option<Instant>, Duration)>>);

impl RtpStream {
    pub(super) fn on_packet(&self) {
        let (last, gap) = &mut *self.0.lock();
        *gap = last.replace(Instant::now()).map_or(Duration::ZERO, |last| last.elapsed()).max(*gap);
    }

    /// The longest gap so far; `None` without a packet after `since`.
    fn gap(&self, since: Instant) -> Option<Duration> {
        let (last, gap) = *self.0.lock();
        last.filter(|last| *last > since).map(|_| gap)
    }
}

#[derive(Debug, Default)]
pub(super) struct RtpMonitor {
    /// The streams of the answered legs, by SIP Call-ID.
    pub streams: Mutex<BTreeMap<String, RtpStream>>,
    /// While set, no phone hangs up, so that a normal ending cannot be mistaken for a lost call.
    pub is_measuring: AtomicBool,
}

impl RtpMonitor {
    /// A leg's stream, if it is flowing.
    pub(super) fn stream(&self, sip_call_id: &str) -> Option<RtpStream> {
        self.streams.lock().get(sip_call_id).filter(|stream| stream.gap(Instant::now() - FLOWING).is_some()).cloned()
    }

    /// Causes a fault, and returns the longest gap of each call whose streams all flow again afterwards.
    pub(super) async fn measure_gaps(calls: &[Vec<RtpStream>], fault: impl FnOnce()) -> Vec<Duration> {
        calls.iter().flatten().for_each(|stream| stream.0.lock().1 = Duration::ZERO);
        fault();
        let deadline = Instant::now() + MEASUREMENT_MAX;
        let resumed_after = Instant::now() + SETTLE_TIME;
        loop {
            let gap = |call: &Vec<RtpStream>| {
                call.iter().try_fold(Duration::ZERO, |max, leg| Some(max.max(leg.gap(resumed_after)?)))
            };
            let gaps: Vec<Duration> = calls.iter().filter_map(gap).collect();
            if gaps.len() == calls.len() || Instant::now() >= deadline {
                return gaps;
            }
            sleep(FLOWING).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn call_survives_only_if_all_its_streams_resume() {
        // Each stream has a packet every 20 ms, except for some after the first.
        let stream = |lost: u32| {
            let stream = RtpStream::default();
            let receiver = stream.clone();
            tokio::spawn(async move {
                for packet in 0..=u32::MAX {
                    if !(1..=lost).contains(&packet) {
                        receiver.on_packet();
                    }
                    sleep(Duration::from_millis(20)).await;
                }
            });
            stream
        };
        let calls = [vec![stream(4), stream(14)], vec![stream(0), stream(u32::MAX)], vec![stream(149)]];
        let gaps = RtpMonitor::measure_gaps(&calls, || ()).await;
        assert_eq!(gaps, [300, 3_000].map(Duration::from_millis));
    }
}

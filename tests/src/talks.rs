//! Many concurrent calls from a few phones to one device, through one or more nodes.

use std::net::SocketAddr;
use std::time::Duration;

use crate::phone::{Call, Phone, Policy};
use crate::poll::{DEADLINE, eventually};

/// The interval between new calls: a tenth of the per-source rate limit.
const PAUSE: Duration = Duration::from_millis(20);
/// A leg counts as having audio if a packet arrived within this time.
const HEARD: Duration = Duration::from_millis(500);

/// A set of connected calls, with both legs of each.
pub struct Talks {
    /// The number of calls.
    pub calls: usize,
    /// All legs, callers first.
    pub ends: Vec<Call>,
    _callers: Vec<Phone>,
    _device: Phone,
}

impl Talks {
    /// Places `count` calls through `server` to consecutive numbers from `first`, round-robin over `callers`. `device`
    /// answers them all. On return, every leg has audio and the counters are reset.
    ///
    /// An extension is limited to 100 live calls, so more calls need more callers.
    pub fn begin(server: SocketAddr, callers: Vec<Phone>, device: Phone, first: usize, calls: usize) -> Self {
        Self::begin_over(&[server], callers, device, first, calls)
    }

    /// As [`Self::establish`], round-robin over several servers.
    pub fn begin_over(servers: &[SocketAddr], callers: Vec<Phone>, device: Phone, first: usize, calls: usize) -> Self {
        device.set_policy(Policy::Answer { after: Duration::ZERO, talk: None });
        let mut ends: Vec<Call> = (0..calls)
            .map(|n| {
                std::thread::sleep(PAUSE);
                let caller = &callers[n % callers.len()];
                caller.call(servers[n % servers.len()], &(first + n).to_string())
            })
            .collect();
        for call in &ends {
            assert!(call.answered(DEADLINE), "{:?}", call.view());
        }
        ends.extend(device.calls());
        assert_eq!(ends.len(), 2 * calls, "each call has two legs");
        for end in &ends {
            end.wait(DEADLINE, |_| end.audio().counts().received > 50).expect("every leg has audio");
        }
        ends.iter().for_each(|end| end.audio().reset());
        Self { calls, ends, _callers: callers, _device: device }
    }

    /// A caller leg and a callee leg that both still have audio.
    pub fn other_call(&self) -> (&Call, &Call) {
        let (callers, called) = self.ends.split_at(self.calls);
        let talks = |end: &&Call| {
            let last = end.audio().counts().last;
            end.view().ended.is_none() && last.is_some_and(|last| last.elapsed() < HEARD)
        };
        let one = callers.iter().find(talks).expect("an active caller");
        let other = called.iter().find(talks).expect("an active callee");
        (one, other)
    }

    /// Each leg's longest RTP gap, in ms. Asserts that every leg has audio now.
    pub fn gaps(&self) -> Vec<f64> {
        let heard = |end: &Call| {
            let counts = eventually(DEADLINE, &format!("audio from {}", end.view().peer), || {
                assert!(end.view().ended.is_none(), "{:?}", end.view());
                let counts = end.audio().counts();
                (counts.last?.elapsed() < HEARD).then_some(counts)
            });
            counts.gap_max.as_secs_f64() * 1_000.0
        };
        self.ends.iter().map(heard).collect()
    }

    /// Ends half of the calls from the caller's side and the rest from the callee's.
    pub fn end(&self) {
        let (callers, called) = self.ends.split_at(self.calls);
        callers.iter().step_by(2).for_each(Call::hang_up);
        let told = callers.iter().step_by(2).count();
        eventually(DEADLINE, "half of the callees receive a BYE", || {
            let ended = called.iter().filter(|end| end.view().ended.is_some());
            (ended.count() == told).then_some(())
        });
        let left = called.iter().filter(|end| end.view().ended.is_none());
        left.for_each(Call::hang_up);
        for end in &self.ends {
            end.ended(DEADLINE).expect("every leg ends");
        }
    }
}

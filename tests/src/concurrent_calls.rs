//! Many concurrent calls from a few phones to one device, through one or more nodes.

use std::net::SocketAddr;
use std::time::Duration;

use crate::phone::{Call, Phone, Policy};
use crate::poll::{DEADLINE, eventually};

/// The interval between new calls, which keeps the call rate at a tenth of the per-source rate limit.
const CALL_INTERVAL: Duration = Duration::from_millis(20);
/// A leg counts as having audio if a packet arrived within this time.
const AUDIO_TIMEOUT: Duration = Duration::from_millis(500);

/// A set of connected calls, with both legs of each.
pub struct ConcurrentCalls {
    /// The number of calls.
    pub count: usize,
    /// All legs, callers first.
    pub legs: Vec<Call>,
    _callers: Vec<Phone>,
    _device: Phone,
}

impl ConcurrentCalls {
    /// Places `count` calls through `server` to consecutive numbers from `first`, round-robin over `callers`. `device`
    /// answers them all. On return, every leg has audio and the counters are reset.
    ///
    /// An extension is limited to 100 live calls, so more calls need more callers.
    pub fn establish(server: SocketAddr, callers: Vec<Phone>, device: Phone, first: usize, count: usize) -> Self {
        Self::establish_across(&[server], callers, device, first, count)
    }

    /// As [`Self::establish`], round-robin over several servers.
    pub fn establish_across(
        servers: &[SocketAddr],
        callers: Vec<Phone>,
        device: Phone,
        first: usize,
        count: usize,
    ) -> Self {
        device.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
        let mut legs: Vec<Call> = (0..count)
            .map(|n| {
                std::thread::sleep(CALL_INTERVAL);
                let caller = &callers[n % callers.len()];
                caller.call(servers[n % servers.len()], &(first + n).to_string())
            })
            .collect();
        for call in &legs {
            assert!(call.answered(DEADLINE), "{:?}", call.view());
        }
        legs.extend(device.calls());
        assert_eq!(legs.len(), 2 * count, "each call has two legs");
        for leg in &legs {
            leg.wait(DEADLINE, |_| leg.audio().counts().received > 50).expect("every leg has audio");
        }
        legs.iter().for_each(|leg| leg.audio().reset());
        Self { count, legs, _callers: callers, _device: device }
    }

    /// A caller leg and a callee leg that both still have audio.
    pub fn active_legs(&self) -> (&Call, &Call) {
        let (callers, callees) = self.legs.split_at(self.count);
        let is_active = |leg: &&Call| {
            let last = leg.audio().counts().last;
            leg.view().ended.is_none() && last.is_some_and(|last| last.elapsed() < AUDIO_TIMEOUT)
        };
        let caller = callers.iter().find(is_active).expect("an active caller");
        let callee = callees.iter().find(is_active).expect("an active callee");
        (caller, callee)
    }

    /// Each leg's longest RTP gap, in ms. Asserts that every leg has audio now.
    pub fn gaps(&self) -> Vec<f64> {
        let gap_ms = |leg: &Call| {
            let counts = eventually(DEADLINE, &format!("audio from {}", leg.view().peer), || {
                assert!(leg.view().ended.is_none(), "{:?}", leg.view());
                let counts = leg.audio().counts();
                (counts.last?.elapsed() < AUDIO_TIMEOUT).then_some(counts)
            });
            counts.gap_max.as_secs_f64() * 1_000.0
        };
        self.legs.iter().map(gap_ms).collect()
    }

    /// Ends half of the calls from the caller's side and the rest from the callee's.
    pub fn hang_up_all(&self) {
        let (callers, callees) = self.legs.split_at(self.count);
        callers.iter().step_by(2).for_each(Call::hang_up);
        let hung_up = callers.iter().step_by(2).count();
        eventually(DEADLINE, "half of the callees receive a BYE", || {
            let ended = callees.iter().filter(|leg| leg.view().ended.is_some());
            (ended.count() == hung_up).then_some(())
        });
        let remaining = callees.iter().filter(|leg| leg.view().ended.is_none());
        remaining.for_each(Call::hang_up);
        for leg in &self.legs {
            leg.ended(DEADLINE).expect("every leg ends");
        }
    }
}

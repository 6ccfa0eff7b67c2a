//! A bot's playout buffer: audio arrives in chunks of any size at any rate, and is paced out on the leg's clock.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use crossbeam_channel::Receiver;

use super::{Emit, Input, Output, SILENCE};

/// The minimum delay before a talkspurt starts playing. It absorbs the jitter of a bot that sends in real time.
const PREBUFFER: Duration = Duration::from_millis(10);

pub(super) struct Playout {
    inbox: Receiver<(Instant, Input)>,
    queue: VecDeque<(Instant, Input)>,
    queued: Arc<AtomicUsize>,
    /// Samples of the first chunk already played.
    played: usize,
    in_talkspurt: bool,
}

impl Playout {
    pub(super) fn new(inbox: Receiver<(Instant, Input)>, queued: Arc<AtomicUsize>) -> Self {
        Self { inbox, queue: VecDeque::new(), queued, played: 0, in_talkspurt: false }
    }

    /// Fills a frame with µ-law.
    pub(super) fn fill(&mut self, due: Instant, frame: &mut [u8], emit: &mut Emit) {
        for _ in 0..self.inbox.len() {
            self.queue.extend(self.inbox.try_recv());
            // `Clear` is at the back, so this pops everything up to and including it. Cleared marks are still returned
            // to the bot.
            while matches!(self.queue.back(), Some((_, Input::Clear))) {
                self.in_talkspurt = false;
                self.pop(emit);
            }
        }
        let mut filled = 0;
        while let Some((arrived, input)) = self.queue.front() {
            if let Input::Audio(audio) = input {
                if !self.in_talkspurt && *arrived + PREBUFFER > due {
                    break;
                }
                self.in_talkspurt = true;
                let count = crate::codec::copy_payload(&audio[self.played..], &mut frame[filled..]);
                filled += count;
                self.played += count;
                if self.played < audio.len() {
                    break;
                }
            }
            self.pop(emit);
        }
        // After an underrun, the next audio is prebuffered again.
        self.in_talkspurt = filled == frame.len();
        frame[filled..].fill(SILENCE);
    }

    fn pop(&mut self, emit: &mut Emit) {
        let Some((_, input)) = self.queue.pop_front() else {
            return;
        };
        self.played = 0;
        self.queued.fetch_sub(input.cost(), Ordering::Relaxed);
        match input {
            Input::Mark(name) => emit(Output::Mark(name)),
            Input::Drain => emit(Output::Drained),
            Input::Audio(_) | Input::Clear => {}
        }
    }
}

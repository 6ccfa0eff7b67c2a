//! The trace, with one line per event. All lines are hashed; the last ones are retained to explain a failure.

use std::collections::VecDeque;

/// Lines retained unless the full trace is requested.
const TAIL_LINES: usize = 400;

/// The trace of a run.
#[derive(Default)]
pub struct Trace {
    hasher: blake3::Hasher,
    lines: VecDeque<String>,
    is_full: bool,
}

impl Trace {
    /// An empty trace that retains every line if `is_full`, otherwise only the tail.
    pub fn new(is_full: bool) -> Self {
        Self { is_full, ..Self::default() }
    }

    /// Adds a line.
    pub fn line(&mut self, now: u64, text: &str) {
        let line = format!("{:>10}.{:03} {text}", now / 1_000, now % 1_000);
        self.hasher.update(line.as_bytes());
        self.hasher.update(b"\n");
        if !self.is_full && self.lines.len() >= TAIL_LINES {
            self.lines.pop_front();
        }
        self.lines.push_back(line);
    }

    /// The hash of all lines so far.
    pub fn hash(&self) -> String {
        self.hasher.finalize().to_hex().to_string()
    }

    /// The retained lines.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for line in &self.lines {
            text.push_str(line);
            text.push('\n');
        }
        text
    }
}

//! The terminal bell for queues that reach a live threshold.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use strowger_api::DashboardQueue;

use super::app::{App, Notice};

/// A breach must stay clear this long before it rings again, so a flapping threshold rings once.
const REARM_AFTER: Duration = Duration::from_secs(30);

/// Decides when to ring.
#[derive(Debug, Default)]
pub struct Bell {
    pub is_muted: bool,
    /// When each queue's thresholds were last seen in breach.
    breached: BTreeMap<(String, String), Instant>,
}

impl Bell {
    /// Records the current breaches. True if a new one should ring.
    pub fn observe(&mut self, queues: &[DashboardQueue], now: Instant) -> bool {
        let mut is_new = false;
        for queue in queues {
            for threshold in &queue.breaches {
                is_new |= self.breached.insert((queue.name.clone(), threshold.clone()), now).is_none();
            }
        }
        self.breached.retain(|_, seen| now.saturating_duration_since(*seen) < REARM_AFTER);
        is_new && !self.is_muted
    }
}

impl App {
    pub(super) fn toggle_bell(&mut self) {
        self.bell.is_muted = !self.bell.is_muted;
        let text = match self.bell.is_muted {
            true => self.translations().translate("bell off"),
            false => self.translations().translate("bell on"),
        };
        self.notice = Some(Notice { text: text.to_owned(), is_error: false });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rings_once_per_breach_unless_muted() {
        let (start, mut bell) = (Instant::now(), Bell::default());
        for (second, name, is_muted, rings) in [
            (0, "main", false, true),
            (1, "sales", false, true),
            (20, "main", false, false),
            (60, "main", false, false),
            (61, "sales", false, true),
            (62, "billing", true, false),
        ] {
            bell.is_muted = is_muted;
            let queue = DashboardQueue {
                name: name.to_owned(),
                breaches: vec!["wait".to_owned()],
                ..DashboardQueue::default()
            };
            assert_eq!(bell.observe(&[queue], start + Duration::from_secs(second)), rings, "{second}");
        }
    }
}

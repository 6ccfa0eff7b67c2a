//! Measures how far the archive is behind this node, by log index and the monotonic clock, and raises the alarm.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use strowger_platform::continuous_backup::Progress;
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use tokio::sync::watch;

use super::head::Head;

pub(super) const REMEDY: &str = "check the backup storage, and that [backup] names the same one in every node file";
/// Dropping the oldest samples can only overstate the lag.
const SAMPLES_MAX: usize = 64;

/// Timestamped samples of the applied log index, kept until the archive has reached them.
#[derive(Default)]
pub(super) struct Samples(VecDeque<(Instant, u64)>);

impl Samples {
    pub(super) fn add(&mut self, index: u64) {
        if self.0.len() == SAMPLES_MAX {
            self.0.pop_front();
        }
        self.0.push_back((Instant::now(), index));
    }

    /// Publishes the backup progress confirmed by the archived head.
    pub(super) fn confirm(&mut self, context: &NodeContext, head: Option<&Head>) {
        context.continuous_backup.send_modify(|progress| {
            let Some(progress) = progress else { return };
            progress.index = head.map_or(0, |head| head.point.index);
            progress.window = head.and_then(|head| Some((head.window_start()?.point.at, head.until)));
            while let Some(&(at, index)) = self.0.front()
                && index <= progress.index
                && progress.window.is_some()
            {
                progress.confirmed = at;
                self.0.pop_front();
            }
        });
    }
}

/// The lag at which the alarm is raised: 60 s with the default interval.
pub(super) fn lag_max(interval: Duration) -> Duration {
    Duration::from_secs(10) + 5 * interval
}

/// Raises or clears the lag alarm. It runs alongside the writer, because the writer may hang in a storage request.
/// `failure` is the writer's last error.
pub(super) async fn run(context: &NodeContext, interval: Duration, failure: &watch::Sender<Option<String>>) {
    let mut changes = context.continuous_backup.subscribe();
    loop {
        let progress = changes.borrow_and_update().clone();
        let Some(Progress { confirmed, window, .. }) = progress else {
            return;
        };
        let lag = confirmed.elapsed();
        let remaining = lag_max(interval).checked_sub(lag);
        if remaining.is_some() {
            context.alarms.clear(code::BACKUP_LAGS, "log");
        } else {
            let cause = match (failure.borrow().clone(), window) {
                (Some(reason), _) => reason,
                (None, None) => "the base backup is not complete".to_owned(),
                (None, Some(_)) => "uploads are stalled".to_owned(),
            };
            let what = format!("continuous backup is {} s behind: {cause}", lag.as_secs());
            context.alarms.critical(code::BACKUP_LAGS, "log", what, REMEDY);
        }
        let _ = tokio::time::timeout(remaining.unwrap_or(interval), changes.changed()).await;
    }
}

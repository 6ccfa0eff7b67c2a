//! Lets background jobs sleep until the replicated state gives them work.

use std::time::Duration;

use crate::{Cluster, ticker};

/// Under load, a sleeping job reevaluates its condition at most this often.
const RECHECK: Duration = Duration::from_millis(500);

impl Cluster {
    /// Waits until `condition` holds. It must depend on the replicated state alone.
    pub async fn wait_until(&self, condition: impl Fn() -> bool) {
        let mut applied = self.applied();
        loop {
            // Marked before the check, so that an entry applied during it still wakes this task.
            applied.mark_unchanged();
            if condition() {
                return;
            }
            let earliest = ticker::aligned_deadline(RECHECK);
            if applied.changed().await.is_err() {
                // The node is shutting down.
                std::future::pending::<()>().await;
            }
            tokio::time::sleep_until(earliest).await;
        }
    }
}

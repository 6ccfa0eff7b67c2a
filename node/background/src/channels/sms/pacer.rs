//! The rate limit of an SMS account.

use parking_lot::Mutex;
use tokio::time::{Duration, Instant, sleep_until};

use crate::channels::connector::Session;

/// When the next part may be sent.
#[derive(Default)]
pub struct Pacer(Mutex<Option<Instant>>);

impl Pacer {
    pub async fn wait(&self) {
        let next = *self.0.lock();
        if let Some(next) = next {
            sleep_until(next).await;
        }
    }

    /// Charges `parts` against the rate limit.
    pub fn consume(&self, session: &Session, parts: u8) {
        let interval = Duration::from_secs(parts.into()) / session.spec.sms.per_second.max(1);
        *self.0.lock() = Some(Instant::now() + interval);
    }
}

//! Shared connector infrastructure: the account session, reconnection with backoff, and the alarm.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strowger_model::ids::{AccountId, TenantId};
use strowger_model::site::{AccountSpec, Site};
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::external_error::{Backoff, redact};
use strowger_platform::http_client::Credential;
use strowger_platform::operator_error::{code, printable};
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use strowger_supervisor::task;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use crate::channels::limits;

const RECONNECT_BACKOFF: Backoff = Backoff::from_secs(1, 60);
pub(crate) const SECRET_MISSING: &str = "secret missing; reapply the site file with its secret files";
/// The remedy shown in a connector's alarm.
pub(crate) const REMEDY: &str =
    "check the server and the account's credentials and quota; the connector keeps retrying";

/// One protocol client of an account.
pub trait Connector: Sync {
    /// Its name in the alarm, such as `IMAP`.
    const ACTIVITY: &'static str;

    /// Runs until an error occurs. The future is dropped when the actor moves or the account changes.
    fn run(&self, session: &Session) -> impl Future<Output = Result<Infallible, String>> + Send;

    /// The retry delay requested by the server in an error.
    fn retry_after(_error: &str) -> Option<Duration> {
        None
    }
}

/// A connector's view of an account.
#[derive(Clone)]
pub struct Session {
    pub context: Arc<NodeContext>,
    /// The site at the time of the account's last change.
    pub site: Arc<Site>,
    pub tenant: TenantId,
    pub id: AccountId,
    pub name: String,
    pub spec: AccountSpec,
    health: Arc<Health>,
    /// True from the start of an attempt to send until its result is committed.
    pub(crate) in_flight: watch::Sender<bool>,
}

/// The alarm of one connector. Dropping it clears the alarm.
struct Health {
    alarms: NodeAlarms,
    key: String,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    has_succeeded: bool,
    failures: u32,
    /// The connector counts as stalled if it has not succeeded by this time.
    deadline: Option<Instant>,
}

impl Session {
    pub(crate) fn new(context: &Arc<NodeContext>, tenant: &TenantId, id: &AccountId) -> Option<Self> {
        let site = context.state.read().site(tenant).cloned()?;
        Some(Self {
            context: Arc::clone(context),
            spec: site.accounts.get(id)?.clone(),
            site,
            tenant: tenant.clone(),
            id: id.clone(),
            name: id.name().to_owned(),
            health: Health::new(&context.alarms, id.to_string()),
            in_flight: watch::Sender::new(false),
        })
    }

    /// Runs a connector, restarting it after each failure. Never returns.
    pub async fn supervise<C: Connector>(&self, connector: C) {
        let health = Health::new(&self.context.alarms, format!("{} {}", self.id, C::ACTIVITY));
        let session = Self { health: Arc::clone(&health), ..self.clone() };
        let version = || self.context.state.read().sites.get(&self.tenant).map(|row| row.version);
        loop {
            let attempted = version();
            let backoff = health.watch(connector.run(&session), C::retry_after).await;
            // A new site version may fix the password, so retry early.
            let reapplied = self.context.cluster.wait_until(|| version() != attempted);
            let _ = tokio::time::timeout(backoff, reapplied).await;
        }
    }

    /// Reports a successful exchange with the server, which clears the alarm.
    pub fn report_success(&self) {
        self.health.succeeded();
    }

    /// The account's password or secret.
    pub fn secret(&self) -> Result<String, String> {
        secret(&self.context, &self.site, &self.id)
    }

    /// The account's `[[credential]]`.
    pub fn credential(&self) -> Credential {
        self.context.credential(&self.tenant, self.id.to_string())
    }
}

impl Health {
    fn new(alarms: &NodeAlarms, key: String) -> Arc<Self> {
        Arc::new(Self { alarms: alarms.clone(), key, progress: Mutex::default() })
    }

    /// Waits for an attempt to fail or stall, and returns the backoff.
    async fn watch(
        &self,
        attempt: impl Future<Output = Result<Infallible, String>>,
        retry_after: fn(&str) -> Option<Duration>,
    ) -> Duration {
        self.extend_deadline();
        let (error, weight) = tokio::select! {
            Err(error) = attempt => (error, 1),
            () = self.stalled() => {
                let minutes = limits::STALL_TIMEOUT.as_secs() / 60;
                (format!("no success for {minutes} minutes"), limits::FAILURES_BEFORE_ALARM)
            }
        };
        let (hint, error) = (retry_after(&error), redact(&printable(&error)));
        tracing::info!(connector = self.key, error, "connector failed; retrying");
        let mut progress = self.progress.lock();
        progress.failures = progress.failures.saturating_add(weight);
        // Temporary errors count too: some servers report a revoked token as one.
        if !progress.has_succeeded
            || hint >= Some(limits::THROTTLING_ALARM)
            || progress.failures >= limits::FAILURES_BEFORE_ALARM
        {
            let what = format!("connector {} is failing: {error}", self.key);
            self.alarms.critical(code::CONNECTOR_DOWN, &self.key, what, REMEDY);
        }
        let backoff = RECONNECT_BACKOFF.delay(progress.failures - 1);
        backoff.max(hint.unwrap_or_default())
    }

    async fn stalled(&self) {
        let deadline = || self.progress.lock().deadline;
        while let Some(deadline) = deadline().filter(|deadline| *deadline > Instant::now()) {
            sleep_until(deadline).await;
        }
    }

    fn extend_deadline(&self) {
        self.progress.lock().deadline = Some(Instant::now() + limits::STALL_TIMEOUT);
    }

    fn succeeded(&self) {
        self.extend_deadline();
        let mut progress = self.progress.lock();
        (progress.has_succeeded, progress.failures) = (true, 0);
        self.alarms.clear(code::CONNECTOR_DOWN, &self.key);
    }
}

impl Drop for Health {
    fn drop(&mut self) {
        self.alarms.clear(code::CONNECTOR_DOWN, &self.key);
    }
}

/// The password or secret of an account.
///
/// # Errors
/// Fails if none is stored for the account's current server.
pub fn secret(context: &NodeContext, site: &Site, id: &AccountId) -> Result<String, String> {
    let secret = context.vault.host_secret(&*context.cluster.rows(), site, &id.secret());
    secret.ok_or_else(|| SECRET_MISSING.to_owned())
}

/// Converts an API error to a connector error.
pub(crate) fn error_text(error: ApiError) -> String {
    error.0.what
}

/// Applies a timeout to a step of a connector.
pub(crate) async fn with_timeout<T>(
    limit: Duration,
    step: impl Future<Output = Result<T, String>>,
) -> Result<T, String> {
    let result = tokio::time::timeout(limit, step).await;
    result.map_err(|_| format!("timed out after {} s", limit.as_secs()))?
}

/// Runs a blocking step at low priority. A panic becomes its error.
pub(crate) async fn blocking<T: Send + 'static>(
    step: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    task::spawn_blocking(move || strowger_platform::runtime::at_low_priority(step))
        .await
        .map_err(|_| "internal error; see the node's log")?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn persistent_failures_and_stalls_raise_the_alarm() {
        let alarms = NodeAlarms::default();
        let health = Health::new(&alarms, "email:support IMAP".to_owned());
        health.succeeded();
        for expected in [(1, 0), (2, 0), (4, 1)] {
            let backoff = health.watch(async { Err("[UNAVAILABLE]".to_owned()) }, |_| None).await;
            assert_eq!((backoff.as_secs(), alarms.list().len()), expected);
        }
        health.succeeded();
        assert!(alarms.list().is_empty());
        tokio::time::pause();
        health.watch(std::future::pending(), |_| None).await;
        assert!(alarms.list()[0].what.ends_with("no success for 10 minutes"));
        drop(health);
        assert!(alarms.list().is_empty());
    }
}

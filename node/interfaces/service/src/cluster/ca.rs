//! Keeps `ca.pem` current during a CA rotation, and raises the alarm before the CA expires.

use std::sync::Arc;
use std::time::Duration;

use strowger_model::time::TimeMs;
use strowger_platform::alarms::Severity;
use strowger_platform::bootstrap;
use strowger_platform::operator_error::code;
use strowger_supervisor::task;

use crate::NodeContext;

const DAY_MS: u64 = 86_400_000;
/// How long before expiry the warning is raised, which leaves time to install a new CA on every phone and browser.
const WARNING_MS: u64 = 180 * DAY_MS;
const CRITICAL_MS: u64 = 30 * DAY_MS;
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
const SUBJECT: &str = "cluster CA";

pub async fn run(context: Arc<NodeContext>) {
    let keyring = context.cluster.keyring();
    let mut written = None;
    loop {
        let (generation, identity) = (keyring.generation(), keyring.identity());
        let expires = identity.cas().active.expires_ms().map(TimeMs);
        match expires.and_then(|expires| expiry_alarm(expires, context.now())) {
            Some((severity, what)) => {
                let next = "replace it with `strowger ca rotate` and `strowger ca activate`";
                context.alarms.raise(code::CA_EXPIRY, SUBJECT, severity, what, next);
            }
            None => context.alarms.clear(code::CA_EXPIRY, SUBJECT),
        }
        if written != Some(generation)
            && let Some(data) = context.facade.data_dir()
        {
            let write = move || bootstrap::write_ca_bundle(&data, &identity);
            match task::spawn_blocking(write).await {
                Ok(Ok(())) => written = Some(generation),
                Ok(Err(error)) => tracing::warn!(%error, "cannot write ca.pem"),
                Err(error) => tracing::warn!(%error, "cannot write ca.pem"),
            }
        }
        let _ = tokio::time::timeout(CHECK_INTERVAL, keyring.changed_since(generation)).await;
    }
}

/// `ca.pem` without its fingerprint lines, which some phones cannot skip.
pub(crate) fn bare_bundle(context: &NodeContext) -> String {
    let bundle = bootstrap::ca_bundle(&context.cluster.keyring().identity());
    bundle.split_inclusive('\n').filter(|line| !line.contains(':')).collect()
}

fn expiry_alarm(expires: TimeMs, now: TimeMs) -> Option<(Severity, String)> {
    let (severity, verb) = match expires.0.saturating_sub(now.0) {
        0 => (Severity::Critical, "expired"),
        1..CRITICAL_MS => (Severity::Critical, "expires"),
        CRITICAL_MS..WARNING_MS => (Severity::Warning, "expires"),
        WARNING_MS.. => return None,
    };
    Some((severity, format!("the cluster CA {verb} {expires}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ca_expiry_warns_half_a_year_ahead() {
        let alarm = |day: u64| expiry_alarm(TimeMs(1_000 * DAY_MS), TimeMs(day * DAY_MS));
        let severities = [820, 821, 971, 1_001].map(|day| alarm(day).map(|(severity, _)| severity));
        let critical = Some(Severity::Critical);
        assert_eq!(severities, [None, Some(Severity::Warning), critical, critical]);
    }
}

//! Raises an alarm while the site has a fax line and this node cannot serve it.

use std::sync::Arc;
use std::time::Duration;

use strowger_actors::wake::WakeHub;
use strowger_media::fax::{FaxError, Program};
use strowger_platform::alarms::Severity;
use strowger_platform::operator_error::code;
use strowger_supervisor::task;

use crate::Shared;

/// Rechecked periodically, because packages can be installed or removed without a restart.
const INTERVAL: Duration = Duration::from_secs(50);

pub(crate) async fn run(shared: Arc<Shared>, wakes: WakeHub) {
    let mut site = wakes.site();
    let key = shared.node.to_string();
    loop {
        let has_lines = shared.state.read().sites.values().any(|row| !row.site.faxes.is_empty());
        if has_lines && let Ok(Err(error)) = task::spawn_blocking(|| Program::current().probe()).await {
            let severity = if error == FaxError::NoGhostscript { Severity::Warning } else { Severity::Critical };
            shared.alarms.raise(code::FAX_UNAVAILABLE, &key, severity, error.to_string(), error.remedy());
        } else {
            shared.alarms.clear(code::FAX_UNAVAILABLE, &key);
        }
        tokio::select! {
            Ok(()) = site.changed() => {}
            () = tokio::time::sleep(INTERVAL), if has_lines => {}
            else => return,
        }
    }
}

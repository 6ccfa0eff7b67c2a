//! CoreSettings, CoreStatus and UserEvent.

use strowger_api::{Action, ops};

use super::call_actions::all_channels;
use super::message::Request;
use super::response::{Outcome, Response};
use super::{Manager, VERSION};

/// The Asterisk version that we report. Clients use it to select their protocol variant.
pub(super) const ASTERISK_VERSION: &str = "22.0.0";

impl Manager {
    pub(super) fn core_settings(&self, response: &mut Response) -> Outcome {
        self.session.principal()?;
        response
            .success()
            .put("AMIversion", VERSION)
            .put("AsteriskVersion", ASTERISK_VERSION)
            .put("SystemName", format!("Strowger {}", strowger_platform::VERSION))
            .put("CoreMaxCalls", 0)
            .put("CoreMaxLoadAvg", "0.000000")
            .put("CoreRunUser", "")
            .put("CoreRunGroup", "")
            .put("CoreMaxFilehandles", 0)
            .put("CoreRealTimeEnabled", "No")
            .put("CoreCDRenabled", "Yes")
            .put("CoreHTTPenabled", "No")
            .put("SoundsSearchCustomDir", "No");
        Ok(())
    }

    pub(super) fn core_status(&self, response: &mut Response) -> Outcome {
        let (processed, now) = (self.processed_calls()?, self.cti.context.now());
        let mut message = response.success();
        for (prefix, age_s) in ["CoreStartup", "CoreReload"].into_iter().zip(self.uptimes_s()) {
            let at = now.before(age_s * 1_000).rfc3339();
            message.put_prefixed(prefix, "Date", at.get(..10).unwrap_or_default()).put_prefixed(
                prefix,
                "Time",
                at.get(11..19).unwrap_or_default(),
            );
        }
        // Asterisk counts channels here.
        message
            .put("CoreCurrentCalls", all_channels(&self.session.calls()).count())
            .put("CoreProcessedCalls", processed);
        Ok(())
    }

    pub(super) async fn user_event(&self, request: &Request, response: &mut Response) -> Outcome {
        let mut headers = Vec::new();
        for (name, value) in request.headers() {
            // Some client libraries serialise a whole event object, so drop its `Privilege` header too.
            if !matches!(name.to_ascii_lowercase().as_str(), "action" | "userevent" | "privilege") {
                headers.push(format!("{name}: {value}"));
            }
        }
        let name = request.get("UserEvent").unwrap_or_default().to_owned();
        self.session.command(Action::UserEvent { name, headers }).await?;
        response.done("Event Sent")
    }

    /// The time since this node started, and since it last loaded a site.
    pub(super) fn uptimes_s(&self) -> [u64; 2] {
        let (uptime, now) = (self.cti.started.elapsed().as_secs(), self.cti.context.now());
        let applied_at = self.session.reader().ok().and_then(|reader| reader.site_applied_at());
        [uptime, applied_at.map_or(uptime, |at| uptime.min(now.since(at) / 1_000))]
    }

    /// The total number of calls offered to the queues in scope.
    pub(super) fn processed_calls(&self) -> Outcome<u64> {
        let queues = self.session.authorize(ops::call_list::OPERATION)?.queue_statuses();
        Ok(queues.iter().map(|(_, visible, _)| visible.offered).sum())
    }
}

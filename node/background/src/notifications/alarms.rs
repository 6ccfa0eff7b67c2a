//! Alarm notifications by e-mail.
//!
//! The leader sends them; without quorum, every surviving node does. Nothing is committed to the Raft log, so
//! notifications still work when the log is unavailable. As a result, a new leader reports the active alarms again.

use std::collections::BTreeMap;
use std::sync::Arc;

use strowger_api::{Alarm, Timestamp};
use strowger_platform::config::MailConfig;
use strowger_platform::external_error::Backoff;
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use strowger_service::security::access_scope::AccessScope;

use crate::delivery::email::{OutboundEmail, SmtpSender};
use crate::delivery::smtp::is_partial;
use crate::notifications::limits;

/// The alarm key for a failure to send notifications.
const FAILURE_KEY: &str = "alarm mail";
/// Retry backoff. Alarm e-mail does not use the job queue, because it must work without quorum.
const BACKOFF: Backoff = Backoff::from_secs(30, 3_600);

/// Alarms by code, severity and start time. The text is not part of the key, because it contains changing values.
type Alarms = BTreeMap<(String, String, Timestamp), Alarm>;

/// Sends one message for all alarms that were raised or cleared since the last one.
pub async fn run(context: Arc<NodeContext>, mail: Option<MailConfig>) {
    let mail = mail.filter(|mail| !mail.alarms_to.is_empty());
    let Some((sender, mail)) = mail.and_then(|mail| Some((SmtpSender::from_config(&mail)?, mail))) else {
        return;
    };
    let (mut reported, mut failures) = (Alarms::new(), 0);
    let mut was_partial = false;
    loop {
        tokio::time::sleep(limits::ALARM_CLEAR_DELAY).await;
        let key = |alarm: &Alarm| (alarm.code.clone(), alarm.severity.clone(), alarm.since_at.clone());
        let active = context.alarms(&AccessScope::Everything).into_iter();
        let mut active: Alarms = active.map(|alarm| (key(&alarm), alarm)).collect();
        active.retain(|key, alarm| alarm.acknowledged_by.is_none() || reported.contains_key(key));
        if context.cluster.leader() != Some(context.cluster.node()) && !context.is_partitioned() {
            // A follower reports only the clearing of alarms that it reported itself.
            active.retain(|key, _| reported.contains_key(key));
        }
        if let Some((summary, text)) = describe_changes(&reported, &active) {
            let (name, node) = (context.cluster.name(), context.cluster.node());
            let email = OutboundEmail {
                to: &mail.alarms_to,
                id: format!("alarm.{node}.{}", context.now().0),
                subject: format!("[{name}, node {node}] {summary}"),
                text,
            };
            let result = sender.send(email, Vec::new()).await;
            was_partial = result.as_ref().is_err_and(is_partial);
            if let Err(failure) = result {
                let what = format!("cannot send alarm notifications: {}", failure.redacted());
                let next = "check [mail] in the node file, and the mail server";
                context.alarms.warning(code::MAIL_REFUSED, FAILURE_KEY, what, next);
                if !was_partial {
                    tokio::time::sleep(BACKOFF.delay(failures)).await;
                    failures += 1;
                    continue;
                }
            }
        }
        if !was_partial {
            context.alarms.clear(code::MAIL_REFUSED, FAILURE_KEY);
        }
        (reported, failures) = (active, 0);
    }
}

/// The subject and the body; `None` if nothing has changed.
fn describe_changes(reported: &Alarms, active: &Alarms) -> Option<(String, String)> {
    let (mut summary, mut text) = (Vec::new(), String::new());
    for (_, alarm) in active.iter().filter(|(key, _)| !reported.contains_key(key)) {
        let Alarm { code, severity, what, since_at, next, .. } = alarm;
        summary.push(format!("{code} {severity}"));
        text += &format!("{code} {severity} since {since_at}\n{what}\nWhat to do: {next}\n\n");
    }
    let is_active = |old: &Alarm| active.values().any(|new| (&new.code, &new.since_at) == (&old.code, &old.since_at));
    for alarm in reported.values().filter(|alarm| !is_active(alarm)) {
        summary.push(format!("{} cleared", alarm.code));
        text += &format!("{} cleared\n{}\n\n", alarm.code, alarm.what);
    }
    summary.dedup();
    (!summary.is_empty()).then(|| (summary.join(", "), text))
}

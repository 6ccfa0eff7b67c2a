//! Checks performance targets daily, and e-mails their owners about breaches and canary rollbacks. Runs on the leader.
//!
//! A notice is marked as sent only after the e-mail goes out, so a failover in between resends it with the same
//! Message-ID.

use std::sync::Arc;
use std::time::Duration;

use strowger_analytics::statistics::day_start;
use strowger_analytics::statistics::targets::TargetMeter;
use strowger_model::command::Command;
use strowger_model::limits::DAY_MS;
use strowger_model::operations::restore_hold::HeldWork;
use strowger_model::site::Site;
use strowger_model::targets::TargetChange;
use strowger_model::time::TimeMs;
use strowger_platform::config::MailConfig;
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use strowger_service::crm::customers::read_blocking;
use strowger_service::view::operations::alarms::Finding;
use strowger_service::view::targets::{breach_finding, rollback_finding};
use strowger_state::State;
use tokio::time::Instant;

use crate::delivery::email::{OutboundEmail, SmtpSender};
use crate::delivery::smtp::is_partial;
use crate::jobs::Failure;
use crate::reporting::limits;

/// How often the date and leadership are checked.
const TICK: Duration = Duration::from_secs(5);
const MAIL_RETRY: Duration = Duration::from_secs(60);
/// The delay after midnight before a day is checked, so that its last log entries have been applied.
const SETTLE_MS: u64 = 2_000;
/// How far back missed days are checked after an outage.
const CATCH_UP_MS: u64 = 31 * DAY_MS;

/// A breach or rollback that has yet to be e-mailed.
struct Notice {
    subject: String,
    alarm: Finding,
    to: Vec<String>,
    on_sent: TargetChange,
}

/// Runs until the node stops.
pub async fn run(context: Arc<NodeContext>, mail: Option<MailConfig>) {
    let (sender, mut mail_at) = (mail.as_ref().and_then(SmtpSender::from_config), Instant::now());
    context.until_configured(|site| !site.targets.is_empty()).await;
    loop {
        let (now, last_revision) = (context.confirmed_now(), revision(&context.state.read()));
        let meter = TargetMeter::new(&context.state.read(), now);
        let mut failure = None;
        if let Some(meter) = meter.filter(|_| context.cluster.is_caught_up_leader()) {
            let site = Arc::clone(&meter.site);
            check_targets(&context, meter, now).await;
            if Instant::now() >= mail_at {
                failure = notify(&context, &site, sender.as_ref()).await.err();
            }
        }
        if let Some(what) = failure {
            mail_at = Instant::now() + MAIL_RETRY;
            let next = "check the mail server in the node file, and the target's `email`";
            context.alarms.warning(code::OWNER_NOT_MAILED, "", what, next);
        } else if Instant::now() >= mail_at {
            context.alarms.clear(code::OWNER_NOT_MAILED, "");
        }
        let _ = tokio::time::timeout(TICK, context.until(|state| revision(state) != last_revision)).await;
    }
}

/// A value that changes with the site configuration or the number of checked targets, when a target may need its first
/// check.
fn revision(state: &State) -> (u64, usize) {
    (state.sites.values().map(|row| row.version).sum(), state.targets.len())
}

/// Evaluates each target's unchecked days and commits the results in order. After a failure, the next call resumes at
/// the first uncommitted day.
async fn check_targets(context: &NodeContext, mut meter: TargetMeter, now: TimeMs) -> Option<()> {
    let (site, today) = (Arc::clone(&meter.site), day_start(now.before(SETTLE_MS), &meter.zone));
    for (name, spec) in &site.targets {
        let key = (site.tenant.clone(), name.clone());
        let checked_to = context.state.read().targets.get(&key).map(|row| row.checked_to);
        let from = checked_to.map_or(today.before(1), |at| at.max(today.before(CATCH_UP_MS)));
        if from >= today {
            continue;
        }
        // The state in memory is ahead of the stored intervals.
        let index = context.state.read().meta.index;
        context.cluster.wait_applied(index).await.then_some(())?;
        let goal = spec.goal.clone();
        let days;
        (days, meter) =
            read_blocking(context, move |rows| (meter.daily(rows, &goal, (from, today)), meter)).await.ok()?;
        for day in days {
            propose(context, &site, name, TargetChange::Checked(spec.goal.clone(), day.check)).await?;
        }
    }
    Some(())
}

async fn propose(context: &NodeContext, site: &Site, name: &str, change: TargetChange) -> Option<()> {
    let command = Command::Target(site.tenant.clone(), name.to_owned(), Box::new(change));
    context.commands.propose(&command, limits::COMMIT_DEADLINE).await.ok().map(drop)
}

/// Tries every notice, so that one rejected address does not block the others.
async fn notify(context: &NodeContext, site: &Site, sender: Option<&SmtpSender>) -> Result<(), String> {
    let due = pending_notices(&context.state.read(), site);
    let mut result = Ok(());
    for Notice { subject, alarm, to, on_sent } in due {
        let id = blake3::hash(format!("{} {subject} {:?}", site.tenant, alarm.since).as_bytes());
        let email = OutboundEmail {
            to: &to,
            id: format!("target.{}", id.to_hex()),
            subject,
            text: format!("{}: {}\n\nAction for {}\n", alarm.code, alarm.what, alarm.next),
        };
        let delivery = match sender {
            _ if to.is_empty() => Ok(()),
            Some(sender) => sender.send(email, Vec::new()).await,
            None => Err(Failure::provider("no mail server is configured")),
        };
        if let Err(reason) = &delivery {
            let reason = reason.redacted();
            result = Err(format!("cannot e-mail the owner about {}: {reason}", alarm.about));
        }
        if delivery.as_ref().err().is_none_or(is_partial) {
            propose(context, site, &alarm.about, on_sent).await;
        }
    }
    result
}

fn pending_notices(state: &State, site: &Site) -> Vec<Notice> {
    if state.meta.restore_hold.work.contains(&HeldWork::Notifications) {
        return Vec::new();
    }
    let breaches = state.targets.values().filter(|row| row.is_mail_due).filter_map(|row| {
        Some(Notice {
            subject: format!("Target {} breached on {}", row.name, row.check.day),
            alarm: breach_finding(site, row)?,
            to: site.targets.get(&row.name)?.email.clone(),
            on_sent: TargetChange::BreachMailed,
        })
    });
    let rollbacks = state.canaries.values().filter_map(|row| {
        let target = row.rollback.as_ref().filter(|rollback| rollback.is_mail_due)?.target.as_ref()?;
        Some(Notice {
            subject: format!("Canary {} rolled back", row.name),
            alarm: rollback_finding(site, row)?,
            to: site.targets.get(target)?.email.clone(),
            on_sent: TargetChange::RollbackMailed,
        })
    });
    breaches.chain(rollbacks).collect()
}

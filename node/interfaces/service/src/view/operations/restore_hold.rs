//! The API view and alarm for outbound work that is held after a restore.

use strowger_api as api;
use strowger_model::operations::restore_hold::HeldWork;
use strowger_platform::operator_error::code;
use strowger_state::State;

use super::alarms::Finding;

/// Maximum number of items listed in the alarm.
const LISTED_MAX: usize = 5;

pub fn restore_hold(state: &State, work: &HeldWork) -> api::RestoreHold {
    let (pending, next) = match work {
        HeldWork::Campaign(tenant, name) => {
            let row = state.campaigns.get(&(tenant.clone(), name.clone()));
            (
                row.map_or(0, |row| row.counts.remaining()),
                "remove the tasks completed since the backup: `task list`, `task remove`",
            )
        }
        HeldWork::Account(tenant, id) => {
            let row = state.accounts.get(&(tenant.clone(), id.clone()));
            (row.map_or(0, |row| row.outbox), "repeat any missing erasures, and see `interaction problems`")
        }
        HeldWork::Callbacks => {
            (state.held_callbacks().len() as u64, "cancel completed callbacks: `callback list`, `callback cancel`")
        }
        HeldWork::Notifications => (
            state.held_mail() as u64,
            "discard if voicemail, faxes and reports were already e-mailed before the restore",
        ),
    };
    api::RestoreHold {
        id: work.to_string(),
        pending,
        next: next.to_owned(),
        since_at: state.meta.restore_hold.at.into(),
    }
}

pub(crate) fn finding(state: &State) -> Option<Finding> {
    let hold = &state.meta.restore_hold;
    hold.work.first()?;
    let mut names: Vec<String> = hold.work.iter().take(LISTED_MAX).map(ToString::to_string).collect();
    if hold.work.len() > LISTED_MAX {
        names.push(format!("and {} more", hold.work.len() - LISTED_MAX));
    }
    let what = format!("outbound work is held after a restore: {}", names.join(", "));
    let next = "review it with `strowger restore status`, then run `strowger restore resume all`";
    Some(Finding::new(code::RESTORE_HOLD, "restore", what, next).warning().since(hold.at))
}

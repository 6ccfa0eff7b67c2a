//! The progress of mailbox imports, and alarms about e-mails that are left in the mailbox instead of being imported.

use strowger_api as api;
use strowger_model::conversation::AccountRow;
use strowger_model::limits::{BACKLOG_CONVERSATIONS, OPEN_CONVERSATIONS};
use strowger_platform::operator_error::code;
use strowger_state::State;

use crate::view::operations::alarms::Finding;

/// `None` unless the account is a mailbox that has been connected.
pub fn progress(state: &State, row: &AccountRow) -> Option<api::MailboxImport> {
    state.account_spec(&row.tenant, &row.id)?.email.imap.as_ref()?;
    let import = row.mail_import.as_ref()?;
    let (backlog, overflow, history) = (import.backlog, import.overflow, import.history.unwrap_or_default());
    let open = state.open_conversations(&row.tenant, &row.id);
    let is_full =
        !backlog.is_done() && open >= BACKLOG_CONVERSATIONS || !overflow.is_done() && open >= OPEN_CONVERSATIONS;
    let paused_by = state
        .history_import_pause(&row.tenant, &row.id)
        .filter(|_| !history.is_done())
        .or(is_full.then_some("open_conversations"));
    let status = match paused_by {
        Some(_) => "paused",
        None if backlog.is_done() && overflow.is_done() && history.is_done() => "done",
        None => "running",
    };
    Some(api::MailboxImport {
        account: row.id.to_string(),
        state: status.to_owned(),
        paused_by: paused_by.map(str::to_owned),
        start_at: (import.start.0 > 0).then(|| import.start.into()),
        backlog: backlog.remaining + overflow.remaining,
        skipped: backlog.skipped,
        remaining: history.remaining,
        imported: import.imported,
        expired: history.skipped,
        failed: backlog.failed.max(history.failed) + overflow.failed,
    })
}

pub(super) fn findings(state: &State, row: &AccountRow) -> Vec<Finding> {
    let (account, mut found) = (row.id.as_str(), Vec::new());
    let Some(spec) = state.account_spec(&row.tenant, &row.id) else {
        return found;
    };
    let (open, import) = (state.open_conversations(&row.tenant, &row.id), progress(state, row).unwrap_or_default());
    if open >= OPEN_CONVERSATIONS {
        let what = format!(
            "{account} has reached the limit of {OPEN_CONVERSATIONS} open conversations; no new ones are created"
        );
        let next = "add agents, or close conversations in bulk with `strowger interaction close`";
        found.push(Finding::new(code::CONVERSATION_LIMIT, account, what, next));
    } else if let Some(cause) = import.paused_by.as_deref() {
        let next = match cause {
            "disk" => "free disk space; `strowger doctor` lists the affected nodes",
            "storage_quota" => "raise the client's `storage_mb`",
            _ => "close conversations; to queue less of this mail, first set a later `start_date`",
        };
        let what = format!("{account} has paused the import of its existing mail ({cause})");
        found.push(Finding::new(code::MAIL_IMPORT_PAUSED, account, what, next).warning());
    }
    if import.skipped > 0 && spec.email.start_date.is_none() && !spec.email.import_history {
        let what = format!("{account} has skipped old unread e-mails in the mailbox: {}", import.skipped);
        let next = "set `start_date` to queue them or to confirm skipping them, or set `import_history`";
        found.push(Finding::new(code::MAIL_SKIPPED, account, what, next).warning());
    }
    found
}

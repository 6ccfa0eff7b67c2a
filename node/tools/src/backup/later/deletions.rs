//! Reapplies deletions of conversations, cases, recordings and voicemail that users made after the restored state. Such
//! deletions are how data without an identifiable subject is erased, so a restore must not undo them.
//!
//! The deletions are read from the audit log of a later state. A missing row alone does not prove a deliberate
//! deletion, because a misconfigured retention period also deletes rows.

use std::collections::BTreeMap;

use strowger_model::command::{Command, CrmChange, RecordingChange, VoicemailChange};
use strowger_model::conversation::{ConversationAction, ConversationChange, ConversationRow};
use strowger_model::crm::Case;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CaseId, InteractionId, RecordingId, mint};
use strowger_model::ports::Table;
use strowger_model::recording::RecordingRow;
use strowger_model::security::access::AuditRow;
use strowger_model::voicemail::mailbox::VoicemailRow;
use strowger_platform::operator_error::printable;

use super::CarryOver;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    Conversation(InteractionId),
    Case(CaseId),
    Recording(RecordingId),
    Voicemail(RecordingId),
}

/// The audit entries of the later deletions.
#[derive(Default)]
pub(super) struct Deletions(BTreeMap<Target, AuditRow>);

impl Deletions {
    /// Records an audit entry if it is a successful deletion after the log entry `since`.
    pub(super) fn visit_audit(&mut self, since: u64, key: &[u8], value: &[u8]) -> Option<()> {
        if u64::from_be_bytes(*key.first_chunk()?) <= mint(since, u16::MAX) {
            return None;
        }
        let row = decode_row::<AuditRow>(value).filter(|row| row.refused.is_none())?;
        let target = match row.operation.as_str() {
            "interaction delete" => Target::Conversation(row.target.parse().ok()?),
            "case delete" => Target::Case(row.target.parse().ok()?),
            "recording remove" => Target::Recording(row.target.parse().ok()?),
            "mailbox delete" => Target::Voicemail(row.target.parse().ok()?),
            _ => return None,
        };
        self.0.insert(target, row);
        Some(())
    }

    pub(super) fn contains(&self, id: &str) -> bool {
        self.0.values().any(|row| row.target == id)
    }

    /// Excludes mistaken deletions, by target ID or `all`.
    pub(super) fn skip(&mut self, ids: &[String]) {
        self.0.retain(|_, row| !ids.iter().any(|id| id == "all" || *id == row.target));
    }

    pub(super) fn descriptions(&self) -> impl Iterator<Item = String> {
        self.0.values().map(describe)
    }

    /// Adds the commands that delete a restored row, if it was deleted later.
    pub(super) fn reapply(&self, table: Table, value: &[u8], carry_over: &mut CarryOver) -> Option<()> {
        self.0.first_key_value()?;
        let (entry, command) = match table {
            Table::Conversation | Table::ClosedConversation => {
                let row: ConversationRow = decode_row(value)?;
                let entry = self.0.get(&Target::Conversation(row.id))?;
                let change =
                    Box::new(ConversationChange::Act { id: row.id, agent: None, action: ConversationAction::Delete });
                let tenant = row.tenant;
                (entry, Command::Conversation { tenant, change })
            }
            Table::Case => {
                let row: Case = decode_row(value)?;
                let entry = self.0.get(&Target::Case(row.id))?;
                (entry, Command::crm(row.tenant, CrmChange::DeleteCase { case: row.id }))
            }
            Table::Recording => {
                let row: RecordingRow = decode_row(value)?;
                let entry = self.0.get(&Target::Recording(row.id))?;
                let command = |change| Command::Recording { tenant: row.tenant.clone(), recording: row.id, change };
                // The deletion proves that the legal hold was released.
                if row.is_held {
                    carry_over.commands.push(command(RecordingChange::Hold(false)));
                }
                (entry, command(RecordingChange::Remove))
            }
            Table::Voicemail => {
                let row: VoicemailRow = decode_row(value)?;
                let entry = self.0.get(&Target::Voicemail(row.id))?;
                if row.awaits_silence_check || row.ended_at.is_none() || row.removal.is_some() {
                    carry_over.report.push(format!(
                        "cannot reapply {}, because the voicemail is in no mailbox at the restored time: repeat it manually",
                        describe(entry)
                    ));
                    return None;
                }
                let command =
                    Command::Voicemail { tenant: row.tenant, message: row.id, change: VoicemailChange::Remove };
                (entry, command)
            }
            _ => return None,
        };
        carry_over.commands.push(command);
        carry_over.report.push(format!("reapplying {}", describe(entry)));
        Some(())
    }
}

fn describe(row: &AuditRow) -> String {
    format!("deletion of {} at {} by {}", row.target, row.at, printable(&row.by))
}

#[cfg(test)]
mod tests {
    use strowger_model::encoding::encode_row;
    use strowger_model::time::TimeMs;

    use super::*;

    #[test]
    fn only_later_successful_deletions_count() {
        let mut deletions = Deletions::default();
        for (index, operation, target, refused) in [
            (5, "interaction delete", "int_1", None),
            (6, "interaction delete", "int_2", None),
            (7, "case delete", "case_3", None),
            (8, "recording remove", "rec_4", Some("held")),
            (9, "recording remove", "rec_5", None),
            (10, "mailbox delete", "rec_6", None),
            (11, "mailbox unkeep", "rec_7", None),
        ] {
            let row = AuditRow {
                at: TimeMs(0),
                by: "admin".to_owned(),
                token: None,
                operation: operation.to_owned(),
                target: target.to_owned(),
                refused: refused.map(str::to_owned),
                reason: None,
                link: None,
            };
            deletions.visit_audit(5, &mint(index, 0).to_be_bytes(), &encode_row(&row));
        }
        assert!(!deletions.contains("int_1") && deletions.contains("case_3"));
        deletions.skip(&["case_3".to_owned()]);
        let remaining = Vec::from_iter(deletions.0.values().map(|row| row.target.as_str()));
        assert_eq!(remaining, ["int_2", "rec_5", "rec_6"]);
        deletions.skip(&["all".to_owned()]);
        assert!(deletions.0.is_empty());
    }
}

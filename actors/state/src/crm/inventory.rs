//! Lists the stored rows that belong to a person or mention them, for the access export and the erasure preview.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::conversation::Message;
use strowger_model::conversation::read::anonymous_case;
use strowger_model::crm::case::case_key;
use strowger_model::crm::erasure::ErasureTableCounts;
use strowger_model::crm::{HistorySubject, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ports::{Row, RowsRead, Table};
use strowger_model::scan::scan_all;

use super::personal_data::{ErasureAction, SubjectScanner};
use crate::tables::calls::RECORDING;
use crate::tables::{self, PersonalData, RowRef};

#[derive(Debug, Default)]
pub struct ErasurePreview {
    /// The number of rows that an erasure would delete or redact, by table.
    pub erased: ErasureTableCounts,
    /// The person's rows that would remain, by table name.
    pub retained: BTreeMap<String, u64>,
}

impl SubjectScanner<'_> {
    /// The keys of the rows in a table that may be disclosed to the data subject: the rows that they own or, in a table
    /// whose rows have no owner, the rows that mention them.
    pub fn disclosed_rows(&self, rows: &dyn RowsRead, table: Table, limit: usize) -> Vec<Vec<u8>> {
        let declared = tables::declaration(table);
        let is_mention = match declared.personal_data() {
            PersonalData::None | PersonalData::Derived => return Vec::new(),
            PersonalData::Owned | PersonalData::Retained => false,
            PersonalData::Mentioned => true,
        };
        let found = scan_all(rows, table, Vec::new(), None).filter(|(key, value)| match is_mention {
            true => {
                self.action_for(rows, table, key, value) != ErasureAction::Keep
                    && (table != Table::Event || self.disclosed_event(rows, key, value).is_some())
            }
            false => declared.belongs_to(self, &self.context(rows, key), value),
        });
        found.map(|(key, _)| key).take(limit).collect()
    }

    /// Scans every table with personal data.
    pub fn preview(&self, rows: &dyn RowsRead) -> ErasurePreview {
        let (mut preview, mut cases) = (ErasurePreview::default(), BTreeSet::new());
        let conversations = [Table::Conversation, Table::ClosedConversation];
        for declared in tables::starting_with(&conversations) {
            let (table, data) = (declared.table(), declared.personal_data());
            if matches!(data, PersonalData::None | PersonalData::Derived) {
                continue;
            }
            for (key, value) in scan_all(rows, table, Vec::new(), None) {
                let is_owned = declared.belongs_to(self, &self.context(rows, &key), &value)
                    || cases.contains(&(table, key.clone()));
                if is_owned && conversations.contains(&table) {
                    cases.extend(case_rows(rows, &value));
                }
                if is_owned && (data == PersonalData::Retained || is_held(rows, table, &key)) {
                    *preview.retained.entry(table.name().to_owned()).or_default() += 1;
                    continue;
                }
                // CDRs are anonymised. The person's other rows are deleted, most of them with their parent.
                let action = match is_owned && table != Table::Cdr {
                    true => ErasureAction::Delete,
                    false => self.action_for(rows, table, &key, &value),
                };
                if table == Table::ConversationMessage
                    && matches!(action, ErasureAction::Redact(_))
                    && decode_row::<Message>(&value).is_some_and(|row| row.content.original.is_some())
                {
                    preview.erased.entry(Table::Attachment.name().to_owned()).or_default().deleted += 1;
                }
                if action != ErasureAction::Keep {
                    let counts = preview.erased.entry(table.name().to_owned()).or_default();
                    counts.deleted += u64::from(action == ErasureAction::Delete);
                    counts.redacted += u64::from(action != ErasureAction::Delete);
                }
            }
        }
        preview
    }
}

/// The anonymous case of a conversation, and its versions.
fn case_rows(rows: &dyn RowsRead, conversation: &[u8]) -> Vec<RowRef> {
    let Some(case) = decode_row(conversation).and_then(|row| anonymous_case(rows, &row)) else {
        return Vec::new();
    };
    let versions = scan_all(rows, Table::History, keys::history(&case.tenant, &HistorySubject::Case(case.id)), None);
    versions
        .map(|(key, _): Row| (Table::History, key))
        .chain([(Table::Case, case_key(&case.tenant, case.id))])
        .collect()
}

fn is_held(rows: &dyn RowsRead, table: Table, key: &[u8]) -> bool {
    matches!(table, Table::Recording | Table::Transcript) && RECORDING.read(rows, key).is_some_and(|row| row.is_held)
}

//! Who sees a row, stated once per row type. A [`Reader`] cannot read a type that has no rule here.

use serde::Serialize;
use serde::de::DeserializeOwned;
use strowger_core::acd::abandoned::UnreachedRow;
use strowger_core::acd::agent::AgentRow;
use strowger_core::acd::outage::OutageRow;
use strowger_core::acd::shift::ShiftRow;
use strowger_core::call::CallRow;
use strowger_core::call::cdr::{CdrRow, record_of};
use strowger_core::conversation::{
    AttachmentRow, Content, ConversationRow, Message, MessageId, read,
};
use strowger_core::crm::case::read_case;
use strowger_core::crm::{Case, Customer, Interaction, Record};
use strowger_core::ids::{
    AttachmentId, CallId, CaseId, InteractionId, RecordingId, ReviewId, TaskId,
};
use strowger_core::number::DIGITS_MIN;
use strowger_core::outbound::campaign::CampaignRow;
use strowger_core::outbound::task::{OptOut, Task, read_task};
use strowger_core::ports::Table;
use strowger_core::quality::ReviewRow;
use strowger_core::quality::score::ScoreRow;
use strowger_core::quality::store::read_review;
use strowger_core::recording::RecordingRow;
use strowger_core::security::access::{Role, TokenRow};
use strowger_core::security::user::UserRow;
use strowger_core::state::State;
use strowger_core::state::engine::table::StateRow;
use strowger_core::tables::{self, Context, Declaration, acd, calls, conversations, crm};
use strowger_core::targets::TargetRow;
use strowger_core::targets::canary::CanaryRow;
use strowger_core::training::TrainingRow;
use strowger_core::transcript::TranscriptRow;
use strowger_core::transcript::text::mask_digits;
use strowger_platform::masking::{HIDDEN, Mask};

use super::Reader;
use super::security::may_manage;
use crate::security::access_scope::Thing;
use crate::security::principal::Bearer;

/// A row in memory.
pub trait Resident: StateRow + Clone {
    fn is_visible(&self, bearer: &Bearer, state: &State) -> bool;
}

/// A row on disk.
pub trait Stored: Serialize + DeserializeOwned + 'static {
    const TABLE: &'static Declaration<Self>;
    const RULE: Rule<Self>;

    /// Hides what the response filter, which masks phone numbers, cannot recognise.
    fn mask(&mut self, _: &Mask) {}
}

/// A row on disk with a public id.
pub trait Identified: Stored {
    type Id;
    /// Its name in a 404.
    const NOUN: &'static str;

    fn load(reader: &Reader, id: Self::Id) -> Option<Self>;
}

/// Which scoped principals see a row on disk.
pub enum Rule<R> {
    /// Those who see its declared parent.
    Parent,
    /// The staff of its declared client.
    Client,
    /// Those for whom this holds.
    If(fn(&Reader, &R) -> bool),
}

macro_rules! resident {
    ($($type:ty: |$row:ident, $bearer:ident, $state:pat_param| $rule:expr;)+) => {$(
        impl Resident for $type {
            fn is_visible(&self, $bearer: &Bearer, $state: &State) -> bool {
                let $row = self;
                $rule
            }
        }
    )+};
}

macro_rules! stored {
    ($($type:ty: $table:expr, $rule:expr $(, $mask:ident)?;)+) => {$(
        impl Stored for $type {
            const TABLE: &'static Declaration<Self> = &$table;
            const RULE: Rule<Self> = $rule;
            $(fn mask(&mut self, mask: &Mask) {
                $mask(self, mask);
            })?
        }
    )+};
}

macro_rules! identified {
    ($($type:ty: $noun:literal, |$reader:ident, $id:ident: $id_type:ty| $load:expr;)+) => {$(
        impl Identified for $type {
            type Id = $id_type;
            const NOUN: &'static str = $noun;

            fn load($reader: &Reader, $id: $id_type) -> Option<Self> {
                $load
            }
        }
    )+};
}

resident! {
    AgentRow: |row, to, state| to.scope.sees(state, Thing::Agent(row.id.as_str()));
    CallRow: |row, to, state| to.scope.is_everything() || to.scope.has_call(state, row);
    CampaignRow: |row, to, state|
        state.site(&row.tenant).is_some_and(|site| to.scope.sees_campaign(site, &row.name));
    CanaryRow: |_row, to, _| to.scope.is_everything();
    ConversationRow: |row, to, _| to.scope.sees_conversation(row);
    OutageRow: |row, to, _| to.scope.sees_outage(row);
    TargetRow: |row, to, state| to.scope.sees_target_check(state, row);
    TokenRow: |row, to, _| to.role == Role::Admin
        || to.scope.is_client_admin() && to.scope.client() == row.spec.client.as_ref();
    UnreachedRow: |row, to, _| to.scope.sees_unreached(row);
    UserRow: |row, to, state| may_manage(state, to, &row.access);
}

stored! {
    // An upload has no conversation until it is sent.
    AttachmentRow: conversations::ATTACHMENT,
        Rule::If(|to, row| row.conversation.is_none_or(|id| to.row::<ConversationRow>(id).is_some()));
    Case: crm::CASE, Rule::If(|to, row| to.case_scope().sees(row));
    CdrRow: calls::CDR, Rule::If(|to, row| to.scope.sees_record(row));
    Content: conversations::CONVERSATION_DRAFT, Rule::Parent;
    ConversationRow: conversations::CLOSED_CONVERSATION,
        Rule::If(|to, row| to.scope.sees_conversation(row));
    Customer: crm::CUSTOMER, Rule::If(|to, row| to.sees(Thing::Customer(row.profile.id.as_str())));
    Interaction: crm::INTERACTION, Rule::Parent;
    Message: conversations::CONVERSATION_MESSAGE, Rule::Parent, mask_message;
    OptOut: acd::OPT_OUT, Rule::Client;
    Record: crm::RECORD,
        Rule::If(|to, row| row.content.customer.iter().all(|id| to.sees(Thing::Customer(id.as_str()))));
    RecordingRow: calls::RECORDING, Rule::If(|to, row| to.scope.sees_recording(row));
    ReviewRow: calls::REVIEW, Rule::If(|to, row| to.sees_review(row));
    ScoreRow: calls::QUALITY_SCORE, Rule::If(|to, row| to.scope.sees_score(to.rows(), row));
    ShiftRow: acd::SHIFT, Rule::If(|to, row| to.sees(Thing::Agent(row.agent.as_str())));
    Task: acd::TASK, Rule::If(|to, row| to.site().is_ok_and(|site| to.scope.sees_task(&site, row)));
    TrainingRow: calls::TRAINING, Rule::If(|to, row| to.scope.sees_training(row.call, &row.training));
    TranscriptRow: calls::TRANSCRIPT, Rule::Parent, mask_transcript;
}

identified! {
    AttachmentRow: "attachment", |reader, id: AttachmentId| read::attachment(reader.rows(), id);
    Case: "case", |reader, id: CaseId| read_case(reader.rows(), &reader.tenant(), id);
    CdrRow: "CDR", |reader, id: CallId| record_of(reader.rows(), id);
    ConversationRow: "interaction", |reader, id: InteractionId| read::conversation(reader.rows(), id);
    Message: "message", |reader, id: MessageId| read::message(reader.rows(), id);
    RecordingRow: "recording", |reader, id: RecordingId| reader.context.recordings().row(id);
    ReviewRow: "review", |reader, id: ReviewId| read_review(reader.rows(), id);
    Task: "task", |reader, id: TaskId| read_task(reader.rows(), &reader.tenant(), id);
    TranscriptRow: "transcript of", |reader, id: RecordingId| TranscriptRow::read(reader.rows(), id);
}

impl Reader {
    /// Applies a row's rule and mask.
    pub(super) fn admit_at<R: Stored>(&self, key: &[u8], mut row: R) -> Option<R> {
        let is_visible = match R::RULE {
            Rule::If(holds) => holds(self, &row),
            Rule::Parent | Rule::Client if self.scope.is_everything() => true,
            rule @ (Rule::Parent | Rule::Client) => {
                let (site, rows) = (&*self.site().ok()?, self.rows());
                let at = Context { site, rows, key };
                match rule {
                    Rule::Parent => self.sees_parent(R::TABLE.parent_of(&at, &row)?),
                    _ => R::TABLE.client_of(&at, &row)? == *self.scope.client()?,
                }
            }
        };
        row.mask(&self.mask);
        is_visible.then_some(row)
    }

    /// The same for a row that contains its key.
    pub(super) fn admit<R: Stored>(&self, row: R) -> Option<R> {
        self.admit_at(&R::TABLE.key_of(&row)?, row)
    }

    fn sees_parent(&self, (table, key): tables::RowRef) -> bool {
        match table {
            Table::Conversation => {
                let id = key.try_into().map(u64::from_be_bytes).map(InteractionId);
                id.is_ok_and(|id| self.row::<ConversationRow>(id).is_some())
            }
            Table::ClosedConversation => self.at::<ConversationRow>(&key).is_some(),
            Table::Customer => self.at::<Customer>(&key).is_some(),
            Table::Recording => self.at::<RecordingRow>(&key).is_some(),
            _ => false,
        }
    }
}

fn mask_message(row: &mut Message, mask: &Mask) {
    if !mask.is_open() {
        row.error = row.error.as_deref().map(mask_addresses);
    }
}

/// Names cannot be told from other words, so a role that sees no names sees no text.
fn mask_transcript(row: &mut TranscriptRow, mask: &Mask) {
    if mask.hides_names() || mask.hides_content() {
        row.utterances
            .iter_mut()
            .for_each(|one| HIDDEN.clone_into(&mut one.text));
    } else if !mask.is_open() {
        mask_digits(&mut row.utterances, DIGITS_MIN);
    }
}

/// Masks the e-mail addresses that a server's error quotes, which may include a forwarding target.
fn mask_addresses(error: &str) -> String {
    let mask = |word: &str| match word.rsplit_once('@') {
        Some((_, domain)) => format!("{HIDDEN}@{domain}"),
        None => word.to_owned(),
    };
    error.split_inclusive([' ', '<']).map(mask).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bounce_reveals_no_address() {
        assert_eq!(
            mask_addresses("550 <Lee@a.example>: 李@b.example is unknown"),
            format!("550 <{HIDDEN}@a.example>: {HIDDEN}@b.example is unknown")
        );
    }
}

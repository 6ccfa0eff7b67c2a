//! Visibility rules, one per row type. A [`Reader`] cannot read a type that has no rule here.

use serde::Serialize;
use serde::de::DeserializeOwned;
use strowger_model::acd::abandoned::AbandonedCallerRow;
use strowger_model::acd::agent::AgentRow;
use strowger_model::acd::outage::OutageRow;
use strowger_model::acd::shift::ShiftRow;
use strowger_model::call::CallRow;
use strowger_model::call::cdr::{CdrRow, read_cdr};
use strowger_model::conversation::{AttachmentRow, ConversationRow, Message, MessageContent, MessageId, read};
use strowger_model::crm::case::read_case;
use strowger_model::crm::{Case, Customer, Interaction, Record};
use strowger_model::ids::{AttachmentId, CallId, CaseId, InteractionId, RecordingId, ReviewId, TaskId};
use strowger_model::number::DIGITS_MIN;
use strowger_model::outbound::campaign::CampaignRow;
use strowger_model::outbound::list::LeadList;
use strowger_model::outbound::task::{OptOut, Task, read_task};
use strowger_model::ports::Table;
use strowger_model::quality::score::ScoreRow;
use strowger_model::quality::store::read_review;
use strowger_model::quality::{Contact, ReviewRow};
use strowger_model::recording::RecordingRow;
use strowger_model::security::access::{Role, TokenRow};
use strowger_model::security::user::UserRow;
use strowger_model::targets::TargetRow;
use strowger_model::targets::canary::CanaryRow;
use strowger_model::training::TrainingRow;
use strowger_model::transcript::TranscriptRow;
use strowger_model::transcript::phrase_match::mask_digits;
use strowger_model::transcript::summary::SummaryRow;
use strowger_platform::masking::{HIDDEN, Mask};
use strowger_state::State;
use strowger_state::table::StateRow;
use strowger_state::tables::{self, Context, Declaration, acd, calls, conversations, crm};

use super::Reader;
use super::security::can_manage;
use crate::security::access_scope::ScopedResource;
use crate::security::principal::Principal;

pub trait MemoryRow: StateRow + Clone {
    fn is_visible(&self, principal: &Principal, state: &State) -> bool;
}

pub trait DiskRow: Serialize + DeserializeOwned + 'static {
    const TABLE: &'static Declaration<Self>;
    const RULE: VisibilityRule<Self>;

    /// Masks data that the response filter does not cover, since that filter only recognises phone numbers.
    fn mask(&mut self, _: &Mask) {}
}

/// A row on disk with a public id.
pub trait IdentifiedRow: DiskRow {
    type Id;
    /// Its name in a 404.
    const NOUN: &'static str;

    fn load(reader: &Reader, id: Self::Id) -> Option<Self>;
}

/// Which scoped principals see a row on disk.
pub enum VisibilityRule<R> {
    /// Principals who can see its declared parent.
    Parent,
    /// The staff of its declared client.
    Client,
    /// Principals for whom the predicate is true.
    If(fn(&Reader, &R) -> bool),
}

macro_rules! memory_rules {
    ($($type:ty: |$row:ident, $principal:ident, $state:pat_param| $rule:expr;)+) => {$(
        impl MemoryRow for $type {
            fn is_visible(&self, $principal: &Principal, $state: &State) -> bool {
                let $row = self;
                $rule
            }
        }
    )+};
}

macro_rules! disk_rules {
    ($($type:ty: $table:expr, $rule:expr $(, $mask:ident)?;)+) => {$(
        impl DiskRow for $type {
            const TABLE: &'static Declaration<Self> = &$table;
            const RULE: VisibilityRule<Self> = $rule;
            $(fn mask(&mut self, mask: &Mask) {
                $mask(self, mask);
            })?
        }
    )+};
}

macro_rules! identified {
    ($($type:ty: $noun:literal, |$reader:ident, $id:ident: $id_type:ty| $load:expr;)+) => {$(
        impl IdentifiedRow for $type {
            type Id = $id_type;
            const NOUN: &'static str = $noun;

            fn load($reader: &Reader, $id: $id_type) -> Option<Self> {
                $load
            }
        }
    )+};
}

memory_rules! {
    AgentRow: |row, viewer, state| viewer.scope.can_view(state, ScopedResource::Agent(row.id.as_str()));
    CallRow: |row, viewer, state| viewer.scope.is_unrestricted() || viewer.scope.has_call(state, row);
    CampaignRow: |row, viewer, state|
        state.site(&row.tenant).is_some_and(|site| viewer.scope.can_view_campaign(site, &row.name));
    CanaryRow: |_row, viewer, _| viewer.scope.is_unrestricted();
    ConversationRow: |row, viewer, _| viewer.scope.can_view_conversation(row);
    LeadList: |row, viewer, state| state.site(&row.tenant).is_some_and(|site| viewer.scope.can_view_list(site, row));
    OutageRow: |row, viewer, _| viewer.scope.can_view_outage(row);
    TargetRow: |row, viewer, state| viewer.scope.can_view_target_check(state, row);
    TokenRow: |row, viewer, _| matches!(viewer.role, Role::Admin | Role::Auditor)
        || viewer.scope.is_client_admin() && viewer.scope.client() == row.spec.client.as_ref();
    AbandonedCallerRow: |row, viewer, _| viewer.scope.can_view_abandoned(row);
    UserRow: |row, viewer, state| viewer.role == Role::Auditor || can_manage(state, viewer, &row.access);
}

disk_rules! {
    // An upload has no conversation until it is sent.
    AttachmentRow: conversations::ATTACHMENT,
        VisibilityRule::If(|viewer, row| row.conversation.is_none_or(|id| viewer.row::<ConversationRow>(id).is_some()));
    Case: crm::CASE, VisibilityRule::If(|viewer, row| viewer.case_scope().can_view(row));
    CdrRow: calls::CDR, VisibilityRule::If(|viewer, row| viewer.scope.can_view_cdr(row));
    MessageContent: conversations::CONVERSATION_DRAFT, VisibilityRule::Parent;
    ConversationRow: conversations::CLOSED_CONVERSATION,
        VisibilityRule::If(Reader::reads_conversation);
    Customer: crm::CUSTOMER, VisibilityRule::If(|viewer, row| viewer.can_view(ScopedResource::Customer(row.profile.id.as_str())));
    Interaction: crm::INTERACTION, VisibilityRule::Parent;
    Message: conversations::CONVERSATION_MESSAGE, VisibilityRule::Parent, mask_message;
    OptOut: acd::OPT_OUT, VisibilityRule::Client;
    Record: crm::RECORD,
        VisibilityRule::If(|viewer, row| row.content.customer.iter().all(|id| viewer.can_view(ScopedResource::Customer(id.as_str()))));
    RecordingRow: calls::RECORDING, VisibilityRule::If(|viewer, row| viewer.scope.can_view_recording(row));
    ReviewRow: calls::REVIEW, VisibilityRule::If(|viewer, row| viewer.can_view_review(row));
    ScoreRow: calls::QUALITY_SCORE, VisibilityRule::If(|viewer, row| viewer.scope.can_view_score(viewer.rows(), row));
    ShiftRow: acd::SHIFT, VisibilityRule::If(|viewer, row| viewer.can_view(ScopedResource::Agent(row.agent.as_str())));
    // Agents cannot read transcripts, so this follows the CDR rather than the recording.
    SummaryRow: calls::SUMMARY, VisibilityRule::If(|viewer, row| match row.contact {
        Contact::Call(id) => viewer.row::<CdrRow>(id).is_some(),
        Contact::Conversation(id) => viewer.row::<ConversationRow>(id).is_some(),
        Contact::Training(_) => false,
    }), mask_summary;
    Task: acd::TASK, VisibilityRule::If(|viewer, row| viewer.site().is_ok_and(|site| viewer.scope.can_view_task(&site, row)));
    TrainingRow: calls::TRAINING, VisibilityRule::If(|viewer, row| viewer.scope.can_view_training(row.call, &row.training));
    TranscriptRow: calls::TRANSCRIPT, VisibilityRule::Parent, mask_transcript;
}

identified! {
    AttachmentRow: "attachment", |reader, id: AttachmentId| read::attachment(reader.rows(), id);
    Case: "case", |reader, id: CaseId| read_case(reader.rows(), &reader.tenant(), id);
    CdrRow: "CDR", |reader, id: CallId| read_cdr(reader.rows(), id);
    ConversationRow: "interaction", |reader, id: InteractionId| read::conversation(reader.rows(), id);
    Message: "message", |reader, id: MessageId| read::message(reader.rows(), id);
    RecordingRow: "recording", |reader, id: RecordingId| reader.context.recordings().row(id);
    ReviewRow: "review", |reader, id: ReviewId| read_review(reader.rows(), id);
    Task: "task", |reader, id: TaskId| read_task(reader.rows(), &reader.tenant(), id);
    TranscriptRow: "transcript of", |reader, id: RecordingId| TranscriptRow::read(reader.rows(), id);
}

impl Reader {
    /// Returns the row, masked, if its visibility rule allows the principal to see it.
    pub(super) fn admit_at<R: DiskRow>(&self, key: &[u8], mut row: R) -> Option<R> {
        let is_visible = match R::RULE {
            VisibilityRule::If(predicate) => predicate(self, &row),
            VisibilityRule::Parent | VisibilityRule::Client if self.scope.is_unrestricted() => true,
            rule @ (VisibilityRule::Parent | VisibilityRule::Client) => {
                let (site, rows) = (&*self.site().ok()?, self.rows());
                let context = Context { site, rows, key };
                match rule {
                    VisibilityRule::Parent => self.can_view_parent(R::TABLE.parent_of(&context, &row)?),
                    _ => R::TABLE.client_of(&context, &row)? == *self.scope.client()?,
                }
            }
        };
        row.mask(&self.mask);
        is_visible.then_some(row)
    }

    /// Like `admit_at`, for a row that contains its own key.
    pub(super) fn admit<R: DiskRow>(&self, row: R) -> Option<R> {
        self.admit_at(&R::TABLE.key_of(&row)?, row)
    }

    fn can_view_parent(&self, (table, key): tables::RowRef) -> bool {
        match table {
            Table::Conversation => {
                let id = key.try_into().map(u64::from_be_bytes).map(InteractionId);
                id.is_ok_and(|id| self.row::<ConversationRow>(id).is_some())
            }
            Table::ClosedConversation => self.row_by_key::<ConversationRow>(&key).is_some(),
            Table::Customer => self.row_by_key::<Customer>(&key).is_some(),
            Table::Recording => self.row_by_key::<RecordingRow>(&key).is_some(),
            _ => false,
        }
    }
}

fn mask_message(row: &mut Message, mask: &Mask) {
    if !mask.shows_numbers() {
        row.error = row.error.as_deref().map(mask_addresses);
        let envelope = &mut *row.content.envelope;
        let failed = row.undelivered.iter_mut().flat_map(|recipient| [&mut recipient.address, &mut recipient.error]);
        for text in failed.chain(&mut envelope.to).chain(&mut envelope.cc).chain([&mut envelope.from]) {
            *text = mask_addresses(text);
        }
        // Mail clients use the address as a display name.
        envelope.from_name = mask_addresses(&envelope.from_name);
    }
}

/// Names cannot be distinguished from other words, so a role with masked names sees no text.
fn mask_transcript(row: &mut TranscriptRow, mask: &Mask) {
    if mask.redacts_names() || mask.redacts_content() {
        row.utterances.iter_mut().for_each(|utterance| HIDDEN.clone_into(&mut utterance.text));
    } else if !mask.shows_numbers() {
        mask_digits(&mut row.utterances, DIGITS_MIN);
    }
}

fn mask_summary(row: &mut SummaryRow, mask: &Mask) {
    if mask.redacts_names() || mask.redacts_content() {
        let quotes = row.drafts.values_mut().flatten().map(|rating| &mut rating.quote);
        quotes.chain([&mut row.text]).filter(|text| !text.is_empty()).for_each(|text| HIDDEN.clone_into(text));
    }
}

/// Masks the e-mail addresses that a server's error quotes, which may include a forwarding target.
pub(super) fn mask_addresses(error: &str) -> String {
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
    fn bounce_errors_mask_addresses() {
        assert_eq!(
            mask_addresses("550 <Lee@a.example>: 李@b.example is unknown"),
            format!("550 <{HIDDEN}@a.example>: {HIDDEN}@b.example is unknown")
        );
    }
}

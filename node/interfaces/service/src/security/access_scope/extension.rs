//! The scope of a portal user: one extension, excluding the calls and voicemail of its other owners.

use std::sync::Arc;

use strowger_model::call::{CallRow, DesiredLegState, LegRole, LegRow};
use strowger_model::ids::Extension;
use strowger_model::security::access::TokenRow;
use strowger_model::security::ownership::{NameKind, OwnershipHistory};
use strowger_model::voicemail::mailbox::VoicemailRow;
use strowger_state::State;

use super::{AccessScope, history};

/// An extension, limited to the period in which the user has held it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExtensionScope {
    pub number: Extension,
    /// Rows with lower ids belong to a previous owner.
    since: u64,
    ownership_history: Arc<OwnershipHistory>,
}

impl ExtensionScope {
    pub(super) fn new(state: &State, number: &Extension, token: &TokenRow) -> Self {
        let ownership_history = state.ownership_history(&token.spec.tenant);
        let since = ownership_history.first_visible_id(number, history::issue_id(state, token));
        Self { number: number.clone(), since: since.unwrap_or(0), ownership_history }
    }

    /// True if the user held the extension when the row with this id was created.
    pub fn held_at(&self, id: u64) -> bool {
        let (kind, name) = (NameKind::Extension, self.number.as_str());
        id >= self.since
            && self.ownership_history.is_same_generation(kind, name, id)
            && self
                .ownership_history
                .period_at(kind, name, id)
                .is_none_or(|period| !period.ownership.has_kind(NameKind::Agent))
    }

    /// The user's active legs in a call. Queue and campaign calls of an agent who hot-desks at this extension are
    /// excluded.
    pub fn legs<'c>(&self, call: &'c CallRow) -> impl Iterator<Item = &'c LegRow> {
        let is_campaign_call = call.task.is_some() && call.from.extension.as_ref() == Some(&self.number);
        call.legs.iter().filter(move |leg| {
            let extension = match &leg.role {
                LegRole::Caller => call.from.extension.as_ref(),
                LegRole::Extension(extension) => Some(extension),
                LegRole::Agent(_) | LegRole::Trunk(..) | LegRole::Supervisor(_) => None,
            };
            !is_campaign_call
                && extension == Some(&self.number)
                && leg.is_live()
                && !matches!(leg.desired, DesiredLegState::End(_))
                && self.held_at(leg.id.0)
        })
    }
}

impl AccessScope {
    /// The extension of a portal user.
    pub fn extension(&self) -> Option<&ExtensionScope> {
        match self {
            Self::Extension(scope) => Some(scope),
            Self::Everything | Self::Queues(..) | Self::Client(_) | Self::Agent(..) => None,
        }
    }

    /// True for voicemail in a portal user's mailbox that belongs to another owner of the extension.
    pub fn is_voicemail_hidden(&self, row: &VoicemailRow) -> bool {
        self.extension().is_some_and(|scope| row.mailbox.as_str() == scope.number.as_str() && !scope.held_at(row.id.0))
    }
}

//! Voicemail. An extension's mailbox is accessible to its agent or user and to administrators, a queue's to its
//! supervisors, and a shared mailbox also to its members.

use axum::Json;
use strowger_api as api;
use strowger_model::ids::{MailboxName, RecordingId};
use strowger_model::security::access::Role;
use strowger_model::site::{MailboxOwner, MailboxSpec};
use strowger_model::voicemail::mailbox::{GreetingKind, VoicemailRow};
use strowger_state::State;

use super::Reader;
use crate::error::ApiError;
use crate::name_lookup::JsonResult;
use crate::security::access_scope::{ANONYMOUS, AccessScope, ScopedResource};
use crate::security::principal::Principal;
use crate::tenant;
use crate::view::recording::has_lost_audio;

impl Reader {
    pub fn mailboxes(&self) -> Vec<api::Mailbox> {
        let (_, lost) = self.context.facade.lost_audio();
        let state = self.state();
        let Some(tenant) = tenant(&state) else {
            return Vec::new();
        };
        let site = state.site(&tenant);
        let mailboxes = site.into_iter().flat_map(|site| &site.mailboxes.all);
        let mailboxes = mailboxes.filter(|(_, spec)| may_access(&state, self, spec));
        let rendered = mailboxes.map(|(name, spec)| {
            let key = (tenant.clone(), name.clone());
            let messages = || state.voicemails_in(&key).filter(|row| !self.scope.is_voicemail_hidden(row));
            let without_audio = messages().filter(|row| has_lost_audio(row, &lost));
            let count = |messages: usize| u64::try_from(messages).unwrap_or(u64::MAX);
            let owner_kind = match &spec.owner {
                MailboxOwner::Extension(_) => "extension",
                MailboxOwner::Queue(_) => "queue",
            };
            let greeting = |kind| {
                state
                    .personal_greeting(&key, kind)
                    .filter(|row| !self.scope.is_voicemail_hidden(row))
                    .map(|row| row.id.to_string())
            };
            api::Mailbox {
                name: name.to_string(),
                owner_kind: owner_kind.to_owned(),
                new: count(messages().filter(|row| row.played_at.is_none()).count()),
                played: count(messages().filter(|row| row.played_at.is_some()).count()),
                lost: count(without_audio.count()),
                greeting: greeting(GreetingKind::Unavailable),
                busy_greeting: greeting(GreetingKind::Busy),
                temporary_greeting: greeting(GreetingKind::Temporary),
                pin_changed: state.changed_voicemail_pin(&key).is_some(),
            }
        });
        rendered.collect()
    }

    pub fn mailbox(&self, name: String) -> JsonResult<Vec<api::VoicemailMessage>> {
        let (_, lost) = self.context.facade.lost_audio();
        let state = self.state();
        let key = tenant(&state).map(|tenant| (tenant, MailboxName::from(name.as_str())));
        let key = key.filter(|key| {
            let spec = state.mailbox_spec(key);
            spec.is_some_and(|spec| may_access(&state, self, spec))
        });
        let Some(key) = key else {
            let site = tenant(&state).and_then(|tenant| state.site(&tenant));
            let mailboxes = site.into_iter().flat_map(|site| &site.mailboxes.all);
            let accessible = mailboxes.filter(|(_, spec)| may_access(&state, self, spec));
            let names: Vec<&str> = accessible.map(|(name, _)| name.as_str()).collect();
            return Err(ApiError::unknown_name("mailbox", &name, names.into_iter()));
        };
        let messages = state.voicemails_in(&key).filter(|row| !self.scope.is_voicemail_hidden(row));
        let messages = messages.map(|row| {
            let mut message = render_message(row, has_lost_audio(row, &lost));
            if row.from.hidden && self.scope.redacts_withheld() {
                ANONYMOUS.clone_into(&mut message.from);
            }
            message.customer.take_if(|_| self.role == Role::User);
            message
        });
        Ok(Json(messages.collect()))
    }

    /// Finds a message or greeting that the principal may play.
    pub fn find_voicemail(&self, id: &str) -> Result<VoicemailRow, ApiError> {
        let message: Option<RecordingId> = id.parse().ok();
        let state = self.state();
        let row = message.and_then(|message| state.voicemail_or_greeting(message));
        let row = row.filter(|row| {
            let spec = state.mailbox_spec(&(row.tenant.clone(), row.mailbox.clone()));
            !self.scope.is_voicemail_hidden(row) && spec.is_some_and(|spec| may_access(&state, self, spec))
        });
        row.cloned().ok_or_else(|| ApiError::not_found(format!("voicemail {id}")))
    }
}

/// True if the principal has access as the mailbox's owner or as a member.
fn may_access(state: &State, principal: &Principal, spec: &MailboxSpec) -> bool {
    let mut members = spec.members.iter().cloned().map(MailboxOwner::Extension);
    acts_for(state, principal, &spec.owner) || members.any(|member| acts_for(state, principal, &member))
}

/// True if the principal may play the messages of this extension or queue.
fn acts_for(state: &State, principal: &Principal, owner: &MailboxOwner) -> bool {
    match owner {
        _ if principal.role == Role::Admin => true,
        MailboxOwner::Queue(queue) => principal.scope.can_view(state, ScopedResource::Queue(queue.as_str())),
        MailboxOwner::Extension(extension) => {
            matches!(principal.scope, AccessScope::Agent(..) | AccessScope::Extension(_))
                && principal.scope.can_view(state, ScopedResource::Extension(extension.as_str()))
        }
    }
}

fn render_message(row: &VoicemailRow, lost: bool) -> api::VoicemailMessage {
    api::VoicemailMessage {
        id: row.id.into(),
        mailbox: row.mailbox.to_string(),
        from: row.from.number.clone(),
        to: row.to.clone(),
        customer: row.customer.as_ref().map(Into::into),
        call: row.call.into(),
        left_at: row.left_at.into(),
        length_ms: row.length_ms(),
        played_at: row.played_at.map(Into::into),
        lost,
        kept: row.is_kept,
    }
}

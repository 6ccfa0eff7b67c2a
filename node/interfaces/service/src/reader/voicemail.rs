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
use crate::named::JsonResult;
use crate::security::access_scope::{ANONYMOUS, AccessScope, ScopedResource};
use crate::security::principal::Principal;
use crate::tenant;
use crate::view::recording::has_lost_audio;

impl Reader {
    pub fn mailboxes(&self) -> Vec<api::Mailbox> {
        let (_, lost) = self.context.gauges.lost_audio();
        let state = self.state();
        let Some(tenant) = tenant(&state) else {
            return Vec::new();
        };
        let site = state.site(&tenant);
        let all = site.into_iter().flat_map(|site| &site.mailboxes.all);
        let all = all.filter(|(_, spec)| may_hear(&state, self, spec));
        let shown = all.map(|(name, spec)| {
            let key = (tenant.clone(), name.clone());
            let messages = || state.voicemails_in(&key).filter(|row| !self.scope.hides_voicemail(row));
            let silent = messages().filter(|row| has_lost_audio(row, &lost));
            let count = |messages: usize| u64::try_from(messages).unwrap_or(u64::MAX);
            let of = match &spec.owner {
                MailboxOwner::Extension(_) => "extension",
                MailboxOwner::Queue(_) => "queue",
            };
            let greeting = |kind| {
                state
                    .personal_greeting(&key, kind)
                    .filter(|row| !self.scope.hides_voicemail(row))
                    .map(|row| row.id.to_string())
            };
            api::Mailbox {
                name: name.to_string(),
                of: of.to_owned(),
                new: count(messages().filter(|row| row.heard_at.is_none()).count()),
                heard: count(messages().filter(|row| row.heard_at.is_some()).count()),
                lost: count(silent.count()),
                greeting: greeting(GreetingKind::Unavailable),
                busy_greeting: greeting(GreetingKind::Busy),
                temporary_greeting: greeting(GreetingKind::Temporary),
                pin_changed: state.changed_voicemail_pin(&key).is_some(),
            }
        });
        shown.collect()
    }

    pub fn mailbox(&self, name: String) -> JsonResult<Vec<api::VoicemailMessage>> {
        let (_, lost) = self.context.gauges.lost_audio();
        let state = self.state();
        let key = tenant(&state).map(|tenant| (tenant, MailboxName::from(name.as_str())));
        let key = key.filter(|key| {
            let spec = state.mailbox_spec(key);
            spec.is_some_and(|spec| may_hear(&state, self, spec))
        });
        let Some(key) = key else {
            let site = tenant(&state).and_then(|tenant| state.site(&tenant));
            let all = site.into_iter().flat_map(|site| &site.mailboxes.all);
            let own = all.filter(|(_, spec)| may_hear(&state, self, spec));
            let own: Vec<&str> = own.map(|(name, _)| name.as_str()).collect();
            return Err(ApiError::unknown_name("mailbox", &name, own.into_iter()));
        };
        let all = state.voicemails_in(&key).filter(|row| !self.scope.hides_voicemail(row));
        let all = all.map(|row| {
            let mut message = shown(row, has_lost_audio(row, &lost));
            if row.from.hidden && self.scope.hides_withheld() {
                ANONYMOUS.clone_into(&mut message.from);
            }
            message.customer.take_if(|_| self.role == Role::User);
            message
        });
        Ok(Json(all.collect()))
    }

    /// Finds a message or greeting that the principal may play.
    pub fn find_voicemail(&self, id: &str) -> Result<VoicemailRow, ApiError> {
        let message: Option<RecordingId> = id.parse().ok();
        let state = self.state();
        let row = message.and_then(|message| state.voicemail_or_greeting(message));
        let row = row.filter(|row| {
            let spec = state.mailbox_spec(&(row.tenant.clone(), row.mailbox.clone()));
            !self.scope.hides_voicemail(row) && spec.is_some_and(|spec| may_hear(&state, self, spec))
        });
        row.cloned().ok_or_else(|| ApiError::not_found(format!("voicemail {id}")))
    }
}

/// True if the principal has access as the mailbox's owner or as a member.
fn may_hear(state: &State, bearer: &Principal, spec: &MailboxSpec) -> bool {
    let mut members = spec.members.iter().cloned().map(MailboxOwner::Extension);
    acts_for(state, bearer, &spec.owner) || members.any(|member| acts_for(state, bearer, &member))
}

/// True if the principal may play the messages of this extension or queue.
fn acts_for(state: &State, bearer: &Principal, owner: &MailboxOwner) -> bool {
    match owner {
        _ if bearer.role == Role::Admin => true,
        MailboxOwner::Queue(queue) => bearer.scope.sees(state, ScopedResource::Queue(queue.as_str())),
        MailboxOwner::Extension(extension) => {
            matches!(bearer.scope, AccessScope::Agent(..) | AccessScope::Extension(_))
                && bearer.scope.sees(state, ScopedResource::Extension(extension.as_str()))
        }
    }
}

fn shown(row: &VoicemailRow, lost: bool) -> api::VoicemailMessage {
    api::VoicemailMessage {
        id: row.id.into(),
        mailbox: row.mailbox.to_string(),
        from: row.from.number.clone(),
        to: row.to.clone(),
        customer: row.customer.as_ref().map(Into::into),
        call: row.call.into(),
        left_at: row.left_at.into(),
        length_ms: row.length_ms(),
        heard_at: row.heard_at.map(Into::into),
        lost,
        kept: row.is_kept,
    }
}

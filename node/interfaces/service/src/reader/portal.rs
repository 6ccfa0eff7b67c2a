//! The user portal: its state, and the checks that are specific to the role `user`.

use strowger_api as api;
use strowger_model::ids::CallId;
use strowger_model::pbx::forwarding::{ForwardWhen, ForwardingRow};
use strowger_model::security::access::TokenSpec;
use strowger_model::security::user::UserRow;
use strowger_platform::operator_error::code;

use super::Reader;
use crate::error::ApiError;
use crate::view::desktop::portal::live_call;

impl Reader {
    /// The state of the principal's extension.
    pub fn portal(&self) -> Result<api::Portal, ApiError> {
        let extension = self.scope.extension().ok_or_else(|| {
            let next = "create a login with `strowger user add NAME --extension NUMBER`";
            ApiError::bad_request("the portal requires the role user", next)
        })?;
        let (site, mailboxes) = (self.site()?, self.mailboxes());
        let key = (site.tenant.clone(), extension.number.clone());
        let name = site.extensions.get(&key.1).and_then(|spec| spec.name.as_ref());
        let unset = ForwardingRow::new(key.0.clone(), key.1.clone());
        let state = self.state();
        let forwarding = state.forwarding.get(&key).unwrap_or(&unset);
        let forwards = ForwardWhen::ALL
            .into_iter()
            .filter_map(|when| Some((when.as_str().to_owned(), forwarding.target_for(when)?.to_owned())));
        let calls = state.calls_at(&key).filter_map(|call| live_call(&state, &site, extension, call));
        Ok(api::Portal {
            extension: extension.number.to_string(),
            name: name.unwrap_or(&self.name).clone(),
            timezone: site.timezone.clone(),
            reachable: state.is_reachable(&key),
            do_not_disturb: forwarding.do_not_disturb,
            forwards: forwards.collect(),
            no_answer_ms: forwarding.no_answer_ms,
            follow_me: crate::view::pbx::follow_me(&forwarding.follow_me),
            mailboxes,
            calls: calls.collect(),
        })
    }

    /// Refuses a portal user who would control another party's leg.
    pub fn permit_leg(&self, action: &api::Action) -> Result<(), ApiError> {
        let (Some(extension), api::Action::CallLeg { call, leg, .. }) = (self.scope.extension(), action) else {
            return Ok(());
        };
        let state = self.state();
        let row = call.parse().ok().and_then(|id: CallId| state.calls.get(&id));
        if row.is_some_and(|row| extension.legs(row).any(|own_leg| own_leg.id.to_string() == *leg)) {
            return Ok(());
        }
        Err(self.forbid(&format!("has no access to {leg:.80}")))
    }

    /// Checks that the extension of a new user or token can have a portal login.
    pub(super) fn check_portal_extension(&self, access: &TokenSpec) -> Result<(), ApiError> {
        let Some(number) = &access.extension else {
            return Ok(());
        };
        self.require_level(3, "the role user")?;
        let site = self.site()?;
        if !site.extensions.contains_key(number) {
            return Err(ApiError::not_found(format!("extension {:.80}", number.as_str())));
        }
        let mut agents = site.agents.iter();
        match agents.find(|(_, spec)| spec.extension.as_ref() == Some(number)) {
            Some((agent, _)) => Err(ApiError::new(
                code::REFUSED,
                format!("extension {number} belongs to agent {agent}"),
                "use the role agent, with --agent",
            )),
            None => Ok(()),
        }
    }

    /// Refuses a second user for an extension. Returns a warning if the extension had a previous owner.
    pub fn check_extension_reuse(&self, access: &TokenSpec) -> Result<Option<String>, ApiError> {
        let Some(number) = &access.extension else {
            return Ok(None);
        };
        let state = self.state();
        if let Some(name) = state.extension_user(&access.tenant, number).map(UserRow::name) {
            let what = format!("extension {number} is already assigned to user {name}");
            return Err(ApiError::new(code::REFUSED, what, "remove that user first, or choose another extension"));
        }
        Ok(state.ownership_history(&access.tenant).first_visible_id(number, u64::MAX).map(|_| {
            format!(
                "extension {number} had a previous owner: its forwarding, greetings and any voicemail PIN set by phone are \
                 cleared. Earlier calls and voicemail are hidden from the new user; review the \
                 voicemail with `strowger voicemail show {number}`"
            )
        }))
    }
}

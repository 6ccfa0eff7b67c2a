//! Authorises the options of originated calls, redirects and DTMF.

use strowger_api::{Action, NewCall};
use strowger_dialplan::directory::{external_numbers, is_own_number, to_e164};
use strowger_dialplan::numbering::e164;
use strowger_model::call::Caller;
use strowger_model::call::control::{DialOptions, DtmfSequence};
use strowger_model::ids::Extension;
use strowger_model::limits::EXTENSION_RING_MS;
use strowger_model::number::E164;
use strowger_model::site::{CallerId, Site, Target};

use super::Reader;
use crate::error::ApiError;
use crate::security::access_scope::{AccessScope, RingPurpose};
use crate::security::principal::Principal;

impl Reader {
    /// Validates the caller ID, order and timeout of a new call.
    pub fn dial_options(&self, request: &NewCall) -> Result<DialOptions, ApiError> {
        if request.caller_id.is_none() && request.timeout_ms.is_none() && !request.customer_first {
            return Ok(DialOptions::default());
        }
        self.require_level(3, "a call with caller_id, customer_first or timeout_ms")?;
        let (site, from) = (self.site()?, Extension::from(request.from.as_str()));
        if !site.extensions.contains_key(&from) && !self.scope.is_unrestricted() {
            return Err(self.forbid(&format!("has no access to {:.80}", request.from)));
        }
        if let Some(ms) = request.timeout_ms.filter(|ms| !(1..=EXTENSION_RING_MS).contains(ms)) {
            return Err(ApiError::bad_request(
                format!("invalid timeout_ms {ms}"),
                &format!("use 1 to {EXTENSION_RING_MS}"),
            ));
        }
        let caller_id = request.caller_id.as_ref().map(|text| {
            self.permitted_caller_id(&site, &from, text).ok_or_else(|| {
                ApiError::bad_request(
                    format!("cannot present the caller ID {text:.40}"),
                    "use one of the site's public numbers within the token's scope",
                )
            })
        });
        Ok(DialOptions {
            caller_id: caller_id.transpose()?,
            customer_first: request.customer_first,
            timeout_ms: request.timeout_ms,
        })
    }

    /// Refuses a phone that the principal may not ring.
    pub fn permit_phone(&self, extension: &str, purpose: RingPurpose) -> Result<(), ApiError> {
        self.context.permit_phone(self, extension, purpose)
    }

    /// Encrypts the digits, once all nodes can read them that way.
    pub fn seal_dtmf(&self, sequence: DtmfSequence) -> DtmfSequence {
        if self.has_level(4) { sequence.seal(|digits| self.context.vault.seal_dtmf(digits)) } else { sequence }
    }

    /// Applies the extra checks that a redirect, whisper or DTMF command needs in addition to the token's grants.
    pub fn permit_call_control(&self, action: &Action) -> Result<(), ApiError> {
        match action {
            // Injected digits could enter PINs and feature codes on another party's behalf.
            Action::CallDtmf { receive: true, .. } if !self.scope.is_unrestricted() => {
                Err(self.forbid("may not send DTMF with `receive`"))
            }
            Action::CallDtmf { .. } => self.require_level(3, "sending DTMF"),
            Action::CallMonitor { whisper_to: Some(_), .. } => self.require_level(3, "whispering to a named leg"),
            Action::CallRedirect { .. } => self.require_level(3, "redirecting a call"),
            _ => Ok(()),
        }
    }
}

impl Principal {
    /// The number in `text`, if this principal may present it on a call of `from`.
    pub fn permitted_caller_id(&self, site: &Site, from: &Extension, text: &str) -> Option<E164> {
        // A short internal number is not a valid caller ID, even though `to_e164` would prefix the area code.
        let number = e164(&site.numbering, text).and(to_e164(site, text))?;
        let is_same = |other: &str| to_e164(site, other) == Some(number);
        let is_default = site.extensions.contains_key(from)
            && external_numbers(site, &Caller::from_extension(from.clone())).contains(&number)
            || site.trunks.values().any(|trunk| matches!(&trunk.caller_id, CallerId::Fixed(fixed) if is_same(fixed)));
        let is_in_scope = |did: &str, target: &Target| match (&self.scope, target) {
            (AccessScope::Everything, _) => true,
            (AccessScope::Client(client), _) => site.client_of_number(did) == Some(&client.name),
            (_, Target::Extension(extension)) => extension == from,
            (AccessScope::Agent(agent, _), Target::Queue(queue)) => {
                site.agents.get(agent).is_some_and(|spec| spec.queues.contains(queue))
            }
            (scope, Target::Queue(queue)) => scope.has_queue(queue),
            (_, Target::Group(_) | Target::External(_) | Target::Script(_)) => false,
        };
        let is_permitted = is_default
            || self.scope.is_unrestricted() && is_own_number(site, number)
            || site.numbers.iter().any(|(did, spec)| is_in_scope(did, &spec.target) && is_same(did));
        is_permitted.then_some(number)
    }
}

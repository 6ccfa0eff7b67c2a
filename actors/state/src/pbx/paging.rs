//! The phones that a page or intercom call can reach.

use strowger_model::call::Cause;
use strowger_model::ids::{Extension, TenantKey};

use crate::State;

impl State {
    /// The members that a page from `by` would reach now.
    ///
    /// # Errors
    /// The caller may not page, or no member is available.
    pub fn page_members(&self, by: &TenantKey<Extension>, number: &str) -> Result<Vec<Extension>, Cause> {
        let spec = self.site(&by.0).and_then(|site| site.pages.get(number)).ok_or(Cause::UNKNOWN_NUMBER)?;
        let allows_any_caller = spec.callers.is_empty() && !self.has_static_contact(by);
        if !allows_any_caller && !spec.callers.contains(&by.1) {
            return Err(Cause::FORBIDDEN);
        }
        let members = spec.members.iter().filter(|member| self.auto_answer_refusal(by, member).is_none());
        let members: Vec<Extension> = members.cloned().collect();
        if members.is_empty() { Err(Cause::NO_ANSWER) } else { Ok(members) }
    }

    /// The cause with which an intercom call would be rejected now, if any. Static devices may not use the intercom,
    /// since anyone can reach the keypad of a door phone.
    pub fn intercom_rejection(&self, by: &TenantKey<Extension>, to: &Extension) -> Option<Cause> {
        if self.has_static_contact(by) { Some(Cause::FORBIDDEN) } else { self.auto_answer_refusal(by, to) }
    }

    fn auto_answer_refusal(&self, by: &TenantKey<Extension>, to: &Extension) -> Option<Cause> {
        let key = (by.0.clone(), to.clone());
        if !self.site(&by.0)?.extensions.contains_key(to) {
            Some(Cause::UNKNOWN_NUMBER)
        } else if key == *by || self.is_busy_or_dnd(&key, None) || self.has_other_call(&key, None) {
            Some(Cause::BUSY)
        } else {
            (!self.is_reachable(&key)).then_some(Cause::NOT_REGISTERED)
        }
    }
}

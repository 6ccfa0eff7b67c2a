//! Per-extension call forwarding and DND settings.
//!
//! Invariant: the extension was allowed to dial a forward target when it was set. The target is checked again on each
//! call.

use strowger_model::call::Caller;
use strowger_model::command::Rejection;
use strowger_model::ids::{Extension, TenantKey};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::pbx::dial_plan::{Destination, route};
use strowger_model::pbx::forwarding::{ForwardRequest, ForwardWhen, ForwardingRow};
use strowger_model::site::Site;

use crate::Engine;
use crate::cluster::nodes::RemovalMode;

impl Engine {
    pub(crate) fn set_forwards(
        &mut self,
        key: &TenantKey<Extension>,
        request: ForwardRequest,
    ) -> Result<(), Rejection> {
        let mut row = self.forwarding_of(key)?;
        let numbers = request.changes.iter().filter_map(|change| change.to.as_deref());
        for to in numbers {
            self.check_forward(key, to)?;
        }
        let max_ms = limits::NO_ANSWER_MS_MAX;
        if request.no_answer_ms.is_some_and(|ms| !(1_000..=max_ms).contains(&ms)) {
            let reason = format!("phones ring for 1 to {} s", max_ms / 1_000);
            return Err(Rejection::Conflict(reason));
        }
        row.apply(request);
        self.store_forwarding(row);
        Ok(())
    }

    pub(crate) fn set_do_not_disturb(&mut self, key: &TenantKey<Extension>, on: bool) -> Result<(), Rejection> {
        let mut row = self.forwarding_of(key)?;
        row.do_not_disturb = on;
        self.store_forwarding(row);
        Ok(())
    }

    pub(crate) fn forwarding_of(&self, key: &TenantKey<Extension>) -> Result<ForwardingRow, Rejection> {
        let site = self.site(&key.0);
        if !site.is_some_and(|site| site.extensions.contains_key(&key.1)) {
            return Err(Rejection::NotFound(format!("extension {}", key.1)));
        }
        let existing = self.state.forwarding.get(key).cloned();
        Ok(existing.unwrap_or_else(|| ForwardingRow::new(key.0.clone(), key.1.clone())))
    }

    fn check_forward(&self, key: &TenantKey<Extension>, to: &str) -> Result<(), Rejection> {
        let extension = &key.1;
        let from = Caller::from_extension(extension.clone());
        // Validated as if all hours were open, so that the result does not depend on the time of the change.
        let destination =
            self.site(&key.0).map(|site| self.or_direct_voicemail(site, &from, to, route(site, |_| true, &from, to)));
        let reason = match destination {
            _ if to.len() > limits::FORWARD_BYTES => "the number is too long".to_owned(),
            Some(Destination::Extension(target)) if target == *extension => {
                format!("extension {extension} cannot forward to itself")
            }
            Some(Destination::Emergency { .. } | Destination::Code(..)) => {
                format!("{to} is an emergency number or a feature code: calls cannot go there")
            }
            Some(Destination::Parking(_)) => {
                format!("{to} is a parking place: only people park calls")
            }
            Some(Destination::Room(_)) => {
                format!("{to} is a conference room: calls are not forwarded there")
            }
            None | Some(Destination::Refused(_)) => {
                format!("extension {extension} cannot call {to}")
            }
            Some(
                Destination::Extension(_)
                | Destination::Queue { .. }
                | Destination::Trunk { .. }
                | Destination::Group(_)
                | Destination::Script(_)
                | Destination::Closed(_),
            ) => return Ok(()),
        };
        Err(Rejection::Conflict(reason))
    }

    pub(crate) fn store_forwarding(&mut self, row: ForwardingRow) {
        let key = (row.tenant.clone(), row.extension.clone());
        let is_unchanged = match self.state.forwarding.get(&key) {
            Some(existing) => *existing == row,
            None => row.is_empty(),
        };
        if is_unchanged {
            return;
        }
        let to = |when| Value::from(row.target_for(when).map(str::to_owned));
        let fields = [
            ("always", to(ForwardWhen::Always)),
            ("busy", to(ForwardWhen::Busy)),
            ("no_answer", to(ForwardWhen::NoAnswer)),
            ("unreachable", to(ForwardWhen::Unreachable)),
            ("do_not_disturb", u64::from(row.do_not_disturb).into()),
        ];
        self.event("extension.forwarding", &row.extension, fields);
        let before = self.state.forwarding.get(&key).map(|existing| existing.follow_me.clone());
        if before.unwrap_or_default() != row.follow_me {
            let fields = [("enabled", Value::from(u64::from(row.follow_me.enabled)))];
            self.event("extension.follow_me", &row.extension, fields);
        }
        if row.is_empty() {
            self.state.forwarding.remove(&key);
        } else {
            self.state.forwarding.insert(row);
        }
    }

    /// Deletes the settings of extensions removed from the site, unless a rollback may restore them.
    pub(crate) fn reconcile_forwarding(&mut self, site: &Site, removal: RemovalMode) {
        if removal == RemovalMode::Purge {
            self.state.forwarding.remove_if(|key, _| key.0 == site.tenant && !site.extensions.contains_key(&key.1));
        }
    }
}

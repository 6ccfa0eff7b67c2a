//! Follow Me: its settings, its feature code, and ringing its numbers. The `no_answer` module handles calls that remain
//! unanswered.
//!
//! An extension in a Follow Me list rings only its own phones, so lists cannot form a loop.

use strowger_model::call::stage::Stage;
use strowger_model::call::{Caller, ForwardInfo, ForwardReason, LegRole};
use strowger_model::command::Rejection;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, TenantKey};
use strowger_model::limits;
use strowger_model::pbx::dial_plan::{Destination, route};
use strowger_model::pbx::follow_me::{FollowMeChange, FollowMeError, FollowMeRing};
use strowger_model::security::spending::Limit;

use crate::Engine;

impl Engine {
    pub(crate) fn set_follow_me(
        &mut self,
        key: &TenantKey<Extension>,
        change: FollowMeChange,
    ) -> Result<(), Rejection> {
        let mut row = self.forwarding_of(key)?;
        let next = row.follow_me.with_change(change).map_err(Rejection::FollowMe)?;
        let is_valid = |to: &str| {
            let from = Caller::from_extension(key.1.clone());
            let site = self.site(&key.0).filter(|_| to.len() <= limits::FORWARD_BYTES);
            let is_barred = |number: &str| {
                let limit = self.predict_limit(&key.0, &from, number);
                matches!(limit, Some((_, Limit::Numbers)))
            };
            // Validated as if all hours were open, so that the result does not depend on the time of the change.
            let destination = site.map(|site| route(site, |_| true, &from, to));
            matches!(&destination, Some(Destination::Extension(other)) if *other != key.1)
                || matches!(&destination, Some(Destination::Trunk { number, .. }) if !is_barred(number))
        };
        // A list that a site change has invalidated can still be turned off.
        if (next.enabled || next.numbers != row.follow_me.numbers)
            && let Some(to) = next.numbers.iter().find(|to| !is_valid(to))
        {
            let to = to.chars().take(limits::FORWARD_BYTES).collect();
            return Err(Rejection::FollowMe(FollowMeError::Number(to)));
        }
        row.follow_me = next;
        self.store_forwarding(row);
        Ok(())
    }

    /// Rings an extension with Follow Me. `None` if it is off or no number can be dialled; nothing rings then.
    pub(crate) fn start_follow_me(
        &mut self,
        id: CallId,
        key: &TenantKey<Extension>,
        via: Option<&ForwardInfo>,
    ) -> Option<()> {
        let settings = self.follow_me_of(key)?;
        let (now, phones) = (self.state.meta.now, self.extension_targets(key));
        // The delay only gives the extension's own phones a head start.
        let delay_ms = if phones.is_empty() { 0 } else { settings.delay_ms };
        let until = now.plus(delay_ms + settings.ring_ms);
        let ring = FollowMeRing {
            extension: key.1.clone(),
            via: via.cloned(),
            since: now,
            dial_at: (delay_ms > 0).then(|| now.plus(delay_ms)),
        };
        match ring.dial_at {
            Some(at) => self.state.set_deadline(at, Deadline::Call(id)),
            None => self.ring_follow_me_numbers(id, &ring)?,
        }
        let call = self.state.calls.get_mut(&id)?;
        call.stage = Stage::ringing(until);
        call.ringing_mut()?.follow_me = Some(Box::new(ring));
        self.state.set_deadline(until, Deadline::Call(id));
        self.add_legs(id, &LegRole::Extension(key.1.clone()), phones, via);
        Some(())
    }

    pub(crate) fn on_follow_me_deadline(&mut self, id: CallId) -> Option<()> {
        let ringing = self.state.calls.get(&id)?.ringing()?;
        let window = ringing.follow_me.as_ref()?.dial_at?..ringing.until;
        window.contains(&self.state.meta.now).then(|| self.ring_delayed_follow_me(id))?
    }

    /// Ends the Follow Me delay and rings its numbers. Returns `None` if no delay is pending or no number can be
    /// dialled.
    pub(crate) fn ring_delayed_follow_me(&mut self, id: CallId) -> Option<()> {
        let ring = self.state.calls.get_mut(&id)?.ringing_mut()?.follow_me.as_mut()?;
        ring.dial_at.take()?;
        let ring = ring.clone();
        self.ring_follow_me_numbers(id, &ring)
    }

    fn ring_follow_me_numbers(&mut self, id: CallId, ring: &FollowMeRing) -> Option<()> {
        let key = (self.state.calls.get(&id)?.tenant.clone(), ring.extension.clone());
        let settings = self.follow_me_of(&key)?.clone();
        let mut is_ringing = false;
        for number in &settings.numbers {
            let forwarded = ForwardInfo::new(&key.1, number, ForwardReason::FollowMe, ring.via.as_ref());
            let destination = self.route_forward(id, &key.1, number);
            if let Destination::Extension(other) = destination {
                let other = (key.0.clone(), other);
                if other != key && self.can_ring_member(id, &other) {
                    let phones = self.extension_targets(&other);
                    is_ringing |= self.add_legs(id, &LegRole::Extension(other.1), phones, Some(&forwarded)).is_none();
                }
            } else if let Destination::Trunk { to, .. } = &destination
                && !self.exceeds_delegation(id, &forwarded, &destination)
                && self.ring_external_number(id, to, settings.confirm, Some(&forwarded)).is_some()
            {
                is_ringing = true;
            } else {
                self.record_failed_forward(id, &forwarded);
            }
        }
        is_ringing.then_some(())
    }
}

//! BLF and MWI subscriptions: creation, refresh and termination. Whenever a watched state may have changed, the
//! notifying node is woken.

use std::collections::BTreeSet;

use strowger_model::collections::remove_member;
use strowger_model::command::{Rejection, Reply};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{Extension, TenantKey};
use strowger_model::limits;
use strowger_model::pbx::blf::BlfToggle;
use strowger_model::pbx::subscription::{Subscribe, SubscriptionKey, SubscriptionRow};
use strowger_model::site::Site;
use strowger_state::State;

use crate::Engine;

impl Engine {
    /// Creates, refreshes or terminates a subscription.
    pub(crate) fn subscribe(&mut self, wish: Subscribe) -> Reply {
        let key = (wish.tenant.clone(), wish.by.clone(), wish.tag.clone());
        let known = self.state.subscriptions.get(&key).cloned();
        match &known {
            None if wish.is_renewal => return no_subscription(),
            // A delayed SUBSCRIBE must not undo a newer one (RFC 3261 §12.2.2).
            Some(row) if row.cseq > wish.cseq => return Reply::Refused(Rejection::OutOfOrder),
            Some(_) | None => {}
        }
        if wish.expires_s == 0 {
            self.end_subscription(&key);
            return Reply::Done;
        }
        if wish.dialog.len() > limits::SUBSCRIPTION_DIALOG_BYTES {
            let what = "its routes and addresses are too long to be kept";
            return Reply::Refused(Rejection::Conflict(what.into()));
        }
        let (now, index) = (self.state.meta.now, self.state.meta.index);
        let until = now.plus(u64::from(wish.expires_s.min(limits::SUBSCRIPTION_S_MAX)) * 1_000);
        // A pending deadline re-arms itself when it fires, so only an earlier expiry needs a new one.
        let stands = known.as_ref().map(|row| row.until);
        let row = match known {
            Some(row) => SubscriptionRow {
                address: wish.address,
                cseq: wish.cseq,
                renewed: index,
                until,
                dialog: wish.dialog,
                ..row
            },
            None => match self.admit_subscription(&wish) {
                Ok(()) => SubscriptionRow::new(wish, index, until),
                Err(refusal) => return Reply::Refused(refusal),
            },
        };
        if stands.is_none_or(|stands| until < stands) {
            let (tenant, by, tag) = key.clone();
            self.state.set_deadline(until, Deadline::Subscription(tenant, by, tag));
        }
        let watched = (key.0.clone(), row.watched.clone());
        self.state.watched.entry(watched.clone()).or_default().insert(key);
        self.state.subscriptions.insert(row);
        self.wake_watchers(&watched);
        Reply::Done
    }

    /// Checks the subscription limits. At the limit, the subscriber's oldest subscription to the same target and event
    /// is evicted, since it probably belongs to a phone that has rebooted.
    fn admit_subscription(&mut self, wish: &Subscribe) -> Result<(), Rejection> {
        let (tenant, by) = (&wish.tenant, &wish.by);
        let site = self.site(tenant);
        let is_there = |extension: &Extension| site.is_some_and(|site| site.extensions.contains_key(extension));
        if !is_there(by) || !site.is_some_and(|site| self.is_watchable(site, &wish.watched)) {
            let unknown = if is_there(by) { &wish.watched } else { by };
            return Err(Rejection::NotFound(format!("extension {unknown}")));
        }
        let first = (tenant.clone(), by.clone(), String::new());
        let own = self.state.subscriptions.range(first..);
        let own = own.take_while(|((of, own, _), _)| of == tenant && own == by);
        let own: Vec<&SubscriptionRow> = own.map(|(_, row)| row).collect();
        let is_full = own.len() >= limits::SUBSCRIPTIONS_PER_EXTENSION;
        if !is_full && self.state.subscriptions.len() < limits::SUBSCRIPTIONS {
            return Ok(());
        }
        let same = own.into_iter();
        let same = same.filter(|row| row.watched == wish.watched && row.event == wish.event);
        let Some(oldest) = same.min_by_key(|row| row.renewed).map(SubscriptionRow::key) else {
            let most = limits::SUBSCRIPTIONS_PER_EXTENSION;
            let what = format!("extension {by} watches {most} others already, or there is no room");
            return Err(Rejection::Conflict(what));
        };
        self.end_subscription(&oldest);
        Ok(())
    }

    /// Ends a subscription that the phone no longer recognises or responds to, unless it has been refreshed since.
    pub(crate) fn subscription_lost(&mut self, key: &SubscriptionKey, renewed: u64) -> Reply {
        let row = self.state.subscriptions.get(key);
        if row.is_none_or(|row| row.renewed != renewed) {
            return no_subscription();
        }
        self.end_subscription(key);
        Reply::Done
    }

    pub(crate) fn subscription_due(&mut self, key: SubscriptionKey) {
        match self.state.subscriptions.get(&key).map(|row| row.until) {
            Some(until) if until > self.state.meta.now => {
                let (tenant, by, tag) = key;
                self.state.set_deadline(until, Deadline::Subscription(tenant, by, tag));
            }
            Some(_) => self.end_subscription(&key),
            None => {}
        }
    }

    fn end_subscription(&mut self, key: &SubscriptionKey) {
        let Some(row) = self.state.subscriptions.remove(key) else {
            return;
        };
        let watched = (row.tenant, row.watched);
        // Triggers the terminating NOTIFY.
        self.wake_watchers(&watched);
        remove_member(&mut self.state.watched, &watched, key);
    }

    /// Ends the subscriptions by or to extensions that were removed from the site.
    pub(crate) fn reconcile_subscriptions(&mut self, site: &Site) {
        let is_there = |extension: &Extension| site.extensions.contains_key(extension);
        let gone = self.state.subscriptions.keys_if(|_, row| {
            row.tenant == site.tenant && !(is_there(&row.by) && self.is_watchable(site, &row.watched))
        });
        gone.iter().for_each(|key| self.end_subscription(key));
    }

    /// Ends all subscriptions, since NOTIFY sequence numbers start over in a restored cluster. Phones resubscribe at
    /// their next refresh.
    pub(crate) fn clear_subscriptions(&mut self) {
        let all: Vec<_> = self.state.subscriptions.keys().cloned().collect();
        all.iter().for_each(|key| self.end_subscription(key));
    }

    /// Wakes the watchers of every extension whose state this entry may have changed. Calls that ended in it have
    /// already done so (`vacate_leg`).
    pub(crate) fn wake_all_watchers(&mut self) {
        if self.state.watched.is_empty() {
            return;
        }
        let calls = self.state.calls.changed().filter_map(|id| self.state.calls.get(id));
        let stations = calls.flat_map(|call| {
            let legs = call.legs.iter();
            legs.filter_map(|leg| State::station_of(call, &leg.role))
        });
        let agents = self.state.agents.changed().filter_map(|key| {
            let agent = self.state.agents.get(key)?;
            Some((key.0.clone(), agent.extension.clone()?))
        });
        let phones = self.state.registrations.changed().cloned();
        let messages = self.state.messages.changed().flat_map(|(tenant, mailbox, _)| {
            let spec = self.site(tenant).and_then(|site| site.mailboxes.all.get(mailbox));
            let members = spec.into_iter().flat_map(|spec| &spec.members).cloned();
            members.chain([Extension::from(mailbox.as_str())]).map(move |extension| (tenant.clone(), extension))
        });
        let calls = self.state.calls.changed().filter_map(|id| self.state.calls.get(id));
        let slots =
            calls.filter_map(|call| Some((call.tenant.clone(), Extension::from(call.transfers.last()?.to.as_str()))));
        let toggled = agents.chain(self.state.forwarding.changed().cloned());
        let toggled = toggled.flat_map(|(tenant, extension)| {
            let keys = self
                .site(&tenant)
                .map(|site| BlfToggle::ALL.map(|toggle| Extension::from(toggle.number(site, extension.as_str()))));
            keys.into_iter().flatten().chain([extension]).map(move |number| (tenant.clone(), number))
        });
        let night_keys = self.state.hours.changed().filter_map(|(tenant, hours)| {
            let code = &self.site(tenant)?.hours.get(hours)?.night.code;
            Some((tenant.clone(), Extension::from(code.as_str())))
        });
        let changed = stations.chain(night_keys).chain(toggled).chain(slots).chain(phones).chain(messages);
        let changed: BTreeSet<TenantKey<Extension>> = changed.collect();
        for extension in &changed {
            self.wake_watchers(extension);
        }
    }
}

fn no_subscription() -> Reply {
    Reply::Refused(Rejection::NotFound("subscription".into()))
}

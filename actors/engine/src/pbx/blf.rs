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
    pub(crate) fn subscribe(&mut self, request: Subscribe) -> Reply {
        let key = (request.tenant.clone(), request.subscriber.clone(), request.tag.clone());
        let existing = self.state.subscriptions.get(&key).cloned();
        match &existing {
            None if request.is_renewal => return subscription_not_found(),
            // A delayed SUBSCRIBE must not undo a newer one (RFC 3261 §12.2.2).
            Some(row) if row.cseq > request.cseq => return Reply::Refused(Rejection::OutOfOrder),
            Some(_) | None => {}
        }
        if request.expires_s == 0 {
            self.end_subscription(&key);
            return Reply::Done;
        }
        if request.dialog.len() > limits::SUBSCRIPTION_DIALOG_BYTES {
            let reason = "its routes and addresses are too long to be kept";
            return Reply::Refused(Rejection::Conflict(reason.into()));
        }
        let (now, index) = (self.state.meta.now, self.state.meta.index);
        let until = now.plus(u64::from(request.expires_s.min(limits::SUBSCRIPTION_S_MAX)) * 1_000);
        // A pending deadline re-arms itself when it fires, so only an earlier expiry needs a new one.
        let previous_until = existing.as_ref().map(|row| row.until);
        let row = match existing {
            Some(row) => SubscriptionRow {
                address: request.address,
                cseq: request.cseq,
                refreshed_index: index,
                until,
                dialog: request.dialog,
                ..row
            },
            None => match self.admit_subscription(&request) {
                Ok(()) => SubscriptionRow::new(request, index, until),
                Err(rejection) => return Reply::Refused(rejection),
            },
        };
        if previous_until.is_none_or(|previous_until| until < previous_until) {
            let (tenant, subscriber, tag) = key.clone();
            self.state.set_deadline(until, Deadline::Subscription(tenant, subscriber, tag));
        }
        let watched = (key.0.clone(), row.watched.clone());
        self.state.watchers.entry(watched.clone()).or_default().insert(key);
        self.state.subscriptions.insert(row);
        self.wake_watchers(&watched);
        Reply::Done
    }

    /// Checks the subscription limits. At the limit, the subscriber's oldest subscription to the same target and event
    /// is evicted, since it probably belongs to a phone that has rebooted.
    fn admit_subscription(&mut self, request: &Subscribe) -> Result<(), Rejection> {
        let (tenant, subscriber) = (&request.tenant, &request.subscriber);
        let site = self.site(tenant);
        let exists = |extension: &Extension| site.is_some_and(|site| site.extensions.contains_key(extension));
        if !exists(subscriber) || !site.is_some_and(|site| self.is_watchable(site, &request.watched)) {
            let unknown = if exists(subscriber) { &request.watched } else { subscriber };
            return Err(Rejection::NotFound(format!("extension {unknown}")));
        }
        let range_start = (tenant.clone(), subscriber.clone(), String::new());
        let existing = self.state.subscriptions.range(range_start..);
        let subscriber_rows = existing
            .take_while(|((row_tenant, row_subscriber, _), _)| row_tenant == tenant && row_subscriber == subscriber);
        let existing: Vec<&SubscriptionRow> = subscriber_rows.map(|(_, row)| row).collect();
        let is_full = existing.len() >= limits::SUBSCRIPTIONS_PER_EXTENSION;
        if !is_full && self.state.subscriptions.len() < limits::SUBSCRIPTIONS {
            return Ok(());
        }
        let duplicates = existing.into_iter();
        let duplicates = duplicates.filter(|row| row.watched == request.watched && row.event == request.event);
        let Some(oldest) = duplicates.min_by_key(|row| row.refreshed_index).map(SubscriptionRow::key) else {
            let max = limits::SUBSCRIPTIONS_PER_EXTENSION;
            let reason = format!("extension {subscriber} watches {max} others already, or there is no room");
            return Err(Rejection::Conflict(reason));
        };
        self.end_subscription(&oldest);
        Ok(())
    }

    /// Ends a subscription that the phone no longer recognises or responds to, unless it has been refreshed since.
    pub(crate) fn subscription_lost(&mut self, key: &SubscriptionKey, refreshed_index: u64) -> Reply {
        let row = self.state.subscriptions.get(key);
        if row.is_none_or(|row| row.refreshed_index != refreshed_index) {
            return subscription_not_found();
        }
        self.end_subscription(key);
        Reply::Done
    }

    pub(crate) fn on_subscription_deadline(&mut self, key: SubscriptionKey) {
        match self.state.subscriptions.get(&key).map(|row| row.until) {
            Some(until) if until > self.state.meta.now => {
                let (tenant, subscriber, tag) = key;
                self.state.set_deadline(until, Deadline::Subscription(tenant, subscriber, tag));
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
        remove_member(&mut self.state.watchers, &watched, key);
    }

    /// Ends the subscriptions by or to extensions that were removed from the site.
    pub(crate) fn reconcile_subscriptions(&mut self, site: &Site) {
        let exists = |extension: &Extension| site.extensions.contains_key(extension);
        let obsolete = self.state.subscriptions.keys_if(|_, row| {
            row.tenant == site.tenant && !(exists(&row.subscriber) && self.is_watchable(site, &row.watched))
        });
        obsolete.iter().for_each(|key| self.end_subscription(key));
    }

    /// Ends all subscriptions, since NOTIFY sequence numbers start over in a restored cluster. Phones resubscribe at
    /// their next refresh.
    pub(crate) fn clear_subscriptions(&mut self) {
        let keys: Vec<_> = self.state.subscriptions.keys().cloned().collect();
        keys.iter().for_each(|key| self.end_subscription(key));
    }

    /// Wakes the watchers of every extension whose state this log entry may have changed. Calls that ended in the entry
    /// have already woken theirs, in `free_leg_extension`.
    pub(crate) fn wake_all_watchers(&mut self) {
        if self.state.watchers.is_empty() {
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

fn subscription_not_found() -> Reply {
    Reply::Refused(Rejection::NotFound("subscription".into()))
}

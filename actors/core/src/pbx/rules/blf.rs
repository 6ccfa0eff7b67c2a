//! Subscriptions of phones to the activity of extensions: begun, renewed and ended. Whenever
//! something may have changed for a phone that watches, the node that tells it is woken.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use crate::ids::{CallId, Extension, NodeId};
use crate::limits;
use crate::pbx::blf::BlfToggle;
use crate::pbx::dial_plan::FeatureCode;
use crate::pbx::subscription::{Subscribe, SubscriptionKey, SubscriptionRow};
use crate::site::Site;
use crate::state::command::{Rejection, Reply};
use crate::state::{Deadline, State, TenantKey};

/// Subscriptions by the extension that they watch.
pub(crate) type WatcherIndex = BTreeMap<TenantKey<Extension>, BTreeSet<SubscriptionKey>>;

impl State {
    /// True for a number that a phone can subscribe to.
    pub fn is_watchable(&self, site: &Site, number: &Extension) -> bool {
        site.extensions.contains_key(number)
            || site.night_mode_hours(number.as_str()).is_some()
            || self.has_level(2)
                && (site.parking.contains_key(number.as_str())
                    || BlfToggle::parse(site, number.as_str()).is_some())
    }

    /// True while the BLF key of a parking slot, of night mode or of a [`BlfToggle`] is lit.
    pub fn is_feature_lit(&self, (tenant, number): &TenantKey<Extension>) -> bool {
        let Some(site) = self.site(tenant) else {
            return false;
        };
        if let Some(hours) = site.night_mode_hours(number.as_str()) {
            return !self.is_open(tenant, hours);
        }
        if site.parking.contains_key(number.as_str()) {
            return self.parked_call(tenant, number.as_str()).is_some();
        }
        BlfToggle::parse(site, number.as_str()).is_some_and(|(toggle, extension)| {
            self.is_toggled(toggle, &(tenant.clone(), extension))
        })
    }

    /// True while an extension is in this state.
    pub fn is_toggled(&self, toggle: BlfToggle, extension: &TenantKey<Extension>) -> bool {
        let agent = || {
            self.agents
                .get(&(extension.0.clone(), self.signed_in_at(extension)?))
        };
        match toggle {
            BlfToggle::Dnd => self
                .forwarding
                .get(extension)
                .is_some_and(|row| row.do_not_disturb),
            BlfToggle::SignedIn => agent().is_some(),
            BlfToggle::NotReady => agent().is_some_and(|row| row.paused.is_some()),
        }
    }

    /// The feature code that an extension means by pressing one of its own BLF keys.
    pub fn toggle_code<'s>(
        &self,
        site: &'s Site,
        by: &Extension,
        dialled: &str,
    ) -> Option<&'s str> {
        let (toggle, extension) = BlfToggle::parse(site, dialled)?;
        if extension != *by || FeatureCode::for_site(site, dialled).is_some() {
            return None;
        }
        let (on, off) = toggle.codes(site);
        Some(
            if self.is_toggled(toggle, &(site.tenant.clone(), extension)) {
                off
            } else {
                on
            },
        )
    }

    /// A phone wants to be told what the phones of an extension do, goes on with that, or ends it.
    pub(crate) fn subscribe(&mut self, wish: Subscribe) -> Reply {
        let key = (wish.tenant.clone(), wish.by.clone(), wish.tag.clone());
        let known = self.subscriptions.get(&key).cloned();
        match &known {
            None if wish.is_renewal => return no_subscription(),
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
        let (now, index) = (self.meta.now, self.meta.index);
        let until = now.plus(u64::from(wish.expires_s.min(limits::SUBSCRIPTION_S_MAX)) * 1_000);
        // The deadline that stands sets the next one when it fires.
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
            self.set_deadline(until, Deadline::Subscription(tenant, by, tag));
        }
        let watched = (key.0.clone(), row.watched.clone());
        self.watched.entry(watched.clone()).or_default().insert(key);
        self.subscriptions.insert(row);
        self.wake_watchers(&watched);
        Reply::Done
    }

    /// Checks that there is room for a further subscription. At the limit of an extension the oldest
    /// one to the same thing leaves: it is probably that of a phone that has restarted since.
    fn admit_subscription(&mut self, wish: &Subscribe) -> Result<(), Rejection> {
        let (tenant, by) = (&wish.tenant, &wish.by);
        let site = self.site(tenant);
        let is_there = |extension: &Extension| {
            site.is_some_and(|site| site.extensions.contains_key(extension))
        };
        if !is_there(by) || !site.is_some_and(|site| self.is_watchable(site, &wish.watched)) {
            let unknown = if is_there(by) { &wish.watched } else { by };
            return Err(Rejection::NotFound(format!("extension {unknown}")));
        }
        let first = (tenant.clone(), by.clone(), String::new());
        let own = self.subscriptions.range(first..);
        let own = own.take_while(|((of, own, _), _)| of == tenant && own == by);
        let own: Vec<&SubscriptionRow> = own.map(|(_, row)| row).collect();
        let is_full = own.len() >= limits::SUBSCRIPTIONS_PER_EXTENSION;
        if !is_full && self.subscriptions.len() < limits::SUBSCRIPTIONS {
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

    /// A phone does not know its subscription any more, or does not answer. Nothing happens if it has
    /// renewed the subscription since.
    pub(crate) fn subscription_lost(&mut self, key: &SubscriptionKey, renewed: u64) -> Reply {
        let row = self.subscriptions.get(key);
        if row.is_none_or(|row| row.renewed != renewed) {
            return no_subscription();
        }
        self.end_subscription(key);
        Reply::Done
    }

    /// A subscription may have run out.
    pub(crate) fn subscription_due(&mut self, key: SubscriptionKey) {
        match self.subscriptions.get(&key).map(|row| row.until) {
            Some(until) if until > self.meta.now => {
                let (tenant, by, tag) = key;
                self.set_deadline(until, Deadline::Subscription(tenant, by, tag));
            }
            Some(_) => self.end_subscription(&key),
            None => {}
        }
    }

    fn end_subscription(&mut self, key: &SubscriptionKey) {
        let Some(row) = self.subscriptions.remove(key) else {
            return;
        };
        let watched = (row.tenant, row.watched);
        // Its phone is told that it has ended.
        self.wake_watchers(&watched);
        if let Some(keys) = self.watched.get_mut(&watched) {
            keys.remove(key);
            if keys.is_empty() {
                self.watched.remove(&watched);
            }
        }
    }

    /// Ends the subscriptions of extensions and to extensions that have left the site.
    pub(crate) fn reconcile_subscriptions(&mut self, site: &Site) {
        let is_there = |extension: &Extension| site.extensions.contains_key(extension);
        let rows = self.subscriptions.values();
        let gone = rows.filter(|row| {
            row.tenant == site.tenant
                && !(is_there(&row.by) && self.is_watchable(site, &row.watched))
        });
        let gone: Vec<_> = gone.map(SubscriptionRow::key).collect();
        gone.iter().for_each(|key| self.end_subscription(key));
    }

    /// Ends all subscriptions: in a cluster founded from a backup the numbers of reports begin anew.
    /// Phones subscribe again when they renew.
    pub(crate) fn clear_subscriptions(&mut self) {
        let all: Vec<_> = self.subscriptions.keys().cloned().collect();
        all.iter().for_each(|key| self.end_subscription(key));
    }

    /// The node that tells a phone, and the service address from which it does: the one at which the
    /// phone subscribed, or another one if no node can have that.
    pub fn notifier(&self, row: &SubscriptionRow) -> Option<(NodeId, IpAddr)> {
        let holder = self.holder(row.address);
        let holder = holder.map(|holder| (holder, row.address));
        holder.or_else(|| {
            let turn = CallId(row.begun);
            let (address, _, holder) = self.anchor_elsewhere(turn, NodeId::default())?;
            Some((holder, address))
        })
    }

    /// The extensions that phones watch.
    pub fn watched_extensions(&self) -> impl Iterator<Item = &TenantKey<Extension>> {
        self.watched.keys()
    }

    /// The subscriptions to an extension.
    pub fn watchers(
        &self,
        extension: &TenantKey<Extension>,
    ) -> impl Iterator<Item = &SubscriptionRow> {
        let keys = self.watched.get(extension).into_iter().flatten();
        keys.filter_map(|key| self.subscriptions.get(key))
    }

    /// The subscriptions to each extension, as the rows have them.
    pub(crate) fn build_watcher_index(&self) -> WatcherIndex {
        let mut derived = WatcherIndex::new();
        for (key, row) in &self.subscriptions {
            let watched = (row.tenant.clone(), row.watched.clone());
            derived.entry(watched).or_default().insert(key.clone());
        }
        derived
    }

    /// The same for all extensions whose phones may do something else after this entry. Calls that
    /// have ended in it have said so themselves (`vacate_leg`).
    pub(crate) fn wake_all_watchers(&mut self) {
        if self.watched.is_empty() {
            return;
        }
        let calls = self.calls.changed().filter_map(|id| self.calls.get(id));
        let stations = calls.flat_map(|call| {
            let legs = call.legs.iter();
            legs.filter_map(|leg| Self::station_of(call, &leg.role))
        });
        let agents = self.agents.changed().filter_map(|key| {
            let agent = self.agents.get(key)?;
            Some((key.0.clone(), agent.extension.clone()?))
        });
        let phones = self.registrations.changed().cloned();
        let messages = self.messages.changed().flat_map(|(tenant, mailbox, _)| {
            let spec = self
                .site(tenant)
                .and_then(|site| site.mailboxes.all.get(mailbox));
            let members = spec.into_iter().flat_map(|spec| &spec.members).cloned();
            members
                .chain([Extension::from(mailbox.as_str())])
                .map(move |extension| (tenant.clone(), extension))
        });
        let calls = self.calls.changed().filter_map(|id| self.calls.get(id));
        let slots = calls.filter_map(|call| {
            Some((
                call.tenant.clone(),
                Extension::from(call.transfers.last()?.to.as_str()),
            ))
        });
        let toggled = agents.chain(self.forwarding.changed().cloned());
        let toggled = toggled.flat_map(|(tenant, extension)| {
            let keys = self.site(&tenant).map(|site| {
                BlfToggle::ALL
                    .map(|toggle| Extension::from(toggle.number(site, extension.as_str())))
            });
            keys.into_iter()
                .flatten()
                .chain([extension])
                .map(move |number| (tenant.clone(), number))
        });
        let night_keys = self.hours.changed().filter_map(|(tenant, hours)| {
            let code = &self.site(tenant)?.hours.get(hours)?.night.code;
            Some((tenant.clone(), Extension::from(code.as_str())))
        });
        let changed = stations
            .chain(night_keys)
            .chain(toggled)
            .chain(slots)
            .chain(phones)
            .chain(messages);
        let changed: BTreeSet<TenantKey<Extension>> = changed.collect();
        for extension in &changed {
            self.wake_watchers(extension);
        }
    }
}

fn no_subscription() -> Reply {
    Reply::Refused(Rejection::NotFound("subscription".into()))
}

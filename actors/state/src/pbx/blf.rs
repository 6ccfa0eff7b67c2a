//! The index of BLF subscriptions, and the state of feature keys.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use strowger_model::ids::{CallId, Extension, NodeId, TenantKey};
use strowger_model::pbx::blf::BlfToggle;
use strowger_model::pbx::dial_plan::FeatureCode;
use strowger_model::pbx::subscription::{SubscriptionKey, SubscriptionRow};
use strowger_model::site::Site;

use crate::State;

pub type WatcherIndex = BTreeMap<TenantKey<Extension>, BTreeSet<SubscriptionKey>>;

impl State {
    /// True for a number that a phone can subscribe to.
    pub fn is_watchable(&self, site: &Site, number: &Extension) -> bool {
        site.extensions.contains_key(number)
            || site.night_mode_hours(number.as_str()).is_some()
            || self.has_level(2)
                && (site.parking.contains_key(number.as_str()) || BlfToggle::parse(site, number.as_str()).is_some())
    }

    /// True while the BLF key of a parking slot, of night mode or of a [`BlfToggle`] is lit.
    pub fn is_feature_blf_on(&self, (tenant, number): &TenantKey<Extension>) -> bool {
        let Some(site) = self.site(tenant) else {
            return false;
        };
        if let Some(hours) = site.night_mode_hours(number.as_str()) {
            return !self.is_open(tenant, hours);
        }
        if site.parking.contains_key(number.as_str()) {
            return self.parked_call(tenant, number.as_str()).is_some();
        }
        BlfToggle::parse(site, number.as_str())
            .is_some_and(|(toggle, extension)| self.is_toggled(toggle, &(tenant.clone(), extension)))
    }

    /// True while an extension is in this state.
    pub fn is_toggled(&self, toggle: BlfToggle, extension: &TenantKey<Extension>) -> bool {
        let agent = || self.agents.get(&(extension.0.clone(), self.signed_in_at(extension)?));
        match toggle {
            BlfToggle::Dnd => self.forwarding.get(extension).is_some_and(|row| row.do_not_disturb),
            BlfToggle::SignedIn => agent().is_some(),
            BlfToggle::NotReady => agent().is_some_and(|row| row.paused.is_some()),
        }
    }

    /// The feature code that an extension invokes by pressing one of its own BLF keys.
    pub fn toggle_code<'s>(&self, site: &'s Site, by: &Extension, dialled: &str) -> Option<&'s str> {
        let (toggle, extension) = BlfToggle::parse(site, dialled)?;
        if extension != *by || FeatureCode::for_site(site, dialled).is_some() {
            return None;
        }
        let (on, off) = toggle.codes(site);
        Some(if self.is_toggled(toggle, &(site.tenant.clone(), extension)) { off } else { on })
    }

    /// The node that sends a subscription's NOTIFYs, and its source address: the one at which the phone subscribed, or
    /// another if that has no holder.
    pub fn notifier(&self, row: &SubscriptionRow) -> Option<(NodeId, IpAddr)> {
        let holder = self.holder(row.address);
        let holder = holder.map(|holder| (holder, row.address));
        holder.or_else(|| {
            let seed = CallId(row.created_index);
            let (address, _, holder) = self.address_on_other_node(seed, NodeId::default())?;
            Some((holder, address))
        })
    }

    pub fn watched_extensions(&self) -> impl Iterator<Item = &TenantKey<Extension>> {
        self.watchers.keys()
    }

    pub fn watchers(&self, extension: &TenantKey<Extension>) -> impl Iterator<Item = &SubscriptionRow> {
        let keys = self.watchers.get(extension).into_iter().flatten();
        keys.filter_map(|key| self.subscriptions.get(key))
    }

    /// Rebuilds the index of subscriptions by extension from the rows.
    pub fn build_watcher_index(&self) -> WatcherIndex {
        let mut derived = WatcherIndex::new();
        for (key, row) in &self.subscriptions {
            let watched = (row.tenant.clone(), row.watched.clone());
            derived.entry(watched).or_default().insert(key.clone());
        }
        derived
    }
}

//! The reads of AMI and CSTA sessions that have no REST counterpart.

use std::collections::BTreeMap;

use strowger_analytics::statistics::{StatsGrouping, live_for};
use strowger_api as api;
use strowger_model::call::CallRow;
use strowger_model::ids::{CallId, Extension, LegId, QueueName, TenantKey};
use strowger_model::pbx::registration::Binding;
use strowger_model::statistics::counters::{StatsRow, Subject};
use strowger_model::time::TimeMs;
use strowger_state::State;

use super::Reader;
use crate::security::access_scope::{RingPurpose, ScopedResource};
use crate::view;

impl Reader {
    /// The queues in scope, each with its live view, its statistics and its stored counters.
    pub fn queue_statuses(&self) -> Vec<(api::Queue, api::CallStats, Option<StatsRow>)> {
        let (tenant, now, state) = (self.tenant(), self.now(), self.state());
        let statistics = live_for(&state, StatsGrouping::Queue, now, &self.scope);
        let statuses = view::acd::queues(&state, now).into_iter().filter_map(|live| {
            let name = Some(QueueName::from(live.name.as_str())).filter(|name| self.scope.has_queue(name))?;
            let visible = statistics.iter().find(|stats| stats.name == live.name)?.clone();
            Some((live, visible, state.stats.get(&(tenant.clone(), Subject::Queue(name))).cloned()))
        });
        statuses.collect()
    }

    /// The position of a waiting call that is in scope.
    pub fn queue_position(&self, call: &CallRow) -> Option<u64> {
        let state = self.state();
        state.queue_position(call).filter(|_| self.scope.is_unrestricted() || self.scope.has_call(&state, call))
    }

    /// True if `to` takes only blind transfers from this leg of a call in scope.
    pub fn is_blind_only(&self, call: CallId, leg: LegId, to: &str) -> bool {
        self.can_view(ScopedResource::Call(&call.to_string())) && self.state().is_blind_only(call, leg, to)
    }

    /// True if the extension exists, and the principal may dial from it.
    pub fn can_use_extension(&self, number: &str) -> bool {
        let exists = self.site().is_ok_and(|site| site.extensions.contains_key(&Extension::from(number)));
        exists && self.scope.may_ring(&self.state(), number, RingPurpose::Dial)
    }

    /// Maps the extensions in scope, or `only` one, through a projection of that extension's own state.
    pub fn map_extensions<T>(
        &self,
        only: Option<&str>,
        project: fn(&State, &TenantKey<Extension>) -> T,
    ) -> Vec<(Extension, T)> {
        let state = self.state();
        let all =
            state.sites.iter().flat_map(|(tenant, row)| row.site.extensions.keys().map(move |number| (tenant, number)));
        let visible = all.filter(|(_, number)| {
            only.is_none_or(|only| only == number.as_str())
                && self.scope.can_view(&state, ScopedResource::Extension(number.as_str()))
        });
        visible.map(|(tenant, number)| (number.clone(), project(&state, &(tenant.clone(), number.clone())))).collect()
    }

    /// The live registrations of all extensions, or of `only` one. `None` for a scoped principal.
    pub fn bindings(&self, only: Option<&str>) -> Option<BTreeMap<Extension, Vec<Binding>>> {
        let (now, state) = (self.now(), self.state());
        let rows =
            state.registrations.iter().filter(|((_, number), _)| only.is_none_or(|only| only == number.as_str()));
        let live = rows.map(|((_, number), row)| {
            (number.clone(), row.bindings.iter().filter(|binding| binding.expires_at > now).cloned().collect())
        });
        self.scope.is_unrestricted().then(|| live.collect())
    }

    pub fn site_applied_at(&self) -> Option<TimeMs> {
        self.state().sites.values().map(|row| row.applied_at).max()
    }
}

//! Opens and closes breakers.

use strowger_model::breaker::dial::{AutoDial, Refund};
use strowger_model::breaker::{BreakerRow, CallProvider, OpenBreaker};
use strowger_model::call::{CallRow, Disposition, LegRole, LegRow};
use strowger_model::ids::{CallId, LegId, TenantKey, TrunkName};
use strowger_model::limits;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_state::Wake;
use strowger_state::breaker::{BreakerKey, trunk_key};

use crate::Engine;

pub(super) fn breaker_of(call: &CallRow, leg: &LegRow) -> Option<BreakerKey> {
    let LegRole::Trunk(name, _) = &leg.role else {
        return None;
    };
    Some(trunk_key(&(call.tenant.clone(), name.clone())))
}

impl Engine {
    /// The auto-dial state of a call that is live or ended in this log entry.
    pub(crate) fn auto_dial_of(&self, id: CallId) -> Option<&AutoDial> {
        let closed = || self.state.batch.closed_calls.iter().rfind(|call| call.id == id);
        self.state.calls.get(&id).or_else(closed)?.auto_dial.as_deref()
    }

    /// The refund for a call with this disposition, if it does not consume an attempt.
    pub(crate) fn refund_of(&self, id: CallId, disposition: Disposition) -> Option<Refund> {
        self.auto_dial_of(id)?.refund_for(disposition)
    }

    pub(super) fn auto_dial_mut(&mut self, id: CallId) -> Option<&mut AutoDial> {
        self.state.calls.get_mut_untracked(&id)?.auto_dial.as_deref_mut()
    }

    pub(super) fn breaker_mut(&mut self, key: &BreakerKey) -> &mut BreakerRow {
        self.state.breakers.get_or_insert_with(key, || BreakerRow::new(key.0.clone(), key.1.clone()))
    }

    /// Opens a breaker or updates its reason, and refunds the attempts of its streak.
    pub(super) fn open_breaker(&mut self, key: &BreakerKey, reason: &str) -> &mut OpenBreaker {
        let now = self.state.meta.now;
        let row = self.breaker_mut(key);
        row.outage_leg = row.streak.last().map(|last| last.leg);
        let charged = row.streak.iter_mut().filter_map(|item| item.charged.take());
        let charged: Vec<_> = charged.map(|(task, call)| (key.clone(), task, call)).collect();
        self.state.batch.tasks.refunds.extend(charged);
        self.wake_breaker(key);
        let open = self.breaker_mut(key).open.get_or_insert(OpenBreaker {
            since: now,
            reason: String::new(),
            probe_at: now.plus(limits::PROBE_BACKOFF.delay_ms(0)),
            probes: 0,
            needs_audio: false,
            is_half_open: false,
            run_status: None,
            list: None,
        });
        reason.clone_into(&mut open.reason);
        open.list = None;
        open
    }

    pub(super) fn auto_dialled_legs<'a>(&'a self, key: &'a BreakerKey) -> impl Iterator<Item = LegId> + 'a {
        self.state.calls.values().filter_map(move |call| {
            let leg = call.leg(call.auto_dial.as_ref()?.progress.leg)?;
            (leg.is_live() && breaker_of(call, leg)? == *key).then_some(leg.id)
        })
    }

    /// Records a successful leg: clears the failures of legs dialled before it, and closes the breaker if none remain.
    pub(super) fn record_leg_success(&mut self, key: &BreakerKey, accepted: (LegId, TimeMs)) -> Option<()> {
        // Results arrive out of dial order, and an older success must not replace a newer one.
        self.state.breakers.get(key).filter(|row| row.accepted < Some(accepted))?;
        let row = self.breaker_mut(key);
        row.accepted = Some(accepted);
        row.streak.retain(|failed| failed.leg > accepted.0);
        if row.streak.is_empty() {
            self.close_breaker(key);
        }
        Some(())
    }

    pub(super) fn close_breaker(&mut self, key: &BreakerKey) {
        let now = self.state.meta.now;
        let Some(row) = self.state.breakers.get_mut(key) else {
            return;
        };
        row.streak.clear();
        if let Some(open) = row.open.take() {
            // A held list says nothing about the carrier's capacity, so it needs no slow start.
            if open.list.is_none() {
                row.closed_at = Some(now);
            }
            row.results.clear();
            self.wake_breaker(key);
            for row in self.state.campaigns.iter_mut_if(|row| row.hold.is_some()) {
                row.hold = None;
            }
        }
    }

    fn wake_breaker(&mut self, (tenant, provider): &BreakerKey) {
        self.state.batch.wakes.push(match provider {
            CallProvider::Trunk(name) => Wake::Trunk((tenant.clone(), name.clone())),
            CallProvider::Bot(_) => Wake::Cluster,
        });
    }

    /// Allows a probe immediately, because the trunk may have been repaired.
    pub(crate) fn expedite_probe(&mut self, trunk: &TenantKey<TrunkName>) {
        let (now, key) = (self.state.meta.now, trunk_key(trunk));
        if let Some(open) = self.state.breakers.get_mut(&key).and_then(|row| row.open.as_mut()) {
            (open.probe_at, open.probes) = (now, 0);
        }
    }

    /// Drops the breakers of removed trunks and of bots that no campaign uses, and probes the other trunks.
    pub(crate) fn reconcile_breakers(&mut self, site: &Site) {
        for key in self.state.breakers.keys_if(|key, _| key.0 == site.tenant) {
            match &key.1 {
                CallProvider::Trunk(name) if site.trunks.contains_key(name) => {
                    self.expedite_probe(&(key.0.clone(), name.clone()));
                }
                CallProvider::Bot(name) if site.is_campaign_bot(name) => {}
                CallProvider::Trunk(_) | CallProvider::Bot(_) => {
                    self.close_breaker(&key);
                    self.state.breakers.remove(&key);
                }
            }
        }
    }
}

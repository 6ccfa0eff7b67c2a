//! Circuit breaker queries.

use strowger_model::breaker::dial::{DialHold, HoldCause};
use strowger_model::breaker::{BreakerRow, CallProvider, OpenBreaker};
use strowger_model::call::CallRow;
use strowger_model::ids::{ListId, TenantKey, TrunkName};
use strowger_model::limits;
use strowger_model::site::{ContentSpec, Site};

use crate::State;

impl State {
    pub fn has_healthy_route(&self, site: &Site) -> bool {
        site.routes.iter().filter(|route| route.permits(None)).flat_map(|route| &route.trunks).any(|entry| {
            let trunk = (site.tenant.clone(), entry.value.clone());
            self.trunk_outage(&trunk).is_none() && self.trunks.get(&trunk).is_some_and(|row| !row.is_disabled)
        })
    }

    /// Holds a campaign's dialling while the circuit breaker of a bot in its flows is open. Returns `None` if the
    /// breaker is half-open and needs a trial call.
    pub fn bot_hold(&self, site: &Site, content: &ContentSpec) -> Option<DialHold> {
        self.breakers.values().find_map(|row| {
            let open = row.open.as_ref()?;
            let is_held =
                is_campaign_bot_breaker(row, site, content) && (!open.is_half_open || self.has_trial_call(row));
            is_held.then(|| DialHold {
                provider: row.provider.clone(),
                cause: HoldCause::Open(open.reason.clone()),
                until: self.meta.now.plus(limits::DIAL_RECHECK_MS),
            })
        })
    }

    /// True if a trial call is in progress: an unanswered call that began after the last failure and may reach the bot.
    fn has_trial_call(&self, row: &BreakerRow) -> bool {
        self.calls.values().any(|call| {
            row.outage_leg.is_none_or(|leg| call.id.index() > leg.index())
                && call.answered_at.is_none()
                && self.may_reach_bot(call, row)
        })
    }

    pub fn may_reach_bot(&self, call: &CallRow, row: &BreakerRow) -> bool {
        let task = call.task.as_ref().filter(|_| !call.is_over());
        task.zip(self.site(&call.tenant)).is_some_and(|(task, site)| {
            site.campaign(&task.campaign).is_some_and(|spec| is_campaign_bot_breaker(row, site, &spec.content))
        })
    }
}

/// True for the breaker of a bot that a campaign's flows lead to.
fn is_campaign_bot_breaker(row: &BreakerRow, site: &Site, content: &ContentSpec) -> bool {
    row.tenant == site.tenant && matches!(&row.provider, CallProvider::Bot(name) if site.leads_to_bot(content, name))
}

pub type BreakerKey = TenantKey<CallProvider>;

pub fn trunk_key((tenant, name): &TenantKey<TrunkName>) -> BreakerKey {
    (tenant.clone(), CallProvider::Trunk(name.clone()))
}

impl State {
    pub fn trunk_outage(&self, trunk: &TenantKey<TrunkName>) -> Option<&OpenBreaker> {
        self.outage_for(trunk, None)
    }

    /// The trunk's open breaker, unless it holds only a list other than `list`.
    pub fn outage_for(&self, trunk: &TenantKey<TrunkName>, list: Option<ListId>) -> Option<&OpenBreaker> {
        self.breakers.get(&trunk_key(trunk))?.open.as_ref().filter(|open| open.list.is_none() || open.list == list)
    }

    /// The lead lists that are held for their invalid numbers.
    pub fn held_lists(&self) -> impl Iterator<Item = (ListId, &OpenBreaker)> {
        self.breakers.values().filter_map(|row| row.open.as_ref()).filter_map(|open| Some((open.list?, open)))
    }
}

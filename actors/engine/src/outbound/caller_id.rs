//! Caller ID pools: selection, usage counters and the routing of returned calls.

use strowger_model::call::cdr::CdrRow;
use strowger_model::command::CallArrived;
use strowger_model::ids::{CampaignName, TenantKey};
use strowger_model::number::E164;
use strowger_model::outbound::task::{CallTask, tasks_of_person};
use strowger_model::pbx::dial_plan::Destination;
use strowger_model::ports::Rows;
use strowger_model::site::{CampaignSpec, Site, Target};

use crate::Engine;

impl Engine {
    /// `None` if the campaign has no pool, or all its numbers are at their daily cap.
    pub(super) fn select_caller_id(&self, (site, spec): (&Site, &CampaignSpec), callee: E164) -> Option<E164> {
        let today = site.tariff.periods(self.state.meta.now).day;
        spec.caller_ids.select(callee, |number| self.calls_with_caller_id(&site.tenant, number, today))
    }

    /// Selects a call's caller ID, and counts it towards the daily cap at once, since the call may ring its agent first.
    pub(super) fn take_caller_id(&mut self, site: &Site, key: &TenantKey<CampaignName>, callee: E164) -> Option<E164> {
        let spec = site.campaign(&key.1)?;
        let (number, today) =
            (self.select_caller_id((site, spec), callee)?, site.tariff.periods(self.state.meta.now).day);
        let usages = &mut self.campaign_row_mut(key).caller_ids;
        usages.retain(|other, usage| usage.day == today || spec.caller_ids.numbers.contains(other));
        let usage = usages.entry(number).or_default();
        (usage.day, usage.calls) = (today, usage.calls_on(today) + 1);
        Some(number)
    }

    pub(super) fn count_caller_id(&mut self, task: &CallTask, cdr: &CdrRow) -> Option<()> {
        let (number, day) = (task.caller_id?, self.site(&cdr.tenant)?.tariff.periods(cdr.started_at).day);
        let row = self.state.campaigns.get_mut(&(cdr.tenant.clone(), task.campaign.clone()))?;
        let usage = row.caller_ids.get_mut(&number)?;
        let mut legs = cdr.legs.iter().filter(|leg| leg.is_external_party()).peekable();
        if legs.peek().is_some() {
            usage.dialled += 1;
            usage.answered += u64::from(legs.any(|leg| leg.answered_at.is_some()));
        } else if usage.day == day {
            usage.calls = usage.calls.saturating_sub(1);
        }
        Some(())
    }

    /// Where a returned call to a pooled number goes instead of that number's queue: to the queue of the campaign that
    /// last called the caller from it. A call never moves to another client.
    pub(crate) fn returned_call_destination(
        &self,
        rows: &dyn Rows,
        site: &Site,
        arrived: &CallArrived,
        destination: &Destination,
    ) -> Option<Destination> {
        let Destination::Queue { queue, greeting, .. } = destination else {
            return None;
        };
        site.records.campaigns.values().find(|spec| !spec.caller_ids.numbers.is_empty())?;
        // The after-hours target stays as it is.
        site.numbers.get(&arrived.to).filter(|number| matches!(&number.target, Target::Queue(own) if own == queue))?;
        let caller = arrived.from.e164.filter(|_| arrived.from.is_authenticated())?;
        let dialled = site.external_number(&arrived.to)?;
        let attempts = tasks_of_person(rows, &site.tenant, caller, None).into_iter().filter_map(|task| {
            let spec = site.campaign(&task.campaign).filter(|spec| spec.caller_ids.numbers.contains(&dialled))?;
            let own = spec.queue.as_ref().filter(|own| site.client_of_queue(own) == site.client_of_queue(queue))?;
            Some((task.attempts.last()?.call, own))
        });
        let (_, queue) = attempts.max()?;
        Some(Destination::Queue { queue: queue.clone(), greeting: *greeting, music: site.queues.get(queue)?.music })
    }
}

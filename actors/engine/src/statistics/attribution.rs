//! Attribution of a finished call: its agent, and the outbound and IVR statistics that no queue counts.

use std::collections::BTreeSet;

use strowger_model::call::cdr::{CdrRow, SaleOutcomes};
use strowger_model::call::{CallRow, Cause, Disposition, LegRole};
use strowger_model::ids::AgentId;
use strowger_model::pbx::dial_plan::FeatureCode;
use strowger_model::site::{PricedUnit, Script, Site};
use strowger_model::statistics::counted_event::CountedEvent;
use strowger_model::statistics::counters::{StatsEvent, Subject};

use crate::Engine;

impl Engine {
    /// Completes a new CDR, and counts it as an outbound or IVR call.
    pub(crate) fn attribute_call(&mut self, call: &CallRow, cdr: &mut CdrRow) {
        cdr.has_outcome_per_agent = true;
        cdr.is_withheld = call.from.hidden;
        if cdr.agent.is_none() && cdr.queue.is_none() {
            cdr.agent = self.direct_agent(call);
        }
        if cdr.client.is_some()
            && self.has_level(3)
            && let Some(site) = self.site(&cdr.tenant)
        {
            let (mut unowned, mut former) = (BTreeSet::new(), BTreeSet::new());
            for queue in cdr.attribution().queues() {
                let (client, current) = (cdr.client.as_ref(), site.client_of_queue(queue));
                let owner = self.owners_of_queue(&cdr.tenant, queue).map_or(current, |owners| {
                    owners.client_at_index(owners.owner_index_during(cdr.call.0..=cdr.id.0, client))
                });
                if owner.is_none() {
                    unowned.insert(queue.clone());
                } else if owner == client && current != client {
                    former.insert(queue.clone());
                }
            }
            (cdr.unowned_queues, cdr.former_queues) = (Some(unowned), former);
        }
        cdr.sales = self.site(&cdr.tenant).filter(|_| self.has_level(4)).and_then(|site| sale_outcomes(site, cdr));
        let at = self.state.meta.now;
        let counted = |agent, event| CountedEvent { at, queue: None, agent, event };
        let is_outbound = call.task.is_some() || call.case.is_some() || call.was_dialled_out();
        let is_outbound = is_outbound && !cdr.is_unanswered_originate();
        if is_outbound && (call.placed_by.is_some() || call.is_unattended()) {
            let event = StatsEvent::Outbound {
                connected: cdr.first_answered_at().is_some()
                    || (call.is_unattended() && cdr.disposition == Disposition::Answered),
                talk_ms: cdr.transferred_periods().next().map_or(cdr.talk_ms, |period| period.talk_ms),
            };
            if let Some(agent) = &call.placed_by {
                self.count_agent(&(call.tenant.clone(), agent.clone()), event);
            }
            cdr.counted.push(counted(call.placed_by.clone(), event));
        }
        if let Some(entry) = ivr_entry(cdr).filter(|_| !call.is_unattended()) {
            let contained = is_self_service(cdr);
            let event = StatsEvent::Ivr { contained };
            self.count((call.tenant.clone(), Subject::Ivr(entry.to_string())), at, event);
            cdr.counted.push(counted(None, event));
            if contained {
                (cdr.disposition, cdr.cause) = (Disposition::SelfService, Cause::NORMAL);
            }
        }
        for counted in &cdr.counted {
            self.count_for_client(cdr, counted);
        }
    }

    /// The agent of a call that was never queued: the one who placed it, else the one who answered it.
    fn direct_agent(&self, call: &CallRow) -> Option<AgentId> {
        let site = self.site(&call.tenant)?;
        if call.task.is_none() && FeatureCode::for_site(site, self.without_agent_number(&call.to)).is_some() {
            return None;
        }
        if call.to == site.codes.echo_test && call.legs.len() == 1 && self.has_level(3) {
            return None;
        }
        let mut answered = call
            .legs
            .iter()
            .filter(|leg| matches!(leg.role, LegRole::Extension(_)) && leg.answered_at.is_some() && !leg.answered_late);
        let placed_by = call.placed_by.clone();
        placed_by.or_else(|| answered.find_map(|leg| self.agent_of_leg(call, leg)))
    }
}

/// The menu or flow in which a call started. A survey or an overflow destination does not count as an entry point.
fn ivr_entry(cdr: &CdrRow) -> Option<&Script> {
    let first = cdr.menus.first()?;
    let entered = cdr.counted.iter().find(|event| event.event == StatsEvent::Entered);
    let mut others = entered.map(|event| event.at).into_iter().chain(cdr.first_answered_at());
    let is_first = others.all(|at| first.to.is_some_and(|left_at| left_at <= at));
    (is_first && first.script.mailbox().is_none()).then_some(&first.script)
}

/// True if the caller made a choice in the IVR, and never left it for a queue, a phone or voicemail.
fn is_self_service(cdr: &CdrRow) -> bool {
    let ended_normally =
        matches!((cdr.disposition, cdr.cause), (Disposition::Answered, _) | (Disposition::Abandoned, Cause::CANCELLED));
    ended_normally
        && cdr.legs.len() == 1
        && cdr.attribution().routed_queues().next().is_none()
        && cdr.menus.iter().all(|menu| menu.script.mailbox().is_none())
        && cdr.menus.iter().any(|menu| menu.has_input())
}

/// `None` unless two agents could each record the same sale.
fn sale_outcomes(site: &Site, cdr: &CdrRow) -> Option<Box<SaleOutcomes>> {
    let (attribution, client) = (cdr.attribution(), cdr.client.as_ref());
    let first = attribution.agents().next()?;
    attribution.agents().find(|agent| *agent != first)?;
    let prices = client.and_then(|name| site.clients.get(name)).into_iter().flat_map(|spec| &spec.prices);
    let priced = prices.filter_map(|price| match &price.per {
        PricedUnit::Outcome(name) => Some(name),
        _ => None,
    });
    let campaigns = site.records.campaigns.values().filter(|spec| site.client_of_campaign(spec) == client);
    let groups: BTreeSet<_> = priced.chain(campaigns.flat_map(|spec| &spec.content.conversion)).cloned().collect();
    let foreign =
        attribution.queues().filter(|queue| site.client_of_queue(queue).is_some_and(|owner| Some(owner) != client));
    (!groups.is_empty()).then(|| Box::new(SaleOutcomes { groups, foreign_queues: foreign.cloned().collect() }))
}

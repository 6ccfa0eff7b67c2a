//! Dials a campaign task without an agent. One commit records the attempt and creates the call, so no task is dialled
//! twice.

use strowger_model::acd::stages::callback_dial::Anchor;
use strowger_model::call::stage::{Outdial, Stage};
use strowger_model::call::{Caller, Cause, Disposition};
use strowger_model::command::CallArrived;
use strowger_model::crm::customer::customers_by_number;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId};
use strowger_model::operations::event::Value;
use strowger_model::ports::Rows;
use strowger_model::site::{CampaignSpec, Site};

use crate::Engine;
use crate::call::legs::endpoints;
use crate::crm::customers::set_call_customer;
use crate::outbound::eligibility::EligibleTask;

impl Engine {
    /// Dials an eligible task. Returns `None` if no trunk accepted the call, which does not count as an attempt.
    pub(crate) fn dial_unattended(
        &mut self,
        rows: &mut dyn Rows,
        EligibleTask { task, number, to, .. }: EligibleTask,
        (address, epoch, node): Anchor,
    ) -> Option<CallId> {
        let site = self.site(&task.tenant).cloned()?;
        let spec = site.campaign(&task.campaign)?;
        let pooled = self.select_caller_id((&site, spec), number).map(|caller_id| caller_id.to_string());
        let from = Caller { number: pooled.unwrap_or_else(|| calling_number(&site, spec)), ..Caller::default() };
        let fields = endpoints(from.number.as_str(), to.as_str());
        let arrived = CallArrived {
            called: Some(number),
            ..CallArrived::new(task.tenant.clone(), address, node, epoch, from, to)
        };
        let client = site.client_of_campaign(spec);
        // From feature level 4, `begin_task_attempt` matches the customer.
        let candidates =
            (!self.has_level(4) && task.customer.is_none()).then(|| customers_by_number(rows, &task.tenant, number));
        let matched = candidates.into_iter().flatten().find(|customer| customer.is_visible_to(client));
        let mut call = self.new_call(arrived);
        let (id, until) = (call.id, self.state.meta.now.plus(spec.dialer.ring_ms));
        call.stage = Stage::from(Outdial { until });
        call.legs.clear();
        self.event("call.dialled", id, fields);
        if let Some(customer) = &matched {
            set_call_customer(&mut call, &site, customer);
            self.event("call.customer", id, [("customer", Value::from(customer.profile.id.as_str()))]);
        }
        self.state.calls.insert(call);
        // Recorded before dialling, so that the trunk selection sees the campaign. If no trunk is tried, the end of the
        // call removes the attempt.
        self.begin_task_attempt(rows, (task, number), id, (&AgentId::from(""), true));
        if self.dial_out(id, None).is_err() {
            self.close_call(id, (Disposition::Failed, Cause::CONGESTION));
            return None;
        }
        self.state.set_deadline(until, Deadline::Call(id));
        Some(id)
    }
}

/// The campaign's caller ID, or else its callback number.
fn calling_number(site: &Site, spec: &CampaignSpec) -> String {
    let number = spec.caller_id.as_ref().or_else(|| site.campaign_callback_number(spec)).cloned();
    number.or_else(|| site.extensions.keys().next().map(ToString::to_string)).unwrap_or_default()
}

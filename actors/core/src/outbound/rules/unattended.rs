//! Dials a campaign task without an agent. One commit records the attempt and creates the call, so nobody is dialled twice.

use crate::acd::stages::callback_dial::Anchor;
use crate::call::stage::{Outdial, Stage};
use crate::call::{CallRow, Caller, Cause, Disposition, LegRow};
use crate::crm::rules::customers::{customers_by_number, set_call_customer};
use crate::ids::{AgentId, CallId};
use crate::operations::event::Value;
use crate::outbound::rules::eligibility::EligibleTask;
use crate::ports::Rows;
use crate::site::{CampaignSpec, Site};
use crate::state::command::CallArrived;
use crate::state::{Deadline, State};

impl CallRow {
    /// True for a campaign or customer-first call in which no agent is the caller.
    pub fn is_unattended(&self) -> bool {
        (self.task.is_some() || self.is_customer_first()) && self.from.extension.is_none()
    }

    /// The callee of such a call, once answered; also a customer who waits for the originating extension.
    pub fn callee(&self) -> Option<&LegRow> {
        self.caller().filter(|leg| {
            (self.is_unattended() || self.is_customer_leg(leg))
                && leg.answered_at.is_some()
                && !leg.late
        })
    }
}

impl State {
    /// Dials an eligible task. `None` if no trunk took the call, which then is no attempt.
    pub(crate) fn dial_unattended(
        &mut self,
        rows: &mut dyn Rows,
        EligibleTask {
            task, number, to, ..
        }: EligibleTask,
        (address, epoch, node): Anchor,
    ) -> Option<CallId> {
        let site = self.site(&task.tenant).cloned()?;
        let spec = site.campaign(&task.campaign)?;
        let from = Caller {
            number: calling_number(&site, spec),
            ..Caller::default()
        };
        let fields = [
            ("from", Value::from(from.number.as_str())),
            ("to", to.as_str().into()),
        ];
        let arrived = CallArrived {
            called: Some(number),
            ..CallArrived::new(task.tenant.clone(), address, node, epoch, from, to)
        };
        let client = site.client_of_campaign(spec);
        let mut known = customers_by_number(rows, &task.tenant, number).into_iter();
        let known = known.find(|one| task.customer.is_none() && one.is_visible_to(client));
        let mut call = self.new_call(arrived);
        let (id, until) = (call.id, self.meta.now.plus(spec.dialer.ring_ms));
        call.stage = Stage::from(Outdial { until });
        call.legs.clear();
        self.event("call.dialled", id, fields);
        if let Some(customer) = &known {
            set_call_customer(&mut call, &site, customer);
            self.event(
                "call.customer",
                id,
                [("customer", Value::from(customer.profile.id.as_str()))],
            );
        }
        self.calls.insert(call);
        self.begin_task_attempt(rows, (task, number), id, (&AgentId::from(""), true));
        if self.dial_out(id, None).is_err() {
            self.close_call(id, (Disposition::Failed, Cause::CONGESTION));
            return None;
        }
        self.set_deadline(until, Deadline::Call(id));
        Some(id)
    }
}

/// The campaign's caller ID, or else its callback number.
fn calling_number(site: &Site, spec: &CampaignSpec) -> String {
    let number = spec
        .caller_id
        .as_ref()
        .or_else(|| site.campaign_callback_number(spec))
        .cloned();
    number
        .or_else(|| site.extensions.keys().next().map(ToString::to_string))
        .unwrap_or_default()
}

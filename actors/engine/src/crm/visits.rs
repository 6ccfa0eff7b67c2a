//! On-site visits on a customer's timeline. They have no CDR, so queue statistics do not count them.

use std::collections::BTreeMap;

use strowger_model::call::Disposition;
use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::interaction::OnSiteVisit;
use strowger_model::crm::merge::canonical_id;
use strowger_model::crm::{Channel, Interaction, PastContact, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::TenantId;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::ports::{Rows, Table};

use crate::Engine;

impl Engine {
    /// Records a visit, replacing a recent one with the same reference.
    pub(crate) fn record_on_site_visit(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        visit: OnSiteVisit,
    ) -> Result<Reply, Rejection> {
        let who = canonical_id(rows, tenant, visit.customer);
        let mut customer =
            read_customer(rows, tenant, &who).ok_or_else(|| Rejection::NotFound(format!("customer {who}")))?;
        let (id, at) = (PastContact::id(&visit.reference), visit.at);
        let known = rows
            .scan(Table::Interaction, &keys::timeline(tenant, &who), None, limits::FACTS)
            .iter()
            .filter_map(|(_, row)| decode_row::<Interaction>(row))
            .find(|one| one.id == id);
        if known.as_ref().is_some_and(|one| one.channel != Channel::Visit) {
            let what = "the reference belongs to an imported contact that is not a visit";
            return Err(Rejection::Conflict(what.to_owned()));
        }
        let past = PastContact {
            moved_from: known.as_ref().map(|one| one.at).filter(|old| *old != at),
            contact: Interaction {
                id,
                tenant: tenant.clone(),
                customer: who.clone(),
                at,
                channel: Channel::Visit,
                direction: visit.direction,
                call: None,
                queue: None,
                agent: visit.agent,
                disposition: Disposition::Answered,
                wait_ms: 0,
                talk_ms: visit.duration_ms,
                survey: BTreeMap::new(),
                outcome: visit.outcome,
                note: visit.note,
                offer: None,
                guides: String::new(),
                message: None,
                campaign: None,
            },
        };
        past.check().map_err(Rejection::Conflict)?;
        customer.last_contact_at = customer.last_contact_at.max(Some(at));
        let mut writer = self.writer(rows);
        if let Some(old) = past.moved_from {
            writer.delete(Table::Interaction, &keys::interaction(tenant, &who, old, id));
        }
        writer.put(Table::Interaction, &keys::interaction(tenant, &who, at, id), &past.contact);
        writer.put(Table::Customer, &keys::customer(tenant, &who), &customer);
        self.mark_customer_dirty(tenant, &who);
        if known.is_none() {
            self.event("customer.visit", &who, [("interaction", Value::from(id.to_string()))]);
        }
        Ok(Reply::Done)
    }
}

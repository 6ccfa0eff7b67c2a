//! The live or ended call that a desktop command updates. Permission for it extends to its customer.

use std::collections::BTreeMap;

use strowger_api as api;
use strowger_dialplan::{directory, numbering};
use strowger_model::call::Caller;
use strowger_model::call::cdr::{CdrRow, read_cdr};
use strowger_model::crm::lead::lead_for_call;
use strowger_model::crm::{Customer, Direction};
use strowger_model::desktop::notes::WrapUpSummary;
use strowger_model::ids::{CallId, ClientName, CustomerId, Extension};
use strowger_model::number::E164;
use strowger_model::outbound::task::CallTask;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;

use super::Reader;
use crate::error::ApiError;
use crate::security::access_scope::{AccessScope, ScopedResource};
use crate::{tenant, view};

/// A call that the principal may update. Only [`Reader::writable_call`] creates one.
#[derive(Clone)]
#[non_exhaustive]
pub struct WritableCall {
    pub call: CallId,
    pub started_at: TimeMs,
    pub customer: Option<CustomerId>,
    pub client: Option<ClientName>,
    /// The campaign task that it was placed for.
    pub task: Option<CallTask>,
    /// The external party's number.
    pub number: Option<E164>,
    /// Its outcome and notes.
    pub summary: WrapUpSummary,
}

impl Reader {
    pub fn permit_call_write(&self, call: CallId) -> Result<(), ApiError> {
        let is_permitted = {
            let state = self.state();
            match &self.scope {
                AccessScope::Everything => true,
                AccessScope::Extension(_) => false,
                AccessScope::Agent(agent_id, _) => {
                    let key = tenant(&state).map(|tenant| (tenant, agent_id.clone()));
                    let agent = key.as_ref().and_then(|key| state.agents.get(key));
                    let is_hidden = agent.is_some_and(|agent| {
                        agent.desktop.last.as_ref().is_some_and(|last| last.call == call)
                            && !self.scope.can_view_last_call(&state, agent)
                    });
                    !is_hidden && key.is_some_and(|key| state.is_agents_call(&key, call))
                }
                AccessScope::Queues(..) | AccessScope::Client(_) => {
                    let name = call.to_string();
                    state.calls.contains_key(&call) && self.scope.can_view(&state, ScopedResource::Call(&name))
                }
            }
        };
        if is_permitted {
            return Ok(());
        }
        if let AccessScope::Agent(..) = self.scope {
            let reason = format!("may only update the current or previous call, not {call}");
            return Err(self.forbid(&reason));
        }
        if self.row::<CdrRow>(call).is_some() {
            return Ok(());
        }
        Err(self.forbid(&format!("has no access to {call}")))
    }

    /// The call, if [`Self::permit_call_write`] allows it.
    pub fn writable_call(&self, call: CallId) -> Result<WritableCall, ApiError> {
        self.permit_call_write(call)?;
        let (site, live) = (self.site()?, self.state().calls.get(&call).cloned());
        let number = live.as_ref().map(|row| view::desktop::known_number(&site, row));
        // Once the CDR is written, edits go there.
        if live.as_ref().is_none_or(|row| row.is_cdr_written)
            && let Some(row) = read_cdr(self.rows(), call)
        {
            return Ok(WritableCall {
                call,
                number: number.unwrap_or_else(|| external_number(&site, &row)),
                started_at: row.started_at,
                customer: row.customer,
                client: row.client,
                task: row.task,
                summary: row.summary,
            });
        }
        let row = live.ok_or_else(|| ApiError::not_found(call))?;
        Ok(WritableCall {
            call,
            number: number.flatten(),
            started_at: row.started_at,
            customer: row.customer,
            client: row.client,
            task: row.task,
            summary: row.summary,
        })
    }

    pub fn customer_of(&self, call: &WritableCall) -> Option<Customer> {
        self.any_customer(call.customer.as_ref()?.as_str())
    }

    /// The fields of the call's lead. Blocks.
    pub fn lead_fields(&self, site: &Site, call: &WritableCall) -> BTreeMap<String, String> {
        let source = (call.call, call.customer.as_ref(), call.client.as_ref());
        let lead = lead_for_call(self.rows(), site, source, (call.started_at, self.now()));
        lead.map(|lead| lead.content.fields).unwrap_or_default()
    }

    /// Searches the products of the call's client. Blocks.
    pub fn products(&self, site: &Site, call: &WritableCall, query: &str, limit: usize) -> Vec<api::DeskProduct> {
        view::crm::products(self.rows(), site, (query, call.client.as_ref()), limit)
    }

    /// The client whose DNC list gets an opt-out in this call.
    pub fn dnc_list_of(&self, call: &WritableCall) -> Option<ClientName> {
        let tenant = self.tenant();
        self.state().dnc_list_of_call(self.rows(), &tenant, call.call)
    }
}

fn external_number(site: &Site, row: &CdrRow) -> Option<E164> {
    // A callback's customer is the original caller.
    if row.direction == Direction::In || row.callback.is_some() {
        return numbering::e164(&site.numbering, &row.from);
    }
    // Strips the outside line prefix.
    let from = Caller::from_extension(Extension::from(row.from.as_str()));
    directory::called_e164(site, &from, &row.to)
}

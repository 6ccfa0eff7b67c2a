//! Live calls, CDRs and routing explanations.

use strowger_api as api;
use strowger_api::Action;
use strowger_model::acd::monitoring::MonitorMode;
use strowger_model::call::cdr::{CdrRow, read_cdr};
use strowger_model::conversation::ConversationRow;
use strowger_model::crm::customer::read_customer;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, CallId, CustomerId, Extension, TenantId};
use strowger_model::pbx::dial_plan::FeatureCode;
use strowger_model::ports::Table;
use strowger_model::scan::scan_all;
use strowger_model::security::access::Role;
use strowger_model::security::extension_route::{ExtensionRoute, RouteSource};
use strowger_platform::masking::HIDDEN;
use strowger_state::State;

use super::Reader;
use super::rules::MemoryRow;
use crate::call::cdr_search::{CdrScan, CdrSearchFilter, Order};
use crate::crm::customer_names;
use crate::error::ApiError;
use crate::search::Query;
use crate::security::access_scope::{AccessScope, ScopedResource};
use crate::security::principal::set_audit_target;
use crate::view::acd::{agent_name, is_outbound_call};
use crate::view::call::summary::CallSummariser;
use crate::view::desktop::party_label;
use crate::{limits, view};

impl Reader {
    /// Records the monitored parties, the mode and the supervisor's extension in the audit trail.
    pub fn describe_monitoring(&self, action: &Action) {
        let Action::CallMonitor { call, at, mode, .. } = action else {
            return;
        };
        let parties = {
            let state = self.state();
            let row = call.parse().ok();
            let row = row.and_then(|id: CallId| state.calls.get(&id));
            row.map_or_else(Vec::new, |row| match &row.agent {
                Some(agent) => vec![agent.to_string()],
                // Without an agent, the monitored parties are the internal extensions.
                None => {
                    let parties = state.monitored_parties(row, &Extension::from(at.as_str()));
                    parties.into_iter().collect()
                }
            })
        };
        let parties = if parties.is_empty() { String::new() } else { format!(" with {}", parties.join(" and ")) };
        let mode = mode.as_deref().unwrap_or(MonitorMode::Listen.as_str());
        set_audit_target(&format!("{call}{parties}, {mode} at {at}"));
    }

    /// The selected live calls.
    pub async fn calls(&self, is_selected: impl Fn(&api::Call) -> bool) -> Result<Vec<api::Call>, ApiError> {
        let (now, quality) = (self.now(), self.context.facade.live_quality());
        let mut list = {
            let state = self.state();
            let mut list = view::call::calls(&state, now, &quality);
            list.retain(|call| self.scope.can_view(&state, ScopedResource::Call(&call.id)) && is_selected(call));
            for call in &mut list {
                redact_for_agent(&state, &self.scope, call);
            }
            list
        };
        customer_names::fill_call_names(&self.context, &mut list).await?;
        Ok(list)
    }

    pub async fn call(&self, id: CallId) -> Result<Option<api::Call>, ApiError> {
        let (now, quality) = (self.now(), self.context.facade.live_quality());
        let mut call = {
            let state = self.state();
            let row = state.calls.get(&id);
            row.filter(|row| row.is_visible(self, &state)).map(|row| {
                let mut call = view::call::call(&state, row, now, &quality);
                redact_for_agent(&state, &self.scope, &mut call);
                call
            })
        };
        customer_names::fill_call_names(&self.context, call.as_mut_slice()).await?;
        Ok(call)
    }

    /// False for an agent if another party started the consult in this call.
    pub fn controls_consult(&self, call: CallId) -> bool {
        let state = self.state();
        let row = state.calls.get(&call);
        row.is_none_or(|row| self.scope.controls_consult(&state, row))
    }

    /// Renders a CDR. Exports leave out the customer's name.
    pub fn cdr(&self, row: &CdrRow, with_name: bool) -> api::Cdr {
        let cdr = view::call::cdr(&row.id.0.to_be_bytes(), row);
        let customer = row.customer.as_ref().filter(|_| with_name);
        api::Cdr { name: self.customer_name(&row.tenant, customer), ..self.scope.withheld_in_cdr(row).redact(cdr) }
    }

    pub(super) fn customer_name(&self, tenant: &TenantId, id: Option<&CustomerId>) -> Option<String> {
        let customer = read_customer(self.rows(), tenant, id.filter(|_| self.can_view_names())?)?;
        Some(customer.profile.name).filter(|name| !name.is_empty())
    }

    /// Starts a CDR search. The filter's scope is replaced with the principal's. Blocks.
    pub fn search_cdrs(&self, mut filter: CdrSearchFilter, order: Order) -> CdrScan {
        filter.scope = self.scope.clone();
        CdrScan::begin(filter, order, self.rows())
    }

    /// The next results of a search. Blocks.
    pub fn next_cdrs(&self, search: &mut CdrScan, limit: usize, with_names: bool) -> Vec<api::Cdr> {
        let found = search.next_indexed(self.rows(), &self.index(), Query::Everything, limit).into_iter();
        found.map(|(_, row)| self.cdr(&row, with_names)).collect()
    }

    /// Resolves the number to dial. An agent's last caller can be called back with the redial code, or by the masked
    /// form of the number.
    pub fn resolve_redial(&self, tenant: &TenantId, extension: &str, to: String) -> Result<String, ApiError> {
        let is_masked = to.contains(HIDDEN) && !self.mask.shows_numbers();
        let state = self.state();
        let code = state.site(tenant).and_then(|site| FeatureCode::for_site(site, &to));
        if code != Some(FeatureCode::Redial) && !is_masked {
            return Ok(to);
        }
        let station = (tenant.clone(), Extension::from(extension));
        let last = state.last_caller(&station);
        // Only agents may dial a masked number: they see no other number with this suffix, whereas a supervisor might
        // mean a different one.
        let is_agent = matches!(self.scope, AccessScope::Agent(..));
        let last = last.filter(|last| !is_masked || is_agent && self.mask.redact_text(last) == to.as_str());
        last.map(str::to_owned).ok_or_else(|| {
            let next = match is_masked {
                true => "the number is masked: schedule a callback instead",
                false => "dial the full number",
            };
            ApiError::bad_request(format!("cannot resolve {to} to a number"), next)
        })
    }

    /// Refuses to forward an extension to an external number if a queue, number or IVR menu routes calls to it. Only
    /// administrators may send such calls to external numbers.
    pub fn permit_forward(&self, action: &Action) -> Result<(), ApiError> {
        let (extension, numbers): (_, Vec<&String>) = match action {
            Action::ExtensionForward { extension, always, busy, no_answer, unreachable, .. } => {
                (extension, [always, busy, no_answer, unreachable].into_iter().flatten().collect())
            }
            Action::ExtensionFollowMe { extension, enabled: None | Some(true), numbers, .. } => {
                (extension, numbers.iter().flatten().collect())
            }
            _ => return Ok(()),
        };
        let extension = Extension::from(extension.as_str());
        let state = self.state();
        let Some(active) = state.first_site().filter(|_| self.role != Role::Admin) else {
            return Ok(());
        };
        let chain = |by: &Extension, to: &str| state.forwarding_chain(&active.site, by, to);
        let is_diverted = |route: &ExtensionRoute| {
            let is_overflow = self.role == Role::Supervisor && matches!(route.source, RouteSource::Queue(_));
            (is_overflow || active.delegated_routes.contains(route))
                && chain(&route.extension, route.extension.as_str()).extensions.contains(&extension)
        };
        // Turning Follow Me on activates its stored list.
        let activates = matches!(action, Action::ExtensionFollowMe { enabled: Some(true), numbers: None, .. });
        let stored = state.forwarding.get(&(active.site.tenant.clone(), extension.clone())).filter(|_| activates);
        let mut numbers = stored.into_iter().flat_map(|row| &row.follow_me.numbers).chain(numbers);
        if numbers.any(|to| !to.is_empty() && chain(&extension, to).is_external)
            && active.site.extension_routes().iter().any(is_diverted)
        {
            let reason = format!(
                "may not forward {extension} to an external number while a queue, number or IVR menu routes calls to it"
            );
            let mut error = self.forbid(&reason);
            "remove that destination, or ask an administrator for an `outside:` destination"
                .clone_into(&mut error.0.next);
            return Err(error);
        }
        Ok(())
    }

    /// The outcome of a call in one sentence.
    pub fn call_summary(&self, id: &str) -> Result<String, ApiError> {
        let missing = || ApiError::not_found(format!("call {id}"));
        let call: CallId = id.parse().map_err(|_| missing())?;
        let now = self.now();
        let record = self.row::<CdrRow>(call);
        let person = |tenant: &TenantId, customer: Option<&CustomerId>, number: &str| {
            let number = Some(number).filter(|number| !number.is_empty());
            self.customer_name(tenant, customer).unwrap_or_else(|| number.unwrap_or("An anonymous caller").to_owned())
        };
        let state = self.state();
        // An agent's display name comes from its extension in the site.
        let agent = |agent: &AgentId| {
            let mut sites = state.sites.values().map(|row| &row.site);
            let name = sites.find_map(|site| agent_name(site, agent));
            name.unwrap_or_else(|| agent.to_string())
        };
        // On an outbound call, the customer is the callee.
        let names =
            |tenant: &TenantId, customer: Option<&CustomerId>, (from, to): (&str, Option<&str>)| CallSummariser {
                caller: match to {
                    Some(_) => state.site(tenant).map_or_else(|| from.to_owned(), |site| party_label(site, from)),
                    None => person(tenant, customer, from),
                },
                called: to.map(|to| person(tenant, customer, to)),
                agent: &agent,
            };
        let summary = if let Some(row) = record {
            let to = Some(row.external_number()).filter(|to| !to.is_empty() && row.is_outbound());
            names(&row.tenant, row.customer.as_ref(), (&row.from, to)).summarise_cdr(&row)
        } else {
            let live = state.calls.get(&call);
            let live = live.filter(|row| row.is_visible(self, &state));
            let row = live.ok_or_else(missing)?;
            let to = Some(row.to.as_str()).filter(|to| !to.is_empty() && is_outbound_call(row));
            let parties = (row.from.number.as_str(), to);
            names(&row.tenant, row.customer.as_ref(), parties).summarise_live(row, now)
        };
        Ok(summary)
    }

    /// The ACD's explanations of the offers of a call or conversation. Blocks.
    pub fn explanations(&self, id: &str) -> Result<Vec<api::Explanation>, ApiError> {
        let mut found;
        if id.starts_with("int_") {
            let id = self.find::<ConversationRow>(id)?.id;
            found = self.all_explanations(id.0);
            found.retain(|explanation| self.scope.has_queue(&explanation.queue.as_str().into()));
            found.iter_mut().for_each(|explanation| explanation.call = id.to_string());
        } else {
            let call = id.parse().ok().and_then(|id| self.call_explanations(id));
            found = call.ok_or_else(|| ApiError::not_found(format!("call {id}")))?;
        }
        // Shared agents may have been busy with another client's callers.
        let is_visible = |agent: &str| !self.scope.is_client_scope() || self.can_view(ScopedResource::Agent(agent));
        for explanation in &mut found {
            explanation.candidates.retain(|agent| is_visible(&agent.agent));
            explanation.excluded.retain(|agent| is_visible(&agent.agent));
        }
        Ok(found)
    }

    fn call_explanations(&self, call: CallId) -> Option<Vec<api::Explanation>> {
        // A copy, since the call may end while the store is read.
        let live = self.state().calls.get(&call).cloned();
        let mut found = self.all_explanations(call.0);
        let is_visible = match (read_cdr(self.rows(), call), live) {
            (Some(row), _) => {
                view::call::summary::annotate_missed_offers(&mut found, &row.counted, &row.legs);
                self.scope.can_view_cdr(&row)
            }
            (None, Some(row)) => {
                view::call::summary::annotate_missed_offers(&mut found, &row.counted, &row.legs);
                row.is_visible(self, &self.state())
            }
            (None, None) if found.is_empty() => return None,
            (None, None) => false,
        };
        found.retain(|explanation| self.scope.had_queue(&explanation.queue.as_str().into(), call.0));
        (is_visible || !self.scope.is_client_scope()).then_some(found)
    }

    fn all_explanations(&self, id: u64) -> Vec<api::Explanation> {
        let rows = scan_all(self.rows(), Table::Explanation, id.to_be_bytes().into(), None);
        rows.take(limits::PAGE_MAX)
            .filter_map(|(_, value)| Some(view::acd::explanation(&decode_row(&value)?)))
            .collect()
    }
}

/// Removes what an agent must not see from a call: monitoring supervisors and withheld numbers.
pub(super) fn redact_for_agent(state: &State, scope: &AccessScope, call: &mut api::Call) {
    if !matches!(scope, AccessScope::Agent(..)) {
        return;
    }
    let row = call.id.parse().ok();
    if let Some(row) = row.and_then(|id: CallId| state.calls.get(&id)) {
        view::call::hide_monitors(call, row);
        *call = scope.withheld_in_call(row).redact(call.clone());
    }
}

//! Admits "call me back" requests as queue callbacks.
//!
//! Anyone can enter any number, so the toll fraud and harassment limits are enforced here, cluster-wide. An admitted
//! request is dialled only when an agent is free, is subject to the normal spending limits, and gets no VIP priority.

use strowger_model::acd::callback::CallbackRow;
use strowger_model::acd::web_callback::{WebCallback, WebCallbackLog};
use strowger_model::call::Caller;
use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::customer::customers_by_number;
use strowger_model::ids::{CallId, TrunkName};
use strowger_model::keys::tenant_key;
use strowger_model::limits;
use strowger_model::number::E164;
use strowger_model::ports::{Rows, Table};
use strowger_model::site::{AccountSpec, Site};
use strowger_state::State;
use strowger_state::store::read_row;

use crate::Engine;

impl Engine {
    /// Queues the callback. A number that already has one keeps it, which also makes retries safe.
    pub(crate) fn request_web_callback(&mut self, rows: &mut dyn Rows, request: &WebCallback) -> Reply {
        match self.admit_web_callback(rows, request) {
            Ok(()) => Reply::Done,
            Err(reason) => Reply::Refused(Rejection::Conflict(reason.to_owned())),
        }
    }

    fn admit_web_callback(&mut self, rows: &mut dyn Rows, request: &WebCallback) -> Result<(), &'static str> {
        let WebCallback { tenant, account, number } = request;
        let site = self.site(tenant).cloned().ok_or("no site is configured")?;
        let spec = site.accounts.get(account).ok_or("the chat was removed")?;
        let from = self.web_caller(&site, spec, *number)?;
        if self.callback_of_caller(tenant, &spec.queue, &from).is_some() {
            return Ok(());
        }
        self.count_web_callback(rows, request, spec.chat.callbacks_per_day)?;
        // A screen pop is safe even if the visitor entered someone else's number: the agent is connected to that
        // number's owner, so the visitor learns nothing.
        let mut customers = customers_by_number(&*rows, tenant, *number).into_iter();
        let customer = customers.find(|customer| customer.is_visible_to(site.client_of_queue(&spec.queue)));
        let (id, now) = (CallId(self.mint_id()), self.state.meta.now);
        self.emit_callback_scheduled(id, &spec.queue, &from.number);
        self.state.callbacks.insert(CallbackRow {
            customer: customer.map(|customer| customer.profile.id),
            ..CallbackRow::new(id, tenant.clone(), spec.queue.clone(), from, spec.chat.callback_caller_id.clone(), now)
        });
        self.index_callback(id);
        Ok(())
    }

    /// The party to dial, if the number may be called.
    fn web_caller(&self, site: &Site, spec: &AccountSpec, number: E164) -> Result<Caller, &'static str> {
        let rule = site.queues.get(&spec.queue).and_then(|queue| queue.treatment.callback.as_ref());
        let rule = rule.ok_or("the queue has no callbacks")?;
        let e164 = number.to_string();
        if !spec.chat.callback_numbers.iter().any(|prefix| e164.starts_with(prefix.as_str())) {
            return Err("the number is not in `callback_numbers`");
        }
        // With a dial prefix, the number is dialled in national format.
        let numbering = &site.numbering;
        let dialled = match e164.strip_prefix(&format!("+{}", numbering.country)) {
            _ if rule.prefix.is_empty() => e164.clone(),
            Some(national) => format!("{}{national}", numbering.trunk_prefix),
            None => e164.replace('+', &numbering.international_prefix),
        };
        let from = Caller {
            number: dialled,
            // Placeholder that marks an external party; replaced by the trunk that carries the call.
            trunk: Some(TrunkName::from("web")),
            e164: Some(number),
            ..Caller::default()
        };
        let is_allowed = State::can_call_back(site, &e164) && self.is_caller_dialable(&site.tenant, &from, rule);
        is_allowed.then_some(from).ok_or("the number is barred or has no outbound route")
    }

    fn count_web_callback(
        &mut self,
        rows: &mut dyn Rows,
        request: &WebCallback,
        per_day: usize,
    ) -> Result<(), &'static str> {
        let (key, now) = (tenant_key(&request.tenant, request.account.as_str()), self.state.meta.now);
        let mut log: WebCallbackLog = read_row(rows, Table::WebCallback, &key).unwrap_or_default();
        log.requests.retain(|(at, _)| now.since(*at) < limits::DAY_MS);
        // Only 16 bits are stored, too few to identify the number. Numbers that collide merely share a limit.
        let [high, low, ..] = *blake3::hash(request.number.to_string().as_bytes()).as_bytes();
        let digest = u16::from_be_bytes([high, low]);
        if log.requests.len() >= per_day || self.state.callbacks.len() >= limits::CALLBACKS {
            return Err("`callbacks_per_day` or the limit of pending callbacks is reached");
        }
        if log.requests.iter().filter(|(_, other)| *other == digest).count() >= limits::WEB_CALLBACKS_PER_NUMBER {
            return Err("the daily limit of this number is reached");
        }
        log.requests.push((now, digest));
        self.writer(rows).put(Table::WebCallback, &key, &log);
        Ok(())
    }
}

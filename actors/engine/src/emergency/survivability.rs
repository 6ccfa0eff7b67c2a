//! Emergency calls without quorum.
//!
//! A partitioned node runs a private copy of the state machine, seeded by `State::survivability_rows`, so that
//! emergency routing has one implementation. Only the CDRs of its calls are merged back into the replicated state.

use strowger_model::call::cdr::CdrRow;
use strowger_model::command::Reply;
use strowger_model::crm::Direction;
use strowger_model::ids::CdrId;
use strowger_model::operations::event::Value;
use strowger_model::pbx::dial_plan::emergency_service;
use strowger_model::ports::Rows;

use crate::Engine;
use crate::call::legs::endpoints;

impl Engine {
    /// Stores the CDR of a call that was connected without quorum, unless it is stored already.
    pub(crate) fn local_call_ended(&mut self, rows: &dyn Rows, mut cdr: CdrRow) -> Reply {
        let call = cdr.call;
        if self.ended_call_cdr(rows, call).is_some() {
            return Reply::Done;
        }
        (cdr.id, cdr.committed_at) = (CdrId(self.mint_id()), Some(self.state.meta.now));
        self.event("call.arrived", call, endpoints(cdr.from.as_str(), cdr.to.as_str()));
        let site = self.site(&cdr.tenant).cloned();
        if let Some(service) = site.as_ref().and_then(|site| emergency_service(site, &cdr.to)) {
            self.event("call.emergency", call, [("service", Value::from(service))]);
            // Only the CDR is merged from the private state machine, so the callback window must be opened again here.
            if cdr.direction == Direction::Out {
                self.open_emergency_window(&(cdr.tenant.clone(), cdr.from.as_str().into()));
            }
        }
        self.store_cdr(cdr);
        Reply::Done
    }

    /// Moves pinned addresses back to the nodes that pinned them. An address may have been moved away before its node
    /// could report the pin.
    pub(crate) fn return_pinned_addresses(&mut self) {
        let nodes = self.state.nodes.values().filter(|node| node.is_serving());
        let pins = nodes.flat_map(|node| node.host.pinned.iter().map(|address| (*address, node.id)));
        for (address, node) in pins.collect::<Vec<_>>() {
            let address = self.placement_lead(address);
            let row = self.state.addresses.get(&address).filter(|row| !row.barred.contains_key(&node));
            // If the current holder has pinned the address too, a move would drop its emergency call.
            if let Some(holder) = row.and_then(|row| row.holder)
                && !self.is_pinned(address)
            {
                self.move_address(address, node);
                self.move_calls(holder);
            }
        }
    }
}

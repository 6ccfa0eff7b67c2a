//! Fax queries.

use strowger_model::call::{CallRow, Caller};
use strowger_model::conversation::ConversationParty;
use strowger_model::ids::TenantId;
use strowger_model::pbx::dial_plan::{Destination, route};
use strowger_model::site::{FaxSpec, Script};

use crate::State;
use crate::call::parties::lookup_number;

impl State {
    pub fn fax_line(&self, tenant: &TenantId, line: &str) -> Option<&FaxSpec> {
        self.site(tenant)?.faxes.get(line)
    }

    /// True if a number leads straight to a fax line with T.38.
    pub fn answers_t38(&self, tenant: &TenantId, from: &Caller, to: &str) -> bool {
        let destination = self.site(tenant).map(|site| route(site, |hours| self.is_open(tenant, hours), from, to));
        let Some(Destination::Script(Script::Fax(line))) = destination else {
            return false;
        };
        self.fax_line(tenant, &line).is_some_and(|spec| spec.t38)
    }

    /// The sender of an inbound fax. A guest's number is unverified, and a withheld one is not stored.
    pub fn fax_sender(&self, call: &CallRow) -> ConversationParty {
        let caller = self.served_party(call);
        let claimed = if caller.hidden { String::new() } else { caller.number.clone() };
        match lookup_number(caller) {
            Some(address) => ConversationParty { address, ..ConversationParty::default() },
            None => ConversationParty { claimed, ..ConversationParty::default() },
        }
    }
}

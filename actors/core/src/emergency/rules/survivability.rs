//! Emergency calls without quorum.
//!
//! A node that is cut off runs a private copy of the state machine, seeded by [`State::survivability_rows`], so that
//! emergency routing has one implementation. Only the CDRs of its calls come back to the replicated state.

use std::sync::Arc;

use crate::call::Caller;
use crate::call::cdr::{CdrRow, read_cdr};
use crate::cluster::meta::META_KEY;
use crate::crm::Direction;
use crate::ids::{CdrId, Extension, NodeId};
use crate::operations::event::Value;
use crate::pbx::dial_plan::emergency_service;
use crate::ports::{Row, Rows, Table};
use crate::site::{Mailboxes, Site, Target};
use crate::state::command::Reply;
use crate::state::engine::table::StateRow;
use crate::state::{SiteRow, State, encode_row};
use crate::time::TimeMs;

/// Log indexes from here on belong to private copies. Ids contain their index, so they never collide with
/// replicated ones.
pub const LOCAL_INDEX: u64 = 1 << 47;

impl State {
    /// True if a site has emergency numbers, and a trunk to reach them.
    pub fn has_emergency_route(&self) -> bool {
        let mut sites = self.sites.values().map(|row| &row.site);
        sites.any(|site| !site.emergency.is_empty() && !site.trunks.is_empty())
    }

    /// The rows of a private copy: this node alone, with the addresses that it holds, and no calls.
    pub fn survivability_rows(&self, node: NodeId) -> Vec<(Table, Row)> {
        fn stored<R: StateRow>(row: &R) -> (Table, Row) {
            (R::TABLE, (row.stored_key(), encode_row(row)))
        }
        let mut rows = vec![(Table::Meta, (META_KEY.to_vec(), encode_row(&self.meta)))];
        rows.extend(self.nodes.get(&node).map(stored));
        rows.extend(
            self.addresses
                .values()
                .filter(|row| row.holder == Some(node))
                .map(stored),
        );
        rows.extend(self.sites.values().map(|row| stored(&local_site(row))));
        rows.extend(self.registrations.values().map(stored));
        rows.extend(self.trunks.values().map(stored));
        rows.extend(self.usage.values().map(stored));
        rows.extend(self.hours.values().map(stored));
        rows.extend(self.phones.values().map(stored));
        rows
    }

    /// The extension to ring if a call may be an emergency callback, while other calls are refused.
    ///
    /// That is the dialled one, or the one with that emergency caller ID.
    /// If the trunk presents one number for all extensions, the service knows no
    /// other, so any call goes to the last emergency caller.
    pub fn emergency_callback_target(
        &self,
        site: &Site,
        (from, to): (&Caller, &str),
        now: TimeMs,
    ) -> Option<Extension> {
        let trunk = site.trunks.get(from.trunk.as_ref()?)?;
        let dialled = match site.numbers.get(to).map(|number| &number.target) {
            Some(Target::Extension(extension)) => extension.as_str(),
            _ => to,
        };
        let waiting = || {
            self.recent_emergency_callers(now)
                .filter(|row| row.tenant == site.tenant)
        };
        let direct = waiting().find(|row| row.extension.as_str() == dialled);
        let last = waiting()
            .filter(|_| !trunk.caller_id.rewrites_numbers())
            .max_by_key(|row| row.emergency_at);
        direct
            .or_else(|| self.emergency_caller_at(site, to, now))
            .or(last)
            .map(|row| row.extension.clone())
    }

    /// Stores the CDR of a call that was connected without quorum, unless it is stored already.
    pub(crate) fn local_call_ended(&mut self, rows: &dyn Rows, mut cdr: CdrRow) -> Reply {
        let call = cdr.call;
        if self.batch.cdrs.iter().any(|new| new.call == call) || read_cdr(rows, call).is_some() {
            return Reply::Done;
        }
        (cdr.id, cdr.committed_at) = (CdrId(self.mint_id()), Some(self.meta.now));
        self.event(
            "call.arrived",
            call,
            [
                ("from", Value::from(cdr.from.as_str())),
                ("to", cdr.to.as_str().into()),
            ],
        );
        let site = self.site(&cdr.tenant).cloned();
        if let Some(service) = site
            .as_ref()
            .and_then(|site| emergency_service(site, &cdr.to))
        {
            self.event("call.emergency", call, [("service", Value::from(service))]);
            if cdr.direction == Direction::Out {
                self.open_emergency_window(&(cdr.tenant.clone(), cdr.from.as_str().into()));
            }
        }
        self.store_cdr(cdr);
        Reply::Done
    }

    /// Returns pinned addresses to their nodes. They may have moved before the node could report them.
    pub(crate) fn return_pinned_addresses(&mut self) {
        let nodes = self.nodes.values().filter(|node| node.is_serving());
        let pins =
            nodes.flat_map(|node| node.host.pinned.iter().map(|address| (*address, node.id)));
        for (address, node) in pins.collect::<Vec<_>>() {
            let address = self.placement_lead(address);
            let row = self
                .addresses
                .get(&address)
                .filter(|row| !row.barred.contains_key(&node));
            if let Some(holder) = row.and_then(|row| row.holder)
                && !self.is_pinned(address)
            {
                self.move_address(address, node);
                self.move_calls(holder);
            }
        }
    }
}

/// The site without everything that would have to be stored: queues, IVR, voicemail, recording and CRM.
fn local_site(row: &SiteRow) -> Arc<SiteRow> {
    let mut site = Site::clone(&row.site);
    site.numbers.retain(|_, number| {
        number.record = None;
        matches!(number.target, Target::Extension(_) | Target::Group(_))
    });
    site.mailboxes = Mailboxes::default();
    site.queues.clear();
    site.agents.clear();
    site.menus.clear();
    site.flows.clear();
    site.clients.clear();
    site.crms.clear();
    Arc::new(SiteRow {
        tenures: Arc::default(),
        delegated_routes: [].into(),
        site: Arc::new(site),
        text: String::new(),
        ..*row
    })
}

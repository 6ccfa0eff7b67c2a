//! Local survivability: the reduced state with which a node that has lost quorum can still place emergency calls.

use std::sync::Arc;

use strowger_model::call::Caller;
use strowger_model::cluster::meta::META_KEY;
use strowger_model::encoding::encode_row;
use strowger_model::ids::{Extension, NodeId};
use strowger_model::ports::{Row, Table};
use strowger_model::site::row::SiteRow;
use strowger_model::site::{Mailboxes, Site, Target};
use strowger_model::time::TimeMs;

use crate::State;
use crate::table::StateRow;

/// The first log index of a node's local survivability state. Ids embed their log index, so local ids never collide
/// with replicated ones.
pub const LOCAL_INDEX: u64 = 1 << 47;

impl State {
    /// True if a site has emergency numbers, and a trunk to reach them.
    pub fn has_emergency_route(&self) -> bool {
        let mut sites = self.sites.values().map(|row| &row.site);
        sites.any(|site| !site.emergency.is_empty() && !site.trunks.is_empty())
    }

    /// The rows of the local survivability state: this node alone, with the addresses that it holds, and no calls.
    pub fn survivability_rows(&self, node: NodeId) -> Vec<(Table, Row)> {
        fn stored<R: StateRow>(row: &R) -> (Table, Row) {
            (R::TABLE, (row.stored_key(), encode_row(row)))
        }
        let mut rows = vec![(Table::Meta, (META_KEY.to_vec(), encode_row(&self.meta)))];
        rows.extend(self.nodes.get(&node).map(stored));
        rows.extend(self.addresses.values().filter(|row| row.holder == Some(node)).map(stored));
        rows.extend(self.sites.values().map(|row| stored(&local_site(row))));
        rows.extend(self.registrations.values().map(stored));
        rows.extend(self.trunks.values().map(stored));
        rows.extend(self.usage.values().map(stored));
        rows.extend(self.hours.values().map(stored));
        rows.extend(self.phones.values().map(stored));
        rows
    }

    /// The extension to ring if an inbound call may be a callback from an emergency service, while other calls are
    /// refused.
    ///
    /// The target is the recent emergency caller that was dialled, directly or by its emergency caller ID. If the trunk
    /// presents one number for all extensions, the service can only dial that number, so any call goes to the last
    /// emergency caller.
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
        let recent_callers = || self.recent_emergency_callers(now).filter(|row| row.tenant == site.tenant);
        let direct = recent_callers().find(|row| row.extension.as_str() == dialled);
        let last = recent_callers().filter(|_| !trunk.caller_id.rewrites_numbers()).max_by_key(|row| row.emergency_at);
        direct.or_else(|| self.emergency_caller_at(site, to, now)).or(last).map(|row| row.extension.clone())
    }
}

/// A copy of the site without the features that need persistent storage: queues, IVR, voicemail, recording and CRM.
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
        ownership_history: Arc::default(),
        delegated_routes: [].into(),
        preview: None,
        site: Arc::new(site),
        text: String::new(),
        ..*row
    })
}

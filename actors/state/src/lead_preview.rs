//! Previews a lead import by running its real rules on a copy of the campaign, with the writes held in memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use strowger_model::command::{LeadBatch, LeadsImported, Rejection};
use strowger_model::ids::{CampaignName, TenantId};
use strowger_model::ports::{Row, Rows, RowsRead, Table};
use strowger_model::time::TimeMs;

use crate::State;

/// Keeps the preview's ids apart from those that the cluster mints while it runs.
const INDEX_GAP: u64 = 1 << 32;

/// Buffered writes by table and key; a `None` value is a deletion.
type Writes = BTreeMap<(Table, Vec<u8>), Option<Vec<u8>>>;

/// The lead import function. The composition root supplies it, because the engine depends on this crate.
pub type ImportLeads = fn(&mut State, &mut dyn Rows, &TenantId, LeadBatch) -> Result<LeadsImported, Rejection>;

/// A sequence of imports that stores nothing.
#[derive(Debug)]
pub struct LeadPreview {
    tenant: TenantId,
    state: Box<State>,
    writes: Writes,
}

impl LeadPreview {
    /// Copies the parts of the in-memory state that an import reads.
    pub fn new(live: &State, tenant: TenantId, campaign: &CampaignName, now: TimeMs) -> Self {
        let mut state = Box::<State>::default();
        state.meta.clone_from(&live.meta);
        state.meta.index += INDEX_GAP;
        state.meta.now = now.max(live.meta.now);
        if let Some(site) = live.sites.get(&tenant) {
            state.sites.insert(Arc::clone(site));
        }
        if let Some(row) = live.campaigns.get(&(tenant.clone(), campaign.clone())) {
            state.campaigns.insert(row.clone());
        }
        for list in live.lists_of(&tenant, campaign) {
            state.lead_lists.insert(list.clone());
        }
        Self { tenant, state, writes: Writes::new() }
    }

    /// Previews one batch, taking the effects of the earlier batches into account.
    pub fn preview_batch(
        &mut self,
        import: ImportLeads,
        stored: &dyn RowsRead,
        batch: LeadBatch,
    ) -> Result<LeadsImported, Rejection> {
        self.state.meta.index += 1;
        self.state.batch = Default::default();
        let mut rows = Overlay { stored, writes: &mut self.writes };
        import(&mut self.state, &mut rows, &self.tenant, batch)
    }
}

struct Overlay<'a> {
    stored: &'a dyn RowsRead,
    writes: &'a mut Writes,
}

impl RowsRead for Overlay<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        let written = self.writes.get(&(table, key.to_vec())).cloned();
        written.unwrap_or_else(|| self.stored.get(table, key))
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        let written = self
            .writes
            .range((table, prefix.to_vec())..)
            .take_while(|((written_table, key), _)| *written_table == table && key.starts_with(prefix))
            .filter(|((_, key), _)| after < Some(key.as_slice()));
        let (mut merged, mut deleted) = (BTreeMap::new(), 0_usize);
        for ((_, key), value) in written {
            if merged.len() - deleted == limit {
                break;
            }
            deleted += usize::from(value.is_none());
            merged.insert(key.clone(), value.clone());
        }
        for (key, value) in self.stored.scan(table, prefix, after, limit.saturating_add(deleted)) {
            merged.entry(key).or_insert(Some(value));
        }
        merged.into_iter().filter_map(|(key, value)| Some((key, value?))).take(limit).collect()
    }
}

impl Rows for Overlay<'_> {
    fn put(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        self.writes.insert((table, key.to_vec()), Some(value));
    }

    fn delete(&mut self, table: Table, key: &[u8]) {
        self.writes.insert((table, key.to_vec()), None);
    }
}

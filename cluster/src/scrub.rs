//! Verifies the checksums of the whole store in small steps, while the node runs. The caller controls the rate.

use std::collections::{BTreeMap, VecDeque};

use rocksdb::{Direction, IteratorMode, ReadOptions};
use smart_default::SmartDefault;
use strowger_port::Table;

use crate::store::{Family, keys, verify_checksum};
use crate::{Cluster, Liveness, Role, StoreError, limits};

/// One pass over the store. It holds no snapshot between steps, so it never delays the purge after an erasure.
#[derive(SmartDefault)]
pub struct Scrub {
    #[default(Family::ALL.into())]
    families: VecDeque<Family>,
    from: Vec<u8>,
    /// The number of rows that are intact but cannot be decoded, by table.
    pub undecodable: BTreeMap<Table, u64>,
}

impl Scrub {
    /// Verifies the next [`limits::SCRUB_STEP_BYTES`] bytes. Returns false at the end of the pass. This call blocks.
    ///
    /// # Errors
    /// Fails if the data is corrupt or unreadable. Corruption also fences the node, unless the node is needed for a
    /// quorum: corruption in rarely read data does not justify stopping all calls.
    pub fn step(
        &mut self,
        cluster: &Cluster,
        is_readable: fn(Table, &[u8], &[u8]) -> bool,
    ) -> Result<bool, StoreError> {
        self.verify(cluster, is_readable).inspect_err(|error| {
            if error.is_corruption() && cluster.has_quorum_without_self() {
                cluster.core.store.error_latch().raise(error);
            }
        })
    }

    fn verify(&mut self, cluster: &Cluster, is_readable: fn(Table, &[u8], &[u8]) -> bool) -> Result<bool, StoreError> {
        let Some(&family) = self.families.front() else {
            return Ok(false);
        };
        let store = &cluster.core.store;
        let mut options = ReadOptions::default();
        options.fill_cache(false);
        let start = IteratorMode::From(&self.from, Direction::Forward);
        let rows = store.db().iterator_cf_opt(store.family(family), options, start);
        let mut bytes = 0;
        for row in rows {
            let (key, stored) = row?;
            if bytes >= limits::SCRUB_STEP_BYTES {
                self.from = key.into_vec();
                return Ok(true);
            }
            bytes += key.len() + stored.len();
            let value = verify_checksum(family, &key, stored.into_vec())?;
            if let Some((table, key)) = keys::parse_row(cluster.core.group, &key)
                && keys::family_of(table) == family
                && !is_readable(table, key, &value)
            {
                *self.undecodable.entry(table).or_default() += 1;
            }
        }
        self.families.pop_front();
        self.from.clear();
        Ok(true)
    }
}

impl Cluster {
    /// When the last scrub of this node completed, in ms since 1970 UTC.
    pub fn scrubbed_ms(&self) -> Option<u64> {
        *self.core.scrubbed_ms.lock()
    }

    pub fn set_scrubbed_ms(&self, at: Option<u64>) {
        *self.core.scrubbed_ms.lock() = at;
    }

    /// True if the other healthy voters form a quorum.
    fn has_quorum_without_self(&self) -> bool {
        let unavailable = self.unavailable_nodes();
        let mut voters = self.members();
        voters.retain(|member| member.role == Role::Voter);
        let healthy = voters.iter().filter(|voter| {
            matches!(voter.liveness, Liveness::Alive { .. })
                && voter.node != self.node()
                && !unavailable.contains_key(&voter.node)
        });
        healthy.count() * 2 > voters.len()
    }
}

//! The caches behind `GET /v1/live`. They make a request's cost depend on how much has changed rather than on the size
//! of the site.
//!
//! A [`Frame`] holds the data that all access scopes share. Rendered rows are cached per permission set and never
//! shared between sets.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use axum::body::Bytes;
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};
use smart_default::SmartDefault;
use strowger_api as api;
use strowger_model::ids::{AgentId, CallId, TenantKey};
use strowger_model::site::Site;
use strowger_state::State;
use strowger_state::change_journal::Journal;
use tokio::time::Instant;

use super::dashboard_cache::DashboardCacheKey;
use crate::commit::internal_error;
use crate::error::ApiError;
use crate::response_cache::Slots;
use crate::view::acd::live_snapshot::LiveSnapshot;
use crate::view::operations::alarms::Finding;
use crate::{NodeContext, limits};

#[derive(Default)]
pub(crate) struct LiveCache {
    frame: tokio::sync::Mutex<Option<Arc<Frame>>>,
    pub dashboards: Slots<DashboardCacheKey, LiveDashboard>,
    pub agents: Slots<DashboardCacheKey, LiveTable<TenantKey<AgentId>>>,
    pub calls: Slots<DashboardCacheKey, LiveTable<CallId>>,
}

impl LiveCache {
    /// The shared frame. A site change invalidates it early, because it may reassign queues.
    pub async fn frame(&self, context: &NodeContext) -> Arc<Frame> {
        let requested = Instant::now();
        let mut latest = self.frame.lock().await;
        let current = latest.clone().filter(|frame| {
            requested < frame.at + limits::LIVE_FRAME && frame.position.matches_site(&context.state.read())
        });
        match current {
            Some(frame) => frame,
            None => Arc::clone(latest.insert(Arc::new(Frame::take(context).await))),
        }
    }
}

/// A snapshot of all agents, calls and alarms, before any access scope is applied.
pub(crate) struct Frame {
    pub at: Instant,
    pub snapshot: LiveSnapshot,
    pub findings: Vec<Finding>,
    position: Position,
}

impl Frame {
    pub async fn take(context: &NodeContext) -> Self {
        context.recent.load_missing(&context.state, &context.cluster, context.now()).await;
        let (at, now) = (Instant::now(), context.now());
        let position = Position::of(&context.state.read());
        let (findings, quality) = (context.all_findings(now), context.facade.live_quality());
        let snapshot = LiveSnapshot::take(&context.state.read(), now, quality);
        Self { at, snapshot, findings, position }
    }

    /// See [`api::LiveChanges::age_ms`].
    pub fn age_ms(&self, state: &State) -> u64 {
        match state.meta.index == self.position.index {
            true => 0,
            false => u64::try_from(self.at.elapsed().as_millis() + 1).unwrap_or(u64::MAX),
        }
    }
}

/// A cache's position in the state and its journals.
#[derive(Default)]
pub(crate) struct Position {
    site: Option<Arc<Site>>,
    index: u64,
    pub agents: u64,
    pub calls: u64,
}

impl Position {
    pub fn of(state: &State) -> Self {
        Self {
            site: state.first_site().map(|row| Arc::clone(&row.site)),
            index: state.meta.index,
            agents: state.agents.journal().position(),
            calls: state.calls.journal().position(),
        }
    }

    /// False after a site change, and after a reload of the state, which restarts the journals.
    fn matches_site(&self, state: &State) -> bool {
        self.site.as_ref().map(Arc::as_ptr) == state.first_site().map(|row| Arc::as_ptr(&row.site))
    }
}

/// The dashboard for one permission set.
#[derive(Default)]
pub(crate) struct LiveDashboard {
    pub refreshed: Option<Instant>,
    /// The dashboard with its queue list removed; the queues are stored in `queues`.
    pub dashboard: api::Dashboard,
    pub queues: JsonRows,
    pub ranks: Vec<u32>,
    pub worst: Option<String>,
}

impl LiveDashboard {
    pub fn replace(&mut self, mut dashboard: api::Dashboard, at: Instant) -> Result<(), ApiError> {
        let queues = std::mem::take(&mut dashboard.queues);
        let ranks: BTreeMap<&str, u32> = queues.iter().map(|queue| queue.name.as_str()).zip(0..).collect();
        if !self.queues.rows.keys().map(String::as_str).eq(ranks.keys().copied()) {
            self.queues = JsonRows::default();
        }
        for queue in &queues {
            self.queues.put(&queue.name, queue)?;
        }
        self.ranks = ranks.into_values().collect();
        self.worst = queues.first().map(|queue| queue.name.clone());
        (self.dashboard, self.refreshed) = (dashboard, Some(at));
        Ok(())
    }
}

/// The agents or calls visible to one permission set.
#[derive(SmartDefault)]
pub(crate) struct LiveTable<K> {
    pub refreshed: Option<Instant>,
    pub position: Position,
    pub rows: JsonRows,
    /// Rows that can change without being written themselves, each mapped to the call that it displays.
    pub watched: BTreeMap<K, CallId>,
    swept_to: Option<K>,
}

impl<K: Clone + Ord> LiveTable<K> {
    /// The keys of the rows to render again: those in `changed`, or all of them if the changes are unknown.
    ///
    /// Rows also show data that no journal tracks, such as customer names and audio quality. Each call therefore also
    /// sweeps part of the table for rows that `may_drift`, covering the whole table within [`limits::LIVE_SWEEP`].
    pub fn stale_keys<R>(
        &mut self,
        state: &State,
        table: &BTreeMap<K, R>,
        changed: Option<BTreeSet<K>>,
        may_drift: impl Fn(&R) -> bool,
    ) -> BTreeSet<K> {
        let known = self.refreshed.zip(changed).filter(|_| self.position.matches_site(state));
        let Some((refreshed, mut keys)) = known else {
            *self = Self::default();
            return table.keys().cloned().collect();
        };
        let permille = refreshed.elapsed().as_micros() / limits::LIVE_SWEEP.as_millis();
        let share = table.len().saturating_mul(usize::try_from(permille).unwrap_or(usize::MAX)) / 1_000;
        let count =
            if table.len() <= limits::LIVE_FULL_SWEEP_ROWS { table.len() } else { (share + 1).min(table.len()) };
        let from = self.swept_to.take().map_or(Bound::Unbounded, Bound::Excluded);
        for (key, row) in table.range((from, Bound::Unbounded)).chain(table).take(count) {
            keys.extend(may_drift(row).then(|| key.clone()));
            self.swept_to = Some(key.clone());
        }
        keys
    }
}

/// Rows that are serialised once for all their readers.
#[derive(SmartDefault)]
pub(crate) struct JsonRows {
    /// Invalidates cursors issued for other nodes, permission sets or sites.
    #[default(format!("{:016x}.", rand::random::<u64>()))]
    epoch: String,
    rows: BTreeMap<String, Box<RawValue>>,
    journal: Journal<String>,
}

impl JsonRows {
    pub fn contains(&self, id: &str) -> bool {
        self.rows.contains_key(id)
    }

    pub fn put(&mut self, id: &str, row: &impl Serialize) -> Result<(), ApiError> {
        let json = to_raw_value(row).map_err(|error| internal_error(&error))?;
        if self.rows.get(id).is_none_or(|old| old.get() != json.get()) {
            self.rows.insert(id.to_owned(), json);
            self.journal.push(id.to_owned());
        }
        Ok(())
    }

    /// Removes a row. An ID that was never in scope is not journalled, so that it does not leak to readers.
    pub fn remove(&mut self, id: &str) {
        if let Some((id, _)) = self.rows.remove_entry(id) {
            self.journal.push(id);
        }
    }

    /// Completes a response with the changes after a cursor. The rows go into its `field`.
    pub fn respond(&self, since: Option<&str>, field: &str, mut head: api::LiveChanges) -> Result<Bytes, ApiError> {
        #[derive(Serialize)]
        struct Response<'a> {
            #[serde(flatten)]
            head: api::LiveChanges,
            #[serde(flatten)]
            rows: BTreeMap<&'a str, Vec<&'a RawValue>>,
        }
        let position = since.and_then(|cursor| cursor.strip_prefix(self.epoch.as_str())?.parse::<u64>().ok());
        let changed = position.and_then(|position| self.journal.since(position));
        head.cursor = format!("{}{}", self.epoch, self.journal.position());
        head.is_full = changed.is_none();
        let ids: BTreeSet<&String> = match changed {
            Some(ids) => ids.collect(),
            None => self.rows.keys().collect(),
        };
        let mut rows = Vec::new();
        for id in ids {
            match self.rows.get(id) {
                Some(row) => rows.push(&**row),
                None => head.removed.push(api::RemovedRow { id: id.clone() }),
            }
        }
        let rows = BTreeMap::from([(field, rows)]);
        let json = serde_json::to_vec(&Response { head, rows }).map_err(|error| internal_error(&error))?;
        Ok(json.into())
    }
}

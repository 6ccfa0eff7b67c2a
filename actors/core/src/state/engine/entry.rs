//! The first and the last of an entry: the state is read at start, with all that is derived from its rows, and the
//! rows that an entry has touched are written at its end.

use crate::acd::callback::CallbackIndex;
use crate::call::CallRow;
use crate::cluster::meta::{META_KEY, MetaRow};
use crate::crm::rules::segmentation::write_counts;
use crate::encoding::{decode_row, encode_row};
use crate::ids::CallId;
use crate::operations::event::event_key;
use crate::ports::{Rows, RowsRead, Table};
use crate::scan::scan_all;
use crate::state::State;
use crate::state::engine::machine::Wake;
use crate::state::engine::store::{Writer, secret_key, timer_of};

/// Key of the comparison of hashes.
const COMPARE_KEY: &[u8] = b"compare";

impl State {
    /// Writes what the entry touched and returns the wake-ups.
    pub(crate) fn flush(&mut self, rows: &mut dyn Rows) -> Vec<Wake> {
        let old = if self.batch.prune {
            let has_backlog =
                self.sweep_clients(rows) | self.expire_journals(rows) | self.sweep_jobs(rows);
            let old = self.find_expired(rows, has_backlog);
            self.preserve_jobs(rows, &old);
            old
        } else {
            Vec::new()
        };
        let batch = std::mem::take(&mut self.batch);
        let (mut hasher, mut wakes) = (batch.written, batch.wakes);
        hasher.update(&self.meta.hash);
        let mut writer = Writer {
            rows,
            hasher: &mut hasher,
            wakes: &mut wakes,
            erases: batch.erases,
        };
        if batch.compare {
            writer.put(Table::Meta, COMPARE_KEY, &self.compare);
        }
        for table in self.tables() {
            table.write_changes(&mut writer);
        }
        for (key, secret) in batch.secrets {
            let key = secret_key(&key.0, &key.1);
            match secret {
                Some(secret) => writer.put_bytes(Table::Secret, &key, secret),
                None => writer.delete(Table::Secret, &key),
            }
        }
        for cdr in &batch.cdrs {
            writer.put(Table::Cdr, &cdr.id.0.to_be_bytes(), cdr);
            let target = cdr.id.0.to_be_bytes().to_vec();
            writer.put_bytes(Table::CdrByCall, &cdr.call.0.to_be_bytes(), target);
        }
        for recording in &batch.recordings {
            recording.write(&mut writer);
            self.queue_transcript(&mut writer, recording);
        }
        for span in &batch.agent_spans {
            writer.put(Table::AgentSpan, &span.id.to_be_bytes(), span);
        }
        for row in &batch.training {
            writer.put(Table::Training, &row.call.0.to_be_bytes(), row);
        }
        for recording in batch.unrecorded {
            writer.delete(Table::Recording, &recording.0.to_be_bytes());
        }
        for (key, entry) in &batch.audits {
            writer.put(Table::Audit, &key.to_be_bytes(), entry);
        }
        for explanation in &batch.explanations {
            writer.put(Table::Explanation, &explanation.key(), explanation);
        }
        for (due, deadline, stands) in &batch.deadlines {
            let mut key = due.0.to_be_bytes().to_vec();
            key.extend(encode_row(deadline));
            if *stands {
                writer.put_bytes(Table::Timer, &key, Vec::new());
            } else {
                writer.delete(Table::Timer, &key);
            }
        }
        for (n, event) in (0u32..).zip(&batch.events) {
            writer.put(Table::Event, &event_key(self.meta.index, n), event);
        }
        write_counts(batch.touched, &mut writer);
        for (table, key) in old {
            writer.delete(table, &key);
        }
        self.meta
            .hash
            .copy_from_slice(&hasher.finalize().as_bytes()[..16]);
        rows.put(Table::Meta, META_KEY, encode_row(&self.meta));
        wakes
    }

    /// Reads the state from `rows`.
    pub(crate) fn load(rows: &dyn RowsRead) -> Self {
        let mut state = Self::default();
        if let Some(meta) = rows.get(Table::Meta, META_KEY) {
            // If not even this row can be read, a newer program wrote it.
            state.meta = decode_row(&meta).unwrap_or(MetaRow {
                feature_level: u32::MAX,
                ..state.meta
            });
        }
        if let Some(row) = rows.get(Table::Meta, COMPARE_KEY) {
            state.compare = decode_row(&row).unwrap_or_default();
        }
        for table in state.tables() {
            table.load(rows);
        }
        let timers = scan_all(rows, Table::Timer, Vec::new(), None);
        state
            .deadlines
            .extend(timers.filter_map(|(key, _)| timer_of(&key)));
        state.derive();
        state
    }

    /// Rebuilds what is derived from rows.
    fn derive(&mut self) {
        let indexes = self.indexes();
        (self.moved, self.joined) = (indexes.moved, indexes.joined);
        (self.emergencies, self.undialled) = (indexes.emergencies, indexes.undialled);
        (self.waiting, self.lines) = (indexes.waiting, indexes.lines);
        (self.occupied, self.stations) = (indexes.occupied, indexes.stations);
        let calls: Vec<CallId> = self.calls.keys().copied().collect();
        for call in calls {
            self.track_outbound_call(call);
        }
        self.index_channels();
        self.callback_index = CallbackIndex::from_rows(self.callbacks.values());
        self.index_hours();
        self.watched = self.build_watcher_index();
        self.dispatch = self.derived_dispatch();
        self.conversation_index = self.derived_conversation_index();
    }

    /// Rebuilds the indexes that contain instants.
    pub(crate) fn reindex_times(&mut self) {
        self.lines = self.indexes().lines;
        self.callback_index = CallbackIndex::from_rows(self.callbacks.values());
        self.dispatch = self.derived_dispatch();
        self.conversation_index = self.derived_conversation_index();
    }

    /// Says which indexes of calls and agents a restart would change. A node that has restarted would then decide
    /// otherwise than the others.
    pub(crate) fn check_indexes(&self, broken: &mut Vec<String>) {
        let anew = self.indexes();
        for (is_equal, what) in [
            (anew.moved == self.moved, "moved calls"),
            (anew.joined == self.joined, "legs that joined other calls"),
            (anew.emergencies == self.emergencies, "emergency calls"),
            (anew.undialled == self.undialled, "emergency calls to dial"),
            (anew.waiting == self.waiting, "waiting calls"),
            (anew.lines == self.lines, "places in queues"),
            (anew.occupied == self.occupied, "phones in calls"),
            (anew.stations == self.stations, "agents at extensions"),
        ] {
            if !is_equal {
                broken.push(format!("the {what} differ from the rows"));
            }
        }
    }

    /// A state without rows that has the indexes of this one's calls and agents.
    fn indexes(&self) -> Self {
        let mut anew = Self::default();
        for call in self.calls.values() {
            anew.index_call(call);
        }
        for ((tenant, id), agent) in &self.agents {
            if let Some(extension) = &agent.extension {
                let station = (tenant.clone(), extension.clone());
                anew.stations.entry(station).or_default().insert(id.clone());
            }
        }
        anew
    }

    fn index_call(&mut self, call: &CallRow) {
        let id = call.id;
        if call.moved {
            self.moved.insert(id);
        }
        if call.emergency.is_some() {
            self.emergencies.insert(id);
        }
        if call.needs_emergency_dial() {
            self.undialled.insert(id);
        }
        if let Some(visit) = call.visit.as_ref().filter(|_| call.has_queue_position()) {
            let key = (call.tenant.clone(), visit.queue.clone());
            let line = self.lines.entry(key.clone()).or_default();
            line.insert(visit.priority, visit.since, visit.order);
            self.waiting.entry(key).or_default().insert(visit.order, id);
        }
        for leg in call.legs.iter().filter(|leg| leg.is_live()) {
            if let Some(station) = Self::station_of(call, &leg.role) {
                self.occupied.entry(station).or_default().insert(id);
            }
            if leg.epochs > 0 {
                self.joined.insert(leg.id, id);
            }
        }
    }
}

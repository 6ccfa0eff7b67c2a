//! Loading and flushing: reads the state and rebuilds its derived indexes at startup, and writes dirty rows at the end
//! of each log entry.

use strowger_model::acd::callback::CallbackIndex;
use strowger_model::cluster::meta::{META_KEY, MetaRow};
use strowger_model::crm::customer::read_customer;
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::CallId;
use strowger_model::keys::secret_key;
use strowger_model::operations::change_log::{ChangeLogRow, Changed};
use strowger_model::operations::event::event_key;
use strowger_model::ports::{Rows, RowsRead, Table};
use strowger_model::scan::scan_all;
use strowger_state::Wake;
use strowger_state::store::{Writer, decode_deadline_key};

use crate::crm::segmentation::write_counts;
use strowger_state::State;

use crate::Engine;

/// Key of the state hash comparison row.
const COMPARE_KEY: &[u8] = b"compare";

impl Engine {
    /// Writes the rows that the log entry changed, and returns the wake-ups.
    pub(crate) fn flush(&mut self, rows: &mut dyn Rows) -> Vec<Wake> {
        if self.has_level(4) {
            self.chain_audits(rows);
        }
        let expired = if self.state.batch.prune {
            // Non-short-circuiting `|`: every sweep must run.
            let has_backlog = self.sweep_clients(rows) | self.expire_journals(rows) | self.sweep_jobs(rows);
            let expired = self.find_expired(rows, has_backlog);
            self.preserve_jobs(rows, &expired);
            expired
        } else {
            Vec::new()
        };
        let batch = std::mem::take(&mut self.state.batch);
        let (mut hash_input, mut wakes, mut changed) = (batch.hash_input, batch.wakes, batch.changed);
        // Chaining the previous hash keeps a divergence visible until the nodes next compare.
        hash_input.extend(self.state.meta.hash);
        let mut writer = Writer {
            rows,
            hash_input: &mut hash_input,
            wakes: &mut wakes,
            changed: &mut changed,
            needs_wipe: batch.needs_wipe,
        };
        if batch.compare {
            writer.put(Table::Meta, COMPARE_KEY, &self.state.compare);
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
            writer.put_recording(recording);
            self.queue_transcript(&mut writer, recording);
        }
        for span in &batch.agent_spans {
            writer.put(Table::AgentSpan, &span.id.to_be_bytes(), span);
        }
        for row in &batch.training {
            writer.put(Table::Training, &row.call.0.to_be_bytes(), row);
        }
        for recording in batch.discarded_recordings {
            writer.delete(Table::Recording, &recording.0.to_be_bytes());
        }
        for (key, entry) in &batch.audits {
            writer.put(Table::Audit, &key.to_be_bytes(), entry);
        }
        for explanation in &batch.explanations {
            writer.put(Table::Explanation, &explanation.key(), explanation);
        }
        for (due, deadline, is_set) in &batch.deadlines {
            let mut key = due.0.to_be_bytes().to_vec();
            key.extend(encode_row(deadline));
            if *is_set {
                writer.put_bytes(Table::Timer, &key, Vec::new());
            } else {
                writer.delete(Table::Timer, &key);
            }
        }
        for (n, event) in (0u32..).zip(&batch.events) {
            writer.put(Table::Event, &event_key(self.state.meta.index, n), event);
        }
        write_counts(batch.dirty_customers, &mut writer);
        for (table, key) in expired {
            writer.delete(table, &key);
        }
        self.log_changes(&mut writer);
        self.state.meta.hash.copy_from_slice(&blake3::hash(&hash_input).as_bytes()[..16]);
        // Bypasses the hashing writer, because this row contains the hash.
        rows.put(Table::Meta, META_KEY, encode_row(&self.state.meta));
        wakes
    }

    fn log_changes(&self, writer: &mut Writer<'_>) {
        if writer.changed.is_empty() || !self.has_level(4) {
            return;
        }
        let is_erased = |id| {
            writer.needs_wipe
                && self.state.sites.keys().all(|tenant| read_customer(&*writer.rows, tenant, id).is_none())
        };
        let changed = writer.changed.iter().map(|changed| match changed {
            Changed::Customer(id) if is_erased(id) => Changed::erased(id),
            _ => changed.clone(),
        });
        let row = ChangeLogRow { at: self.state.meta.now, changed: changed.collect() };
        writer.put(Table::ChangeLog, &self.state.meta.index.to_be_bytes(), &row);
    }

    pub(crate) fn load(rows: &dyn RowsRead) -> Self {
        let mut state = State::default();
        if let Some(meta) = rows.get(Table::Meta, META_KEY) {
            // If even this row cannot be decoded, a newer binary wrote it.
            state.meta = decode_row(&meta).unwrap_or(MetaRow { feature_level: u32::MAX, ..MetaRow::default() });
        }
        if let Some(row) = rows.get(Table::Meta, COMPARE_KEY) {
            state.compare = decode_row(&row).unwrap_or_default();
        }
        for table in state.tables() {
            table.load(rows);
        }
        let timers = scan_all(rows, Table::Timer, Vec::new(), None);
        state.deadlines.extend(timers.filter_map(|(key, _)| decode_deadline_key(&key)));
        let mut engine = Self { state };
        engine.rebuild_derived_state();
        engine
    }

    fn rebuild_derived_state(&mut self) {
        let indexes = self.rebuild_indexes();
        (self.state.moved, self.state.joined) = (indexes.moved, indexes.joined);
        (self.state.emergencies, self.state.undialled) = (indexes.emergencies, indexes.undialled);
        (self.state.waiting, self.state.priority_indexes) = (indexes.waiting, indexes.priority_indexes);
        (self.state.extension_calls, self.state.stations) = (indexes.extension_calls, indexes.stations);
        let calls: Vec<CallId> = self.state.calls.keys().copied().collect();
        for call in calls {
            self.track_outbound_call(call);
        }
        self.index_channels();
        self.state.callback_index = CallbackIndex::from_rows(self.state.callbacks.values());
        self.index_hours();
        self.state.watchers = self.build_watcher_index();
        self.state.dispatch = self.derived_dispatch();
        self.state.conversation_index = self.derived_conversation_index();
    }

    pub(crate) fn reindex_times(&mut self) {
        self.state.priority_indexes = self.rebuild_indexes().priority_indexes;
        self.state.callback_index = CallbackIndex::from_rows(self.state.callbacks.values());
        self.state.dispatch = self.derived_dispatch();
        self.state.conversation_index = self.derived_conversation_index();
    }
}

//! Tests that the journal lists every change after a cursor, or reports a gap.

use std::sync::Arc;

use strowger_port::Rows;

use super::*;
use crate::limits;
use crate::raft::LeaderId;
use crate::raft::machine::{APPLIED, AppliedPosition};
use crate::store::keys::{self, GroupId};
use crate::store::{Overlay, StoredRows};

struct Node {
    store: Arc<Store>,
    writer: JournalWriter,
    applied: AppliedPosition,
    _dir: tempfile::TempDir,
}

fn start(store: &Arc<Store>, table: Table, applied: Option<LogId>) -> JournalWriter {
    store.next_incarnation().expect("writable");
    let mut writer = JournalWriter::new(store.clone(), [table].into_iter()).expect("readable");
    writer.resume(applied).expect("writable");
    writer
}

impl Node {
    fn new() -> Self {
        let dir = tempfile::tempdir().expect("a directory");
        let store = Store::open(dir.path()).expect("opened");
        Self { writer: start(&store, Table::Cdr, None), store, applied: AppliedPosition::default(), _dir: dir }
    }

    /// Writes a batch that creates and deletes a row, so that the store never sees it.
    fn write(&mut self, term: u64, index: u64, key: &[u8]) -> Position {
        let mut overlay = Overlay::new(StoredRows::new(self.store.clone(), GroupId::FIRST));
        overlay.put_new(Table::Cdr, key, Vec::new());
        overlay.delete(Table::Cdr, key);
        overlay.put(Table::Call, b"not journalled", Vec::new());
        let id = LogId::new(LeaderId { term, node_id: 1 }, index);
        self.applied.log_id = Some(id);
        let mut batch = WriteBatch::default();
        self.writer.on_applied(id);
        self.writer.on_changed(overlay.tables(), index);
        overlay.publish(&mut batch);
        let key = keys::internal_row(GroupId::FIRST, APPLIED);
        self.store.put(&mut batch, Family::State, &key, &encode(&self.applied));
        let append = |writes: &_, batch: &mut _| self.writer.append(batch, writes, index);
        self.store.write_buffered(GroupId::FIRST, batch, append).expect("writable");
        Position::from_log_id(Some(id))
    }

    fn restart(&mut self, table: Table) {
        self.writer = start(&self.store, table, self.applied.log_id);
    }

    fn view(&self) -> JournalView<'_> {
        JournalView::take(&self.store, GroupId::FIRST).expect("readable")
    }

    fn can_resume(&self, at: Position) -> bool {
        self.view().can_resume(at.index, at)
    }

    fn changes(&self, cursor: u64, limit: usize) -> (Vec<u8>, u64) {
        let (keys, cursor) = self.view().changes(cursor, limit, |_| true);
        (keys.into_values().flatten().flatten().collect(), cursor)
    }
}

#[test]
fn cursor_or_wipe_within_a_batch_covers_the_whole_batch() {
    let mut node = Node::new();
    let [first, second, _] = [(2, b"a"), (5, b"b"), (9, b"c")].map(|(index, key)| node.write(1, index, key));
    assert_eq!(node.changes(0, 2), (b"ab".to_vec(), 5));
    assert_eq!(node.changes(3, 9), (b"bc".to_vec(), 9));
    wipe(&node.store, 3).expect("writable");
    assert_eq!(node.changes(0, 9), (b"c".to_vec(), 9));
    assert!(!node.can_resume(first) && node.can_resume(second));
}

#[test]
fn restart_keeps_the_journal_unless_it_may_have_gaps() {
    let mut node = Node::new();
    let [first, second] = [1, 2].map(|index| node.write(1, index, b"a"));
    node.restart(Table::Cdr);
    assert!(node.can_resume(first) && node.writer.head() == 2);
    // Simulates a start of a version without a journal.
    node.store.next_incarnation().expect("writable");
    node.restart(Table::Cdr);
    assert!(!node.can_resume(first) && node.can_resume(second));
    node.write(1, 3, b"b");
    node.restart(Table::Case);
    assert!(!node.can_resume(second));
}

#[test]
fn cannot_resume_from_an_entry_lost_in_recovery() {
    let (mut lost, mut survivor) = (Node::new(), Node::new());
    let [shared, unshared] = [1, 2].map(|index| lost.write(1, index, b"a"));
    survivor.write(1, 1, b"a");
    assert!(!survivor.can_resume(unshared));
    survivor.write(2, 2, b"b");
    assert!(survivor.can_resume(shared) && !survivor.can_resume(unshared));
}

#[test]
fn oldest_segment_is_dropped_across_restarts() {
    let mut node = Node::new();
    let half = usize::try_from(limits::JOURNAL_SEGMENT_BYTES / 2).expect("small");
    let written = [1, 2, 3, 4].map(|index| {
        node.restart(Table::Cdr);
        node.write(1, index, &vec![0; half])
    });
    assert_eq!(written.map(|at| node.can_resume(at)), [false, true, true, true]);
    assert_eq!(node.view().changes(0, 1, |_| true).1, 3);
}

//! Seeds closed chats while the cluster is stopped. The real state machine generates the history rows once, and they
//! are then copied into each node's store.

use std::path::{Path, PathBuf};
use std::time::Duration;

use strowger_cluster::log_copy::LogEntry;
use strowger_cluster::offline::{AsOf, RawStore, Replay};
use strowger_engine::PbxMachine;
use strowger_kit::rows::WakeRecorder;
use strowger_model::command::Command;
use strowger_model::command::codec::encode_command;
use strowger_model::conversation::{
    ConversationAction, ConversationChange, ConversationParty, InboundMessage, MessageContent,
};
use strowger_model::ports::{EntryMeta, Machine, Proposal, RequestId, Rows, RowsRead, Table};
use strowger_state::SharedState;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::eventually;

/// Chats per batch. One log entry opens them and the next closes them.
const BATCH_SIZE: usize = 2_500;
const TABLES: [Table; 3] = [Table::ClosedConversation, Table::ConversationMessage, Table::ConversationIndex];
const BACKFILL_TIMEOUT: Duration = Duration::from_secs(1_800);

/// Restarts the cluster with `count` closed chats, indexed for search.
///
/// The ids of these chats derive from log indexes that the cluster has not used yet. To avoid id collisions, the caller
/// must commit the returned number of log entries before it opens a chat.
pub fn closed_chats(cluster: &mut Cluster, count: usize) -> usize {
    let directories: [PathBuf; 3] = [1, 2, 3].map(|node| {
        cluster.terminate(node);
        cluster.node_file(node).with_file_name("data")
    });
    let history = generate(&directories[0], count);
    for data in &directories {
        let mut store = Replay::scratch(&data.join("store"), Box::new(history.clone())).expect("a stopped node");
        store.apply(&entry(0, Vec::new())).and_then(|()| store.commit()).expect("disk space");
        if data.join("reporting").exists() {
            std::fs::remove_dir_all(data.join("reporting")).expect("writable");
        }
    }
    cluster.restart_all_with(&[]);
    for api in cluster.apis() {
        eventually(BACKFILL_TIMEOUT, "the search index is rebuilt", || {
            std::thread::sleep(Duration::from_secs(1));
            api.list("/v1/reporting")?.iter().all(|replica| replica["state"] == "current").then_some(())
        });
        let found = api.list("/v1/interactions?state=closed&address=visitor-0");
        assert_eq!(found.map(|chats| chats.len()), Some(1), "{} has the history", api.base());
    }
    2 * count.div_ceil(BATCH_SIZE)
}

fn generate(data: &Path, count: usize) -> History {
    let (store, state) = (RawStore::open(data).expect("a stopped node"), SharedState::default());
    let machine = PbxMachine::new(state.clone(), Box::new(WakeRecorder::default()));
    let mut replay = Replay::from_stopped_node(&store, Box::new(machine));
    replay.load().expect("readable");
    let mut apply = |changes: Vec<ConversationChange>| {
        let index = state.read().meta.index + 1;
        replay.apply(&entry(index, changes)).expect("applied");
    };
    for first in (0..count).step_by(BATCH_SIZE) {
        apply((first..count.min(first + BATCH_SIZE)).map(visitor_message).collect());
        let close = |&id| ConversationChange::Act {
            id,
            agent: None,
            action: ConversationAction::Close { outcome: None, note: String::new() },
        };
        let changes = state.read().conversations.keys().map(close).collect();
        apply(changes);
    }
    let mut rows = Vec::new();
    let copied = replay.for_each(AsOf::Applied, &TABLES, |table, key, value| {
        rows.push((table, key.to_vec(), value));
        Ok(())
    });
    copied.expect("readable");
    assert_eq!(rows.iter().filter(|row| row.0 == Table::ClosedConversation).count(), count);
    History(rows)
}

fn visitor_message(n: usize) -> ConversationChange {
    ConversationChange::Receive(InboundMessage {
        account: "chat:web".into(),
        from: ConversationParty { address: format!("visitor-{n}"), ..ConversationParty::default() },
        content: MessageContent::text(format!("Where is my order {n}? It was due on Monday.")),
        dedup: Some(n.to_string()),
        ..InboundMessage::default()
    })
}

fn entry(index: u64, changes: Vec<ConversationChange>) -> LogEntry {
    let proposals = (index * BATCH_SIZE as u64..).zip(changes).map(|(sequence, change)| Proposal {
        // Uses a node ID that no daemon has. Otherwise that daemon's own requests would be treated as duplicates.
        request: RequestId { node: 4, incarnation: 1, sequence },
        command: encode_command(&Command::Conversation { tenant: "demo".into(), change: Box::new(change) }),
    });
    LogEntry { index, stamp_ms: super::now_ms() as u64, proposals: proposals.collect() }
}

/// A state machine that only writes these rows.
#[derive(Clone)]
struct History(Vec<(Table, Vec<u8>, Vec<u8>)>);

impl Machine for History {
    fn apply(&mut self, rows: &mut dyn Rows, _: EntryMeta, _: &[Proposal]) -> Vec<Vec<u8>> {
        for (table, key, value) in self.0.drain(..) {
            rows.put(table, &key, value);
        }
        Vec::new()
    }

    fn restore(&mut self, _: &dyn RowsRead) {}

    fn on_published(&mut self, _: u64) {}

    fn state_hash(&self) -> [u8; 16] {
        [0; 16]
    }
}

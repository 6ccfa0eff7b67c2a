//! Some days of two nodes with a report for each day and one for each month: what readers get, and how often. Time is
//! that of tokio, which goes on as soon as nobody has anything to do.

use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use strowger_core::ids::NodeId;
use strowger_core::operations::restore_hold::{HeldWork, RestoreHoldChange};
use strowger_core::operations::rules::restore_hold::restore_commands;
use strowger_core::ports::{EntryMeta, Proposal, RequestId};
use strowger_core::state::SharedState;
use strowger_core::state::command::{Reply, SiteApply};
use strowger_core::state::engine::machine::{decode_reply, encode_command};
use strowger_kit::rows::Copy;
use strowger_platform::alarms::NodeAlarms;
use tokio::task::JoinHandle;

use super::*;

const SITE: &str = r#"[cluster]
service_addresses = ["127.0.0.1"]
[tenant]
name = "t"
domain = "t.example"
timezone = "Asia/Shanghai"
[[client]]
name = "acme"
[[queue]]
name = "main"
client = "acme"
[[report]]
name = "daily"
folder = "house"
email = ["boss@example.com"]
[[report]]
name = "bill"
of = "statement"
client = "acme"
email = ["acme@example.com"]
"#;

/// The nodes, which share a log and a mail server.
struct Nodes {
    log: Mutex<(Copy, u64)>,
    state: SharedState,
    conditions: NodeAlarms,
    /// The time at the beginning, by the clock of the site and by that of the test.
    began: (TimeMs, Instant),
    leader: AtomicU64,
    /// So many of the next letters are refused.
    refused: AtomicU32,
    /// So many of the next commands are not committed.
    lost: AtomicU32,
    /// The subjects of the letters that were taken.
    letters: Mutex<Vec<String>>,
    folder: tempfile::TempDir,
}

fn time(text: &str) -> TimeMs {
    let zone = TimeZone::get("Asia/Shanghai").expect("known");
    strowger_statistics::parse_time(text, &zone).expect("a time")
}

/// True if one more is to go wrong.
fn fails(left: &AtomicU32) -> bool {
    let less = left.load(Ordering::Relaxed).checked_sub(1);
    if let Some(less) = less {
        left.store(less, Ordering::Relaxed);
    }
    less.is_some()
}

impl Nodes {
    /// Node 1 leads, and the site was just put in force.
    fn begin(at: &str) -> Arc<Self> {
        let copy = Copy::new();
        let nodes = Self {
            state: copy.state.clone(),
            log: Mutex::new((copy, 0)),
            conditions: NodeAlarms::default(),
            began: (time(at), Instant::now()),
            leader: AtomicU64::new(1),
            refused: AtomicU32::new(0),
            lost: AtomicU32::new(0),
            letters: Mutex::default(),
            folder: tempfile::tempdir().expect("a folder"),
        };
        let read = strowger_site::read("site.toml", SITE, &BTreeMap::new());
        let applied = nodes.commit(&Command::SiteApply(SiteApply {
            site: Arc::new(read.expect("a valid site").site),
            text: SITE.to_owned(),
            base: 0,
            secrets: Vec::new(),
            times: Vec::new(),
        }));
        assert_eq!(applied, Reply::Site { version: 1 });
        Arc::new(nodes)
    }

    fn now(&self) -> TimeMs {
        let (at, since) = self.began;
        at.plus(u64::try_from(since.elapsed().as_millis()).expect("some days"))
    }

    async fn until(&self, at: &str) {
        let left = time(at).since(self.now());
        tokio::time::sleep(Duration::from_millis(left)).await;
    }

    fn commit(&self, command: &Command) -> Reply {
        let mut log = self.log.lock().expect("nobody panics with it");
        let (copy, index) = &mut *log;
        *index += 1;
        let request = RequestId {
            node: 1,
            incarnation: 1,
            sequence: *index,
        };
        let meta = EntryMeta {
            index: *index,
            stamp_ms: self.now().0,
        };
        let command = encode_command(command);
        let replies = copy.apply(meta, &[Proposal { request, command }]);
        decode_reply(&replies[0]).expect("a reply of this version")
    }

    /// Starts a node.
    fn start(self: &Arc<Self>, number: u64) -> JoinHandle<()> {
        let nodes = Arc::clone(self);
        tokio::spawn(async move { keep_at(&Node { nodes, number }).await })
    }

    /// The letters so far, in the order of their subjects.
    fn letters(&self) -> Vec<String> {
        let mut letters = self.letters.lock().expect("nobody panics with it").clone();
        letters.sort();
        letters
    }

    /// The files in the folders of both nodes.
    fn files(&self) -> Vec<String> {
        let folders = ["1", "2"].map(|node| self.folder.path().join(node).join("house"));
        let files = folders
            .into_iter()
            .filter_map(|folder| std::fs::read_dir(folder).ok());
        let names = files.flatten().flatten();
        let names = names.map(|file| file.file_name().to_string_lossy().into_owned());
        let mut names: Vec<String> = names.collect();
        names.sort();
        names
    }
}

struct Node {
    nodes: Arc<Nodes>,
    number: u64,
}

#[async_trait]
impl ReportEnvironment for Node {
    fn node(&self) -> NodeId {
        NodeId(self.number)
    }

    fn now(&self) -> TimeMs {
        self.nodes.now()
    }

    fn state(&self) -> &SharedState {
        &self.nodes.state
    }

    fn node_alarms(&self) -> &NodeAlarms {
        &self.nodes.conditions
    }

    fn reports_dir(&self) -> PathBuf {
        self.nodes.folder.path().join(self.number.to_string())
    }

    fn is_caught_up_leader(&self) -> bool {
        self.nodes.leader.load(Ordering::Relaxed) == self.number
    }

    fn has_valid_lease(&self) -> bool {
        true
    }

    async fn render_files(&self, due: &Due) -> Result<Vec<Ready>, String> {
        let folder = self.reports_dir();
        std::fs::create_dir_all(&folder).map_err(|why| why.to_string())?;
        let made = TempReport(folder.join(format!("{UNFINISHED}{}", due.name)));
        std::fs::write(made.path(), "x").map_err(|why| why.to_string())?;
        let (name, kind) = (due.file(), content_type(due.spec.format));
        Ok(vec![Ready { made, name, kind }])
    }

    async fn send_email(
        &self,
        letter: OutboundEmail<'_>,
        files: Vec<EmailAttachment>,
    ) -> Result<(), String> {
        assert_eq!(files.len(), 1);
        if fails(&self.nodes.refused) {
            return Err("the server takes none".to_owned());
        }
        let mut letters = self.nodes.letters.lock().expect("nobody panics with it");
        letters.push(letter.subject);
        Ok(())
    }

    async fn commit(&self, command: &Command) -> Result<(), String> {
        if fails(&self.nodes.lost) {
            return Err("there is no majority".to_owned());
        }
        assert_eq!(self.nodes.commit(command), Reply::Done);
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn reports_are_written_once_though_the_leader_changes() {
    let nodes = Nodes::begin("2026-11-30T12:00");
    let _running = [1, 2].map(|node| nodes.start(node));
    nodes.until("2026-12-01T00:04").await;
    assert!(
        nodes.letters().is_empty(),
        "the last calls are still going on"
    );
    for (leader, until) in [
        (1, "2026-12-01T00:07"),
        (2, "2026-12-01T09:00"),
        (1, "2026-12-02T00:03"),
        (2, "2026-12-02T00:30"),
        (1, "2026-12-02T12:00"),
    ] {
        nodes.leader.store(leader, Ordering::Relaxed);
        nodes.until(until).await;
    }
    let letters = ["bill 2026-11", "daily 2026-11-30", "daily 2026-12-01"];
    assert_eq!(nodes.letters(), letters);
    let files = ["daily 2026-11-30.xlsx", "daily 2026-12-01.xlsx"];
    assert_eq!(nodes.files(), files);
}

#[tokio::test(start_paused = true)]
async fn reports_come_later_if_all_nodes_were_off_at_midnight() {
    let nodes = Nodes::begin("2026-11-29T12:00");
    let node = nodes.start(1);
    nodes.until("2026-11-29T18:00").await;
    node.abort();
    nodes.until("2026-12-01T09:00").await;
    assert!(nodes.letters().is_empty(), "no node is on");
    let _running = nodes.start(2);
    nodes.leader.store(2, Ordering::Relaxed);
    nodes.until("2026-12-01T09:01").await;
    let letters = ["bill 2026-11", "daily 2026-11-29", "daily 2026-11-30"];
    assert_eq!(nodes.letters(), letters);
}

#[tokio::test(start_paused = true)]
async fn readers_get_one_letter_whatever_fails_before_and_after() {
    let nodes = Nodes::begin("2026-11-30T12:00");
    nodes.refused.store(2, Ordering::Relaxed);
    nodes.lost.store(3, Ordering::Relaxed);
    let _running = nodes.start(1);
    nodes.until("2026-12-01T00:05:10").await;
    let alarms = nodes.conditions.list();
    let alarms: Vec<&str> = alarms.iter().map(|one| one.code.as_str()).collect();
    assert_eq!(alarms, [code::REPORT_UNWRITTEN]);
    nodes.until("2026-12-01T01:00").await;
    assert_eq!(nodes.letters(), ["bill 2026-11", "daily 2026-11-30"]);
    assert!(nodes.conditions.list().is_empty());
    let left = [&nodes.refused, &nodes.lost].map(|one| one.load(Ordering::Relaxed));
    assert_eq!(left, [0, 0]);
}

#[tokio::test(start_paused = true)]
async fn a_restore_holds_the_reports_that_may_have_been_mailed() {
    let all = ["bill 2026-11", "daily 2026-11-30", "daily 2026-12-01"];
    for (change, letters) in [
        (
            RestoreHoldChange::Resume(vec![HeldWork::Notifications]),
            &all[..],
        ),
        (RestoreHoldChange::DiscardNotifications, &all[2..]),
    ] {
        let nodes = Nodes::begin("2026-11-30T12:00");
        nodes.until("2026-12-01T23:00").await;
        for command in restore_commands(nodes.now()) {
            assert_eq!(nodes.commit(&command), Reply::Done);
        }
        let node = nodes.start(1);
        nodes.until("2026-12-01T23:30").await;
        assert!(nodes.letters().is_empty());
        nodes.commit(&Command::RestoreHold(change));
        nodes.until("2026-12-02T00:30").await;
        assert_eq!(nodes.letters(), letters);
        node.abort();
    }
}

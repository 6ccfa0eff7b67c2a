//! The state of each item as reported by the API.

use std::collections::BTreeMap;

use serde_json::Value;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::eventually;

use super::PHASE_TIMEOUT;
use super::kinds::{KINDS, Kind, Protocol, Source, recipient_in};
use super::provider::Provider;

const TRUNK_DOWN: &str = "SW0617";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum State {
    Pending,
    #[default]
    Done,
    Failed,
    Unknown,
}

#[derive(Debug, Default)]
pub struct Item {
    pub state: State,
    pub spent_attempts: u64,
    /// The job or task.
    pub row: Value,
}

pub struct Snapshot {
    jobs: Vec<Value>,
    pub tasks: Vec<Value>,
    alarms: Vec<Value>,
    conversations: Vec<Value>,
    recordings: Vec<Value>,
}

impl Snapshot {
    pub fn take(cluster: &Cluster) -> Self {
        eventually(PHASE_TIMEOUT, "the API returns a snapshot", || {
            let api = cluster.any_api();
            let mut tasks = Vec::new();
            for kind in KINDS.iter().filter(|kind| matches!(kind.source, Source::Campaign | Source::Dialer)) {
                let page = api.get(&format!("/v1/tasks?campaign={}", kind.name)).ok()?;
                tasks.extend_from_slice(page.json["tasks"].as_array()?);
            }
            Some(Self {
                jobs: api.list("/v1/jobs")?,
                tasks,
                alarms: api.list("/v1/alarms")?,
                conversations: api.list("/v1/interactions?state=all")?,
                recordings: api.list("/v1/recordings")?,
            })
        })
    }

    /// The texts of the alarms about this kind's provider.
    pub fn alarms(&self, kind: &Kind) -> Vec<String> {
        let target = kind.target().unwrap_or_default();
        let has_code = |alarm: &&Value| {
            alarm["code"] == kind.alarm || kind.protocol == Protocol::Sip && alarm["code"] == TRUNK_DOWN
        };
        let texts = self.alarms.iter().filter(has_code).map(|alarm| text(&alarm["what"]).to_owned());
        texts.filter(|what| what.contains(&target)).collect()
    }

    /// The items known to either the cluster or the provider, keyed by the name that the provider uses. An item that is
    /// absent from the job list counts as done.
    pub fn items(&self, cell: &Provider) -> BTreeMap<String, Item> {
        let kind = cell.kind;
        let mut items: BTreeMap<_, _> =
            cell.attempts().iter().map(|offer| (offer.item.clone(), Item::default())).collect();
        let job_kind = match kind.source {
            Source::Job(name) => name,
            Source::Outbox | Source::Campaign | Source::Dialer => "message",
        };
        if kind.protocol == Protocol::S3 {
            for row in self.recordings.iter().filter(|row| row["archived_as"].is_null()) {
                items.entry(text(&row["id"]).to_owned()).or_default().state = State::Pending;
            }
        }
        for job in self.jobs.iter().filter(|job| !kind.is_voice() && job["kind"] == job_kind) {
            if kind.target().is_none_or(|target| job["target"] == target) {
                items.insert(self.item_name(job), job_item(job));
            }
        }
        for task in self.tasks.iter().filter(|task| task["campaign"] == kind.name) {
            let item = items.entry(recipient_in(&task.to_string()).expect("a recipient")).or_default();
            (item.state, item.row) = (task_state(task), task.clone());
        }
        items
    }

    fn item_name(&self, job: &Value) -> String {
        let party = |rows: &[Value], field: &str| {
            recipient_in(text(&rows.iter().find(|row| row["id"] == job["entity"])?[field]))
        };
        let name = match text(&job["kind"]) {
            "message" | "summary" => party(&self.conversations, "address"),
            "transcription" => party(&self.recordings, "from"),
            _ => None,
        };
        name.unwrap_or_else(|| text(&job["entity"]).to_owned())
    }
}

fn job_item(job: &Value) -> Item {
    let attempts = job["attempts"].as_u64().unwrap_or(0);
    let (state, spent_attempts) = match text(&job["state"]) {
        "failed" => (State::Failed, attempts),
        "unknown" => (State::Unknown, 0),
        _ => (State::Pending, attempts),
    };
    Item { state, spent_attempts, row: job.clone() }
}

fn task_state(task: &Value) -> State {
    let last_call = task["attempts"].as_array().and_then(|calls| calls.last());
    match text(&task["response"]["delivery"]) {
        _ if task["state"] != "done" => State::Pending,
        "unknown" => State::Unknown,
        _ if task["reached"] == true => State::Done,
        _ if last_call.is_some_and(|call| call["disposition"] == "node_lost") => State::Unknown,
        _ => State::Failed,
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

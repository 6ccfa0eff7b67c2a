//! Keeps requests and background jobs from acting on incomplete data, and shows which nodes are unavailable.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use strowger_api as api;
use strowger_cluster::Unavailable;
use strowger_model::encoding::strict;
use strowger_model::ids::NodeId;
use strowger_platform::alarms::Severity;
use strowger_platform::operator_error::{code, remedy};
use tokio::time::sleep;

use crate::NodeContext;
use crate::error::ApiError;
use crate::view::operations::alarms::Finding;

/// How often a suspended job checks whether the rows are complete again.
const RESUME_INTERVAL: Duration = Duration::from_millis(250);
/// The pause before a job retries a row that it could not decode.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);
/// A restarted job that runs this long is considered past the undecodable row.
const RECOVERED_AFTER: Duration = Duration::from_secs(120);

pub(crate) const UNDECODABLE_NEXT: &str = "see `strowger explain SW0462`";

/// Turns a failed read within `work` into an error. See [`strict`].
pub async fn catch_read_error<T>(work: impl Future<Output = T>) -> Result<T, ApiError> {
    AssertUnwindSafe(work)
        .catch_unwind()
        .await
        .map_err(|payload| ApiError::new(code::UNDECODABLE, strict::message(payload), UNDECODABLE_NEXT))
}

impl NodeContext {
    /// Fails while this node is fenced or catching up.
    pub fn check_available(&self) -> Result<(), ApiError> {
        self.cluster.unavailable().map_or(Ok(()), |_| Err(self.unavailable()))
    }

    /// The 503 of a node that is fenced or catching up.
    pub fn unavailable(&self) -> ApiError {
        let state = self.cluster.unavailable().unwrap_or(Unavailable::Installing);
        let what = format!("{} is {state}", NodeId(self.cluster.node()));
        ApiError::new(code::UNAVAILABLE, what, format!("use another node; {}", remedy_for_unavailable(&state)))
    }

    /// Runs `work` while this node's data is complete. If the node becomes unavailable, `work` is cancelled and any
    /// result that it has just produced is discarded.
    pub async fn while_available<T>(&self, work: impl Future<Output = T>) -> Result<T, ApiError> {
        let guard = self.cluster.read_guard();
        tokio::select! {
            biased;
            () = guard.cancelled() => {}
            result = catch_read_error(work) => if !guard.is_cancelled() {
                return result;
            },
        }
        Err(self.unavailable())
    }

    /// Like [`NodeContext::spawn`], for a job that must not act on incomplete data. See [`NodeContext::run_job`].
    pub fn spawn_job<F>(self: &Arc<Self>, name: &'static str, start: impl Fn(Arc<Self>) -> F + Send + Sync + 'static)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let start = Arc::new(start);
        self.spawn(name, move |context| {
            let start = Arc::clone(&start);
            context.run_job(name, move |context| (*start)(context))
        });
    }

    /// Runs a job until it returns. The job is cancelled if this node's data becomes incomplete or a read fails, and is
    /// restarted once the node is available again.
    pub async fn run_job<F: Future<Output = ()>>(self: Arc<Self>, name: &'static str, start: impl Fn(Arc<Self>) -> F) {
        loop {
            let mut job = Box::pin(start(Arc::clone(&self)));
            let work = async {
                if tokio::time::timeout(RECOVERED_AFTER, &mut job).await.is_err() {
                    self.alarms.clear(code::UNDECODABLE, name);
                    job.await;
                }
            };
            match self.while_available(work).await {
                Ok(()) => return,
                Err(ApiError(error)) if error.code == code::UNDECODABLE => {
                    let what = format!("job {name} is stalled: {}", error.what);
                    self.alarms.warning(code::UNDECODABLE, name, what, error.next);
                    sleep(RETRY_INTERVAL).await;
                }
                Err(_) => sleep(RESUME_INTERVAL).await,
            }
        }
    }

    /// Adds the cause or progress to each unavailable node.
    pub fn describe_unavailable(&self, nodes: &mut [api::Node]) {
        for (number, state) in self.cluster.unavailable_nodes() {
            let id = NodeId(number).to_string();
            if let Some(node) = nodes.iter_mut().find(|node| node.id == id) {
                node.state = if state.is_catching_up() { "catching_up" } else { "down" }.to_owned();
                node.detail = Some(state.to_string());
            }
        }
    }

    /// Adds a finding for each unavailable node, and corrects the findings that report it as down.
    pub(crate) fn add_unavailable(&self, findings: &mut Vec<Finding>) {
        for (node, state) in self.cluster.unavailable_nodes() {
            let (node, next) = (NodeId(node).to_string(), remedy_for_unavailable(&state));
            let is_down = |finding: &Finding| finding.code == code::NODE_DOWN && finding.about == node;
            if let Unavailable::Fenced { code, cause } = &state {
                if let Some(down) = findings.iter_mut().find(|finding| is_down(finding)) {
                    down.next = next.to_owned();
                }
                if !findings.iter().any(|finding| finding.code == *code && finding.about == node) {
                    findings.push(Finding::new(code, &node, format!("{node} is fenced off: {cause}"), next));
                }
            } else if state != Unavailable::Empty {
                findings.retain(|finding| !is_down(finding));
                findings.push(Finding {
                    severity: Severity::Warning,
                    ..Finding::new(code::CATCHING_UP, &node, format!("{node} is {state}"), next)
                });
            }
        }
    }
}

fn remedy_for_unavailable(state: &Unavailable) -> &'static str {
    if let Unavailable::Fenced { code, .. } = state {
        return remedy(code).unwrap_or("check the node's log, and run `strowger explain` with the error code");
    }
    "keep the other nodes running until it has caught up"
}

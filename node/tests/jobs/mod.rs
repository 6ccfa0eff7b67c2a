//! The job runner on a real node, with its API.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde_json::{Value, json};
use strowger_background::jobs::{Attempt, Batch, Failure, Fetch, Job, JobKind, Outcome, Queue, Spec, Verdict};
use tokio::time::{sleep, timeout};

use super::{Bench, text_at};

pub async fn poll_until<T>(check: impl AsyncFn() -> Option<T>) -> T {
    let waiting = async {
        loop {
            if let Some(found) = check().await {
                return found;
            }
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(Duration::from_secs(40), waiting).await.expect("condition met before the timeout")
}

impl Bench {
    /// Waits until `count` jobs match a query.
    pub async fn wait_for_jobs(&self, query: &str, count: usize) -> Value {
        let path = format!("/v1/jobs?{query}");
        poll_until(async || Some(self.get(&path).await).filter(|jobs| jobs.as_array().map(Vec::len) == Some(count)))
            .await
    }

    /// Retries or discards jobs, and returns how many.
    pub async fn change_jobs(&self, verb: &str, filter: Value) -> Value {
        let (status, body, text) = self.request("POST", &format!("/v1/jobs/{verb}"), Some(&filter)).await;
        assert_eq!(status, 200, "{text}");
        body["count"].clone()
    }
}

/// A mock queue whose jobs fail as their names indicate, until it is repaired.
struct ScriptedQueue {
    pending: std::sync::Mutex<Vec<&'static str>>,
    is_repaired: AtomicBool,
    timeout: Duration,
}

impl ScriptedQueue {
    fn new(items: &[&'static str], timeout_s: u64) -> Arc<Self> {
        Arc::new(Self {
            pending: items.to_vec().into(),
            is_repaired: AtomicBool::new(false),
            timeout: Duration::from_secs(timeout_s),
        })
    }
}

impl Queue for ScriptedQueue {
    fn spec(&self) -> Spec {
        Spec { concurrency: 8, timeout: self.timeout, ..Spec::new(JobKind::Fax, "mail", "failing", "check it") }
    }

    async fn fetch(&self, fetch: Fetch<'_>) -> Result<Batch, Failure> {
        Ok(fetch.batch(self.pending.lock().expect("not poisoned").iter().map(|item| Job::new(item, ""))))
    }

    async fn run(&self, job: &Job, attempt: &Attempt) -> Result<Outcome, Failure> {
        attempt.claim().await?;
        match job.item.as_str() {
            _ if self.is_repaired.load(Ordering::Relaxed) => Ok(Outcome::Delivered),
            "hangs" => std::future::pending().await,
            "panics" => panic!("injected"),
            "quota" => {
                Err(Failure::provider("lee@example.com is over quota").with_retry_after(Duration::from_secs(3_600)))
            }
            _ => Err(Failure::permanent("No such user")),
        }
    }

    async fn settle(&self, job: &Job, _: &Verdict) -> bool {
        self.pending.lock().expect("not poisoned").retain(|item| *item != job.item);
        true
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn failures_are_listed_and_resolved_by_filter() {
    let bench = Bench::with_two_clients("", &[]).await;
    let queue = ScriptedQueue::new(&["bounces", "hangs", "panics", "quota"], 2);
    tokio::spawn(strowger_background::jobs::run(Arc::clone(&bench.context), Arc::clone(&queue)));
    let unknown = bench.wait_for_jobs("state=unknown", 2).await;
    assert_eq!(text_at(&unknown, "/0/error"), "timed out");
    assert_eq!(text_at(&unknown, "/1/id"), "fax/mail/panics");
    assert_eq!(bench.wait_for_jobs("error=QUOTA", 1).await[0]["attempts"], 0);
    let status = bench.get("/v1/job-queues").await;
    assert_eq!(["pending", "failed", "unknown"].map(|field| status[0][field].clone()), [1, 1, 2]);
    let alarms = format!("{:?}", bench.context.alarms.list());
    assert!(alarms.contains("failing: *** is over quota"), "{alarms}");
    for filter in [json!({}), json!({"kind": "pigeon"}), json!({"error": ""}), json!({"from": "soon"})] {
        assert_eq!(bench.request("POST", "/v1/jobs/discard", Some(&filter)).await.0, 400, "{filter}");
    }
    for filter in [json!({"kind": "crm"}), json!({"to": "2020-01-01"})] {
        assert_eq!(bench.change_jobs("discard", filter).await, 0);
    }
    for filter in [json!({"campaign": "typo"}), json!({"target": "typo"})] {
        assert_eq!(bench.request("POST", "/v1/jobs/retry", Some(&filter)).await.0, 404, "{filter}");
    }
    queue.is_repaired.store(true, Ordering::Relaxed);
    assert_eq!(bench.change_jobs("retry", json!({"all": true})).await, 2, "unknown jobs must be named");
    assert_eq!(bench.wait_for_jobs("", 2).await, unknown);
    assert_eq!(bench.change_jobs("discard", json!({"state": "unknown"})).await, 2);
    assert_eq!(bench.get("/v1/jobs").await, json!([]));
    assert!(bench.get("/v1/audit").await.to_string().contains("state=unknown"));
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_runner_does_not_repeat_claimed_job() {
    let bench = Bench::with_two_clients("", &[]).await;
    let queue = ScriptedQueue::new(&["hangs"], 600);
    let start = || tokio::spawn(strowger_background::jobs::run(Arc::clone(&bench.context), Arc::clone(&queue)));
    let first = start();
    bench.wait_for_jobs("state=running", 1).await;
    first.abort();
    start();
    let jobs = bench.wait_for_jobs("state=unknown", 1).await;
    assert!(text_at(&jobs, "/0/error").contains("interrupted"));
    bench.context.stop.cancel();
}

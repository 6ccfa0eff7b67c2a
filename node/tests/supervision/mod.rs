//! Tests that a crash-looping task shows up in health checks, alarms and metrics.

use super::bench;

#[tokio::test(flavor = "multi_thread")]
async fn crash_loop_shows_in_health_alarms_and_metrics() {
    let bench = bench().await;
    assert_eq!(bench.request("GET", "/health/live", None).await.0, 200);
    let (started, mut starts) = tokio::sync::watch::channel(0);
    bench.context.spawn("faulty", move |_| {
        started.send_modify(|count| *count += 1);
        let count = *started.borrow();
        async move {
            assert!(count > 8, "injected panic");
            std::future::pending::<()>().await;
        }
    });
    starts.wait_for(|count| *count == 9).await.expect("the task is restarted");
    for (path, status, expected) in [
        ("/health/live", 503, "task faulty keeps crashing"),
        ("/v1/alarms", 200, "SW0130"),
        ("/metrics", 200, "strowger_task_restarts_total{task=\"faulty\"} 8"),
    ] {
        let (actual, _, text) = bench.request("GET", path, None).await;
        assert!(actual == status && text.contains(expected), "{path}: {text}");
    }
    bench.context.stop.cancel();
}

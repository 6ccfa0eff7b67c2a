//! After a failover, a call rings again only if its previous owner cannot have rejected it.

use super::*;

async fn receiving(age_ms: u64) -> Bench {
    let mut bench = Bench::new().await;
    bench.commit(&Command::Raise { level: 3 });
    bench.received_at = Some(told::NOW.before(age_ms));
    bench
}

/// Takes over a call whose first owner never learned of the commit.
async fn take_over(bench: &mut Bench) -> (CallId, LegId) {
    let (node, incarnation) = (NodeId(2), 1);
    bench.commit(&Command::NodeUp {
        node,
        incarnation,
        address: [127, 0, 2, 2].into(),
        version: String::new(),
        level: strowger_model::ports::FEATURE_LEVEL,
        witness: false,
    });
    let (call, caller) = bench.arrive("1090");
    bench.commit(&Command::NodeDown { node, incarnation });
    bench.call_registry.ensure_actor(call, bench.limiter.try_acquire()).await;
    bench.expect(&[&format!("resume {}", caller.n())]).await;
    (call, caller)
}

#[tokio::test(start_paused = true)]
async fn an_unconfirmed_call_fails_without_ringing() {
    let mut bench = receiving(7_000).await;
    let (call, caller) = take_over(&mut bench).await;
    let far = bench.exchange.state().read().calls.get(&call).and_then(|row| row.legs.last()).map(|leg| leg.id);
    bench.expect(&[&format!("end {} 503", caller.n())]).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    while let Ok(request) = bench.told.try_recv() {
        assert!(!request.starts_with("invite"), "{request}");
    }
    if let Some(far) = far {
        bench.call_registry.send_leg_event(call, far, ended(Cause::CANCELLED));
    }
    bench.over(call).await;
    assert_eq!(bench.exchange.records()[0].disposition, Disposition::Failed);
}

#[tokio::test(start_paused = true)]
async fn an_unconfirmed_call_survives_a_fast_failover() {
    let mut bench = receiving(300).await;
    let (call, _) = take_over(&mut bench).await;
    let invite = format!("invite {}", bench.far_leg(call).n());
    bench.expect(&[&invite]).await;
}

#[tokio::test(start_paused = true)]
async fn a_ringing_call_is_confirmed_once_and_survives_a_slow_failover() {
    let mut bench = receiving(7_000).await;
    let (call, _) = bench.call("1090").await;
    let commits = bench.commits();
    tokio::time::sleep(Duration::from_secs(6)).await;
    assert_eq!(bench.commits(), commits + 1);
    bench.live_anew(call);
    tokio::time::sleep(Duration::from_secs(1)).await;
    let requests = std::iter::from_fn(|| bench.told.try_recv().ok());
    assert_eq!(requests.filter(|one| one.starts_with("invite")).count(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_live_owner_confirms_a_call_that_has_moved_away() {
    let mut bench = receiving(7_000).await;
    let (call, caller) = bench.call("1090").await;
    let invite = format!("invite {}", bench.far_leg(call).n());
    bench.expect(&[&invite]).await;
    bench.live_anew(call);
    tokio::time::sleep(Duration::from_secs(3)).await;
    let requests: Vec<_> = std::iter::from_fn(|| bench.told.try_recv().ok()).collect();
    let again = format!("invite {}", bench.far_leg(call).n());
    assert!(requests.contains(&again), "{requests:?}");
    assert!(!requests.contains(&format!("end {} 503", caller.n())));
}

#[tokio::test(start_paused = true)]
async fn an_unconfirmed_call_fails_after_a_restart_however_young_it_seems() {
    let mut bench = receiving(300).await;
    let (call, caller) = bench.arrive("1090");
    bench.begin_life(2);
    bench.call_registry.ensure_actor(call, bench.limiter.try_acquire()).await;
    bench.expect(&[&format!("resume {}", caller.n())]).await;
    bench.expect(&[&format!("end {} 503", caller.n())]).await;
}

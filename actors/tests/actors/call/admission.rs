//! Call admission across a failover: the new owner rings the callee only if the previous owner cannot have rejected the
//! caller already.

use super::*;

async fn fixture_with_invite_age(age_ms: u64) -> Fixture {
    let mut fixture = Fixture::new().await;
    fixture.commit(&Command::RaiseLevel { level: 3 });
    fixture.received_at = Some(fake_legs::NOW.before(age_ms));
    fixture
}

/// Fails a call over from node 2, which went down before it learned that the call's arrival was committed.
async fn take_over(fixture: &mut Fixture) -> (CallId, LegId) {
    let (node, incarnation) = (NodeId(2), 1);
    fixture.commit(&Command::NodeUp {
        node,
        incarnation,
        address: [127, 0, 2, 2].into(),
        version: String::new(),
        level: strowger_model::ports::FEATURE_LEVEL,
        witness: false,
    });
    let (call, caller) = fixture.arrive("1090");
    fixture.commit(&Command::NodeDown { node, incarnation });
    fixture.call_registry.ensure_actor(call, fixture.limiter.try_acquire()).await;
    fixture.expect(&[&format!("resume {}", caller.n())]).await;
    (call, caller)
}

#[tokio::test(start_paused = true)]
async fn an_unconfirmed_call_fails_without_ringing() {
    let mut fixture = fixture_with_invite_age(7_000).await;
    let (call, caller) = take_over(&mut fixture).await;
    let far = fixture.cluster.state().read().calls.get(&call).and_then(|row| row.legs.last()).map(|leg| leg.id);
    fixture.expect(&[&format!("end {} 503", caller.n())]).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    while let Ok(request) = fixture.requests.try_recv() {
        assert!(!request.starts_with("invite"), "{request}");
    }
    if let Some(far) = far {
        fixture.call_registry.send_leg_event(call, far, ended(Cause::CANCELLED));
    }
    fixture.wait_for_end(call).await;
    assert_eq!(fixture.cluster.cdrs()[0].disposition, Disposition::Failed);
}

#[tokio::test(start_paused = true)]
async fn an_unconfirmed_call_survives_a_fast_failover() {
    let mut fixture = fixture_with_invite_age(300).await;
    let (call, _) = take_over(&mut fixture).await;
    let invite = format!("invite {}", fixture.far_leg(call).n());
    fixture.expect(&[&invite]).await;
}

#[tokio::test(start_paused = true)]
async fn a_ringing_call_is_confirmed_once_and_survives_a_slow_failover() {
    let mut fixture = fixture_with_invite_age(7_000).await;
    let (call, _) = fixture.call("1090").await;
    let commits = fixture.commits();
    tokio::time::sleep(Duration::from_secs(6)).await;
    assert_eq!(fixture.commits(), commits + 1);
    fixture.restart_node(call);
    tokio::time::sleep(Duration::from_secs(1)).await;
    let requests = std::iter::from_fn(|| fixture.requests.try_recv().ok());
    assert_eq!(requests.filter(|request| request.starts_with("invite")).count(), 2);
}

#[tokio::test(start_paused = true)]
async fn previous_owner_still_confirms_call_after_epoch_change() {
    let mut fixture = fixture_with_invite_age(7_000).await;
    let (call, caller) = fixture.call("1090").await;
    let invite = format!("invite {}", fixture.far_leg(call).n());
    fixture.expect(&[&invite]).await;
    fixture.restart_node(call);
    tokio::time::sleep(Duration::from_secs(3)).await;
    let requests: Vec<_> = std::iter::from_fn(|| fixture.requests.try_recv().ok()).collect();
    let new_invite = format!("invite {}", fixture.far_leg(call).n());
    assert!(requests.contains(&new_invite), "{requests:?}");
    assert!(!requests.contains(&format!("end {} 503", caller.n())));
}

#[tokio::test(start_paused = true)]
async fn unconfirmed_call_fails_after_a_restart_regardless_of_age() {
    let mut fixture = fixture_with_invite_age(300).await;
    let (call, caller) = fixture.arrive("1090");
    fixture.node_up(2);
    fixture.call_registry.ensure_actor(call, fixture.limiter.try_acquire()).await;
    fixture.expect(&[&format!("resume {}", caller.n())]).await;
    fixture.expect(&[&format!("end {} 503", caller.n())]).await;
}

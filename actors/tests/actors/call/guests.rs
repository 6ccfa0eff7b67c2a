//! Guest (unauthenticated) callers: the actor commits them as verified once their media arrives, and only then are they
//! offered to an agent.

use std::time::Duration;

use strowger_model::call::Caller;
use strowger_model::ids::Extension;

use super::{Fixture, answer};

#[tokio::test]
async fn guest_is_offered_once_media_arrives() {
    let fixture = Fixture::new().await;
    fixture.sign_in("eve");
    let guest = Caller { extension: None, ..Caller::from_extension(Extension::from("somebody")) };
    let (call, caller) = fixture.arrive_from(guest, "4008");
    let legs = || fixture.cluster.state().read().calls[&call].legs.len();
    assert_eq!(legs(), 1, "a silent guest is not offered");
    let permit = fixture.limiter.try_acquire().expect("a free permit");
    fixture.call_registry.admit(call, caller, permit).await;
    fixture.event(call, caller, answer());
    // The fake legs report media from every far end.
    let offered = async {
        while legs() < 2 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let offered = tokio::time::timeout(Duration::from_secs(10), offered).await;
    offered.expect("an agent is rung");
}

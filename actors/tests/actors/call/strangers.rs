//! Guest callers: the actor commits a verification once their media arrives.

use std::time::Duration;

use strowger_model::call::Caller;
use strowger_model::ids::Extension;

use super::{Bench, answer};

#[tokio::test]
async fn agent_is_rung_as_soon_as_a_stranger_is_heard() {
    let bench = Bench::new().await;
    bench.sign_in("eve");
    let somebody = Caller { extension: None, ..Caller::from_extension(Extension::from("somebody")) };
    let (call, caller) = bench.arrive_from(somebody, "4008");
    let legs = || bench.exchange.state().read().calls[&call].legs.len();
    assert_eq!(legs(), 1, "a silent guest is not offered");
    let permit = bench.limiter.try_acquire().expect("a free permit");
    bench.call_registry.admit(call, caller, permit).await;
    bench.event(call, caller, answer());
    // The fake legs report media from every far end.
    let rung = async {
        while legs() < 2 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let rung = tokio::time::timeout(Duration::from_secs(10), rung).await;
    rung.expect("an agent is rung");
}

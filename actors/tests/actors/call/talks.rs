//! Cases in which the caller stays on the line after the agent's leg ends.

use strowger_actors::ports::LegEvent;
use strowger_model::call::Cause;
use strowger_model::call::reconcile::Audio;
use strowger_model::ids::{BlobId, CallId, LegId, QueueName};

use super::menus::flow;
use super::{Bench, answer, ended};

/// A queue caller bridged to Eve.
async fn talk(bench: &mut Bench) -> (CallId, LegId, LegId) {
    let (call, caller, far) = bench.queued().await;
    let (c, f) = (caller.n(), far.n());
    let greeting = Audio::Prompt(BlobId([1; 32]));
    bench.event(call, caller, LegEvent::Played(greeting));
    bench.expect(&[&format!("hear {c} music")]).await;
    bench.event(call, far, answer());
    let talk = [format!("confirm {f}"), format!("hear {f} bridge"), format!("hear {c} bridge")];
    bench.expect(&talk.each_ref().map(String::as_str)).await;
    (call, caller, far)
}

#[tokio::test]
async fn caller_of_a_dead_phone_is_not_hung_up() {
    let mut bench = Bench::new().await;
    let (call, caller, far) = talk(&mut bench).await;
    bench.event(call, far, ended(Cause::SILENCE));
    let waits = [format!("forget {}", far.n()), format!("hear {} music", caller.n())];
    bench.expect(&waits.each_ref().map(String::as_str)).await;
    assert!(bench.exchange.state().read().calls[&call].is_waiting());
}

#[tokio::test]
async fn caller_hears_the_survey_when_the_agent_hangs_up() {
    let mut site = flow();
    let support = site.queues.get_mut(&QueueName::from("support"));
    support.expect("configured queue").survey = Some("order".into());
    let mut bench = Bench::with(site).await;
    let (call, caller, far) = talk(&mut bench).await;
    bench.event(call, far, ended(Cause::NORMAL));
    let asked = [format!("forget {}", far.n()), format!("hear {} menu", caller.n())];
    bench.expect(&asked.each_ref().map(String::as_str)).await;
    bench.event(call, caller, ended(Cause::NORMAL));
    bench.over(call).await;
    let survey = bench.exchange.records().remove(0).survey;
    assert_eq!(survey.expect("the survey was offered").agent.as_str(), "eve");
}
